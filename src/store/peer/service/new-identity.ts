/**
 * What a peer does when it learns that another process runs with its key pair, because a folder or
 * a browser profile was copied. Two peers with one id cannot connect to each other, and each
 * displaces the other's connections to the rest of the cluster.
 *
 * An operator can stop one of two servers, but the user of a page has no such remedy. So a device
 * that is a full replica takes a new key pair, and restarts. It stores every key whatever its id
 * is, so no data has to move. Its old id stays a member of the group, because the other process
 * goes on using it.
 *
 * All other peers only warn. A server cannot change its id, because the ring and its addresses
 * contain it. Nor can a peer with a ticket, because a ticket is issued for one id.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { replicaIdKey } from '../../../dynamo/protocol/membership/membership.ts'
import { formerIdsRow } from '../../engine/disk/former-ids.ts'
import { withShare } from '../../engine/disk/reserve-share.ts'
import { seedRows } from '../../engine/disk/storage-state.ts'
import type { Run } from '../../engine/driver/run.ts'
import { utf8 } from '../../support/text.ts'

interface DuplicatedPeer {
  readonly run: Run
  readonly formerIds: readonly string[]
  /** The id with which this process has started the peer. */
  readonly firstId: string
  restart(lastWrite: () => Promise<void>): void
}

export async function resolveDuplicate(peer: DuplicatedPeer): Promise<void> {
  const { run } = peer
  const { protocol, options, tickets, storage, random, driver } = run
  // The duplicate may be known only from a relay's report, which cannot be verified. So the peer
  // changes its identity once for each start at most, or a relay could fill the member lists with
  // new ids.
  const isFirst = protocol.peerId === peer.firstId
  if (!protocol.isFullReplica || options.durable || tickets !== undefined || !isFirst)
    return warn(run)
  try {
    // A tab that has just lost the lead also looks like a duplicate, of the tab that now runs the
    // peer. It must not change the identity. This write, which records the old id, stops such a
    // tab: the database refuses the writes of a former leader. `withShare` lets the write use the
    // space that a full storage keeps in reserve.
    await storage.write(withShare([formerIdsRow([...peer.formerIds, protocol.peerId])]))
  } catch (error) {
    // The identity stays. `checkGone` tells the peer if the error means that its storage is lost.
    return isStoreError(error) && error.code === 'ERR_QUOTA' ? warn(run) : driver.checkGone(error)
  }
  options.logger.info('a copy of this storage is running, so this peer takes a new identity')
  // The copy also has this storage's replica id. Request ids and the cursors of feeds contain that
  // id, so the peer takes a new one of those too.
  const replica = { type: 'put', key: replicaIdKey, value: utf8(toHex(random.bytes(8))) } as const
  // The key pair is derived from a stored seed, so a new seed gives the peer its new identity.
  peer.restart(() => storage.write(withShare([...seedRows(random.bytes(32)), replica])))
}

function warn({ options, protocol }: Run): void {
  options.logger.warn(
    "another process runs with this peer's identity, as when a data folder was copied: stop one of them, and start it on an empty folder",
    { code: 'ERR_DUPLICATE_IDENTITY', peer: protocol.peerId }
  )
}
