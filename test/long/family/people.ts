/** The part of the ledger that says who has which role, which device is out, and who is invited. */
import type { InvitationLink, Role } from '../../../src/groups/api/people.ts'
import type { View } from './page.ts'
import { personOf, type DeviceName } from './story.ts'

type Standing = Role | 'removed' | 'left'

interface Invitation extends InvitationLink {
  readonly role: Role
  readonly inviter: string
  /** The first reason why the link has stopped working. */
  ending?: 'used' | 'withdrawn' | 'expired'
}

export class People {
  readonly #standings = new Map<string, Standing>()
  readonly #devices = new Set<DeviceName>()
  readonly #lockedOut = new Set<DeviceName>()
  /** The people who have left at some time, and so have a former id. */
  /** The last invitation of each person. */
  readonly #invitations = new Map<string, Invitation>()

  /** The role that this device can use, which is none after a lockout. */
  roleOn(device: DeviceName): Role | undefined {
    const standing = this.#standings.get(personOf(device))
    const isOut = standing === 'removed' || standing === 'left' || this.#lockedOut.has(device)
    return isOut ? undefined : standing
  }

  mayRead(device: DeviceName): boolean {
    return this.roleOn(device) !== undefined
  }

  mayWrite(device: DeviceName): boolean {
    return this.mayRead(device) && this.roleOn(device) !== 'viewer'
  }

  /** A person's devices, without those that she has locked out. */
  devicesOf(person: string): readonly DeviceName[] {
    return [...this.#devices].filter(
      each => personOf(each) === person && !this.#lockedOut.has(each)
    )
  }

  /** The devices that keep a copy of the group, and must get nothing new. */
  outsiders(): readonly DeviceName[] {
    return [...this.#devices].filter(
      each => this.#lockedOut.has(each) || this.#standings.get(personOf(each)) === 'removed'
    )
  }

  invitationOf(person: string): Invitation {
    const invitation = this.#invitations.get(person)
    if (invitation === undefined) throw new Error(`nobody has invited ${person}`)
    return invitation
  }

  admitted(device: DeviceName, role: Role): void {
    this.#devices.add(device)
    this.#lockedOut.delete(device)
    this.changed(personOf(device), role)
  }

  changed(person: string, standing: Standing): void {
    this.#standings.set(person, standing)
    if (standing !== 'owner') this.#withdrawInvitationsBy(person)
  }

  /** The lost device may have kept the links of her invitations. */
  lockedOut(device: DeviceName): void {
    this.#lockedOut.add(device)
    this.#withdrawInvitationsBy(personOf(device))
  }

  invited(person: string, invitation: Invitation): void {
    this.#invitations.set(person, invitation)
  }

  timePassed(nowMs: number): void {
    for (const each of this.#invitations.values())
      if (each.expiresAtMs <= nowMs) each.ending ??= 'expired'
  }

  /**
   * Each person is listed once with her role, and a removed person is not. Somebody who has left may
   * stay listed. Only the open invitations are listed.
   */
  listProblems({ members, invitations }: View): readonly string[] {
    const people = new Set([...this.#standings.keys(), ...members.map(({ name }) => name)])
    const problems = [...people].flatMap(person => {
      const listed = members.flatMap(({ name, role }) => (name === person ? role : []))
      const roles = listed.join(' and ')
      const standing = this.#standings.get(person) ?? 'removed'
      const allowed =
        standing === 'removed' ? [''] : standing === 'left' ? ['', 'member'] : [standing]
      return allowed.includes(roles) ? [] : `lists "${person}" (${standing}) as "${roles}"`
    })
    const shown = invitations.map(({ name, role }) => `${name} as ${role}`).sort()
    const open = [...this.#invitations]
      .flatMap(([name, { role, ending }]) => (ending === undefined ? `${name} as ${role}` : []))
      .sort()
    if (shown.join() === open.join()) return problems
    return [...problems, `lists the invitations [${shown.join()}] in place of [${open.join()}]`]
  }

  #withdrawInvitationsBy(inviter: string): void {
    for (const each of this.#invitations.values())
      if (each.inviter === inviter) each.ending ??= 'withdrawn'
  }
}
