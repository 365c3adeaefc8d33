/** The stories in which somebody opens the app, of a run with roles (`roles-run.ts`). */
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { visitMs } from './people-world.ts'
import type { Person } from './roles-model.ts'
import { isRemoved, type RolesStage } from './roles-stage.ts'

/** A writer edits, in a visit that may be short or offline. A viewer's edit is refused. */
export async function visitAndEdit(
  stage: RolesStage,
  person: Person = stage.pick(stage.model.people)
): Promise<void> {
  const { world, model } = stage
  const device = stage.pick(person.devices)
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

/** A writer edits while no relay answers, and closes the app before the edit is sent. */
export async function visitOffline(stage: RolesStage): Promise<void> {
  const person = stage.pick(stage.model.people)
  if (stage.model.roles.get(person) !== 'viewer')
    await stage.editOffline(person, stage.pick(person.devices))
}
