/**
 * A probation period against churn, called *settling*. A new device owns no partition at first, so
 * a short visit moves no data. It has weight 0 until it has been connected for `settleMs` without a
 * break, and then joins the ring like any other peer. A device that returns after its eviction goes
 * through the same probation.
 *
 * If no server stores data, only tabs hold it, and they may close at any moment. So a new device
 * then joins at once, to add a copy. The exception is a device whose program has asked for a longer
 * probation than a browser's default.
 *
 * A *standby* is a device whose program has named no weight. Its probation does not end while N
 * servers store data. Say that Ada runs three servers, and backs up one of them, because each has
 * all keys. If Ben's script became an owner, it would take some keys from each server, and her
 * backup would lack them.
 *
 * Until the device first owns a partition, the *incarnation* in its member record, which is the
 * major part of that record's version number, stays 0, also after a reload. Any other peer's is at
 * least 1. By that number, other peers know to leave the device out of their membership views
 * (`isTransientClient`).
 */
import { settleMsBrowser } from '../../core/limits.ts'
import { storesData, type MemberRecord } from '../../core/members/member-record.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { Membership } from './membership.ts'
import type { SettlingOptions } from './probation.ts'
import { hasEnoughServers, hasStoringServer } from './rings.ts'

const checkEveryMs = 500
/**
 * A new device needs time to connect to the other tabs. Only after it has been in contact with the
 * cluster for this long does it take a tab that it cannot reach for closed.
 */
const meetMs = 5000

export interface SettlingDependencies {
  readonly io: Io
  readonly membership: Membership
  readonly detector: FailureDetector
  viewsAgreed(): void
}

export class Settling extends Machine<SettlingDependencies> {
  readonly #replicas: number
  readonly #options: SettlingOptions
  readonly #timer = new Timer(this.io, () => this.#tick())
  /**
   * The time in contact. Each tick of the timer adds its interval. The clock is not used, so the
   * time for which the device was suspended does not count.
   */
  #connectedMs = 0

  constructor(
    dependencies: SettlingDependencies,
    replicas: number,
    options: SettlingOptions = { weight: 0, settleMs: 0 }
  ) {
    super(dependencies)
    this.#replicas = replicas
    this.#options = options
  }

  /** True while this peer waits to become an owner. */
  get isUnderWay(): boolean {
    const { record, status } = this.dependencies.membership
    return (
      this.#options.weight > 0 &&
      record !== undefined &&
      !storesData(record) &&
      (status === 'joining' || status === 'up')
    )
  }

  /** Call when the view has changed, or was compared with another. */
  check(): void {
    if (!this.isUnderWay || this.standsBy) return
    this.#timer.by(this.nowMs + (this.#mustJoinAtOnce ? 0 : checkEveryMs))
  }

  /** True for a standby that the ring does not need. */
  get standsBy(): boolean {
    const { membership } = this.dependencies
    return this.#options.isStandby === true && hasEnoughServers(membership.view, this.#replicas)
  }

  /** True if the probation is skipped, as when no server keeps the data (see the file's head). */
  get #mustJoinAtOnce(): boolean {
    const { membership } = this.dependencies
    if (!membership.knowsMembers) return false
    // A standby without a `settleMs` has waited only to count the servers.
    if (this.#options.settleMs === 0) return true
    if (hasStoringServer(membership.view)) return false
    // A program that has asked for a long probation wants the data to stay with the tab that owns
    // it now. So this device waits, for as long as such a tab is open.
    return (
      this.#options.settleMs <= settleMsBrowser ||
      !membership.view.all().some(member => this.#isOpenOwner(member))
    )
  }

  #isOpenOwner({ peerId, weight, status }: MemberRecord): boolean {
    const mayBeOpen = this.#connectedMs < meetMs || this.dependencies.detector.isReachable(peerId)
    return mayBeOpen && weight > 0 && (status === 'joining' || status === 'up')
  }

  #tick(): void {
    if (!this.isUnderWay) return
    if (this.standsBy) {
      // The timer rests until a server goes. The time in contact then counts from 0.
      this.#connectedMs = 0
      return
    }
    const { membership, detector } = this.dependencies
    const isConnected =
      membership.knowsMembers && detector.connectedPeers().some(peer => detector.isReachable(peer))
    this.#connectedMs = isConnected ? this.#connectedMs + checkEveryMs : 0
    if (this.#connectedMs <= this.#options.settleMs && !this.#mustJoinAtOnce)
      return this.#timer.after(checkEveryMs)
    this.#connectedMs = 0
    membership.joinWith(this.#options.weight)
    this.dependencies.viewsAgreed()
  }
}
