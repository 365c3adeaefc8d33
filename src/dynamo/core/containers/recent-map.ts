/** A bounded map that evicts the least recently set entries. Only for data that may be lost. */
export class RecentMap<Key, Value> {
  readonly #entries = new Map<Key, Value>()
  readonly #entriesMax: number

  /** `entriesMax` is 1 or more. */
  constructor(entriesMax: number) {
    this.#entriesMax = entriesMax
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  entries(): Iterable<readonly [Key, Value]> {
    return this.#entries
  }

  /** Remembers `value` as the newest. */
  set(key: Key, value: Value): void {
    this.#entries.delete(key)
    if (this.#entries.size >= this.#entriesMax) this.#evictOldest()
    this.#entries.set(key, value)
  }

  /** Removes `key` and returns its value. */
  take(key: Key): Value | undefined {
    const value = this.#entries.get(key)
    this.#entries.delete(key)
    return value
  }

  /**
   * Evicts the oldest sixteenth of the entries. To find its oldest entry, a `Map` walks over the
   * slots of all that were deleted before it. Evicting one entry at a time would repeat that walk
   * for each `set`.
   */
  #evictOldest(): void {
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= (this.#entriesMax * 15) / 16) return
      this.#entries.delete(oldest)
    }
  }
}
