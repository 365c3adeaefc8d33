/**
 * Decides which stream a server may write. A server takes a stream by creating its next piece, so
 * the next piece of the server before it is refused by the bucket.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { pause } from '../support/pause.ts'
import { names, pieceName, type PieceHead } from './format.ts'
import { lastPieceOf, streamsIn, type Listed } from './listing.ts'
import type { Note } from './note.ts'
import { foreignError, heldError, olderError, outdatedRestoreError } from './refusals.ts'
import type { SealedBucket } from './sealed-bucket.ts'

/** As parts of `takeoverMs`. A holder that was cut off from the bucket retries while a rival looks. */
export const takeoverShares = {
  heartbeat: 1 / 3,
  look: 1 / 9,
  retry: 1 / 15,
  verify: 4 / 3
} as const

const claimsMax = 5
const rivalWriteMs = 500

/** Where a stream ends. */
export interface Tip {
  readonly id: number
  readonly last: number
  readonly head: PieceHead
}

export interface Waiting {
  readonly sealed: SealedBucket
  readonly clock: Clock
  /** How long a holder that is alive gets to stop, as in a deploy. */
  readonly waitMs: number
  readonly warn: (message: string) => void
}

export interface Claimant extends Waiting {
  readonly self: Pick<PieceHead, 'holder' | 'place' | 'takeoverMs'>
  readonly isMember: (peerId: string) => boolean
}

export async function tipsOf(sealed: SealedBucket, streams: readonly Listed[]): Promise<Tip[]> {
  const tips: Tip[] = []
  for (const stream of streams) {
    const head = await sealed.lastHead(stream)
    if (head !== undefined) tips.push({ id: stream.id, last: lastPieceOf(stream), head })
  }
  return tips
}

/** The bucket's clock tells for how long a holder has been silent. Throws `ERR_STORE_LOCKED`. */
export async function untilFree(
  { sealed, clock, waitMs, warn }: Waiting,
  isWanted: (tip: Tip) => boolean = () => true
): Promise<void> {
  const { bucket } = sealed
  // The clock is written only once, because R2 takes one write a second to a key.
  await bucket.replace(names.clock, Uint8Array.of(0))
  let objects = await bucket.list(names.streams)
  const bucketStartMs =
    objects.find(({ name }) => name === names.clock)?.storedAtMs ?? clock.wallMs()
  const startMs = clock.monotonicMs()
  for (let first: readonly Tip[] | undefined; ;) {
    // The time that a slow listing takes is no silence of the holder.
    const waitedMs = clock.monotonicMs() - startMs
    if (first !== undefined) objects = await bucket.list(names.streams)
    const [streams, nowMs] = [streamsIn(objects), bucketStartMs + waitedMs]
    const hasGoneOn = ({ id, last }: Tip): boolean =>
      first?.some(tip => tip.id === id && tip.last === last) === false
    const isHeld = ({ id, head: { mark, takeoverMs } }: Tip): boolean => {
      if (mark === 'stopped' || mark === 'retired') return false
      const { spans = [] } = streams.find(stream => stream.id === id) ?? {}
      const isRecent = spans.some(({ storedAtMs }) => nowMs - storedAtMs <= takeoverMs)
      return isRecent || waitedMs < takeoverMs * takeoverShares.look
    }
    const held = (await tipsOf(sealed, streams)).filter(isWanted).filter(isHeld)
    const takeoverMs = Math.max(...held.map(({ head }) => head.takeoverMs))
    if (held.some(hasGoneOn) && waitedMs >= waitMs) throw heldError(bucket.location)
    // A bucket whose clock was set back must not keep a lost server's stream for ever.
    if (!held.some(hasGoneOn) && waitedMs > takeoverMs) return
    if (first === undefined)
      warn(
        `Another server has been writing the backup in ${bucket.location}. Waiting until it has ` +
          `stopped, or has been silent for ${takeoverMs / 1000} seconds.`
      )
    first ??= held
    await pause(clock, takeoverMs / 30)
  }
}

