/**
 * `npm run bench -- queries [--rows 10000,100000]`: a live query of TanStack DB that filters and
 * sorts a list, beside the live list alone. The peer has the list in its own memory storage, so the
 * network is in none of the figures.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { parseArgs } from 'node:util'
import { createCollection, createLiveQueryCollection, eq } from '@tanstack/db'
import { number, record, text } from '../../src/entry/public.ts'
import { dynameshOptions } from '../../src/entry/tanstack.ts'
import { testCluster } from '../../src/entry/testing.ts'
import { printTable } from '../setup/table.ts'

const { values } = parseArgs({ options: { rows: { type: 'string', default: '10000,100000' } } })
const changes = 200
const idOf = (index: number): string => `card ${String(index).padStart(6, '0')}`

async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

async function measure(count: number): Promise<readonly string[]> {
  const cluster = await testCluster()
  const cards = cluster.server.collection('cards', {
    of: record({ title: text(), owner: text(), due: number() })
  })
  const cardOf = (index: number) => ({
    title: `Card ${index}`,
    owner: `user ${index % 10}`,
    due: (index * 7919) % count
  })
  for (let from = 0; from < count; from += 500)
    await Promise.all(
      Array.from({ length: Math.min(500, count - from) }, (_, at) =>
        cards.put(idOf(from + at), cardOf(from + at))
      )
    )

  /**
   * The median time of the part of an update that shows it, which is over when the call returns.
   */
  const changeMs = async (): Promise<string> => {
    const times: number[] = []
    for (let made = 0; made < changes; made++) {
      const startMs = performance.now()
      const written = cards.update(
        idOf((made * 370) % count),
        card => card && { ...card, due: card.due + count }
      )
      times.push(performance.now() - startMs)
      await written
    }
    return (times.sort((a, b) => a - b)[changes / 2] ?? 0).toFixed(2)
  }

  const known = Promise.withResolvers<void>()
  const unsubscribe = cards.live().subscribe(({ isWhole }) => isWhole && known.resolve())
  const listMs = await elapsedMs(() => known.promise)
  const listChangeMs = await changeMs()

  const rows = createCollection(dynameshOptions(cards))
  const mine = createLiveQueryCollection(query =>
    query
      .from({ card: rows })
      .where(({ card }) => eq(card.owner, 'user 0'))
      .orderBy(({ card }) => card.due)
  )
  const delays = monitorEventLoopDelay({ resolution: 1 })
  delays.enable()
  const queryMs = await elapsedMs(() => mine.preload())
  await new Promise(resolve => setTimeout(resolve, 5))
  delays.disable()
  const queryChangeMs = await changeMs()
  if (mine.size !== Math.ceil(count / 10) || (mine.toArray.at(-1)?.due ?? 0) < 2 * count)
    throw new Error('the query has a wrong result')

  await mine.cleanup()
  await rows.cleanup()
  unsubscribe()
  await cluster.stop()
  return [
    count.toLocaleString('en'),
    listMs.toFixed(0),
    queryMs.toFixed(0),
    (delays.max / 1e6).toFixed(0),
    listChangeMs,
    queryChangeMs
  ]
}

const results: (readonly string[])[] = []
for (const count of values.rows.split(',')) results.push(await measure(Number(count)))
printTable(
  [
    'rows',
    'live list, ms',
    'then the query, ms',
    'its longest task, ms',
    'a change in the list, ms',
    'and in the query, ms'
  ],
  results
)
