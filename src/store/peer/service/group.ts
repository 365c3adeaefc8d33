/**
 * Computes the state of `peer.group()` at the running peer: which members are online, and whether
 * this device's writes have reached others. A page shows that where no server keeps the data.
 */
import type { GroupState } from '../../api/group.ts'
import { holdersOf } from '../../sync/local/unsent.ts'
import type { Lifecycle } from './lifecycle.ts'

/**
 * Returns the group's state as it is now. `isShared` needs two things. First, no write of this
 * device is unsent: none is under way, and none waits or was refused in the outbox. The caller sets
 * `isSaving` for a write whose call has not resolved yet, which counts as unsent too. Second, each
 * write that has reached this device's own replica has left the device, which `holdersOf` tracks.
 */
export function groupOf({ run, outbox, sync, mailboxes }: Lifecycle, isSaving = false): GroupState {
  const { waiting, refused } = outbox.entries.at
  const unsent = Number(isSaving) + sync.underWay().length + waiting.size + refused.size
  return {
    isKnown: true,
    online: run.protocol.onlineMembers,
    isShared: unsent === 0 && holdersOf(run).areAllShared,
    isReceiving: run.protocol.isCatchingUp || mailboxes?.isDownloading === true,
    ...(mailboxes && {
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
