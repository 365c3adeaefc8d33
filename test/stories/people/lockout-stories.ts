/** The stories in which a thief has somebody's phone, of a run with roles (`roles-run.ts`). */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { deriveKey } from '../../../src/store/mailbox/format/key-derivation.ts'
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { readDeviceLink } from '../../../src/groups/people/keyrings/device-link.ts'
import { lockoutCodeField } from '../../../src/groups/people/lockouts/lockout.ts'
import { rosterOf } from '../../../src/groups/people/records/membership.ts'
import { Register } from '../../../src/groups/people/formats/register.ts'
import { peopleIn } from '../../../src/groups/people/formats/roster.ts'
import { makeChange, twoOwners } from './change-stories.ts'
import type { PersonDevice } from './person-device.ts'
import { canWrite, type Person } from './roles-model.ts'
import { idOf, isRemoved, page, type RolesStage } from './roles-stage.ts'

interface Theft {
  readonly person: Person
  /** The thief's devices: the phone, and perhaps another that he has linked. */
  readonly stolen: readonly [PersonDevice, ...PersonDevice[]]
  /** The device on which she locks the phone out. */
  readonly rescuer: PersonDevice
  /** Her other devices, which come back by a new device link. */
  readonly remaining: readonly PersonDevice[]
}

const codeAt = ({ group }: PersonDevice): string | undefined => lockoutCodeField(group).lockoutCode

/** The thief takes a phone, and uses it. Until the lockout takes effect, he may do all that she may. */
async function steal(stage: RolesStage, person: Person): Promise<Theft> {
  const { world, model } = stage
  // An owner can only confirm the lockout of a guest who is listed.
  if (model.unseenGuests.has(person)) await stage.visit(stage.pick(model.owners))
  const phone = await stage.deviceOf(person)
  await stage.visit(person, phone)
  const savedLink = await world.settled(phone.person.deviceLink(page))
  stage.stolenLinks.push(savedLink)
  const withSavedLink = async (): Promise<PersonDevice> => {
    const device = world.newDevice()
    await world.settled(device.person.linkDevice(savedLink, { confirm: () => true }))
    return device
  }
  const others = person.devices.filter(device => device !== phone)
  const [rescuer = await withSavedLink(), ...remaining] = stage.oneIn(2)
    ? [await withSavedLink(), ...others]
    : others
  await world.settled(rescuer.person.syncKeyring('always'))
  for (const item of model.items)
    if (item.device === phone && !(item.fate === 'arrives' && item.isInMailbox))
      item.fate = item.fate === 'is only listed' ? 'is lost' : 'may be lost'
  if (canWrite(model.roles.get(person))) {
    for (const device of remaining) if (!isRemoved(device)) await stage.editOffline(person, device)
    await stage.edit(person, phone, await world.arrive(phone), 'may be lost')
  }
  const stolen: Theft['stolen'] = stage.oneIn(2) ? [phone] : [phone, await withSavedLink()]
  await world.closeAll(1000)
  person.devices = [rescuer, ...remaining]
  stage.note('lost a phone', person)
  return { person, stolen, rescuer, remaining }
}

/** Somebody locks out a thief, who asks the owners too unless she is an owner. */
export async function lockOutThief(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const theft = await steal(stage, stage.pick(model.people))
  const { person, rescuer, stolen } = theft
  const isOwner = model.roles.get(person) === 'owner'
  const thiefsTurn = isOwner ? 'never' : stage.pick(['never', 'first', 'last'])
  const thiefAsks = async (): Promise<void> => {
    await world.settled(stolen[0].person.lockOut())
    stage.note('was impersonated before the owners', person)
  }
  if (thiefsTurn === 'first') await thiefAsks()
  const earlierCode = codeAt(rescuer)
  if (!(await stage.survives(rescuer.person.lockOut(), 'a lockout', person))) {
    await world.visit(rescuer)
    // Her page shows whether the lockout has begun.
    if ([undefined, earlierCode].includes(codeAt(rescuer)) && person.ids.includes(idOf(rescuer)))
      await world.settled(rescuer.person.lockOut())
  }
  if (thiefsTurn === 'last') await thiefAsks()
  const isLinkedEarly = !isOwner && stage.oneIn(2)
  if (isLinkedEarly) await linkRemaining(stage, theft)
  await world.closeAll(1000)
  if (!isOwner) await confirm(stage, theft, thiefsTurn === 'never' ? 1 : 2)
  await takeEffect(stage, theft)
  if (!isLinkedEarly) await linkRemaining(stage, theft)
  await thiefTriesAgain(stage, theft)
}

