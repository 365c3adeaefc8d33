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
import { lastWritesMax, peopleIn, type LastWrite, type Roster } from '../formats/roster.ts'
import { replicaEntries, retryIfLeaderCloses } from './replica-entries.ts'

/** The last write of a replica, with the id of the person whose card that replica has written. */
export interface PersonsLastWrite extends LastWrite {
  readonly person: string
}

export async function lastWritesIn(peer: Peer): Promise<readonly PersonsLastWrite[]> {
  const times = new Map<string, number>()
  for (const { record } of (await retryIfLeaderCloses(() => replicaEntries(peer))).values())
    for (const { request, wallTime } of record.siblings)
      times.set(
        writerOf(request),
        Math.max(times.get(writerOf(request)) ?? 0, wallTimeMs(wallTime))
      )
  const cards = (await allEntries(peer)).flatMap(({ siblings }) => siblings)
  return cards.flatMap(({ text, writerReplica: writer }) => {
    const [card, timeMs] = [parsed(text, isCard), times.get(writer)]
    return card && timeMs !== undefined
      ? { person: card.sameAs ?? card.person, writer, timeMs }
      : []
  })
}

/**
 * Adds the last writes of those whom the roster does not list. A removed person can read the roster,
 * and must not learn from it when a member has written.
 */
export function withLastWrites(roster: Roster, all: readonly PersonsLastWrite[]): Roster {
  const staying = new Set(peopleIn(roster))
  const ofOutsiders = all.filter(({ person }) => !staying.has(person))
  const byWriter = new Map(ofOutsiders.map(({ writer, timeMs }) => [writer, { writer, timeMs }]))
  const lastWrites = [...byWriter.values()].sort((a, b) => b.timeMs - a.timeMs)
  if (lastWrites.length === 0) return roster
  return { ...roster, lastWrites: lastWrites.slice(0, lastWritesMax) }
}

/** True if the owner had this write, or a later one of the same replica. */
export function isCoveredBy(lastWrites: readonly LastWrite[], sibling: Sibling): boolean {
  const last = lastWrites.find(({ writer }) => writer === writerOf(sibling.request))
  return last !== undefined && wallTimeMs(sibling.wallTime) <= last.timeMs
}
