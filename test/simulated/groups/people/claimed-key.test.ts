/** A removed person who is invited again is listed under the key of her claim, and no older one. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { peopleIn } from '../../../../src/groups/people/formats/roster.ts'
import { sendEarlyCard } from '../../../../src/groups/people/joining.ts'
import { newKeyPair } from '../../../../src/groups/people/keys/person-key.ts'
import {
  membershipOf,
  rosterOf,
  withKeys
} from '../../../../src/groups/people/records/membership.ts'
import { flat, idOf, namesAt } from './flat.ts'

const page = 'https://app.example'

/** Ben is a second owner, and has removed Dee. Her key has so low an id that it wins each tie. */
async function withDeeRemoved() {
  const all = await flat()
  const { world, ada, ben, remove } = all
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  const dee = world.newDevice()
  await world.settled(dee.person.setName('Dee'))
  dee.add(ada.group.invite)
  const keys = Array.from({ length: 200 }, () => newKeyPair(dee.app.host.environment))
  dee.records.groups = [withKeys(dee.group, [keys.reduce((a, b) => (a.id < b.id ? a : b))])]
  await world.visit(dee)
  const oldId = idOf(dee)
  await world.visit(ben)
  await remove(dee, ben)
  await world.visit(ada)
  async function claim(device: PersonDevice) {
    const { link } = await world.settled(ada.person.invite(ada.group.id, { name: 'Dee', page }))
    await world.closeAll(1000)
    await world.settled(device.person.acceptInvitation(link))
    const id = membershipOf(device.group).invitation?.claim.person ?? ''
    expect(oldId < id).toBe(true)
    return id
  }
  const listedAmong = (...ids: string[]) =>
    peopleIn(rosterOf(ben.group)).filter(id => ids.includes(id))
  return { ...all, dee, oldId, claim, listedAmong }
}

test.for(['her only device', 'a linked device', 'a device that she links later'] as const)(
  'her old key stays out if her inviter is removed before an owner reads the claim of %s',
  async claimant => {
    const { world, ada, ben, dee, oldId, claim, listedAmong, remove } = await withDeeRemoved()
    const phone = claimant === 'her only device' ? dee : world.newDevice()
    if (claimant === 'a linked device') await world.link(dee, phone)
    const id = await claim(phone)
    if (claimant === 'a device that she links later') await world.link(dee, phone)
    for (const device of [phone, dee]) await world.settled(device.person.syncKeyring('always'))
    await world.visit(phone, 'jam')
    const writer = (await world.arrive(dee)).peerId
    await world.closeAll(1000)
    await remove(ada, ben)
    expect(listedAmong(oldId, id)).toEqual([id])
    for (const device of [dee, ben]) expect(await world.visit(device)).toEqual(['jam'])
    const { personOf } = await ben.people()
    for (const each of [oldId, id, writer])
      expect(personOf(each)).toMatchObject({ id, name: 'Dee', role: 'member' })
  }
)

test('a quick look after her claim lists her once, so that one removal puts her out', async () => {
  const { world, ben, dee, oldId, claim, listedAmong } = await withDeeRemoved()
  const id = await claim(dee)
  await world.settled(sendEarlyCard(dee.app.host, dee.group, 'the page of Dee'))
  dee.crash()
  await world.visit(ben)
  expect(await namesAt(ben)).toEqual(['Ada', 'Ben', 'Cy', 'Dee'])
  await world.settled(ben.person.remove(ben.group.id, id))
  expect(listedAmong(oldId, id)).toEqual([])
})
