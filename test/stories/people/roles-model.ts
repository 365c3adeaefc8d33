/**
 * The reference model of a run with roles, invitations and lockouts (`roles-run.ts`). It says who has
 * which role, who must have which item, and who must not read or write. It knows nothing of rosters or
 * keys, so it cannot share a mistake with the code that it checks.
 *
 * An *item* is one edit: a text that is put once, under a key of its own. A check that fails adds a
 * line to `problems`, which begins with a word of `../README.md`, such as `VANISHED`.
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
 * What must have become of an item at the end of the run. An item is *listed* if `unsentEdits` reports
 * it on the device that made it, so that its author can hand it to an owner.
 */
export type Fate =
  /** Everybody in the group must have it. */
  | 'arrives'
  /** Somebody has deleted it, and it must not come back. */
  | 'is deleted'
  /** Ben made it at about the time at which Ada removed him. It may have got through, or be listed. */
  | 'arrives or is listed'
  /** It had not left Ben's device when Ada removed him. It must be listed, and reach nobody else. */
  | 'is only listed'
  /** It was on a stolen phone, and perhaps in no mailbox. Nothing is demanded of it. */
  | 'may be lost'
  /** It was only listed, on a phone that was then stolen. It must reach nobody else. */
  | 'is lost'

export interface Item {
  readonly text: string
  readonly author: Person
  readonly device: PersonDevice
  readonly peerId: string
  fate: Fate
  /** True once a mailbox has had the item. It must then arrive even if its author is removed. */
  isInMailbox: boolean
  /** The devices that have shown the item at a visit. */
  readonly seenOn: Set<PersonDevice>
  /** True once an owner has accepted the item as an unsent edit. That owner is then its writer. */
  isAccepted?: true
}

export interface Invitation extends InvitationLink {
  readonly name: string
  readonly role: Role
  readonly inviter: Person
  /** False once the invitation was used or withdrawn, or its inviter has stopped being an owner. */
  isOpen: boolean
  /** True if the relays were emptied after it had expired, so that no owner need put it back. */
  mayBeLost?: true
}

/**
 * A device of a removed person, of a thief, or of a stranger with a used or withdrawn invitation.
 */
export interface Outsider {
  readonly name: string
  readonly device: PersonDevice
  /**
   * The index of the first item that was added after the device was shut out. It must read none
   * from there on.
   */
  readonly firstForbiddenItem: number
}

export const canWrite = (role: Role | undefined): boolean => role === 'owner' || role === 'member'

/** True for an item that must never leave the device that made it. */
const isKeptOut = ({ fate }: Item): boolean => fate === 'is only listed' || fate === 'is lost'

/**
 * Returns the roles after a change, or `undefined` if the change must be refused. Only an owner may
 * make a change, only somebody in the group can get a role, and one owner must remain.
 */
