/** Bugs in what a group does about lost cards and leavers (`planted-bugs.ts`). */
import type { PlantedBug } from './planted-bug.ts'

const lostCards = 'simulated/groups/people/lost-cards.test.ts'
const leavers = 'simulated/groups/people/leavers.test.ts'

export const cardBugs: readonly PlantedBug[] = [
  {
    name: 'owner-forgets-whom-she-has-seen',
    breaks: 'a member gets another thrown out by deleting her card',
    file: 'groups/people/cards/directory.ts',
    find: '...listedIdsOf(group, cards), ...seenPeople]',
    replace: '...listedIdsOf(group, cards)]',
    foundBy: lostCards
  },
  {
    name: 'newcomer-is-never-listed',
    breaks: "an owner's other device leaves out somebody whose card was deleted",
    file: 'groups/people/owners/people-watch.ts',
    find: 'return { people, invitations: [] }',
    replace: 'return { people: [], invitations: [] }',
    foundBy: lostCards
  },
  {
    name: 'flood-drops-a-newcomer-unasked',
    breaks: 'a member gets a newcomer thrown out by a flood of cards',
    file: 'groups/people/owners/roster-change.ts',
    find: 'if (directory.isFlooded && !isForced) throw floodError()',
    replace: '',
    foundBy: lostCards
  },
  {
    name: 'linked-device-does-not-count',
    breaks: 'a person who forgets a group on one of her two devices is thrown out',
    file: 'groups/people/leaving.ts',
    find: 'if (!isOfAny(unsent, usedIds)) await',
    replace: 'await',
    foundBy: leavers
  },
  {
    name: 'handover-is-not-checked-afterwards',
    breaks: 'a group is handed to somebody who leaves meanwhile',
    file: 'groups/people/owners/roster-change.ts',
    find: 'refusal = await checkNewOwners(host, check.group, draft)',
    replace: '',
    foundBy: leavers
  },
  {
    name: 'last-owner-names-no-heir',
    breaks: 'a group whose owner leaves by force has no owner',
    file: 'groups/people/leaving.ts',
    find: 'await leaveAnOwner(hostWithOnly(host, forgotten), forgotten.id)',
    replace: '',
    foundBy: leavers
  }
]
