/**
 * What watches need of a running peer. If the peer's storage is lost, the peer opens it again and
 * begins a new run, with a new local view. Watches outlive that, so they read `run`, `view` and
 * `reads` from this object at each use, and do not keep them.
 */
import type { FollowingPeer } from '../feed/list-feed.ts'
import type { LocalView } from '../local/local-view.ts'
import type { Reads } from '../requests/reads.ts'

export interface WatchedPeer extends FollowingPeer {
  readonly view: LocalView
  readonly reads: Reads
  /** Aborts when the peer begins to stop. */
  readonly stopped: AbortSignal
}

/** How long a new watch waits for the owners before it shows what this device keeps. */
const firstWaitMs = 100

/**
 * Returns how long a new watch waits for the owners. A device that has no connection yet does not
 * wait, and shows its local copies at once. A durable peer, such as a server, waits even without a
 * connection.
 */
export function firstWaitOf({ run }: WatchedPeer): number {
  return run.connectivity.isConnected || run.options.durable ? firstWaitMs : 0
}

/**
 * True while this peer has no connection, and other owners of the key may take writes without it.
 * Only the `countedOwners` matter, which are those that a request with the default quorum may have
 * to wait for.
 */
export function isCutOff(
  { run: { connectivity, protocol } }: WatchedPeer,
  key: Uint8Array
): boolean {
  return (
    !connectivity.isConnected &&
    protocol.countedOwners(key).some(owner => owner !== protocol.peerId)
  )
}
