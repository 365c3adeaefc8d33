/**
 * The log in `library.tar.gz` and `library.json.gz`, with its stored indexes. Three indexes were
 * whole and two were half built, and then the log changed. This file also runs in a page.
 */
import { conflictsOf, indexOf, searchOf } from '../../../src/entry/indexes.ts'
import { multiValue, number, record, text } from '../../../src/entry/public.ts'
import type { Peer, PeerOptions } from '../../../src/entry/public.ts'
import { until } from '../../../src/store/support/live.ts'

interface Entry {
  readonly kind: string
  readonly at: number
  readonly note: string
}

export const libraryOptions = {
  cluster: 'library',
  replicas: 'all',
  listen: []
} as const satisfies Partial<PeerOptions>

const idsOf = ({ entries }: { readonly entries: readonly { readonly id: string }[] }): string[] =>
  entries.map(({ id }) => id)

/** Answers each query by its index and by a scan. */
export async function readLibrary(peer: Peer) {
  const log = peer.collection('log', {
    of: record({ kind: text(), at: number(), note: text(), ml: multiValue(number()) })
  })
  const time = indexOf(log, { name: 'time', keys: ({ kind, at }) => [[kind, at]] })
  const odd = indexOf(log, {
    name: 'odd',
    version: 2,
    keys: ({ at, note }) => [[at % 2 === 1, null, -at / 2], [note]]
  })
  const words = searchOf(log, ({ note }) => note)
  const newest = searchOf(log, ({ kind, note }) => [kind, note], {
    name: 'newest',
    orderBy: ({ at }) => at
  })
  const never = new AbortController().signal
  for (const index of [time, odd, words, newest])
    await until(index.progress(), ({ isWhole, isCurrent }) => isWhole && isCurrent, never)

  const all = (await log.entries()).entries.map(({ id, value }) => ({ id, ...value }))
  const byTime = all.toSorted((a, b) => a.at - b.at)
  const scan = (holds: (entry: Entry) => boolean): string[] =>
    byTime.filter(holds).map(({ id }) => id)
  return {
    entries: all.length,
    conflicts: idsOf(await conflictsOf(log).entries()),
    indexed: {
      doses: idsOf(await time.entries({ from: ['dose'], to: ['dose', 200] })),
      oddTimes: await odd.count({ prefix: [true] }),
      fevers: await words.count('fev'),
      milk: idsOf(await newest.entries('乳を', { limit: 20 }))
    },
    scanned: {
      doses: scan(({ kind, at }) => kind === 'dose' && at < 200),
      oddTimes: scan(({ at }) => at % 2 === 1).length,
      fevers: scan(({ note }) => note.includes('Fever')).length,
      milk: scan(({ note }) => note.includes('牛乳')).slice(0, 20)
    }
  }
}
