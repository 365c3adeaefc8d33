/**
 * Tells an expiry that a write has *named* from one that it has only *kept*.
 *
 * Ada gives a door code an expiry, while Ben corrects its label offline and names none. In either
 * serial order the code expires, so his write must not make it permanent. But if Ben has named
 * `Infinity` to confirm a booking, the booking must stay. Both of his writes are stored without an
 * expiry, so each write also says where its expiry comes from:
 *
 * - An *origin* is a random-looking id for one naming of an expiry. A write that keeps the expiry
 *   passes its origin on. A write that has no origin marker, such as a new entry or a write of
 *   0.10.0, is an origin of its own.
 * - A *cut* says that a later naming has replaced an origin, and gives the time that holds instead.
 *   Ada's write cuts the origin that she has read. Ben's correction still has that origin, and so
 *   takes her time. His confirmation has a new origin, which she has not cut.
 * - A delete stores an *open cut* of the origin that it has read. That has the time 0, and changes
 *   no expiry. It only tells the next put which origin the deleted value had.
 *
 * Both are stored like a creation marker (`beginning.ts`), as fake entries at the end of a
 * sibling's list of superseded writes. This file reads them, and `put-expiry.ts` makes them.
 *
 * | hexadecimal digits of the "request id" | an origin marker | a cut |
 * | --- | --- | --- |
 * | 8 | `originTag` | `cutTag` |
 * | 8 | the origin | the origin that was replaced |
 * | 11 | the expiry that was named there | the expiry that holds instead |
 * | 5 | the *holder*: a fingerprint of the write that the marker is about | 0 |
 *
 * A peer of 0.10.0 copies markers that it does not know into its own writes, even if it lifts the
 * expiry. The holder shows that such a copy is about another write.
 */
import { wordAsHex, wordOfHex } from '../bytes/bytes.ts'
import type { RequestId } from '../identifiers.ts'
import { seenWritesMax } from '../limits.ts'
import { unconfirmedDot } from './dot.ts'
import { wallTimeMs } from './hybrid-clock.ts'
import type { Seen, Sibling, SupersededWrite } from './record.ts'

/** "exp" in ASCII, and a 0. The next digit is 1 or 2 in format 1, and others are ignored. */
const tag = '6578700'
export const originTag = '65787001'
export const cutTag = '65787002'
/** The holder of a cut, and of an origin that a caller has read. */
export const noHolder = '00000'
/** The most markers of a context, which leaves it space for real writes. */
const markersMax = 4

/**
 * The largest time of a marker, in the year 2527, also stands for never. Nearly every edit has that
 * time, and printing or parsing so large a number is slow, so its digits are a constant too.
 */
const neverMs = 0xfff_ffff_ffff
const neverDigits = 'fffffffffff'

/** An expiry as a marker has it. */
export const markedMs = (expiresAtMs?: number): number => Math.min(expiresAtMs || neverMs, neverMs)

export const isExpiryMarker = ({ request, dot }: SupersededWrite): boolean =>
  dot.actor === unconfirmedDot.actor && request.startsWith(tag)

/** The ids of the markers in this list that begin with `prefix`. */
export function markerIds(writes: readonly SupersededWrite[], prefix: string): string[] {
  const ids: string[] = []
  for (const write of writes)
    if (isExpiryMarker(write) && write.request.startsWith(prefix)) ids.push(write.request)
  return ids
}

export const originIn = (id: string): string => id.slice(8, 16)
export const timeIn = (id: string): number =>
  id.startsWith(neverDigits, 16) ? neverMs : Number.parseInt(id.slice(16, 27), 16)

const digitsOf = (atMs: number): string =>
  atMs === neverMs ? neverDigits : atMs.toString(16).padStart(11, '0')

/** `join` gives a string in one piece, which is quicker to search and encode than a sum of four. */
export const markerId = (
  kind: string,
  origin: string,
  atMs: number,
  holder: string = noHolder
): string => [kind, origin, digitsOf(atMs), holder].join('')

export const asMarker = (id: string): SupersededWrite => ({
  request: id as RequestId,
  dot: unconfirmedDot
})

/** Folds a request id into eight hexadecimal digits. A holder is the last five of them. */
export function fingerprintOf(request: RequestId): string {
  let folded = 0
  for (let at = 0; at < 32; at += 8) folded ^= wordOfHex(request, at)
  return wordAsHex(folded >>> 0)
}

/** The id of the origin marker that a sibling's own writer has given it, if any. */
export const ownMarkerOf = ({ request, superseded }: Sibling): string | undefined =>
  markerIds(superseded, originTag).find(id => id.endsWith(fingerprintOf(request).slice(3)))

export function originOf(sibling: Sibling): string {
  const id = ownMarkerOf(sibling)
  return id === undefined ? fingerprintOf(sibling.request) : originIn(id)
}

/**
 * Returns the sibling with the expiry that the cuts of the concurrent `siblings` give it. Those
 * include tombstones, so Ben's edit also expires if it arrives when Ada's value has been deleted. A
 * cut does not apply to an edit that was made after the cut's time, which could never be shown.
 */
export function afterCuts<Each extends Sibling>(sibling: Each, siblings: readonly Sibling[]): Each {
  const others = siblings.filter(({ request }) => request !== sibling.request)
  const cuts = others.flatMap(other => markerIds(other.superseded, cutTag + originOf(sibling)))
  const cutMs = Math.max(0, ...cuts.map(timeIn))
  const isCut = wallTimeMs(sibling.wallTime) < cutMs && cutMs < markedMs(sibling.expiresAtMs)
  return isCut && sibling.value ? { ...sibling, expiresAtMs: cutMs } : sibling
}

/** Adds the origins and the cuts of the shown `siblings` to their reader's context. */
export function withOrigins({ context, writes }: Seen, siblings: readonly Sibling[]): Seen {
  // The origins go first. If one were cut off, a merge of two could pass for an edit of the other.
  const markers: SupersededWrite[] = []
  const add = (id: string): void => {
    if (markers.length < markersMax && markers.every(({ request }) => request !== id))
      markers.push(asMarker(id))
  }
  for (const each of siblings)
    if (each.value) add(markerId(originTag, originOf(each), markedMs(each.expiresAtMs)))
  for (const each of siblings) for (const id of markerIds(each.superseded, cutTag)) add(id)
  return { context, writes: withExpiryMarkers(writes, markers) }
}

/** Gives a context's list these markers in place of its own, and shortens it to make space. */
export function withExpiryMarkers(
  writes: readonly SupersededWrite[],
  markers: readonly SupersededWrite[]
): readonly SupersededWrite[] {
  const list: SupersededWrite[] = []
  for (const write of writes)
    if (list.length + markers.length < seenWritesMax && !isExpiryMarker(write)) list.push(write)
  for (const marker of markers) list.push(marker)
  return list
}
