/**
 * The stories of a run with roles (`roles-run.ts`) in which a thief has somebody's phone.
 *
 * Ben's phone is stolen, with his keys on it. On another device he starts a *lockout*, which gives him
 * a new id and new keys, and gives the group a new link. An owner's lockout takes effect at once.
 * Anybody else's is a request that an owner, Ada, must confirm. The thief can make such a request too,
 * so Ada asks Ben for the *code* that his page shows, and confirms the request with that code.
 *
 * A *device link* is the URL with which a person adds a device to her keyring.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { deriveKey } from '../../../src/store/mailbox/format/key-derivation.ts'
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { readDeviceLink } from '../../../src/groups/people/keyrings/device-link.ts'
import { lockoutCodeField } from '../../../src/groups/people/lockouts/lockout.ts'
import { rosterOf } from '../../../src/groups/people/records/membership.ts'
import { Register } from '../../../src/groups/people/formats/register.ts'
import { peopleIn } from '../../../src/groups/people/formats/roster.ts'
import { makeChange, twoOwners } from './change-stories.ts'
import { visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import { canWrite, type Item, type Person } from './roles-model.ts'
import { idOf, isRemoved, pageUrl, type RolesStage } from './roles-stage.ts'

export interface Theft {
  /** The victim. */
  readonly person: Person
  /** The phone, and perhaps a second device that the thief has added with a device link. */
  readonly stolen: readonly [PersonDevice, ...PersonDevice[]]
  /** The device on which the victim starts the lockout. */
  readonly rescuer: PersonDevice
  /** The victim's other devices. The lockout shuts them out too, until a new device link adds them. */
  readonly remaining: readonly PersonDevice[]
}

/** The code that a device shows while its lockout waits for an owner. */
const lockoutCodeAt = ({ group }: PersonDevice): string | undefined =>
  lockoutCodeField(group).lockoutCode

/**
 * The thief takes a phone, and edits on it. That is allowed: until the lockout takes effect, he can
 * do all that the victim can.
 */
export async function steal(stage: RolesStage, person: Person): Promise<Theft> {
  const { world, model } = stage
  // An owner can only confirm the lockout of a guest who is listed.
  if (model.unseenGuests.has(person)) await stage.visit(stage.pick(model.owners))
  const phone = await stage.openAppOf(person)
  await stage.visit(person, phone)
  const savedLink = await world.settled(phone.person.deviceLink(pageUrl))
  stage.stolenLinks.push(savedLink)
  const withSavedLink = async (): Promise<PersonDevice> => {
    const device = world.newDevice()
    await world.settled(device.person.linkDevice(savedLink, { confirm: () => true }))
    return device
  }
  // The rescuer is one of the victim's other devices, or a new one that a saved device link adds.
  const others = person.devices.filter(device => device !== phone)
  const [rescuer = await withSavedLink(), ...remaining] = stage.oneIn(2)
    ? [await withSavedLink(), ...others]
    : others
  await world.settled(rescuer.person.syncKeyring('always'))
  giveUpItemsOn(phone, model.items)
  if (canWrite(model.roles.get(person))) {
    // The victim's own unsent edits must outlast the lockout. The thief's edit may go either way.
    for (const device of remaining) if (!isRemoved(device)) await stage.editOffline(person, device)
    await stage.edit(person, phone, await world.arrive(phone), 'may be lost')
  }
  const stolen: Theft['stolen'] = stage.oneIn(2) ? [phone] : [phone, await withSavedLink()]
  await world.closeAll(1000)
  person.devices = [rescuer, ...remaining]
  stage.record('lost a phone', person)
  return { person, stolen, rescuer, remaining }
}

/** The items that only the stolen phone has can no longer be demanded, nor be handed to an owner. */
function giveUpItemsOn(phone: PersonDevice, items: readonly Item[]): void {
  for (const item of items) {
    const isSafe = item.fate === 'arrives' && item.isInMailbox
    if (item.device === phone && !isSafe)
      item.fate = item.fate === 'is only listed' ? 'is lost' : 'may be lost'
  }
}