/** An owner asks the person for her code, and confirms the request that has it. */
async function confirm(stage: RolesStage, theft: Theft, requestCount: number): Promise<void> {
  const { world, model } = stage
  const { person, rescuer } = theft
  const owner = stage.pick(model.owners)
  const device = await stage.deviceOf(owner)
  if (stage.oneIn(3)) await world.settled(device.person.replaceLink(device.group.id))
  await stage.arrive(owner, device)
  const { lockouts = [], personOf } = await device.people()
  const inHerName = lockouts.filter(({ personId }) => personId === personOf(person.ids[0])?.id)
  const request = inHerName.find(({ code }) => code === codeAt(rescuer))
  if (request === undefined || inHerName.length < requestCount) {
    stage.fail(`VANISHED: ${owner.name} sees ${inHerName.length} of ${requestCount} lockouts`)
    if (request === undefined) throw new Error(`${person.name} cannot lock her phone out`)
  }
  const call = (): Promise<void> => device.person.confirmLockout(device.group.id, request.id)
  if (!(await stage.survives(call(), 'confirming', owner))) await world.settled(call())
  await world.closeAll(1000)
  stage.note('confirmed a lockout', owner, person.name)
}

/** She must be the same person with the same role, and the thief is an outsider from now on. */
async function takeEffect(stage: RolesStage, { person, rescuer, stolen }: Theft): Promise<void> {
  const { model, world } = stage
  await world.visit(rescuer)
  if (isRemoved(rescuer) || codeAt(rescuer) !== undefined)
    stage.fail(`VANISHED: the lockout of ${person.name} has not let her own device in`)
  person.ids = [idOf(rescuer), ...person.ids]
  await stage.learn(rescuer, [model.roles], person)
  model.endInvitationsOf(person)
  for (const device of stolen) model.shutOut(`the thief of ${person.name}`, device)
  stage.note(`locked out a phone as ${model.roles.get(person) ?? 'nobody'}`, person)
}

async function linkRemaining(stage: RolesStage, theft: Theft): Promise<void> {
  const { world } = stage
  for (const device of theft.remaining) {
    if (stage.oneIn(2)) await world.visit(device)
    const link = await world.settled(theft.rescuer.person.deviceLink(page))
    const call = (): Promise<boolean> => device.person.linkDevice(link, { confirm: () => true })
    if (!(await stage.survives(call(), 'linking again', theft.person))) await world.settled(call())
    await stage.visit(theft.person, device)
    stage.note('linked a remaining device again', theft.person)
  }
}

/** The thief's device syncs its keyring, writes, and asks for a lockout of his own. */
async function thiefTriesAgain(stage: RolesStage, { stolen }: Theft): Promise<void> {
  const { world } = stage
  const device = stage.pick(stolen)
  await world.visit(device, isReadOnly(device.group.invite) ? undefined : 'forged by a thief')
  if (stage.oneIn(2)) await world.settled(refusable(device.person.lockOut()))
}

/**
 * A thief's modified page reads the keyrings of the stolen device links, whatever their format. They
 * must have no key under which the group lists somebody.
 */
export async function checkStolenKeyrings(
  stage: RolesStage,
  { group }: PersonDevice
): Promise<void> {
  const { world } = stage
  const isAnything = (_document: unknown): _document is unknown => true
  for (const address of stage.stolenLinks.flatMap(link => readDeviceLink(link) ?? [])) {
    const readKey = deriveKey(address.seed, 'dynamesh keyring 1', 'read')
    const keys = { id: address.id, readKey, signingKey: undefined }
    for (const relay of world.relays.values()) {
      const register = new Register(relay.mailbox(address.id), keys, isAnything)
      const text = JSON.stringify(await world.settled(register.read([])))
      if (peopleIn(rosterOf(group)).some(id => text.includes(`"id":"${id}","seed"`)))
        stage.fail('UNWANTED: a stolen device link gives the key of somebody in the group')
    }
  }
}

async function refusable(call: Promise<unknown>): Promise<void> {
  await call.catch((error: unknown) => {
    if (!isStoreError(error)) throw error
  })
}

/**
 * An owner and her thief lock each other out at once, and the first relay decides. If the thief wins,
 * another owner removes him, and she is a removed person.
 */
export async function raceThief(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const [person, other] = await twoOwners(stage)
  const theft = await steal(stage, person)
  const { rescuer, stolen } = theft
  const [phone] = stolen
  const calls = [rescuer, phone].map(device => stage.soon(() => refusable(device.person.lockOut())))
  await world.settled(Promise.all(calls))
  for (const device of [phone, rescuer]) await world.visit(device)
  if (isRemoved(phone) === isRemoved(rescuer))
    stage.fail(`UNWANTED: not exactly one of ${person.name} and her thief is in the group`)
  if (isRemoved(phone)) {
    await takeEffect(stage, theft)
    await linkRemaining(stage, theft)
    return stage.note('was quicker than her thief', person)
  }
  person.ids = [idOf(phone), ...person.ids]
  await stage.learn(phone, [model.roles], person)
  model.endInvitationsOf(person)
  while (model.roles.has(person)) {
    await world.closeAll(1000)
    await makeChange(stage, { by: other, target: person, role: undefined })
  }
  for (const device of stolen) model.shutOut(`the thief of ${person.name}`, device)
  await linkRemaining(stage, theft)
  stage.note('was slower than her thief', person)
}
