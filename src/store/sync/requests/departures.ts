/**
 * Decides which *traces* a move leaves at its source, and keeps them in place. If Ada moves a job to
 * another list while Ben edits it, the traces let his edit follow the job, or let a server refuse it
 * (`dynamo/core/move-traces.ts`). There are two: a tombstone that is marked as that of a move, and
 * a *forwarding address*, which is a second key that says where the job went.
 *
 * A tombstone has no payload, so its mark is an `expiresAtMs` of 1 to 5, which no ordinary write
 * has. The mark says what becomes of a *late edit*, one like Ben's that has missed the move:
 *
 * - `followed`: the entry is of a data type (a CRDT), and late edits follow it.
 * - `ofCodec`: the entry is a codec's value (opaque bytes), and late edits follow it.
 * - `closed`: late edits do not follow, and a server refuses them for good.
 *
 * The running peer decides, because it has the ticket, whose grants say what the user may write.
 */
import {
  codecMoveMissedBy,
  moveTombstone,
  type EntryPath
} from '../../../dynamo/core/move-traces.ts'
import { addressListOf, keyAt, placesIn } from '../../../dynamo/core/forwarding-address.ts'
import { counterOf, withoutDots } from '../../../dynamo/core/versions/causal-context.ts'
import {
  maximalSiblings,
  type Seen,
  type Sibling,
  type SupersededWrite,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import {
  asMarker,
  isExpiryMarker,
  withExpiryMarkers
} from '../../../dynamo/core/versions/expiry-origins.ts'
import { isUnreadPut } from '../../../dynamo/core/versions/put-expiry.ts'
import type { Run } from '../../engine/driver/run.ts'
import { codecMovesIn } from '../../../dynamo/core/codec-moves.ts'
import { namesDelete } from '../../../dynamo/core/versions/rewrites.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { textOf, utf8 } from '../../support/text.ts'
import type { Write } from '../outbox/entry.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'

export interface MoveRoute {
  readonly from: EntryPath
  readonly to: EntryPath
  /** True for the value of a codec, and false for an entry of a data type. */
  readonly isOfCodec: boolean
  /**
   * False if the destination may be unable to store a late edit, as when its type lacks a field.
   */
  readonly keepsShape: boolean
  /** True if the caller has given a change. */
  readonly hasChange?: boolean
  /** Only for the repair of a codec's value (`CodecMove.joins`). */
  readonly joins?: string | undefined
}

export interface Traces {
  /** The tombstone's mark, one of `moveTombstone`. It is written as its `expiresAtMs`. */
  readonly tombstone: number
  /** The key of the forwarding address, if the move leaves one. */
  readonly addressKey?: Uint8Array
}

export function tracesOf(run: Pick<Run, 'options' | 'tickets'>, route: MoveRoute): Traces {
  const { from, isOfCodec, keepsShape } = route
  const addressKey = keyAt([addressListOf(from[0]), from[1]])
  // The ticket may lack a grant for the address, as when it grants exactly the entry's key. The
  // move is made all the same.
  const mayLeaveAddress =
    addressKey !== undefined &&
    run.tickets?.grants('write', addressKey) !== false &&
    run.tickets?.grants('read', addressKey) !== false &&
    staysWithSameUsers(run, route)
  if (!mayLeaveAddress) return { tombstone: moveTombstone.closed }
  if (keepsShape)
    return { tombstone: isOfCodec ? moveTombstone.ofCodec : moveTombstone.followed, addressKey }
  // The destination may be unable to store a late edit, so the move is marked as `closed`, and a
  // server refuses such an edit. But a cluster may have no server to refuse it, and the edit is
  // then stored at the source. A data type's edit can still follow if it has changed only fields
  // that the destination has, so the move leaves an address. A codec's value has no fields, and
  // gets none.
  return { tombstone: moveTombstone.closed, ...(!isOfCodec && { addressKey }) }
}

/**
 * True if the entry stays with the same users, so that an address may tell where it went. Ben's
 * team must not learn the name of the team to which Ada has taken a job.
 *
 * Without access rules (no `authorities`), that always holds. With them, a list's first scope names
 * its team or user, as "firm" does in "jobs:firm:open". So both lists must have the same first
 * scope, or one grant of the ticket must cover both places.
 */
function staysWithSameUsers(
  { options, tickets }: Pick<Run, 'options' | 'tickets'>,
  { from, to }: MoveRoute
): boolean {
  if (options.authorities.length === 0 || firstScopeOf(from) === firstScopeOf(to)) return true
  const [fromKey, toKey] = [keyAt(from), keyAt(to)]
  return !!fromKey && !!toKey && tickets?.hasGrantOverBoth(fromKey, toKey) === true
}

const firstScopeOf = ([list]: EntryPath): string | undefined => /:(?:\\.|[^:])*/.exec(list)?.[0]

/** The writes of a move, once its batch has made them. */
export interface MoveWrites {
  readonly route: MoveRoute
  /** The siblings that were read at the source. */
  readonly siblings: readonly SiblingInfo[]
  readonly tombstone: Write
  readonly put: Write | undefined
}

/** Returns the new value of a forwarding address, whose present siblings are `address`. */
export function addressValue(
  address: readonly SiblingInfo[],
  { route, siblings, tombstone, put }: MoveWrites,
  atMs: number
): Uint8Array {
  const places = placesIn(address, route.to)
  if (!route.isOfCodec) return utf8(JSON.stringify(places))
  // A repair deletes only some of the siblings.
  const taken = siblings.filter(
    ({ value, requestId }) =>
      value !== undefined && tombstone.seen.writes.some(({ request }) => request === requestId)
  )
  const move = {
    to: route.to,
    atMs,
    took: taken.map(({ requestId }) => requestId),
    tombstone: tombstone.request,
    put: put?.request,
    takenTime: route.hasChange ? undefined : Math.max(0, ...taken.map(each => each.hybridTime)),
    joins: route.joins,
    leavesValues: siblings.some(each => each.value && !taken.includes(each)) || undefined
  }
  return utf8(JSON.stringify([...places, ...codecMovesIn(address, move)]))
}

/**
 * Gives the put of a move the origins of the source's expiry, as if it were an edit of the source
 * (`dynamo/core/versions/expiry-origins.ts`). A repair can then tell whether Ben's late edit has
 * only kept an expiry that Ada has replaced since, or has named one of its own.
 */
export function withOriginsOf<Put extends { readonly seen: Seen }>(
  source: Seen | undefined,
  put: Put
): Put {
  // The origin of an unsent creation is never stored.
  if (source === undefined || isUnreadPut(source)) return put
  const { context, writes } = put.seen
  const ids = [...writes, ...source.writes].filter(isExpiryMarker).map(({ request }) => request)
  const markers = [...new Set(ids)].map(asMarker)
  return { ...put, seen: { context, writes: withExpiryMarkers(writes, markers) } }
}

/**
 * Call this with each record that is read. It tells the tabs of a write that is concurrent with the
 * move of a codec's value, so that they look for a second copy (`peer/collections/strays.ts`). They
 * cannot see that themselves. If Ada and Ben have both moved an entry, its source has only their two
 * tombstones, and a list leaves such a key out.
 */
export function reportContestedMove(
  { events }: Pick<Run, 'events'>,
  key: Uint8Array,
  record: WholeRecord
): void {
  if (record.siblings.length < 2 || !events.hears('move:contested')) return
  const siblings = maximalSiblings(record)
  const isContested = (each: Sibling): boolean =>
    each.value === undefined
      ? each.expiresAtMs === moveTombstone.ofCodec
      : siblings.some(other => other.value !== undefined && hasMissedDelete(each, other))
  if (siblings.length < 2 || !siblings.some(isContested)) return
  const [list, id] = partsOf(key)?.map(part => textOf(part)) ?? []
  const dots = siblings.map(({ dot }) => formatDot(dot))
  if (list !== undefined && id !== undefined) events.emit('move:contested', { list, id, dots })
}

/**
 * True if `other` has superseded a delete that `edit` has not seen. Ada may have moved the entry, and
 * then used its id again. Her new entry has replaced the tombstone, and keeps only its request id.
 */
function hasMissedDelete(edit: Sibling, other: Sibling): boolean {
  const isUnseenDelete = (write: SupersededWrite): boolean =>
    namesDelete(write) && edit.superseded.every(seen => seen.request !== write.request)
  return other.superseded.some(isUnseenDelete)
}

/**
 * After this many writes, a move's tombstone is no longer spared (`withoutMissedMove`). A context
 * that leaves out the tombstone's dot must list each later dot of that actor by itself, so the
 * key's contexts grow with every write that spares the tombstone.
 */
const writesBesideTombstoneMax = 32

/**
 * Hides a move's tombstone from a writer, so that the write does not supersede it, and the
 * tombstone stays stored. This applies where the record also has a codec's value that has missed
 * the move.
 *
 * Ada moves a note while Ben edits it offline, and he goes on typing when he is back online.
 * Readers must still learn of the move, to take his text to the new place. A data type records that
 * in its value, but a codec's value has no room for it, so the tombstone has to stay. If Cem has
 * moved the note too, both stay: a write that has superseded either would look like a new entry.
 */
export function withoutMissedMove(record: WholeRecord): WholeRecord {
  const { context, siblings } = record
  if (siblings.length < 2) return record
  const missed = siblings
    .filter(each => siblings.some(edit => codecMoveMissedBy(edit, [each]) !== undefined))
    .filter(({ dot }) => counterOf(context, dot.actor) - dot.counter < writesBesideTombstoneMax)
  // A retried tombstone may be stored under two dots.
  const kept = siblings.filter(each => missed.some(({ request }) => request === each.request))
  if (kept.length === 0) return record
  const dots = kept.map(({ dot }) => dot)
  return {
    context: withoutDots(context, dots),
    siblings: siblings.filter(each => !kept.includes(each))
  }
}
