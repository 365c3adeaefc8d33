/** The stories in which owners change roles and remove people, of a run with roles (`roles-run.ts`). */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { editCalls } from '../../../src/groups/people/edits/edit-calls.ts'
import { movedTo } from '../../../src/groups/people/records/membership.ts'
import { dayMs } from '../visits/visit-profile.ts'
import type { PersonDevice } from './person-device.ts'
import { after, canWrite, type Change, type Item, type Person, type Roles } from './roles-model.ts'
import { idOf, isRemoved, type RolesStage } from './roles-stage.ts'
import { visitAndEdit } from './visit-stories.ts'

const results = ['owner', 'owner', 'member', 'viewer', undefined] as const

/** Draws a change that an owner may make now. */
function drawChange(
  stage: RolesStage,
  by: Person,
  isWanted: (change: Change) => boolean = () => true
): Change | undefined {
  const { roles, people } = stage.model
  const changes = people
    .flatMap(target => results.map((role): Change => ({ by, target, role })))
    .filter(
      ({ target, role }) => role !== roles.get(target) && (target !== by || role === 'member')
    )
    .filter(change => after(roles, change) !== undefined && isWanted(change))
  return changes.length === 0 ? undefined : stage.pick(changes)
}

function call(
  stage: RolesStage,
  device: PersonDevice,
  { by, target, role }: Change
): Promise<void> {
  const [{ person, group }, [id]] = [device, target.ids]
  stage.note(role === undefined ? 'removes' : `gives the role ${role}`, by, target.name)
  return role === undefined ? person.remove(group.id, id) : person.setRole(group.id, id, role)
}

/** Returns the device for a change. An owner can only choose a guest whom she has seen arrive. */
async function deviceFor(stage: RolesStage, { by, target }: Change): Promise<PersonDevice> {
  const device = await stage.deviceOf(by)
  if (stage.model.unseenGuests.has(target)) await stage.arrive(by, device)
  return device
}

/** Makes one change, which may crash. Resolves to the owner's device. */
export async function makeChange(stage: RolesStage, change: Change): Promise<PersonDevice> {
  const { model, world } = stage
  const device = await deviceFor(stage, change)
  const changed = after(model.roles, change) as Roles
  const isDone = await stage.survives(call(stage, device, change), 'a change', change.by)
  if (!isDone) await world.visit(device)
  await stage.learn(device, isDone ? [changed] : [changed, model.roles])
  stage.mayOfferOldLink = model.roles.get(change.by) !== 'owner'
  return device
}

export async function changeRole(stage: RolesStage): Promise<void> {
  const change = drawChange(stage, stage.pick(stage.model.owners))
  if (change !== undefined) await makeChange(stage, change)
}

/** Somebody with an unsent edit is removed or becomes a viewer, and may go on editing her copy. */
export async function stopWriter(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const isStop = ({ target, role }: Change): boolean =>
    canWrite(model.roles.get(target)) && !canWrite(role)
  const change = drawChange(stage, stage.pick(model.owners), isStop)
  if (change === undefined) return
  const { target } = change
  const device = stage.pick(target.devices)
  const unsent = await stage.editOffline(target, device)
  await makeChange(stage, change)
  if (canWrite(model.roles.get(target))) return
  if (unsent !== undefined) unsent.fate = 'is only listed'
  stage.note('lost the right to write with an unsent edit', target)
  await world.closeAll(1000)
  if (stage.oneIn(2)) await stage.visit(target, device)
  if (stage.oneIn(2)) await stage.editOffline(target, stage.pick(target.devices), 'is only listed')
}

/** Somebody hands her unsent edits to an owner, who accepts them, again after a crash. */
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
  const ownerDevice = await stage.deviceOf(owner)
  await stage.arrive(owner, ownerDevice)
  const accept = (): Promise<void> =>
    editCalls(ownerDevice.app.host).acceptEdits(ownerDevice.group.id, file)
  if (!(await stage.survives(accept(), 'accepting edits', owner))) await world.settled(accept())
  for (const item of model.items)
    if (edits.some(({ text }) => text === item.text))
      Object.assign(item, { fate: 'arrives', isInMailbox: true, isAccepted: true })
  await stage.arrive(owner, ownerDevice)
  stage.note('accepted unsent edits', owner)
}

