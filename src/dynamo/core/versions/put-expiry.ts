/**
 * Gives a put its *origin* and its *cuts*, the markers which say whether it has named its expiry or
 * only kept it. `expiry-origins.ts` has the story and the format. The markers go through three
 * steps:
 *
 * 1. A read's context has the origins and the cuts of the values that were shown (`withOrigins`).
 * 2. The put replaces those origins by its own ({@link withOwnOrigin}).
 * 3. When the put is sent, its origin gets the fingerprint of its request id ({@link markersOf}).
 *    That comes last, because the outbox may send a write under another id.
 *
 * If a marker is missing, the values keep the longer life.
 */
import { wordAsHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { crc32 } from '../bytes/crc32.ts'
import { appended, filtered, mapped } from '../containers/short-list.ts'
import type { ReplicaId, RequestId } from '../identifiers.ts'
import {
  asMarker,
  cutTag,
  fingerprintOf,
  isExpiryMarker,
  markedMs,
  markerId,
  markerIds,
  noHolder,
  originIn,
  originTag,
  timeIn,
  withExpiryMarkers
} from './expiry-origins.ts'
import { isBeginning } from './overdue.ts'
import type { Seen, SupersededWrite } from './record.ts'

/**
 * What a caller has said about the expiry:
 * - `named`: a time, or `Infinity`.
 * - `kept`: nothing, in an update.
 * - `omitted`: nothing, in a collection's put. That is allowed only if the entry does not expire.
 * - `undo`: nothing new, in a write that puts back a deleted entry with the expiry that it had.
 * - `none`: nothing, in the put of a plain key, which then never expires.
 */
export type ExpiryIntent = 'named' | 'kept' | 'omitted' | 'undo' | 'none'

/** The holder of a put's own origin between steps 2 and 3. */
const unsentHolder = '00001'
/**
 * The origin of a new entry whose put has `omitted` the expiry. It asks the server to refuse the
 * put if the key has a value that expires. It is sent, but never stored.
 */
const unreadOrigin = '00000000'
/** Each cut takes the place of a real write in a context. */
const cutsMax = 2
/** The time of the cut that a delete leaves. */
const openCutMs = 0

interface ExpiryMarker {
  readonly origin: string
  readonly atMs: number
  readonly holder: string
}

const decodeExpiryMarker = (id: string): ExpiryMarker => ({
  origin: originIn(id),
  atMs: timeIn(id),
  holder: id.slice(-noHolder.length)
})

const markersIn = (writes: readonly SupersededWrite[], kind: string): readonly ExpiryMarker[] =>
  mapped(markerIds(writes, kind), decodeExpiryMarker)

const isOrigin = (write: SupersededWrite): boolean =>
  isExpiryMarker(write) && write.request.startsWith(originTag)

const encodeExpiryMarker = (...parts: Parameters<typeof markerId>): SupersededWrite =>
  asMarker(markerId(...parts))

export interface ExpiringPut {
  /** 0 for never. */
  readonly expiresAtMs: number
  readonly intent: ExpiryIntent
  /** True if a server may refuse this peer's writes. */
  readonly isClient: boolean
  /** These two tell a naming from the others of its key. */
  readonly writer: ReplicaId
  readonly wallMs: number
}

/** Replaces the origins that a put's writer has read by the put's own, and adds its cuts. */
export function withOwnOrigin({ context, writes }: Seen, put: ExpiringPut): Seen {
  // A new entry without an expiry, and a plain key that never had one, store no marker.
  const isPlain = put.intent === 'none' && !writes.some(isBeginning)
  const markers = isPlain ? [] : ownMarkers(writes, put)
  return { context, writes: withExpiryMarkers(writes, markers) }
}

function ownMarkers(
  writes: readonly SupersededWrite[],
  { expiresAtMs, intent, isClient, writer, wallMs }: ExpiringPut
): readonly SupersededWrite[] {
  const atMs = markedMs(expiresAtMs)
  const seenMarkers = filtered(writes, isExpiryMarker)
  const allCuts = markersIn(seenMarkers, cutTag)
  const cuts = filtered(allCuts, cut => cut.atMs !== openCutMs)
  // An origin that has taken the time of its cut has ended.
  const hasEnded = (read: ExpiryMarker): boolean =>
    read.atMs < markedMs() && cuts.some(cut => cut.origin === read.origin && cut.atMs === read.atMs)
  const shown = filtered(
    markersIn(seenMarkers, originTag),
    read => (read.holder === noHolder || read.holder === unsentHolder) && !hasEnded(read)
  )
  // An open cut does not say when the deleted value was to expire. An undo has that very expiry,
  // and for any other put it counts as never.
  const deletedMs = intent === 'undo' ? atMs : markedMs()
  const isOfDeleted = (cut: ExpiryMarker): boolean =>
    cut.atMs === openCutMs && shown.every(({ origin }) => origin !== cut.origin)
  const deleted = mapped(filtered(allCuts, isOfDeleted), cut => ({ ...cut, atMs: deletedMs }))
  // Ben's undo continues the deleted value, so the expiry that Ada has given it meanwhile holds.
  const origins = intent === 'undo' && shown.length === 0 ? deleted : shown
  const markers = (origin: string | undefined, kept: readonly ExpiryMarker[]) => {
    const list = mapped(kept.slice(0, cutsMax), cut =>
      encodeExpiryMarker(cutTag, cut.origin, cut.atMs)
    )
    if (origin === undefined) return list
    return appended(list, encodeExpiryMarker(originTag, origin, atMs, unsentHolder))
  }
  const [read] = origins
  const omits = intent === 'omitted' || intent === 'undo'
  const namesNothing = omits || intent === 'kept'
  if (namesNothing && origins.length === 1 && read?.atMs === atMs) return markers(read.origin, cuts)
  if (intent !== 'named' && origins.length === 0 && expiresAtMs === 0)
    return markers(omits && isClient ? unreadOrigin : undefined, cuts)
  // A merge of several origins counts as a naming too. Ada may have seen only one of them, and her
  // cut of that one must not end Ben's confirmation.
  const naming = `${writes.find(write => !isBeginning(write))?.request} ${writer} ${wallMs} ${atMs}`
  // Ada's new code replaces the one that she has deleted. Ben's late edit of that one is merged
  // with hers, and must not make it permanent.
  const replaced = shown.length === 0 ? deleted : shown
  return markers(wordAsHex(crc32(encodeUtf8(naming)) || 1), cutsAfter(replaced, cuts, atMs))
}

/**
 * The cuts of a put that replaces `origins` by the expiry `atMs`, the most useful first. A shorter
 * origin needs no cut, because the longer life wins anyway.
 *
 * An earlier cut whose time is that of a replaced origin moves to the new time, so Ben's late edit
 * follows Ada's renewals. Any other cut is from a value that has ended, and keeps its time.
 */
function cutsAfter(
  origins: readonly ExpiryMarker[],
  cuts: readonly ExpiryMarker[],
  atMs: number
): readonly ExpiryMarker[] {
  const replaced = origins.filter(each => each.atMs >= atMs && each.origin !== unreadOrigin)
  const earlier = cuts.filter(cut => replaced.every(({ origin }) => origin !== cut.origin))
  const moves = (cut: ExpiryMarker): boolean => origins.some(each => each.atMs === cut.atMs)
  const current = [...replaced, ...earlier.filter(moves)].map(cut => ({ ...cut, atMs }))
  // The oldest cut stays beside the latest, since its origin is likely to be the one that never
  // expired.
  const ends = current.filter((_, at) => at === 0 || at === current.length - 1)
  return [...ends, ...earlier.filter(cut => !moves(cut))]
}

/**
 * The markers that a write carries to the owners. Its origin is left out if the outbox has changed
 * the write's expiry since, and the origins that were merely read are always left out. A marker
 * that has its holder already is from a stored write that is sent again.
 */
export function markersOf(
  writes: readonly SupersededWrite[],
  request: RequestId,
  expiresAtMs: number
): readonly SupersededWrite[] {
  const carried: SupersededWrite[] = []
  for (const write of filtered(writes, isExpiryMarker)) {
    const id = write.request
    if (!id.startsWith(originTag)) carried.push(write)
    else if (timeIn(id) === markedMs(expiresAtMs)) {
      const holder = fingerprintOf(request).slice(-noHolder.length)
      if (id.endsWith(unsentHolder) || id.endsWith(holder))
        carried.push(asMarker(id.slice(0, -holder.length) + holder))
    }
  }
  return carried
}

/** The markers of a caller's delete, or of the put after it: each origin becomes an open cut. */
export function withOpenCuts(writes: readonly SupersededWrite[]): readonly SupersededWrite[] {
  return writes.flatMap(write => {
    if (!isOrigin(write)) return write
    const origin = originIn(write.request)
    return origin === unreadOrigin ? [] : encodeExpiryMarker(cutTag, origin, openCutMs)
  })
}

export function withoutOrigins({ context, writes }: Seen): Seen {
  return { context, writes: writes.filter(write => !isOrigin(write)) }
}

/** True for the put of a new entry that has omitted the expiry, or for an unsent edit of it. */
export function isUnreadPut({ writes }: Seen): boolean {
  return writes.some(write => isOrigin(write) && originIn(write.request) === unreadOrigin)
}

/** What a coordinator stores of a put's context. */
export const withoutUnreadOrigin = (seen: Seen): Seen =>
  isUnreadPut(seen) ? withoutOrigins(seen) : seen
