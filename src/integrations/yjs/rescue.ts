/**
 * Saves an open Yjs `Doc` again when a delete has raced with an edit. A document is stored in two
 * places: a *log*, which is the list of its Yjs updates, and a key, which says which of those
 * updates belong to the document. `edits.ts` schedules a check here when items vanish from the log.
 *
 * Ben's `deleteDoc` removes the items of the log that he has seen. If he has seen all of Ada's
 * edits, the log ends up empty, and the document must stay deleted. If an item remains, it has an
 * edit that he has not seen. That edit wins over the delete, but it builds on the deleted text, and
 * is useless without it. So Ada's `Doc`, which still has that text, saves all of it again
 * (`restore`).
 *
 * The log may also have leftovers of an earlier document with the same key, which must cause no
 * rescue. So each new document gets a random number, its *edition*, and tags its updates with it.
 * An update *counts* only if the key lists its edition (`editions.ts`).
 *
 * The deletes of the items arrive one by one, so the check is debounced, and waits while the device
 * is still receiving. A check that comes too early restores a deleted document, but never loses an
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
   * Schedules a check, because the log has lost items. `editions` are the editions that counted
   * when that loss was noticed. The check uses them, because by the time that it runs, the key may
   * no longer list them.
   */
  schedule(editions: Editions): void {
    const { peer, environment } = this.#dependencies
    this.#unschedule()
    const group = peer.group()
    // The timer below reads `isReceiving` from the group's state. In a tab that does not run the
    // peer, that state is kept current only while it has a subscriber, hence the empty one.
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
    // The check's error is ignored. The surviving edit is then reported as `ERR_DELETED` when the
    // document is next opened.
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
   * Restores the document if its log still has an update that counts. The log is read anew, because
   * the watch that feeds the `Doc` lags, and ends when the editor closes.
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
