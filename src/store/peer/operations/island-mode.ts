/**
 * Decides when a server is in *island mode*: it reaches no majority, as at a site without its
 * uplink, and serves its clients from its own replica (`dynamo/protocol/access/islands.ts`).
 *
 * The right to do so is a lease, which the server renews by catching up with a majority. A mere
 * connection renews nothing: an uplink that is up for a second may not bring the write that ends a
 * client's access.
 *
 * The lease is valid while the replica's *age*, which is the time since that catch-up, is below
 * `leaseMs`. The state is `connected` with a majority. Without one, it is `island` while the lease
 * is valid, and then `expired`, in which all clients are refused.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { ExpiryCause, IslandMode } from '../../../dynamo/core/members/island.ts'
import { otherMembers } from '../../../dynamo/protocol/partition/routing.ts'
import type { Peer } from '../../api/peer.ts'
import { firstIntact } from '../../engine/disk/intact-rows.ts'
import { pause } from '../../support/pause.ts'
import { cell, type Cell, type Live } from '../../support/live.ts'
import { runOf } from '../service/direct-link.ts'
import { ReplicaAge, replicaAgeKey } from './replica-age.ts'

export type IslandState = IslandMode['state']

/**
 * `check` is the interval between checks of the majority. `renewal` is the longest interval between
 * renewals of the lease. `firstLease` is how long a start waits for a lease.
 */
const waitsMs = { check: 250, renewal: 60_000, firstLease: 10_000 } as const

const refusing = 'This machine reaches no majority, and refuses all devices:'
const warnings = {
  island: 'This machine reaches no majority, and serves its devices from its own replica.',
  age: `${refusing} its replica is older than islandMs.`,
  clock: `${refusing} its clock is behind that of its last run. Set the clock.`,
  disk: `${refusing} its disk takes no write.`,
  connected: 'This machine reaches a majority again.',
  partial:
    'islandMs has no effect: the cluster has more machines than replicas, so this machine lacks ' +
    'some keys. Take a machine out of the cluster.'
} as const

/**
 * Refuses clients from the very start if the stored lease has expired. {@link allowIslandMode}
 * comes too late for that. It is called after the start, which in an outage waits long for the
 * other machines and for the backup's bucket. A port of the option `listen` is open meanwhile, and
 * clients could get in there.
 */
export async function refuseClientsIfExpired(peer: Peer, leaseMs: number): Promise<void> {
  const { storage, clock, driver, ringPeer } = runOf(peer)
  // The last argument is how long the last run may have gone on after it saved the age.
  // `IslandLease` adds such a margin to the age. This early check adds none.
  const age = new ReplicaAge(clock, await firstIntact(storage, [replicaAgeKey]), 0)
  const cause = age.isClockBehind ? 'clock' : 'age'
  if (age.ms() >= leaseMs) driver.step(() => ringPeer.islands.enter({ state: 'expired', cause }))
}

/**
 * Keeps the lease and the mode up to date until the peer stops. A server without a lease gets a
 * moment to take its first one, before this resolves.
 */
export async function allowIslandMode(peer: Peer, leaseMs: number): Promise<Live<IslandState>> {
  const { storage, clock } = runOf(peer)
  const lease = new IslandLease(peer, leaseMs, await firstIntact(storage, [replicaAgeKey]))
  await lease.save()
  lease.keepChecking()
  const untilMs = clock.monotonicMs() + waitsMs.firstLease
  while (lease.isWorthWaitingFor && clock.monotonicMs() < untilMs) await pause(clock, waitsMs.check)
  return lease.state
}

class IslandLease {
  readonly state: Cell<IslandState> = cell<IslandState>('connected')
  readonly #peer: Peer
  readonly #leaseMs: number
  /** The time between two renewals, and between two writes of the age. */
  readonly #periodMs: number
  readonly #age: ReplicaAge
  /** The monotonic times of the last catch-up with a majority, and of the last write of the age. */
  #caughtUpMs = -Infinity
  #savedMs = -Infinity
  #isSaving = false
  /**
   * True if the last write of the age to the disk has succeeded. The lease is invalid otherwise.
   * The stored age would no longer grow, so each restart would begin with the same remainder of the
   * lease, and a server that keeps restarting could stay an island for ever.
   */
  #isStored = false
  /** True if the cluster has more members than replicas, so that this server lacks some keys. */
  #isPartial = false
  #cancelCheck: (() => void) | undefined

