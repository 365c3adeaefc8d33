/** A person's devices share her groups. */
import { expect, test } from 'vitest'
import type { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { DevicePerson } from '../../../../src/groups/people/device-person.ts'
import { withSomeKey } from '../../../../src/groups/people/records/membership.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { changeInFormatOne } from '../../../stories/people/earlier-groups.ts'
import { flat, idOf, isRemoved, namesAt, relayUrl } from './flat.ts'

const labelsAt = ({ records }: PersonDevice) => records.groups.map(({ name }) => name).toSorted()

function label({ records }: PersonDevice, from: string, name: string): void {
  records.groups = records.groups.map(group => (group.name === from ? { ...group, name } : group))
}

async function sync(world: PeopleWorld, ...devices: readonly PersonDevice[]): Promise<void> {
  for (const { person } of devices) await world.settled(person.syncKeyring('always'))
}

test("a saved link gives a new phone the owner's group and her rights, after removals", async () => {
  const { world, ada, ben, cy, remove } = await flat()
  const saved = await world.settled(ada.person.deviceLink('https://app.example'))
  await world.visit(ben, 'tea')
  await remove(cy)
  await world.closeAll(1000)
  const phone = world.newDevice()
  const open = (link: string, answer = true) =>
    world.settled(
      phone.person.linkDevice(link, { confirm: ({ name }) => answer && name === 'Ada' })
    )
  await expect(open(saved.slice(0, -1))).rejects.toMatchObject({ code: 'ERR_INVITE' })
  expect([await open('https://app.example/#/lists'), await open(saved, false)]).toEqual([
    false,
    false
  ])
  expect(phone.records.person.keyrings).toEqual([])
  await open(`${saved}.`)
  await remove(ben, phone)
  expect(await world.visit(phone)).toEqual(['tea'])
  expect(await namesAt(phone)).toEqual(['Ada'])
})

test('two sets of devices are joined, and a relay that loses its disk takes nothing away', async () => {
  const { world, relay, ada } = await flat()
  const laptop = await world.join('', world.newInvite([relayUrl]), 'owner')
  label(ada, '', 'Flat')
  label(laptop, '', 'Rome')
  const [tablet, desktop] = [await world.link(ada), await world.link(laptop)]
  await world.link(ada, laptop)
  relay.restart(new Map())
  for (const [from, to] of [
    ['Flat', 'Home'],
    ['Home', 'Attic']
  ] as const) {
    label(tablet, from, to)
    await sync(world, tablet)
  }
  const all = [laptop, desktop, ada, tablet]
  await sync(world, ...all, ...all)
  for (const device of all) expect(labelsAt(device)).toEqual(['Attic', 'Rome'])
  const appends = relay.requests.get('append')
  await sync(world, ...all)
  expect(relay.requests.get('append')).toBe(appends)
})

test('two devices that have each joined a group become one person, also from different links', async () => {
  const { world, relay, invite, ada, ben, cy, remove } = await flat()
  const laptop = await world.join('', invite)
  relay.isAway = true
  await world.visit(laptop, 'milk')
  relay.isAway = false
  await remove(cy)
  await world.visit(ben)
  await world.link(ben, laptop)
  await world.settled(laptop.person.needsPeer(laptop.group.id))
  for (const device of [laptop, ben]) await world.visit(device)
  expect([laptop, ben].map(({ records }) => records.groups.length)).toEqual([1, 1])
  await world.closeAll(1000)
  expect(await world.visit(ada)).toEqual(['milk'])
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben'])
  await remove(ben)
  for (const device of [laptop, ben]) await world.visit(device)
  expect([laptop, ben].map(isRemoved)).toEqual([true, true])
})

test('the old secret with another roster gets no key from a linked device', async () => {
  const { world, invite, ben, cy } = await flat()
  const laptop = await world.join('', { ...invite, roster: idOf(cy) })
  await world.link(ben, laptop)
  await sync(world, ben)
  expect(ben.group.invite).toEqual(invite)
  expect(laptop.group.membership?.keys).toHaveLength(1)
})

test('a group that one device forgets keeps the unsent edit of another, and does not come back', async () => {
  const { world, relay, ada, ben, cy, remove } = await flat()
  const laptop = await world.link(ben)
  relay.isAway = true
  await world.visit(laptop, 'milk')
  relay.isAway = false
  await world.settled(ben.person.markForgotten(ben.group.id))
  ben.records.groups = []
  await remove(cy)
  await sync(world, ben)
  await world.visit(laptop)
  await sync(world, laptop, ben)
  await world.closeAll(1000)
  expect([ben.records.groups, await world.visit(ada)]).toEqual([[], ['milk']])
})

test('without news, a roster and a keyring take one request each', async () => {
  const { world, relay, ada, cy, remove } = await flat()
  await remove(cy)
  await world.link(ada)
  await world.visit(ada)
  await world.closeAll(60_000)
  relay.requests.clear()
  await sync(world, ada)
  expect(await world.settled(ada.person.needsPeer(ada.group.id))).toBe(false)
  expect([...relay.requests]).toEqual([['list', 2]])
})

test('a removal holds if the person has linked her devices since the owner saw her id', async () => {
  const { world, invite, ada, cy } = await flat()
  const laptop = await world.join('Cy', invite)
  const ids = [cy, laptop].map(idOf)
  await world.visit(await world.link(cy, laptop))
  const staleId = ids.find(id => id !== idOf(laptop)) ?? ''
  await world.settled(ada.person.remove(ada.group.id, staleId))
  await world.visit(ada, 'secret')
  expect(await world.visit(laptop)).toEqual([])
  expect(await namesAt(ada)).toEqual(['Ada', 'Ben'])
})

test('a member stays in the group while his two devices disagree about his id', async () => {
  const { world, invite, ada, ben, cy, remove } = await flat([relayUrl], 'without a roster')
  const devices = [world.newDevice(), world.newDevice()] as const
  for (const device of devices) {
    device.add(invite)
    device.records.groups = [withSomeKey(device.group, device.app.host.environment)]
  }
  // The phone prefers the id in the roster. The laptop finds no roster, and prefers the lower id.
  const [laptop, phone] = idOf(devices[0]) < idOf(devices[1]) ? devices : [devices[1], devices[0]]
  await world.settled(phone.person.setName('Dee'))
  await world.visit(phone)
  await world.settled(changeInFormatOne(ada, [ada, ben, cy, phone].map(idOf), idOf(cy)))
  await world.visit(phone)
  laptop.records.groups = [{ ...laptop.group, invite: phone.group.invite }]
  await world.link(phone, laptop)
  await sync(world, phone)
  for (const device of devices) await world.visit(device)
  expect(idOf(laptop)).not.toBe(idOf(phone))
  await remove(ada, cy)
  await world.visit(cy, 'tea')
  for (const device of devices) expect(await world.visit(device)).toEqual(['tea'])
  expect(await namesAt(cy)).toEqual(['Ben', 'Cy', 'Dee'])
})

test('a device link restores a group until the last device has forgotten it', async () => {
  const { world, ben } = await flat()
  async function forget(device: PersonDevice): Promise<void> {
    await world.settled(device.person.markForgotten(device.group.id))
    device.records.groups = []
    await sync(world, device)
  }
  const laptop = await world.link(ben)
  await forget(laptop)
  const phone = await world.link(laptop)
  expect([laptop, phone].map(({ records }) => records.groups.length)).toEqual([0, 1])
  for (const device of [ben, phone]) await forget(device)
  expect((await world.link(laptop)).records.groups).toEqual([])
})

test('a device link restores a group on the device that has forgotten it', async () => {
  const { world, ada, ben } = await flat()
  await world.visit(ada, 'tea')
  const laptop = await world.link(ben)
  await world.settled(laptop.person.markForgotten(laptop.group.id))
  laptop.records.groups = []
  await sync(world, laptop, ben, laptop)
  expect(laptop.records.groups).toEqual([])
  await world.link(ben, laptop)
  expect([await world.visit(laptop), idOf(laptop)]).toEqual([['tea'], idOf(ben)])
})

test.for(['owner', 'member'])(
  'the keyring follows the group of its %s to another relay, and a saved link still works',
  async role => {
    const { world, relay, ada, ben } = await flat()
    const device = role === 'owner' ? ada : ben
    const saved = await world.settled(device.person.deviceLink('https://app.example'))
    await world.settled(ada.person.moveToRelays(ada.group.id, 'https://next.example'))
    await world.visit(device, 'tea')
    await sync(world, device)
    const [phone, tablet] = [world.newDevice(), world.newDevice()]
    const openSaved = ({ person }: PersonDevice) =>
      world.settled(person.linkDevice(saved, { confirm: () => true }))
    await openSaved(phone)
    relay.isAway = true
    const laptop = await world.link(device)
    // The saved link names only the old relay, so this device learns of the new one from a group.
    tablet.add(world.newInvite(['https://next.example']))
    await openSaved(tablet)
    expect(tablet.records.groups).toHaveLength(2)
    for (const each of [phone, laptop]) expect(await world.visit(each)).toEqual(['tea'])
  }
)

test("a saved link outlasts a change of the app's relay, once a linked device has visited", async () => {
  const { world, relay, ada } = await flat()
  const saved = await world.settled(ada.person.deviceLink('https://app.example'))
  relay.isAway = true
  const updated = ({ app }: PersonDevice) =>
    new DevicePerson({ ...app.host, relays: ['https://next.example'] })
  await world.settled(updated(ada).syncKeyring('always'))
  const phone = world.newDevice()
  await world.settled(updated(phone).linkDevice(saved, { confirm: () => true }))
  expect(idOf(phone)).toBe(idOf(ada))
})

test.for(['first', 'skipped'])(
  'edits under an outdated invite move along: %s link',
  async which => {
    const { world, invite, ada, ben, cy, remove } = await flat()
    await remove(cy)
    const outdated = which === 'first' ? invite : ada.group.invite
    await world.settled(ada.person.handOver(ada.group.id, idOf(ben)))
    await world.settled(ben.person.replaceLink(ben.group.id))
    const laptop = await world.join('', outdated)
    await world.visit(laptop, 'milk')
    await (which === 'first' ? world.link(ben, laptop) : world.link(laptop, ben))
    await sync(world, laptop, ben)
    expect([laptop, ben].map(({ records }) => records.groups.length)).toEqual([1, 1])
    await world.visit(laptop)
    expect(await world.visit(ada)).toEqual(['milk'])
  }
)

test('an outdated secret with another roster brings no edit into the group', async () => {
  const { world, invite, ben, cy, remove } = await flat()
  await remove(cy)
  await world.visit(ben)
  const laptop = await world.join('', { ...invite, roster: idOf(cy) })
  await world.visit(laptop, 'forged')
  await world.visit(await world.link(ben, laptop))
  expect(laptop.group.membership?.keys).toHaveLength(1)
  expect(await world.visit(ben)).toEqual([])
})

test("a device link waits for its own relay, though a group's relay answers first", async () => {
  const { world, relay, ada } = await flat()
  const saved = await world.settled(ada.person.deviceLink('https://app.example'))
  const tablet = world.newDevice()
  tablet.add(world.newInvite(['https://other.example']))
  const { host } = tablet.app
  const onSlowLine = new DevicePerson({
    ...host,
    mailbox: (url, id) => {
      const remote = host.mailbox(url, id)
      const delayMs = url === relayUrl ? 5000 : 0
      return {
        ...remote,
        list: (...request) => pause(host.environment, delayMs).then(() => remote.list(...request))
      }
    }
  })
  const link = () => world.settled(onSlowLine.linkDevice(saved, { confirm: () => true }))
  relay.isAway = true
  await expect(link()).rejects.toMatchObject({ code: 'ERR_MAILBOX' })
  relay.isAway = false
  await link()
  expect(tablet.records.groups).toHaveLength(2)
})
