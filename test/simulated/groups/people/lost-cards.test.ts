/** Any member can delete, overwrite or bury a card. That gets nobody thrown out. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import {
  allEntries,
  writeCard,
  writeDirectoryItem
} from '../../../../src/groups/people/cards/directory.ts'
import { linkIdOf, peopleIn, peopleMax } from '../../../../src/groups/people/formats/roster.ts'
import { farewellOf } from '../../../../src/groups/people/keys/farewell.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import { sameAsSignatures } from '../../../../src/groups/people/keys/same-person.ts'
import { noText, type Card } from '../../../../src/groups/people/records/host.ts'
import { membershipOf, rosterOf } from '../../../../src/groups/people/records/membership.ts'
import { flat, idOf, isRemoved, namesAt, relayUrl } from './flat.ts'

async function spoilCards(world: PeopleWorld, by: PersonDevice, text?: string): Promise<void> {
  const peer = await world.arrive(by)
  for (const { key } of await world.settled(allEntries(peer)))
    await world.settled(peer.update(key, () => text, { until: 'saved here' }))
  await world.visit(by)
}

function cardOf({ group }: PersonDevice, person: string, more?: Partial<Card>): Card {
  return { format: 1, person, name: noText, device: '!', link: linkIdOf(group.invite), ...more }
}

async function writeAll(world: PeopleWorld, peer: Peer, cards: readonly Card[]): Promise<void> {
  for (const card of cards) await world.settled(writeCard(peer, card))
}

test.for([
  ['deleted', undefined, undefined],
  ['overwritten', 'junk', undefined],
  ['deleted in a stored group', undefined, 'without a roster']
] as const)('whom an owner has seen stays when her card is %s', async ([, text, stored]) => {
  const { world, ada, ben, cy, remove } = await flat([relayUrl], stored)
  await world.visit(ada)
  await spoilCards(world, ben, text)
  await remove(ben)
  await world.visit(ada, 'tea')
  expect(await world.visit(cy)).toEqual(['tea'])
})

test("whom one device has seen stays at a change by the owner's other device", async () => {
  const { world, invite, ada, ben, cy, remove } = await flat()
  const laptop = await world.link(ada)
  await world.visit(ada)
  expect(ada.group.invite).toEqual(invite)
  await spoilCards(world, ben)
  await remove(ben, laptop)
  expect(await namesAt(laptop)).toEqual(['Ada', 'Cy'])
  await world.visit(cy)
  expect(isRemoved(cy)).toBe(false)
})

test.for(['is open', 'is opened again'])(
  'a card that no owner has seen is put back when its page %s',
  async when => {
    const { world, ada, ben, cy, remove } = await flat()
    if (when === 'is open') await world.arrive(cy)
    await spoilCards(world, ben)
    await world.visit(cy)
    await remove(ben)
    expect(await namesAt(ada)).toEqual(['Ada', 'Cy'])
  }
)

test('a flood of cards drops a newcomer only by force, and never one who was seen', async () => {
  const { world, invite, ada, ben, cy, remove } = await flat()
  await world.visit(ada)
  await world.join('Dee', invite)
  const ids = Array.from({ length: peopleMax }, (_, n) => `${n}`.padStart(8, '0').padEnd(64, '0'))
  const cards = ids.map(id => cardOf(ben, id))
  await writeAll(world, await world.arrive(ben), cards)
  await world.visit(ben)
  await expect(remove(ben)).rejects.toMatchObject({
    code: 'ERR_QUOTA',
    details: { needsForce: true }
  })
  await remove(ben, ada, true)
  expect(peopleIn(rosterOf(ada.group)).slice(0, 2)).toEqual([idOf(ada), idOf(cy)])
})

test('each of twelve people with two keys is listed once', async () => {
  const { world, ada, ben } = await flat()
  const { environment } = ben.app.host
  const cards = Array.from({ length: 12 }).flatMap(() => {
    const [main, further] = [newKeyPair(environment), newKeyPair(environment)]
    const claim = { sameAs: main.id, signatures: sameAsSignatures(further, main) }
    return [cardOf(ben, main.id), cardOf(ben, further.id, claim)]
  })
  await writeAll(world, await world.arrive(ben), cards)
  for (const device of [ben, ada]) await world.visit(device)
  expect((await ada.people()).members).toHaveLength(15)
})

test('a card that is spoiled again and again is put back less and less often', async () => {
  const { world, ben, cy } = await flat()
  const [bens, { peerId }] = [await world.arrive(ben), await world.arrive(cy)]
  let count = 0
  for (let second = 0; second < 120; second++) {
    const entries = await world.settled(allEntries(bens))
    const card = entries.find(({ itemText }) =>
      itemText?.endsWith(`${peerId} ${idOf(cy).slice(0, 8)}`)
    )
    if (card !== undefined && card.texts[0] !== 'junk') {
      count++
      await world.settled(writeDirectoryItem(bens, card.itemText ?? '', 'junk'))
    }
    await world.cluster.run(1000)
  }
  expect(count).toBeGreaterThan(2)
  expect(count).toBeLessThan(12)
})

test("a member's lockout drops no newcomer on whose card he has put his farewell", async () => {
  const { world, ada, ben, cy } = await flat()
  const farewells = membershipOf(ben.group).keys.map(farewellOf)
  await writeAll(world, await world.arrive(ben), [cardOf(ben, idOf(cy), { farewells })])
  for (const device of [ben, ada]) await world.visit(device)
  await world.settled(ben.person.lockOut())
  await world.arrive(ada)
  const [request] = (await ada.people()).lockouts ?? []
  await world.settled(ada.person.confirmLockout(ada.group.id, request?.id ?? 'no request'))
  expect(peopleIn(rosterOf(ada.group))).toContain(idOf(cy))
})
