/**
 * The steps that the stories of a run with roles share (`roles-run.ts`). Each step does something in
 * the simulated `world` of devices and relays, and records the same in the reference `model`.
 *
 * Three words come from the product (`src/groups/people/README.md`):
 *
 * - A group's *link* is its invite, with the secret that opens its data. When Ada removes Ben, the
 *   group gets a new link, and the devices of those who stay *move* to it.
 * - The *roster* is the signed document at the relays that gives each member the newest link.
 * - A *keyring* shares one person's keys and groups among her devices.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { isReadOnly } from '../../../src/store/peer/derived-invites.ts'
import { membershipOf, ownIdIn } from '../../../src/groups/people/records/membership.ts'
import { oneOf } from '../devices/habits.ts'
import { isRefusedByMove } from '../links/link-device.ts'
import { visitMs, type PeopleWorld } from './people-world.ts'
import type { GroupPeople } from '../../../src/groups/api/people.ts'
import type { PersonDevice } from './person-device.ts'
import {
  canWrite,
  RolesModel,
  shownText,
  rolesText,
  type Fate,
  type Item,
  type Person,
  type Roles
} from './roles-model.ts'

/**
 * A crash comes at a random moment within one of these times. The short time hits the steps of a
 * quick call, and the long time reaches the last steps of a slow one.
 */
const crashWithinMs = [150, 700, 1500]

/** The address of the app, which invitations and device links begin with. */
export const pageUrl = 'https://app.example'

/** The id that the person who uses this device has in the group. */
export const idOf = ({ group }: PersonDevice): string => ownIdIn(group) ?? ''

/** True once this device has learned that its person was removed from the group. */
export const isRemoved = ({ group }: PersonDevice): boolean =>
  membershipOf(group).link.isRemoved === true

export class RolesStage {
  readonly world: PeopleWorld
  readonly model: RolesModel = new RolesModel()
  /** How often each step has happened, for the report. */
  readonly outcomes: Record<string, number> = {}
  /**
   * The replaced links that somebody knows who must not write any more. The key is the link's
   * cluster. The value is the index of the first item that was added after the link was replaced.
   */
  readonly leakedLinks = new Map<string, number>()
  /** The device links that a thief may have found on a phone. */
  readonly stolenLinks: string[] = []
  /**
   * True while an open invitation may still offer a replaced link. Only an owner can renew an
   * invitation. So if Ada steps down as an owner, which replaces the link, the invitations stay
   * outdated until Ben, another owner, visits.
   */
  mayOfferOldLink = false
  /** True if an earlier release has stored the group, which may then need a new link to invite. */
  isFromEarlierRelease = false
  /** The links that the group has had since somebody last lost the right to write. */
  readonly #linksSinceLastLeak: Invite[] = []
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

  /** Counts a step for the report, and writes it to the trace. */
  record(what: string, { name }: Pick<Person, 'name'>, detail?: string): void {
    const { trace, time } = this.world.cluster
    this.outcomes[`roles: ${what}`] = (this.outcomes[`roles: ${what}`] ?? 0) + 1
    trace.add(time.nowMs, '', `APP ${name}: ${what}${detail === undefined ? '' : ` (${detail})`}`)
  }

  fail(problem: string): void {
    this.model.problems.push(problem)
  }

  /**
   * Opens the app on a random device of a person, and syncs her keyring. It does not open her
   * group.
   */
  async openAppOf(person: Person): Promise<PersonDevice> {
    const device = this.pick(person.devices)
    await this.world.settled(device.person.syncKeyring('always'))
    return device
  }

  /**
   * Opens the group on a device, lets it sync, and checks the items that it then has. The page
   * stays open.
   */
  async arrive(person: Person, device: PersonDevice): Promise<Peer> {
    const { world, model } = this
    const peer = await world.arrive(device)
    if (!model.roles.has(person) || isRemoved(device)) return peer
    model.unawareDevices.delete(device)
    const texts = await world.itemsOf(peer)
    model.checkInsider(person, device, texts)
    for (const item of model.items) if (texts.includes(item.text)) item.seenOn.add(device)
    if (model.roles.get(person) === 'owner') {
      // An owner's visit lists the guests who have come, and renews the open invitations.
      model.unseenGuests.clear()
      this.mayOfferOldLink = false
    }
    if (peer.group().snapshot().isInMailbox === true)
      for (const item of model.items)
        item.isInMailbox ||= item.device === device && item.peerId === peer.peerId
    return peer
  }

  /** Does what `arrive` does, and then closes the page. */
  async visit(person: Person, device = this.pick(person.devices)): Promise<void> {
    await this.arrive(person, device)
    device.crash()
  }

  /**
   * Adds an item, and tells the model what must become of it. Resolves to `undefined` if the write
   * was refused because the device has just moved to a new link, which stops the old link's peer.
   */
  async edit(
    author: Person,
    device: PersonDevice,
    peer: Peer,
    fate: Fate = this.model.unawareDevices.has(device) ? 'arrives or is listed' : 'arrives'
  ): Promise<Item | undefined> {
    const { items } = this.model
    const text = `item ${items.length}`
    try {
      await this.world.addAnyway(device, peer, text)
    } catch (error) {
      if (peer.cluster !== device.group.invite.cluster && isRefusedByMove(error)) return undefined
      throw error
    }
    const seenOn = new Set<PersonDevice>()
    const item = { text, author, device, peerId: peer.peerId, fate, isInMailbox: false, seenOn }
    items.push(item)
    this.record('edited', author, text)
    return item
  }

