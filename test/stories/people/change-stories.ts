/**
 * The stories of a run with roles (`roles-run.ts`) in which owners change roles and remove people.
 * The comments call the owner Ada. `roles-stage.ts` explains the steps, and the words link and roster.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { editCalls } from '../../../src/groups/people/edits/edit-calls.ts'
import { movedBack } from '../../../src/groups/people/records/set-aside.ts'
import { dayMs } from '../visits/visit-profile.ts'
import type { PersonDevice } from './person-device.ts'
import {
  rolesAfter,
  canWrite,
  type Change,
  type Item,
  type Person,
  type Roles
} from './roles-model.ts'
import { idOf, isRemoved, type RolesStage } from './roles-stage.ts'
import { visitAndEdit } from './visit-stories.ts'

/** What a change can make of somebody. `undefined` removes her. Owners are drawn twice as often. */
const newRoles = ['owner', 'owner', 'member', 'viewer', undefined] as const

/**
 * Draws a change that the owner `by` may make now, or returns `undefined` if there is none. The
 * only change that she makes to herself is to step down to a member.
 */
export function drawChange(
  stage: RolesStage,
  by: Person,
  isWanted: (change: Change) => boolean = () => true
): Change | undefined {
  const { roles, people } = stage.model
  const changes = people
    .flatMap(target => newRoles.map((role): Change => ({ by, target, role })))
    .filter(
      ({ target, role }) => role !== roles.get(target) && (target !== by || role === 'member')
    )
    .filter(change => rolesAfter(roles, change) !== undefined && isWanted(change))
  return changes.length === 0 ? undefined : stage.pick(changes)
}

function startChange(
  stage: RolesStage,
  device: PersonDevice,
  { by, target, role }: Change
): Promise<void> {
  const { person, group } = device
  const [id] = target.ids
  stage.record(role === undefined ? 'removes' : `gives the role ${role}`, by, target.name)
  return role === undefined ? person.remove(group.id, id) : person.setRole(group.id, id, role)
}

/**
 * Opens the app of the owner who makes a change. If the change is about a guest whom no owner has
 * seen yet, she first syncs, because she can only choose somebody who is on her list.
 */
async function deviceFor(stage: RolesStage, { by, target }: Change): Promise<PersonDevice> {
  const device = await stage.openAppOf(by)
  if (stage.model.unseenGuests.has(target)) await stage.arrive(by, device)
  return device
}

/**
 * Makes one change, and checks the roles afterwards. If the page crashes in the call, the owner
 * opens it again, and the change must then be either complete or undone. Resolves to her device.
 */
export async function makeChange(stage: RolesStage, change: Change): Promise<PersonDevice> {
  const { model, world } = stage
  const device = await deviceFor(stage, change)
  const changed = rolesAfter(model.roles, change) as Roles
  const isDone = await stage.finishOrCrash(
    startChange(stage, device, change),
    'a change',
    change.by
  )
  if (!isDone) await world.visit(device)
  await stage.checkAndAdoptRoles(device, isDone ? [changed] : [changed, model.roles])
  // An owner who has stepped down can no longer renew the invitations for the new link.
  stage.mayOfferOldLink = model.roles.get(change.by) !== 'owner'
  return device
}

export async function changeRole(stage: RolesStage): Promise<void> {
  const change = drawChange(stage, stage.pick(stage.model.owners))
  if (change !== undefined) await makeChange(stage, change)
}

/**
 * Ben edits offline. Ada then removes him, or makes him a viewer. His edit must reach nobody, and
 * his device must list it as unsent. The same holds for what he edits afterwards.
 */
export async function stopWriter(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const endsWriting = ({ target, role }: Change): boolean =>
    canWrite(model.roles.get(target)) && !canWrite(role)
  const change = drawChange(stage, stage.pick(model.owners), endsWriting)
  if (change === undefined) return
  const { target } = change
  const device = stage.pick(target.devices)
  const unsent = await stage.editOffline(target, device)
  await makeChange(stage, change)
  // A crash may have come before the change took effect.
  if (canWrite(model.roles.get(target))) return
  if (unsent !== undefined) unsent.fate = 'is only listed'
  stage.record('lost the right to write with an unsent edit', target)
  await world.closeAll(1000)
  if (stage.oneIn(2)) await stage.visit(target, device)
  if (stage.oneIn(2)) await stage.editOffline(target, stage.pick(target.devices), 'is only listed')
}

