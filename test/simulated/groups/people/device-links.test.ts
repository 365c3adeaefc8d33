/** A device link that cannot bring its person's groups says why, and links nothing. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { DevicePerson } from '../../../../src/groups/people/device-person.ts'
import { flat, idOf, relayUrl } from './flat.ts'

const page = 'https://app.example'
const otherUrl = 'https://other.example'

async function saving(role: 'owner' | 'member', relays?: string[]) {
  const all = await flat(relays)
  const { world, ada, ben } = all
  const phone = role === 'owner' ? ada : ben
  const saved = await world.settled(phone.person.deviceLink(page))
  const open = ({ person }: Pick<PersonDevice, 'person'>, link = saved, force = false) =>
    world.settled(person.linkDevice(link, { confirm: () => true, force }))
  return { ...all, phone, open, fresh: world.newDevice() }
}

const failure = (code: string, deviceLink: string, words: string) => ({
  code,
  details: { deviceLink },
  message: expect.stringContaining(words) as unknown
})

test.each(['owner', 'member'] as const)(
  'the link of the %s is revoked from the start of her lockout, and her new link is not',
  async role => {
    const { world, phone, open, fresh } = await saving(role)
    const [tablet, laptop] = [await world.link(phone), await world.link(phone)]
    await world.settled(tablet.person.lockOut())
    fresh.add(world.newInvite([relayUrl]), 'owner')
    const before = { ...fresh.records }
    for (const device of [fresh, laptop])
      await expect(open(device)).rejects.toMatchObject(failure('ERR_INVITE', 'revoked', 'lockout'))
    await expect(open(fresh)).rejects.toMatchObject({ details: { needsForce: role === 'member' } })
    expect(fresh.records).toEqual(before)
    expect(await open(fresh, await world.settled(tablet.person.deviceLink(page)))).toBe(true)
  }
)

test("a thief's own request keeps nobody from her saved link, or from her new one", async () => {
  const { world, phone, open, fresh } = await saving('member')
  await world.settled(phone.person.lockOut())
  await expect(open(fresh)).rejects.toMatchObject({ details: { needsForce: true } })
  await open(fresh, undefined, true)
  expect(await world.settled(fresh.person.lockOut())).toEqual({ unlockable: [] })
  const link = await world.settled(fresh.person.deviceLink(page))
  expect(await open(world.newDevice(), link)).toBe(true)
})

test('a link names its relay if that is gone, and an emptied one until a device has refilled it', async () => {
  const { world, relay, phone, open, fresh } = await saving('owner')
  relay.isAway = true
  await expect(open(fresh)).rejects.toMatchObject(failure('ERR_MAILBOX', 'unreachable', relayUrl))
  relay.isAway = false
  relay.restart(new Map())
  await expect(open(fresh)).rejects.toMatchObject(failure('ERR_NOT_FOUND', 'missing', relayUrl))
  await world.visit(phone)
  await open(fresh)
  expect(idOf(fresh)).toBe(idOf(phone))
})

test('a link says that the app has changed its relay since any linked device has visited', async () => {
  const { open, fresh } = await saving('owner')
  const person = new DevicePerson({ ...fresh.app.host, relays: [otherUrl] })
  await expect(open({ person })).rejects.toMatchObject(
    failure('ERR_NOT_FOUND', 'moved', 'another relay')
  )
})

test('a link outlasts an emptied relay while its other relay is slow, and waits for one that is away', async () => {
  const { world, relay, phone, open, fresh } = await saving('owner', [relayUrl, otherUrl])
  relay.restart(new Map())
  const other = world.relayAt(otherUrl)
  other.isAway = true
  await expect(open(fresh)).rejects.toMatchObject(failure('ERR_MAILBOX', 'unreachable', otherUrl))
  other.isAway = false
  other.delayMs = 1500
  await open(fresh)
  expect(idOf(fresh)).toBe(idOf(phone))
})
