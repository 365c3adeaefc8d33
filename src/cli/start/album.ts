/**
 * `dynamesh start --files`: a server that keeps an always-on copy of a group's data also keeps a
 * copy of its *album*, the encrypted files that the group stores at its relays.
 */
import { join } from 'node:path'
import { keepAlbumCopy } from '../../groups/nodejs/album-copy.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { reasonOf } from '../../store/support/text.ts'

/** Starts copying the files. `options` has the secret and the relays of the peer's invite link. */
export function keepFiles(peer: Peer, data: string, options: PeerOptions): void {
  void keepAlbumCopy(peer, {
    folder: join(data, 'group-files'),
    invite: { ...(options as Invite), relays: [options.relays ?? []].flat() },
    warn: (message, error) => options.logger?.warn(message, { reason: reasonOf(error) })
  })
}
