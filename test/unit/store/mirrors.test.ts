/**
 * The mirrors of a tab against a scripted running peer, which can send what a real one sends only
 * at great cost or by rare chance.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import { itemKey } from '../../../src/dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { collectionReads } from '../../../src/store/peer/collections/collection-reads.ts'
import { codecFormat } from '../../../src/store/peer/collections/formats.ts'
import { json } from '../../../src/store/peer/collections/json-codec.ts'
import { checkRangeWatch } from '../../../src/store/engine/input/call-input.ts'
import { PendingEdit } from '../../../src/store/peer/mirror/edits.ts'
import { Mirrors } from '../../../src/store/peer/mirror/mirrors.ts'
import { watchRange } from '../../../src/store/peer/mirror/raw-watches.ts'
import { stoppedError, StopReason } from '../../../src/store/engine/runtime/stop-reason.ts'
import { textOf, utf8 } from '../../../src/store/support/text.ts'
import type { EngineLink } from '../../../src/store/peer/service/engine-link.ts'
import type {
  RangePatch,
  RangeState,
  RecordReader,
  ShownItem
} from '../../../src/store/sync/watch/patches.ts'
import { settled, virtualClock } from '../../setup/virtual-clock.ts'
import type { Actor, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { emptyContext } from '../../../src/dynamo/core/versions/causal-context.ts'
import { contextSeal } from '../../../src/dynamo/core/versions/context-token.ts'

const current: RangeState = {
  from: 'owners',
  isWhole: true,
  next: undefined,
  isKnown: true,
  isEditable: true,
  mark: 0
}
const reader: RecordReader = { writers: new Map(), seal: contextSeal('test'), isEarly: false }

function itemOf(name: string, value: number | string): ShownItem {
  const sibling = {
    value: utf8(String(value)),
    dot: { actor: `a${value}` as Actor, counter: 1 },
    request: '' as RequestId,
    wallTime: 0,
    clusterMs: 0,
    superseded: []
  }
  return { name, record: { context: emptyContext, siblings: [sibling] } }
}

/** Each decoding takes `decodeMs` by the tab's clock. */
function scriptedTab(decodeMs = 0) {
  const timers = virtualClock()
  const streams: ReadableStreamDefaultController<RangePatch>[] = []
  const calls: string[] = []
  const counts = { decoded: 0 }
  const call = (name: string, _caller: unknown, ...input: unknown[]): unknown => {
    calls.push(name === 'resizeWatch' ? `resize to ${String(input[1])}` : name)
    return name === 'watchList'
      ? new ReadableStream<RangePatch>({ start: stream => void streams.push(stream) })
      : undefined
  }
  const clock = { ...timers, monotonicMs: () => timers.monotonicMs() + counts.decoded * decodeMs }
  const mirrors = new Mirrors({
    call,
    clock,
    random: { bytes: (count: number) => new Uint8Array(count) }
  } as unknown as EngineLink)
  const codec = json<number>()
  const format = codecFormat({
    codec: { ...codec, decode: bytes => (counts.decoded++, codec.decode(bytes)) },
    merge: 'last-write-wins'
  })
  const stopReason = new StopReason()
  const numbers = collectionReads(
    { peer: { stopped: () => stopReason.live } as Peer, mirrors, mustRun: () => undefined },
    'numbers',
    () => format
  )
  const send = (patch: Partial<RangePatch>): Promise<void> => {
    streams
      .at(-1)
      ?.enqueue({ isFirst: false, changed: [], removed: [], view: current, reader, ...patch })
    return settled()
  }
  const fail = (error: StoreError): Promise<void> => (streams.at(-1)?.error(error), settled())
  return { timers, calls, counts, mirrors, numbers, send, fail, stopReason }
}

test('watches and live values of one range share one stream, which is as long as the largest limit', async () => {
  const { numbers, mirrors, calls } = scriptedTab()
  const stops = [10, 10, 50, 20].map(limit => numbers.live({ limit }).subscribe(() => undefined))
  const watch = watchRange(
    mirrors,
    checkRangeWatch('live', 'numbers', { limit: 5 }).range,
    undefined
  )
  void watch[Symbol.asyncIterator]().next()
  stops[2]?.()
  await settled()
  expect(calls).toEqual(['watchList', 'resize to 50', 'markWatch', 'resize to 20'])
})

test('a list of 30,000 items is decoded in slices, and a change of it decodes one item', async () => {
  const { numbers, send, counts, timers } = scriptedTab(0.02)
  const live = numbers.live()
  const lengths: number[] = []
  live.subscribe(({ entries }) => lengths.push(entries.length))
  await send({
    isFirst: true,
    changed: Array.from({ length: 30_000 }, (_, index) => itemOf(String(100_000 + index), index))
  })
  expect(counts.decoded * 0.02).toBeLessThan(20)
  await send({ changed: [itemOf('100000', -1)], removed: ['129999'] })
  await timers.advance(0)
  expect(lengths).toEqual([0, 29_999])
  const [{ entries: before }, decoded] = [live.snapshot(), counts.decoded]
  expect(before[0]).toEqual({ id: '100000', value: -1 })
  await send({ changed: [itemOf('115000', -2)] })
  expect(counts.decoded - decoded).toBe(1)
  expect(live.snapshot().entries.filter((entry, index) => entry !== before[index])).toEqual([
    { id: '115000', value: -2 }
  ])
})

