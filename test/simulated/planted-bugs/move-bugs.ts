/** The planted bugs of edits that follow a moved entry. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/store/collections/edits-beside-moves.test.ts'

export const moveBugs: readonly PlantedBug[] = [
  {
    name: 'stray-goes-without-its-edit',
    breaks: 'an edit beside a move is deleted before the moved entry has it',
    file: 'store/peer/collections/data-type-repairs.ts',
    find: 'haveSameContent(mergedWith([each]), home.store)',
    replace: 'haveSameContent(mergedWith([each]), mergedWith([each]))',
    foundBy: 'simulated/store/collections/move-histories.test.ts'
  },
  {
    name: 'next-entry-of-an-id-is-the-moved-one',
    breaks: "a codec's late edit goes to another entry that has taken the id on its way",
    file: 'store/peer/collections/codec-entries.ts',
    find: 'if (isDeparture(request) && request !== sibling.request) lives.push([])',
    replace: 'if (isDeparture(request) && request === sibling.request) lives.push([])',
    foundBy: 'simulated/store/collections/codec-moves.test.ts'
  },
  {
    name: 'stray-borrows-rights',
    breaks: "a reader forwards another user's edit to a list that its writer may not write",
    file: 'store/peer/collections/repair-rights.ts',
    find: 'authorities.length === 0',
    replace: 'authorities.length >= 0',
    foundBy
  },
  {
    name: 'own-edit-carries-a-forbidden-one',
    breaks: "a writer forwards another user's late edit inside her own",
    file: 'store/peer/collections/repair-rights.ts',
    find: 'isProvisional(each.dot) || isEarlier(each)',
    replace: 'isProvisional(each.dot) || isEarlier(each) || true',
    foundBy
  },
  {
    name: 'request-id-proves-its-writer',
    breaks: "a device forwards another user's edit whose request id begins like its own",
    file: 'store/peer/collections/repair-rights.ts',
    find: 'ownDots.includes(dot) ||',
    replace: 'ownDots.includes(dot) || true ||',
    foundBy
  },
  {
    name: 'redirect-is-not-unsent',
    breaks: 'sent() resolves while an edit of a moved entry is on its device alone',
    file: 'store/sync/outbox/unsent-entries.ts',
    find: "stage === 'held' || isRedirected",
    replace: "stage === 'held' || (isRedirected && false)",
    foundBy
  },
  {
    name: 'move-is-reaped-like-a-delete',
    breaks: 'an edit of last week does not follow its moved entry',
    file: 'dynamo/protocol/anti-entropy/tombstone-reaper.ts',
    find: 'Math.abs(ageMs) < moveFollowedMs',
    replace: 'Math.abs(ageMs) < -moveFollowedMs',
    foundBy
  }
]