/**
 * Ben locks his thief out. If Ben is no owner, the thief may ask for a lockout too, before or after
 * him, and an owner must then see both requests. An owner's thief is the story `raceThief`.
 */
export async function lockOutThief(stage: RolesStage): Promise<void> {
  const { world, model } = stage
  const theft = await steal(stage, stage.pick(model.people))
  const isOwner = model.roles.get(theft.person) === 'owner'
  const thiefAsks = isOwner ? 'never' : stage.pick(['never', 'first', 'last'])
  if (thiefAsks === 'first') await askAsThief(stage, theft)
  await startLockout(stage, theft)
  if (thiefAsks === 'last') await askAsThief(stage, theft)
  const linksBeforeConfirmation = !isOwner && stage.oneIn(2)
  if (linksBeforeConfirmation) await linkRemaining(stage, theft)
  await world.closeAll(1000)
  if (!isOwner) await confirmAsOwner(stage, theft, thiefAsks === 'never' ? 1 : 2)
  await checkLockedOut(stage, theft)
  if (!linksBeforeConfirmation) await linkRemaining(stage, theft)
  await thiefTriesAgain(stage, theft)
}

async function askAsThief(stage: RolesStage, { person, stolen: [phone] }: Theft): Promise<void> {
  await stage.world.settled(phone.person.lockOut())
  stage.record('was impersonated before the owners', person)
}

/** The victim calls `lockOut`. After a crash he calls it again, unless his page shows that it has begun. */
async function startLockout(stage: RolesStage, { person, rescuer }: Theft): Promise<void> {
  const { world } = stage
  const [earlierCode, earlierId] = [lockoutCodeAt(rescuer), idOf(rescuer)]
  if (await stage.finishOrCrash(rescuer.person.lockOut(), 'a lockout', person)) return
  await world.visit(rescuer)
  const code = lockoutCodeAt(rescuer)
  const showsNewCode = code !== undefined && code !== earlierCode
  const hasNewId = idOf(rescuer) !== earlierId
  if (!showsNewCode && !hasNewId) await world.settled(rescuer.person.lockOut())
}

/**
 * Ada must see `requestCount` requests in Ben's name, even if she has replaced the link since they
 * were made. She confirms the one whose code Ben's page shows.
 */
export async function confirmAsOwner(
  stage: RolesStage,
  theft: Theft,
  requestCount: number
): Promise<void> {
  const { world, model } = stage
  const { person, rescuer } = theft
  const owner = stage.pick(model.owners)
  const device = await stage.openAppOf(owner)
  if (stage.oneIn(3)) await world.settled(device.person.replaceLink(device.group.id))
  await stage.arrive(owner, device)
  const { lockouts = [], personOf } = await device.people()
  const inVictimsName = lockouts.filter(({ personId }) => personId === personOf(person.ids[0])?.id)
  const request = inVictimsName.find(({ code }) => code === lockoutCodeAt(rescuer))
  if (request === undefined || inVictimsName.length < requestCount) {
    stage.fail(`VANISHED: ${owner.name} sees ${inVictimsName.length} of ${requestCount} lockouts`)
    if (request === undefined) throw new Error(`${person.name} cannot lock her phone out`)
  }
  const call = (): Promise<void> => device.person.confirmLockout(device.group.id, request.id)
  if (!(await stage.finishOrCrash(call(), 'confirming', owner))) await world.settled(call())
  await world.closeAll(1000)
  stage.record('confirmed a lockout', owner, person.name)
}

/**
 * After the lockout, Ben must be the same person with the same role, under a new id. From now on
 * the model counts the thief's devices as outsiders.
 */
export async function checkLockedOut(
  stage: RolesStage,
  { person, rescuer, stolen }: Theft
): Promise<void> {
  const { model, world } = stage
  await world.visit(rescuer)
  if (isRemoved(rescuer) || lockoutCodeAt(rescuer) !== undefined)
    stage.fail(`VANISHED: the lockout of ${person.name} has not let her own device in`)
  person.ids = [idOf(rescuer), ...person.ids]
  await stage.checkAndAdoptRoles(rescuer, [model.roles], person)
  model.endInvitationsOf(person)
  for (const device of stolen) model.addOutsider(`the thief of ${person.name}`, device)
  stage.record(`locked out a phone as ${model.roles.get(person) ?? 'nobody'}`, person)
}

