/**
 * A write barrier for lists that are being cleared. The running peer deletes a list item by item
 * (`service/clear.ts`), and a write that is called meanwhile must not be deleted with them. So it
 * waits until its list is cleared.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { ClearCollectionOptions, ClearOptions, ClearResult } from '../../api/clearing.ts'
import type { KeyPart } from '../../api/keys.ts'
import { partBytes } from '../../support/key-input.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { checkRequestOptions, waitOptions } from '../../engine/input/options.ts'
import type { ClearedPage, OnPage } from '../service/clear.ts'
import type { EngineLink } from '../service/engine-link.ts'
import { progressReporter } from './progress-reporter.ts'

const clearOptions = ['w', 'onProgress', ...waitOptions]

export class Clearings {
  readonly #engineLink: EngineLink
  /**
   * For each list that is being cleared, the tail of its queue: the clear, and the writes behind
   * it.
   */
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(engineLink: EngineLink) {
    this.#engineLink = engineLink
  }

  async deleteList(list: KeyPart, options: ClearOptions | undefined): Promise<ClearResult> {
    new OptionReader('deleteList options', options, clearOptions).finish()
    return this.#clear([list], { ...options })
  }

  /**
   * Deletes a collection's own entries, and those of the scopes that `options` names. `listOf`
   * gives the list of a scope.
   */
  async clearCollection(
    list: string,
    listOf: (group: string) => string,
    options: ClearCollectionOptions | undefined,
    onPage?: OnPage
  ): Promise<ClearResult> {
    const reader = new OptionReader('clear options', options, ['groups', ...clearOptions])
    if (!Array.isArray(reader.get('groups') ?? []))
      reader.problem('ERR_OPTIONS', 'groups must be an array of names')
    reader.finish()
    const { groups, ...request } = options ?? {}
    return this.#clear([list, ...(groups ?? []).map(listOf)], request, onPage)
  }

  /** True while a write of this key has to wait. */
  holdsBack(key: Uint8Array): boolean {
    return this.#queues.size > 0 && this.#queues.has(listOfKey(key))
  }

  /** Begins a write of this key: at once, or after its list is cleared. */
  afterClear<Result>(key: Uint8Array, write: () => Promise<Result>): Promise<Result> {
    return this.#queues.size === 0 ? write() : this.afterClears([key], write)
  }

  /** Begins a write of all these keys: at once, or after their lists are cleared. */
  afterClears<Result>(keys: readonly Uint8Array[], write: () => Promise<Result>): Promise<Result> {
    if (!keys.some(key => this.holdsBack(key))) return write()
    // The next write in the queue must wait only until this write has begun. A step that returned
    // the write's promise would last until the write has ended, so the step wraps it in an array.
    return this.#enqueue([...new Set(keys.map(listOfKey))], async () => [write()] as const).then(
      ([writing]) => writing
    )
  }

  async #clear(
    given: readonly KeyPart[],
    { onProgress, ...options }: ClearOptions,
    onPage?: OnPage
  ): Promise<ClearResult> {
    const lists = given.map(partBytes)
    this.#engineLink.mustRun()
    const request = checkRequestOptions(this.#engineLink.options, 'delete', options)
    const report = progressReporter(this.#engineLink, onProgress)
    const back = async (page: ClearedPage): Promise<void> => {
      onPage?.(page)
      report(page.deleted)
    }
    const showsPages = (onPage ?? onProgress) !== undefined
    const result = await this.#enqueue(lists.map(toMapKey), () =>
      this.#engineLink.call('clear', { signal: request.signal, back }, lists, request, showsPages)
    )
    report(result.deleted)
    return result
  }

  /** Takes a step after all that is queued for these lists, or at once. */
  #enqueue<Result>(lists: readonly string[], step: () => Promise<Result>): Promise<Result> {
    const before = lists.flatMap(list => this.#queues.get(list) ?? [])
    const stepping = before.length === 0 ? step() : Promise.allSettled(before).then(step)
    const ended: Promise<Result> = stepping.finally(() => {
      for (const list of lists) if (this.#queues.get(list) === ended) this.#queues.delete(list)
    })
    for (const list of lists) this.#queues.set(list, ended)
    return ended
  }
}

/** Empty for a key that is no item of a list. */
function listOfKey(key: Uint8Array): string {
  return toMapKey(partsOf(key)?.[0] ?? new Uint8Array(0))
}
