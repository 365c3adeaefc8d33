/**
 * The outbox asserts its invariants, in production too. An outbox that went on after a bug could
 * delete the only copy of a write, or store a context that supersedes the wrong values. So the
 * first broken invariant halts it, and the rows on the disk stay as they were for the next start.
 *
 * Only a bug may make an assertion fail, and never bad input. So `decodeEntry`, which reads the
 * outbox's stored rows, refuses a row that would break an invariant.
 */
import { assert, type StoreError } from '../../../dynamo/core/errors.ts'

export interface Asserting {
  assert(condition: boolean, what: string): void
}

export class Invariants implements Asserting {
  /** The first broken invariant. From then on nothing is stored, sent or acknowledged. */
  broken: StoreError | undefined
  readonly #onBroken: (error: StoreError) => void

  constructor(onBroken: (error: StoreError) => void) {
    this.#onBroken = onBroken
  }

  /** Halts before it throws, so no `catch` on the way up can let the outbox go on. */
  assert(condition: boolean, what: string): void {
    try {
      assert(condition, what)
    } catch (error) {
      this.halt(error as StoreError)
      throw error
    }
  }

  /** Halts the outbox. It is also called when an invariant of the protocol breaks. */
  halt(error: StoreError): void {
    if (this.broken !== undefined) return
    this.broken = error
    this.#onBroken(error)
  }

  /**
   * Handles an error of work that no caller awaits. While the outbox runs, the error is rethrown.
   * Once it has halted, the error is dropped, because the cause of the halt has been reported.
   */
  rethrowUnlessBroken(error: unknown): void {
    if (this.broken === undefined) throw error
  }

  /** @throws the error of the invariant that was broken, if one was */
  mustHold(): void {
    if (this.broken !== undefined) throw this.broken
  }
}
