/** Works off a list in the cluster. The work outlives a crash, and any back end goes on with it. */
import type { CodecCollection } from '../../store/api/collections.ts'
import { until } from '../../support/live.ts'
import { backoffMs, pause, realSurroundings } from '../../support/surroundings.ts'

export interface LeftWork<Row> {
  readonly list: CodecCollection<Row>
  readonly begin?: (id: string) => Promise<void>
  /** The time from `begin` to `finish`. An entry that leaves the list meanwhile needs no more. */
  readonly waitMs: number
  /** The entry is deleted after it. */
  readonly finish: (id: string, row: Row) => Promise<void>
}

export interface Worker {
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
}

const backoff = { firstMs: 2000, longestMs: 300_000 }

/** Runs until the signal aborts, and never rejects. An entry that fails holds up no other. */
export async function finishLeftWork<Row>(
  { list, begin, waitMs, finish }: LeftWork<Row>,
  { signal, onError }: Worker
): Promise<void> {
  const waiting = list.live()
  signal.addEventListener(
    'abort',
    waiting.subscribe(() => undefined)
  )
  for (let failures = 0; !signal.aborted;) {
    await until(waiting, ({ entries }) => entries.length > 0, signal)
    const ids = new Set(waiting.snapshot().entries.map(({ id }) => id))
    const count = ids.size
    const attempt = async (id: string, step: () => Promise<void> | undefined): Promise<void> => {
      try {
        if (!signal.aborted && ids.has(id)) await step()
      } catch (error) {
        ids.delete(id)
        if (!signal.aborted) onError(error)
      }
    }
    for (const id of ids) await attempt(id, () => begin?.(id))
    await pause(realSurroundings, waitMs, signal)
    for (const { id, value } of waiting.snapshot().entries)
      await attempt(id, async () => {
        await finish(id, value)
        await list.delete(id, null, { force: true })
      })
    failures = ids.size < count ? failures + 1 : 0
    if (failures > 0)
      await pause(realSurroundings, backoffMs(realSurroundings, failures, backoff), signal)
  }
}
