/**
 * Tells a removed person how much of her work the group has. She cannot look, because the group's
 * data is under a link that she does not get. And a relay's receipt proves nothing: the relay may
 * have lost her upload, or Ada, the owner, may have fetched the mailbox just before it.
 *
 * So Ada's device looks for her. For each replica of a person who is out, the roster gives the time
 * of the last write that Ada has. A device uploads all that a mailbox lacks, so an earlier write
 * which Cy has uploaded is in the group too. Without such a time, all of Cy's edits are in doubt.
 */
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import { parsed } from '../../../dynamo/core/json-shapes.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import type { Sibling } from '../../../dynamo/core/versions/record.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { allEntries, isCard } from '../cards/directory.ts'
import { lastWritesMax, type LastWrite } from '../formats/roster.ts'
import { replicaEntries, retryIfLeaderCloses } from './replica-entries.ts'

/** Resolves to the last writes of those who have a card, and are not among the ids in `staying`. */
export async function lastWritesIn(
  peer: Peer,
  staying: readonly string[]
): Promise<readonly LastWrite[]> {
  const cards = (await allEntries(peer)).flatMap(({ siblings }) => siblings)
  const ofOutsiders = cards.filter(({ text }) => {
    const card = parsed(text, isCard)
    return card !== undefined && !staying.includes(card.sameAs ?? card.person)
  })
  const times = new Map(ofOutsiders.map(({ writerReplica }) => [writerReplica, 0]))
  if (times.size === 0) return []
  for (const { record } of (await retryIfLeaderCloses(() => replicaEntries(peer))).values())
    for (const sibling of record.siblings) {
      const writer = writerOf(sibling.request)
      const before = times.get(writer)
      if (before !== undefined) times.set(writer, Math.max(before, wallTimeMs(sibling.wallTime)))
    }
  return Array.from(times, ([writer, timeMs]) => ({ writer, timeMs }))
    .sort((a, b) => b.timeMs - a.timeMs)
    .slice(0, lastWritesMax)
}

/** True if the owner had this write, or a later one of the same replica. */
export function isCoveredBy(lastWrites: readonly LastWrite[], sibling: Sibling): boolean {
  const last = lastWrites.find(({ writer }) => writer === writerOf(sibling.request))
  return last !== undefined && wallTimeMs(sibling.wallTime) <= last.timeMs
}
