/** Deletes what no moment of the retention needs. */
import { names } from './format.ts'
import { append, tipsOf, type Claimant } from './holding.ts'
import type { Listed } from './listing.ts'

const dayMs = 86_400_000

/** An object has left the retention only if the clocks of the machine and of the bucket both say so. */
export interface Cutoff {
  readonly machineMs: number
  readonly bucketMs: number
  /** When the bucket stored the last piece. */
  readonly bucketNowMs: number
}

/**
 * A folder's times come from the machine's own clock. So a leap between two pieces, which may be a
 * long downtime or a wrong date, counts only once the new date has lasted for a day.
 */
export function cutoffOf(
  { clock, self }: Claimant,
  { spans }: Listed,
  retentionMs: number
): Cutoff {
  const bucketNowMs = spans.at(-1)?.storedAtMs ?? 0
  const beforeLeap = spans.findLast(({ storedAtMs }, at) => {
    const next = spans[at + 1]
    if (next === undefined || Math.abs(bucketNowMs - next.storedAtMs) > dayMs) return false
    return next.storedAtMs - storedAtMs > dayMs + (next.last - next.first + 1) * self.takeoverMs
  })
  const trustedMs = Math.min(beforeLeap?.storedAtMs ?? Infinity, bucketNowMs)
  return { machineMs: clock.wallMs() - retentionMs, bucketMs: trustedMs - retentionMs, bucketNowMs }
}

/** The first moment of the retention needs the last base before it. Returns that base's time. */
export async function pruneOwn(
  { sealed }: Claimant,
  { spans, bases, blocks }: Listed,
  { machineMs, bucketMs, bucketNowMs }: Cutoff
): Promise<number> {
  let [oldest] = bases
  for (const base of bases) {
    if (base.storedAtMs <= bucketMs && base.atMs <= machineMs) oldest = base
    // What follows a recent base is recent too, whatever its date. A date in the future proves nothing.
    else if (base.storedAtMs > bucketMs && base.storedAtMs <= bucketNowMs) break
  }
  if (oldest === undefined) return 0
  const kept = new Set(bases.map(({ from }) => from).filter(from => from >= oldest.from))
  // The piece 1 stays as long as the first base. It tells a restore that there was nothing before.
  const isUnpruned = oldest === bases[0] && spans[0]?.first === 1
  let reached = isUnpruned ? 0 : oldest.from
  const needless = spans.filter(({ last }) => {
    const isCovered = last <= reached
    reached = Math.max(reached, last)
    return isCovered
  })
  const [oldBases, oldBlocks] = [bases, blocks].map(all =>
    all.filter(({ from }) => !kept.has(from))
  )
  for (const objects of [oldBases, oldBlocks, needless])
    await sealed.bucket.delete(objects?.map(({ name }) => name) ?? [])
  return Math.min(oldest.atMs, oldest.storedAtMs)
}

/**
 * Retires the streams that this server was restored from, since its own base has their data. Deletes
 * the stream of a server that is no member any more, once the retention has passed.
 */
export async function pruneOthers(
  claimant: Claimant,
  streams: readonly Listed[],
  { machineMs, bucketMs }: Cutoff
): Promise<void> {
  const { sealed, self, isMember } = claimant
  const { bucket } = sealed
  for (const tip of await tipsOf(sealed, streams)) {
    const { holder, mark, atMs } = tip.head
    const { bases, blocks, spans } = streams.find(({ id }) => id === tip.id) as Listed
    const lastWritten = spans.at(mark === 'retired' ? -2 : -1)
    const isExpired = atMs < machineMs && (lastWritten?.storedAtMs ?? 0) < bucketMs
    if (holder === self.holder && mark !== 'retired') await append(claimant, tip, 'retired')
    else if ((mark === 'retired' || !isMember(holder)) && isExpired) {
      // A restore must not meet half a stream, so the deletes wait for the next round.
      if (mark !== 'retired') await append(claimant, tip, 'retired', atMs + 1)
      else {
        const files = await bucket.list(names.files(tip.id))
        for (const objects of [bases, blocks, files, spans.slice(0, -1), spans.slice(-1)])
          await bucket.delete(objects.map(({ name }) => name))
      }
    }
  }
}
