/**
 * The invitations that a *roster* of format 2 lists (`roster.ts`). The roster tells every member who
 * is expected, and gives every owner the secrets with which she looks after an invitation. An
 * invitation that has ended stays listed as a tombstone until it would have expired, so that a relay
 * which is restored from a backup does not open it again.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { Invitation } from '../../api/people.ts'
import { hide, namesKeyOf, reveal, secretsKeyOf } from '../keys/hidden-text.ts'
import { isKey, type KeyPair, type Randomness } from '../keys/person-key.ts'
import type { InvitationEntry, Roster } from './roster.ts'

export const openInvitationsMax = 100

/** An invitation as an owner knows it. No owner keeps its link, so no owner can claim it. */
export interface OwnedInvitation extends Omit<InvitationEntry, 'hiddenName' | 'hiddenSecrets'> {
  readonly name: string
  /** The secret from which the keys of the invitation's register derive. */
  readonly access: string
  /** The secret that an offer hands out, and that a claim must know (`invitation-register.ts`). */
  readonly token: string
}

/** Locates an invitation's register, and opens it. */
export type InvitationAddress = Pick<OwnedInvitation, 'access' | 'relay'>

/** What a guest writes into an invitation's register, and her device stores. */
export interface Claim {
  readonly format: 1
  readonly state: 'claimed'
  /** The id of the person who has come. Her own device has made her key. */
  readonly person: string
  readonly signature: string
  readonly proof: string
}

export function entriesIn(roster: Roster | undefined): readonly InvitationEntry[] {
  return roster?.format === 2 ? roster.invitations : []
}

export function isOpen({ ending }: Pick<InvitationEntry, 'ending'>): boolean {
  return ending === undefined
}

export function isOpenIn(roster: Roster | undefined, id: string | undefined): boolean {
  return entriesIn(roster).some(entry => entry.id === id && isOpen(entry))
}

/** Returns the field `invitations` of a group's people. `invite` is the roster's link. */
export function shownInvitations(roster: Roster, invite: Invite): readonly Invitation[] {
  const key = namesKeyOf(invite)
  return entriesIn(roster)
    .filter(isOpen)
    .map(({ id, hiddenName, role, expiresAtMs }) => {
      return { id, name: reveal(key, hiddenName) ?? '', role, expiresAtMs }
    })
}

export function ownedInvitations(
  roster: Roster | undefined,
  invite: Invite,
  ownersKey: KeyPair | undefined
): readonly OwnedInvitation[] {
  if (ownersKey === undefined) return []
  return entriesIn(roster).flatMap(({ hiddenName, hiddenSecrets, ...entry }) => {
    const [access, token] = reveal(secretsKeyOf(ownersKey), hiddenSecrets)?.split(' ') ?? []
    if (!isKey(access) || !isKey(token)) return []
    return { ...entry, name: reveal(namesKeyOf(invite), hiddenName) ?? '', access, token }
  })
}

/** Returns the entry for the roster that announces `invite`, and that names `ownersKey`. */
export function entryOf(
  { name, access, token, ...entry }: OwnedInvitation,
  invite: Invite,
  ownersKey: KeyPair,
  random: Randomness
): InvitationEntry {
  return {
    ...entry,
    hiddenName: hide(namesKeyOf(invite), name, random),
    hiddenSecrets: hide(secretsKeyOf(ownersKey), `${access} ${token}`, random)
  }
}
