/**
 * Tells which dots belong to people who may write. A dot does not name its writer: it has the
 * *minting id* of one run of a peer. A write's request id does name the writer's replica, and each
 * replica has written a card (`directory.ts`).
 */
import { replicaOf, writerOf } from '../../../dynamo/core/identifiers.ts'
import type { Dot } from '../../../dynamo/core/versions/dot.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { allEntries, isCard, peopleOf } from '../cards/directory.ts'
import type { KnownGroup } from '../records/host.ts'
import { acrossLeaders, replicaEntries } from './replica-entries.ts'
import { parsed } from '../../../dynamo/core/json-shapes.ts'

/** Resolves to a test for the dots of those runs in which the replica has seen a member write. */
export async function memberDotTest(peer: Peer, group: KnownGroup): Promise<(dot: Dot) => boolean> {
  const replicas = await memberReplicas(peer, group)
  const mintingIds = new Set<string>()
  for (const { record } of (await acrossLeaders(() => replicaEntries(peer))).values())
    for (const { request, dot } of record.siblings.flatMap(each => [each, ...each.superseded]))
      if (replicas.has(writerOf(request))) mintingIds.add(replicaOf(dot.actor))
  return ({ actor }) => mintingIds.has(replicaOf(actor))
}

async function memberReplicas(peer: Peer, group: KnownGroup): Promise<ReadonlySet<string>> {
  const entries = await allEntries(peer)
  const { personOf } = peopleOf(group, entries)
  const cards = entries.flatMap(({ siblings }) => siblings)
  const ofMembers = cards.filter(({ text }) => {
    const person = personOf(parsed(text, isCard)?.person)
    return person?.isMember === true && person.role !== 'viewer'
  })
  return new Set(ofMembers.map(({ writerReplica }) => writerReplica))
}
