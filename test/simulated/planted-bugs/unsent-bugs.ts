/** Bugs of the edits that a removed person or a new viewer could not send. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/groups/people/unsent-edits.test.ts'

export const unsentBugs: readonly PlantedBug[] = [
  {
    name: 'late-upload-passes-for-arrived',
    breaks: "an edit that was sent after the owner's last fetch is lost in silence",
    file: 'groups/people/edits/unsent-edits.ts',
    find: 'isUploaded && isCoveredBy(lastWrites, sibling)',
    replace: 'isUploaded || isCoveredBy(lastWrites, sibling)',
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
    name: 'new-viewer-keeps-only-own-edits',
    breaks: "a change of role deletes the only copy of a friend's edit",
    file: 'groups/people/edits/unsent-edits.ts',
    find: 'return editsIn(host, old, storage)',
    replace: 'return editsIn(host, old, storage, [])',
    foundBy: 'simulated/groups/people/only-copies.test.ts'
  },
  {
    name: 'removed-person-writes-on',
    breaks: "a removed person's peer takes writes that reach nobody",
    file: 'groups/people/rosters/roster-gate.ts',
    find: 'if (!this.#isOut) return',
    replace: 'if (!this.#isOut || !this.#hasMoved) return',
    foundBy: 'simulated/groups/people/coming-back.test.ts'
  },
  {
    name: 'link-brings-edits-along',
    breaks: "a removed person's edits arrive unasked when she opens the group's link",
    file: 'groups/people/records/removal.ts',
    find: ' || isLinked || !mayBeUnknown(membership)',
    replace: ' || isLinked',
    foundBy: 'simulated/groups/people/coming-back.test.ts'
  },
  {
    name: 'skipped-removal-is-ignored',
    breaks: "a removed person's edits arrive unasked from a device that has missed her removal",
    file: 'groups/people/rosters/missed-removal.ts',
    find: 'return rosters.filter(isOnTheWay)',
    replace: 'return rosters.slice(0, 1).filter(isOnTheWay)',
    foundBy: 'simulated/groups/people/coming-back.test.ts'
  },
  {
    name: 'accepted-edit-returns',
    breaks: 'an accepted edit is offered again, and can bring an old value back',
    file: 'groups/people/edits/accept-edits.ts',
    find: 'if (entries.has(receiptPlaceOf(id))) return []',
    replace: '',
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
