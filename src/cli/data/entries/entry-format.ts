/**
 * Reads and edits a collection's entries for the commands `put`, `import`, `undo` and `browse`. A
 * command has no collection object, and can only get and put bytes. So this file runs a
 * collection's own `Format` on them, which is the code that reads, merges and writes an entry's
 * bytes. An operator's edit then merges with a user's like any other edit.
 *
 * A collection has either a CRDT data type, such as a *record* with fixed fields, or a *codec*,
 * which turns a whole value into bytes. An *actor* is a writer's id inside a CRDT value. A *loser*
 * is a value of a field that has lost to a concurrent edit, and that the entry keeps as a conflict.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { PeerStatus } from '../../../store/api/status.ts'
import { hash, randomBytes } from 'node:crypto'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type {
  CodecCollectionOptions,
  CollectionOptions,
  DataTypeCollectionOptions
} from '../../../store/api/collections.ts'
import type { Conflict } from '../../../store/api/conflicts.ts'
import type { DataType } from '../../../store/api/data-types.ts'
import type { SiblingInfo } from '../../../store/api/requests.ts'
import { Actors } from '../../../store/crdt/actors.ts'
import { withLosers, type Loser } from '../../../store/crdt/added-conflicts.ts'
import { emptyNode, encodeStore, isSameJson, type DotStore } from '../../../store/crdt/dot-store.ts'
import {
  asStored,
  codecFormat,
  dataTypeFormat,
  isEncrypted,
  plain,
  type Decoded,
  type Format
} from '../../../store/peer/collections/formats.ts'
import { mustFit } from '../../../store/support/key-input.ts'
import { allConflicts } from '../../../store/api/losing-values.ts'
import { valueAt } from '../../../store/support/value-path.ts'
import { isSameData } from '../../../store/support/same-data.ts'
import { kindOf } from '../../../store/support/text.ts'
import { siblingOf } from '../../../store/api/unstored-sibling.ts'

export type Siblings = readonly SiblingInfo[]
export type EntryName = readonly [list: string, id: string]

let randomPool: Uint8Array = new Uint8Array()
/** A pool of random bytes. A system call for each entry would take a tenth of an import's time. */
const random = {
  bytes: (length: number): Uint8Array => {
    if (randomPool.length < length) randomPool = randomBytes(Math.max(length, 4096))
    const taken = randomPool.subarray(0, length)
    randomPool = randomPool.subarray(length)
    return taken
  }
}
/**
 * The device in whose name all commands write. Each edit here is made by a new actor, and an entry
 * with a counter, a set or a map stores a list of its actors. To keep that list short, a device
 * folds its old actors into one summary, but it may fold only the actors that it has made
 * (`store/crdt/retirement.ts`). If each command were a device of its own, no later command could
 * fold its actors, and an entry would grow with each command that edits it.
 */
const device = { peerId: 'command line', hasRefused: false }

export type ClusterNames = Pick<PeerStatus, 'cluster' | 'firstCluster'>

export class EntryFormat {
  /** The entry's data type, or `undefined` for a collection with a codec. */
  readonly type: DataType<unknown> | undefined
  readonly #name: EntryName
  readonly #format: Format<unknown>
  /** Encrypts a format, if the collection is encrypted. */
  readonly #wrapped: (format: Format<unknown>) => Format<unknown>
  readonly #plainFormat: Format<unknown>
  /** The same format without the schema and the model's rules. */
  readonly unchecked: () => EntryFormat
  readonly #check: CollectionOptions<unknown>['check']

  /** Encryption binds an entry to its name, and to the first name of its cluster. */
  constructor(options: CollectionOptions<unknown>, names: ClusterNames, name: EntryName) {
    const { cluster, firstCluster = cluster } = names
    const coding: unknown = options.of ?? options.codec
    const inner =
      options.of === undefined
        ? codecFormat(options as CodecCollectionOptions<unknown>)
        : dataTypeFormat(options as DataTypeCollectionOptions<unknown>)
    this.type = options.of && plain(options.of)
    this.#name = name
    this.#check = options.check
    this.unchecked = () =>
      new EntryFormat({ ...options, schema: undefined, check: undefined }, names, name)
    const sealer = { peer: { cluster }, link: { random, options: { firstCluster } } }
    this.#wrapped = format => (isEncrypted(coding) ? coding.wrap(format, sealer, name) : format)
    this.#plainFormat = inner
    this.#format = this.#wrapped(inner)
  }

