/** Bugs of roles, invitations and lockouts. The runs with `--roles` find those without `foundBy`. */
import type { PlantedBug } from './planted-bug.ts'

const roles = 'simulated/groups/people/roles.test.ts'
const lockout = 'simulated/groups/people/lockout.test.ts'
const invitations = 'simulated/groups/people/invitations.test.ts'

export const roleBugs: readonly PlantedBug[] = [
  // A page of 0.9.0 must not act on a roster of format 2.
  {
    name: 'format-two-roster-is-seen',
    breaks: 'a cached page of 0.9.0 takes a roster of format 2 for read, and asks for no update',
    file: 'groups/people/records/stored-form.ts',
    find: '...rest, seen: [], rosterTwo',
    replace: '...rest, seen, rosterTwo',
    foundBy: 'simulated/groups/people/roles.test.ts'
  },
  {
    name: 'viewer-gets-the-full-link',
    breaks: 'a viewer can write',
    file: 'groups/people/formats/roster.ts',
    find: "role === 'viewer' ? readOnlyInvite(invite) : invite",
    replace: 'invite',
    roles: true,
    check: 'UNWANTED'
  },
  // The owners' key is no person's key.
  {
    name: 'owners-key-is-a-persons-key',
    breaks: 'all owners are one person, and a former owner keeps their key',
    file: 'groups/people/rosters/roster-sync.ts',
    find: 'const moved = withLinkState(move(renewed, invite), { roster, signer })',
    replace:
      'const arrived = withLinkState(move(renewed, invite), { roster, signer })\n    const shared = roster.format === 2 ? ownersKeyOf(arrived) : undefined\n    const moved = withMembership(arrived, { keys: shared ? [...keys, shared] : keys })',
    roles: true,
    check: 'OUTDATED'
  },
  // No link is sealed for a key that somebody else has made.
  {
    name: 'guest-keeps-the-inviters-key',
    breaks: 'an inviter gets each new link after her own removal',
    file: 'groups/people/invitations/invitation-claim.ts',
    find: 'ownKey ?? newKeyPair(host.environment)',
    replace: 'ownKey ?? guest',
    roles: true,
    check: 'UNWANTED'
  },
  // A device that is linked again drops the old keyring.
  {
    name: 'tablet-keeps-the-old-keyring',
    breaks: 'linking the tablet again gives the new keys to the lost phone',
    file: 'groups/people/keyrings/new-keyring.ts',
    find: 'keyrings: [{ ...address, replaces }],',
    replace:
      'keyrings: [{ ...address, replaces }, ...(entries.length > 0 ? person.keyrings : [])],',
    foundBy: lockout
  },
  // An old id stays an alias.
  {
    name: 'former-id-is-a-stranger',
    breaks: 'an app no longer knows who has paid, once she has locked a phone out',
    file: 'groups/people/cards/directory.ts',
    find: 'mainIdOf(successors.get(id) ?? id)',
    replace: 'mainIdOf(id)',
    roles: true,
    check: 'OUTDATED'
  },
  // Of two owners who act at once, the first relay chooses one.
  {
    name: 'lost-race-passes-for-done',
    breaks: "an owner's change is dropped in silence if another owner is quicker",
    file: 'groups/people/rosters/roster-sync.ts',
    find: 'if (stored === undefined) return false',
    replace: 'if (stored === undefined) return true',
    foundBy: roles
  },
  {
    name: 'removed-owner-keeps-the-key',
    breaks: 'a removed owner can go on signing rosters',
    file: 'groups/people/rosters/roster-plan.ts',
    find: 'return ownersIn(roster).toSorted().join() === ownerIdsOf(next).toSorted().join()',
    replace: 'return next.length > 0',
    roles: true,
    check: 'UNWANTED'
  },
  {
    name: 'invitation-changes-the-link',
    breaks: "inviting Gran kills the link in the family's chat",
    file: 'groups/people/device-person.ts',
    find: '    if (needsNewLink(await groupWithId(this.#host, id), checked.role)) {',
    replace:
      '    await this.replaceLink(id)\n    if (needsNewLink(await groupWithId(this.#host, id), checked.role)) {',
    roles: true,
    check: 'VANISHED'
  },
  // A thief can ask the owners too.
  {
    name: 'thiefs-request-hides-hers',
    breaks: "an owner sees one of two requests, which may be the thief's",
    file: 'groups/people/lockouts/lockout-register.ts',
    find: 'return [...longest.values()]',
    replace: 'return [...longest.values()].slice(0, 1)',
    roles: true,
    check: 'VANISHED'
  },
  {
    name: 'owner-confirms-any-request',
    breaks: 'an owner who has checked the code lets the thief in',
    file: 'groups/people/lockouts/granting.ts',
    find: 'knownRequests(context.group).find(({ newId }) => newId === lockoutId)',
    replace: 'knownRequests(context.group).at(0)',
    roles: true
  },
  // The link changes while an invitation is open, or just claimed.
  {
    name: 'guest-expires-by-her-own-clock',
    breaks: 'a phone whose date is set back uses an expired invitation',
    file: 'groups/people/invitations/invitation-claim.ts',
    find: 'register.nowMs >=',
    replace: 'host.environment.wallMs() >=',
    foundBy: invitations
  },
  {
    name: 'owner-expires-by-her-own-clock',
    breaks: 'an owner whose date is ahead ends a valid invitation',
    file: 'groups/people/invitations/invitation-sync.ts',
    find: 'register.nowMs >=',
    replace: 'host.environment.wallMs() >=',
    foundBy: invitations
  },
  {
    name: 'invitation-offers-the-old-link',
    breaks: 'a guest who comes after a change of the link waits for an owner',
    file: 'groups/people/invitations/invitation-sync.ts',
    find: 'if (ending === undefined && !isOutdated)',
    replace: 'if (ending === undefined && (!isOutdated || reading.names.length > 0))',
    roles: true
  },
  {
    name: 'new-link-skips-the-claims',
    breaks: 'a guest who is removed before an owner has listed her comes back',
    file: 'groups/people/invitations/invitation-sync.ts',
    find: 'await syncRegister(host, group, invitation).catch(',
    replace: 'await Promise.resolve<Outcome>({ invitation }).catch(',
    foundBy: invitations
  },
  {
    name: 'invitation-outlasts-its-inviter',
    breaks: 'a removed owner comes back by an invitation that she has kept',
    file: 'groups/people/invitations/invitation-sync.ts',
    find: "const staysOwner = inviter?.role === 'owner'",
    replace: "const staysOwner = inviter?.role === 'owner' || !isForced",
    foundBy: invitations
  },
  // A page crashes while it claims, or two devices race.
  {
    name: 'claim-is-not-stored-first',
    breaks: 'a crash leaves a guest with a used invitation and no group',
    file: 'groups/people/invitations/invitation-claim.ts',
    find: '    if (await register.replace(reading, pending.claim)) return',
    replace:
      '    await dropPending(host, pending.id)\n    if (await register.replace(reading, pending.claim)) return',
    foundBy: invitations
  },
  {
    name: 'lost-claim-uses-the-link',
    breaks: 'one invitation lets two browsers in',
    file: 'groups/people/invitations/invitation-claim.ts',
    find: 'if (await register.replace(reading, pending.claim)) return',
    replace: 'if ((await register.replace(reading, pending.claim)) || attempt === 0) return',
    foundBy: invitations
  },
  // A removed person has unsent edits. `unsent-bugs.ts` has further such bugs.
  {
    name: 'removed-person-is-told-nothing',
    breaks: "a removed person's unsent edits are not listed",
    file: 'groups/people/edits/unsent-edits.ts',
    find: 'await retryIfLeaderCloses(() => editsIn(host, peer, storageLinkOf(group), lastWrites))',
    replace: '(void lastWrites, [] as const)',
    foundBy: 'simulated/groups/people/unsent-edits.test.ts'
  },
  {
    name: 'skipped-link-is-not-abandoned',
    breaks: 'the keyring does not lead a tablet on if the phone has never had its link',
    file: 'groups/people/records/set-aside.ts',
    find: '[linkIdOf(group.invite), ...replaces]',
    replace: '[linkIdOf(group.invite)]',
    foundBy: invitations
  },
  {
    name: 'new-viewers-edits-are-dropped',
    breaks: 'a member who becomes a viewer loses her unsent edits in silence',
    file: 'groups/people/edits/unsent-edits.ts',
    find: 'await updateRecord(host, id, group => withEdits(group, edits))',
    replace: 'void edits',
    roles: true,
    check: 'VANISHED'
  }
]
