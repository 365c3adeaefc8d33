/**
 * A durable work queue on a list in the cluster, with at-least-once processing. The work outlives a
 * crash, and any back end resumes it. Several back ends may process one entry at once.
 *
 * Each entry of the list is one piece of work. `begin` is called for it, `waitMs` later `finish` is
 * called, and then the entry is deleted.
 */
import type { CodecCollection } from '../../store/api/collections.ts'
import { Strands, type Strand } from './strands.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { realEnvironment } from '../../store/support/environment.ts'

export interface DurableQueue<Row> {
  readonly list: CodecCollection<Row>
  readonly begin?: (id: string) => Promise<void>
  /** The time from `begin` to `finish`. An entry that leaves the list meanwhile is not finished. */
  readonly waitMs?: number
  /**
   * Does the work. The entry is then deleted, unless this returns the milliseconds after which to
   * try again.
   */
  readonly finish: (id: string, row: Row) => Promise<number | void>
}

export interface Worker {
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
}

/**
 * The live query of the list still shows an entry for a moment after its delete. The worker waits
 * this long, so that it does not begin that entry again.
 */
export const deleteLagMs = 2000

/** Runs until the signal aborts. An entry that fails holds up no other. */
export function processQueue<Row>(
  { list, begin, waitMs = 0, finish }: DurableQueue<Row>,
  { signal, onError }: Worker
): void {
  let rows = new Map<string, Row>()
  const begun = new WeakSet<Strand>()

  /**
   * `Strands` schedules the work (`strands.ts`). Each entry has a *strand*, for which this function
   * is called again and again, never twice at once. The first run calls `begin`, and later runs
   * call `finish`. The result is the delay before the next run.
   */
  async function run(strand: Strand): Promise<number> {
    const { name: id } = strand
    if (!begun.has(strand)) {
      await begin?.(id)
      begun.add(strand)
      return waitMs
    }
    const retryMs = await finish(id, rows.get(id) as Row)
    if (retryMs !== undefined) return retryMs
    // With `force`, a delete needs no context, and removes whatever this peer can see of the entry.
    await list.delete(id, null, { force: true })
    begun.delete(strand)
    return deleteLagMs
  }

  const backoff = { firstMs: 2000, longestMs: 300_000 }
  const strands = new Strands({
    environment: realEnvironment,
    signal,
    atOnce: 8,
    backoff,
    run,
    onError
  })
  const unsubscribe = list.live().subscribe(({ entries }) => {
    const before = rows
    rows = new Map(entries.map(({ id, value }) => [id, value]))
    // `strands` takes the name of a strand and of an item in it. Each entry is the only item of its
    // strand, so its id is passed as both.
    for (const id of strands.all.keys()) if (!rows.has(id)) strands.remove(id, id)
    for (const [id, row] of rows) {
      strands.add(id, id)
      // An entry that has changed may be due at another time now, so its sleep is ended. A queue
      // with a `waitMs` does not do that, since it could cut the wait between `begin` and `finish`
      // short.
      if (waitMs === 0 && before.has(id) && !isSameData(before.get(id), row)) strands.runNow(id)
    }
  })
  signal.addEventListener('abort', unsubscribe)
}
