/**
 * Issues an operator's signed statements. A *revocation* locks a peer out (`revocations.ts`). A
 * *cutoff* invalidates the tickets that a client has so far, so it must get a new one
 * (`cutoffs.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { clientTicketMsMax, cutoffsMax } from '../../core/limits.ts'
import { clockSkewMsMax } from '../../core/members/ticket.ts'
import { Machine } from '../machine/io.ts'
import { wait, type Task } from '../machine/task.ts'
import type { Revocation } from '../wire/messages.ts'
import type { SignedListDependencies } from './signed-list.ts'
import { hourMs, type Cutoffs } from './cutoffs.ts'
import type { Revocations } from './revocations.ts'
import { Publisher } from './publisher.ts'

interface OperatorDependencies extends SignedListDependencies {
  readonly revocations: Revocations
  readonly cutoffs: Cutoffs
}

export class Operator extends Machine<OperatorDependencies> {
  readonly #revocations = new Publisher(this.dependencies, this.dependencies.revocations.list)
  readonly #cutoffs = new Publisher(this.dependencies, this.dependencies.cutoffs.list)

  /**
   * False if one more revocation would let a revoked peer in again. A full list makes room by
   * forgetting a revocation (`nextForgotten`). That is safe only if the revoked peer was no member,
   * and if all tickets that it may have had have expired.
   */
  hasCapacityToRevoke(wallMs: number): boolean {
    const first = this.#revocations.list.nextForgotten
    return (
      first === undefined ||
      (!first.wasMember && wallMs - first.atMs > clientTicketMsMax + clockSkewMsMax)
    )
  }

  /**
   * Revokes a peer. `done` is called once another member has the revocation, or after `timeoutMs`.
   */
  revoke(peer: PeerId, timeoutMs: number, done: (isConfirmed: boolean) => void): void {
    const known = this.#revocations.list.get(peer)
    // A new statement must be later than the peer's last one, even if the clock has gone back.
    const atMs = Math.max(Math.floor(this.io.now.wallMs), (known?.atMs ?? 0) + 1)
    const wasMember =
      known?.wasMember === true || this.dependencies.membership.view.get(peer) !== undefined
    this.#revocations.publish({ peer, atMs, wasMember }, timeoutMs, done)
  }

  /**
   * Takes revocations from a backup, and passes them on. Returns how many are not valid in this
   * cluster.
   */
  *restoreRevocations(revocations: readonly Revocation[]): Task<number> {
    // An *open* cluster has no tickets, and so no revocation is valid in it.
    if (this.dependencies.gate.isOpen) return revocations.length
    const { valid, refused } = yield* this.#revocations.list.checked(revocations)
    yield* wait(written => this.#revocations.list.take(valid, written))
    return refused
  }

  hasCapacityToCutOff(peer: PeerId): boolean {
    return this.#cutoffs.list.size < cutoffsMax || this.#cutoffs.list.get(peer) !== undefined
  }

  /**
   * Ends a client's tickets. `lifetimeMs` is the longest time for which one of those tickets is
   * valid. `done` is called once another member has the cutoff, or after `timeoutMs`.
   */
  cutOff(
    peer: PeerId,
    lifetimeMs: number,
    timeoutMs: number,
    done: (isConfirmed: boolean) => void
  ): void {
    const known = this.#cutoffs.list.get(peer)
    const atMs = Math.max(Math.floor(this.io.now.wallMs), (known?.atMs ?? 0) + 1)
    // The cutoff is kept until all those tickets have expired. The members' lists differ briefly
    // whenever they forget a cutoff, because their clocks differ. Rounding up to a full hour lets
    // that happen only once an hour.
    const untilMs = Math.max(
      Math.ceil((atMs + lifetimeMs + clockSkewMsMax) / hourMs) * hourMs,
      known?.untilMs ?? 0
    )
    this.#cutoffs.publish({ peer, atMs, untilMs }, timeoutMs, done)
  }
}
