/**
 * Batches *amendments*, the follow-up writes that complete the move of an entry
 * (`store/crdt/moves.ts`).
 *
 * Ada's app moves the milk by putting it into "bought", and then deleting it from "open". The put
 * has only the value that her app sees. The old entry has more than that: each writer's part of a
 * counter, which keeps a merge from counting twice, and fields that only another version of the app
 * knows.
 *
 * At the time of the put, the store cannot tell a move from a new entry. Only the delete shows that
 * it was a move. So the delete causes an amendment, which copies that hidden state to the new
 * entry.
 */
import type { Amendment } from '../../crdt/moves.ts'

type Write = (amendments: readonly Amendment[]) => Promise<unknown>

export class Amending {
  /** The amendments that wait, by entry. The counters and fields of one entry share a write. */
  readonly #collected = new Map<string, Amendment[]>()
  readonly #writes = new Set<Promise<void>>()

  add(entry: string, amendment: Amendment, write: Write): void {
    const known = this.#collected.get(entry)
    if (known !== undefined) return void known.push(amendment)
    const amendments = [amendment]
    this.#collected.set(entry, amendments)
    // The write begins in a microtask, so that further amendments of this entry can join it.
    const writing = Promise.resolve()
      .then(async () => {
        this.#collected.delete(entry)
        await write(amendments)
      })
      // If this write fails, the delete that has caused it still succeeds. The app learns of the
      // error from the sync state, as for any other write.
      .catch(() => undefined)
      .finally(() => this.#writes.delete(writing))
    this.#writes.add(writing)
  }

  /** The result of a call, as soon as the amendments that it has caused are written too. */
  async after<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = await call()
    if (this.#writes.size > 0) await Promise.all(this.#writes)
    return result
  }
}
