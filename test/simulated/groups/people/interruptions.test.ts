/** A removal holds, and loses no edit, when a socket, a timer or a move is interrupted. */
import { expect, test } from 'vitest'
import { visitMs } from '../../../stories/people/people-world.ts'
import { gateMs } from '../../../../src/groups/people/rosters/roster-gate.ts'
import { flat, idOf, isRemoved } from './flat.ts'

type Flat = Awaited<ReturnType<typeof flat>>

const socketFaults: Record<string, (group: Flat) => void> = {
  'is half-open': ({ relay }) => relay.breakSockets('dead'),
  'gets no events': ({ relay }) => relay.breakSockets('held'),
  'is closed by a deploy': ({ relay }) => relay.restart(),
  'stays with a replaced process': ({ relay }) => relay.supersede()
}

test.each(Object.entries(socketFaults))(
  'an idle page whose socket %s follows a removal within its lease',
  async (_name, strike) => {
    const group = await flat()
    const { world, ada, ben, cy, remove, modifiedPage } = group
    const modified = await modifiedPage()
    await world.add(await world.arrive(ben), 'tea')
    await world.cluster.run(gateMs.lease)
    strike(group)
    await remove(cy)
    await world.cluster.run(gateMs.lease)
    expect(ben.group.invite).toEqual(ada.group.invite)
    await world.visit(ben, 'secret')
    expect(await world.itemsOf(modified)).toEqual(['tea'])
    expect(await world.visit(ada)).toEqual(['secret', 'tea'])
  }
)

test.each([0, 60_000])(
  'a page with a dead socket and timers that are %i ms late leaks no edit',
  async lateMs => {
    const { world, relay, ada, ben, cy, remove, modifiedPage } = await flat()
    const modified = await modifiedPage()
    const peer = await world.arrive(ben)
    await world.cluster.run(gateMs.lease)
    ben.isAsleep = true
    relay.breakSockets('dead')
    await remove(cy)
    await world.cluster.run(gateMs.lease + 1000)
    await world.add(peer, 'secret')
    await world.cluster.run(lateMs)
    ben.isAsleep = false
    await world.cluster.run(3 * visitMs)
    expect(await world.itemsOf(modified)).toEqual([])
    await world.visit(ben)
    expect(await world.visit(ada)).toEqual(['secret'])
  }
)

test('a hidden page whose timers fire once a minute delivers its edits and follows a removal', async () => {
  const { world, ada, ben, cy, remove } = await flat()
  const minuteMs = 60_000
  const peer = await world.arrive(ben)
  ben.timerGrainMs = minuteMs
  await world.cluster.run(5 * minuteMs)
  const items = ['jam', 'milk', 'rice', 'tea']
  for (const item of items) {
    await world.cluster.run(gateMs.lease)
    await world.add(peer, item)
    await world.cluster.run(visitMs)
    expect(await world.visit(ada)).toContain(item)
  }
  await remove(cy)
  await world.cluster.run(minuteMs + visitMs)
  expect(ben.group.invite).toEqual(ada.group.invite)
})

test('a move that crashes again and again, and then has no relay, keeps an offline edit', async () => {
  const { world, relay, ada, ben, cy, remove } = await flat()
  relay.isAway = true
  await world.visit(ben, 'milk')
  relay.isAway = false
  await remove(cy)
  ada.crash()
  for (let ms = 5; ms < 600; ms += 9) {
    const { app, group } = ben
    const reopen = (): void => void app.open(group.id).catch(() => undefined)
    for (let step = 0; step < ms; step += 5) {
      reopen()
      await world.cluster.run(5)
    }
    ben.crash()
    if (ben.group.invite.cluster === ada.group.invite.cluster) relay.isAway = true
  }
  expect(relay.isAway).toBe(true)
  expect(await world.visit(ben, 'jam')).toEqual(['jam', 'milk'])
  relay.isAway = false
  await world.visit(ben)
  expect(await world.visit(ada)).toEqual(['jam', 'milk'])
})

test.each([100, 150, 200, 300, 400])(
  'a removal that crashes after %i ms holds wholly or not at all',
  async ms => {
    const { world, invite, ada, ben, cy } = await flat()
    await world.visit(cy, 'rent')
    ada.person.remove(ada.group.id, idOf(cy)).catch(() => undefined)
    await world.cluster.run(ms)
    await world.closeAll(1000)
    await world.visit(ben, 'tea')
    expect(await world.visit(ada)).toEqual(['rent', 'tea'])
    const hasMoved = ada.group.invite.cluster !== invite.cluster
    const items = await world.visit(cy)
    expect(isRemoved(cy)).toBe(hasMoved)
    expect(items).toEqual(hasMoved ? ['rent'] : ['rent', 'tea'])
  }
)

test('a member who has not seen a newcomer come and go gives her nothing, also on her linked phone', async () => {
  const { world, invite, ada, ben, remove } = await flat()
  await world.visit(ben, 'tea')
  const dee = await world.join('Dee', invite)
  const phone = await world.link(dee)
  await world.visit(phone)
  await remove(dee)
  await world.visit(ben, 'secret')
  for (const device of [dee, phone]) expect(await world.visit(device)).toEqual(['tea'])
  expect(await world.visit(await world.link(ben))).toEqual(['secret', 'tea'])
  expect(await world.visit(ada)).toEqual(['secret', 'tea'])
})

test("two removals at once from the owner's two devices both hold", async () => {
  const { world, invite, ada, ben, cy } = await flat()
  const dee = await world.join('Dee', invite)
  const phone = await world.link(ada)
  await world.visit(phone, 'tea')
  await world.settled(
    Promise.all([
      ada.person.remove(ada.group.id, idOf(cy)),
      phone.person.remove(phone.group.id, idOf(dee))
    ])
  )
  await world.visit(ben, 'secret')
  for (const device of [cy, dee]) expect(await world.visit(device)).not.toContain('secret')
  for (const device of [ada, phone]) expect(await world.visit(device)).toEqual(['secret', 'tea'])
})
