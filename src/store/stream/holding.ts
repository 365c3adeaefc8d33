/**
 * Decides which stream a server may write. A server takes a stream by creating its next piece, so
 * the next piece of the server before it is refused by the bucket.
 */
import { StoreError } from '../../core/errors.ts'
import type { Clock } from '../../ports/clock.ts'
import { pause } from '../runtime/wait.ts'
import { names, pieceName, type PieceHead } from './format.ts'
import { lastPieceOf, streamsIn, type Listed } from './listing.ts'
import type { Note } from './note.ts'
import type { SealedBucket } from './sealed-bucket.ts'

/** As parts of `takeoverMs`. A holder that was cut off from the bucket retries while a rival looks. */
export const takeoverShares = { heartbeat: 1 / 3, look: 1 / 9, retry: 1 / 15 } as const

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
  const startMs = clock.monotonicMs()
  for (let first: readonly Tip[] | undefined; ;) {
    await bucket.replace(names.clock, Uint8Array.of(0))
    const objects = await bucket.list(names.streams)
    const nowMs = objects.find(({ name }) => name === names.clock)?.storedAtMs ?? clock.wallMs()
    const [streams, waitedMs] = [streamsIn(objects), clock.monotonicMs() - startMs]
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
  const { sealed, self } = claimant
  const isOfOthers = ({ head }: Tip): boolean =>
    head.holder !== self.holder || head.place !== self.place
  for (let hasWaited = false; ;) {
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
    const opened = await append(claimant, own, note.origin === 'chosen' ? 'replaced' : mark)
    const closed =
      opened && (await Promise.all(others.map(one => append(claimant, one, 'stopped'))))
    if (opened !== undefined && closed?.includes(undefined) === false) return opened
    hasWaited = false
  }
}

/** The server goes on with the first, and ends the others. With none, it begins a new stream. */
function streamsToTake(
  { self, isMember, sealed }: Claimant,
  { origin, noted = 0 }: Note,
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
  if (origin !== 'chosen' && others.some(({ id, last }) => origin[id] !== last))
    throw olderError(location)
  return tips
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
  const isCreated = await sealed.createPiece(name, await sealed.sealRows(name, head, []))
  return isCreated ? { id, last: last + 1, head } : undefined
}

/** Each piece has a time of its own. But a clock that was far ahead must not mark all later pieces. */
export function timeAfter(beforeMs: number, clock: Clock): number {
  const nowMs = Math.floor(clock.wallMs())
  return beforeMs - nowMs > 60_000 ? nowMs : Math.max(nowMs, beforeMs + 1)
}

const locked = (message: string): StoreError => new StoreError('ERR_STORE_LOCKED', message)

const heldError = (location: string): StoreError =>
  locked(
    `Another server is running, and writes the backup in ${location}. If this is a second copy of ` +
      'the app, such as on a laptop, unset DYNAMESH_BACKUP. If it replaces that server, stop that ' +
      'one first. If it is to run beside it, let it join that server.'
  )

const advice =
  'To go on with the data of the backup, start on an empty folder. To go on with this folder, ' +
  'unset DYNAMESH_BACKUP, or name an empty place in it.'

const foreignError = (location: string): StoreError =>
  locked(`The backup in ${location} belongs to a server that this one has not joined. ${advice}`)

const olderError = (location: string): StoreError =>
  locked(`The backup in ${location} has newer data than this server's folder. ${advice}`)

export const takenOverError = (location: string): StoreError =>
  locked(`Another server has taken over the backup in ${location}, so this one stops. ${advice}`)
