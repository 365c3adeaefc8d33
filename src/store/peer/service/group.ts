/**
 * Computes the state of `peer.group()` at the running peer: which members are online, and whether
 * this device's writes have reached others. In a cluster without a server, a page shows this state
 * so that its user knows whether her edits exist anywhere else.
 */
import type { GroupState } from '../../api/group.ts'
import { holdersOf } from '../../sync/local/unsent.ts'
import type { Lifecycle } from './lifecycle.ts'

/**
 * Returns the group's state as it is now. `isShared` is true if both of these hold:
 *
 * - No write of this device is unsent: none is under way, and the outbox has none that waits or was
 *   refused. The caller sets `isSaving` for a write whose call has not resolved yet, which counts
 *   as unsent too.
 * - Another member has each write that was delivered (`areAllShared`). Delivery alone does not
 *   prove that, because this device's own replica may be the only one that has stored the write.
 */
export function groupOf({ run, outbox, sync, mailboxes }: Lifecycle, isSaving = false): GroupState {
  const { waiting, refused } = outbox.entries.at
  const unsent = Number(isSaving) + sync.countUnderWay + waiting.size + refused.size
  return {
    isKnown: true,
    online: run.protocol.onlineMembers,
    isShared: unsent === 0 && holdersOf(run).areAllShared,
    isReceiving: run.protocol.isCatchingUp || mailboxes?.isReceiving === true,
    ...(mailboxes?.areUnused === false && {
      mailbox: mailboxes.state,
      isInMailbox: unsent === 0 && mailboxes.haveOwnWrites
    }),
    ...(run.protocol.isOnIsland && { isOnIsland: true }),
    ...run.protocol.syncProgress
  }
}

/** Reports the state now, and after each change. Returns a function that unsubscribes. */
export function followGroup(peer: Lifecycle, listener: (state: GroupState) => void): () => void {
  let isSaving = false
  let reportedJson = ''
  const check = (): void => {
    if (peer.isStopped) return
    const state = groupOf(peer, isSaving)
    if (JSON.stringify(state) === reportedJson) return
    reportedJson = JSON.stringify(state)
    listener(state)
  }
  // The sync state turns to `'saving'` before a write's call resolves. Following it keeps
  // `isShared` from staying true while a new edit is only on this device.
  const unsubscribe = peer.sync.live({}).subscribe(state => {
    isSaving = state === 'saving'
    check()
  })
  peer.sync.onChecked.add(check)
  return () => {
    unsubscribe()
    peer.sync.onChecked.delete(check)
  }
}