  /**
   * Adds an item while no relay answers, and closes the page. A device with a read-only link adds
   * nothing.
   */
  async editOffline(author: Person, device: PersonDevice, fate?: Fate): Promise<Item | undefined> {
    if (isReadOnly(device.group.invite)) return undefined
    const item = await this.edit(author, device, await this.world.offline(device), fate)
    await this.world.closeAll(1000)
    return item
  }

  /**
   * In half of the cases, waits for `calls` and resolves to true. Otherwise it crashes all devices
   * at a random moment, and resolves to false. The calls may then have taken effect or not.
   */
  async finishOrCrash(calls: Promise<unknown>, what: string, who: Person): Promise<boolean> {
    const { world } = this
    if (this.oneIn(2)) return world.settled(calls).then(() => true)
    let failure: { readonly error: unknown } | undefined
    calls.catch((error: unknown) => (failure = { error }))
    await world.cluster.run(world.random.below(this.pick(crashWithinMs)))
    if (failure !== undefined) throw failure.error
    await world.closeAll(1000)
    this.record(`crashed in ${what}`, who)
    return false
  }

  /**
   * Starts a call after up to 400 ms. Over many seeds, two calls that race then meet at each of
   * their steps.
   */
  async afterRandomDelay<Result>(call: () => Promise<Result>): Promise<Result> {
    const { cluster, random } = this.world
    const delayMs = random.below(this.pick([1, 100, 400]))
    await new Promise<void>(resolve => cluster.time.after(delayMs, resolve))
    return call()
  }

  /** Reports `what` as a problem if the call succeeds. It must fail with this error code. */
  async expectRefusal(call: Promise<unknown>, code: string, what: string): Promise<void> {
    try {
      await this.world.settled(call)
      this.fail(`UNWANTED: ${what}`)
    } catch (error) {
      if (!isStoreError(error) || error.code !== code) throw error
    }
  }

  /**
   * Checks that an up-to-date device shows one of the `allowed` sets of roles, and gives that set to
   * the model. Several sets are allowed after a crash or a race: if Ada's page crashes while she
   * removes Ben, then Ben may be removed or not. `lockedOut` is a person who has just locked her
   * thief out, and so has a new id.
   */
  async checkAndAdoptRoles(
    device: PersonDevice,
    allowed: readonly Roles[],
    lockedOut?: Person
  ): Promise<void> {
    const { model } = this
    const people = await device.people()
    const shown = allowed
      .map(roles => this.#withoutDroppedGuests(roles, people, lockedOut))
      .find(roles => model.isShown(roles, people))
    if (shown === undefined) {
      const right = allowed.map(rolesText).join(' or ')
      this.fail(`OUTDATED: the group has ${shownText(people)}, not ${right}`)
      throw new Error('the model cannot follow the group')
    }
    const hasLostWriter = model.people.some(
      person => canWrite(model.roles.get(person)) && !canWrite(shown.get(person))
    )
    if (hasLostWriter || lockedOut !== undefined) this.#markLinksAsLeaked()
    model.adopt(shown)
    model.unseenGuests.clear()
    this.#linksSinceLastLeak.push(device.group.invite)
  }

  /**
   * Leaves out the guests whom the group has dropped, and was allowed to drop.
   *
   * Ada invites Ben, and Ben claims the invitation. Before any owner has seen him, Ada stops being an
   * owner, or locks a stolen phone out. The claim may be Ada's own or her thief's, so it need not count.
   */
  #withoutDroppedGuests(roles: Roles, people: GroupPeople, lockedOut: Person | undefined): Roles {
    const isDropped = (guest: Person): boolean => {
      const inviter = this.model.unseenGuests.get(guest)
      if (inviter === undefined) return false
      const hasInvitationEnded = inviter === lockedOut || roles.get(inviter) !== 'owner'
      return hasInvitationEnded && people.personOf(guest.ids[0])?.isMember !== true
    }
    return new Map([...roles].filter(([person]) => !isDropped(person)))
  }

  #markLinksAsLeaked(): void {
    for (const { cluster } of this.#linksSinceLastLeak.splice(0))
      this.leakedLinks.set(cluster, this.model.items.length)
  }

  /**
   * Sets a trap for a device that still has a leaked link. Ada has removed Ben, and Cy's device has
   * not heard of it. Ben opens the old link in a modified client, refills its mailbox, forges an
   * item, and waits there as a peer. Cy's device must neither take his item nor give him a new one.
   *
   * Resolves to a function that checks what the intruder has read. If the link has not leaked,
   * nobody intrudes, and that function checks nothing.
   */
  async startIntruder(device: PersonDevice): Promise<() => Promise<void>> {
    const { world, model } = this
    const { invite } = device.group
    const firstForbiddenItem = this.leakedLinks.get(invite.cluster)
    if (firstForbiddenItem === undefined || isReadOnly(invite)) return async () => undefined
    const intruder = { name: 'a modified page', firstForbiddenItem }
    const modified = world.newPlainPage()
    world.cluster.network.introduce([modified.hostOf(invite), device.host])
    const peer = await modified.open(invite)
    await world.settled(peer.refillMailbox())
    await world.add(peer, `forged after item ${model.items.length}`)
    await world.cluster.run(visitMs / 4)
    this.record('waited under an old link', intruder)
    return async () => model.checkOutsider(intruder, await world.itemsOf(peer))
  }

  /**
   * Takes a snapshot of each relay's disk. Returns a function that closes all pages, and restores
   * those snapshots.
   */
  backUpRelays(): () => Promise<void> {
    const { world } = this
    const disks = Array.from(world.relays.values(), relay => ({ relay, disk: relay.snapshot() }))
    return async () => {
      await world.closeAll(1000)
      for (const { relay, disk } of disks) relay.restart(disk)
    }
  }
}
