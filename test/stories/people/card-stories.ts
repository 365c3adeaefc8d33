/** The stories of a run with roles (`roles-run.ts`) in which cards are deleted and people leave. */
import { currentEntries } from '../../../src/groups/people/cards/directory.ts'
import { visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import type { Person } from './roles-model.ts'
import { idOf, type RolesStage } from './roles-stage.ts'

/**
 * Dee joins by the link, and Ada sees her. Ben, a member, then deletes or overwrites her card.
 * Any owner's next link must still reach everybody.
 */
export async function spoilCards(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const seer = stage.pick(model.owners)
  const seersDevice = await stage.openAppOf(seer)
  // A link of an earlier release gets no amendment, so only the seer's device would know of Dee.
  if (stage.isFromEarlierRelease) await replaceLink(stage, seer, seersDevice)
  await stage.visit(seer, seersDevice)
  const name = stage.newName()
  const device = await world.join(name, seersDevice.group.invite)
  model.admit({ name, ids: [idOf(device)], devices: [device] }, 'member')
  await stage.visit(seer, seersDevice)
  const page = await world.newPlainPage().open(seersDevice.group.invite)
  await world.settled(page.refillMailbox())
  const text = stage.pick([undefined, 'junk'])
  // The cards of the others stay, because they alone name the writers of some items.
  for (const { key, itemText } of await world.settled(currentEntries(page, seersDevice.group)))
    if (itemText?.includes(idOf(device).slice(0, 8)))
      await world.settled(page.update(key, () => text, { until: 'saved here' }))
  await world.cluster.run(visitMs)
  await world.closeAll(1000)
  stage.record('lost her card', { name })
  const owner = stage.pick(model.owners)
  await replaceLink(stage, owner, await stage.openAppOf(owner))
}

async function replaceLink(stage: RolesStage, owner: Person, device: PersonDevice): Promise<void> {
  await stage.world.settled(device.person.replaceLink(device.group.id))
  await stage.arrive(owner, device)
  await stage.checkAndAdoptRoles(device, [stage.model.roles])
  await stage.world.closeAll(1000)
}

/**
 * Somebody who is not the last owner forgets the group on each of her devices, some of them offline.
 * Nobody can then hand the group to her, and she is no longer listed.
 */
export async function leave(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owner = stage.pick(model.owners)
  const others = model.people.filter(person => person !== owner)
  if (others.length === 0) return
  const leaver = stage.pick(others)
  const ownerDevice = await stage.openAppOf(owner)
  await stage.visit(owner, ownerDevice)
  for (const device of leaver.devices) await stage.visit(leaver, device)
  await stage.visit(owner, ownerDevice)
  for (const device of leaver.devices) {
    if (stage.oneIn(3)) await world.offline(device)
    await world.settled(device.forget(true))
    await world.closeAll(1000)
    await world.settled(device.person.sendFarewells())
  }
  // Her devices have nothing left to check, or to hand in.
  leaver.devices = []
  for (const item of model.items)
    if (item.author === leaver && item.fate !== 'arrives' && item.fate !== 'is deleted')
      item.fate =
        item.fate === 'is only listed' || item.fate === 'is lost' ? 'is lost' : 'may be lost'
  stage.record('left', leaver)
  const handover = ownerDevice.person.handOver(ownerDevice.group.id, leaver.ids[0])
  await stage.expectRefusal(handover, 'ERR_NOT_FOUND', `a handover to ${leaver.name}, who has left`)
  await world.closeAll(1000)
  await stage.visit(owner, ownerDevice)
  await stage.arrive(owner, ownerDevice)
  const roles = new Map([...model.roles].filter(([person]) => person !== leaver))
  // She has deleted her link, which stays in use, so it does not count as leaked.
  model.adopt(roles)
  await stage.checkAndAdoptRoles(ownerDevice, [roles])
  model.removed = model.removed.filter(person => person !== leaver)
}
