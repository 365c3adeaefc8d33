/**
 * `dynamesh start` for a group of browsers with the option `people`, which keeps a list of its
 * members. When the owner removes a member, the group *moves* to a new invite link, and needs a new
 * peer. This file serves the peer of each link in turn.
 */
import { createPeer } from '../../entry/nodejs.ts'
import { followingCopy } from '../../groups/nodejs/following-copy.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'

/** Serves one peer. Resolves to true if it has stopped because its group has a new link. */
type Serve = (peer: Peer, link: Invite, moved: Promise<void>) => Promise<boolean>

export async function serveEachLink(
  folder: string,
  peerOptions: PeerOptions,
  givenRelays: readonly string[],
  serve: Serve
): Promise<void> {
  const relays = givenRelays.length > 0 ? givenRelays : undefined
  // The *copy* is this server's always-on replica of the group. It follows the group's moves, and
  // `open` gives the peer for the current link. When the group moves, the copy stops that peer.
  // `ERR_CLOSED` is the reason of such an orderly stop, so it resolves `moved`.
  const copy = await followingCopy({ folder, peerOptions, relays, createPeer })
  try {
    for (let hasMoved = true; hasMoved;) {
      const peer = await copy.open()
      const moved = Promise.withResolvers<void>()
      peer.stopped().subscribe(reason => reason?.code === 'ERR_CLOSED' && moved.resolve())
      hasMoved = await serve(peer, copy.linkOf(peer), moved.promise)
    }
  } finally {
    await copy.stop()
  }
}
