/**
 * Conflict resolution for collections. A `Format` merges an entry's siblings into the one value
 * that the application sees, and encodes a new value as the bytes that replace them. There are two:
 *
 * - `dataTypeFormat` is for a CRDT data type. Each sibling decodes to a *store* (`DotStore`), its
 *   CRDT state with a schema version. Stores merge by themselves, and older ones are upgraded.
 * - `codecFormat` is for the application's own codec and merge function.
 *
 * `collection.ts` may wrap either in encryption (`encrypted.ts`) and validation
 * (`checked-format.ts`).
 */
import { equalBytes, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { withoutValue, type Actor, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { YieldsTo } from '../../../dynamo/core/versions/rewrites.ts'
import type {
  CodecCollectionOptions,
  DataTypeCollectionOptions,
  Encrypted,
  Item
} from '../../api/collections.ts'
import type { Conflicts } from '../../api/conflicts.ts'
import type { DataType, HiddenValue } from '../../api/data-types.ts'
import type { Remarks } from '../../api/remarks.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { withMissedMove } from '../../crdt/arrivals.ts'
import { areOneEntry, shareHistory } from '../../crdt/common-history.ts'
import { hasAttempt, writtenBy } from '../../crdt/attempts.ts'
import { conflictsIn, endingsOf, mayHaveConflicts, type Ending } from '../../crdt/conflicts.ts'
import type { EntryUndo } from '../../crdt/deleted-entries.ts'
import {
  decodeStore,
  decodeStoreText,
  emptyNode,
  encodeStore,
  isSameJson,
  MOVES_NODE,
  sortedJson,
  type DotStore
} from '../../crdt/dot-store.ts'
import { edited, dryRunEdit } from '../../crdt/edit.ts'
import { flatReaders } from '../../crdt/flat-records.ts'
import type { EntryCounts } from '../../crdt/known-counts.ts'
import {
  mergeUpgraded,
  mergeWithOriginals,
  noOriginal,
  upgradeOf,
  withOriginal
} from '../../crdt/originals.ts'
import { overwrites } from '../../crdt/overwriting.ts'
import { encodeRetired } from '../../crdt/retirement.ts'
import type { EntryFields } from '../../crdt/unknown-fields.ts'
import { mustKeepSources, withSources } from '../../crdt/upgrade-sources.ts'
import { isProvisional } from '../../sync/outbox/provisional-actor.ts'
import { issuesOf, schemaError, shownIssues, validated } from '../../crdt/schema.ts'
import type { Writer } from '../../crdt/actors.ts'
import { withOneList } from '../../crdt/writers.ts'
import type { Sighting } from './strays.ts'
import { oldLosersOf } from '../../crdt/old-losers.ts'
import { jsonCopy } from './json-codec.ts'
import { lastWritten } from '../../support/last-write-wins.ts'
import { ownBytes, textOf } from '../../support/text.ts'
import type { Peer } from '../../api/peer.ts'
import type { Random } from '../../../dynamo/ports/random.ts'

type Siblings = readonly SiblingInfo[]

export type Decoded<Value> = Pick<Item<Value>, 'value' | 'values' | 'error'> & Remarks<Value>

export interface Format<Value> {
  /** Merges the siblings that can be read. Never throws. */
  read(siblings: readonly SiblingInfo[]): Decoded<Value>
  /**
   * The bytes that replace the siblings with `value`. If an update of a data type changes nothing,
   * the result is the very array of the only sibling.
   *
   * `isKept` says that the siblings are a cached copy. An unchanged value is then not upgraded
   * either, because that write would win over a delete or an edit that the cache lacks.
   */
  write(
    siblings: readonly SiblingInfo[],
    value: Value,
    writer: Writer,
    isKept?: boolean
  ): Uint8Array
  /** The bytes that replace the siblings with their merge. Throws if one cannot be read. */
  merge(siblings: readonly SiblingInfo[]): Uint8Array | undefined
  /** Only for a data type: the siblings' merged and upgraded state. Throws like `merge`. */
  readonly store?: (siblings: Siblings) => DotStore | undefined
  /**
   * True if the siblings say that they contain the request with this name. Only a data type can
   * tell. Throws if one cannot be read.
   */
  contains(siblings: readonly SiblingInfo[], request: string): boolean
  /**
   * Called with the siblings that are being deleted, so that a data type can restore their counts
   * and unknown fields if the entry is moved or put back. Never throws.
   */
  readonly noteDelete?: ((siblings: readonly SiblingInfo[]) => void) | undefined
  /** The bytes of the entry that this page has last deleted here. */
  readonly deleted?: () => Uint8Array | undefined
  /** If a put of `value` over `siblings` undoes a delete: the entry's expiry, or 0 for none. */
  readonly expiryOfUndone?: (siblings: Siblings, value: unknown) => number | undefined
  /**
   * An undo must name the expiry of the deleted entry, and by that asks for no change. If the edit
   * of `base` to `value` with the expiry `namedMs` is such an undo, the returned function gives the
   * expiry to write over some siblings, or 0 for none. `base` is lazy, to spare other edits its
   * decryption.
   */
  readonly expiryAfterUndo?: (
    base: () => Siblings,
    value: unknown,
    writer: Writer,
    namedMs: number
  ) => ((siblings: Siblings) => number) | undefined
  /** Called at the start of a put, with the caller's very object (`deleted-entries.ts`). */
  readonly notePut?: ((value: unknown) => void) | undefined
  /** Called if one batch deletes the entry and writes it again. That write is no undo. */
  readonly noteReset?: (() => void) | undefined
  /**
   * An edit has turned `base` into `own`, while others have turned it into `theirs`. True if
   * merging the two would undo one of their changes.
   */
  overwrites(base: Siblings, own: Siblings, theirs: Siblings): boolean
  /**
   * True for a data type. If its `write` returns a sibling's own bytes, nothing has changed. A
   * codec may return them after the application has changed them in place.
   */
  readonly statesChanges?: true
  /**
   * True for a record or a map. A put over one writes only the fields or keys that differ from the
   * stored value.
   */
  readonly putsDifference?: boolean
  /** Runs the collection's `check` option, for a write whose bytes do not come from `write`. */
  readonly check?: (siblings: readonly SiblingInfo[] | undefined, value?: Uint8Array) => void
  /**
   * True once the validator has said that the outbox must not combine this write with the unsent
   * writes before it, because the rules may allow each change and yet refuse both as one
   * (`store/support/write-step.ts`).
   */
  isStep?: true
  /**
   * Encrypts the bytes. Only an encrypted format has it. The same salt and bytes give the same
   * result.
   */
  readonly sealed?: (bytes: Uint8Array, salt?: Uint8Array) => Uint8Array
}

/**
 * The results of `Format.write` that change no value, such as a dismissal or a new encryption, and
 * the concurrent writes to which each must yield (`dynamo/core/versions/rewrites.ts`).
 */
export const rewrites: WeakMap<Uint8Array, YieldsTo> = new WeakMap()

/** What encryption needs of the peer that uses it. */
export interface Sealer {
  readonly peer: Pick<Peer, 'cluster'>
  /** The parts of the peer's engine link that encryption uses. */
  readonly link: {
    readonly random: Random
    readonly options?: { readonly firstCluster: string }
  }
}

/**
 * Returns the format of one entry of a list. Encryption needs the entry's id, and the option
 * `check` also needs the `expiresAt` of the write.
 */
export type Formats<Value> = (id: string, expiresAt?: number) => Format<Value>

/** What `encrypted()` returns: the `inner` codec or data type, and a way to encrypt its format. */
export interface Wrapper<Inner> extends Encrypted<Inner> {
  readonly keyIds: readonly string[]
  readonly wrap: <Value>(
    format: Format<Value>,
    sealer: Sealer,
    key: readonly [list: string, id: string]
  ) => Format<Value>
}

export function isEncrypted<Inner>(given: Inner | Encrypted<Inner>): given is Wrapper<Inner> {
  return 'wrap' in Object(given) && 'inner' in Object(given)
}

/** A codec or data type without its encryption. */
export function plain<Inner>(given: Inner | Encrypted<Inner>): Inner {
  return isEncrypted(given) ? given.inner : (given as Inner)
}

/**
 * `onNewerVersion` is called for each read of an entry with a higher schema version.
 *
 * `counts`, `fields` and `undo` are this tab's memory of one entry: its counters, the fields that
 * this program does not know, and its state at a delete. Reads and deletes fill that memory, and a
 * write takes from it when the entry is moved or put back (`store/crdt/README.md`).
 *
 * `onMoveTrace` is called for each read of an entry that a move may have left behind.
 */
export function dataTypeFormat<Value>(
  { of: type, schema, version = 1, upgrade }: DataTypeCollectionOptions<Value>,
  onNewerVersion?: (version: number) => void,
  counts?: EntryCounts,
  fields?: EntryFields,
  undo?: EntryUndo,
  onMoveTrace?: (sighting: Sighting) => void
): Format<Value> {
  const of = plain(type)
  const mergeStores = (stores: readonly DotStore[]): DotStore =>
    upgrade === undefined
      ? mergeWithOriginals(stores)
      : mergeUpgraded(stores, version, (original, rival) =>
          upgradeOf(of, original, valueOf(original), version, rival)
        )
  const merged = (siblings: readonly SiblingInfo[]): DotStore | undefined => {
    const stores = storesOf(siblings)
    if (stores.length === 0) return undefined
    const store = withOneList(mergeStores(stores))
    // A write of this merge will supersede the tombstone of a move. Readers must still know that
    // the entry may belong elsewhere, so the store itself records the time of that move.
    const move = siblings.find(({ isMove }) => isMove)
    return move && areOneEntry(stores) ? withMissedMove(store, Math.floor(move.wallTimeMs)) : store
  }
  const valueOf = (store: DotStore, hidden?: HiddenValue[]): Value => {
    const value = of.read(store.root, hidden)
    return store.version < version && upgrade !== undefined
      ? validatedUpgrade(of, upgrade(value, store.version), store.version)
      : value
  }
  /**
   * A sibling that `upgrade` cannot take is shown as it is, because the merge can be read without
   * it.
   */
  const valueOfSibling = (sibling: DotStore): Value => {
    const store = mergeStores([sibling])
    try {
      return valueOf(store)
    } catch {
      return of.read(store.root)
    }
  }
  const upgraded = (store: DotStore | undefined): DotStore | undefined => {
    if (store === undefined || store.version >= version) return store
    return upgrade === undefined
      ? { ...store, version }
      : upgradeOf(of, store, valueOf(store), version)
  }
  const { converter, withOldChoice, writerOfResult } = oldLosersOf(of, version, upgrade)
  const conflictsOf = (stored: DotStore, hidden: HiddenValue[]): Conflicts<Value> | undefined => {
    if (!mayHaveConflicts(stored.root)) return undefined
    const store = upgraded(stored) ?? stored
    return conflictsIn(of, store, converter(store), writerOfResult, hidden)
  }
  /**
   * An update that changes no value gets the very bytes of the only sibling, by which the caller sees
   * that there is nothing to write. An entry that still needs its upgrade counts as changed, unless
   * it is a cached copy (`isKept`).
   */
  const bytesIfUnchanged = (
    siblings: Siblings,
    current: DotStore,
    isKept: boolean
  ): Uint8Array | undefined => {
    const [only, second] = siblings.flatMap(sibling => sibling.value ?? [])
    return second === undefined && (isKept || current.version >= version) ? only : undefined
  }
  const noteDelete = (siblings: Siblings): void => {
    try {
      const store = upgraded(merged(siblings))
      if (store === undefined) return
      counts?.track(of, store.root, 'delete')
      fields?.track(store, 'delete')
      const bytes = siblings.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
      undo?.noteDelete(store, bytes, keptExpiryMs(siblings))
    } catch {
      // Nobody can put back a value that cannot be read.
    }
  }
  /**
   * Adds what other versions of the app must know about `upgrade`. An entry of this version lists
   * the fields that `upgrade` reads, so that an old app refuses to edit them, since users of this
   * version would never see such an edit. A new entry also records that it has no *original*, the
   * older state that an upgraded entry keeps.
   */
  const withUpgradeNoted = (written: DotStore, isNew: boolean): DotStore => {
    if (upgrade === undefined) return written
    const store = isNew ? withOriginal(written, noOriginal) : written
    return store.version === version ? withSources(of, store, upgrade) : store
  }
  /**
   * A copy of the value to write. It throws for a schema issue that the entry does not have already.
   * For an undo, that entry is the deleted one.
   */
  const fitting = (given: Value, current: DotStore | undefined): Value => {
    const earlier = current ?? undo?.deleted()
    return jsonCopy(validated(schema, given, () => earlier && valueOf(earlier), of))
  }
  /** A choice between conflicting values is an edit, even if it picks the one that is shown. */
  const changesNoValue = (
    current: DotStore | undefined,
    value: Value,
    { isPut }: Writer,
    endings: readonly Ending[]
  ): boolean =>
    !isPut &&
    current !== undefined &&
    endings.every(({ isDismissal }) => isDismissal) &&
    isSameJson(valueOf(current), value)
  /** The entry's state after an edit, with what this page remembers of moved and deleted values. */
  const editedStore = (
    siblings: Siblings,
    current: DotStore | undefined,
    wanted: Value,
    writer: Writer,
    endings: readonly Ending[]
  ): DotStore => {
    // A put that undoes the removal of a map's key leaves that key alone if Ben has revived it. The
    // rest is written as an update, since a put that differs in nothing would state every field.
    const value = (current && undo?.sparingRevived?.(current, wanted, writer)) ?? wanted
    const editor =
      value === wanted || isSameJson(value, wanted) ? writer : { ...writer, isPut: false }
    if (current !== undefined) mustKeepSources(of, current, version, value)
    const keepsReplaced = current && undo?.keepsReplaced(current, wanted, writer)
    const { isPut, retiresLate } = writer
    // A field that this version does not know may be a set, which needs a dot.
    const mayGetUnknownFields = current === undefined && fields?.mayCarry() === true
    return edited(
      mayGetUnknownFields ? { ...of, needsDots: true } : of,
      current,
      version,
      value,
      endings.length === 0 && !keepsReplaced ? editor : { ...editor, endings, keepsReplaced },
      // A value that is moved or put back gets its earlier counts and its unknown fields again.
      (after, dotted) => {
        const counted =
          counts?.carriedInto(of, current, after, {
            isPut,
            retiresLate,
            hybridTime: latestTimeOf(siblings)
          }) ?? after
        const whole = fields?.carriedInto(current, counted, dotted) ?? counted
        const withKeys = current && undo?.withKeysRestored?.(current, whole, writer, dotted)
        return undo?.restoredIn(current, withKeys ?? whole, writer) ?? whole
      }
    )
  }
  /** A shortcut for the usual entry of a flat record, of which a read has no remark but its schema's. */
  const readFlat = (siblings: Siblings): Decoded<Value> | undefined => {
    const [only] = siblings
    // A read renews what this tab remembers of an entry's unknown fields, and that needs the store.
    if (siblings.length !== 1 || only?.expiresAt !== undefined || fields?.mayCarry())
      return undefined
    const text = only?.value && only.text
    if (!text?.startsWith(`[${version},`)) return undefined
    const value = flatReaders.get(of.read)?.(text) as Value | undefined
    if (value === undefined) return undefined
    undo?.noteRead(value)
    return { error: undefined, value, values: [value], ...shownIssues(schema, value) }
  }
  const hasMemory = (counts ?? fields ?? undo) !== undefined
  return {
    statesChanges: true,
    putsDifference: of.typeOf !== undefined,
    store: siblings => upgraded(merged(siblings)),
    noteDelete: hasMemory ? noteDelete : undefined,
    deleted: () => {
      const store = undo?.deleted()
      return store && encodeStore(store)
    },
    expiryOfUndone: (siblings, value) =>
      siblings.some(each => each.value !== undefined) ? undefined : undo?.expiryOf(value),
    expiryAfterUndo: (base, value, writer, namedMs) => {
      const old = undo?.deletedWith(namedMs, writer)
      if (old === undefined) return undefined
      // An update that undoes by `now ?? old` returns the revived value, if it finds one.
      const isUndo =
        isSameJson(of.read(old.root), value) ||
        changesNoValue(merged(base()), value as Value, writer, [])
      if (!isUndo) return undefined
      return siblings => {
        const current = merged(siblings)
        if (current === undefined) return namedMs
        // If Ben has revived the entry, his expiry stays. If he has made another entry under its id,
        // the undo merges the two, and the longer life holds.
        const keptMs = keptExpiryMs(siblings)
        return keptMs === 0 || shareHistory(old, current) ? keptMs : Math.max(keptMs, namedMs)
      }
    },
    notePut: undo?.notePut,
    noteReset: undo && (() => undo.noteReset()),
    read: siblings =>
      readFlat(siblings) ??
      readEach(siblings, storeOf, stores => {
        const store = mergeStores(stores)
        if (siblings.length > 1 || store.root.children.has(MOVES_NODE))
          onMoveTrace?.({ siblings, stores, merged: store })
        const isNewer = store.version > version
        if (isNewer) onNewerVersion?.(store.version)
        const hidden: HiddenValue[] = []
        const value = valueOf(store, hidden)
        // An upgrade will change the counts of an older entry, so those are not tracked.
        const awaitsUpgrade = store.version < version && upgrade !== undefined
        if (counts !== undefined && !awaitsUpgrade) {
          const writtenAt = siblings.every(isAtOwners) ? latestTimeOf(siblings) : Infinity
          counts.track(of, store.root, writtenAt)
        }
        fields?.track(store, 'read', value)
        undo?.noteRead(value)
        const values = stores.length === 1 ? [value] : stores.map(valueOfSibling)
        const lastChange = of.lastChange?.(store.root)
        const conflicts = conflictsOf(store, hidden)
        return {
          value,
          values,
          ...(lastChange && { lastChange }),
          ...(conflicts && { conflicts }),
          ...shownIssues(schema, value, hidden),
          ...(isNewer && { newerVersion: store.version })
        }
      }),
    write: (siblings, given, writer, isKept = false) => {
      let current = merged(siblings)
      // A `resolution` names conflicts that the caller wants to end, and `endings` are those that
      // the entry has. An edit that ends a conflict is written even if the value stays the same.
      const { resolution } = writer
      const latest = resolution && upgraded(current)
      const endings = latest ? endingsOf(of, latest, resolution, converter(latest)) : []
      const wanted = fitting(latest ? withOldChoice(latest, endings, given) : given, current)
      const isRewrite = changesNoValue(current, wanted, writer, endings)
      const unchanged =
        current && isRewrite && endings.length === 0
          ? bytesIfUnchanged(siblings, current, isKept)
          : undefined
      if (unchanged !== undefined) return unchanged
      current = latest ?? upgraded(current)
      // Ada puts back what she has deleted, but Ben has revived the entry already.
      const putBack = current && undo?.putBackOver(current, wanted, writer, mergeStores)
      if (current && putBack) {
        if (putBack.isEdit) mustKeepSources(of, current, version, wanted)
        return encodeStore(putBack.store)
      }
      const written = editedStore(siblings, current, wanted, writer, endings)
      const store = withUpgradeNoted(written, current === undefined)
      // Retiring old actors shrinks the metadata. It waits until the owners have all siblings.
      const bytes = siblings.every(isAtOwners) ? encodeRetired(store, writer) : encodeStore(store)
      if (isRewrite) rewrites.set(bytes, 'a delete')
      return bytes
    },
    overwrites: (...sides) => {
      const [base, own, theirs] = sides.map(side => upgraded(merged(side))?.root)
      // Others have deleted the entry, and the edit would bring it back.
      if (theirs === undefined) return base !== undefined
      return overwrites(base ?? emptyNode, own ?? emptyNode, theirs)
    },
    merge: siblings => {
      const store = merged(siblings)
      return store && encodeStore(store)
    },
    contains: (siblings, request) => storesOf(siblings).some(store => hasAttempt(store, request))
  }
}

/** A value as it is read once it is stored. A set is sorted then. */
export function asStored<Value>(type: DataType<Value>, value: Value): Value {
  return type.read(type.write(emptyNode, value, dryRunEdit))
}

/** The result of `upgrade`, if it fits the type. */
function validatedUpgrade<Value>(
  type: DataType<Value>,
  upgraded: Value,
  fromVersion: number
): Value {
  try {
    type.write(emptyNode, upgraded, dryRunEdit)
    return upgraded
  } catch (cause) {
    if (!isStoreError(cause)) throw cause
    throw new StoreError(
      'ERR_VALUE_MALFORMED',
      `Your upgrade of an entry of version ${fromVersion} returned a misfit. ${cause.message} ` +
        'An upgrade gets only the fields of the new type. To rename a field, use storedAs.',
      { cause }
    )
  }
}

function latestTimeOf(siblings: readonly SiblingInfo[]): number {
  return Math.max(0, ...siblings.map(({ hybridTime }) => hybridTime))
}

function storesOf(siblings: readonly SiblingInfo[]): readonly DotStore[] {
  const stores: DotStore[] = []
  for (const sibling of siblings) if (sibling.value) stores.push(storeOf(sibling.value, sibling))
  return stores
}

function storeOf(bytes: Uint8Array, { requestId, text }: SiblingInfo): DotStore {
  const store = text === undefined ? decodeStore(bytes) : decodeStoreText(text)
  return writtenBy(withoutValue(requestId as RequestId), store)
}

/**
 * False for a write that is still in the outbox, or only in this tab. The text of a dot begins with
 * its actor.
 */
export function isAtOwners({ dot, requestId }: SiblingInfo): boolean {
  return requestId !== '' && !isProvisional({ actor: dot as Actor })
}

/** The siblings with a value that `base` lacks. */
export function unseenIn(
  siblings: Siblings,
  base: readonly Pick<SiblingInfo, 'value'>[]
): Siblings {
  const isSeen = (value: Uint8Array): boolean =>
    base.some(seen => seen.value !== undefined && equalBytes(seen.value, value))
  return siblings.filter(({ value }) => value !== undefined && !isSeen(value))
}

export function codecFormat<Value>(options: CodecCollectionOptions<Value>): Format<Value> {
  const { merge, schema, checkMerge = isDevelopment() } = options
  const codec = plain(options.codec)
  // A codec has no data type that guarantees the shape of a value, so the schema does that. A value
  // of the wrong type is unreadable, and reaches neither `merge` nor the screen. A value that only
  // breaks a bound or a refinement (`isOfType`) is read, and its issues are reported.
  const decode = (bytes: Uint8Array): Value => {
    const value = codec.decode(bytes)
    const issues = issuesOf(schema, value)
    if (issues.every(({ isOfType }) => isOfType)) return value
    throw schemaError('ERR_VALUE_MALFORMED', issues)
  }
  const read = (siblings: readonly SiblingInfo[]): Decoded<Value> =>
    readEach(siblings, decode, (values, writes) => {
      if (merge === 'last-write-wins') {
        // The delete of an expired value must not win over a concurrent value.
        const explicitDeletes = siblings.filter(
          ({ value, expiresAt }) => value === undefined && expiresAt === undefined
        )
        const last = lastWritten([...writes, ...explicitDeletes])
        return { value: last && values[writes.indexOf(last)], values }
      }
      if (checkMerge && writes.length > 1)
        checkOrders(writes, order =>
          codec.encode(
            merge(
              order.map(({ value }) => decode(value as Uint8Array)),
              order
            )
          )
        )
      // Also for a single value, so that the result has the same form with or without a conflict.
      return { value: merge(values, writes), values }
    })
  return {
    read: siblings => {
      const item = read(siblings)
      return schema && item.value !== undefined
        ? { ...item, ...shownIssues(schema, item.value) }
        : item
    },
    write: (siblings, value) =>
      ownBytes(codec.encode(validated(schema, value, () => read(siblings).value))),
    merge: siblings => {
      const { value, error } = read(siblings)
      if (error !== undefined) throw error
      return value === undefined ? undefined : ownBytes(codec.encode(value))
    },
    // A codec's value is opaque, so any write or delete since `base` may be undone.
    overwrites: (base, _own, theirs) =>
      unseenIn(theirs, base).length > 0 ||
      (read(theirs).value === undefined && read(base).value !== undefined),
    contains: () => false
  }
}

/**
 * Decodes each sibling, and merges those that can be read. A failure of either step is returned as
 * `error`, and not thrown.
 */
function readEach<Part, Value>(
  siblings: readonly SiblingInfo[],
  decode: (bytes: Uint8Array, sibling: SiblingInfo) => Part,
  merge: (parts: readonly Part[], writes: readonly SiblingInfo[]) => Omit<Decoded<Value>, 'error'>
): Decoded<Value> {
  const parts: Part[] = []
  const readable: SiblingInfo[] = []
  let error: StoreError | undefined
  let expiresAt = 0
  for (const sibling of siblings) {
    if (sibling.expiresAt !== undefined) expiresAt ||= keptExpiryMs(siblings)
    if (sibling.value === undefined) continue
    try {
      parts.push(decode(sibling.value, sibling))
      readable.push(sibling)
    } catch (cause) {
      error = unreadable(cause)
    }
  }
  try {
    if (parts.length > 0) {
      const read = { error, ...merge(parts, readable) }
      return expiresAt === 0 ? read : { ...read, expiresAt }
    }
  } catch (cause) {
    error = unreadable(cause)
  }
  return { value: undefined, values: [], error }
}

function unreadable(cause: unknown): StoreError {
  return isStoreError(cause)
    ? cause
    : new StoreError(
        'ERR_VALUE_MALFORMED',
        'Your codec, merge or upgrade threw for a stored value. See the cause.',
        { cause }
      )
}

/**
 * Throws if the application's merge depends on the order of the siblings. It tries three rotations,
 * forwards and backwards, which is every order of up to three siblings.
 */
function checkOrders(
  writes: readonly SiblingInfo[],
  merge: (order: readonly SiblingInfo[]) => Uint8Array
): void {
  const orders = [0, 1, 2]
    .map(at => [...writes.slice(at), ...writes.slice(0, at)])
    .flatMap(order => [order, order.toReversed()])
  if (new Set(orders.map(order => canonical(merge(order)))).size > 1)
    throw new StoreError(
      'ERR_OPTIONS',
      'merge depends on the order of its values, so peers can disagree. ' +
        'Sort its result, and break ties by writer or time.'
    )
}

/**
 * A text by which to compare two encoded values. The order of the keys of a JSON object does not
 * count.
 */
function canonical(bytes: Uint8Array): string {
  try {
    return sortedJson(JSON.parse(textOf(bytes) ?? ''))
  } catch {
    return toHex(bytes)
  }
}

/** Bundlers replace `process.env.NODE_ENV`. Without one, a page has no `process`. */
declare const process: { readonly env: { readonly NODE_ENV?: string } }

function isDevelopment(): boolean {
  try {
    return process.env.NODE_ENV === 'development'
  } catch {
    return false
  }
}
