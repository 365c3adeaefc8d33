/** The stories in which somebody opens the app, of a run with roles (`roles-run.ts`). */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { reasonOf } from '../../../src/store/support/text.ts'
import { visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import type { Person } from './roles-model.ts'
import { isRemoved, type RolesStage } from './roles-stage.ts'

/** A writer edits, in a visit that may be short or offline. A viewer's edit is refused. */
export async function visitAndEdit(
  stage: RolesStage,
  person: Person = stage.pick(stage.model.people)
): Promise<void> {
  const { world, model } = stage
  const device = stage.pick(person.devices)
  if (stage.notUpdated.has(device)) return openOldPage(stage, person, device)
  if (model.roles.get(person) === 'viewer') {
    const edit = (await stage.arrive(person, device)).put(['items', 'forged'], null, 'of a viewer')
    await stage.expectRefusal(edit, 'ERR_READ_ONLY', `${person.name} writes as a viewer`)
    return stage.note('read as a viewer', person)
  }
  // A device learns only online that its person may write again.
  if (isReadOnly(device.group.invite) || isRemoved(device)) await stage.visit(person, device)
  const checkIntruder = await stage.ambush(device)
  for (const relay of world.relays.values()) relay.isAway = stage.oneIn(4)
  await stage.edit(person, device, await device.open())
  await world.cluster.run(stage.pick([0, world.random.below(visitMs / 4), visitMs, visitMs]))
  await checkIntruder()
  for (const relay of world.relays.values()) relay.isAway = false
  device.crash()
  if (stage.oneIn(2)) await stage.visit(person, device)
}

/** A page of release 0.9.0 is opened, by somebody who has not updated or from a browser's cache. */
export async function visitWithOldPage(stage: RolesStage): Promise<void> {
  const { people, roles } = stage.model
  const late = people.find(({ devices }) => devices.some(each => stage.notUpdated.has(each)))
  const person = late !== undefined && stage.oneIn(2) ? late : stage.pick(people)
  const device = stage.pick(person.devices)
  if (roles.get(person) !== 'viewer') await openOldPage(stage, person, device)
}

/** The page must save an edit, and must ask for an update if the group uses roles. */
async function openOldPage(stage: RolesStage, person: Person, device: PersonDevice): Promise<void> {
  const { world, oldRelease } = stage
  if (isReadOnly(device.group.invite)) return
  if (oldRelease === undefined) {
    await stage.editOffline(person, device)
    return stage.note('opened a modelled page of 0.9.0', person)
  }
  const isCached = !stage.notUpdated.has(device)
  const checkIntruder = await stage.ambush(device)
  device.release = oldRelease
  try {
    const peer = await world.arrive(device)
    if (stage.model.roles.get(person) !== 'viewer') await stage.edit(person, device, peer)
    await world.cluster.run(visitMs)
    const check = device.person.needsPeer(device.group.id).then(() => 'no problem', reasonOf)
    const told = await world.settled(check)
    if (stage.usesRoles && !/update/i.test(told))
      stage.fail(`OUTDATED: the page of 0.9.0 of ${person.name} asks for no update: ${told}`)
    stage.note(stage.usesRoles ? 'was asked to update 0.9.0' : 'synced with 0.9.0', person)
  } catch (error) {
    // Release 0.9.0 cannot find a storage that a newer release has kept under a new link.
    if (!isCached || !isStoreError(error) || error.code !== 'ERR_OPTIONS') throw error
    stage.note('could not open a newer storage with 0.9.0', person)
  }
  await checkIntruder()
  device.crash()
  if (isCached) stage.update(device)
}
