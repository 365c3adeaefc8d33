/**
 * The steps that the stories of a run with roles share (`roles-run.ts`). Each step acts in the world
 * of devices and relays, and keeps the model in step.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { membershipOf, ownIdIn } from '../../../src/groups/people/records/membership.ts'
import { oneOf } from '../devices/habits.ts'
import { isRefusedByMove } from '../links/link-device.ts'
import { visitMs, type PeopleWorld } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'
import {
  canWrite,
  RolesModel,
  shownText,
  textOf,
  type Fate,
  type Item,
  type Person,
  type Roles
} from './roles-model.ts'

/** A crash comes within one of these times, so that it meets the steps of short and long calls. */
const crashWithinMs = [150, 700, 1500]

export const page = 'https://app.example'

export const idOf = ({ group }: PersonDevice): string => ownIdIn(group) ?? ''
export const isRemoved = ({ group }: PersonDevice): boolean =>
  membershipOf(group).link.isRemoved === true

export class RolesStage {
  readonly world: PeopleWorld
  readonly model: RolesModel = new RolesModel()
  readonly outcomes: Record<string, number> = {}
  /**
   * The links that somebody has had who must not write any more, by their clusters. Each has the
   * number of items that there were when it was replaced.
   */
  readonly leakedLinks = new Map<string, number>()
  /** The device links that a thief may have found on a phone. */
  readonly stolenLinks: string[] = []
  /** True if an invitation may offer a replaced link, because no owner has finished the change. */
  mayOfferOldLink = false
  readonly #links: Invite[] = []
  #names = 0

  constructor(world: PeopleWorld) {
    this.world = world
  }

  pick<Choice>(choices: readonly Choice[]): Choice {
    return oneOf(this.world.random, choices)
  }

  oneIn(count: number): boolean {
    return this.world.random.below(count) === 0
  }

  newName(): string {
    return `person ${++this.#names}`
  }

  note(what: string, { name }: Pick<Person, 'name'>, detail?: string): void {
    const { trace, time } = this.world.cluster
    this.outcomes[`roles: ${what}`] = (this.outcomes[`roles: ${what}`] ?? 0) + 1
    trace.add(time.nowMs, '', `APP ${name}: ${what}${detail === undefined ? '' : ` (${detail})`}`)
  }

  fail(problem: string): void {
    this.model.problems.push(problem)
  }

  /** Opens the app on one of a person's devices, as far as the keyring. Her group is not open yet. */
  async deviceOf(person: Person): Promise<PersonDevice> {
    const device = this.pick(person.devices)
    await this.world.settled(device.person.syncKeyring('always'))
    return device
  }

  /** A whole visit, after which the page stays open. */
  async arrive(person: Person, device: PersonDevice): Promise<Peer> {
    const { world, model } = this
    const peer = await world.arrive(device)
    if (!model.roles.has(person) || isRemoved(device)) return peer
    model.uninformed.delete(device)
    model.checkInsider(person, device, await world.itemsOf(peer))
    if (model.roles.get(person) === 'owner') {
      model.unseenGuests.clear()
      this.mayOfferOldLink = false
    }
    if (peer.group().snapshot().isInMailbox === true)
      for (const item of model.items)
        item.isInMailbox ||= item.device === device && item.peerId === peer.peerId
    return peer
  }

  async visit(person: Person, device = this.pick(person.devices)): Promise<void> {
    await this.arrive(person, device)
    device.crash()
  }

  /** Adds an item. Resolves to `undefined` if the peer has just stopped for a new link. */
  async edit(
    author: Person,
    device: PersonDevice,
    peer: Peer,
    fate: Fate = this.model.uninformed.has(device) ? 'arrives or is listed' : 'arrives'
  ): Promise<Item | undefined> {
    const { items } = this.model
    const text = `item ${items.length}`
    try {
      await this.world.add(peer, text)
    } catch (error) {
      if (peer.cluster !== device.group.invite.cluster && isRefusedByMove(error)) return undefined
      throw error
    }
    const item = { text, author, device, peerId: peer.peerId, fate, isInMailbox: false }
    items.push(item)
    this.note('edited', author, text)
    return item
  }