/**
 * Ben exports his unsent edits as a file, and Ada accepts that file. If her page crashes, she
 * accepts it again. Each edit must then arrive, and only once.
 */
export async function handInEdits(stage: RolesStage): Promise<void> {
  const waiting = stage.model.items.filter(({ fate }) => fate === 'is only listed')
  if (waiting.length > 0) await handIn(stage, stage.pick(waiting))
}

async function handIn(stage: RolesStage, { author, device }: Item): Promise<void> {
  const { model, world } = stage
  await stage.arrive(author, device)
  const { edits, file } = await world.settled(
    editCalls(device.app.host).unsentEdits(device.group.id)
  )
  const owner = stage.pick(model.owners)
  const ownerDevice = await stage.openAppOf(owner)
  await stage.arrive(owner, ownerDevice)
  const accept = (): Promise<void> =>
    editCalls(ownerDevice.app.host).acceptEdits(ownerDevice.group.id, file)
  if (!(await stage.finishOrCrash(accept(), 'accepting edits', owner)))
    await world.settled(accept())
  for (const item of model.items)
    if (edits.some(({ text }) => text === item.text))
      Object.assign(item, { fate: 'arrives', isInMailbox: true, isAccepted: true })
  await stage.arrive(owner, ownerDevice)
  stage.record('accepted unsent edits', owner)
}

/**
 * A deleted item must not come back with a person who returns:
 *
 * 1. Ben adds an item offline, and Ada removes him.
 * 2. Ada accepts his unsent item, and then deletes it.
 * 3. Up to 40 days later, Ben gets the group's current link. His storage still has the item.
 */
export async function returnByLink(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owner = stage.pick(model.owners)
  const isRemoval = ({ target, role }: Change): boolean =>
    role === undefined && model.roles.get(target) === 'member' && target.devices.length === 1
  const change = drawChange(stage, owner, isRemoval)
  if (change === undefined) return
  const { target } = change
  const device = stage.pick(target.devices)
  await stage.visit(target, device)
  const item = await stage.editOffline(target, device)
  const ownerDevice = await makeChange(stage, change)
  if (item === undefined || model.roles.has(target)) return
  await world.closeAll(1000)
  await handIn(stage, item)
  const peer = await stage.arrive(owner, ownerDevice)
  await world.settled(peer.update(['items', item.text], () => undefined))
  item.fate = 'is deleted'
  await stage.visit(owner, ownerDevice)
  await world.closeAll(stage.pick([1000, 40 * dayMs]))
  device.records.groups = [movedBack(device.group, ownerDevice.group.invite)]
  await world.visit(device)
  target.ids = [idOf(device)]
  model.admit(target, 'member')
  await stage.visit(owner, ownerDevice)
  stage.record("came back by the group's link", target)
}

/**
 * Resolves to two different owners. If the group has only one, she first makes somebody else an
 * owner.
 */
export async function twoOwners(stage: RolesStage): Promise<readonly [Person, Person]> {
  const { model } = stage
  const one = stage.pick(model.owners)
  while (model.owners.length < 2) {
    await makeChange(stage, drawChange(stage, one, ({ role }) => role === 'owner') as Change)
    await stage.world.closeAll(1000)
  }
  return [one, stage.pick(model.owners.filter(owner => owner !== one))]
}

/** One of two changes that race. */
interface RacingCall {
  readonly change: Change
  readonly device: PersonDevice
  /** Stays unset if the caller cannot know: her page crashed, or the error was `indeterminate`. */
  ending?: 'done' | 'refused'
}

/**
 * Ada and Ben are owners, and each makes a change at the same time. In a third of the cases they act
 * against each other, so Ada may remove Ben while he makes her a viewer. The result must be
 * serializable: see `rolesAllowedAfter`.
 */
export async function actAtOnce(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const [one, other] = await twoOwners(stage)
  const areOpposed = stage.oneIn(3)
  const prepare = async (by: Person, rival: Person): Promise<RacingCall> => {
    const change = drawChange(stage, by, ({ target }) => !areOpposed || target === rival) as Change
    return { change, device: await deviceFor(stage, change) }
  }
  const calls = [await prepare(one, other), await prepare(other, one)]
  await stage.finishOrCrash(Promise.all(calls.map(call => race(stage, call))), 'a race', one)
  await world.closeAll(1000)
  const allowed = rolesAllowedAfter(model.roles, calls)
  for (const { device } of calls) await world.visit(device)
  const survivor = calls.findLast(({ device }) => !isRemoved(device))
  if (survivor === undefined) return stage.fail('VANISHED: two owners have removed each other')
  await stage.checkAndAdoptRoles(survivor.device, allowed)
  stage.mayOfferOldLink = true
  stage.record('acted at once with another owner', one)
}

