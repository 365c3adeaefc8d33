/**
 * Computes the bytes that a move writes at its destination, or refuses the move (`move.ts`).
 *
 * A move takes an entry to another id or list. An *occupant* is an entry that is at the destination
 * already. It makes the move fail, unless it is the same entry, as when two devices make the same
 * move. An entry of a data type takes its CRDT state, its *store*, along.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import type { CodecCollectionOptions, DataTypeCollectionOptions } from '../../api/collections.ts'
import type { DataType } from '../../api/data-types.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { originOf } from '../../crdt/arrivals.ts'
import { withArrival } from '../../crdt/lineage.ts'
import { areOneEntry, presentRunsOf } from '../../crdt/common-history.ts'
import { encodeStore, type DotStore } from '../../crdt/dot-store.ts'
import { hasAllFields, leftOutVersions } from '../../crdt/left-out-fields.ts'
import { areReplicas, converted, haveSameContent, movedStore } from '../../crdt/moved-store.ts'
import { collectionOf } from '../../crdt/moves.ts'
import { mergeWithOriginals } from '../../crdt/originals.ts'
import { encodeRetired } from '../../crdt/retirement.ts'
import { shownIssues, validated } from '../../crdt/schema.ts'
import { isSameData } from '../../support/same-data.ts'
import { ownBytes } from '../../support/text.ts'
import type { MoveRoute } from '../../sync/requests/departures.ts'
import { mustKeepSources } from '../../crdt/upgrade-sources.ts'
import type { Collections, EntryWriting } from './collection.ts'
import { codecFormat, dataTypeFormat, isAtOwners, plain, type Format } from './formats.ts'
import { jsonCopy } from './json-codec.ts'

type TypeOptions = DataTypeCollectionOptions<unknown>

/** The source or the destination of a move. */
export interface Place extends EntryWriting {
  readonly id: string
  readonly key: Uint8Array
}

/** What a move has read at its source. */
export interface Departure {
  readonly from: Place
  readonly siblings: readonly SiblingInfo[]
  /** The result of the move's change. */
  readonly value: unknown
  /** The CRDT state before that change. A codec has none. */
  readonly store: DotStore | undefined
  /**
   * True if the move leaves a *forwarding address* at its source, which says where the entry has
   * gone. It leaves none if the readers of one place must not learn of the other.
   */
  readonly leavesAddress: boolean
  /** True if the caller has given a change. */
  readonly hasChange: boolean
  /** The request id of the move's tombstone. */
  readonly requestId: RequestId
}

/** A list of a data type. */
interface TypedList {
  readonly list: string
  readonly options: TypeOptions
}

const pathOf = ({ list, id }: Place): EntryPath => [list, id]

/**
 * What the running peer must know of a move to write its *traces*: the marked tombstone and the
 * forwarding address at the source, by which a concurrent edit follows the entry (`departures.ts`).
 */
export function routeOf(from: Place, to: Place, hasChange: boolean): MoveRoute {
  const isOfCodec = !('of' in from.options)
  const typeOf = ({ options }: Place): DataType<unknown> => plain((options as TypeOptions).of)
  // `keepsShape` says that the destination can take any edit that was made at the source. For a
  // data type, it must have all the source's fields. A codec has no fields to compare, so its move
  // to another collection keeps the shape only if the caller has not changed the value on the way
  // (`hasChange`). If Ada takes a PIN out of a note as she publishes it, Ben's concurrent edit,
  // which still has the PIN, must not follow the note.
  const keepsShape =
    collectionOf(from) === collectionOf(to) ||
    (isOfCodec ? !hasChange : hasAllFields(typeOf(to), typeOf(from)))
  return { from: pathOf(from), to: pathOf(to), isOfCodec, keepsShape, hasChange }
}

/** The destination's format, with its encryption and its check, whose `write` stores the entry. */
export function arrivalFormat(
  collections: Collections,
  departure: Departure,
  to: Place,
  expiresAtMs: number
): Format<unknown> {
  const { store } = departure
  const inner = store === undefined ? ofCodec(departure, to) : ofDataType(store, departure, to)
  // An `expiresAtMs` of 0 means no expiry.
  return collections.formats(to.list, to.options, () => inner)(to.id, expiresAtMs || Infinity)
}

/**
 * True if an entry may take the schema issues of its `value` along, because the move adds none: it
 * stays in its collection, or both schemas find the same. Schemas cannot be compared themselves,
 * since an app may build one anew at each `collection()`.
 */
function keepsIssues(from: Place, to: Place, value: unknown): boolean {
  const issuesAt = ({ options }: Place) => shownIssues((options as TypeOptions).schema, value)
  return collectionOf(from) === collectionOf(to) || isSameData(issuesAt(from), issuesAt(to))
}

/** A codec's value has no history. It may take the place of the same bytes, which loses nothing. */
function ofCodec({ from, siblings }: Departure, to: Place): Format<unknown> {
  const options = to.options as CodecCollectionOptions<unknown>
  const format = codecFormat(options)
  const before = (): unknown => {
    const { value } = from.formats(from.id).read(siblings)
    return keepsIssues(from, to, value) ? value : undefined
  }
  const write: Format<unknown>['write'] = (occupants, value) => {
    const bytes = ownBytes(plain(options.codec).encode(validated(options.schema, value, before)))
    const occupant = format.merge(occupants)
    if (occupant !== undefined && !equalBytes(occupant, bytes)) throw occupied()
    return bytes
  }
  return { ...format, write }
}