  /** Makes an edit that reaches no relay, if the device has a link that writes. */
  async editOffline(author: Person, device: PersonDevice, fate?: Fate): Promise<Item | undefined> {
    if (isReadOnly(device.group.invite)) return undefined
    const item = await this.edit(author, device, await this.world.offline(device), fate)
    await this.world.closeAll(1000)
    return item
  }

  /** Lets the calls end, or in half of the cases crashes all devices. Resolves to false after a crash. */
  async survives(calls: Promise<unknown>, what: string, who: Person): Promise<boolean> {
    const { world } = this
    if (this.oneIn(2)) return world.settled(calls).then(() => true)
    let failure: { readonly error: unknown } | undefined
    calls.catch((error: unknown) => (failure = { error }))
    await world.cluster.run(world.random.below(this.pick(crashWithinMs)))
    if (failure !== undefined) throw failure.error
    await world.closeAll(1000)
    this.note(`crashed in ${what}`, who)
    return false
  }

  /** Starts a call a little later, so that it meets each step of a call that is under way. */
  async soon<Result>(call: () => Promise<Result>): Promise<Result> {
    const { cluster, random } = this.world
    const delayMs = random.below(this.pick([1, 100, 400]))
    await new Promise<void>(resolve => cluster.time.after(delayMs, resolve))
    return call()
  }

  /** Fails unless the call is refused with this code. */
  async expectRefusal(call: Promise<unknown>, code: string, what: string): Promise<void> {
    try {
      await this.world.settled(call)
      this.fail(`UNWANTED: ${what}`)
    } catch (error) {
      if (!isStoreError(error) || error.code !== code) throw error
    }
  }

  /**
   * Reads the roles at a device that is up to date. They must be one of the `allowed` results, which
   * the model then takes. `lockedOut` is a person who has just got a new id.
   */
  async learn(device: PersonDevice, allowed: readonly Roles[], lockedOut?: Person): Promise<void> {
    const { model } = this
    const people = await device.people()
    // An invitation ends with its inviter's role, even if a guest has claimed it unseen.
    const withoutEnded = (roles: Roles): Roles =>
      new Map(
        [...roles].filter(([person]) => {
          const inviter = model.unseenGuests.get(person)
          const hasEnded = inviter && (inviter === lockedOut || roles.get(inviter) !== 'owner')
          return !hasEnded || people.personOf(person.ids[0])?.isMember === true
        })
      )
    const shown = allowed.map(withoutEnded).find(roles => model.isShown(roles, people))
    if (shown === undefined) {
      const right = allowed.map(textOf).join(' or ')
      this.fail(`OUTDATED: the group has ${shownText(people)}, not ${right}`)
      throw new Error('the model cannot follow the group')
    }
    const hasLostWriter = model.people.some(
      person => canWrite(model.roles.get(person)) && !canWrite(shown.get(person))
    )
    if (hasLostWriter || lockedOut !== undefined)
      for (const { cluster } of this.#links.splice(0))
        this.leakedLinks.set(cluster, model.items.length)
    model.adopt(shown)
    model.unseenGuests.clear()
    this.#links.push(device.group.invite)
  }

  /**
   * If the device still has a leaked link, a modified page waits there, in the mailbox and as a peer,
   * and forges an item. Resolves to a check of what that page has read.
   */
  async ambush(device: PersonDevice): Promise<() => Promise<void>> {
    const { world, model } = this
    const { invite } = device.group
    const itemCount = this.leakedLinks.get(invite.cluster)
    if (itemCount === undefined || isReadOnly(invite)) return async () => undefined
    const intruder = { name: 'a modified page', itemCount }
    const modified = world.newPlainPage()
    world.cluster.network.introduce([modified.hostOf(invite), device.host])
    const peer = await modified.open(invite)
    await world.settled(peer.refillMailbox())
    await world.add(peer, `forged after item ${model.items.length}`)
    await world.cluster.run(visitMs / 4)
    this.note('waited under an old link', intruder)
    return async () => model.checkOutsider(intruder, await world.itemsOf(peer))
  }

  /** Returns a function that takes all relays back to this moment. */
  backUp(): () => Promise<void> {
    const { world } = this
    const disks = Array.from(world.relays.values(), relay => ({ relay, disk: relay.snapshot() }))
    return async () => {
      await world.closeAll(1000)
      for (const { relay, disk } of disks) relay.restart(disk)
    }
  }
}
