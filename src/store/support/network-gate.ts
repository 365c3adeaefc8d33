/**
 * A gate that keeps a peer offline: while it is closed, the peer connects to no other member, and
 * uses no *mailbox* (its group's log at a relay). Its local data stays usable. A group's gate is
 * open only while the peer's invite link is known to be the newest, because a removed person still
 * has the older links.
 */
import type { Live } from './live.ts'

export interface NetworkGate {
  /** The peer is connected to other members only while this is true. */
  readonly isOpen: Live<boolean>
  /**
   * The peer awaits this before it lists or writes a mailbox. It rejects with the reason if the
   * gate is closed.
   */
  pass(): Promise<void>
  /**
   * The peer calls this after each step of its protocol. It closes the gate if too much time has
   * passed since the link was last confirmed to be the newest. A timer would do that too late on a
   * phone that wakes from sleep.
   */
  closeIfExpired(): void
  /** Throws `ERR_READ_ONLY` if the user is known to be out of the group. */
  mustTakeWrites(): void
}

/** The key of a gate in a peer's options. Only `groups/people` sets it. */
export const networkGate: unique symbol = Symbol.for('dynamesh.gate')

export interface GatedOptions {
  readonly [networkGate]?: NetworkGate
}
