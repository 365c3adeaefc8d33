/** The state of a story while it is drawn, and the moves from which `draw.ts` builds its turns. */
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import type { Role } from '../../../src/groups/api/people.ts'
import type { App, DeviceName, Edit, InTab, LinkChange, OldVersion, Step } from './story.ts'
import { needsFormatTwo, personOf } from './story.ts'

export interface Device {
  readonly name: DeviceName
  app: App
  oldVersion: OldVersion | undefined
  /** An owner's device is a member's too. */
  standing: 'member' | 'viewer' | 'removed' | 'lockedOut' | 'left'
  isOpen: boolean
  /** True from a change of relay until the device's next whole visit. */
  isAtOldRelay: boolean
  /** True while the device may list edits from a storage that it has given up. */
  hasSetAside: boolean
}

export interface Invitation {
  readonly person: string
  readonly role: Role
  readonly inviter: string
  readonly expiresOnDay: number
  isOpen: boolean
}

const names = ['Ada', 'Ben', 'Cy', 'Dee', 'Eve']
export const devicesMax = 5
/** A full relay deletes what nobody has used for 180 days. */
export const daysMax = 170
/** A relay keeps a released photo for 30 days. */
export const daysBeyondGrace = 35

/** What the drawing must know of the story so far. */
export class Family {
  readonly random: Prng
  readonly steps: Step[] = []
  readonly devices: Device[] = []
  readonly entryIds: string[] = []
  readonly hasOptionRelays: boolean
  /** One encrypted value changes how all files are released, so only some stories have any. */
  readonly hasSecrets: boolean
  readonly owners = new Set(['Ada'])
  /** The invitations whose relay still has them. */
  readonly invitations: Invitation[] = []
  isFormatTwo = false
  days = 0
  hasOldRelay = false
  /** The device whose visit the mailbox still needs, after a hasty change of the link. */
  filler: Device | undefined

  constructor(seed: number) {
    this.random = prng(`family ${seed}`)
    this.hasOptionRelays = this.chance(0.4)
    this.hasSecrets = this.chance(0.5)
  }

  chance(probability: number): boolean {
    return this.random.fraction() < probability
  }

