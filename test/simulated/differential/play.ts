/**
 * Runs a program in the simulator of one build, and records what its users observe. Each step begins
 * at a fixed virtual time, after the cluster has settled. So two builds that differ only in their
 * messages or their speed give the same observations.
 */
import type { ImportOptions, Peer } from '../../../src/entry/public.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'
import type { SimulatedRelay } from '../../stories/relay/simulated-relay.ts'
import { collected } from '../../setup/collected.ts'
import type { Build } from './build.ts'
import { Device } from './device.ts'
import { resultOf, type Observation } from './observation.ts'
import { dayMs, stepMs, type Page } from './page.ts'
import {
  ids,
  isCall,
  users,
  type Happening,
  type Program,
  type Step,
  type User
} from './program.ts'
import { ShownStates } from './shown-states.ts'

const browser = { durable: false, isEntrance: false }
const profiles = {
  group: browser,
  mailbox: browser,
  clients: { ...browser, weight: 0 },
  servers: {}
}
/** The option `relays` demands a generated secret. This one guards nothing. */
const secret = '8k8xf-b878w-en2nq-njvuw-hzpqi'

/** All users take these steps together, after each program. */
const ending = ['look', 'go online', 'look', 'go offline', 'restart', 'look'] as const

export async function play(build: Build, program: Program): Promise<readonly Observation[]> {
  const { topology, steps } = program
  const cluster = await build.simulateCluster({
    peers: topology === 'clients' ? 3 : 0,
    replicas: isGroup(program) ? 'all' : 3,
    evictAfterMs: 90 * dayMs,
    comesUp: false,
    trace: false
  })
  const player = new Player(build, cluster, program)
  const rounds = [
    ...steps.map(step => [step]),
    ...ending.map(call => users.map((user): Step => ({ user, kind: 'peer', call })))
  ]
  // A page needs longer to notice that its relay has gone or returned.
  const roundMs = topology === 'mailbox' ? 4 * stepMs : stepMs
  const settle = (): Promise<void> => cluster.run(roundMs - (cluster.time.nowMs % roundMs))
  await settle()
  for (const [at, round] of rounds.entries()) {
    for (const step of round) await player.take(step, at)
    if (at < rounds.length - 1) await settle()
    if (program.family === 'states') player.noteStates(at)
  }
  return player.observations
}

function isGroup({ topology }: Program): boolean {
  return topology === 'group' || topology === 'mailbox'
}

class Player {
  readonly observations: Observation[] = []
  readonly #build: Build
  readonly #cluster: Cluster
  readonly #program: Program
  readonly #relay: SimulatedRelay
  readonly #devices: Record<User, Device>
  readonly #states = { ada: new ShownStates(), ben: new ShownStates(), cy: new ShownStates() }
  readonly #offline = new Set<User>()
  /** The file of the last export, which any user may import. */
  #backup: readonly Uint8Array[] | undefined
  /** Days pass by a jump of all wall clocks, because to simulate them would take minutes. */
  #skippedMs = 0

