/**
 * Decides whether an open `Doc` restores text that its log has lost. The *log* is the list of a
 * document's stored updates. `edits.ts` asks when items vanish from it.
 *
 * Ben's `deleteDoc` removes the items of the log that he has seen. If he has seen all of Ada's
 * edits, the log ends up empty, and the note must stay deleted. If an item remains, it has an edit
 * that he has not seen. That edit wins, but it builds on the deleted text. So Ada's `Doc`, which
 * still has that text, saves all of it again.
 *
 * Each time a document is begun it gets a random *edition*, and only the updates of its present
 * editions *count* (`editions.ts`).
 *
 * The deletes of the items arrive one by one, so the check is debounced, and waits while the device
 * is still receiving. A check that comes too early restores a deleted note, but never loses an
 * edit.
 */
import type { RangeEntry } from '../../store/api/requests.ts'
import type { DocDependencies } from './dependencies.ts'
import { counts, type Editions } from './editions.ts'
import { recordsOf } from './log-items.ts'

const debounceMs = 1000

export class Rescue {
  readonly #dependencies: DocDependencies
  readonly #restore: () => void
  #scheduled: { readonly editions: Editions; readonly cancel: () => void } | undefined
  #checking: Promise<unknown> | undefined

  constructor(dependencies: DocDependencies, restore: () => void) {
    this.#dependencies = dependencies
    this.#restore = restore
    dependencies.signal.addEventListener('abort', () => this.#unschedule())
  }

  /**
   * Schedules a check, because the log has lost items. `editions` are those that counted then
   * (`editions.ts`), which the key may no longer list at the check.
   */
  schedule(editions: Editions): void {
    const { peer, environment } = this.#dependencies
    this.#unschedule()
    const group = peer.group()
    // In a tab that does not run the peer, the state is current only while it has a subscriber.
    const unsubscribe = group.subscribe(() => undefined)
    const cancelTimer = environment.schedule(debounceMs, () =>
      group.snapshot().isReceiving ? this.schedule(editions) : this.flush()
    )
    const cancel = (): void => {
      cancelTimer()
      unsubscribe()
    }
    this.#scheduled = { editions, cancel }
  }

  /** Begins the scheduled check now, if there is one. */
  flush(): void {
    const editions = this.#scheduled?.editions
    this.#unschedule()
    // After a failed check, the edit is reported as `ERR_DELETED` when the note is next opened.
    if (editions !== undefined)
      this.#checking = Promise.allSettled([this.#checking, this.#check(editions)])
  }

  /** Resolves when the checks that have begun are over. It never fails. */
  async idle(): Promise<void> {
    await this.#checking
  }

  #unschedule(): void {
    this.#scheduled?.cancel()
    this.#scheduled = undefined
  }

  /**
   * Reads the log anew. The reader's watch would not do: it lags, and it ends when the editor
   * closes.
   */
  async #check(editions: Editions): Promise<void> {
    const { peer, log } = this.#dependencies
    const items: RangeEntry[] = []
    let from: Uint8Array | undefined
    do {
      const { entries, next } = await peer.range(log, { from })
      items.push(...entries)
      from = next
    } while (from !== undefined)
    if (recordsOf(items).some(record => counts(editions, record))) this.#restore()
  }
}
