/**
 * A fast path for an import into a *lone* server, which has the only replica of every key. An
 * import usually reads each key before it writes it. If the server's own storage has none of the
 * keys, no other peer can have them either, and those reads are skipped.
 */
import { rowKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../api/peer.ts'
import { runOf } from '../service/direct-link.ts'

/**
 * True if the storage has none of the keys. In any doubt it is false: the keys are then read as
 * usual, which also reports a failing disk.
 */
export async function lacksAll(peer: Peer, keys: readonly Uint8Array[]): Promise<boolean> {
  const { protocol, storage } = runOf(peer)
  if (!protocol.isLoneServer) return false
  const rows = await storage.read(keys.map(rowKey)).catch(() => undefined)
  return rows?.every(row => row === undefined) === true
}
