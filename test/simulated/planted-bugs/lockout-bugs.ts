/** Bugs of lockouts that begin offline or are interrupted, and of device links. */
import type { PlantedBug } from './planted-bug.ts'

const missedGroups = 'simulated/groups/people/missed-groups.test.ts'
const missedLockout = 'simulated/groups/people/missed-lockout.test.ts'
const deviceLinks = 'simulated/groups/people/device-links.test.ts'

export const lockoutBugs: readonly PlantedBug[] = [
  {
    name: 'lockout-forgets-an-unread-keyring',
    breaks: 'a lockout that began offline leaves the thief in a group that only the phone has',
    file: 'groups/people/keyrings/new-keyring.ts',
    find: '...(all.length > 0 && { unreadKeyrings: all })',
    replace: '...(all.length < 0 && { unreadKeyrings: all })',
    foundBy: missedGroups
  },
  {
    name: 'lockout-waits-for-a-second-call',
    breaks: 'an interrupted lockout goes on only in the groups that the user opens',
    file: 'groups/people/device-person.ts',
    find: "if (when === 'always') await this.#lockouts.resume()",
    replace: '',
    foundBy: missedGroups
  },
  {
    name: 'old-keyring-replaces-a-link',
    breaks: "the thief's group in the old keyring takes over one of hers after the lockout",
    file: 'groups/people/keyrings/old-keyrings.ts',
    find: 'groups.map(group => (isSame(group) ? withPhonesState(group, entry, random) : group))',
    replace: 'groups.map(group => (isSame(group) ? withEntry(group, entry) : group))',
    foundBy: missedGroups
  },
  {
    name: 'lockout-is-done-at-one-relay',
    breaks: 'a second call reports success while a relay lacks the roster',
    file: 'groups/people/lockouts/lockout.ts',
    find: 'check.readings.length < (host.relays ?? group.invite.relays).length',
    replace: 'check.readings.length < 0',
    foundBy: missedGroups
  },
  {
    name: 'revoked-device-link-opens',
    breaks: "a revoked device link gives a device's groups to the thief",
    file: 'groups/people/lockouts/revoked-link.ts',
    find: '(isRequested ||= isSo)',
    replace: '(isRequested &&= isSo)',
    foundBy: deviceLinks
  },
  {
    name: 'revoked-keyring-gets-new-groups',
    breaks: 'a device that is not linked again gives its new groups to the thief',
    file: 'groups/people/keyrings/keyring-sync.ts',
    find: 'isWithheld ? kept : mergeKeyrings(kept, own)',
    replace: 'mergeKeyrings(kept, own)',
    foundBy: missedLockout
  },
  {
    name: 'forgotten-stolen-key-returns',
    breaks: 'a device that has forgotten a group joins it again with the stolen key',
    file: 'groups/people/keyrings/keyring.ts',
    find: '&& !isDeclinedFor(group, entry, person)',
    replace: '',
    foundBy: missedLockout
  }
]
