/**
 * A run with users' devices. An app on each of them edits shared lists and shows them on screens,
 * while devices and servers fail. The checks are those of a user, against a model of what each user
 * did (`edits.ts`). Then the faults stop, and all must converge. With `tabs`, each device shows the
 * app in several tabs (`device-tabs.ts`).
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import type { BatchOperation } from '../../../src/dynamo/protocol/machine/effect.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'
import { messageFaults } from '../../../src/simulation/faults/fault-kinds.ts'
import { FaultSchedule } from '../../../src/simulation/faults/fault-schedule.ts'
import { Faults } from '../../../src/simulation/faults/faults.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import { marksIn } from './app.ts'
import { deviceActions } from './device-faults.ts'
import { drawDeviceRun, type DeviceProfile, type DeviceRunProfile } from './device-profile.ts'
import { Device } from './device.ts'
import { EditChecks } from './edit-checks.ts'
import { checkFinalState } from './ending.ts'
import type { Edit } from './edits.ts'
import { Errands } from './errands.ts'
import { entryBy, grantsOf } from './login.ts'
import { readersKeptBytesMax } from './read-lists.ts'
import { Reading } from './reading.ts'
import { Scene } from './scene.ts'
import { tabActions } from './tab-faults.ts'
import { User } from './user.ts'
import { ValueChecks } from './value-checks.ts'
import type { StoryFaultKind } from '../fault-kinds.ts'
import { singlesOf } from '../../setup/dynamo/singles.ts'

const lookEveryMs = 1000
/** Users who cannot make all their edits in this time, because their devices are away, give up. */
const playMsMax = 1_800_000

export function simulateDevices(options: StoryOptions): Promise<SimulationResult> {
  return new DeviceRun(options).run()
}

class DeviceRun {
  readonly #options: StoryOptions
  readonly #random: Prng
  readonly #profile: DeviceRunProfile
  readonly #cluster: Cluster
  readonly #scene: Scene
  readonly #values: ValueChecks
  readonly #checks: EditChecks
  readonly #errands: Errands
  readonly #reading: Reading | undefined
  readonly #faults: Faults<StoryFaultKind>
  readonly #devices: Device[] = []
  readonly #users: User[] = []
  readonly #forgotten = { reaped: 0, discarded: 0 }
  /** Until this time, no edits are made and no faults begin. The fault `night` sets it. */
  #pausedUntilMs = 0

