/** An edit that only the device of a removed person or a new viewer still has is kept, and listed. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import { flat, idOf } from './flat.ts'

const hourMs = 3_600_000

async function story() {
  const group = await flat()
  const { world, ada, cy } = group
  await world.visit(ada)
  const unsent = () => world.settled(editCalls(cy.app.host).unsentEdits(cy.group.id))
  return {
    ...group,
    unsent,
    listed: async () => (await unsent()).edits.map(({ item, isOwn }) => [item, isOwn]),
    demote: () => world.settled(ada.person.setRole(ada.group.id, idOf(cy), 'viewer')),
    /** The writer adds an item, and Cy looks at it an hour later. */
    async seenByCy(writer: PersonDevice, item: string) {
      await world.visit(writer, item)
      await world.closeAll(hourMs)
      for (let visits = 0; visits < 2; visits++) await world.visit(cy)
    }
  }
}

test.for([
  ['demoted', 'emptied'],
  ['demoted', 'restored'],
  ['removed', 'emptied'],
  ['removed', 'restored']
] as const)('a %s person lists the edit that the %s relay has lost', async ([change, loss]) => {
  const { world, relay, ada, cy, remove, demote, seenByCy, listed } = await story()
  await seenByCy(cy, 'Rome')
  await world.visit(ada)
  const disk = loss === 'emptied' ? new Map() : relay.snapshot()
  await seenByCy(cy, 'Pisa')
  relay.restart(disk)
  await (change === 'removed' ? remove(cy) : demote())
  expect(await world.visit(ada)).toEqual(['Rome'])
  await world.visit(cy)
  expect(await listed()).toEqual([['Pisa', true]])
})

test("a new viewer keeps a friend's edit that only her device has, for an owner to accept", async () => {
  const { world, relay, ada, ben, cy, demote, seenByCy, listed, unsent } = await story()
  await seenByCy(ben, 'Pisa')
  relay.restart(new Map())
  await demote()
  await world.visit(cy)
  expect(await listed()).toEqual([['Pisa', false]])
  const text = await (await unsent()).file.text()
  const file = Object.assign(new Blob([text]), { text: async () => text })
  await world.settled(editCalls(ada.app.host).acceptEdits(ada.group.id, file))
  await world.closeAll(1000)
  expect(await world.visit(cy)).toEqual(['Pisa'])
  expect(await listed()).toEqual([])
})

test('a new viewer lists nothing that the group has changed or deleted while she was away', async () => {
  const { world, ada, ben, cy, demote, seenByCy, listed } = await story()
  for (const item of ['changed', 'deleted', 'kept']) await seenByCy(ben, item)
  const peer = await world.arrive(ada)
  await world.settled(peer.update(['items', 'changed'], () => 'new'))
  await world.settled(peer.update(['items', 'deleted'], () => undefined))
  await world.visit(ada)
  // The delete's tombstone is garbage-collected meanwhile.
  await world.closeAll(40 * 24 * hourMs)
  for (const device of [ada, ben, ada]) await world.visit(device)
  await demote()
  expect(await world.visit(cy)).toEqual(['new', 'kept'])
  expect(await listed()).toEqual([])
})

test('a removed person who has missed later changes lists nothing that has arrived', async () => {
  const { world, ada, ben, cy, remove, seenByCy, listed } = await story()
  await seenByCy(ben, 'Rome')
  await world.visit(cy, 'Pisa')
  await remove(cy)
  await world.settled(ada.person.replaceLink(ada.group.id))
  await world.visit(cy)
  expect(await listed()).toEqual([])
})
