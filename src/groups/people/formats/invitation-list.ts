/**
 * Reads and writes the invitations in a *roster*, the owners' signed list of a group's people
 * (`roster.ts`). An invitation is a link that admits one person.
 *
 * When Ada invites Cy, the roster gets an entry. It shows every member that Cy is expected. It also
 * has the invitation's secrets, encrypted for the owners, so that Ben, a second owner, can admit Cy
 * or withdraw the invitation while Ada is away.
 *
 * An invitation's state (open, claimed or ended) is in its *register*, a compare-and-swap document
 * at a relay. The guest *claims* the invitation by writing there, which uses it up.
 *
 * An invitation that has ended stays in the roster as a tombstone, until it would have expired. Say
 * that Ada withdraws Cy's invitation, and the relay is then restored from a backup in which its
 * register was still open. The tombstone tells an owner's device to end it there again.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { Invitation } from '../../api/people.ts'
import { hide, namesKeyOf, reveal, secretsKeyOf } from '../keys/hidden-text.ts'
import { isKey, type KeyPair, type Randomness } from '../keys/person-key.ts'
import type { InvitationEntry, Roster } from './roster.ts'

export const openInvitationsMax = 100
export const invitationMsMax: number = 90 * 86_400_000

/**
 * An invitation with its fields decrypted, as an owner sees it. It does not include the link that
 * the guest was sent, so these fields do not let an owner claim the invitation in her place.
 */
export interface OwnedInvitation extends Omit<InvitationEntry, 'hiddenName' | 'hiddenSecrets'> {
  readonly name: string
  /** The secret that opens the invitation's register. */
  readonly access: string
  /** Authenticates what is written into that register (`../invitations/invitation-register.ts`). */
  readonly token: string
}

/** Locates an invitation's register, and opens it. */
export type InvitationAddress = Pick<OwnedInvitation, 'access' | 'relay'>

/**
 * What a guest writes into the invitation's register in order to use it up. Her device keeps a
 * copy.
 */
export interface Claim {
  readonly format: 1
  readonly state: 'claimed'
  /** The id of the person who has come. Her own device has made her key. */
  readonly person: string
  /** Is made with the invitation's key, and so shows that she has the link. */
  readonly signature: string
  /** A MAC, which shows that she knows the invitation's `token`. */
  readonly proof: string
}

export function invitationEntriesIn(roster: Roster | undefined): readonly InvitationEntry[] {
  return roster?.invitations ?? []
}

export function isOpen({ ending }: Pick<InvitationEntry, 'ending'>): boolean {
  return ending === undefined
}

export function isOpenIn(roster: Roster | undefined, id: string | undefined): boolean {
  return invitationEntriesIn(roster).some(entry => entry.id === id && isOpen(entry))
}

/** Returns the field `invitations` of a group's people. `invite` is the roster's link. */
export function shownInvitations(
  roster: Roster | undefined,
  invite: Invite
): readonly Invitation[] {
  const key = namesKeyOf(invite)
  return invitationEntriesIn(roster)
    .filter(isOpen)
    .map(({ id, hiddenName, role, expiresAtMs }) => {
      return { id, name: reveal(key, hiddenName) ?? '', role, expiresAtMs }
    })
}

/** Decrypts the roster's invitations. An entry that `ownersKey` cannot open is left out. */
export function ownedInvitations(
  roster: Roster | undefined,
  invite: Invite,
  ownersKey: KeyPair | undefined
): readonly OwnedInvitation[] {
  if (ownersKey === undefined) return []
  return invitationEntriesIn(roster).flatMap(({ hiddenName, hiddenSecrets, ...entry }) => {
    const [access, token] = reveal(secretsKeyOf(ownersKey), hiddenSecrets)?.split(' ') ?? []
    if (!isKey(access) || !isKey(token)) return []
    return { ...entry, name: reveal(namesKeyOf(invite), hiddenName) ?? '', access, token }
  })
}

/** Encrypts an invitation for the roster that announces `invite`, and that names `ownersKey`. */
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
