/**
 * The story of a run with roles (`roles-run.ts`) in which a lockout begins without a signal.
 * `lockout-stories.ts` says what a lockout is, and has its common steps.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { KnownGroup } from '../../../src/groups/people/records/host.ts'
import { membershipOf } from '../../../src/groups/people/records/membership.ts'
import { checkRoster } from '../../../src/groups/people/rosters/roster-sync.ts'
import {
  checkLockedOut,
  confirmAsOwner,
  linkRemaining,
  steal,
  thiefTriesAgain,
  type Theft
} from './lockout-stories.ts'
import { visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import type { RolesStage } from './roles-stage.ts'

/**
 * Ben has founded a diary on his phone just before the theft, so only his keyring knows of it. He
 * locks the phone out while no relay answers. Later he may call again, and crash in that call. One
 * visit of the run's group must then get the phone out of both groups.
 */
export async function lockOutOffline(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const theft = await steal(stage, stage.pick(model.people))
  const { person, rescuer } = theft
  const diary = await foundDiary(stage, theft.stolen[0])
  for (const relay of world.relays.values()) relay.isAway = true
  await world.settled(rescuer.person.lockOut()).then(
    () => stage.fail(`UNWANTED: the lockout of ${person.name} claims success without a signal`),
    (error: unknown) => {
      if (!isStoreError(error) || error.outcome !== 'indeterminate') throw error
    }
  )
  await world.closeAll(1000)
  if (stage.oneIn(2)) await stage.finishOrCrash(rescuer.person.lockOut(), 'a lockout', person)
  await world.visit(rescuer)
  stage.record('began a lockout offline', person)
  await checkDiary(stage, theft, diary)
  if (model.roles.get(person) !== 'owner') await confirmAsOwner(stage, theft, 1)
  await checkLockedOut(stage, theft)
  await linkRemaining(stage, theft)
  await thiefTriesAgain(stage, theft)
}

async function foundDiary({ world }: RolesStage, phone: PersonDevice): Promise<KnownGroup> {
  phone.add(world.newInvite(phone.group.invite.relays), 'owner')
  const diary = phone.records.groups.at(-1) as KnownGroup
  await world.add(await world.settled(phone.app.open(diary.id)), 'dear diary')
  await world.cluster.run(visitMs)
  await world.settled(phone.person.syncKeyring('always'))
  await world.closeAll(1000)
  return diary
}

/** The phone must be out of the diary. Both devices then forget it, since a run has one group. */
async function checkDiary(
  stage: RolesStage,
  { person, rescuer, stolen: [phone] }: Theft,
  diary: KnownGroup
): Promise<void> {
  const { world } = stage
  const { group } = await world.settled(checkRoster(phone.app.host, diary.id))
  if (membershipOf(group).link.isRemoved !== true)
    stage.fail(`UNWANTED: the thief of ${person.name} stays in a group that only the phone had`)
  for (const device of [phone, rescuer]) {
    for (const { id } of device.records.groups.slice(1))
      await world.settled(device.person.markForgotten(id))
    device.records.groups = [device.group]
    await world.settled(device.person.syncKeyring('always'))
  }
  await world.closeAll(1000)
}
