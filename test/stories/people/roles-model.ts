/**
 * The reference model of a simulation with roles, invitations and lockouts (`roles-run.ts`). It says
 * who has which role, who must have which item, and who must not read or write. It knows nothing of
 * rosters or keys.
 */
import type { GroupPeople, InvitationLink, Role } from '../../../src/groups/api/people.ts'
import type { PersonDevice } from './person-device.ts'

export interface Person {
  readonly name: string
  /** Her ids since she last joined, newest first. Each lockout adds one. */
  ids: readonly [string, ...string[]]
  devices: readonly PersonDevice[]
}

/** The people of the group. A removed person has no entry. */
export type Roles = ReadonlyMap<Person, Role>

/** An owner's call of `setRole`, or of `remove` if `role` is `undefined`. */
export interface Change {
  readonly by: Person
  readonly target: Person
  readonly role: Role | undefined
}

/**
 * What must become of an item. An item is *listed* if `unsentEdits` has it on the device that made
 * it. The last two fates are those of a stolen phone's items that no mailbox has had.
 */
export type Fate =
  | 'arrives'
  | 'is deleted'
  | 'arrives or is listed'
  | 'is only listed'
  | 'may be lost'
  | 'is lost'

export interface Item {
  readonly text: string
  readonly author: Person
  readonly device: PersonDevice
  readonly peerId: string
  fate: Fate
  /** True once a mailbox has had the item, which must then outlast its author's removal. */
  isInMailbox: boolean
  /** True once an owner has accepted the item as an unsent edit, and so has written it herself. */
  isAccepted?: true
}

export interface Invitation extends InvitationLink {
  readonly name: string
  readonly role: Role
  readonly inviter: Person
  /** Is false once the invitation was used or withdrawn, or has ended with its inviter's role. */
  isOpen: boolean
}

/** A device of a removed person, of a thief, or of somebody with a worthless invitation. */
export interface Outsider {
  readonly name: string
  readonly device: PersonDevice
  /** The device must not read the items from this index on. */
  readonly itemCount: number
}

export const canWrite = (role: Role | undefined): boolean => role === 'owner' || role === 'member'

const isKeptOut = ({ fate }: Item): boolean => fate === 'is only listed' || fate === 'is lost'

/** Returns the roles after a change, or `undefined` if the change must be refused. */
export function after(roles: Roles, { by, target, role }: Change): Roles | undefined {
  if (roles.get(by) !== 'owner' || (role !== undefined && !roles.has(target))) return undefined
  const next = new Map(roles)
  if (role === undefined) next.delete(target)
  else next.set(target, role)
  return [...next.values()].includes('owner') ? next : undefined
}

export class RolesModel {
  readonly problems: string[] = []
  readonly items: Item[] = []
  readonly invitations: Invitation[] = []
  /** The guests whom no owner is known to have seen, each with her inviter. */
  readonly unseenGuests = new Map<Person, Person>()
  /** The devices that have not synced since their person lost the right to write. */
  readonly uninformed = new Set<PersonDevice>()
  roles: Roles = new Map()
  removed: readonly Person[] = []
  outsiders: readonly Outsider[] = []

  get people(): readonly Person[] {
    return [...this.roles.keys()]
  }

  get owners(): readonly Person[] {
    return this.people.filter(person => this.roles.get(person) === 'owner')
  }

  admit(person: Person, role: Role): void {
    this.roles = new Map(this.roles).set(person, role)
    this.removed = this.removed.filter(each => each !== person)
    this.outsiders = this.outsiders.filter(({ device }) => !person.devices.includes(device))
  }

  shutOut(name: string, device: PersonDevice): void {
    this.outsiders = [...this.outsiders, { name, device, itemCount: this.items.length }]
  }

