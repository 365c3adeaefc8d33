/**
 * The rows of pages that were read lately. A read brings a whole page, and neighbouring keys are
 * often read together.
 */
import { cachedPagesMax } from '../../core/limits.ts'
import type { PackedRow } from './packed-rows.ts'

export class PageCache {
  readonly #rows = new Map<string, Uint8Array | undefined>()
  #pages = 0

  get(text: string): Uint8Array | undefined {
    return this.#rows.get(text)
  }

  add(page: readonly PackedRow[]): void {
    const [first] = page
    if (first === undefined || this.#rows.has(first[0])) return
    if (this.#pages++ % cachedPagesMax === 0) this.#rows.clear()
    for (const [text, row] of page) this.#rows.set(text, row)
  }
}
