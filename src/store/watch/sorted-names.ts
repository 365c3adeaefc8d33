/**
 * The names of a list's items in order, so that a window finds its edge without going through the
 * list.
 */
import type { Span } from '../local/spans.ts'

export class SortedNames {
  #names: string[] = []

  get size(): number {
    return this.#names.length
  }

  set(name: string, isThere: boolean): void {
    const index = this.#countBefore(name)
    if ((this.#names[index] === name) === isThere) return
    if (isThere) this.#names.splice(index, 0, name)
    else this.#names.splice(index, 1)
  }

  /** Removes many names in one pass. */
  keepOnly(stays: (name: string) => boolean): void {
    this.#names = this.#names.filter(stays)
  }

  count({ from, before }: Span): number {
    return Math.max(this.#countBefore(before) - this.#countBefore(from), 0)
  }

  within({ from, before }: Span, reverse: boolean): readonly string[] {
    const names = this.#names.slice(this.#countBefore(from), this.#countBefore(before))
    return reverse ? names.reverse() : names
  }

  /**
   * The start of a span, or in reverse its end, that has `count` names. It is the span itself if
   * that has no more than those.
   */
  first(span: Span, count: number, reverse: boolean): Span {
    if (this.count(span) <= count) return span
    if (reverse)
      return { ...span, from: this.#names[this.#countBefore(span.before) - count] as string }
    return {
      ...span,
      before: `${this.#names[this.#countBefore(span.from) + count - 1] as string}\0`
    }
  }

  #countBefore(name: string): number {
    let [low, high] = [0, this.#names.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#names[middle] as string) < name) low = middle + 1
      else high = middle
    }
    return low
  }
}
