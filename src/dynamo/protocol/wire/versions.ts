/**
 * Wire versions. A connection begins with a *hello* message from each peer, which names a range of
 * versions. The two peers speak the highest version that is in both ranges.
 *
 * A new version only adds. A new field of a message is optional, and its schema names the version
 * that added it as `since`, so it is left out for older peers. A new message is sent only where
 * {@link WireVersions.with} allows it. So one strict reader serves all versions, and no code for an
 * old format is kept.
 *
 * Three things cannot gain a field this way. The hello of the peer that dials is read before a
 * version is agreed. Member records and stored records are signed or hashed, so their bytes must be
 * the same for every peer.
 *
 * A release raises `max` by one at most, and keeps `min` at or below the `max` of the release
 * before it, so that a ring can upgrade server by server. When `min` rises to 8, each `since` of 8
 * or less is deleted, because every admitted peer then reads that field.
 */
import type { PeerId } from '../../core/identifiers.ts'

/** The oldest and the newest wire version that this code speaks. */
export const protocolVersions = { min: 7, max: 8 } as const

/** The negotiated version of each connected peer. So `has(peer)` says that it is connected. */
export class WireVersions extends Map<PeerId, number> {
  /**
   * Returns the version in which to write to `peer`. A message that waits for a connection is
   * written in the oldest version, which every admitted peer reads.
   */
  with(peer: PeerId): number {
    return this.get(peer) ?? protocolVersions.min
  }
}
