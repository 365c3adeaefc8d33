/**
 * A run in which people join, edit and are removed, while the group changes its owner and its
 * relays. Devices crash within those changes, relays go back in time, and removed people run
 * modified pages.
 *
 * A removal gives the group a new invite *link*, to which each member's device then *moves*. The
 * owner's signed *roster* gives that link to the people who stay (`src/groups/people/README.md`).
 *
 * The comments call the owner Ada, the removed person Ben, and a member who stays Cy.
 */
import type { Invite } from '../../../src/store/api/invite.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { hasMakerSteppedDown } from '../../../src/groups/people/rosters/roster-plan.ts'
import { checkRoster } from '../../../src/groups/people/rosters/roster-sync.ts'
import { membershipOf, ownIdIn, rosterOf } from '../../../src/groups/people/records/membership.ts'
import { gateMs } from '../../../src/groups/people/rosters/roster-gate.ts'
import { reasonOf } from '../../../src/store/support/text.ts'
import { oneOf } from '../devices/habits.ts'
import { isRefusedByMove } from '../links/link-device.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import type { StoryOptions } from '../story-options.ts'
import { dayMs } from '../visits/visit-profile.ts'
import { openPageFaults } from './open-page.ts'
import { PeopleModel, type Member, type Removal } from './people-model.ts'
import { resultOf, sizeOf } from './people-result.ts'
import { PeopleWorld, visitMs } from './people-world.ts'
import type { PersonDevice } from './person-device.ts'

/** Each 10 of `--ops` give one step of the run: a visit, or a change of the group. */
const operationsPerStep = 10
/** This is longer than a whole change of the roster, so that a crash can meet each of its steps. */
const crashWithinMs = 700
/** More events than lie between a member's new record and her first upload to the new mailbox. */
const crashWithinEvents = 80

export function simulatePeople(options: StoryOptions): Promise<SimulationResult> {
  return new PeopleRun(options).run()
}

class PeopleRun {
  readonly #options: StoryOptions
  readonly #world: PeopleWorld
  readonly #model = new PeopleModel()
  readonly #outcomes: Record<string, number> = {}
  /** All links that the group has had, newest first. */
  readonly #links: Invite[] = []
  #owner!: Member
  #names = 0

  constructor(options: StoryOptions) {
    this.#options = options
    this.#world = new PeopleWorld(`people ${options.seed}`, options.trace)
  }

  async run(): Promise<SimulationResult> {
    const { operations, peers } = sizeOf(this.#options)
    const { problems } = this.#model
    try {
      this.#owner = await this.#join(this.#world.newInvite(this.#newRelays()), 'owner')
      this.#links.push(this.#owner.devices[0].group.invite)
      for (let done = 0; done < operations; done += operationsPerStep) {
        while (this.#model.members.length < Math.max(peers, 3)) await this.#join(this.#latest)
        await this.#step()
        await this.#world.closeAll(oneOf(this.#world.random, [1000, dayMs, 60 * dayMs]))
      }
      await this.#removeBesideOpenPage()
      await this.#checkFinalState()
    } catch (error) {
      problems.push(`the run broke: ${reasonOf(error)}`)
    }
    return resultOf(this.#world, this.#options, problems, this.#outcomes)
  }

  get #latest(): Invite {
    return this.#links[0] as Invite
  }

  /** The members other than the owner. */
  get #others(): readonly Member[] {
    return this.#model.members.filter(member => member !== this.#owner)
  }

  /** Three steps in four are a member's visit. The fourth is one of the owner's changes. */
  #step(): Promise<void> {
    const { random } = this.#world
    if (random.below(4) > 0) return this.#visit(oneOf(random, this.#model.members))
    return oneOf(random, [
      () => this.#remove(),
      () => this.#removeAndCrashInMove(),
      () => this.#handOver(),
      () => this.#moveToRelays(),
      () => this.#removeAndRestore(),
      () => this.#removeOnTwoDevices()
    ])()
  }

