/**
 * A new device owns nothing at first, so a short visit moves no data. It has weight 0 until it has
 * been connected for `settleMs`, and then joins like any other peer. So does a device that returns
 * after its eviction.
 *
 * Until it first owns something its incarnation is 0, which keeps it out of all other views
 * (`isPassing`), also over reloads.
 */
import type { MemberRecord } from '../../core/members/member-record.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { Membership } from './membership.ts'

/**
 * Time between two checks, and the time in contact after which tabs that cannot be reached are
 * taken to be closed.
 */
const settlingMs = { look: 500, meet: 5000 } as const

export interface SettlingOptions {
  /** The weight of the settled peer. */
  readonly weight: number
  readonly settleMs: number
}

export interface SettlingParts {
  readonly io: Io
  readonly membership: Membership
  readonly detector: FailureDetector
  viewsAgreed(): void
}

export class Settling extends Machine<SettlingParts> {
  readonly #options: SettlingOptions
  readonly #timer = new Timer(this.io, () => this.#look())
  /** Counted in checks, so that time in which the device was suspended does not count. */
  #connectedMs = 0

  constructor(parts: SettlingParts, options: SettlingOptions = { weight: 0, settleMs: 0 }) {
    super(parts)
    this.#options = options
  }

  /** True while this peer waits to become an owner. */
  get isUnderWay(): boolean {
    const { record, status } = this.parts.membership
    return (
      this.#options.weight > 0 && record?.weight === 0 && (status === 'joining' || status === 'up')
    )
  }

  /** The view changed, or was compared with another. */
  check(): void {
    if (this.isUnderWay) this.#timer.by(this.nowMs + (this.#isNeeded ? 0 : settlingMs.look))
  }

  /**
   * True if nobody else would keep the data: there is no owner, all are leaving, or all are closed
   * tabs.
   */
  get #isNeeded(): boolean {
    const { membership, detector } = this.parts
    const mayBeThere = ({ peerId, durable }: MemberRecord): boolean =>
      durable || this.#connectedMs < settlingMs.meet || detector.isReachable(peerId)
    const isOwner = ({ weight, status }: MemberRecord): boolean =>
      weight > 0 && (status === 'joining' || status === 'up')
    return (
      membership.knowsMembers &&
      !membership.view.all().some(member => isOwner(member) && mayBeThere(member))
    )
  }

  #look(): void {
    if (!this.isUnderWay) return
    const { membership, detector } = this.parts
    const isConnected =
      membership.knowsMembers && detector.connectedPeers().some(peer => detector.isReachable(peer))
    this.#connectedMs = isConnected ? this.#connectedMs + settlingMs.look : 0
    if (this.#connectedMs <= this.#options.settleMs && !this.#isNeeded)
      return this.#timer.after(settlingMs.look)
    this.#connectedMs = 0
    membership.joinWith(this.#options.weight)
    this.parts.viewsAgreed()
  }
}