/**
 * An owner accepts a removed person's edit, which is then deleted. She returns by the group's own
 * link, and so brings along the storage that still has the edit.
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
  device.records.groups = [movedTo(device.group, ownerDevice.group.invite)]
  await world.visit(device)
  target.ids = [idOf(device)]
  model.admit(target, 'member')
  await stage.visit(owner, ownerDevice)
  stage.note("came back by the group's link", target)
}

/** Resolves to two different owners. If the group has one owner, she first makes another. */
export async function twoOwners(stage: RolesStage): Promise<readonly [Person, Person]> {
  const { model } = stage
  const one = stage.pick(model.owners)
  while (model.owners.length < 2) {
    await makeChange(stage, drawChange(stage, one, ({ role }) => role === 'owner') as Change)
    await stage.world.closeAll(1000)
  }
  return [one, stage.pick(model.owners.filter(owner => owner !== one))]
}

/**
 * Two owners act at once, often against each other. The result must be that of some order of the
 * calls, and must include each call that has succeeded.
 */
export async function actAtOnce(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const [one, other] = await twoOwners(stage)
  const isDuel = stage.oneIn(3)
  const calls: { change: Change; device: PersonDevice; ending?: 'done' | 'refused' }[] = []
  for (const [by, rival] of [
    [one, other],
    [other, one]
  ] as const) {
    const change = drawChange(stage, by, ({ target }) => !isDuel || target === rival) as Change
    calls.push({ change, device: await deviceFor(stage, change) })
  }
  const running = calls.map(async each => {
    try {
      await stage.soon(() => call(stage, each.device, each.change))
      each.ending = 'done'
    } catch (error) {
      if (!isStoreError(error)) throw error
      if (error.outcome !== 'indeterminate') each.ending = 'refused'
      stage.note(`lost a race with ${error.code}`, each.change.by)
    }
  })
  await stage.survives(Promise.all(running), 'a race', one)
  await world.closeAll(1000)
  const allowed = [calls, calls.toReversed(), ...calls.map(each => [each]), []].flatMap(order => {
    const fits = calls.every(each => each.ending !== (order.includes(each) ? 'refused' : 'done'))
    const roles = order.reduce<Roles | undefined>(
      (before, { change }) => before && after(before, change),
      model.roles
    )
    // A call may be refused only because of the other one.
    const isRefusalDue = calls.every(
      ({ ending, change }) => ending !== 'refused' || (roles && after(roles, change)) === undefined
    )
    return fits && isRefusalDue && roles !== undefined ? [roles] : []
  })
  for (const { device } of calls) await world.visit(device)
  const witness = calls.findLast(({ device }) => !isRemoved(device))
  if (witness === undefined) return stage.fail('VANISHED: two owners have removed each other')
  await stage.learn(witness.device, allowed)
  stage.mayOfferOldLink = true
  stage.note('acted at once with another owner', one)
}

/** The relays forget a change. One visit of somebody who knows the change must repair them. */
export async function changeAndRestore(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const by = stage.pick(model.owners)
  const change = drawChange(stage, by)
  if (change === undefined) return
  // A relay that forgets a claim can reopen its invitation, which `claimAndRestore` draws.
  await stage.visit(by)
  const restore = stage.backUp()
  const ownerDevice = await makeChange(stage, change)
  const witness = stage.pick(model.people)
  const device = stage.pick(witness.devices)
  await stage.visit(witness, device)
  await restore()
  stage.note('restored the relays', by)
  await stage.visit(witness, device)
  for (const person of [stage.pick(model.people), stage.pick(model.people)]) {
    await world.closeAll(1000)
    await visitAndEdit(stage, person)
  }
  // The restore may have taken edits of a removed person that only this owner has fetched.
  await world.closeAll(1000)
  await stage.visit(by, ownerDevice)
}

/** Two owners each take a right from somebody, and the relays forget the first change in between. */
export async function forkRoster(stage: RolesStage): Promise<void> {
  const { model, world } = stage
  const owners = await twoOwners(stage)
  const lowers = ({ target, role }: Change): boolean =>
    model.roles.get(target) !== 'owner' && !canWrite(role)
  const first = drawChange(stage, owners[0], lowers)
  const second = drawChange(stage, owners[1], each => lowers(each) && each.target !== first?.target)
  if (first === undefined || second === undefined) return
  const [one, other] = [await stage.deviceOf(owners[0]), await stage.deviceOf(owners[1])]
  await stage.visit(owners[0], one)
  await stage.visit(owners[1], other)
  const restore = stage.backUp()
  await world.settled(call(stage, one, first))
  await restore()
  await world.settled(call(stage, other, second))
  await world.closeAll(1000)
  for (const device of [one, other]) await world.visit(device)
  await stage.learn(other, [after(after(model.roles, first) as Roles, second) as Roles])
  stage.note('forked the roster', owners[1])
}