/** Makes the call after a random delay, and sets its `ending`. */
async function race(stage: RolesStage, call: RacingCall): Promise<void> {
  try {
    await stage.afterRandomDelay(() => startChange(stage, call.device, call.change))
    call.ending = 'done'
  } catch (error) {
    if (!isStoreError(error)) throw error
    if (error.outcome !== 'indeterminate') call.ending = 'refused'
    stage.record(`lost a race with ${error.code}`, call.change.by)
  }
}

/**
 * Returns the roles of each serial order that explains what the two callers were told. An order has
 * both calls, one of them, or none. It must have each call that succeeded, and no call that was refused.
 *
 * A refusal also needs a reason. Ben's call may be refused if Ada's has removed him, but not merely
 * because hers came first.
 */
function rolesAllowedAfter(before: Roles, calls: readonly RacingCall[]): readonly Roles[] {
  const done = calls.filter(({ ending }) => ending === 'done')
  const refused = calls.filter(({ ending }) => ending === 'refused')
  const orders = [calls, calls.toReversed(), ...calls.map(call => [call]), []]
  return orders
    .filter(order => done.every(call => order.includes(call)))
    .filter(order => !refused.some(call => order.includes(call)))
    .map(order =>
      order.reduce<Roles | undefined>(
        (roles, { change }) => roles && rolesAfter(roles, change),
        before
      )
    )
    .filter(roles => roles !== undefined)
    .filter(roles => refused.every(({ change }) => rolesAfter(roles, change) === undefined))
}

/**
 * Ada makes a change, and Ben, the *witness*, syncs and so learns of it. The relays are then
 * restored from a backup that lacks the change. Ben's next visit must repair them, so that those
 * who come later get the change too.
 */
export async function changeAndRestore(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const by = stage.pick(model.owners)
  const change = drawChange(stage, by)
  if (change === undefined) return
  // The owner first records the guests who have come. A restore that forgets a guest's claim is
  // another story, `claimAndRestore`.
  await stage.visit(by)
  const restore = stage.backUpRelays()
  const ownerDevice = await makeChange(stage, change)
  const witness = stage.pick(model.people)
  const device = stage.pick(witness.devices)
  await stage.visit(witness, device)
  await restore()
  stage.record('restored the relays', by)
  await stage.visit(witness, device)
  for (const person of [stage.pick(model.people), stage.pick(model.people)]) {
    await world.closeAll(1000)
    await visitAndEdit(stage, person)
  }
  // The restore may have lost edits of a removed person. Only this owner has them, and uploads them.
  await world.closeAll(1000)
  await stage.visit(by, ownerDevice)
}

/**
 * Ada removes Cy, or makes him a viewer. The relays are restored, and forget that. Ben, another
 * owner, then does the same to Dee. The roster now has two branches, and after both owners have
 * visited, both changes must hold.
 */
export async function forkRoster(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owners = await twoOwners(stage)
  const demotesNonOwner = ({ target, role }: Change): boolean =>
    model.roles.get(target) !== 'owner' && !canWrite(role)
  const first = drawChange(stage, owners[0], demotesNonOwner)
  const second = drawChange(
    stage,
    owners[1],
    each => demotesNonOwner(each) && each.target !== first?.target
  )
  if (first === undefined || second === undefined) return
  const [one, other] = [await stage.openAppOf(owners[0]), await stage.openAppOf(owners[1])]
  await stage.visit(owners[0], one)
  await stage.visit(owners[1], other)
  const restore = stage.backUpRelays()
  await world.settled(startChange(stage, one, first))
  await restore()
  await world.settled(startChange(stage, other, second))
  await world.closeAll(1000)
  for (const device of [one, other]) await world.visit(device)
  await stage.checkAndAdoptRoles(other, [
    rolesAfter(rolesAfter(model.roles, first) as Roles, second) as Roles
  ])
  stage.record('forked the roster', owners[1])
}