  constructor(options: StoryOptions) {
    this.#options = options
    this.#random = prng(`devices ${options.seed}`)
    this.#profile = drawDeviceRun(this.#random, options)
    this.#cluster = this.#createCluster()
    this.#scene = new Scene(this.#cluster, this.#profile)
    this.#values = new ValueChecks(this.#scene)
    this.#checks = new EditChecks(this.#scene, this.#values)
    this.#errands = new Errands(this.#scene, this.#random.fork('errands'))
    if (this.#profile.habits.reads === true)
      this.#reading = new Reading(this.#scene, this.#random.fork('reading'), this.#devices)
    this.#faults = this.#createFaults()
    this.#scene.faults = this.#faults
  }

  async run(): Promise<SimulationResult> {
    const scene = this.#scene
    try {
      for (let server = 0; server < this.#profile.servers; server++) this.#cluster.add()
      // A quarter of the runs are in the middle of a rolling upgrade.
      if (prng(`releases ${this.#options.seed}`).below(4) === 0)
        this.#cluster.olderPeers.add(this.#cluster.peers[0] as PeerId)
      await this.#cluster.comeUp()
      this.#options.prepare?.(this.#cluster)
      await this.#reading?.fill()
      for (const profile of this.#profile.devices) this.#addDevice(profile)
      await this.#cluster.run(2000)
      this.#faults.start()
      this.#reading?.start()
      await this.#runWorkload()
      this.#endFaults()
      await checkFinalState(scene, this.#values, this.#users)
      await this.#errands.checkFinalState(this.#anyRunningServer())
      await this.#reading?.checkFinalState()
    } catch (error) {
      scene.problems.push(
        `the run broke: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
      )
    }
    return this.#result()
  }

  #endFaults(): void {
    this.#reading?.stop()
    for (const device of this.#devices) device.heal()
    for (const peer of this.#cluster.peers) this.#cluster.peer(peer).clock.wake()
    this.#faults.stop()
  }

  #anyRunningServer(): PeerId | undefined {
    return this.#cluster
      .running()
      .map(({ peer }) => peer)
      .find(peer => this.#deviceOf(peer) === undefined && !this.#cluster.departed.has(peer))
  }

  /** Lets random users edit until the run has all its edits, or its time is over. */
  async #runWorkload(): Promise<void> {
    const random = this.#random.fork('turns')
    const { edits, editEveryMs } = this.#profile
    const scene = this.#scene
    const editsLeft = (): number => edits - scene.edits.all.length
    const act = (user: User): void => {
      const { device, tab } = user
      const page = tab.usablePage
      if (page === undefined || editsLeft() <= 0) return
      user.act(page, editsLeft())
      if (this.#profile.habits.hasErrands === true && random.below(2) === 0)
        this.#errands.begin(device, tab.name, page)
      device.onNextEdit?.(tab)
      device.onNextEdit = undefined
    }
    // Users often edit something as soon as the app is open.
    for (const user of this.#users)
      user.tab.onOpen.push(() =>
        random.below(2) === 0
          ? this.#cluster.time.after(random.below(100), () => act(user))
          : undefined
      )
    while (editsLeft() > 0 && scene.nowMs < playMsMax) {
      await this.#cluster.run(
        Math.max(random.below(Math.ceil(3 * editEveryMs)), this.#pausedUntilMs - scene.nowMs)
      )
      const user = this.#users[random.below(this.#users.length)] as User
      const page = user.tab.usablePage
      if (page === undefined) continue
      this.#checks.noneOverdue(user.device, user.tab)
      if (random.below(8) === 0) user.tab.navigate()
      if (random.below(4) === 0) user.status.decide(page)
      act(user)
    }
    await this.#cluster.run(Math.max(lookEveryMs, this.#pausedUntilMs - scene.nowMs))
  }

  #addDevice(profile: DeviceProfile): void {
    const scene = this.#scene
    const { role, ticketMs, settleMs, distanceMs } = profile
    const terms = (): object =>
      role === 'member'
        ? { role: 'replica' }
        : { role, grants: grantsOf(this.#deviceOf(name)?.login ?? 'user'), lifetimeMs: ticketMs }
    const name: PeerId = this.#cluster.add({
      weight: 1,
      durable: false,
      hasTabs: profile.tabs !== undefined,
      settleMs,
      isEntrance: false,
      ...(this.#reading && { keptBytesMax: readersKeptBytesMax }),
      ...this.#admission(terms)
    })
    const random = this.#random.fork(`app of ${name}`)
    const device = new Device(scene, this.#values, name, profile, random.fork('pages'))
    this.#cluster.network.lines.set(name, { bytesPerMs: Infinity, distanceMs })
    scene.trace(name, () => `runs on ${JSON.stringify(profile)}`)
    this.#devices.push(device)
    for (const [index, tab] of device.tabs.entries()) {
      const habits = random.fork(index === 0 ? 'user' : `user of ${tab.name}`)
      this.#users.push(new User(scene, this.#checks, device, tab, habits))
    }
  }

  /** Peers need tickets with these `terms` only if some device is a client. Otherwise all may join. */
  #admission(terms: () => object): Pick<PeerProfile, 'entry'> {
    return this.#profile.devices.some(({ role }) => role === 'client')
      ? { entry: entryBy(() => this.#cluster, terms) }
      : {}
  }

  #deviceOf(peer: PeerId): Device | undefined {
    return this.#devices.find(({ name }) => name === peer)
  }

  #createCluster(): Cluster {
    const { seed, trace = false } = this.#options
    const { graceMs, evictAfterMs, network } = this.#profile
    const profile = (): PeerProfile => ({
      weight: 4,
      mayRollBack: true,
      ...this.#admission(() => ({ role: 'operator' }))
    })
    const cluster = new Cluster({
      seed: `devices ${seed}`,
      peers: 0,
      trace,
      network,
      evictAfterMs,
      tombstoneGraceMs: graceMs,
      profile
    })
    cluster.withholds = (effect, from) =>
      effect.to !== from && this.#deviceOf(effect.to)?.outage === 'deaf'
    cluster.observer = {
      // A server that was restarted in its sleep must not run on a clock that is ahead: it would
      // delete offers early.
      sent: (from, to, message) => {
        cluster.peer(from).clock.wake()
        for (const single of singlesOf(message)) {
          if (single.type === 'put-result' && single.status === 'full')
            this.#scene.toldFullAtMs.set(to, cluster.time.nowMs)
          this.#errands.sent(from, single)
        }
        this.#reading?.sent(from, to, message)
      },
      reported: (_peer, { type }) => {
        if (type === 'tombstone-reaped') this.#forgotten.reaped += 1
        if (type === 'key-discarded') this.#forgotten.discarded += 1
      },
      becameDurable: (peer, batch) => this.#recordStored(peer, batch),
      threw: (peer, error) =>
        this.#scene.problems.push(
          `${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`
        )
    }
    return cluster
  }

  #recordStored(peer: PeerId, batch: readonly BatchOperation[]): void {
    this.#errands.stored(peer, batch)
    for (const operation of batch)
      if (operation.type === 'put')
        this.#recordRow(peer, this.#scene.edits.marked(marksIn(operation.value)))
  }

  /**
   * Records in the model that a peer has stored a row with these edits: which servers hold each
   * edit, when its own device stored it, and which edits of other tabs it may carry along.
   */
  #recordRow(peer: PeerId, inRow: readonly Edit[]): void {
    const { nowMs } = this.#scene
    const isServer = this.#deviceOf(peer) === undefined
    for (const edit of inRow) {
      if (isServer && !edit.holders.has(peer)) edit.holders.set(peer, nowMs)
      if (peer !== edit.device) continue
      edit.storedAtMs = Math.min(edit.storedAtMs, nowMs)
      // The device's row may be stored a moment after the server's, since both go side by side.
      if (edit.holders.size === 0 || edit.storedAtMs === nowMs)
        for (const other of inRow) if (other.tab !== edit.tab) edit.mayCarry.add(other)
    }
  }

  #createFaults(): Faults<StoryFaultKind> {
    const { kinds, faultsEveryMs, longestFaultMs, servers, devices, graceMs } = this.#profile
    const only =
      this.#options.only && new Set(this.#options.only.filter(entry => typeof entry === 'number'))
    const rest = (forMs: number): void => void (this.#pausedUntilMs = this.#scene.nowMs + forMs)
    return new Faults(
      this.#cluster,
      new FaultSchedule(this.#random.fork('faults'), kinds, faultsEveryMs, only),
      {
        longestMs: longestFaultMs,
        pauseMsMax: longestFaultMs,
        membersMin: Math.min(servers, 2),
        membersMax: servers + devices.length + 1,
        longAbsenceMs: graceMs,
        furtherActions: {
          ...deviceActions({ scene: this.#scene, devices: this.#devices, rest }),
          ...tabActions(this.#devices)
        },
        isDevice: peer => this.#deviceOf(peer) !== undefined,
        isSuspended: () => this.#scene.nowMs < this.#pausedUntilMs
      }
    )
  }

  #result(): SimulationResult {
    const { network, trace, time } = this.#cluster
    const { problems, outcomes } = this.#scene
    const { servers, devices, operations } = this.#profile
    const { lost, repeated, late, sent } = network.statistics
    return {
      ok: problems.length === 0,
      problems,
      peers: servers + devices.length,
      operations,
      schedule: this.#faults.events,
      selection: [
        ...messageFaults.filter(fault => network.statistics[fault] > 0),
        ...this.#faults.events.map(({ number }) => number)
      ],
      trace: trace.lines,
      fingerprint: trace.fingerprint,
      statistics: {
        faults: { ...this.#faults.counts, ...this.#forgotten, lost, repeated, late },
        outcomes,
        events: time.happened,
        virtualMs: time.nowMs,
        messages: sent,
        repeatedShown: 0
      },
      replay: replayOf(this.#options)
    }
  }
}
