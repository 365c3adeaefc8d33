/** Members put back the rosters that a relay has lost, while the owner stays away. */
import { expect, test } from 'vitest'
import { flat, idOf, isRemoved } from './flat.ts'

test.for(['emptied', 'restored'])('any member puts the roster back: %s relay', async loss => {
  const { world, relay, invite, ada, ben, cy, remove, modifiedPage } = await flat()
  const absent = await world.join('Dee', invite)
  await world.settled(ada.person.replaceLink(ada.group.id))
  const backup = relay.snapshot()
  await world.settled(ada.person.replaceLink(ada.group.id))
  await remove(cy)
  const newcomer = await world.join('Eli', ada.group.invite)
  await world.visit(ben)
  await world.closeAll(1000)
  relay.restart(loss === 'emptied' ? new Map() : backup)
  await world.visit(loss === 'emptied' ? newcomer : ben)
  await world.add(await modifiedPage(absent), 'forged')
  await world.visit(cy, 'late')
  expect(await world.visit(absent, 'secret')).toEqual(['secret'])
  expect(await world.visit(cy)).toEqual(['late'])
})

test.for([true, false])("a former owner's roster comes back (new owner came: %s)", async came => {
  const { world, relay, ada, ben, cy, remove } = await flat()
  const dee = await world.join('Dee', ada.group.invite)
  await remove(cy)
  await world.settled(ada.person.handOver(ada.group.id, idOf(dee)))
  if (came) await world.visit(dee)
  await world.visit(ben)
  await world.closeAll(1000)
  relay.restart(new Map())
  for (const device of [ben, cy]) await world.visit(device)
  expect(isRemoved(cy)).toBe(true)
})

test('a group goes on syncing at an emptied relay without its owner', async () => {
  const { world, relay, ada, ben, cy } = await flat()
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(ben)
  await world.closeAll(1000)
  relay.restart(new Map())
  await world.visit(ben, 'tea')
  expect(await world.visit(cy)).toEqual(['tea'])
})