  constructor(peer: Peer, leaseMs: number, row: Uint8Array | undefined) {
    this.#peer = peer
    this.#leaseMs = leaseMs
    this.#periodMs = Math.min(leaseMs / 20, waitsMs.renewal)
    this.#age = new ReplicaAge(runOf(peer).clock, row, this.#periodMs + waitsMs.check)
    peer.stopped().subscribe(reason => reason && this.#cancelCheck?.())
  }

  get isValid(): boolean {
    return this.#isStored && this.#age.ms() + waitsMs.check < this.#leaseMs
  }

  get #expiryCause(): ExpiryCause {
    if (this.#age.isClockBehind) return 'clock'
    return this.#isStored ? 'age' : 'disk'
  }

  /**
   * True while a start should wait for a first lease. A server that is alone, or lacks some
   * partitions, would wait in vain.
   */
  get isWorthWaitingFor(): boolean {
    const canRenew = !this.#isPartial && otherMembers(runOf(this.#peer).ringPeer).length > 0
    return canRenew && !this.isValid && this.state.snapshot() === 'connected'
  }

  /**
   * Checks whether this server reaches a majority, enters the mode that follows from that, and
   * schedules the next check.
   */
  keepChecking(): void {
    if (this.#peer.stopped().snapshot() !== undefined) return
    const { clock, ringPeer, options } = runOf(this.#peer)
    this.#cancelCheck = clock.schedule(waitsMs.check, () => this.keepChecking())
    const { replicas } = ringPeer.ring()
    const others = otherMembers(ringPeer)
    const isPartial = others.length >= replicas
    if (isPartial && !this.#isPartial) options.logger.warn(warnings.partial)
    this.#isPartial = isPartial
    if (isPartial) return this.#enter('connected')

    // This server and `needed` others make a majority.
    const needed = Math.min(Math.floor(replicas / 2), others.length)
    const reached = others.filter(other => ringPeer.isReachable(other))
    if (reached.length >= needed) {
      this.#renew(reached, needed)
      this.#enter('connected')
    } else this.#enter(this.isValid ? 'island' : 'expired')
    if (clock.monotonicMs() - this.#savedMs >= this.#periodMs) void this.save()
  }

  /** Never rejects. The storage reports its own failures. */
  async save(): Promise<void> {
    if (this.#isSaving) return
    const { storage, clock } = runOf(this.#peer)
    this.#isSaving = true
    this.#savedMs = clock.monotonicMs()
    // `reserveShare: 1` lets this write use the space that a full storage keeps in reserve.
    const [written] = await Promise.allSettled([
      storage.write([{ type: 'put', key: replicaAgeKey, value: this.#age.row(), reserveShare: 1 }])
    ])
    this.#isStored = written.status === 'fulfilled'
    this.#isSaving = false
  }

  /**
   * Begins the catch-ups that are due, and renews the lease by those that have ended. In a
   * *catch-up*, another member sends this server all copies that it lacks. `needed` of the
   * `reached` members make a majority with this server.
   */
  #renew(reached: readonly PeerId[], needed: number): void {
    const { ringPeer, driver, clock } = runOf(this.#peer)
    const catchUp = ringPeer.member?.catchUp
    if (catchUp === undefined) return
    const isReconnected = this.state.snapshot() !== 'connected'
    const isDue = (other: PeerId): boolean =>
      isReconnected || clock.monotonicMs() - catchUp.completeAtMs(other) >= this.#periodMs
    for (const other of reached)
      if (isDue(other) && !catchUp.isPending(other)) driver.step(() => catchUp.begin(other))
    const newer = reached
      .map(other => catchUp.completeAtMs(other))
      .filter(atMs => atMs > this.#caughtUpMs)
    // The replica has a majority's writes up to the oldest of the `needed` latest catch-ups. With
    // five servers, for example, two others are needed. If their catch-ups are 10 and 30 seconds
    // old, the replica's age is 30 seconds.
    const caughtUpMs = newer.sort((a, b) => b - a)[needed - 1]
    if (caughtUpMs === undefined) return
    this.#caughtUpMs = caughtUpMs
    this.#age.caughtUp(caughtUpMs)
    // The renewed lease is saved at the end of this check.
    this.#savedMs = -Infinity
  }

  #enter(state: IslandState): void {
    const { ringPeer, driver, options, clock } = runOf(this.#peer)
    const { mode } = ringPeer.islands
    const stateOrCause = state === 'expired' ? this.#expiryCause : state
    const enteredStateOrCause = mode.state === 'expired' ? mode.cause : mode.state
    if (stateOrCause !== enteredStateOrCause)
      driver.step(() => ringPeer.islands.enter(this.#newMode(state)))
    if (state === this.state.snapshot()) return
    options.logger.warn(warnings[stateOrCause], { at: new Date(clock.wallMs()).toISOString() })
    this.state.set(state)
  }

  #newMode(state: IslandState): IslandMode {
    if (state === 'island') return { state, id: toHex(runOf(this.#peer).random.bytes(8)) }
    return state === 'expired' ? { state, cause: this.#expiryCause } : { state }
  }
}
