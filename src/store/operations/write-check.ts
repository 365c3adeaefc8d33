/** What a back end needs of its peer to check the writes of clients (`core/write-check.ts`). */
import type { PeerId } from '../../core/identifiers.ts'
import type { Judge } from '../../core/write-check.ts'
import { verdictsSince } from '../../protocol/wire/versions.ts'
import type { Peer } from '../api/peer.ts'
import { runOf } from '../service/direct-link.ts'

/** From now on, the peer asks `judge` before it coordinates the put of a client. */
export function checkWrites(peer: Peer, judge: Judge | undefined): void {
  runOf(peer).options.writeCheck.judge = judge
}

/** A server that is down still has the release with which it was last seen. */
const lastVersions = new WeakMap<Peer, ReadonlyMap<PeerId, number | undefined>>()

/**
 * False if a member that could coordinate a put may be of 0.5.0, which checks none. Only a connection
 * tells the version of a member. The log names each member that turns out to be older.
 */
export function areAllServersNew(peer: Peer): boolean {
  const { ringPeer, options } = runOf(peer)
  const { serving, next } = ringPeer.rings()
  const last = lastVersions.get(peer)
  const versions = new Map(
    [...serving.members, ...next.members]
      .filter(({ peerId }) => peerId !== ringPeer.self)
      .map(({ peerId }) => [peerId, ringPeer.wireVersions.get(peerId) ?? last?.get(peerId)])
  )
  lastVersions.set(peer, versions)
  for (const [server, version = verdictsSince] of versions)
    if (version < verdictsSince && version !== last?.get(server))
      options.logger.warn(
        'A server runs 0.5.0 or older, and cannot check the model. It refuses all pages, and pages ' +
          'of 0.5.0 wait, until you upgrade it.',
        { server }
      )
  return [...versions.values()].every((version = 0) => version >= verdictsSince)
}
