/** Collections: typed entries under the keys `[name, id]`, or `[name:group, id]`. This file has their options and writes. */
import { toHex } from '../../core/bytes.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { requestOf, withoutValue, type RequestId } from '../../core/identifiers.ts'
import { indeterminateEditsMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { folded, retryIdOf } from '../../core/request-names.ts'
import type {
  CodecCollection,
  CodecCollectionOptions,
  Collection,
  CollectionOptions,
  DataTypeCollection,
  DataTypeCollectionOptions
} from '../api/collections.ts'
import type { DeleteResult, PutResult, SiblingInfo, UpdateOptions, WriteOptions } from '../api/requests.ts'
import { validated } from './data-types/schema.ts'
import { OptionReader } from '../input/option-reader.ts'
import { kindOf, utf8 } from '../runtime/text.ts'
import { clearCollection } from './clearing.ts'
import { checkedId, collectionReads, entryKey, usableContext, withheldContext } from './collection-reads.ts'
import { codecFormat, dataTypeFormat, isEncrypted, jsonCopy, plain, type Format, type Formats } from './formats.ts'
import type { Peer } from '../api/peer.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Random } from '../../ports/random.ts'
import { Actors } from './data-types/actors.ts'

type Key = ReturnType<typeof entryKey>
type Change<Value> = (value: Value | undefined) => Value | undefined

/** Collections use a peer's public calls, and one more. */
interface CollectionParts {
  readonly peer: Peer
  readonly clock: Clock
  readonly random: Random
  /** `Peer.update` with a change that may wait. With `mayBeBlind`, a key that is not known yet counts as absent. */
  update(
    key: Key,
    change: (siblings: readonly SiblingInfo[]) => Promise<Uint8Array | undefined>,
    options: UpdateOptions | undefined,
    mayBeBlind: boolean
  ): Promise<PutResult>
}

/** Ends an update whose change leaves the entry as it is. */
class Unchanged extends Error {}

/** The collections of one peer. */
export class Collections {
  readonly #parts: CollectionParts
  readonly #actors: Actors
  /** Edits that may have been written. A retry sends the same dots again, so it counts once even if no read shows the first attempt. */
  readonly #indeterminate = new RecentMap<string, Uint8Array>(indeterminateEditsMax)

  constructor(parts: CollectionParts) {
    this.#parts = parts
    this.#actors = new Actors(parts.peer, parts.random)
  }

  open<Value>(name: string, options: CollectionOptions<Value>): Collection<Value> {
    const checked = checkOptions(name, options) as DataTypeCollectionOptions<Value> | CodecCollectionOptions<Value>
    return 'of' in checked ? this.#ofDataType(name, checked) : this.#ofCodec(name, checked)
  }

  #formats<Value>(list: string, codec: unknown, format: Format<Value>): Formats<Value> {
    return id => (isEncrypted(codec) ? codec.wrap(format, this.#parts, [list, checkedId(id)]) : format)
  }

  #ofDataType<Value>(list: string, given: DataTypeCollectionOptions<Value>): DataTypeCollection<Value> {
    const formats = this.#formats(list, given.of, dataTypeFormat(given))
    return {
      ...collectionReads(this.#parts.peer, this.#parts.clock, list, formats),
      in: group => this.#ofDataType(groupOf(list, group), given),
      clear: options => clearCollection(this.#parts.peer, list, group => groupOf(list, group), options),
      put: async (id, value, options) => {
        const copy = jsonCopy(value)
        return this.#write(entryKey(list, id), formats(id), () => copy, { ...options, expiresAt: options?.expiresAt ?? Infinity }, true)
      },
      update: this.#updateOf(list, formats),
      delete: async (id, options) =>
        isEncrypted(given.of)
          ? this.#deleteOpened(entryKey(list, id), formats(id), options)
          : this.#parts.peer.delete(entryKey(list, id), null, { ...options, force: true })
    }
  }

  #ofCodec<Value>(list: string, given: CodecCollectionOptions<Value>): CodecCollection<Value> {
    const { peer, random } = this.#parts
    const formats = this.#formats(list, given.codec, codecFormat(given))
    return {
      ...collectionReads(this.#parts.peer, this.#parts.clock, list, formats),
      in: group => this.#ofCodec(groupOf(list, group), given),
      clear: options => clearCollection(this.#parts.peer, list, group => groupOf(list, group), options),
      put: async (id, context, value, options) => {
        const bytes = plain(given.codec).encode(validated(given.schema, value, 'ERR_VALUE_TYPE'))
        const format = formats(id)
        if (format.sealed === undefined) return peer.put(entryKey(list, id), context, bytes, options)
        const requestId = (options?.requestId ?? retryIdOf((peer.replicaId + toHex(random.bytes(4))) as RequestId)) as RequestId
        return peer.put(entryKey(list, id), usableContext(context), sealedFor(requestId, bytes, format.sealed), { ...options, requestId })
      },
      update: this.#updateOf(list, formats),
      delete: async (id, context, options) => peer.delete(entryKey(list, id), usableContext(context), options)
    }
  }

  /** A forced delete that is refused if a value does not open. */
  async #deleteOpened(key: Key, format: Format<unknown>, options: WriteOptions | undefined): Promise<DeleteResult> {
    let rounds = 0
    const round = async (siblings: readonly SiblingInfo[]): Promise<Uint8Array | undefined> => {
      if (rounds++ > 0) return format.merge(siblings)
      const { error } = format.read(siblings)
      if (error?.code === 'ERR_DECRYPTION') throw error
      if (siblings.every(({ value }) => value === undefined)) throw new Unchanged()
      return undefined
    }
    try {
      const { durable, context } = await this.#parts.update(key, round, options, false)
      return { existed: true, durable, context }
    } catch (error) {
      if (!(error instanceof Unchanged)) throw error
      const { values, context } = await this.#parts.peer.get(key, { signal: options?.signal, timeoutMs: options?.timeoutMs })
      return { existed: false, durable: true, context: values.length === 0 ? context : withheldContext }
    }
  }

  #updateOf<Value>(list: string, formats: Formats<Value>): Collection<Value>['update'] {
    const update = async (id: string, change: Change<Value>, options?: UpdateOptions): Promise<PutResult | undefined> =>
      this.#update(entryKey(list, id), formats(id), change, options)
    // It answers `undefined` only if the change does.
    return update as Collection<Value>['update']
  }

  async #update<Value>(
    key: Key,
    format: Format<Value>,
    change: Change<Value>,
    options: UpdateOptions | undefined
  ): Promise<PutResult | undefined> {
    if (typeof change !== 'function')
      throw new StoreError('ERR_OPTIONS', `update needs a function that makes the new value of the old one, got ${kindOf(change)}.`)
    const changed = (siblings: readonly SiblingInfo[]): Value => {
      const { value, error } = format.read(siblings)
      // The write would supersede the sibling that could not be read.
      if (error !== undefined) throw error
      const next = change(value)
      if (next === undefined) throw new Unchanged()
      return next
    }
    try {
      return await this.#write(key, format, changed, options, false)
    } catch (error) {
      if (error instanceof Unchanged) return undefined
      throw error
    }
  }

  /** Calls `change` once. After a concurrent write its result is among the siblings of the next read, so those are only merged. */
  async #write<Value>(
    key: Key,
    format: Format<Value>,
    change: (siblings: readonly SiblingInfo[]) => Value,
    options: UpdateOptions | undefined,
    mayBeBlind: boolean
  ): Promise<PutResult> {
    const parts = this.#parts
    const nameOf = (request: unknown): string => JSON.stringify([key, folded(String(request))])
    let written: Uint8Array | undefined
    const round = async (siblings: readonly SiblingInfo[]): Promise<Uint8Array | undefined> => {
      if (written !== undefined) return format.merge(siblings)
      const earlier = options?.requestId === undefined ? undefined : this.#indeterminate.get(nameOf(options.requestId))
      written = earlier && format.rewrite?.(siblings, earlier)
      written ??= format.write(siblings, change(siblings), this.#actors.writer(key, parts.clock.wallMs(), mayBeBlind))
      return written
    }
    try {
      return await parts.update(key, round, options, mayBeBlind)
    } catch (error) {
      if (written !== undefined && isStoreError(error) && error.outcome !== 'none')
        this.#indeterminate.set(nameOf(error.details['requestId']), written)
      throw error
    }
  }
}

/**
 * A retry counts once only if it has the same bytes, so the name of the request is the salt. Whether `requestId` is a stored id, which has
 * its name already, shows only in the sealed bytes.
 */
function sealedFor(requestId: unknown, bytes: Uint8Array, seal: NonNullable<Format<unknown>['sealed']>): Uint8Array {
  const id = String(requestId) as RequestId
  const sealed = seal(bytes, utf8(withoutValue(id)))
  return folded(id) === id || requestOf(id, sealed) === id ? sealed : seal(bytes, utf8(withoutValue(folded(id))))
}

/** Colons are escaped, so that `in('a:b')` and `in('a').in('b')` are different lists. */
function groupOf(list: string, group: string): string {
  return `${list}:${checkedId(group).replaceAll(/[\\:]/g, '\\$&')}`
}

function checkOptions<Options extends object>(name: unknown, options: Options): Options {
  const reader = new OptionReader('collection options', options, ['of', 'version', 'upgrade', 'schema', 'codec', 'merge', 'checkMerge'])
  const need = (holds: boolean, problem: string): void => (holds ? undefined : reader.problem('ERR_OPTIONS', problem))
  const has = (option: string, ...methods: readonly string[]): boolean =>
    reader.check(option, () => methods.every(each => typeof Reflect.get(Object(plain(reader.get(option))), each) === 'function')) === true
  const lacks = (...names: readonly string[]): boolean => names.every(each => reader.get(each) === undefined)
  need(
    typeof name === 'string' && name !== '' && !name.includes(':'),
    'the name of a collection must be a text of at least one character and without colons, so that no two collections share a key'
  )
  need(
    lacks('schema') || reader.check('schema', () => '~standard' in Object(reader.get('schema'))) === true,
    'schema must be a Standard Schema'
  )
  if (lacks('of')) {
    const merge = reader.get('merge')
    need(
      typeof merge === 'function' || merge === 'last-write-wins',
      "give a data type as of, or a merge: a function that makes one value of several, or 'last-write-wins', which loses concurrent writes"
    )
    need(has('codec', 'encode', 'decode'), 'codec must have encode and decode, e.g. json()')
    need(lacks('version', 'upgrade'), 'version and upgrade need a data type (of)')
    reader.boolean('checkMerge', false)
  } else {
    need(has('of', 'read', 'write'), 'of must be a data type, e.g. record({ title: text() })')
    need(lacks('codec', 'merge', 'checkMerge'), 'a data type (of) takes no codec and no merge')
    need(lacks('upgrade') || typeof reader.get('upgrade') === 'function', 'upgrade must be a function')
    need(lacks('upgrade') || !lacks('version'), 'upgrade needs a version')
    reader.integer('version', 1, 1, Number.MAX_SAFE_INTEGER)
  }
  reader.finish()
  return Object.fromEntries(reader.names.map(each => [each, reader.get(each)])) as Options
}
