/**
 * Waits until a peer has finished its exchange with its *mailboxes*, which are the group's
 * encrypted logs at its relays. `groups.sync()` and `forget` start a peer only for that exchange,
 * and stop it afterwards.
 */
import type { Peer } from '../../../store/api/peer.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { pause } from '../../../store/support/pause.ts'

/**
 * A group with several relays has several mailboxes, and the wait is for all of them. The live
 * value `peer.group()` has only one state for them all, that of the mailbox which is doing best.
 * Only `status()` shows each mailbox. It has no change event, so it is polled.
 */
const pollMs = 50

/**
 * Resolves when no mailbox has more to do, when the peer stops, or after `timeoutMs`. A relay that
 * the app has dropped may be silent for good, so it is waited for only if it is in `droppedRelays`.
 */
export async function untilSettled(
  peer: Peer,
  timeoutMs: number,
  droppedRelays: readonly string[] = []
): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs)
  while (
    !signal.aborted &&
    peer.stopped().snapshot() === undefined &&
    !isSettled(peer, droppedRelays)
  )
    await pause(realEnvironment, pollMs, signal)
}

function isSettled(peer: Peer, droppedRelays: readonly string[]): boolean {
  // `isKnown` is false until the peer has first reported its state. `isShared` says that this
  // device's edits have reached another member or a mailbox, and `isInMailbox` that they have
  // reached a mailbox.
  const { isKnown, mailbox, isInMailbox, isShared } = peer.group().snapshot()
  const { mailboxes, droppedMailboxes = [] } = peer.status()
  if (!isKnown) return false
  // Without mailboxes, only another member can take the edits, and a member may still connect.
  if (mailboxes === undefined) return isShared
  // The group's state and `status()` can lag behind each other, so both must be at rest.
  const states = new Set([mailbox, ...mailboxes.map(({ state }) => state)])
  if (states.has('checking') || states.has('syncing')) return false
  if (
    droppedMailboxes.some(({ url, state }) => state === 'checking' && droppedRelays.includes(url))
  )
    return false
  // If no mailbox works, waiting does not help. If one does, it must have this device's edits.
  return !states.has('synced') || (mailbox === 'synced' && isInMailbox === true)
}
