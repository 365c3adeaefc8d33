/** Collections: typed entries under the keys `[name, id]`, or `[name:group, id]`. This file has their options and writes. */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { withoutValue, type RequestId } from '../../core/identifiers.ts'
import { indeterminateEditsMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import type {
  CodecCollection,
  CodecCollectionOptions,
  Collection,
  CollectionOptions,
  PutResult,
  SiblingInfo,
  UpdateOptions
} from '../api.ts'
import { validated } from '../data-types/schema.ts'
import { OptionReader } from '../option-reader.ts'
import { kindOf } from '../text.ts'
import { collectionReads, entryKey } from './collection-reads.ts'
import { codecFormat, dataTypeFormat, jsonCopy, type Format } from './formats.ts'
import type { Host } from './host.ts'

type Key = ReturnType<typeof entryKey>

/** Ends an update whose change leaves the entry as it is. */
class Unchanged extends Error {}

/** The collections of one peer. */
export class Collections {
  readonly #host: Host
  /** Edits that may have been written. A retry sends the same dots again, so it counts once even if no read shows the first attempt. */
  readonly #indeterminate = new RecentMap<string, Uint8Array>(indeterminateEditsMax)

  constructor(host: Host) {
    this.#host = host
  }

  open<Value>(name: string, options: CollectionOptions<Value> | CodecCollectionOptions<Value>): Collection<Value> | CodecCollection<Value> {
    const checked = checkOptions(name, options)
    return 'of' in checked ? this.#ofDataType(name, dataTypeFormat(checked)) : this.#ofCodec(name, checked)
  }

  #ofDataType<Value>(list: string, format: Format<Value>): Collection<Value> {
    return {
      ...collectionReads(this.#host, list, format),
      in: group => this.#ofDataType(groupOf(list, group), format),
      put: async (id, value, options) => {
        const copy = jsonCopy(value)
        return this.#write(entryKey(list, id), format, () => copy, { ...options, expiresAt: options?.expiresAt ?? Infinity }, true)
      },
      update: async (id, change, options) => this.#update(entryKey(list, id), format, change, options),
      delete: async (id, options) => this.#host.peer.delete(entryKey(list, id), null, { ...options, force: true })
    }
  }

  #ofCodec<Value>(list: string, given: CodecCollectionOptions<Value>): CodecCollection<Value> {
    const { peer } = this.#host
    const format = codecFormat(given)
    return {
      ...collectionReads(this.#host, list, format),
      in: group => this.#ofCodec(groupOf(list, group), given),
      put: async (id, context, value, options) =>
        peer.put(entryKey(list, id), context, given.codec.encode(validated(given.schema, value, 'ERR_VALUE_TYPE')), options),
      update: async (id, change, options) => this.#update(entryKey(list, id), format, change, options),
      delete: async (id, context, options) => peer.delete(entryKey(list, id), context, options)
    }
  }

  async #update<Value>(
    key: Key,
    format: Format<Value>,
    change: (value: Value | undefined) => Value | undefined,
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
    const host = this.#host
    const nameOf = (request: unknown): string => JSON.stringify([key, withoutValue(String(request) as RequestId)])
    let written: Uint8Array | undefined
    const round = async (siblings: readonly SiblingInfo[]): Promise<Uint8Array | undefined> => {
      if (written !== undefined) return format.merge(siblings)
      const earlier = options?.requestId === undefined ? undefined : this.#indeterminate.get(nameOf(options.requestId))
      written = earlier && format.rewrite?.(siblings, earlier)
      written ??= await format.write(siblings, change(siblings), {
        wallMs: Math.floor(host.clock.wallMs()),
        nextDot: seen => host.nextDot(key, seen)
      })
      return written
    }
    try {
      return await host.update(key, round, options, mayBeBlind)
    } catch (error) {
      if (written !== undefined && isStoreError(error) && error.outcome !== 'none')
        this.#indeterminate.set(nameOf(error.details['requestId']), written)
      throw error
    }
  }
}

/** Colons are escaped, so that `in('a:b')` and `in('a').in('b')` are different lists. */
function groupOf(list: string, group: string): string {
  return `${list}:${entryKey(list, group)[1].replaceAll(/[\\:]/g, '\\$&')}`
}

function checkOptions<Options extends object>(name: unknown, options: Options): Options {
  const reader = new OptionReader('collection options', options, ['of', 'version', 'upgrade', 'schema', 'codec', 'merge', 'checkMerge'])
  const need = (holds: boolean, problem: string): void => (holds ? undefined : reader.problem('ERR_OPTIONS', problem))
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
    need(reader.parts('codec', ['encode', 'decode']) !== undefined, 'codec must have encode and decode, e.g. json()')
    need(lacks('version', 'upgrade'), 'version and upgrade need a data type (of)')
    reader.boolean('checkMerge', false)
  } else {
    need(reader.parts('of', ['read', 'write']) !== undefined, 'of must be a data type, e.g. record({ title: text() })')
    need(lacks('codec', 'merge', 'checkMerge'), 'a data type (of) takes no codec and no merge')
    need(lacks('upgrade') || typeof reader.get('upgrade') === 'function', 'upgrade must be a function')
    need(lacks('upgrade') || !lacks('version'), 'upgrade needs a version')
    reader.integer('version', 1, 1, Number.MAX_SAFE_INTEGER)
  }
  reader.finish()
  return Object.fromEntries(reader.names.map(each => [each, reader.get(each)])) as Options
}
