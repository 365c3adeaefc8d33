/**
 * One person's device in a simulation of groups (`people-run.ts`). It runs the real
 * `StandaloneDevice` of `groups/people` on virtual timers and simulated relays. Its `records`, which
 * are the person and her groups, outlast a crash. Calls that are under way at a crash never end.
 */
import { toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { RemoteMailbox } from '../../../src/dynamo/ports/mailbox.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { PeerOptions } from '../../../src/store/api/options.ts'
import { networkGate, type GatedOptions } from '../../../src/store/support/network-gate.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import type { GroupPeople } from '../../../src/groups/api/people.ts'
import { assert } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { storageLinkOf } from '../../../src/store/peer/left-links.ts'
import type { DevicePerson } from '../../../src/groups/people/device-person.ts'
import { directoryEntriesMax, directoryList } from '../../../src/groups/people/cards/directory.ts'
import { believedPeople } from '../../../src/groups/people/cards/signed-cards.ts'
import {
  newPerson,
  type KnownGroup,
  type OwnPerson,
  type Stored
} from '../../../src/groups/people/records/host.ts'
import { StandaloneDevice } from '../../../src/groups/people/standalone-device.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { PeerClock, throttled } from '../../../src/simulation/cluster/peer-clock.ts'
import type { SimulatedRelay } from '../relay/simulated-relay.ts'
import { LinkDevice, settled } from '../links/link-device.ts'
import { ownedWithoutRoster } from './earlier-groups.ts'

const diskMs = 3
/** A timer that is due during a sleep fires within this time after it. */
const wakeMs = 100

export type RelayAt = (url: string) => SimulatedRelay

/** An earlier owner has founded her group with a release up to 0.10.0. */
export type Founder = 'owner' | 'earlier owner'

interface Records {
  groups: readonly KnownGroup[]
  person: OwnPerson
}

export class PersonDevice {
  /** The device's databases, and the peers that run on them. */
  readonly storages: LinkDevice
  readonly clock: PeerClock
  readonly records: Records = { groups: [], person: newPerson }
  /** The first clusters of the groups that this device has founded, as a browser remembers them. */
  readonly founded: Set<string> = new Set()
  /** While this is true, the device's timers stand still. Those of its peers go on. */
  isAsleep = false
  /** The device's timers fire at multiples of this time, as in a hidden tab. Its disk is not slowed. */
  timerGrainMs = 0
  /** While this is true, the device takes writes after its person's removal, as a modified page would. */
  ignoresRemoval = false
  readonly #cluster: Cluster
  readonly #relayAt: RelayAt
  readonly #random: Prng
  #running: StandaloneDevice | undefined

  constructor(cluster: Cluster, relayAt: RelayAt, random: Prng) {
    this.#cluster = cluster
    this.#relayAt = relayAt
    this.#random = random
    this.clock = new PeerClock(cluster.time, 0)
    this.storages = new LinkDevice(cluster, (_peer, url, id) => relayAt(url).mailbox(id))
  }

  /** The running app. Reading it after a crash starts the app again, on the same `records`. */
  get app(): StandaloneDevice {
    return (this.#running ??= this.#start())
  }

  get person(): DevicePerson {
    return this.app.person
  }

  /** Most devices of a run have one group. */
  get group(): KnownGroup {
    const [group] = this.records.groups
    assert(group !== undefined, 'a simulated device has no group')
    return group
  }

  /** The simulated host that has the storage of the device's group. */
  get host(): PeerId {
    return this.storages.hostOf(storageLinkOf(this.group))
  }

  /** Stores a group in the device's list, as opening its link does. An `owner` founds the group. */
  add(invite: Invite, role: Founder | 'member' = 'member'): void {
    const id = toHex(this.app.host.environment.randomBytes(8))
    const group = { id, name: '', invite, movingFrom: [] }
    if (role !== 'member') this.founded.add(invite.cluster)
    const stored = {
      member: () => group,
      owner: () => this.person.own(group),
      'earlier owner': () => ownedWithoutRoster(group, this.app.host.environment)
    }
    this.records.groups = [...this.records.groups, stored[role]()]
  }

  open(): Promise<Peer> {
    return settled(this.#cluster, this.app.open(this.group.id))
  }

  /** The members and their roles, as this device would show them. */
  async people(): Promise<GroupPeople> {
    const read = (await this.open()).range(directoryList, { limit: directoryEntriesMax })
    const { entries } = await settled(this.#cluster, read)
    return believedPeople(this.app.host, this.group, entries)
  }

  /** Takes the steps of `groups.forget`, except that it does not look for unsent edits. */
  async forget(isForced = false): Promise<void> {
    const { app, group } = this
    await app.person.beforeForget(group.id, isForced)
    await (await app.open(group.id)).forget({ force: true, timeoutMs: 0 })
    const last = await app.person.markForgotten(group.id)
    await app.host.groups.update(groups => groups.filter(({ id }) => id !== group.id))
    await app.person.sendFarewells(last)
  }

  crash(): void {
    this.#running = undefined
    this.storages.crash()
  }

  #modifiable(options: PeerOptions & GatedOptions): PeerOptions {
    const gate = options[networkGate]
    if (gate === undefined) return options
    const check = gate.mustTakeWrites.bind(gate)
    gate.mustTakeWrites = () => (this.ignoresRemoval ? undefined : check())
    return options
  }

  #start(): StandaloneDevice {
    // Every wait of the app goes through this timer, which never fires after a crash. So the old
    // app's work stops at its next wait, as that of a closed page does.
    const schedule = (delayMs: number, act: () => void): (() => void) => {
      let isCancelled = false
      const fire = (): void => {
        if (isCancelled || this.#running !== device) return
        if (this.isAsleep) this.#cluster.time.after(wakeMs, fire)
        else act()
      }
      this.#cluster.time.after(delayMs, fire)
      return () => void (isCancelled = true)
    }
    const waitUnlessCrashed = (delayMs: number): Promise<void> =>
      new Promise(resolve => schedule(delayMs, resolve))
    const stored = <Name extends keyof Records>(name: Name): Stored<Records[Name]> => ({
      read: () => waitUnlessCrashed(0).then(() => this.records[name]),
      update: change =>
        waitUnlessCrashed(diskMs).then(() => (this.records[name] = change(this.records[name])))
    })
    const device: StandaloneDevice = new StandaloneDevice({
      environment: {
        schedule: (delayMs, act) =>
          schedule(throttled(this.#cluster.time.nowMs, delayMs, this.timerGrainMs), act),
        wallMs: () => this.clock.wallMs(),
        monotonicMs: () => this.clock.monotonicMs(),
        randomBytes: length => Uint8Array.from({ length }, () => this.#random.below(256))
      },
      relays: undefined,
      groups: stored('groups'),
      person: stored('person'),
      mailbox: (url, id): RemoteMailbox => {
        const port = this.#relayAt(url).mailbox(id)
        return { ...port, append: segment => waitUnlessCrashed(0).then(() => port.append(segment)) }
      },
      warn: message => this.#cluster.trace.add(this.#cluster.time.nowMs, '', `APP ${message}`),
      optionsOf: invite => ({
        ...invite,
        storage: invite.cluster,
        founder: this.founded.has(invite.firstCluster ?? invite.cluster)
      }),
      createPeer: options =>
        waitUnlessCrashed(0).then(() => this.storages.restart(this.#modifiable(options)))
    })
    return device
  }
}
