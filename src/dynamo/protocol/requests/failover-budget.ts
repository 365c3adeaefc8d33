/**
 * A retry budget for *failovers*. A failover sends work to a second peer when the first does not
 * answer in time: a caller sends its put to another coordinator (`put-request.ts`), or a
 * coordinator sends the write to a fallback in place of an owner (`put-coordinator.ts`).
 *
 * Say that Ada and Ben are both slow because the ring is overloaded. If every put that waits for
 * Ada were sent to Ben too, and the other way round, the failovers alone would keep the ring
 * overloaded. So a failover away from a peer that is alive but slow costs a token. A failover away
 * from an unreachable peer is free, since it only replaces that peer's work.
 */
import { Machine, type Io } from '../machine/io.ts'

/**
 * A peer has one budget for its failovers as a caller, and one for those as a coordinator. These
 * are their sizes in tokens.
 *
 * The caller's budget is large. One coordinator that hangs may hold up many puts, and sending them
 * again is cheap, because the next owner usually has the write already. The coordinator's budget is
 * small, because each of its failovers costs a fallback's disk a whole write.
 */
export const failoversAtOnceMax = { ofCaller: 256, ofCoordinator: 8 } as const
const earned = { perPut: 0.05, perMs: 1 / 10_000 } as const

/**
 * A token bucket that starts full. It earns one token for every twenty puts, and one every ten
 * seconds.
 */
export class FailoverBudget extends Machine {
  readonly #tokensMax: number
  #tokens: number
  #takenAtMs = Number.NEGATIVE_INFINITY

  constructor(io: Io, tokensMax: number) {
    super({ io })
    this.#tokensMax = tokensMax
    this.#tokens = tokensMax
  }

  /** To be called for each put. */
  earn(): void {
    this.#tokens = Math.min(this.#tokens + earned.perPut, this.#tokensMax)
  }

  /** Spends a token for each of a page's `puts`. Returns false if there are too few. */
  take(puts: number): boolean {
    const byTime = (this.nowMs - this.#takenAtMs) * earned.perMs
    this.#takenAtMs = this.nowMs
    this.#tokens = Math.min(this.#tokens + byTime, this.#tokensMax)
    const hasTokens = this.#tokens >= puts
    if (hasTokens) this.#tokens -= puts
    else this.io.count('shed.failover')
    return hasTokens
  }
}
