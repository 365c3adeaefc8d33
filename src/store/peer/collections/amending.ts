/**
 * Batches *amendments*, the follow-up writes of an entry that an app moves by a put and a delete.
 * Ada's app puts the milk into "bought", and then deletes it from "open". The put has only the
 * plain value, and only the delete shows that it was a move. So the delete causes a further write,
 * which adds the old entry's hidden state to the new entry: the counts of each writer, and the
 * fields of other schema versions (`store/crdt/moves.ts`).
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
      // The delete does not fail with this write. The sync state reports the error, as for any
      // other write.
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