test('a listing in pieces is shown only when it is whole, and raw entries that it repeats keep their identity', async () => {
  const { mirrors, send, timers } = scriptedTab()
  const shown: (readonly { readonly itemText: string | undefined }[])[] = []
  void (async () => {
    for await (const { entries } of watchRange(
      mirrors,
      checkRangeWatch('live', 'numbers', {}).range,
      undefined
    ))
      shown.push(entries)
  })()
  await send({ isFirst: true, changed: [itemOf('a', 1), itemOf('b', 2)] })
  await send({ isFirst: true, changed: [itemOf('b', 2)], view: undefined })
  await timers.advance(0)
  await send({ changed: [itemOf('c', 3)] })
  await send({ changed: [itemOf('c', 3)] })
  expect(shown.map(entries => entries.map(({ itemText }) => itemText).join())).toEqual([
    'a,b',
    'b,c'
  ])
  expect(shown[1]?.[0]).toBe(shown[0]?.[1])
})

test('a live list keeps its entries through an error that can pass, and an unreadable entry hides only itself', async () => {
  const { numbers, send, fail, timers, calls, stopReason } = scriptedTab()
  const live = numbers.live()
  live.subscribe(() => undefined)
  await send({ isFirst: true, changed: [itemOf('a', 1), itemOf('b', 'no JSON')] })
  const read = { entries: [{ id: 'a' }], unreadable: [{ id: 'b' }], isKnown: true }
  await fail(new StoreError('ERR_STORE_EVICTED', 'The storage is gone.'))
  await timers.advance(1000)
  expect(live.snapshot()).toMatchObject({
    ...read,
    from: 'kept',
    error: { code: 'ERR_STORE_EVICTED' }
  })
  await send({ isFirst: true, changed: [itemOf('a', 1), itemOf('b', 2)] })
  expect(live.snapshot()).toMatchObject({
    entries: [{ id: 'a' }, { id: 'b' }],
    unreadable: [],
    from: 'owners',
    error: undefined
  })
  await fail(new StoreError('ERR_STORE_EVICTED', 'The storage is gone.'))
  stopReason.set(stoppedError())
  await timers.advance(60_000)
  expect(calls).toEqual(['watchList', 'watchList'])
})

test('a live list that is not to be had offline says so, and is not taken for empty', async () => {
  const { numbers, send } = scriptedTab()
  const live = numbers.live()
  live.subscribe(() => undefined)
  await send({ isFirst: true, changed: [itemOf('a', 1)] })
  await send({ view: { ...current, from: 'kept', isWhole: false, isKnown: false } })
  expect(live.snapshot()).toMatchObject({
    entries: [],
    isKnown: false,
    error: { code: 'ERR_NOT_KNOWN_YET' }
  })
  await send({ isFirst: true })
  expect(live.snapshot()).toMatchObject({ entries: [], isKnown: true, error: undefined })
})

test('a delete that was answered stays on top of a mirror that lags, until the mirror has caught up', async () => {
  const { numbers, mirrors, send } = scriptedTab()
  const shown: string[] = []
  numbers.live().subscribe(({ entries }) => shown.push(entries.map(({ value }) => value).join()))
  await send({ isFirst: true, changed: [itemOf('a', 1)] })
  const edit = new PendingEdit(itemKey(utf8('numbers'), utf8('a')))
  edit.setResult([], true)
  await mirrors.edits.during(edit, () => Promise.resolve())
  await send({ changed: [itemOf('a', 2)] })
  expect(shown).toEqual(['', '1', ''])
  await send({ changed: [itemOf('a', 3)], view: { ...current, mark: 1 } })
  expect(shown).toEqual(['', '1', '', '3'])
})

test('after any patches, readers with any limits show the front of the list, and a cursor to the rest', async () => {
  const ids = Array.from('abcdefgh')
  const step = fc.record({
    changed: fc.subarray(ids),
    removed: fc.subarray(ids),
    isFirst: fc.boolean(),
    joins: fc.integer({ min: 1, max: 9 })
  })
  const run = fc.property(
    fc.array(step, { maxLength: 8 }),
    fc.boolean(),
    async (steps, reverse) => {
      const { numbers, send } = scriptedTab()
      const model = new Map<string, number>()
      const readers = []
      for (const [version, { changed, removed, isFirst, joins }] of steps.entries()) {
        readers.push({ limit: joins, live: numbers.live({ limit: joins, reverse }) })
        readers.at(-1)?.live.subscribe(() => undefined)
        if (isFirst) model.clear()
        for (const id of changed) model.set(id, version)
        for (const id of removed) model.delete(id)
        await send({
          isFirst,
          changed: changed.map(id => itemOf(id, version)),
          removed: removed
        })
        const all = (reverse ? ids.toReversed() : ids).flatMap(id =>
          model.has(id) ? [{ id, value: model.get(id) }] : []
        )
        for (const { limit, live } of readers) {
          const { entries, next } = live.snapshot()
          expect(entries).toEqual(all.slice(0, limit))
          expect(next && textOf(next)).toBe(
            all.length > limit ? `${all[limit - 1]?.id}${reverse ? '' : '\0'}` : undefined
          )
        }
      }
    }
  )
  await fc.assert(run)
})
