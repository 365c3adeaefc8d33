/**
 * Fixed vectors of a group with roles. In `format-2.json`, Ada invites Gran as a viewer to her group
 * with Ben. Gran claims the invitation, and Ada's amendment lists her. The keys guard nothing.
 */
import { describe, expect, test } from 'vitest'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { readInvite } from '../../../../src/store/engine/invite/invite.ts'
import {
  invitationLinkOf,
  readInvitationLink
} from '../../../../src/groups/people/invitations/invitation-link.ts'
import { ownedInvitations } from '../../../../src/groups/people/formats/invitation-list.ts'
import {
  claimantOf,
  claimOf,
  InvitationRegister,
  isGenuineOffer,
  secretsOf,
  termsOf,
  type Offer
} from '../../../../src/groups/people/invitations/invitation-register.ts'
import { withAmendments } from '../../../../src/groups/people/formats/roster-amendment.ts'
import { newestRoster } from '../../../../src/groups/people/rosters/roster-chain.ts'
import {
  inviteIn,
  listedIn,
  ownersKeyIn,
  type Roster
} from '../../../../src/groups/people/formats/roster.ts'
import { verifierOf } from '../../../../src/groups/people/keys/signatures.ts'
import { isSignedByBoth, sameAsSignatures } from '../../../../src/groups/people/keys/same-person.ts'
import * as node from './by-node-crypto.ts'
import vectors from './format-2.json' with { type: 'json' }

const { keys, invitation, rosterSegments, sameAs } = vectors
const [roster, amendment] = [vectors.roster as Roster, vectors.amendment as Roster]
const [first, next] = [readInvite(vectors.link) as Invite, vectors.next as Invite]
const relay = 'https://relay.example'
const states = [invitation.offer, invitation.claim, invitation.ending]
const offer = invitation.offer.document as Offer
const terms = {
  invite: { ...next, ...vectors.readOnly },
  name: 'Gran',
  role: 'viewer',
  expiresAtMs: roster.invitations[0]?.expiresAtMs,
  token: invitation.token
}

describe('the sources', () => {
  function relayWithSegments() {
    const world = new PeopleWorld('format 2')
    const store = async (id: string, segments: readonly string[]) => {
      const mailbox = world.relayAt(relay).mailbox(id)
      for (const segment of segments)
        await world.settled(mailbox.append(Uint8Array.from(Buffer.from(segment, 'base64'))))
    }
    return { world, host: world.newDevice().app.host, store }
  }

  test("follow the signed rosters from the group's first link to the amendment", async () => {
    const { world, host, store } = relayWithSegments()
    await store(keys.ada.id, rosterSegments.ada)
    await store(keys.owners.id, rosterSegments.owners)
    const group = { id: 'flat', name: '', invite: first, movingFrom: [] }
    expect((await world.settled(newestRoster(host, group)))?.roster).toEqual(amendment)
    expect(withAmendments(roster, amendment)).toEqual(amendment)
    expect(withAmendments(amendment, roster)).toBe(amendment)
  })

  test('give each role its link, and the owners their key', () => {
    const { ada, ben, gran, owners } = keys
    const people = [ada, ben, gran]
    expect(people.map(key => inviteIn(amendment, first, [key]))).toEqual([next, next, terms.invite])
    expect(people.map(key => ownersKeyIn(amendment, [key]))).toEqual([owners, undefined, undefined])
    expect(listedIn(amendment, next).at(-1)).toMatchObject({ role: 'viewer', name: 'Gran' })
    expect(listedIn(amendment, first).at(-1)?.name).toBeUndefined()
  })

  test('sign and verify that two keys are one person', async () => {
    expect(sameAsSignatures(keys.gran, keys.ada)).toEqual(sameAs.signatures)
    expect(await isSignedByBoth(sameAs, verifierOf())).toBe(true)
    expect(await isSignedByBoth({ ...sameAs, sameAs: keys.ben.id }, verifierOf())).toBe(false)
  })

  test("read an invitation's link, offer, claim and ending", async () => {
    const { secret, id, access, token } = invitation
    expect(readInvitationLink(invitation.link)).toEqual({ secret, relay })
    expect(invitationLinkOf('https://app.example/', { secret, relay })).toBe(invitation.link)
    const { guest } = secretsOf(secret)
    expect(secretsOf(secret)).toMatchObject({ guest: { id }, access })
    const owned = ownedInvitations(roster, next, keys.owners)
    expect(owned).toMatchObject([{ id, access, token, name: 'Gran' }])

    const { world, host, store } = relayWithSegments()
    const register = new InvitationRegister(host, { access, relay })
    for (const { segment, document } of states) {
      await store(invitation.mailbox, [segment])
      expect((await world.settled(register.read())).document).toEqual(document)
    }
    expect(termsOf(offer, guest)).toEqual(terms)
    const claim = claimOf(keys.gran.id, guest, token)
    expect(claim).toEqual(invitation.claim.document)
    expect(owned.map(each => [isGenuineOffer(offer, each), claimantOf(claim, each)])).toEqual([
      [true, keys.gran.id]
    ])
  })
})