  constructor(build: Build, cluster: Cluster, program: Program) {
    this.#build = build
    this.#cluster = cluster
    this.#program = program
    this.#relay = new build.SimulatedRelay(cluster.time)
    // The relay is far away, so that a state which lasts one round trip is sure to be shown.
    this.#relay.delayMs = 150
    this.#devices = {
      ada: this.#newDevice('ada'),
      ben: this.#newDevice('ben'),
      cy: this.#newDevice('cy')
    }
  }

  async take(step: Step, at: number): Promise<void> {
    const { user } = step
    if (isCall(step))
      await this.#observe({ at, user, of: 'call', id: step.id }, page => page.call(step, `#${at}`))
    else if (step.kind === 'peer') await this.#happenings(user, at)[step.call]()
  }

  noteStates(at: number): void {
    for (const user of users)
      for (const [id, result] of this.#states[user].take())
        this.#note({ at, user, of: 'states', id }, result)
  }

  #happenings(user: User, at: number): Record<Happening['call'], () => Promise<void> | void> {
    const [cluster, device] = [this.#cluster, this.#devices[user]]
    const setClock = (errorMs: number) => (): void => {
      cluster.peer(device.host).clock.wallSkewMs = this.#skippedMs + errorMs
    }
    return {
      'go offline': () => {
        this.#offline.add(user)
        cluster.network.isolate(device.host)
      },
      'go online': () => {
        this.#offline.delete(user)
        cluster.network.reconnect(device.host)
      },
      restart: () => device.restart(),
      'add members': () => {
        if (!isGroup(this.#program))
          for (let count = 0; count < 2; count++) cluster.add({ weight: 4 })
        else {
          cluster.add(this.#profile)
          cluster.network.introduce(cluster.peers)
        }
      },
      look: () => this.#look(user, at),
      wait: () => undefined,
      'hide the page': () => device.setHidden(true),
      'show the page': () => device.setHidden(false),
      'stop the relay': () => {
        this.#relay.isAway = true
        this.#relay.restart()
      },
      'start the relay': () => void (this.#relay.isAway = false),
      'take a new device': () => {
        cluster.crash(device.host)
        cluster.departed.add(device.host)
        this.#devices[user] = this.#newDevice(user)
      },
      export: () => this.#export(user, at),
      import: () => this.#import(user, at, undefined),
      'import with merge': () => this.#import(user, at, 'merge'),
      'import with restore': () => this.#import(user, at, 'restore'),
      'import with skip': () => this.#import(user, at, 'skip'),
      'let a day pass': () => {
        this.#skippedMs += dayMs
        for (const host of cluster.peers) cluster.peer(host).clock.wallSkewMs += dayMs
      },
      'set the clock a month ahead': setClock(30 * dayMs),
      'set the clock an hour ahead': setClock(dayMs / 24),
      'set the clock a day back': setClock(-dayMs),
      'set the clock right': setClock(0)
    }
  }

  get #profile(): PeerProfile {
    const { topology } = this.#program
    const profile = { ...profiles[topology], wallSkewMs: this.#skippedMs }
    if (topology !== 'mailbox') return profile
    const options = { secret, relays: 'https://relay.example', mailbox: true }
    return {
      ...profile,
      mailboxes: { options, connect: (_peer, _url, id) => this.#relay.mailbox(id) }
    }
  }

  #newDevice(user: User): Device {
    const { network } = this.#cluster
    const device = new Device(this.#build, this.#cluster, this.#profile, peer => {
      if (this.#program.family === 'states') this.#states[user].watch(peer)
    })
    if (this.#offline.has(user)) network.isolate(device.host)
    if (isGroup(this.#program)) network.introduce(this.#cluster.peers)
    return device
  }

  #export(user: User, at: number): Promise<void> {
    const { warnings } = this.#devices[user]
    return this.#observe({ at, user, of: 'call', id: 'export' }, async (_page, peer) => {
      warnings.length = 0
      this.#backup = await collected(peer.export())
      return { hasWarned: warnings.some(text => /backup|export/.test(text)) }
    })
  }

  async #import(user: User, at: number, stale: ImportOptions['stale']): Promise<void> {
    const backup = this.#backup
    if (backup === undefined) return
    await this.#observe({ at, user, of: 'call', id: 'import' }, async (_page, peer) => {
      const { copies, skipped } = await peer.import(backup, { stale })
      // On a ring, no rule says which spare copies a peer holds.
      return isGroup(this.#program) ? { copies, skipped } : { hasSkipped: skipped > 0 }
    })
  }

  async #look(user: User, at: number): Promise<void> {
    const { steps, family } = this.#program
    const kind = steps.find(isCall)?.kind
    if (family === 'backups' && isGroup(this.#program))
      await this.#observe(
        { at, user, of: 'read', id: 'firstSync' },
        async (_page, peer) => peer.group({ progress: true }).snapshot().firstSync
      )
    if (kind === undefined) return
    for (const id of ids) {
      await this.#observe({ at, user, of: 'read', id }, page => page.read(kind, id))
      // On a ring, no rule says which spare copies a peer holds.
      if (kind === 'key' && isGroup(this.#program))
        await this.#observe({ at, user, of: 'holdings', id }, page => page.holdings(id))
    }
  }

  async #observe(place: Place, act: (page: Page, peer: Peer) => Promise<unknown>): Promise<void> {
    const result = resultOf(this.#build, async () => {
      const { page, peer } = await this.#devices[place.user].started
      return act(page, peer)
    })
    let isSettled = false
    void Promise.allSettled([result]).then(() => (isSettled = true))
    const hasEnded = await this.#cluster.runUntil(() => isSettled, 8 * stepMs)
    this.#note(place, hasEnded ? await result : 'no answer')
  }

  #note(place: Place, result: string): void {
    this.observations.push({ ...place, isOffline: this.#offline.has(place.user), result })
  }
}

type Place = Omit<Observation, 'result' | 'isOffline'>