  between(min: number, max: number): number {
    return min + this.random.below(max - min + 1)
  }

  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[this.between(0, items.length - 1)]
  }

  member(holds: (device: Device) => boolean = () => true): Device | undefined {
    return this.pick(this.devices.filter(each => each.standing === 'member' && holds(each)))
  }

  withGroup(): readonly Device[] {
    return this.devices.filter(({ standing }) => standing !== 'left')
  }

  readonly isOwners = ({ name }: Device): boolean => this.owners.has(personOf(name))

  readonly isOnlyDevice = ({ name }: Device): boolean =>
    this.devices.filter(other => personOf(other.name) === personOf(name)).length === 1

  /** A person's devices, without those that she has locked out. */
  devicesOf(person: string): readonly Device[] {
    return this.devices.filter(
      ({ name, standing }) => personOf(name) === person && standing !== 'lockedOut'
    )
  }

  ownersDevice(): Device {
    const device = this.member(this.isOwners)
    if (device === undefined) throw new Error('no owner has a device')
    return device
  }

  /** The device gets the build under test with its next visit. */
  updated(device: Device): Device {
    if (!isUpdated(device)) device.app = this.newApp()
    return device
  }

  newApp(): App {
    return this.chance(0.6) ? 'following' : 'plain'
  }

  oldVersion(): OldVersion {
    return this.hasSecrets && this.chance(0.5) ? 'old key' : 'only entries'
  }

  unusedNames(): readonly string[] {
    const unused = names.filter(each => this.devices.every(({ name }) => personOf(name) !== each))
    return unused.slice(0, Math.max(0, devicesMax - this.devices.length))
  }

  addDevice(name: DeviceName, app: App): Device {
    const oldVersion = app !== 'released' && this.chance(0.3) ? this.oldVersion() : undefined
    const device: Device = {
      name,
      app,
      oldVersion,
      standing: 'member',
      isOpen: false,
      isAtOldRelay: false,
      hasSetAside: false
    }
    this.devices.push(device)
    return device
  }

  newEdit(kind: 'add' | 'photo', word: string): Edit {
    const id = `${word} ${this.entryIds.length + 1}`
    this.entryIds.push(id)
    return { kind, id }
  }

  edits({ standing, oldVersion }: Device): readonly Edit[] {
    const newerWords = this.hasSecrets ? ['recipe', 'secret'] : ['recipe']
    const words = oldVersion === 'only entries' ? [] : newerWords
    return Array.from({ length: this.between(1, 2) }, (): Edit => {
      const known = this.pick(this.entryIds)
      if (known !== undefined && standing === 'member' && this.chance(0.25))
        return { kind: 'delete', id: known }
      const word = this.pick(['entry', ...words]) ?? 'entry'
      return this.newEdit(this.chance(0.45) ? 'photo' : 'add', word)
    })
  }

  visit(device: Device, staysOpen = false, edits = this.edits(device)): void {
    // A viewer's storage begins empty under each link.
    if (device.standing === 'viewer') this.fillMailbox()
    this.steps.push({ kind: 'visit', ...tabOf(device), edits, staysOpen })
    device.isOpen ||= staysOpen
    device.isAtOldRelay = false
    if (device === this.filler) this.filler = undefined
  }

  close(...devices: readonly Device[]): void {
    for (const device of devices.filter(({ isOpen }) => isOpen)) {
      this.steps.push({ kind: 'closeTabs', device: device.name })
      device.isOpen = false
    }
  }

  /** The device gets the newest version, and adds a photo that an old version cannot see. */
  addNewerPhoto(device: Device): void {
    device.oldVersion = undefined
    this.visit(device, false, [this.newEdit('photo', this.hasSecrets ? 'secret' : 'recipe')])
  }

  pass(days: number): void {
    this.close(...this.devices)
    this.steps.push({ kind: 'monthsPass', days })
    this.days += days
    for (const each of this.invitations) each.isOpen &&= this.days < each.expiresOnDay
  }

  /** A newcomer waits until the mailbox has the group, so somebody must have filled it. */
  fillMailbox(): void {
    if (this.filler !== undefined) this.visit(this.filler)
  }

  join(device: Device): void {
    this.fillMailbox()
    this.close(device)
    device.standing = 'member'
    const isQuickLook = isUpdated(device) && this.chance(0.4)
    this.steps.push({ kind: 'join', ...tabOf(device), isQuickLook })
    if (device.hasSetAside) this.settleEdits(device)
  }

  /** Until she has done this, her group `hasUnsentEdits`, so no page can say that the rest is sent. */
  settleEdits(device: Device, isAccepted = this.chance(0.6)): void {
    this.fillMailbox()
    const owner = isAccepted && newestTabOf(this.updated(this.ownersDevice()))
    this.steps.push({ kind: 'settleEdits', ...newestTabOf(device), ...(owner && { owner }) })
    device.hasSetAside = false
  }

  changeLink(change: LinkChange, device = this.ownersDevice()): void {
    this.fillMailbox()
    const isHasty = this.chance(0.3)
    this.steps.push({ kind: 'changeLink', ...tabOf(device), ...change, isHasty })
    if (isHasty) this.filler = device
    if (needsFormatTwo(change) || isUpdated(device)) this.isFormatTwo = true
  }

  remove({ name }: Device, by = this.ownersDevice()): void {
    const person = personOf(name)
    this.changeLink({ call: 'remove', person }, by)
    this.dropOwner(person)
    for (const device of this.devicesOf(person)) device.standing = 'removed'
  }

  dropOwner(person: string): void {
    this.owners.delete(person)
    this.endInvitationsBy(person)
  }

  endInvitationsBy(inviter: string): void {
    for (const each of this.invitations) each.isOpen &&= each.inviter !== inviter
  }
}

export const newestTabOf = ({ name, app }: Device): InTab => ({ device: name, app })
export const tabOf = (device: Device): InTab => ({
  ...newestTabOf(device),
  oldVersion: device.oldVersion
})
/** A release cannot be mended, so the steps that try one feature in depth go to updated devices. */
export const isUpdated = ({ app }: Device): boolean => app !== 'released'

export const isOut = ({ standing }: Device): boolean =>
  standing === 'removed' || standing === 'left'

/** A turn adds some steps, or none if it does not fit the story so far. */
export interface Turn {
  readonly weight: number
  readonly add: (family: Family) => void
}

/** Makes a turn that needs a device, and is left out if `choose` finds none. */
export function turnOf(
  weight: number,
  choose: (family: Family) => Device | undefined,
  add: (family: Family, device: Device) => void
): Turn {
  return {
    weight,
    add: family => {
      const device = choose(family)
      if (device !== undefined) add(family, device)
    }
  }
}

export const nonOwner = (family: Family): Device | undefined =>
  family.member(each => !family.isOwners(each))