/** Throws `ERR_STORE_LOCKED` if this server may write no stream here. */
export async function claimStream(
  claimant: Claimant,
  note: Note,
  mark: 'resumed' | 'late'
): Promise<Tip> {
  const { sealed, self, clock } = claimant
  const isOfOthers = ({ head }: Tip): boolean =>
    head.holder !== self.holder || head.place !== self.place
  for (let [hasWaited, claims] = [false, 0]; claims < claimsMax;) {
    const streams = await sealed.streams()
    const tips = (await tipsOf(sealed, streams)).filter(({ head }) => head.mark !== 'retired')
    const taken = streamsToTake(claimant, note, tips)
    // A restore of the last moment has waited before it began.
    if (!hasWaited && typeof note.origin !== 'object' && taken.some(isOfOthers)) {
      await untilFree(claimant, tip => isOfOthers(tip) && taken.some(({ id }) => id === tip.id))
      hasWaited = true
      continue
    }
    const [own = { id: (streams.at(-1)?.id ?? 0) + 1, last: 0 }, ...others] = taken
    const opened = await fence(claimant, own, note.origin === 'chosen' ? 'replaced' : mark)
    const closed = opened && (await Promise.all(others.map(one => fence(claimant, one, 'stopped'))))
    if (opened !== undefined && closed?.includes(undefined) === false) return opened
    hasWaited = false
    claims++
    await pause(clock, self.takeoverMs * takeoverShares.retry)
  }
  throw heldError(sealed.bucket.location)
}

/** The server goes on with the first, and ends the others. With none, it begins a new stream. */
function streamsToTake(
  { self, isMember, sealed }: Claimant,
  { origin, replaces, noted = 0 }: Note,
  tips: readonly Tip[]
): readonly Tip[] {
  const { location } = sealed.bucket
  const own = tips.filter(({ head }) => head.holder === self.holder)
  const others = tips.filter(tip => !own.includes(tip))
  if (own.some(({ head }) => head.noted > noted)) throw olderError(location)
  if (others.length === 0 || others.some(({ head }) => isMember(head.holder))) return own
  if (origin === undefined) {
    if (own.length === 0) throw foreignError(location)
    return own
  }
  const known = origin === 'chosen' ? replaces : origin
  if (others.some(({ id, last }) => known?.[id] !== last)) throw outdatedRestoreError(location)
  return tips
}

/**
 * Takes the next piece from the stream's holder. A bucket without conditional writes gets two
 * pieces, since a write that is under way may overwrite the first.
 */
async function fence(
  claimant: Claimant,
  end: Omit<Tip, 'head'> & Partial<Tip>,
  mark: PieceHead['mark']
): Promise<Tip | undefined> {
  const first = await append(claimant, end, mark)
  if (first === undefined || !claimant.sealed.ignoresConditions) return first
  // A second `resumed` would tell a restore of a crash.
  return append(claimant, first, mark === 'resumed' ? undefined : mark)
}

/** Adds a piece without rows. `undefined` if another process was faster. */
export async function append(
  { sealed, clock, self }: Claimant,
  { id, last, head: before }: Omit<Tip, 'head'> & Partial<Tip>,
  mark: PieceHead['mark'],
  atMs: number = timeAfter(before?.atMs ?? 0, clock)
): Promise<Tip | undefined> {
  const head = {
    ...self,
    atMs,
    noted: before?.holder === self.holder ? before.noted : 0,
    hasBase: before?.hasBase === true,
    mark
  }
  const name = pieceName(id, last + 1)
  const bytes = await sealed.sealRows(name, head, [])
  if (!(await sealed.createPiece(id, last + 1, bytes))) return undefined
  if (sealed.ignoresConditions) {
    // Two servers that start at once both find the name free. The later write wins.
    await pause(clock, Math.min(self.takeoverMs * takeoverShares.retry, rivalWriteMs))
    const stored = await sealed.bucket.read(name)
    if (stored === undefined || !equalBytes(stored, bytes)) return undefined
  }
  return { id, last: last + 1, head }
}

/** Each piece has a time of its own. But a clock that was far ahead must not mark all later pieces. */
export function timeAfter(beforeMs: number, clock: Clock): number {
  const nowMs = Math.floor(clock.wallMs())
  return beforeMs - nowMs > 60_000 ? nowMs : Math.max(nowMs, beforeMs + 1)
}
