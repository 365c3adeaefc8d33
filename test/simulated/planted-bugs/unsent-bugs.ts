/** Bugs of the edits that a removed person or a new viewer could not send. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/groups/people/unsent-edits.test.ts'

export const unsentBugs: readonly PlantedBug[] = [
  {
    name: 'late-upload-passes-for-arrived',
    breaks: "an edit that was sent after the owner's last fetch is lost in silence",
    file: 'groups/people/edits/unsent-edits.ts',
    find: 'if (isSettled === true) return []',
    replace: 'if (isSettled === true || uploaded.isSettled.has(version)) return []',
    foundBy
  },
  {
    name: 'invitation-brings-edits-along',
    breaks: "a removed person's edits arrive unasked when she comes back",
    file: 'groups/people/records/membership.ts',
    find: 'isReadOnlySecret(invite.secret) || isAbandoned',
    replace: 'isReadOnlySecret(invite.secret)',
    foundBy
  },
  {
    name: 'accepted-edit-returns',
    breaks: 'an accepted edit is offered again, and can bring an old value back',
    file: 'groups/people/edits/accept-edits.ts',
    find: 'entries.has(receiptPlaceOf(id)) || hasWrite(current, edit)',
    replace: 'hasWrite(current, edit)',
    foundBy
  },
  {
    name: 'original-outlasts-accepted-edit',
    breaks: "a deleted entry comes back when its writer returns by the group's link",
    file: 'groups/people/edits/accept-edits.ts',
    find: 'if (!isMemberDot(original)) dots.push(original)',
    replace: 'void [isMemberDot, original]',
    foundBy
  },
  {
    name: 'forged-dot-is-superseded',
    breaks: "a forged file hides a member's unsent write",
    file: 'groups/people/edits/accept-edits.ts',
    find: 'if (!isMemberDot(original)) dots.push(original)',
    replace: 'dots.push(original)\n  void isMemberDot',
    foundBy
  }
]
