/** Deletes what no moment of the retention needs. */
import { names } from './format.ts'
import { append, tipsOf, type Claimant } from './holding.ts'
import type { Listed } from './listing.ts'

/** The first moment of the retention needs the last base before it. Returns that base's time. */
export async function pruneOwn(
  { sealed, clock }: Claimant,
  { spans, bases, blocks }: Listed,
  retentionMs: number
): Promise<number> {
  const oldest = bases.findLast(({ atMs }) => atMs <= clock.wallMs() - retentionMs) ?? bases[0]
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
  return oldest.atMs
}

/**
 * Retires the streams that this server was restored from, since its own base has their data. Deletes
 * the stream of a server that is no member any more, once the retention has passed.
 */
export async function pruneOthers(
  claimant: Claimant,
  streams: readonly Listed[],
  retentionMs: number
): Promise<void> {
  const { sealed, clock, self, isMember } = claimant
  const { bucket } = sealed
  for (const tip of await tipsOf(sealed, streams)) {
    const { holder, mark, atMs } = tip.head
    if (holder === self.holder && mark !== 'retired') await append(claimant, tip, 'retired')
    else if ((mark === 'retired' || !isMember(holder)) && atMs < clock.wallMs() - retentionMs) {
      // A restore must not meet half a stream, so the deletes wait for the next round.
      if (mark !== 'retired') await append(claimant, tip, 'retired', atMs + 1)
      else {
        const { bases, blocks, spans } = streams.find(({ id }) => id === tip.id) as Listed
        const files = await bucket.list(names.files(tip.id))
        for (const objects of [bases, blocks, files, spans.slice(0, -1), spans.slice(-1)])
          await bucket.delete(objects.map(({ name }) => name))
      }
    }
  }
}
