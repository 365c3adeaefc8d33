/**
 * The hottest, largest and most conflicting keys of the ring, and its heaviest clients. Only the
 * durable members are asked. That is enough, because every partition has a durable owner.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { hotKeysMax } from '../../../dynamo/core/limits.ts'
import { heaviest } from '../../../dynamo/protocol/inspection/client-stats.ts'
import {
  leaders,
  ranked,
  withoutRepeatedLists,
  type Rankings
} from '../../../dynamo/protocol/inspection/key-stats.ts'
import type { ClientStats, KeyStats } from '../../../dynamo/protocol/wire/messages.ts'
import type { Peer } from '../../api/peer.ts'
import { inspect } from './inspect.ts'
import { runOf } from '../service/direct-link.ts'

/** Members that are asked at the same time. */
const askedMax = 16

export interface TopOptions {
  /** Keys in each ranking. */
  readonly limit: number
  /** After this time no further page of keys is asked for. */
  readonly timeoutMs: number
}

export interface TopKeys extends Rankings {
  readonly clients: readonly ClientStats[]
  /** How many stored copies of keys the members' scans have read in total. */
  readonly copies: number
  readonly partitions: number
  /** Partitions with an owner that read all its keys. */
  readonly partitionsCovered: number
  /** Members that did not answer, or did not finish in time. */
  readonly unfinished: readonly string[]
}

export async function topKeys(
  peer: Peer,
  { limit, timeoutMs }: TopOptions,
  signal: AbortSignal
): Promise<TopKeys> {
  const run = runOf(peer)
  const { ringPeer, clock } = run
  const { serving, next } = ringPeer.rings()
  const untilMs = clock.monotonicMs() + timeoutMs
  const members = new Set(
    [...serving.members, ...next.members]
      .map(({ peerId }) => peerId)
      .filter(each => ringPeer.isDurable(each))
  )
  const finished = new Set<PeerId>()
  let keys: readonly KeyStats[] = []
  const clients: ClientStats[] = []
  let copies = 0
  // A member first reports its hot keys and its clients. Its keys are then scanned page by page,
  // until an empty page. `leaders` keeps only the keys that lead a ranking so far.
  const ask = async (member: PeerId): Promise<void> => {
    let reply = await inspect(run, member, { task: 'hot' }, signal)
    clients.push(...(reply?.clients ?? []))
    while (reply !== undefined) {
      keys = leaders([...keys, ...reply.keys], hotKeysMax)
      copies += reply.copies
      if (clock.monotonicMs() >= untilMs) return
      reply = await inspect(run, member, { task: 'scan', after: reply.last }, signal)
      if (reply?.copies === 0) return void finished.add(member)
    }
  }
  // The workers share one iterator, so each member is asked once.
  const waiting = members.values()
  await Promise.all(
    Array.from({ length: askedMax }, async () => {
      for (const member of waiting) await ask(member)
    })
  )
  return {
    // Requests count both for an item and for its list. A list is left out if its numbers only
    // repeat those of one of its items.
    ...ranked(withoutRepeatedLists(keys), limit),
    clients: heaviest(clients, limit),
    copies,
    partitions: serving.partitions,
    partitionsCovered: new Set([...finished].flatMap(member => serving.partitionsOf(member))).size,
    unfinished: [...members].filter(member => !finished.has(member))
  }
}
