/** What can happen to the peers of a story: the parts that its steps are made of. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { startAgain } from '../../../src/simulation/faults/fault-kinds.ts'
import type { AcknowledgedWrites } from './acknowledged-writes.ts'
import type { Setting } from './setting.ts'

const shortOutageMsMax = 30_000
/**
 * Outages scale with the grace period so that some exceed it, but only for grace periods up to this
 * length.
 */
const outlivedGraceMsMax = 300_000
const restWithinMs = 900_000
/** Time in which peers that were away compare what they hold with others. */
const comparedWithinMs = 40_000

export class Scene {
  readonly cluster: Cluster
  readonly setting: Setting
  readonly random: Prng
  readonly writes: AcknowledgedWrites
  /** What happened, in a line each. */
  readonly told: string[] = []
  readonly #leaving = new Set<PeerId>()
  #hasLostDisk = false

  constructor(cluster: Cluster, setting: Setting, random: Prng, writes: AcknowledgedWrites) {
    this.cluster = cluster
    this.setting = setting
    this.random = random
    this.writes = writes
  }

  tell(what: string): void {
    this.told.push(`${seconds(this.cluster.time.nowMs)}: ${what}`)
  }

  /** Peers that have not left, running or not. */
  members(): readonly PeerId[] {
    return this.cluster.peers.filter(peer => !this.cluster.departed.has(peer))
  }

  anyMember(): PeerId {
    return this.#drawOf(this.members()) ?? this.join()
  }

  /** A running peer that is up, excluding `other`. */
  anyoneBut(other: PeerId): PeerId | undefined {
    return this.#drawOf(this.#up().filter(peer => peer !== other))
  }

  isOneIn(count: number): boolean {
    return this.random.below(count) === 0
  }

  /** Half of all outages are short. */
  drawOutageMs(): number {
    return this.isOneIn(2) ? this.random.below(shortOutageMsMax) : this.drawLongOutageMs()
  }

  /** From half of the grace to three times as long. */
  drawLongOutageMs(): number {
    const graceMs = Math.min(this.setting.tombstoneGraceMs, outlivedGraceMsMax)
    return Math.round(graceMs * (0.5 + 2.5 * this.random.fraction()))
  }

  /** Long enough for an eviction, a delete, and the reaping of its tombstone. */
  drawReapingOutageMs(): number {
    return Math.round(
      Math.min(this.setting.tombstoneGraceMs, outlivedGraceMsMax) * (1.5 + this.random.fraction())
    )
  }

  /**
   * Reconnects absent peers for a few seconds, or too briefly to hand off all their offline writes.
   */
  async meetBriefly(): Promise<void> {
    await this.runUpTo(this.isOneIn(2) ? 100 : 3000)
  }

  /** Lets up to `ms` pass. */
  async runUpTo(ms: number): Promise<void> {
    await this.cluster.run(this.random.below(ms))
  }

  join(): PeerId {
    const peer = this.cluster.add()
    this.tell(`${peer} joins`)
    return peer
  }

  /** Somebody leaves for good, while more than N stay. */
  leave(): PeerId | undefined {
    const staying = this.#up().filter(peer => !this.#leaving.has(peer))
    const peer = staying.length > this.setting.replicas + 1 ? this.#drawOf(staying) : undefined
    if (peer === undefined) return undefined
    this.#leaving.add(peer)
    this.cluster.peer(peer).leave()
    this.tell(`${peer} leaves`)
    return peer
  }

  /** A peer is cut off, frozen, stopped or crashed, and comes back by itself. */
  takeAway(peer: PeerId, forMs = this.drawOutageMs()): void {
    if (this.cluster.departed.has(peer)) return
    const how =
      (['is cut off', 'freezes', 'stops', 'crashes', 'crashes'] as const)[this.random.below(5)] ??
      'crashes'
    this.tell(`${peer} ${how} for ${seconds(forMs)}`)
    if (how === 'is cut off') this.cutOff(peer, forMs)
    else if (how === 'freezes') this.cluster.peer(peer).pause(forMs)
    else if (how === 'stops') void this.cluster.peer(peer).stop()
    else this.cluster.crash(peer)
    if (how === 'stops' || how === 'crashes')
      this.cluster.time.after(forMs, () => startAgain(this.cluster, peer))
    this.writes.disturbed()
  }

  cutOff(peer: PeerId, forMs: number): void {
    this.writes.disturbed()
    this.cluster.network.isolate(peer)
    this.cluster.time.after(forMs, () => this.cluster.network.reconnect(peer))
  }

  /** These peers reach each other, and nobody else. */
  cutOffTogether(group: readonly PeerId[], forMs: number): void {
    this.tell(`${group.join(' and ')} are cut off together for ${seconds(forMs)}`)
    this.writes.disturbed()
    this.cluster.partition(
      group,
      this.members().filter(peer => !group.includes(peer))
    )
    this.cluster.time.after(forMs, () => this.cluster.heal())
  }

  /**
   * A peer crashes, and its disk is empty when it comes back `afterMs` later. Only one disk may be
   * lost before the cluster settles: writes survive at most W - 1 losses.
   */
  loseDisk(
    afterMs = this.isOneIn(3) ? this.drawOutageMs() : this.random.below(5000)
  ): PeerId | undefined {
    if (this.#hasLostDisk) return undefined
    this.#hasLostDisk = true
    const peer = this.anyMember()
    this.tell(`${peer} loses its disk, and is back after ${seconds(afterMs)}`)
    this.cluster.crash(peer)
    this.cluster.peer(peer).storage.wipe()
    this.writes.lostDisk()
    this.cluster.time.after(afterMs, () => startAgain(this.cluster, peer))
    return peer
  }

  /** Ends all outages and waits until everybody has handed over what they owed. */
  async rest(): Promise<void> {
    const { cluster } = this
    const { quality } = cluster.network
    cluster.network.quality = { ...quality, lossPerMille: 0 }
    cluster.heal()
    for (const peer of this.members()) cluster.peer(peer).resume()
    const isFirstAtRest = await this.#settle()
    const sinceMs = cluster.time.nowMs
    await cluster.run(comparedWithinMs)
    const isAtRest = isFirstAtRest && (await this.#settle())
    cluster.network.quality = quality
    this.tell(isAtRest ? 'all are there, and at rest' : 'the cluster does not come to rest')
    if (!isAtRest)
      return void this.writes.problems.push(
        `RESTLESS: not at rest ${seconds(restWithinMs)} after all outages`
      )
    this.#hasLostDisk = false
    this.writes.rested(sinceMs, cluster.time.nowMs)
  }

  #settle(): Promise<boolean> {
    const { cluster } = this
    for (const peer of this.members()) startAgain(cluster, peer)
    const isEverybodyThere = (): boolean =>
      this.members().every(peer => cluster.peer(peer).isRunning)
    return cluster.runUntil(() => isEverybodyThere() && cluster.isSettled(), restWithinMs)
  }

  #up(): readonly PeerId[] {
    return this.cluster
      .running()
      .filter(({ ringPeer }) => ringPeer?.status === 'up')
      .map(({ peer }) => peer)
  }

  #drawOf(peers: readonly PeerId[]): PeerId | undefined {
    return peers[this.random.below(Math.max(peers.length, 1))]
  }
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
