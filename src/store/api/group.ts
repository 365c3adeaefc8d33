/** What a page tells its user where no server keeps the data. */
import type { Live } from '../../support/live.ts'

export interface GroupState {
  /** The peer ids of the other members that this peer is connected to. Empty while it is alone. */
  readonly online: readonly string[]
  /**
   * True when another member has stored every write that was made on this device. It stays true when
   * that member goes offline. With a number as `replicas`, that member must still be an owner.
   */
  readonly isShared: boolean
}

export interface GroupCalls {
  /**
   * Returns a live value that says who is online, and whether anybody else has this device's writes.
   * In a tab that does not run the peer, it is up to date only while it has a subscriber.
   *
   * @example peer.group().subscribe(({ online, isShared }) => console.log(online.length, isShared))
   */
  group(): Live<GroupState>
}
