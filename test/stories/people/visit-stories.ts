/** The stories of a run with roles (`roles-run.ts`) in which somebody just opens the app and edits. */
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import type { Person } from './roles-model.ts'
import { isRemoved, type RolesStage } from './roles-stage.ts'

/** Somebody opens the app, and adds an item. If she is a viewer, that must be refused. */
export async function visitAndEdit(
  stage: RolesStage,
  person: Person = stage.pick(stage.model.people)
): Promise<void> {
  const device = stage.pick(person.devices)
  if (stage.model.roles.get(person) === 'viewer') await editAsViewer(stage, person, device)
  else await editAsWriter(stage, person, device)
}

async function editAsViewer(
  stage: RolesStage,
  person: Person,
  device: PersonDevice
): Promise<void> {
  const peer = await stage.arrive(person, device)
  const edit = peer.put(['items', 'forged'], null, 'of a viewer')
  await stage.expectRefusal(edit, 'ERR_READ_ONLY', `${person.name} writes as a viewer`)
  stage.record('read as a viewer', person)
}

/** Some relays may be away, an intruder may wait, and the page may close before the item is sent. */
async function editAsWriter(
  stage: RolesStage,
  person: Person,
  device: PersonDevice
): Promise<void> {
  const { world } = stage
  // Ben was a viewer or was removed, and may write again. His device must sync once to learn that.
  if (isReadOnly(device.group.invite) || isRemoved(device)) await stage.visit(person, device)
  const checkIntruder = await stage.startIntruder(device)
  for (const relay of world.relays.values()) relay.isAway = stage.oneIn(4)
  await stage.edit(person, device, await device.open())
  const staysMs = stage.pick([0, world.random.below(visitMs / 4), visitMs, visitMs])
  await world.cluster.run(staysMs)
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