  read(siblings: Siblings): Decoded<unknown> {
    const decoded = this.#format.read(siblings)
    if (!isTooDeep(decoded.value)) return decoded
    const message = `The value is nested deeper than ${shownDepthMax} levels.`
    return { ...decoded, value: undefined, error: new StoreError('ERR_VALUE_TOO_DEEP', message) }
  }

  /** The bytes that stand for all of the siblings. Throws if one cannot be read. */
  merge(siblings: Siblings): Uint8Array | undefined {
    return this.#format.merge(siblings)
  }

  /**
   * Fills in the fields of a record that `input` leaves out: each is as in `before`, or else has
   * its default.
   */
  completed(input: unknown, before: unknown): unknown {
    return completed(this.type, input, before)
  }

  /** Throws for a value that is not of the collection's data type. */
  mustFitType(value: unknown): void {
    if (this.type !== undefined) asStored(this.type, value)
  }

  /**
   * The bytes that replace `siblings`, or `undefined` if they have this value already. Only what
   * differs counts as edited. Throws if a sibling cannot be read, or the value does not fit.
   */
  edit(siblings: Siblings, value: unknown): Uint8Array | undefined {
    const before = this.read(siblings)
    if (before.error !== undefined) throw before.error
    const exists = before.value !== undefined
    if (exists && this.#isSame(before.value, value)) return undefined
    // The third argument, `isPut`, is false because a command's edit updates what it has read.
    //
    // The fourth is an idempotency key. Only a type with `needsDots` gets one, such as a counter, a
    // set or a map, because in those a repeated edit could count twice.
    const writer = new Actors(device, random).writer(
      this.#name,
      Date.now(),
      false,
      this.type?.needsDots === true ? requestName(this.#name, siblings, value) : undefined
    )
    const bytes = this.#format.write(siblings, value, writer)
    mustFit(bytes.length)
    const [list, id] = this.#name
    this.#check?.({ list, id, siblings, value: bytes, expiresAt: undefined })
    // The value is compared again as it reads back. A set that is given in another order passes the
    // first comparison as changed, but is the same set, and needs no write.
    const isUnchanged = exists && this.#isSame(before.value, this.read([siblingOf(bytes)]).value)
    return isUnchanged ? undefined : bytes
  }

  /**
   * Adds `losers` to the entry as conflicts, and returns the bytes that replace `siblings`. Returns
   * `undefined` if each loser is already its field's value or one of its conflicts. Throws if a
   * loser fits no field.
   */
  withConflicts(siblings: Siblings, losers: readonly Loser[]): Uint8Array | undefined {
    const missingIn = (state: Siblings): readonly Loser[] => {
      const { value: entry, conflicts } = this.read(state)
      const listed = allConflicts(conflicts)
      return losers.filter(
        ({ path, value }) =>
          !isSameJson(valueAt(entry, path), value) &&
          !listed.some(each => isSameJson(each.path, path) && isSameJson(each.value, value))
      )
    }
    const { type } = this
    const missing = losers.length === 0 ? [] : missingIn(siblings)
    if (missing.length === 0) return undefined
    if (type === undefined) throw fitsNoField(missing)
    // No edit of the value can add a conflict, so the format's `write` is replaced by one that adds
    // the losers to the CRDT's state directly. `#wrapped` decrypts before it, and encrypts after
    // it.
    const write: Format<unknown>['write'] = (decrypted, _value, writer) => {
      const store = this.#plainFormat.store?.(decrypted) as DotStore
      return encodeStore(withLosers(type, store, missing, writer, random))
    }
    const writer = new Actors(device, random).writer(this.#name, Date.now(), false)
    const bytes = this.#wrapped({ ...this.#plainFormat, write }).write(siblings, undefined, writer)
    mustFit(bytes.length)
    const unfit = missingIn([siblingOf(bytes)])
    if (unfit.length > 0) throw fitsNoField(unfit)
    return bytes
  }

  /** Removes these conflicts from the entry, and returns the bytes that replace `siblings`. */
  withoutConflicts(siblings: Siblings, conflicts: readonly Conflict[]): Uint8Array {
    const writer = new Actors(device, random).writer(this.#name, Date.now(), false)
    return this.#format.write(siblings, this.read(siblings).value, {
      ...writer,
      resolution: { conflicts }
    })
  }

  /** True if a new entry could have this value. */
  takes(value: unknown): boolean {
    try {
      this.edit([], this.completed(value, undefined))
      return true
    } catch {
      return false
    }
  }

  #isSame(one: unknown, other: unknown): boolean {
    return this.type === undefined ? isSameData(one, other) : isSameJson(one, other)
  }
}

function fitsNoField([first]: readonly Loser[]): StoreError {
  const field = JSON.stringify(first?.path.join('.').slice(0, 200))
  return new StoreError(
    'ERR_VALUE_TYPE',
    `Its conflict in ${field} fits no field that keeps conflicts. Correct it, or take it out.`
  )
}

/** `JSON.parse` reads any depth, but `JSON.stringify` overflows the stack at a few thousand. */
const shownDepthMax = 1000

function isTooDeep(value: unknown): boolean {
  const seen = new Set<unknown>()
  const isNewPart = (part: unknown): part is object => {
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
    if (seen.has(part)) return false
    seen.add(part)
    return true
  }
  let level = [value].filter(isNewPart)
  for (let depth = 0; depth < shownDepthMax && level.length > 0; depth++)
    level = level.flatMap((part): unknown[] => Object.values(part)).filter(isNewPart)
  return level.length > 0
}

/**
 * Splits a key into its list and its id. Returns `undefined` for a key that no collection can have.
 */
export function entryNameOf(key: Uint8Array): EntryName | undefined {
  const [list, id] = partsOf(key)?.map(decodeUtf8) ?? []
  return list === undefined || id === undefined ? undefined : [list, id]
}

export const valuesOf = (siblings: Siblings): readonly Uint8Array[] =>
  siblings.flatMap(({ value }) => (value === undefined ? [] : [value]))

/**
 * Derives a request's name from the edit, to make it idempotent. A command may be killed while its
 * write is on the way, and be run again before that has arrived. Both runs raise a counter from 0
 * to 3. As attempts of one request, they merge to 3 and not to 6.
 */
function requestName(name: EntryName, siblings: Siblings, value: unknown): string {
  return hash('sha256', JSON.stringify([name, siblings.map(({ dot }) => dot), value])).slice(0, 24)
}

/**
 * Completes a value at each depth. Only a record and a map have `typeOf`, and only a record has
 * `fallbackOf`. A record keeps the fields that are left out, and a map has only the given keys.
 */
function completed(type: DataType<unknown> | undefined, input: unknown, before: unknown): unknown {
  if (type === undefined) return input
  // A command that runs without a model prints an empty counter, set or map as null. So null as the
  // input for such a type stands for its empty value.
  if (input === null && type.needsDots) return type.read(emptyNode)
  if (type.typeOf === undefined || kindOf(input) !== 'an object') return input
  const isRecord = type.fallbackOf !== undefined
  const earlierFields = new Map(Object.entries(before ?? type.read(emptyNode) ?? {}))
  const parts = Object.entries(input as object).map(([name, part]: [string, unknown]) => [
    name,
    isRecord && part === null ? null : completed(type.typeOf?.(name), part, earlierFields.get(name))
  ])
  return Object.fromEntries([...(isRecord ? earlierFields : []), ...parts]) as unknown
}
