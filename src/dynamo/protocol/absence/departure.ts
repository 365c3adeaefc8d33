/**
 * Decommissioning: a peer leaves for good. It serves until all reachable members know the ring
 * without it, and every copy is with its new owners, the *heirs*. Then it announces that it has
 * left. Members that miss the announcement would wait for it for ever. So it stays until one heir
 * has confirmed that it has stored the same membership view, with the departure in it, but at most
 * for {@link departureAckTimeoutMs}. Then it drops its copies.
 *
 * The last member keeps its copies. If all members leave at once, one of them stays in the ring as
 * the heir of the others, and leaves last. If Ada becomes the last only because her heir Ben was
 * evicted, her leave does not end: she has the only copies, and Ben may come back for them.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { isTransientClient } from '../../core/members/member-record.ts'
import { Machine } from '../machine/io.ts'
import { spawn, wait, type Task } from '../machine/task.ts'
import { storingMembers } from '../membership/wanted-peers.ts'
import { otherMembers } from '../partition/routing.ts'
import type { OpenPuts } from '../requests/open-puts.ts'
import type { RejoinDependencies } from './rejoin.ts'

const askEveryMs = 1000
/**
 * A new device owns nothing at first. This is the time for such devices to notice that the last
 * owner is leaving, and to become its heirs.
 */
const newHeirsWaitMs = 5000
export const departureAckTimeoutMs = 30_000

export interface DepartureDependencies extends RejoinDependencies {
  readonly coordinator: OpenPuts
}

export class Departure extends Machine<DepartureDependencies> {
  /** True from `begin` until this peer announces that it has left. */
  isUnderWay = false
  /** True once all reachable members know that this peer is leaving. */
  isDismissed = false
  /**
   * True once this peer has left and has dropped its copies. From then on, the only copies that the
   * heirs may still lack are those for which this peer has a hint.
   */
  areCopiesWithHeirs = false
  /** All heirs since the beginning, except those that have left and passed their copies on. */
  readonly #heirs = new Set<PeerId>()
  #isAcknowledged = false
  #resume: (() => void) | undefined

  /** `heirs` are the other members at the time when this peer was asked to leave. */
  begin(heirs: readonly PeerId[]): void {
    for (const heir of heirs) this.#heirs.add(heir)
    if (!this.isUnderWay && this.dependencies.membership.status !== 'left') spawn(this.#leave())
  }

  /** Something happened that the departure may wait for. */
  check(): void {
    const resume = this.#resume
    this.#resume = undefined
    resume?.()
  }

  /** Call when a member has confirmed that it has this peer's view on its disk. */
  heard(from: PeerId): void {
    this.#isAcknowledged ||= otherMembers(this.dependencies.routing).includes(from)
    this.check()
  }

  *#leave(): Task {
    const { membership, completion, transfer, routing } = this.dependencies
    this.isUnderWay = true
    this.#updateHeirs()
    membership.setStatus('leaving')
    completion.begin()
    yield* this.#awaitHeirs()
    yield* this.#waitUntil(() => this.#hasHandedOver())
    this.isUnderWay = false
    // The others do not keep a transient client in their views, so none of them waits for it.
    const isTransient = membership.record !== undefined && isTransientClient(membership.record)
    const hasHeirs = otherMembers(routing).length > 0 && !isTransient
    const untilMs = this.nowMs + departureAckTimeoutMs
    // While the transfer is paused, this peer drops no copy. So it keeps its copies until the wait
    // for an heir's acknowledgement has ended.
    if (hasHeirs) transfer.pause()
    yield* wait(announced => membership.setStatus('left', announced))
    if (!hasHeirs) return this.io.report({ type: 'left', isHeard: false })
    yield* this.#awaitAcknowledgement(untilMs)
    yield* this.#dropCopies()
    this.io.report({ type: 'left', isHeard: this.#isAcknowledged })
  }

  /** Compares views with the connected heirs, until one has this peer's view on its disk. */
  *#awaitAcknowledgement(untilMs: number): Task {
    const { membership, routing, detector } = this.dependencies
    while (!this.#isAcknowledged && this.nowMs < untilMs && otherMembers(routing).length > 0) {
      for (const heir of otherMembers(routing))
        if (detector.isConnected(heir)) membership.compare(heir)
      yield* this.#waitUntil(() => this.#isAcknowledged, Math.min(this.nowMs + askEveryMs, untilMs))
    }
  }

  *#dropCopies(): Task {
    const { transfer, hints } = this.dependencies
    transfer.dropAll()
    yield* this.#waitUntil(() => !transfer.isRunning)
    this.areCopiesWithHeirs = true
    // A transfer finds the copies by their rows in the Merkle index, so it misses a copy whose
    // index row is damaged. If `dropAll` has come upon such a row, the repair of that row has given
    // the copy a hint. Its delivery is awaited, because no heir has confirmed that copy.
    yield* this.#waitUntil(() => hints.waiting().length === 0, this.nowMs + departureAckTimeoutMs)
  }

  /**
   * If this peer is the last owner, waits a while for connected devices that own nothing yet to
   * become its heirs. The last owner is recognised by being still in the ring although it is
   * leaving.
   */
  *#awaitHeirs(): Task {
    const { routing, detector, membership } = this.dependencies
    const mayBecomeHeir = (peer: PeerId): boolean =>
      !routing.isDurable(peer) && (membership.view.get(peer)?.weight ?? 0) === 0
    const isAwaited = (): boolean =>
      routing.ring().isMember(routing.self) && detector.connectedPeers().some(mayBecomeHeir)
    for (const untilMs = this.nowMs + newHeirsWaitMs; this.nowMs < untilMs && isAwaited();)
      yield* this.io.sleep(askEveryMs)
  }

  /** Waits until `condition` holds, or until `untilMs`. The condition is tested at each `check`. */
  *#waitUntil(condition: () => boolean, untilMs = Infinity): Task {
    if (untilMs < Infinity && !condition()) this.io.at(untilMs, () => this.check())
    while (!condition() && this.nowMs < untilMs) yield* wait(resume => (this.#resume = resume))
  }

  /** True once this peer may announce that it has left: no copy, hint or put depends on it. */
  #hasHandedOver(): boolean {
    const { routing, hints, coordinator, membership, transfer, index, graveExchange } =
      this.dependencies
    this.#updateHeirs()
    if (transfer.isRunning) return false
    const knowsOthers = storingMembers(membership.view, routing.self).length > 0
    // A member that does not know of the departure yet may still send writes here.
    if (knowsOthers && (!this.isDismissed || coordinator.open.size > 0)) return false
    // The usual case: there are heirs, and they must have all hints and graves too.
    if (otherMembers(routing).length > 0)
      return (
        hints.waiting().length === 0 &&
        !otherMembers(routing).some(heir => graveExchange.offerTo(heir) === 'pending')
      )
    // The last member waits for others that are still handing their copies to it.
    if (knowsOthers && routing.ring().members.length > 0) return false
    // Nobody is left. This peer may go if it has no data, or if it has lost no heir to an eviction.
    return index.keys === 0 || this.#heirs.size === 0
  }

  #updateHeirs(): void {
    for (const heir of otherMembers(this.dependencies.routing)) this.#heirs.add(heir)
    for (const heir of this.#heirs)
      if (this.dependencies.membership.view.get(heir)?.status === 'left') this.#heirs.delete(heir)
  }
}
