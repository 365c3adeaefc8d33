/**
 * `dynamesh` under Node.js: a peer over TCP, WebSockets and WebRTC that stores in a folder.
 *
 * @packageDocumentation
 */
import '../platforms/nodejs/nodejs-version.ts'
import { checkAtExit } from '../platforms/nodejs/exit-check.ts'
import { keepIndexesIn } from '../platforms/nodejs/index-folder.ts'
import { nodejsPlatform } from '../platforms/nodejs/platform.ts'
import type { Peer } from '../store/api/peer.ts'
import type { PeerOptions } from '../store/api/options.ts'
import { moveGroupWith } from '../store/peer/move-group.ts'
import { loadReunion } from '../store/peer/collections/reunion.ts'
import { PublicPeer } from '../store/peer/peer.ts'
import { startPeer } from '../store/peer/service/start.ts'

export * from './public.ts'
export { authorityOf, createKey, issueTicket } from '../platforms/nodejs/authority.ts'
export { filesystemStorage } from '../adapters/filesystem/filesystem-storage.ts'

/**
 * Creates a peer and starts it.
 *
 * With `join`, a peer that is new to the cluster waits until it can answer a first read, for
 * `timeoutMs` at most; without an answer it starts isolated and joins when it can. Joining
 * continues in the background, and `member:up` signals completion. Data already in `storage` can be
 * read at once.
 *
 * A new peer that the cluster refuses does not start: the call rejects with `ERR_NOT_ADMITTED`,
 * `ERR_REVOKED` or `ERR_WIRE_UNSUPPORTED`. A peer that has data starts, and reports the refusal in
 * `status().refusal` and by the event `join:refused`.
 *
 * In a cluster that uses tickets, a durable peer needs a ticket to start. If its `ticket` function
 * gives none, and it has none from an earlier run, the call rejects with `ERR_NOT_ADMITTED`.
 *
 * @throws StoreError `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR`
 * for bad options (all problems in one); `ERR_STORE_LOCKED`, `ERR_STORE_VERSION`,
 * `ERR_STORE_CLUSTER`, `ERR_IO` when the folder cannot be used; `ERR_LISTEN` when an address is
 * taken
 *
 * @example const peer = await createPeer({ cluster: 'shop', storage: 'shop-data' })
 */
export async function createPeer(options: PeerOptions): Promise<Peer> {
  const engineLink = await startPeer(nodejsPlatform(), options)
  const peer = new PublicPeer(engineLink, loadReunion)
  const { storage } = engineLink.options
  if (typeof storage === 'string' && storage !== 'memory') keepIndexesIn(storage, peer)
  if (engineLink.lastDelivery !== undefined) checkAtExit(engineLink.lastDelivery)
  return peer
}

/**
 * Moves this device's data of a group from an old invite to a new one. Call it when the group has
 * replaced its link, as it does to remove a member. `from` has the options of the old invite's
 * peer, and `to` is the running peer of the new invite. Stop the old peer first.
 *
 * The call merges the old storage into `to`, including its versions, tombstones and unsent edits.
 * Then it deletes the old storage. It works offline, and sends the old group nothing.
 *
 * If the call fails or is interrupted, repeat it, which is safe. Do not go back to the old peer,
 * because its storage may already refuse new writes.
 *
 * @throws StoreError `ERR_READ_ONLY` if only `to` is read-only; the errors of `createPeer` and `import`
 *
 * @example const old = readInvite(process.env['OLD_LINK'] ?? ''); if (old) await moveGroup({ ...old, storage: old.cluster }, peer)
 */
export function moveGroup(from: PeerOptions, to: Peer): Promise<void> {
  return moveGroupWith(createPeer, from, to)
}
