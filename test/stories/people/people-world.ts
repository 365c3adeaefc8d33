/**
 * The relays and devices of a simulation in which people join a group and are removed
 * (`people-run.ts`, `roles-run.ts`). Its methods are a user's steps, such as joining, linking a second device or
 * visiting. Each lets virtual time pass until the step is done. A group's *link* is its invite;
 * when the owner replaces it, each device *moves* its data to the new link.
 */
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { newSecret } from '../../../src/store/engine/input/secret.ts'
import { inviteOf } from '../../../src/store/engine/invite/invite.ts'
import { isOut } from '../../../src/groups/people/records/removal.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { SimulatedRelay } from '../relay/simulated-relay.ts'
import { LinkDevice, settled } from '../links/link-device.ts'
import { PersonDevice, type Founder, type RelayAt } from './person-device.ts'

/**
 * The time that a device needs to read the roster, move to a new link, and sync with the mailbox
 * once.
 */
export const visitMs = 4000

export class PeopleWorld {
  readonly random: Prng
  readonly cluster: Cluster
  readonly relays: Map<string, SimulatedRelay> = new Map()
  readonly #devices: Pick<LinkDevice, 'crash'>[] = []

  constructor(seed: string, trace = false) {
    this.random = prng(seed)
    this.cluster = new Cluster({ seed, peers: 0, replicas: 'all', trace })
  }

  /** Returns the relay at this URL. The first call for a URL starts one. */
  readonly relayAt: RelayAt = url => {
    const relay = this.relays.get(url) ?? new SimulatedRelay(this.cluster.time)
    this.relays.set(url, relay)
    return relay
  }

  /** Lets virtual time pass until `work` has resolved or rejected. */
  settled<Result>(work: Promise<Result>): Promise<Result> {
    return settled(this.cluster, work)
  }

  newInvite(relays: readonly string[]): Invite {
    const bytes = (length: number): Uint8Array =>
      Uint8Array.from({ length }, () => this.random.below(256))
    return inviteOf(newSecret({ bytes }), { relays })
  }

  newDevice(): PersonDevice {
    const device = new PersonDevice(this.cluster, this.relayAt, this.random)
    this.#devices.push(device)
    return device
  }

  /** A modified page, which reads no roster. */
  newPlainPage(): LinkDevice {
    const page = new LinkDevice(this.cluster, (_peer, url, id) => this.relayAt(url).mailbox(id))
    this.#devices.push(page)
    return page
  }

  /** A new person opens the group's link on a new device, and makes her first visit. */
  async join(name: string, invite: Invite, role?: Founder): Promise<PersonDevice> {
    const device = this.newDevice()
    await this.settled(device.person.setName(name))
    device.add(invite, role)
    await this.visit(device)
    return device
  }

  /** Adds `second` to the devices of the person who has `first`, by a device link. */
  async link(first: PersonDevice, second: PersonDevice = this.newDevice()): Promise<PersonDevice> {
    const link = await this.settled(first.person.deviceLink('https://app.example'))
    await this.settled(second.person.linkDevice(link, { confirm: () => true }))
    return second
  }

  /**
   * Opens the app, and lets it sync. The device may move to a newer link meanwhile, so this opens
   * the group a second time, and resolves to the peer of that link.
   */
  async arrive(device: PersonDevice): Promise<Peer> {
    // As in a page, a keyring that cannot be reached stops nothing.
    device.person.syncKeyring('always').catch(() => undefined)
    await device.open()
    await this.cluster.run(visitMs)
    return device.open()
  }

  /** Closes all pages, makes all relays unreachable, and opens the app on this device. */
  async offline(device: PersonDevice): Promise<Peer> {
    await this.closeAll(1000)
    for (const relay of this.relays.values()) relay.isAway = true
    return device.open()
  }

  /**
   * Opens the app, and waits until the device has stored a link other than `old`, which is a
   * cluster's name. Its data is then still being moved. The device crashes after `events` more
   * events of virtual time.
   */
  async crashInMove(device: PersonDevice, old: string, events: number): Promise<void> {
    const { cluster } = this
    await this.closeAll(1000)
    void device.app.open(device.group.id)
    await cluster.runUntil(() => device.group.invite.cluster !== old, visitMs)
    const last = cluster.time.happened + events
    await cluster.runUntil(() => cluster.time.happened >= last, visitMs)
    device.crash()
  }

  /** A whole visit, which may add an item. Resolves to the items that the device then has. */
  async visit(device: PersonDevice, item?: string): Promise<readonly string[]> {
    const peer = await this.arrive(device)
    if (item !== undefined) await this.addAnyway(device, peer, item)
    await this.cluster.run(visitMs / 4)
    const items = await this.itemsOf(peer)
    device.crash()
    return items
  }

  async add(peer: Peer, item: string): Promise<void> {
    await this.settled(peer.put(['items', item], null, item, { until: 'saved here' }))
  }

  /** A device that knows that it is out adds the item all the same, as a modified page would. */
  async addAnyway(device: PersonDevice, peer: Peer, item: string): Promise<void> {
    device.ignoresRemoval = isOut(device.group)
    const added = this.add(peer, item)
    await added.finally(() => (device.ignoresRemoval = false))
  }

  async itemsOf(peer: Peer): Promise<readonly string[]> {
    const { entries } = await this.settled(peer.range('items', { limit: 10_000 }))
    return entries.flatMap(({ texts }) => texts.map(String))
  }

  /** Crashes all devices, makes all relays reachable again, and lets `gapMs` pass. */
  async closeAll(gapMs: number): Promise<void> {
    for (const device of this.#devices) device.crash()
    for (const relay of this.relays.values()) relay.isAway = false
    this.cluster.network.introduce([])
    await this.cluster.run(gapMs)
  }
}
