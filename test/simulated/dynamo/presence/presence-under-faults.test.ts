/**
 * Visitors come, move, hide, leave and vanish while the cluster fails around them. Whenever the
 * faults have ended for a while, each sees exactly those who are there, as they are. At no time is
 * a visitor seen under another peer id.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { sample } from '../../../setup/sample.ts'
import { GuardedCluster, own } from '../../authority.ts'
import { enter, type Guest } from './rooms.ts'

/** Time for a lease to run out, and then for the copy of a lost host to fade. */
const calmMs = 16_000

class Story {
  readonly cluster: GuardedCluster
  readonly #random: Prng
  readonly #servers: PeerId[] = []
  readonly #clients: PeerId[] = []
  /** Each guest with what it says; `undefined` while it hides. */
  readonly #present = new Map<Guest, number | undefined>()
  readonly everybody: Guest[] = []
  readonly #leaving = new Set<PeerId>()
  #moves = 0

  constructor(seed: number) {
    this.#random = prng(seed)
    const neighbours = seed % 4 === 3 ? { neighboursMax: 2 } : {}
    this.cluster = new GuardedCluster({
      seed,
      trace: false,
      peers: 0,
      replicas: this.#pick([1, 2, 3]),
      ...neighbours
    })
    // Every third cluster has only tabs.
    for (let index = 0; index < 4; index++) this.#addServer(seed % 3 !== 0 && index < 3)
  }

  async begin(): Promise<void> {
    await this.cluster.comeUp()
    for (let index = 0; index < 3; index++)
      this.#clients.push(await this.cluster.client(own('hall')))
  }

  async act(): Promise<void> {
    const running = this.cluster
      .running()
      .filter(({ ringPeer, isStarting }) => ringPeer !== undefined && !isStarting)
    const guest = this.#present.size > 0 ? this.#pick([...this.#present.keys()]) : undefined
    const kind = this.#pick(['enter', 'enter', 'move', 'move', 'move', 'hide', 'leave'])
    if (kind === 'enter' || guest === undefined) {
      const at = running.filter(
        ({ ringPeer }) => ringPeer?.status === 'up' && !this.#leaving.has(ringPeer.self)
      )
      if (at.length === 0) return
      const newcomer = await enter(
        this.cluster,
        this.#pick(at).peer,
        `guest ${String(this.everybody.length).padStart(3, '0')}`
      )
      this.everybody.push(newcomer)
      return this.#say(newcomer, ++this.#moves)
    }
    if (kind !== 'leave') return this.#say(guest, kind === 'move' ? ++this.#moves : undefined)
    guest.leave()
    this.#present.delete(guest)
  }

  fail(): void {
    const { cluster } = this
    const faults: readonly (() => unknown)[] = [
      () => this.recover(),
      () => {
        const side = cluster.peers.filter(() => this.#random.fraction() < 0.5)
        cluster.partition(
          side,
          cluster.peers.filter(peer => !side.includes(peer))
        )
      },
      () => cluster.partition([this.#pick(this.#clients)], [this.#pick(this.#servers)]),
      () => cluster.network.reset(this.#pick(this.#clients), this.#pick(this.#servers)),
      () =>
        cluster.network.clog(
          this.#pick(this.#servers),
          this.#pick(this.#clients),
          this.#random.below(9000)
        ),
      () =>
        cluster.network.clog(
          this.#pick(this.#clients),
          this.#pick(this.#servers),
          this.#random.below(9000)
        ),
      () =>
        cluster
          .peer(this.#pick(cluster.peers))
          .pause(this.#random.below(9000), this.#pick(['stopped', 'asleep'])),
      () => this.#crash(this.#pick(this.#servers)),
      () => this.#crash(this.#pick(this.#clients)),
      () => this.#servers.length < 6 && this.#addServer(this.#random.fraction() < 0.5),
      () => this.#leaving.size === 0 && this.#depart(this.#pick(this.#servers.slice(2)))
    ]
    this.#pick(faults)()
  }

  recover(): void {
    const { cluster } = this
    cluster.heal()
    for (const peer of cluster.running()) peer.resume()
    for (const peer of cluster.peers)
      if (!cluster.departed.has(peer) && !cluster.peer(peer).isRunning) cluster.start(peer)
  }

  /** What each guest that is still there sees, and what it should see. */
  sights(): { readonly seen: unknown; readonly truth: unknown } {
    const guests = [...this.#present.keys()]
    const truth = [...this.#present].flatMap(([{ name }, state]) =>
      state === undefined ? [] : [`${name}: ${state}`]
    )
    return {
      seen: guests.map(({ room }) =>
        room.snapshot().map(({ name, state }) => `${name}: ${String(state)}`)
      ),
      truth: guests.map(() => truth)
    }
  }

  #say(guest: Guest, state: number | undefined): void {
    this.#present.set(guest, state)
    guest.room.set(state === undefined ? undefined : { name: guest.name, state })
  }

  #crash(peer: PeerId): void {
    if (!this.cluster.peer(peer).isRunning) return
    this.cluster.crash(peer)
    for (const guest of this.#present.keys()) if (guest.at === peer) this.#present.delete(guest)
  }

  #depart(peer: PeerId): void {
    this.#leaving.add(peer)
    for (const guest of this.#present.keys())
      if (guest.at === peer && this.#present.delete(guest)) guest.leave()
    void this.cluster
      .peer(peer)
      .call(leaving => leaving.leave())
      .catch(() => undefined)
  }

  #addServer(durable: boolean): void {
    this.#servers.push(this.cluster.admit(() => ({ role: 'replica' }), { durable }))
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item
  }
}

test.each(Array.from({ length: sample(16) }, (_, seed) => seed))(
  'all visitors end seeing those who are there (seed %i)',
  async seed => {
    const story = new Story(seed)
    const { cluster } = story
    const random = prng(`pauses ${seed}`)
    await story.begin()
    const { quality } = cluster.network
    for (let round = 0; round < 2; round++) {
      cluster.network.quality = {
        ...quality,
        lossPerMille: 50,
        duplicatePerMille: 50,
        tailPerMille: 50,
        tailMs: 2000
      }
      for (let step = 0; step < 30; step++) {
        if (step % 3 === 0) story.fail()
        await story.act()
        await cluster.run([0, 30, 300, 3000][random.below(4)] ?? 0)
      }
      cluster.network.quality = quality
      story.recover()
      await cluster.run(calmMs)
      const { seen, truth } = story.sights()
      expect(seen).toEqual(truth)
    }
    const homes = new Map(story.everybody.map(({ name, at }) => [name, at]))
    const sightings = story.everybody.flatMap(({ seen }) => seen.flat())
    expect(sightings.filter(({ self }) => !self).length).toBeGreaterThan(0)
    expect(sightings.filter(({ name, peerId }) => homes.get(name) !== peerId)).toEqual([])
  }
)
