/**
 * Approximate metrics of a materialized view since its start: the input entries (*sources*) and
 * output entries (*rows*) seen, and the rows that were omitted because the view does not write to
 * their list. They help a developer find out why a derived list stays empty.
 */

/**
 * A gauge counts no more keys than this, because an exact count would need memory for each source.
 */
const keysMax = 10_000

class Gauge {
  total = 0
  readonly #counts = new Map<string, number>()

  set(key: string, count: number): void {
    const old = this.#counts.get(key)
    if (old === undefined && this.#counts.size >= keysMax) return
    this.total += count - (old ?? 0)
    if (count === 0) this.#counts.delete(key)
    else this.#counts.set(key, count)
  }
}

export class Gauges {
  readonly sources: Gauge = new Gauge()
  readonly rows: Gauge = new Gauge()
  readonly omitted: Gauge = new Gauge()
}
