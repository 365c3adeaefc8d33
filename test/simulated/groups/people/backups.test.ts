/** A backup that is restored in a group with people. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { flat, idOf } from './flat.ts'

const wish = { name: 'Gran', page: 'https://app.example' }
const rolesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name, role }) => `${name}: ${role}`).toSorted()

async function story() {
  const group = await flat()
  const { world, ada } = group
  return {
    ...group,
    /** Resolves to a function that restores Ada's present data on a device, as `restoreGroup` does. */
    async backUp() {
      const chunks: Uint8Array<ArrayBuffer>[] = []
      const save = async (peer: Peer) => {
        for await (const chunk of peer.export()) chunks.push(chunk)
      }
      await world.settled(save(await world.arrive(ada)))
      async function* saved() {
        yield* chunks
      }
      return async (device: PersonDevice) => {
        const peer = await world.arrive(device)
        await world.settled(peer.import(saved(), { stale: 'merge' }))
        await world.cluster.run(1000)
      }
    }
  }
}

test('a backup from before an invitation is restored after it, and takes edits', async () => {
  const { world, relay, invite, ada, backUp } = await story()
  await world.visit(ada, 'Rome')
  const restore = await backUp()
  await world.settled(ada.person.invite(ada.group.id, { ...wish, role: 'owner' }))
  await world.closeAll(1000)
  relay.restart(new Map())
  const phone = await world.join('Dee', invite)
  await restore(phone)
  expect(await world.visit(phone, 'Pisa')).toEqual(['Pisa', 'Rome'])
  expect(await world.visit(ada)).toEqual(['Pisa', 'Rome'])
})

test('a restore at an emptied relay makes no guest the owner, and demotes no owner', async () => {
  const { world, relay, ada, ben, backUp } = await story()
  await world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
  await world.visit(ben)
  const restore = await backUp()
  await world.closeAll(1000)
  relay.restart(new Map())
  const phone = await world.join('Dee', ada.group.invite)
  await restore(phone)
  // No relay has the roster yet, so the new phone cannot know of any owner.
  expect((await phone.people()).members.filter(({ isOwner }) => isOwner)).toEqual([])
  await world.closeAll(1000)
  for (const device of [ben, phone, ada]) {
    await world.visit(device)
    expect(await rolesAt(device)).toEqual(['Ada: owner', 'Ben: owner', 'Cy: member', 'Dee: member'])
  }
})
