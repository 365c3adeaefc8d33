/**
 * Decides when a *newcomer*, a device that has joined a group by a link or another copy of
 * its invite, knows the group's data.
 *
 * Say that Ben opens Ada's link in a tunnel. His replica is empty, but the group is not. If a read
 * told his app that there are no settings, the app would write its defaults over Ada's. So until
 * then a key that he lacks is unknown, and no list is whole. He can still put.
 *
 * His wait ends with his first sync. But a link need not have a founder: an app may make one, and
 * have everybody open it. All would then wait for ever. So unless the option `invited` says that
 * there is a founder, the wait also ends when the relay has answered, and nobody has data for him.
 */
import { mayGetCopies } from '../../engine/driver/first-contact.ts'
import type { MemberRun } from '../../engine/driver/run.ts'
import type { Mailboxes } from '../../mailbox/member/mailboxes.ts'

/** Checks after each step of the protocol, for as long as the peer is a newcomer. */
export function watchArrival(run: MemberRun, mailboxes: Mailboxes | undefined): void {
  const { driver, protocol } = run
  const check = (): void => {
    if (!protocol.isNewcomer) driver.onStepped.delete(check)
    else if (hasArrived(run, mailboxes)) protocol.noteArrival()
  }
  driver.onStepped.add(check)
}

function hasArrived(run: MemberRun, mailboxes: Mailboxes | undefined): boolean {
  const state = run.protocol.firstSyncState
  // The first member that he meets may be an empty newcomer too, so the mailbox is heard first.
  if (state === 'complete') return mailboxes?.isChecking !== true
  if (state === 'partial' || run.options.invited) return false
  const hasRelayAnswered =
    mailboxes === undefined || mailboxes.areNoneKept
      ? run.network.relays?.().some(({ connected }) => connected) === true
      : mailboxes.hasDownloaded
  return hasRelayAnswered && !mayGetCopies(run)
}
