/**
 * Lets the option `history` sign as this device's person, and verify what others have signed. A
 * person's id in a group is her public key (`../keys/person-key.ts`), so a verifier needs only the
 * id.
 *
 * The same key signs other things too, such as her entry in the group's list of people. So each
 * signed text must begin with a label of its own, such as `dynamesh card 1` (domain separation).
 */
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import {
  groupWithId,
  membershipOf,
  ownIdIn,
  updateGroup,
  withSomeKey
} from '../records/membership.ts'
import { librarySignatures, type Signatures } from '../keys/signatures.ts'

export interface Signer {
  /**
   * The id of the person's current key. `GroupPeople.personOf` finds her by this id, even after she
   * has replaced the key.
   */
  readonly id: string
  readonly sign: (bytes: Uint8Array) => Promise<Uint8Array>
}

export interface GroupSigning extends Pick<Signatures, 'verify'> {
  /**
   * An id of the group that is the same for all members. It stays when the group gets a new link, a
   * new owner or other relays. A signed text that contains it is valid in no other group.
   */
  readonly origin: string
  /**
   * Reads the person's current key from the device's record of the group, and makes her first key
   * if she has none. It is read each time, because the key can change while a peer runs: she may
   * link another device, or replace her keys after losing one. A person who has only opened a
   * read-only link has no key.
   */
  readonly signer: () => Promise<Signer | undefined>
}

/** Returns the cluster of the group's first link. */
export function originOf({ invite }: Pick<KnownGroup, 'invite'>): string {
  return invite.firstCluster ?? invite.cluster
}

/** Returns the calls for one group. They need no running peer, so they work in each tab. */
export function groupSigning(
  host: PeopleHost,
  group: Pick<KnownGroup, 'id' | 'invite'>
): GroupSigning {
  const { sign, verify } = host.signatures ?? librarySignatures
  const signer = async (): Promise<Signer | undefined> => {
    const latest = await groupWithId(host, group.id)
    const id = ownIdIn(latest)
    const key = membershipOf(latest).keys.find(each => each.id === id)
    if (key !== undefined) return { id: key.id, sign: bytes => sign(key, bytes) }
    if (isReadOnly(latest.invite)) return undefined
    await updateGroup(host, latest, each => withSomeKey(each, host.environment))
    return signer()
  }
  return { origin: originOf(group), signer, verify }
}