/** The entry takes its CRDT state along, and merges with an occupant that is the same entry. */
function ofDataType(
  source: DotStore,
  { from, siblings, leavesAddress, hasChange, requestId }: Departure,
  to: Place
): Format<unknown> {
  const options = to.options as TypeOptions
  const format = dataTypeFormat(options)
  const paths = { from: pathOf(from), to: pathOf(to) }
  const route = { from: JSON.stringify(paths.from), to: JSON.stringify(paths.to) }
  // Ada may publish a draft under a new id because the old id has her name. So in another
  // collection, an entry names its source only if it has kept its id.
  const namesSource =
    leavesAddress && (collectionOf(from) === collectionOf(to) || from.id === to.id)
  // Ada may clear a note as she hands a job to another team, and Ben's concurrent edit of that note
  // must not arrive there. A moved entry normally lists its moves by the request ids of their
  // tombstones, and under access rules an edit follows only a move that is listed so. A *barrier*
  // is a move that lists neither its own tombstone nor the earlier moves, so that no edit follows
  // it.
  const isBarrier = !leavesAddress && (hasChange || collectionOf(from) !== collectionOf(to))
  const write: Format<unknown>['write'] = (occupants, given, writer) => {
    const occupant = format.store?.(occupants)
    // Ada and Ben have moved one entry to different places, so there are two copies of it. If Ada
    // then moves her copy onto his, the occupant is the same entry, and the two are merged.
    const isOtherCopy = (other: DotStore): boolean =>
      originOf(source, paths.from) === originOf(other, paths.to) && areOneEntry([source, other])
    if (occupant !== undefined && !areReplicas(source, occupant, route) && !isOtherCopy(occupant))
      throw occupied()
    const { of, version = 1 } = from.options as TypeOptions
    const before = (): unknown => {
      const old = plain(of).read(source.root)
      return keepsIssues(from, to, old) ? old : undefined
    }
    const value = jsonCopy(validated(options.schema, given, before, plain(options.of)))
    if (of === options.of) mustKeepSources(plain(of), source, version, value)
    const base = storeFor(
      source,
      { list: from.list, options: from.options as TypeOptions },
      { list: to.list, options }
    )
    const moved = movedStore(plain(options.of), base, { value, route, writer })
    const joined = occupant === undefined ? moved : mergeWithOriginals([occupant, moved])
    const leftOut = leftOutVersions(source, base)
    const { wallMs } = writer
    const id = isBarrier ? unfollowedMoveId(writerOf(requestId), wallMs) : requestId
    const store = withArrival(joined, {
      ...paths,
      namesSource,
      wallMs,
      leftOut,
      id,
      runs: presentRunsOf(source),
      mayHaveRedacted: collectionOf(from) !== collectionOf(to) && !haveSameContent(moved, base),
      isBarrier
    })
    if (occupant !== undefined) return encodeStore(store)
    // `encodeRetired` also folds the device's old actors into one (`../../crdt/retirement.ts`). An
    // edit of such an actor that arrived afterwards would be dropped. So, as for any edit, they are
    // folded only in a value that the owners have.
    return siblings.every(isAtOwners) ? encodeRetired(store, writer) : encodeStore(store)
  }
  return { ...format, write }
}

/**
 * Converts a store for its destination. Each collection numbers its own schema versions, so the
 * entry normally gets the version of the destination.
 *
 * An entry that a newer program has upgraded keeps its higher number, or that program would upgrade
 * it again. Such an entry can only move to a collection that is declared with the source's version
 * or with the entry's own. Otherwise this throws.
 */
export function storeFor(store: DotStore, from: TypedList, to: TypedList): DotStore {
  if (collectionOf(from) === collectionOf(to)) return store
  const { of: fromType, version: fromVersion = 1 } = from.options
  const { of: toType, version: toVersion = 1 } = to.options
  const isNewer = store.version > fromVersion
  if (isNewer && toVersion !== fromVersion && toVersion !== store.version)
    throw new StoreError(
      'ERR_VALUE_TYPE',
      `The entry has version ${store.version}, and this program moves entries from version ` +
        `${fromVersion} to a collection of version ${toVersion}. Nothing was moved; update the program.`
    )
  return converted(store, plain(fromType), plain(toType), isNewer ? store.version : toVersion)
}

/**
 * The id of a move that no edit is to follow. A move's id is normally the request id of its
 * tombstone. This one matches no tombstone.
 */
const unfollowedMoveId = (replicaId: string, wallMs: number): string =>
  `${replicaId}@${Math.floor(wallMs)}`

function occupied(): StoreError {
  return new StoreError(
    'ERR_CONFLICT',
    'Another entry is at the destination of this move, so nothing was moved. Give another id as ' +
      'newId, or delete that entry first.',
    { details: { refusal: 'entry exists' } }
  )
}