/**
 * The victim adds his other devices again, each with a new device link, and again after a crash.
 */
export async function linkRemaining(stage: RolesStage, theft: Theft): Promise<void> {
  const { world } = stage
  for (const device of theft.remaining) {
    if (stage.oneIn(2)) await world.visit(device)
    const link = await world.settled(theft.rescuer.person.deviceLink(pageUrl))
    const call = (): Promise<boolean> => device.person.linkDevice(link, { confirm: () => true })
    if (!(await stage.finishOrCrash(call(), 'linking again', theft.person)))
      await world.settled(call())
    await stage.visit(theft.person, device)
    stage.record('linked a remaining device again', theft.person)
  }
}

/**
 * The thief visits, tries to write, and may ask for a lockout of his own. Later checks find it if
 * he succeeds.
 */
export async function thiefTriesAgain(stage: RolesStage, { stolen }: Theft): Promise<void> {
  const { world } = stage
  const device = stage.pick(stolen)
  const peer = await world.arrive(device)
  // A device that has missed its owner's change to a viewer gets the read-only link in this visit.
  if (!isReadOnly(device.group.invite)) await world.addAnyway(device, peer, 'forged by a thief')
  await world.cluster.run(visitMs / 4)
  device.crash()
  if (stage.oneIn(2)) await world.settled(ignoreRefusal(device.person.lockOut()))
}

/**
 * The thief has found a device link on Ben's phone, so his modified client can read Ben's old
 * keyring at any relay. That keyring must not contain the private key of any id that the roster
 * lists now. The check searches its JSON as text, so that it holds for each format of a keyring.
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

/** Waits for a call that may well be refused. Only an error of another kind fails the run. */
async function ignoreRefusal(call: Promise<unknown>): Promise<void> {
  await call.catch((error: unknown) => {
    if (!isStoreError(error)) throw error
  })
}

/**
 * Ada is an owner, so her thief is one too, and neither needs a confirmation. They lock each other out
 * at once, and the first relay decides. Exactly one of them must remain in the group.
 */
export async function raceThief(stage: RolesStage): Promise<void> {
  const { world } = stage
  const [person, otherOwner] = await twoOwners(stage)
  const theft = await steal(stage, person)
  const { rescuer, stolen } = theft
  const [phone] = stolen
  const calls = [rescuer, phone].map(device =>
    stage.afterRandomDelay(() => ignoreRefusal(device.person.lockOut()))
  )
  await world.settled(Promise.all(calls))
  for (const device of [phone, rescuer]) await world.visit(device)
  if (isRemoved(phone) === isRemoved(rescuer))
    stage.fail(`UNWANTED: not exactly one of ${person.name} and her thief is in the group`)
  const hasVictimWon = isRemoved(phone)
  if (hasVictimWon) await checkLockedOut(stage, theft)
  else await removeWinningThief(stage, theft, otherOwner)
  await linkRemaining(stage, theft)
  stage.record(hasVictimWon ? 'was quicker than her thief' : 'was slower than her thief', person)
}

/**
 * The thief has won, so the group takes him for Ada. Ben, another owner, removes "Ada", and tries again
 * after each crash. The real Ada is then a removed person, whom a later story may invite again.
 */
async function removeWinningThief(
  stage: RolesStage,
  { person, stolen }: Theft,
  otherOwner: Person
): Promise<void> {
  const { world, model } = stage
  const [phone] = stolen
  person.ids = [idOf(phone), ...person.ids]
  await stage.checkAndAdoptRoles(phone, [model.roles], person)
  model.endInvitationsOf(person)
  while (model.roles.has(person)) {
    await world.closeAll(1000)
    await makeChange(stage, { by: otherOwner, target: person, role: undefined })
  }
  for (const device of stolen) model.addOutsider(`the thief of ${person.name}`, device)
}
