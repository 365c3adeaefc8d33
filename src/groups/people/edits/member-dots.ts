/**
 * Tells whether a *dot*, which names one write in a vector clock, belongs to a member of the group.
 *
 * Cy was removed from the group, and sends her unsent edits to an owner as a file
 * (`accept-edits.ts`). Each edit names the dot of her original write, and accepting the edit
 * supersedes that dot. But the file is untrusted. Cy could name a dot that Ben has yet to use, and
 * superseding it would hide his future write. So that dot is ignored if it is a member's.
 *
 * A dot does not name a person. It has a *minting id*, which a peer uses for one run. So this file
 * takes two steps through the group's data:
 *
 * 1. Each device has written a *card* that names its person (`../cards/directory.ts`). The cards of
 *    members give the ids of their replicas.
 * 2. Each stored write has both a dot and a request id, and the request id names the writer's
 *    replica. The writes of those replicas give the members' minting ids.
 */
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import { replicaOf } from '../../../dynamo/core/actor-names.ts'
import type { Dot } from '../../../dynamo/core/versions/dot.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { allEntries, isCard } from '../cards/directory.ts'
import { believedPeople } from '../cards/signed-cards.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { retryIfLeaderCloses, replicaEntries } from './replica-entries.ts'
import { parsed } from '../../../dynamo/core/json-shapes.ts'

/** Resolves to a predicate for dots. It knows only the runs of which this peer has a write. */
export async function memberDotTest(
  host: PeopleHost,
  peer: Peer,
  group: KnownGroup
): Promise<(dot: Dot) => boolean> {
  const replicas = await memberReplicas(host, peer, group)
  const mintingIds = new Set<string>()
  const entries = await retryIfLeaderCloses(() => replicaEntries(peer))
  for (const { record } of entries.values())
    for (const { request, dot } of record.siblings.flatMap(each => [each, ...each.superseded]))
      if (replicas.has(writerOf(request))) mintingIds.add(replicaOf(dot.actor))
  return ({ actor }) => mintingIds.has(replicaOf(actor))
}

/**
 * Resolves to the ids of the replicas that have written the card of a current member. Owners count
 * as members, and viewers do not.
 */
async function memberReplicas(
  host: PeopleHost,
  peer: Peer,
  group: KnownGroup
): Promise<ReadonlySet<string>> {
  const entries = await allEntries(peer)
  const { personOf } = await believedPeople(host, group, entries)
  const cards = entries.flatMap(({ siblings }) => siblings)
  const ofMembers = cards.filter(({ text }) => {
    const person = personOf(parsed(text, isCard)?.person)
    return person?.isMember === true && person.role !== 'viewer'
  })
  return new Set(ofMembers.map(({ writerReplica }) => writerReplica))
}
