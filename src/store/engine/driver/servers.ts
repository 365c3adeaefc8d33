/**
 * What the *outbox*, a device's queue of unsent writes, asks about the servers (*durable* peers):
 * whether there are any, and what they hold of a key.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { all, spawn } from '../../../dynamo/protocol/machine/task.ts'
import { ownersOf, waits, type Routing } from '../../../dynamo/protocol/partition/routing.ts'
import { fetchOf } from '../../../dynamo/protocol/wire/messages.ts'
import type { Run } from './run.ts'

type Dependencies = Pick<Run, 'ringPeer' | 'driver'>

/** True if the ring has a durable member, whether or not it answers. */
export function hasServers({ ringPeer }: Pick<Run, 'ringPeer'>): boolean {
  return ringPeer.ring().members.some(({ peerId }) => ringPeer.isDurable(peerId))
}

/**
 * The durable members of the serving ring. A leaving server still counts, and a joining one, which
 * is still receiving its copies, does not count yet.
 */
export function servingServers(routing: Routing): readonly PeerId[] {
  return routing
    .rings()
    .serving.members.map(({ peerId }) => peerId)
    .filter(peer => routing.isDurable(peer))
}

/** True for a client that has no connection or session with any of the ring's servers. */
export function lacksServersHello({ ringPeer }: Pick<Run, 'ringPeer'>): boolean {
  const servers = ringPeer.gate.isClient ? servingServers(ringPeer) : []
  return servers.length > 0 && !servers.some(server => ringPeer.detector.isConnected(server))
}

/** The durable owners of a key that answer. */
export function reachableServers(
  { ringPeer }: Pick<Run, 'ringPeer'>,
  key: Uint8Array
): readonly PeerId[] {
  return ownersOf(ringPeer, key).filter(
    owner => ringPeer.isDurable(owner) && ringPeer.isReachable(owner)
  )
}

/**
 * Asks each reachable server that owns the key for its record, without the values. An ordinary read
 * cannot tell what the servers hold, because it merges their records with those of tabs.
 */
export function serverCopies(
  dependencies: Dependencies,
  key: Uint8Array
): Promise<readonly StoredRecord[]> {
  const { driver, ringPeer } = dependencies
  // The `true` asks for a digest: the record's context and dots, with only tiny values. If a server
  // does not reply, the call's result is a string.
  const ask = (server: PeerId) =>
    ringPeer.rpc.call(server, id => fetchOf(id, key, undefined, true), 'fetched', waits.replyMs)
  return new Promise((resolve, reject) => {
    const askAll = (): void =>
      spawn(all(reachableServers(dependencies, key), ask), replies =>
        resolve(
          replies.flatMap(reply =>
            typeof reply === 'string' || reply.record === undefined ? [] : [reply.record]
          )
        )
      )
    driver.begin(askAll, reject)
  })
}