  /**
   * A new person opens the link. An owner always gets a second device, and so does one member in
   * three.
   */
  async #join(invite: Invite, role?: 'owner'): Promise<Member> {
    const world = this.#world
    const name = `person ${++this.#names}`
    const first = await world.join(name, invite, role)
    const linked = role === 'owner' || world.random.below(3) === 0 ? [await world.link(first)] : []
    const member: Member = { name, id: ownIdIn(first.group) as string, devices: [first, ...linked] }
    this.#model.members = [...this.#model.members, member]
    return member
  }

  /**
   * Cy opens one of her devices, and edits, while some relays may be away. If that device is still
   * at a link that Ben knew before his removal, Ben waits there. He must not get her edit.
   */
  async #visit(member: Member): Promise<void> {
    const world = this.#world
    const { random, cluster } = world
    const device = oneOf(random, member.devices)
    const { invite } = device.group
    const removal = this.#model.removals.find(({ links }) =>
      links.some(link => link.cluster === invite.cluster)
    )
    const intruder = removal && (await this.#intrude(removal, device))
    for (const relay of world.relays.values()) relay.isAway = random.below(3) === 0
    await this.#edit(member, await device.open())
    await cluster.run(oneOf(random, [0, random.below(crashWithinMs), visitMs, visitMs]))
    if (removal && intruder) this.#model.checkRemoved(removal, await world.itemsOf(intruder))
    if (random.below(2) !== 0) await this.#syncAndCheck(member, device)
  }

  /** The member stays until her device has synced. The model then knows which items are in a mailbox. */
  async #syncAndCheck(member: Member, device: PersonDevice): Promise<void> {
    const world = this.#world
    const peer = await world.arrive(device)
    this.#model.checkMember(member, await world.itemsOf(peer))
    if (peer.group().snapshot().isInMailbox !== true) return
    for (const item of this.#model.items) item.isInMailbox ||= item.peerId === peer.peerId
  }

  /**
   * Ben opens the device's link in a modified client, refills its mailbox, forges an item, and
   * stays online as a peer.
   */
  async #intrude({ member }: Removal, device: PersonDevice): Promise<Peer> {
    const world = this.#world
    const page = world.newPlainPage()
    const { invite } = device.group
    world.cluster.network.introduce([page.hostOf(invite), device.host])
    const peer = await page.open(invite)
    await world.settled(peer.refillMailbox())
    await world.add(peer, `forged by ${member.name}`)
    await world.cluster.run(visitMs / 4)
    this.#recordOutcome('a modified page', member)
    return peer
  }

  async #edit(author: Member, peer: Peer): Promise<void> {
    const text = `item ${this.#model.items.length}`
    try {
      await this.#world.add(peer, text)
      this.#model.items.push({ text, author, peerId: peer.peerId, isInMailbox: false })
      this.#recordOutcome('edited', author)
    } catch (error) {
      // A write may be refused only by the peer of an old link, once a move has stopped that peer.
      const hasMoved = peer.cluster !== this.#latest.cluster && peer.stopped().snapshot()
      if (!hasMoved || !isRefusedByMove(error)) throw error
    }
  }

  async #remove(): Promise<void> {
    const member = oneOf(this.#world.random, this.#others)
    if (await this.#change('removed', device => removeOn(device, member)))
      this.#model.removed(member, this.#links.slice(1))
  }

  /**
   * Ada removes Ben. Cy edits offline under the old link, and her device then crashes up to three
   * times while it moves to the new one. It must keep its storage, and forget the peers of the old
   * link.
   */
  async #removeAndCrashInMove(): Promise<void> {
    const world = this.#world
    const { random } = world
    const member = oneOf(random, this.#others)
    const device = oneOf(random, member.devices)
    const ownerDevice = this.#owner.devices[0]
    // Cy first meets Ada as a peer, so that her storage lists a member of the old link.
    world.cluster.network.introduce([device.host, ownerDevice.host])
    for (const each of [ownerDevice, device]) await world.arrive(each)
    await world.closeAll(1000)
    await this.#remove()
    const wasRemovedHerself = !this.#others.includes(member)
    if (wasRemovedHerself) return
    const before = await world.offline(device)
    if (before.cluster === this.#latest.cluster) return
    await this.#edit(member, before)
    const { peerId } = before
    for (let crashes = 1 + random.below(3); crashes > 0; crashes--)
      await world.crashInMove(device, before.cluster, random.below(crashWithinEvents))
    this.#recordOutcome('crashed in a move', member)
    const after = await world.offline(device)
    if (after.peerId !== peerId)
      this.#model.problems.push(`VANISHED: ${member.name} has lost her storage in a move`)
    if (after.members().length > 1)
      this.#model.problems.push(`OUTDATED: ${member.name} has members of the old link`)
  }

  async #handOver(): Promise<void> {
    const next = oneOf(this.#world.random, this.#others)
    if (
      await this.#change('handed over', ({ person, group }) => person.handOver(group.id, next.id))
    )
      this.#owner = next
  }

  async #moveToRelays(): Promise<void> {
    await this.#change('moved', ({ person, group }) =>
      person.moveToRelays(group.id, this.#newRelays())
    )
  }

  /**
   * Makes a change of the roster on one of the owner's devices, which crashes in half of the cases.
   * The change *commits* when a relay stores the new roster. Resolves to false if the crash came
   * before that. Otherwise the device's next start must finish the change, and the old link must
   * open no data.
   */
  async #change(what: string, call: (device: PersonDevice) => Promise<void>): Promise<boolean> {
    const world = this.#world
    const device = oneOf(world.random, this.#owner.devices)
    await this.#finishHandover(device)
    const old = this.#latest
    const change = call(device)
    if (world.random.below(2) === 0) await world.settled(change)
    else {
      change.catch(() => undefined)
      await world.cluster.run(world.random.below(crashWithinMs))
      await world.closeAll(1000)
      await world.visit(device)
      this.#recordOutcome('crashed in a change', this.#owner)
    }
    if (device.group.invite.cluster === old.cluster) return false
    this.#links.unshift(device.group.invite)
    this.#recordOutcome(what, this.#owner)
    const leftBehind = await world.itemsOf(await world.newPlainPage().open(old))
    if (leftBehind.length > 0)
      this.#model.problems.push('UNWANTED: the old link still opens the data')
    return true
  }

  /** A new owner's first visit replaces the link, which must not pass for her next change. */
  async #finishHandover(device: PersonDevice): Promise<void> {
    const world = this.#world
    const { group } = await world.settled(checkRoster(device.app.host, device.group.id))
    if (hasMakerSteppedDown(rosterOf(group))) await world.visit(device)
    const { invite } = device.group
    if (invite.cluster !== this.#latest.cluster) this.#links.unshift(invite)
  }

  /**
   * Ada removes Ben, and Cy moves to the new link. The relays are then restored to a time before
   * the removal. Cy must not go back to the old link, and her next visit must repair the roster for
   * the other members, without Ada.
   */
  async #removeAndRestore(): Promise<void> {
    const world = this.#world
    const restore = this.#backUpRelays()
    await this.#remove()
    const member = oneOf(world.random, this.#others)
    for (const device of member.devices) await world.visit(device)
    await restore()
    await world.visit(oneOf(world.random, member.devices))
    for (const other of this.#others) {
      await world.closeAll(1000)
      await this.#visit(other)
    }
    // The restore may have lost edits of Ben's. Only Ada's devices have them, and upload them.
    await world.closeAll(1000)
    for (const device of this.#owner.devices) await world.visit(device)
  }

  /**
   * Ada removes one person on her phone, and another on her laptop. Either the two calls race, or
   * the relays are restored between them, so that the roster forks. Both removals must hold.
   */
  async #removeOnTwoDevices(): Promise<void> {
    const world = this.#world
    const [phone, laptop] = this.#owner.devices
    const [one, other] = this.#others
    if (laptop === undefined || one === undefined || other === undefined) return
    if (world.random.below(2) === 0) {
      await world.settled(Promise.all([removeOn(phone, one), removeOn(laptop, other)]))
      this.#recordOutcome('removed on two devices at once', this.#owner)
    } else {
      const restore = this.#backUpRelays()
      await world.settled(removeOn(phone, one))
      await restore()
      await world.settled(removeOn(laptop, other))
      this.#recordOutcome('forked the roster', this.#owner)
    }
    await world.visit(phone)
    for (const member of [one, other]) this.#model.removed(member, this.#links)
    this.#links.unshift(phone.group.invite)
  }

  /**
   * Cy's page stays open while Ada removes Ben, and a fault keeps the news from it
   * (`open-page.ts`). Once the page's lease has run out, Ben meets it under the old link. Nothing
   * may pass between the two.
   */
  async #removeBesideOpenPage(): Promise<void> {
    const world = this.#world
    const model = this.#model
    const [member, removed] = this.#others
    if (member === undefined || removed === undefined) return
    const [device] = member.devices
    const [owner] = this.#owner.devices
    const peer = await world.arrive(device)
    await world.cluster.run(visitMs + world.random.below(gateMs.lease))
    const { invite } = device.group
    const [what, fault] = oneOf(world.random, Object.entries(openPageFaults))
    const endFault = fault({ relays: [...world.relays.values()], device, peer })
    await world.settled(removeOn(owner, removed))
    model.removed(removed, this.#links)
    this.#links.unshift(owner.group.invite)
    await world.cluster.run(gateMs.lease)
    const page = world.newPlainPage()
    world.cluster.network.introduce([page.hostOf(invite), device.storages.hostOf(invite)])
    const intruder = await page.open(invite)
    await world.settled(intruder.refillMailbox())
    await world.add(intruder, `forged by ${removed.name}`)
    endFault?.()
    await this.#edit(member, await device.open())
    model.checkMember(member, await world.itemsOf(await world.arrive(device)))
    model.checkRemoved(model.removals.at(-1) as Removal, await world.itemsOf(intruder))
    this.#recordOutcome(`kept a page open, with ${what}`, member)
    await world.closeAll(1000)
  }

  /**
   * Takes a snapshot of each relay's disk. Returns a function that closes all pages, and restores
   * those snapshots.
   */
  #backUpRelays(): () => Promise<void> {
    const disks = Array.from(this.#world.relays.values(), relay => ({
      relay,
      disk: relay.snapshot()
    }))
    return async () => {
      await this.#world.closeAll(1000)
      for (const { relay, disk } of disks) relay.restart(disk)
      this.#recordOutcome('restored the relays', this.#owner)
    }
  }

  async #checkFinalState(): Promise<void> {
    const world = this.#world
    const model = this.#model
    for (const device of model.members.flatMap(({ devices }) => devices)) await world.visit(device)
    for (const removal of model.removals) await this.#checkRemovedPerson(removal)
    for (const member of model.members) await this.#checkMemberAtEnd(member)
  }

  /** Ben opens his app, and edits. He must read nothing new, and must be told that he is removed. */
  async #checkRemovedPerson(removal: Removal): Promise<void> {
    const { name, devices } = removal.member
    const [device] = devices
    this.#model.checkRemoved(removal, await this.#world.visit(device, `late edit of ${name}`))
    if (!membershipOf(device.group).link.isRemoved)
      this.#model.problems.push(`UNWANTED: ${name} is not told of her removal`)
  }

  async #checkMemberAtEnd(member: Member): Promise<void> {
    const world = this.#world
    const device = oneOf(world.random, member.devices)
    const texts = await world.itemsOf(await world.arrive(device))
    this.#model.checkMember(member, texts)
    this.#model.checkAtEnd(member, this.#owner, texts, await device.people())
    this.#recordOutcome('checked', member)
    device.crash()
  }

  #newRelays(): readonly string[] {
    const { random, relays } = this.#world
    const length = oneOf(random, [1, 1, 2])
    return Array.from({ length }, (_, index) => `https://relay-${relays.size + index}.example`)
  }

  #recordOutcome(what: string, { name }: Member): void {
    const { trace, time } = this.#world.cluster
    this.#outcomes[`people: ${what}`] = (this.#outcomes[`people: ${what}`] ?? 0) + 1
    trace.add(time.nowMs, '', `APP ${name}: ${what}`)
  }
}

function removeOn({ person, group }: PersonDevice, { id }: Member): Promise<void> {
  return person.remove(group.id, id)
}
