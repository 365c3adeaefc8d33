/**
 * All that a change of the ring sets in motion, composed: what is given (`transfer.ts`), what is taken (`partition/comparison-server.ts`), who has to know that it is complete
 * (`completion.ts`), what is not here yet (`gaps.ts`), and how far that has come (`move-progress.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Completion, type CompletionParts } from './completion.ts'
import type { Effect, Timed } from '../machine/effect.ts'
import { Gaps, type GapsParts } from './gaps.ts'
import type { Instant } from '../machine/instant.ts'
import { MoveTally } from './move-tally.ts'
import { ComparisonServer } from '../partition/comparison-server.ts'
import { Transfer, type TransferParts } from './transfer.ts'

export type MovingParts = Omit<TransferParts, 'progressed' | 'tally' | 'isFilled'> &
  Omit<CompletionParts, 'owes' | 'gave' | 'pass' | 'fill' | 'lackedFor' | 'reachableMembers'> &
  GapsParts & { readonly neighbourhood: { concerned(): readonly PeerId[] } }

export class Moving {
  readonly transfer: Transfer
  readonly comparisonServer: ComparisonServer
  readonly completion: Completion
  readonly gaps: Gaps
  readonly tally: MoveTally
  readonly #machines: readonly Timed[]

  /** `settledRing` is what the last run left of the ring that it had worked through. */
  constructor(parts: MovingParts, settledRing: string) {
    const waitingBytes = (): number => parts.hints.waiting().reduce((sum, { bytes }) => sum + bytes, 0)
    this.tally = new MoveTally(waitingBytes)
    const counted = { ...parts, tally: this.tally }
    this.gaps = new Gaps(parts)
    this.completion = new Completion({
      ...parts,
      owes: peer => this.transfer.owes(peer),
      pass: () => this.transfer.pass,
      fill: (now, owner, effects) => this.transfer.fill(now, owner, effects),
      gave: (now, from, done, effects) => {
        this.comparisonServer.gave(from)
        this.gaps.gave(now, from, done, effects)
        this.transfer.filled(effects)
      },
      mayLetGo: member => parts.mayLetGo(member) && !this.gaps.lacks(member),
      lackedFor: peer => this.gaps.lackedFor(peer),
      reachableMembers: () => parts.neighbourhood.concerned().filter(peer => parts.routing.isReachable(peer))
    })
    this.transfer = new Transfer(
      { ...counted, isFilled: () => this.gaps.isEmpty, progressed: (now, effects) => this.#progressed(now, effects) },
      settledRing
    )
    this.comparisonServer = new ComparisonServer({
      ...counted,
      isFilling: partition => this.gaps.isIn(partition)
    })
    this.#machines = [this.transfer, this.completion, this.gaps, this.tally]
  }

  start(now: Instant, effects: Effect[]): void {
    const { isSettled } = this.transfer
    this.transfer.start(now, effects)
    if (!isSettled) this.gaps.restarted(now, effects)
  }

  ringChanged(now: Instant, effects: Effect[]): void {
    this.tally.ringChanged()
    this.comparisonServer.ringChanged()
    this.gaps.ringChanged(now, effects)
    this.transfer.ringChanged(now, effects)
    this.transfer.filled(effects)
  }

  /** A copy that was here is lost. Should this peer be stopped before it is back, the next start asks for it. */
  lost(now: Instant, key: Uint8Array, effects: Effect[]): void {
    this.gaps.lost(now, key)
    this.transfer.unsettle(effects)
  }

  /** The disk is an older state of itself: copies that were written since are lost, and nothing tells which. */
  rolledBack(now: Instant, effects: Effect[]): void {
    this.gaps.restarted(now, effects)
    this.transfer.unsettle(effects)
  }

  deadline(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const machine of this.#machines) earliest = Math.min(earliest, machine.deadline())
    return earliest
  }

  wake(now: Instant, effects: Effect[]): void {
    for (const machine of this.#machines) if (machine.deadline() <= now.ms) machine.wake(now, effects)
  }

  #progressed(now: Instant, effects: Effect[]): void {
    if (!this.transfer.running) this.gaps.workedThrough()
    this.completion.answerAskers(now, effects)
  }
}
