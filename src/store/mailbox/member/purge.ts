/**
 * Chooses the segments that a *purge* rewrites, so that an erased past leaves the mailbox.
 *
 * An *erasure* is the delete of a history's record. Ada erases the past of an entry that had her
 * PIN. A plain delete would only shadow those records, and a later viewer could decrypt them, and
 * the entry's earlier values too. A member cannot tell which garbage belongs to that entry. So
 * whoever uploads an erasure rewrites every segment that has garbage (`upload.ts`).
 *
 * A rewrite sends entries as the replica has them, and so carries the erasures of its segment. One
 * erasure stays pending until the last rewrite. So a purge needs no stored state to go on after a
 * reload, and a mailbox that is synced is purged.
 */
import { garbageOf, segmentBytesTarget } from './compaction.ts'
import type { Contents } from './contents.ts'
import type { PendingEntry } from './upload-order.ts'

/** The segments with garbage, most garbage first, except that one with an erasure comes last. */
export function inRewriteOrder(
  names: readonly string[],
  contents: Contents,
  pending: readonly PendingEntry[]
): readonly string[] {
  const ordered = garbageOf(names, contents, pending).map(({ name }) => name)
  const erased = segmentsOf(pending, contents, true)
  const last = ordered.findLast(name => erased.has(name))
  return last === undefined ? ordered : [...ordered.filter(name => name !== last), last]
}

/**
 * The segments of a purge's next step. One with any other pending entry waits, since its rewrite
 * could send the delete of a move before the put.
 */
export function segmentsToPurge(
  names: readonly string[],
  contents: Contents,
  pending: readonly PendingEntry[]
): readonly string[] {
  if (!pending.some(({ isErasure }) => isErasure)) return []
  const ordered = inRewriteOrder(names, contents, pending)
  const waiting = segmentsOf(pending, contents, false)
  const ready =
    waiting.size === 0 ? ordered : ordered.slice(0, -1).filter(name => !waiting.has(name))
  const chosen: string[] = []
  let bytes = 0
  for (const name of ready) {
    const { liveBytes } = contents.usageOf(name)
    // A large value travels alone, as in an upload.
    if (chosen.length > 0 && bytes + liveBytes > 2 * segmentBytesTarget) break
    chosen.push(name)
    bytes += liveBytes
  }
  return chosen
}

/** The segments whose entries the pending erasures replace, or else the other pending entries. */
function segmentsOf(
  pending: readonly PendingEntry[],
  contents: Contents,
  areErasures: boolean
): ReadonlySet<string> {
  const chosen = pending.filter(({ isErasure }) => isErasure === areErasures)
  return new Set(chosen.flatMap(({ place }) => contents.live.get(place)?.segment ?? []))
}
