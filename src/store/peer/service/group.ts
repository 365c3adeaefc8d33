/**
 * Computes the state of `peer.group()` at the running peer: which members are online, and whether
 * this device's writes have reached others. A page shows that where no server keeps the data.
 */
import type { GroupState } from '../../api/group.ts'
import { holdersOf } from '../../sync/local/unsent.ts'
import type { Lifecycle } from './lifecycle.ts'

/**
 * `isSaving` is true while a write's call is under way, and counts as one more unsent write.
 * `holdersOf` knows which of the writes in this device's replica no other member has yet.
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
