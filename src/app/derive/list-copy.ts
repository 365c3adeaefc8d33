/** A list in memory, which its feed keeps up to date. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { CollectionChanges } from '../../store/api/changes.ts'
import type { Collection } from '../../store/api/collections.ts'
import { pause } from '../../store/support/pause.ts'
import type { Surroundings } from '../../store/support/surroundings.ts'
import { isSameValue } from '../runtime/same-value.ts'

/** Stands for a value that cannot be decoded. */
export const unreadable: unique symbol = Symbol('unreadable')

export interface CopyParts {
  readonly surroundings: Surroundings
  readonly signal: AbortSignal
  failed(error: unknown): void
}

const followAgainMs = 5000

export class ListCopy<Value> {
  readonly values: Map<string, Value | typeof unreadable> = new Map()
  /** While it is false, the copy may be a part of the list, and proves no absence. */
  isCurrent = false
  readonly #parts: CopyParts
  readonly #list: Pick<Collection<Value>, 'changes'>
  readonly #onPage: (ids: readonly string[]) => void
  readonly #following = new AbortController()

  /** `onPage` gets the ids of the entries that may have changed. */
  constructor(
    parts: CopyParts,
    list: Pick<Collection<Value>, 'changes'>,
    onPage: (ids: readonly string[]) => void
  ) {
    this.#parts = parts
    this.#list = list
    this.#onPage = onPage
    void this.#follow(this.#following.signal)
  }

  get isStopped(): boolean {
    return this.#following.signal.aborted
  }

  stop(): void {
    this.isCurrent = false
    this.#following.abort()
  }

  /** Reads the whole list again, and compares. */
  async isBehind(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const fresh: ListCopy<Value> = new ListCopy(
      { ...this.#parts, failed: () => undefined },
      this.#list,
      () => fresh.isCurrent && resolve()
    )
    await promise
    fresh.stop()
    return !isSameValue(Object.fromEntries(this.values), Object.fromEntries(fresh.values))
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const isOver = (): boolean => signal.aborted || this.#parts.signal.aborted
    while (!isOver()) {
      try {
        for await (const page of this.#list.changes({ signal })) {
          if (isOver()) return
          this.#apply(page)
        }
      } catch (error) {
        if (!isOver()) this.#parts.failed(error)
        // No list can have such a name, so it is empty for good.
        if (!isOver() && isStoreError(error) && error.code.startsWith('ERR_KEY_')) {
          // The first attempt fails within the constructor, before the copy is known.
          await Promise.resolve()
          this.isCurrent = !this.isStopped
          return this.#onPage([])
        }
      }
      if (isOver()) return
      this.isCurrent = false
      await pause(this.#parts.surroundings, followAgainMs, signal)
    }
  }

  #apply(page: CollectionChanges<Value>): void {
    const ids = page.reset ? [...this.values.keys()] : []
    if (page.reset) this.values.clear()
    for (const { id, value } of page.changes) {
      ids.push(id)
      if (value === undefined) this.values.delete(id)
      else this.values.set(id, value)
    }
    for (const { id, error } of page.unreadable) {
      ids.push(id)
      this.values.set(id, unreadable)
      this.#parts.failed(error)
    }
    this.isCurrent = page.isCurrent
    this.#onPage(ids)
  }
}