describe('node:crypto', () => {
  const readKey = node.derive(next.secret, next.cluster, 'read')

  test('reads the rosters, with their sealed and hidden fields', () => {
    const rostersKey = node.derive(first.cluster, 'dynamesh roster 1', 'read')
    const rostersOf = (signer: 'ada' | 'owners') =>
      rosterSegments[signer].map(segment => node.documentIn(segment, keys[signer].id, rostersKey))
    const announcement = { ...roster, invitations: [] }
    expect(rostersOf('ada')).toEqual([announcement])
    expect(rostersOf('owners')).toEqual([announcement, roster, amendment])
    const { link, people, invitations } = amendment
    expect(node.hmac(readKey, 'dynamesh roster link 1').toString('hex', 0, 16)).toBe(link)

    const links = [keys.ada, keys.ben, keys.gran].map(({ seed }, index) =>
      node.unseal(node.hex(seed), link, people[index]?.sealed)
    )
    const mailboxId = node.idOf(node.derive(next.secret, next.cluster, 'sign'))
    const secrets = [next.secret, next.secret, `view-${mailboxId}${readKey.toString('hex')}`]
    expect(links).toEqual(secrets.map(secret => [secret, ...vectors.next.replaces].join(' ')))
    const seed = node.unseal(node.hex(keys.ada.seed), `owners ${link}`, people[0]?.sealedKey)
    expect(node.idOf(node.hex(seed))).toBe(amendment.owner)

    const namesKey = node.derive(readKey.toString('hex'), 'dynamesh roster names 1', 'read')
    const secretsKey = node.derive(seed, 'dynamesh roster secrets 1', 'read')
    expect([
      node.reveal(namesKey, people[2]?.hiddenName),
      node.reveal(namesKey, invitations[0]?.hiddenName),
      node.reveal(secretsKey, invitations[0]?.hiddenSecrets)
    ]).toEqual(['Gran', 'Gran', `${invitation.access} ${invitation.token}`])
  })

  test('makes the same signatures for two keys of one person', () => {
    const statement = `dynamesh same person 1 ${keys.gran.id} ${keys.ada.id}`
    const signatures = [keys.gran, keys.ada].map(({ seed }) => node.sign(node.hex(seed), statement))
    expect(signatures).toEqual(sameAs.signatures)
  })

  test("derives an invitation's keys from its link, opens the offer, and makes the same claim", () => {
    const label = 'dynamesh invitation 1'
    const fields = new URLSearchParams(new URL(invitation.link).hash.slice(1))
    const secret = fields.get('invitation') ?? ''
    expect(fields.get('check')).toBe(node.checksumOf('dynamesh invitation link 1', secret, relay))
    const guest = node.derive(secret, `${label} guest`, 'sign')
    expect(node.idOf(guest)).toBe(invitation.id)
    const access = node.derive(secret, `${label} access`, 'read').toString('hex')
    const mailboxId = node.idOf(node.derive(access, label, 'sign'))
    const documents = states.map(({ segment }) =>
      node.documentIn(segment, mailboxId, node.derive(access, label, 'read'))
    )

    const { link } = roster
    expect(JSON.parse(node.unseal(guest, `invitation ${link}`, offer.sealed))).toEqual(terms)
    const proofOf = (text: string) => node.hmac(node.hex(terms.token), text).toString('hex')
    const [person, statement] = [keys.gran.id, `${label} claim ${keys.gran.id}`]
    const signature = node.sign(guest, statement)
    const { sealed } = offer
    expect(documents).toEqual([
      { format: 1, state: 'open', link, sealed, proof: proofOf(`${label} offer ${link}`) },
      { format: 1, state: 'claimed', person, signature, proof: proofOf(statement) },
      { format: 1, state: 'used' }
    ])
  })
})
