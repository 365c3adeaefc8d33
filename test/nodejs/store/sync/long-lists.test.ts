/**
 * Live lists beyond the sizes that a range read returns, and that a watch holds for its windows.
 */
import { expect, test } from 'vitest'
import { rangeLimitMax } from '../../../../src/dynamo/core/limits.ts'
import { text, type Live, type Peer } from '../../../../src/entry/nodejs.ts'
import { startPeer } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'

const idOf = (number: number): string => `${number}`.padStart(6, '0')

async function fill(peer: Peer, from: number, before: number): Promise<void> {
  const notes = peer.collection('notes', { of: text() })
  for (let start = from; start < before; start += 200)
    await Promise.all(
      Array.from({ length: Math.min(200, before - start) }, (_, index) =>
        notes.put(idOf(start + index), 'new')
      )
    )
}

function reached<State>(live: Live<State>, isSo: (state: State) => boolean): Promise<State> {
  return new Promise(resolve => live.subscribe(state => isSo(state) && resolve(state)))
}

test(
  'a live list has more items than a range can, and a window beside it stays right when the list is closed',
  long,
  async () => {
    const peer = await startPeer()
    const notes = peer.collection('notes', { of: text() })
    const count = rangeLimitMax + 50
    await fill(peer, 0, count)
    const all = notes.watch()[Symbol.asyncIterator]()
    const latest = notes.live({ reverse: true, limit: 2 })
    await reached(latest, ({ from }) => from === 'owners')
    expect(((await all.next()).value as { entries: unknown[] }).entries).toHaveLength(count)
    await all.return?.()
    await Promise.all(
      Array.from({ length: 30 }, (_, index) => notes.delete(idOf(count - 1 - index)))
    )
    const { entries } = await reached(
      latest,
      state => state.entries.length === 2 && state.entries[0]?.id === idOf(count - 31)
    )
    expect(entries.map(({ id }) => id)).toEqual([count - 31, count - 32].map(idOf))
  }
)

test('a window stays right while more than a thousand items pass through it', async () => {
  const peer = await startPeer()
  const notes = peer.collection('notes', { of: text() })
  const latest = notes.live({ reverse: true, limit: 3 })
  await reached(latest, ({ isKnown }) => isKnown)
  await fill(peer, 0, 1300)
  const { entries, next } = await reached(
    latest,
    state => state.entries[0]?.id === idOf(1299) && state.from === 'owners'
  )
  expect([entries.map(({ id }) => id), next]).toEqual([
    [1299, 1298, 1297].map(idOf),
    new TextEncoder().encode(idOf(1297))
  ])
  const longer = await reached(
    notes.live({ reverse: true, limit: 1200 }),
    state => state.entries.length === 1200
  )
  expect(longer.entries.at(-1)?.id).toBe(idOf(100))
})
