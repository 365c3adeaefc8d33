/** Bugs of rosters and keyrings. The runs with `--people` find those with a `check`. */
import type { PlantedBug } from './planted-bug.ts'

const roles = 'simulated/groups/people/roles.test.ts'
const removal = 'simulated/groups/people/removal.test.ts'
const gate = 'simulated/groups/people/gate.test.ts'
const newLink = 'simulated/groups/people/new-link.test.ts'
const keyring = 'simulated/groups/people/keyring.test.ts'

export const peopleBugs: readonly PlantedBug[] = [
  {
    name: 'mailbox-syncs-before-the-roster',
    breaks: 'a returning member trades edits with a removed one through the old mailbox',
    file: 'groups/people/rosters/roster-gate.ts',
    find: 'if (!this.isOpen.snapshot()) await this.#check()',
    replace: 'if (!this.isOpen.snapshot()) this.#check().catch(() => undefined)',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'peer-connects-before-the-roster',
    breaks: 'a returning member meets a removed one as a peer',
    file: 'store/peer/service/lifecycle.ts',
    find: 'this.run.network.cut(isApart)',
    replace: 'this.run.network.cut(this.#isCut)',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'roster-lease-never-ends',
    breaks: 'a page without its relay goes on syncing with a removed person',
    file: 'groups/people/rosters/roster-gate.ts',
    find: 'if (this.#isExpired) this.isOpen.set(false)',
    replace: 'void this.#isExpired',
    foundBy: removal
  },
  {
    name: 'open-socket-is-a-lease',
    breaks: 'a phone that wakes with a dead socket syncs with a removed person',
    file: 'store/mailbox/member/socket-client.ts',
    find: 'await new Promise<void>(answered => this.#ping(answered))',
    replace: 'this.#ping()',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'superseded-relay-confirms-its-head',
    breaks: 'a page whose socket stays with a former process never learns of a removal',
    file: 'relay/mailboxes/socket-session.ts',
    find: 'this.#host.store.checkFreshness()',
    replace: 'void this.#host.store',
    foundBy: gate
  },
  {
    name: 'pong-overtakes-a-roster',
    breaks: 'a relay answers pings at once, so a lease outlasts a roster that it has not told',
    file: 'relay/mailboxes/socket-session.ts',
    find: 'return this.#pong()',
    replace: 'return this.#isClosed ? this.#pong() : this.#host.send(heartbeat.pong)',
    foundBy: gate
  },
  {
    name: 'older-roster-is-followed',
    breaks: 'a restored relay takes a member from the newest link',
    file: 'groups/people/rosters/roster-chain.ts',
    find: '({ replaces }) => replaces.includes(link)',
    replace: 'other => other.link !== link',
    foundBy: removal
  },
  {
    name: 'roster-signature-is-not-checked',
    breaks: 'a relay and a member lead the others to a link of their own',
    file: 'groups/people/formats/register.ts',
    find: '!(await this.#isSigned(this.#keys.id, segment))',
    replace: '!this.#isSigned',
    foundBy: removal
  },
  {
    name: 'handover-keeps-the-old-roster',
    breaks: 'a former owner still decides who stays',
    file: 'groups/people/formats/roster.ts',
    find: 'roster: roster.owner',
    replace: 'roster: old.roster ?? roster.owner',
    foundBy: removal
  },
  {
    name: 'lost-race-counts-as-a-removal',
    breaks: 'of two removals at once, one is not made',
    file: 'groups/people/rosters/roster-sync.ts',
    find: 'if (stored === undefined) return false',
    replace: 'if (stored === undefined) return true',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'fork-undoes-a-removal',
    breaks: 'a merge of two rosters takes a removed person back',
    file: 'groups/people/rosters/roster-plan.ts',
    find: 'if (other === undefined) return []',
    replace: 'if (other === undefined) return person',
    foundBy: roles
  },
  {
    name: 'restored-roster-is-not-repaired',
    breaks: 'a restored or a second relay hides a removal for good',
    file: 'groups/people/rosters/roster-sync.ts',
    find: 'if (!isBehind(reading, roster)) return reading',
    replace: 'if (reading.names.length > 0) return reading',
    foundBy: removal
  },
  {
    name: 'member-does-not-restore-the-roster',
    breaks: 'a restored relay hides a removal until the owner visits',
    file: 'groups/people/formats/register.ts',
    find: 'return next < 0 ? [] : log.slice(next)',
    replace: 'return log.slice(next, next)',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'crashed-removal-leaves-the-mailbox',
    breaks: 'the old link still opens the data after a crash',
    file: 'groups/people/device-person.ts',
    find: 'if (!isChanging && linksToErase(group).length > 0)',
    replace: 'if (!isChanging && linksToErase(group).length < 0)',
    people: true,
    check: 'UNWANTED'
  },
  {
    name: 'removal-skips-the-old-mailbox',
    breaks: 'the last edit of a lost phone is erased',
    file: 'groups/people/owners/roster-change.ts',
    find: 'await peer.refillMailbox()',
    replace: 'peer.status()',
    foundBy: removal
  },
  {
    name: 'old-card-counts-as-a-member',
    breaks: 'a removed person is listed again',
    file: 'groups/people/cards/directory.ts',
    find: 'cards.filter(card => card.link === link)',
    replace: 'cards',
    people: true,
    check: 'OUTDATED'
  },
  {
    name: 'follower-leaves-its-edits',
    breaks: 'offline edits stay behind under the old link',
    file: 'groups/people/records/membership.ts',
    find: 'afterLeaving(group)',
    replace: 'group.movingFrom',
    people: true,
    check: 'VANISHED'
  },
  {
    name: 'relabel-keeps-the-old-members',
    breaks: 'a removed device stays in the ring, and is owed hints',
    file: 'store/peer/service/relabel.ts',
    find: '  prefixes.member,\n',
    replace: '',
    people: true,
    check: 'OUTDATED'
  },
  {
    name: 'relabel-keeps-edits-shared',
    breaks: 'an edit that only the old mailbox has passes for sent, so `forget` deletes it',
    file: 'store/peer/service/relabel.ts',
    find: '...(await unsharedRows(storage)),',
    replace: '',
    foundBy: newLink
  },
  {
    name: 'relabel-drops-the-cluster-time',
    breaks: 'tombstones and logs are dated by a clock that has started again',
    file: 'store/peer/service/relabel.ts',
    find: '{ ...contact, vouchers: new Map() }',
    replace: '{ ...contact, timeMs: 0, vouchers: new Map() }',
    foundBy: newLink
  },
  {
    name: 'any-link-relabels',
    breaks: "a tab at an old link, or a stranger's link, takes the group's storage",
    file: 'store/peer/service/relabel.ts',
    find: 'former.some(({ cluster }) => cluster === label)',
    replace: 'label !== undefined',
    foundBy: newLink
  },
  {
    name: 'viewer-keeps-her-storage',
    breaks: 'a viewer keeps what a removed person wrote into the old mailbox',
    file: 'store/peer/left-links.ts',
    find: 'if (!isWritable(invite)) return [...movingFrom, invite]',
    replace: '',
    foundBy: newLink
  },
  {
    name: 'begun-move-is-not-merged',
    breaks: 'what release 0.9.0 has moved into the new storage is orphaned',
    file: 'store/peer/left-links.ts',
    find: '...(isListed ? [] : [invite])',
    replace: '',
    foundBy: newLink
  },
  {
    name: 'new-edit-waits-for-the-fill',
    breaks: 'a short visit fills a part of the new mailbox, and its own edit stays behind',
    file: 'store/mailbox/member/differences.ts',
    find: "isRecent ? 'recent' : 'small'",
    replace: "'small'",
    foundBy: newLink
  },
  {
    name: 'keyring-matches-a-forged-roster',
    breaks: "a link with the old secret and another roster gets a member's key",
    file: 'groups/people/keyrings/keyring.ts',
    find: ' && one.invite.roster === other.invite.roster',
    replace: '',
    foundBy: keyring
  },
  {
    name: 'keyring-forgets-on-all-devices',
    breaks: 'a group with unsent edits goes because another device has forgotten it',
    file: 'groups/people/keyrings/keyring.ts',
    find: 'let groups = known',
    replace: 'let groups: typeof known = person.forgotten.length > 0 ? [] : known',
    foundBy: keyring
  }
]