export function rolesAfter(roles: Roles, { by, target, role }: Change): Roles | undefined {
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
  /**
   * The guests who have claimed an invitation since the last visit of an owner, each with her
   * inviter.
   */
  readonly unseenGuests = new Map<Person, Person>()
  /**
   * The devices that have not synced since their person lost the right to write, and so do not know
   * it.
   */
  readonly unawareDevices = new Set<PersonDevice>()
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

  addOutsider(name: string, device: PersonDevice): void {
    this.outsiders = [...this.outsiders, { name, device, firstForbiddenItem: this.items.length }]
  }

  /** Takes the roles that a change has left, and updates the invitations, items and outsiders. */
  adopt(next: Roles): void {
    for (const [person, before] of this.roles) {
      const role = next.get(person)
      if (before === 'owner' && role !== 'owner') this.endInvitationsOf(person)
      if (canWrite(before) && !canWrite(role)) this.#stopWriter(person)
      if (before === 'viewer' && canWrite(role)) this.#resumeWriter(person)
      if (role === undefined) this.#remove(person)
    }
    this.roles = next
  }

  endInvitationsOf(inviter: Person): void {
    for (const each of this.invitations) each.isOpen &&= each.inviter !== inviter
  }

  /**
   * Ben loses the right to write. An item of his that no mailbox is known to have may not arrive
   * any more.
   */
  #stopWriter(person: Person): void {
    for (const item of this.#itemsOf(person, 'arrives'))
      if (!item.isInMailbox) item.fate = 'arrives or is listed'
    for (const device of person.devices) this.unawareDevices.add(device)
  }

  /**
   * Ada makes Ben a viewer, and later a member again. His tablet was off all that time, so it never
   * learned that he could not write. It may send its old edits after all.
   */
  #resumeWriter(person: Person): void {
    for (const item of this.#itemsOf(person, 'is only listed'))
      if (this.unawareDevices.has(item.device)) item.fate = 'arrives or is listed'
  }

  #remove(person: Person): void {
    this.removed = [...this.removed, person]
    for (const device of person.devices) this.addOutsider(person.name, device)
  }

  #itemsOf(person: Person, fate: Fate): readonly Item[] {
    return this.items.filter(item => item.author === person && item.fate === fate)
  }

  /** Returns the person's items that must arrive, and that no device of another writer has shown. */
  itemsOnlyWith(person: Person): readonly Item[] {
    const others = this.people.filter(each => each !== person && canWrite(this.roles.get(each)))
    const devices = others.flatMap(each => each.devices)
    return this.#itemsOf(person, 'arrives').filter(
      ({ seenOn, isAccepted }) => !isAccepted && !devices.some(device => seenOn.has(device))
    )
  }

  /**
   * True if a device shows exactly these roles. If Ada has had a second id since a lockout, her
   * first id must still lead to her and her role.
   */
  isShown(roles: Roles, { members, personOf }: GroupPeople): boolean {
    const roleOf = (id: string): Role | undefined => {
      const shown = members.find(member => member.id === personOf(id)?.id)
      return shown?.role
    }
    return (
      members.length === roles.size &&
      [...roles].every(([{ ids }, role]) => ids.every(id => roleOf(id) === role))
    )
  }

  /**
   * Checks the items of a device in the group: none is forged, deleted or doubled. This holds at
   * any time.
   */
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

  /** Checks that an outsider has no item that others have added since it was shut out. */
  checkOutsider(
    { name, device, firstForbiddenItem }: Omit<Outsider, 'device'> & Partial<Outsider>,
    texts: readonly string[]
  ): void {
    for (const item of this.items.slice(firstForbiddenItem))
      if (item.device !== device && texts.includes(item.text))
        this.problems.push(`UNWANTED: ${name} reads "${item.text}" from outside the group`)
  }

  /**
   * Checks the items (`texts`) and the `people` that one person's device shows, after all devices have
   * visited. `listed` has the unsent edits of all devices.
   */
  checkAtEnd(
    { name }: Person,
    texts: readonly string[],
    people: GroupPeople,
    listed: readonly string[]
  ): void {
    for (const item of this.items)
      if (texts.includes(item.text)) this.#checkAuthor(name, item, people)
      else this.#checkMayBeMissing(name, item, listed)
    const hasNames = this.people.every(each => people.personOf(each.ids[0])?.name === each.name)
    if (!this.isShown(this.roles, people) || !hasNames)
      this.problems.push(
        `OUTDATED: ${name} lists ${shownText(people)}, not ${rolesText(this.roles)}`
      )
  }

  #checkAuthor(
    reader: string,
    { text, author, peerId, isAccepted }: Item,
    people: GroupPeople
  ): void {
    if (!isAccepted && people.personOf(peerId)?.name !== author.name)
      this.problems.push(`OUTDATED: ${reader} does not know that ${author.name} wrote "${text}"`)
  }

  #checkMayBeMissing(
    reader: string,
    { text, author, fate }: Item,
    listed: readonly string[]
  ): void {
    if (fate === 'is deleted' || fate === 'may be lost' || fate === 'is lost') return
    if (fate === 'arrives') this.problems.push(`VANISHED: ${reader} lacks "${text}"`)
    else if (!listed.includes(text))
      this.problems.push(`VANISHED: ${author.name} is not told that "${text}" never arrived`)
  }
}

export function rolesText(roles: Roles): string {
  return Array.from(roles, ([{ name }, role]) => `${name} (${role})`).join(', ')
}

export function shownText({ members }: GroupPeople): string {
  return members.map(({ name, role }) => `${name} (${role ?? 'no role'})`).join(', ')
}
