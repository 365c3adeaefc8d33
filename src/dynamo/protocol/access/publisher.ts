/**
 * Publishes an operator's statement, such as a revocation: signs it, adds it to its replicated list
 * (`signed-list.ts`), and waits until another member has it.
 *
 * `operator.ts` has one publisher for revocations, which lock a peer out, and one for cutoffs,
 * which end a client's present tickets. A statement counts as confirmed when it comes back: Ada
 * publishes it, and Ben, who has received it, passes it back to her.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import type { SignedList, SignedListDependencies } from './signed-list.ts'

export class Publisher<
  Payload extends { readonly peer: PeerId }
> extends Machine<SignedListDependencies> {
  readonly list: SignedList<Payload>
  /** Callers that wait until another member passes their statement back. */
  readonly #waiting = new Set<{ readonly payload: Payload; end(isConfirmed: boolean): void }>()

  constructor(dependencies: SignedListDependencies, list: SignedList<Payload>) {
    super(dependencies)
    this.list = list
    list.onReceived = statements => this.#onReceived(statements)
  }

  /**
   * Signs and publishes a statement. `done` gets true once another member has the statement, or
   * false after `timeoutMs`. A server that is the only member waits only for its disk.
   */
  publish(payload: Payload, timeoutMs: number, done: (isConfirmed: boolean) => void): void {
    const { self, membership } = this.dependencies
    const waiter = {
      payload,
      end: (isConfirmed: boolean): void =>
        this.#waiting.delete(waiter) ? done(isConfirmed) : undefined
    }
    this.#waiting.add(waiter)
    this.io.at(this.nowMs + timeoutMs, () => waiter.end(false))
    const signature = membership.signer.sign(this.list.kind.signedBytes(payload))
    const ticket = membership.record?.ticket ?? new Uint8Array()
    this.list.take([{ ...payload, issuer: self, signature, ticket }], () => {
      // Nobody can pass the statement back to a lone server. `isKept` says if its disk has it.
      const isLoneServer =
        membership.view.present.length === 1 && membership.record?.durable === true
      if (isLoneServer) this.io.at(0, () => waiter.end(this.list.isKept(payload.peer)))
    })
  }

  #onReceived(statements: readonly Payload[]): void {
    for (const waiter of this.#waiting) {
      // The list keeps only one statement about each peer. Of two, it drops the one that
      // `isForgottenBefore` the other. Say that Ada revokes a peer, and Ben has a later revocation
      // of the same peer. He keeps his own, so hers never comes back. A waiter is therefore
      // confirmed by its own statement, and also by any that would replace it.
      const confirms = (statement: Payload): boolean =>
        statement.peer === waiter.payload.peer &&
        !this.list.kind.isForgottenBefore(statement, waiter.payload)
      if (statements.some(confirms)) waiter.end(true)
    }
  }
}