  /** Takes the roles that a change has left, with all that follows from them. */
  adopt(next: Roles): void {
    for (const [person, before] of this.roles) {
      const role = next.get(person)
      if (before === 'owner' && role !== 'owner') this.endInvitationsOf(person)
      if (canWrite(before) && !canWrite(role)) this.#stopWriter(person)
      // A device that has missed her whole time as a viewer may still send its edits.
      if (before === 'viewer' && canWrite(role))
        for (const item of this.#itemsOf(person, 'is only listed'))
          if (this.uninformed.has(item.device)) item.fate = 'arrives or is listed'
      if (role !== undefined) continue
      this.removed = [...this.removed, person]
      for (const device of person.devices) this.shutOut(person.name, device)
    }
    this.roles = next
  }

  endInvitationsOf(inviter: Person): void {
    for (const each of this.invitations) each.isOpen &&= each.inviter !== inviter
  }

  #stopWriter(person: Person): void {
    for (const item of this.#itemsOf(person, 'arrives'))
      if (!item.isInMailbox) item.fate = 'arrives or is listed'
    for (const device of person.devices) this.uninformed.add(device)
  }

  #itemsOf(person: Person, fate: Fate): readonly Item[] {
    return this.items.filter(item => item.author === person && item.fate === fate)
  }

  /** True if a device shows exactly these roles. Each id that a person has had must name her. */
  isShown(roles: Roles, { members, personOf }: GroupPeople): boolean {
    const roleOf = (id: string): Role | undefined => {
      const shown = members.find(member => member.id === personOf(id)?.id)
      return shown && (shown.role ?? (shown.isOwner ? 'owner' : 'member'))
    }
    return (
      members.length === roles.size &&
      [...roles].every(([{ ids }, role]) => ids.every(id => roleOf(id) === role))
    )
  }

  /** Checks the items that a device of the group has at any time. */
  checkInsider({ name }: Person, device: PersonDevice, texts: readonly string[]): void {
    for (const text of texts) {
      const item = this.items.find(each => each.text === text)
      if (item === undefined || (isKeptOut(item) && item.device !== device))
        this.problems.push(`UNWANTED: ${name} has "${text}" of somebody who must not write`)
      else if (item.fate === 'is deleted')
        this.problems.push(`RESURRECTED: ${name} has "${text}", which was deleted`)
    }
    if (new Set(texts).size < texts.length)
      this.problems.push(`INVENTED: ${name} has an item twice`)
  }

  checkOutsider(
    { name, device, itemCount }: Omit<Outsider, 'device'> & Partial<Outsider>,
    texts: readonly string[]
  ): void {
    for (const item of this.items.slice(itemCount))
      if (item.device !== device && texts.includes(item.text))
        this.problems.push(`UNWANTED: ${name} reads "${item.text}" from outside the group`)
  }

  /** Checks a device after all devices have visited. `listed` has the unsent edits of them all. */
  checkAtEnd(
    { name }: Person,
    texts: readonly string[],
    people: GroupPeople,
    listed: readonly string[]
  ): void {
    for (const { text, author, peerId, fate, isAccepted } of this.items) {
      const hasArrived = texts.includes(text)
      if (hasArrived && !isAccepted && people.personOf(peerId)?.name !== author.name)
        this.problems.push(`OUTDATED: ${name} does not know that ${author.name} wrote "${text}"`)
      if (hasArrived || ['is deleted', 'may be lost', 'is lost'].includes(fate)) continue
      if (fate === 'arrives') this.problems.push(`VANISHED: ${name} lacks "${text}"`)
      else if (!listed.includes(text))
        this.problems.push(`VANISHED: ${author.name} is not told that "${text}" never arrived`)
    }
    const hasNames = this.people.every(each => people.personOf(each.ids[0])?.name === each.name)
    if (!this.isShown(this.roles, people) || !hasNames)
      this.problems.push(`OUTDATED: ${name} lists ${shownText(people)}, not ${textOf(this.roles)}`)
  }
}

export function textOf(roles: Roles): string {
  return Array.from(roles, ([{ name }, role]) => `${name} (${role})`).join(', ')
}

export function shownText({ members }: GroupPeople): string {
  return members.map(({ name, role }) => `${name} (${role ?? 'no role'})`).join(', ')
}
