/** Signed cards, and what Cy's modified page can still do with them. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import {
  allEntries,
  directoryList,
  writeCard
} from '../../../../src/groups/people/cards/directory.ts'
import type { Card } from '../../../../src/groups/people/records/host.ts'
import { membershipOf } from '../../../../src/groups/people/records/membership.ts'
import { newKeyPair, type KeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { linkIdOf, peopleIn } from '../../../../src/groups/people/formats/roster.ts'
import { sameAsSignatures } from '../../../../src/groups/people/keys/same-person.ts'
import { signCard } from '../../../../src/groups/people/cards/signed-cards.ts'
import { sendEarlyCard } from '../../../../src/groups/people/joining.ts'
import { flat, idOf, namesAt, relayUrl } from './flat.ts'

const keyOf = ({ group }: PersonDevice) => membershipOf(group).keys[0] as KeyPair
const late = (text: string) => ({ text, version: 1000 })

async function signedFlat() {
  const all = await flat()
  const { world, cy } = all
  const cardOf = (fields: Partial<Card> & Pick<Card, 'person'>): Card => ({
    format: 1,
    name: late(''),
    device: 'forged',
    link: linkIdOf(cy.group.invite),
    ...fields
  })
  const signedBy = (key: KeyPair, card: Card, invite = cy.group.invite) => {
    const membership = { ...membershipOf(cy.group), keys: [{ ...key, id: card.person }] }
    return signCard({}, { ...cy.group, invite, membership }, card)
  }
  async function forge(...cards: Card[]) {
    const peer = await world.arrive(cy)
    for (const card of cards) await world.settled(writeCard(peer, card))
    await world.visit(cy)
  }
  async function seenBy(device: PersonDevice) {
    await world.arrive(device)
    return device.people()
  }
  const deviceOf = async (device: PersonDevice) => (await device.open()).peerId
  const newKey = () => newKeyPair(cy.app.host.environment)
  return { ...all, cardOf, signedBy, forge, seenBy, deviceOf, newKey }
}

test('the unsigned card of an old page counts, and is signed at the next visit', async () => {
  const { world, ada, invite, cardOf, seenBy, deviceOf } = await signedFlat()
  const dee = await world.join('Dee', invite)
  const [peer, device] = [await world.arrive(dee), await deviceOf(dee)]
  const name = dee.records.person.name
  dee.isAsleep = true
  await world.settled(writeCard(peer, cardOf({ person: idOf(dee), name, device })))
  const signedAtAda = async () =>
    (await seenBy(ada)).members.map(each => `${each.name} ${each.isNameSigned}`).toSorted()
  expect(await signedAtAda()).toEqual(['Ada true', 'Ben true', 'Cy true', 'Dee false'])
  expect((await ada.people()).personOf(device)?.name).toBe('Dee')
  dee.crash()
  dee.isAsleep = false
  await world.visit(dee)
  expect(await signedAtAda()).toContain('Dee true')
})

test('a person renames herself offline, and a visit without a change writes no card', async () => {
  const { world, ada, ben, seenBy } = await signedFlat()
  await world.settled(ben.person.setName('Benjamin'))
  await world.offline(ben)
  const stored = async () => world.settled(allEntries(await world.arrive(ben)))
  await world.closeAll(1000)
  const before = await stored()
  await world.closeAll(1000)
  expect(await stored()).toEqual(before)
  const renamed = { name: 'Benjamin', isNameSigned: true }
  expect((await seenBy(ada)).personOf(idOf(ben))).toMatchObject(renamed)
})

test('no member renames another by a card of a higher version', async () => {
  const { world, ada, ben, cy, cardOf, signedBy, forge, seenBy } = await signedFlat()
  const card = (device: string) => cardOf({ person: idOf(ben), name: late('Fool'), device })
  await forge(
    card('unsigned'),
    await signedBy(keyOf(cy), card('by another key')),
    { ...(await signedBy(keyOf(ben), { ...card('altered'), name: late('Ben') })), name: late('Z') },
    await signedBy(keyOf(ben), card('of another group'), world.newInvite([relayUrl]))
  )
  expect((await seenBy(ada)).personOf(idOf(ben))).toMatchObject({ name: 'Ben', isNameSigned: true })
})

test('no member makes her second key another person', async () => {
  const { world, ada, ben, invite, remove, cardOf, signedBy, forge, seenBy, newKey } =
    await signedFlat()
  const dee = await world.join('Dee', invite)
  const [second, third, fourth] = [newKey(), newKey(), newKey()]
  const signatures = sameAsSignatures(third, { ...third, id: idOf(dee) })
  await forge(
    cardOf({ person: second.id, sameAs: idOf(ben) }),
    { ...(await signedBy(third, cardOf({ person: third.id, sameAs: idOf(dee) }))), signatures },
    cardOf({ person: idOf(ben), sameAs: second.id }),
    cardOf({ person: idOf(ben), device: fourth.id })
  )
  const { personOf } = await seenBy(ada)
  const ids = [second.id, third.id, idOf(ben), idOf(dee)]
  expect(ids.map(id => personOf(id)?.id)).toEqual(ids)
  expect(personOf(fourth.id)).toBeUndefined()
  await remove(dee)
  expect(peopleIn(membershipOf(ada.group).link.roster)).toEqual(
    expect.arrayContaining(ids.slice(0, 3))
  )
})

test('two devices that joined before they were linked are one person', async () => {
  const { world, ada, ben, invite, seenBy } = await signedFlat()
  const tablet = await world.join('Ben', invite)
  const ids = [idOf(ben), idOf(tablet)]
  await world.link(ben, tablet)
  await world.closeAll(1000)
  for (const device of [tablet, ben, tablet]) await world.visit(device)
  const { personOf } = await seenBy(ada)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
  expect(ids.map(id => personOf(id)?.id)).toEqual([idOf(ben), idOf(ben)])
})

test("no member takes over another's device", async () => {
  const { ada, ben, cy, cardOf, signedBy, forge, seenBy, deviceOf, newKey } = await signedFlat()
  const device = await deviceOf(ben)
  // Cards are read in the order of their items, and this one comes last.
  await forge(cardOf({ person: 'f'.repeat(64), device }), cardOf({ person: idOf(cy), device }))
  expect((await seenBy(ada)).personOf(device)?.name).toBe('Ben')
  const key = newKey()
  await forge(await signedBy(key, cardOf({ person: key.id, device })))
  expect((await seenBy(ada)).personOf(device)).toBeUndefined()
})

test('a card that a member has replaced shows as unsigned, until its device puts it back', async () => {
  const { world, ada, ben, cardOf, forge, seenBy, deviceOf } = await signedFlat()
  const device = await deviceOf(ben)
  ben.crash()
  await forge(cardOf({ person: idOf(ben), name: late('Fool'), device }))
  const benAtAda = async () => (await seenBy(ada)).personOf(idOf(ben))
  expect(await benAtAda()).toMatchObject({ name: 'Fool', isNameSigned: false })
  await world.closeAll(1000)
  await world.visit(ben)
  expect(await benAtAda()).toMatchObject({ name: 'Ben', isNameSigned: true })
})

test('a member can sign the name of another, under her own id', async () => {
  const { world, ada, cy, seenBy } = await signedFlat()
  await world.settled(cy.person.setName('Ada'))
  await world.visit(cy)
  const namesake = { id: idOf(cy), name: 'Ada', isNameSigned: true, isOwner: false }
  expect((await seenBy(ada)).personOf(idOf(cy))).toMatchObject(namesake)
})

test('a signed name outlasts a new link, and the key of a lost phone signs no name', async () => {
  const { world, ada, ben, cardOf, signedBy, forge, seenBy, cy } = await signedFlat()
  const stolen = keyOf(ada)
  await world.settled(ada.person.lockOut())
  for (const device of [ada, cy]) await world.visit(device)
  await forge(await signedBy(stolen, cardOf({ person: stolen.id, name: late('Thief') })))
  const { personOf } = await seenBy(ada)
  expect(idOf(ada)).not.toBe(stolen.id)
  expect(personOf(stolen.id)).toMatchObject({ id: idOf(ada), name: 'Ada', isNameSigned: true })
  expect(personOf(idOf(ben))).toMatchObject({ name: 'Ben', isNameSigned: true })
})

test('a malformed card changes nothing', async () => {
  const { world, ada, ben, cy, cardOf, forge, seenBy } = await signedFlat()
  const options = { until: 'saved here' } as const
  await world.settled((await world.arrive(cy)).put([directoryList, 'junk'], null, '{', options))
  await forge(cardOf({ person: idOf(ben), name: late('Fool'), signature: 'no signature' }))
  await seenBy(ada)
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben', 'Cy'])
})

test("a newcomer's peer writes a card although her early card has arrived", async () => {
  const { world, invite } = await flat()
  const dee = world.newDevice()
  dee.add(invite)
  const peer = await dee.storages.open(invite)
  await world.settled(sendEarlyCard(dee.app.host, dee.group, peer.peerId))
  await world.cluster.run(120_000)
  const writers = async () =>
    (await world.settled(allEntries(peer)))
      .filter(({ itemText }) => itemText?.includes(peer.peerId))
      .flatMap(({ siblings }) => siblings.map(({ writerReplica }) => writerReplica))
  expect(await writers()).toHaveLength(1)
  await world.settled(dee.person.announce(dee.group.id, peer))
  expect(await writers()).toContain(peer.replicaId)
})
