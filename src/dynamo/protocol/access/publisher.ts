/** Signs an operator's statement, adds it to its list, and waits until another member has it. */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import type { SignedList, SignedListParts } from './signed-list.ts'

export class Publisher<Said extends { readonly peer: PeerId }> extends Machine<SignedListParts> {
  readonly list: SignedList<Said>
  /** Callers that wait until another member passes their statement back. */
  readonly #waiting = new Set<{ readonly said: Said; end(isConfirmed: boolean): void }>()

  constructor(parts: SignedListParts, list: SignedList<Said>) {
    super(parts)
    this.list = list
    list.onHeard = notes => this.#heard(notes)
  }

  /**
   * `done` is called once another member has the statement, or after `timeoutMs`. A peer that is
   * alone waits only for its disk.
   */
  publish(said: Said, timeoutMs: number, done: (isConfirmed: boolean) => void): void {
    const { self, membership } = this.parts
    const waiter = {
      said,
      end: (isConfirmed: boolean): void =>
        this.#waiting.delete(waiter) ? done(isConfirmed) : undefined
    }
    this.#waiting.add(waiter)
    this.io.at(this.nowMs + timeoutMs, () => waiter.end(false))
    const signature = membership.signer.sign(this.list.kind.signedBytes(said))
    this.list.take(
      [{ ...said, issuer: self, signature, ticket: membership.record?.ticket ?? new Uint8Array() }],
      () => {
        if (membership.view.present.length === 1 && membership.record?.durable === true)
          this.io.at(0, () => waiter.end(this.list.isKept(said.peer)))
      }
    )
  }

  #heard(notes: readonly Said[]): void {
    for (const waiter of this.#waiting)
      if (
        notes.some(
          note =>
            note.peer === waiter.said.peer && !this.list.kind.isForgottenBefore(note, waiter.said)
        )
      )
        waiter.end(true)
  }
}
