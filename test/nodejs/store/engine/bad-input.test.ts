/**
 * Bad inputs that need more than one call: keys, contexts, limits and stopped peers. The ids are
 * those of the catalogue of bad inputs.
 */
import { getEventListeners } from 'node:events'
import { describe, expect, test } from 'vitest'
import { crc32 } from '../../../../src/dynamo/core/bytes/crc32.ts'
import {
  requestBytesInFlightMax,
  requestsInFlightMax,
  siblingsMax,
  valueBytesMax
} from '../../../../src/dynamo/core/limits.ts'
import { asContext, json, type StoreError } from '../../../../src/entry/nodejs.ts'
import { long } from '../../../setup/sample.ts'
import {
  bytes,
  errorOf,
  keyTexts,
  reachableMembers,
  startCluster,
  startPeer,
  until
} from '../../../setup/peers.ts'
import { nothingEscapes } from '../traps.ts'

nothingEscapes()

describe('keys are bytes', () => {
  test.each([
    '__proto__',
    'constructor',
    'toString',
    '../../etc/passwd',
    '../../x',
    'a/b',
    'C:\\x',
    '.',
    '..',
    'CON',
    'nul',
    'dot.',
    'space ',
    'nul\u0000byte',
    'line\nfeed',
    '\u001B[31mred',
    '\u202Ertl',
    'k'.repeat(1024),
    '😀'
  ])('%j is an ordinary key', async key => {
    const peer = await startPeer()
    await peer.put(key, undefined, `value of ${key}`)
    expect((await peer.get(key)).texts).toEqual([`value of ${key}`])
    expect((await peer.get(bytes(key))).texts).toEqual([`value of ${key}`])
    expect(await keyTexts(peer)).toEqual([key])
    expect(Object.keys(Object.prototype)).toEqual([])
  })

  test('composed and decomposed forms are two keys', async () => {
    const peer = await startPeer()
    await peer.put('é', undefined, 'composed')
    await peer.put('e\u0301', undefined, 'decomposed')
    expect((await peer.get('é')).texts).toEqual(['composed'])
    expect((await peer.get('e\u0301')).texts).toEqual(['decomposed'])
    expect(await keyTexts(peer)).toEqual(['e\u0301', 'é'])
  })

  test('bytes that are not text are valid as a key and as a value', async () => {
    const peer = await startPeer()
    const key = Uint8Array.of(0xff, 0, 0xfe)
    await peer.put(key, undefined, key)
    expect(await peer.get(key)).toMatchObject({ values: [key], texts: [undefined] })
    for await (const row of peer.keys()) expect(row).toMatchObject({ key, text: undefined })
  })

  test('shared memory, Buffers and partial views are copied when they are passed in', async () => {
    const peer = await startPeer()
    const shared = new Uint8Array(new SharedArrayBuffer(3))
    shared.set([1, 2, 3])
    const writing = peer.put('shared', undefined, shared)
    shared.fill(9)
    await writing
    expect((await peer.get('shared')).values).toEqual([Uint8Array.of(1, 2, 3)])
    await peer.put(Buffer.from('buffer'), undefined, Buffer.from('value'))
    expect((await peer.get('buffer')).texts).toEqual(['value'])
    await peer.put('part', undefined, new Uint8Array(bytes('abcdef').buffer, 2, 2))
    expect((await peer.get('part')).texts).toEqual(['cd'])
  })
})

describe('contexts', () => {
  test('a truncated context or one with a flipped bit is refused, and the siblings stay', async () => {
    const peer = await startPeer()
    await peer.put('k', undefined, 'one')
    await peer.put('k', undefined, 'two')
    const { context } = await peer.get('k')
    for (let length = 0; length < context.length; length++) {
      expect(
        await errorOf(() => peer.put('k', asContext(context.slice(0, length)), 'lost'))
      ).toMatchObject({
        code: 'ERR_CONTEXT_MALFORMED',
        outcome: 'none'
      })
    }
    for (let bit = 0; bit < context.length * 8; bit++) {
      const flipped = context.slice()
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7))
      expect(await errorOf(() => peer.put('k', asContext(flipped), 'lost'))).toMatchObject({
        class: 'ContextError'
      })
    }
    expect((await peer.get('k')).texts.toSorted()).toEqual(['one', 'two'])
  })

  test('a context of another key, cluster or version is refused, and the error says to read again', async () => {
    const [peer, other] = [await startPeer(), await startPeer({ cluster: 'other' })]
    const { context } = await peer.put('k', undefined, 'kept')
    const foreign = await other.put('k', undefined, 'theirs')
    const newer = context.slice()
    newer[0] = 2
    new DataView(newer.buffer).setUint32(newer.length - 4, crc32(newer.subarray(0, -4)))
    for (const call of [
      () => peer.put('other key', context, 'v'),
      () => peer.put('k', foreign.context, 'v'),
      () => peer.put('k', asContext(newer), 'v'),
      () => peer.delete('k', foreign.context)
    ]) {
      const error = await errorOf(call)
      expect(error).toMatchObject({ code: 'ERR_CONTEXT_FOREIGN', outcome: 'none' })
      expect(error.message).toMatch(/Read again/)
    }
    expect(await keyTexts(peer)).toEqual(['k'])
    expect((await peer.get('k')).texts).toEqual(['kept'])
  })

  test('a delete without context is refused unless it is forced', async () => {
    const peer = await startPeer()
    await peer.put('k', undefined, 'one')
    await peer.put('k', undefined, 'two')
    expect(await errorOf(() => peer.delete('k', undefined))).toMatchObject({
      code: 'ERR_CONTEXT_REQUIRED',
      outcome: 'none'
    })
    expect(await errorOf(() => peer.delete('k', null))).toMatchObject({
      code: 'ERR_CONTEXT_REQUIRED'
    })
    expect((await peer.get('k')).values).toHaveLength(2)
    expect(await peer.delete('k', undefined, { force: true })).toMatchObject({ existed: true })
    expect((await peer.get('k')).values).toEqual([])
  })

  test('a delete of a key that is not there writes nothing', async () => {
    const peer = await startPeer()
    expect(await peer.delete('k', undefined)).toMatchObject({ existed: false })
    expect(await peer.delete('k', (await peer.get('k')).context)).toMatchObject({ existed: false })
    expect(await keyTexts(peer)).toEqual([])
  })
})

describe('limits', () => {
  test('past keysMax new keys are refused, known ones can still be written', async () => {
    const peer = await startPeer({ keysMax: 3 })
    for (const key of ['a', 'b', 'c']) await peer.put(key, undefined, 'v')
    expect(await errorOf(() => peer.put('d', undefined, 'v'))).toMatchObject({
      code: 'ERR_MAX_KEYS',
      class: 'LimitError',
      outcome: 'none'
    })
    expect((await peer.put('a', undefined, 'again')).siblings).toBe(2)
    expect(peer.metrics()).toMatchObject({ 'put.refused.max-keys': 1 })
    expect(await keyTexts(peer)).toEqual(['a', 'b', 'c'])
  })

  test('blind writes become siblings up to the bound; then the error carries the siblings to merge', async () => {
    const peer = await startPeer()
    for (let count = 0; count < siblingsMax; count++) await peer.put('k', undefined, `${count}`)
    const error = await errorOf(() => peer.put('k', undefined, 'one too many'))
    expect(error).toMatchObject({ code: 'ERR_TOO_MANY_SIBLINGS', outcome: 'none' })
    const { values, context } = error.details as {
      values: readonly Uint8Array[]
      context: Uint8Array
    }
    expect(values).toHaveLength(siblingsMax)
    expect((await peer.get('k')).values).toHaveLength(siblingsMax)
    await peer.put('k', asContext(context), 'merged')
    expect((await peer.get('k')).texts).toEqual(['merged'])
  })

  test('a burst of puts adds one listener to its signal, which aborts them all', async () => {
    const [peer, giving] = [await startPeer(), new AbortController()]
    const { signal } = giving
    const puts = Array.from({ length: 300 }, (_, id) => peer.put(`k${id}`, null, 'v', { signal }))
    await puts[0]
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    giving.abort()
    const ends = await Promise.all(
      puts.map(put =>
        put.then(
          () => 'ok',
          (error: unknown) => (error as StoreError).code
        )
      )
    )
    expect(new Set(ends)).toEqual(new Set(['ok', 'ERR_ABORTED']))
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  test(
    '100,000 concurrent puts are accepted up to the bound; the rest are refused at once and can be retried',
    long,
    async () => {
      const peer = await startPeer()
      const settled = await Promise.allSettled(
        Array.from({ length: 100_000 }, (_, index) =>
          peer.put(`k${index}`, undefined, 'v', { timeoutMs: 600_000 })
        )
      )
      const refused = settled
        .filter(each => each.status === 'rejected')
        .map(each => each.reason as StoreError)
      expect(settled.length - refused.length).toBe(requestsInFlightMax)
      expect(
        new Set(refused.map(({ code, outcome, retryable }) => `${code} ${outcome} ${retryable}`))
      ).toEqual(new Set(['ERR_OVERLOADED none true']))
      expect(peer.status().keys).toBe(requestsInFlightMax)
      const again = settled.findIndex(({ status }) => status === 'rejected')
      expect((await peer.put(`k${again}`, undefined, 'v')).siblings).toBe(1)
    }
  )

  test('large concurrent puts are accepted up to the byte bound; the rest are refused at once and can be retried', async () => {
    const peer = await startPeer()
    const value = new Uint8Array(valueBytesMax)
    const settled = await Promise.allSettled(
      Array.from({ length: 200 }, (_, index) =>
        peer.put(`k${index}`, undefined, value, { timeoutMs: 60_000 })
      )
    )
    const refused = settled
      .filter(each => each.status === 'rejected')
      .map(each => each.reason as StoreError)
    expect(settled.length - refused.length).toBe(
      Math.floor(requestBytesInFlightMax / (valueBytesMax + 'k00'.length))
    )
    for (const error of refused) {
      expect(error).toMatchObject({
        code: 'ERR_OVERLOADED',
        outcome: 'none',
        details: { bytesInFlightMax: requestBytesInFlightMax }
      })
    }
    expect((await peer.put('k100', undefined, value)).siblings).toBe(1)
  })
})

describe('quorums that are not reached', () => {
  test('say how many answered, and carry dot and partial values', async () => {
    const [first, second] = await startCluster(2)
    if (first === undefined || second === undefined) return
    await first.put('k', undefined, 'before', { w: 2 })
    second.cutNetwork(true)
    await until(first, () => reachableMembers(first) === 1)
    const write = await errorOf(() => first.put('k', undefined, 'v', { timeoutMs: 100 }))
    expect(write).toMatchObject({
      code: 'ERR_WRITE_QUORUM',
      outcome: 'indeterminate',
      details: { acked: 1, needed: 2, acknowledged: [first.peerId] }
    })
    expect(write.details['dot']).toMatch(/:[12]$/)
    const read = await errorOf(() => first.get('k', { r: 2, timeoutMs: 100 }))
    expect(read).toMatchObject({
      code: 'ERR_READ_QUORUM',
      details: { needed: 2, replied: [first.peerId] }
    })
    expect(read.details['values']).toHaveLength(2)
    const { requestId } = write.details as { requestId: string }
    expect((await first.put('k', undefined, 'v', { w: 1, requestId })).dot).toBe(
      write.details['dot']
    )
  })
})

describe('a stopped peer', () => {
  test('refuses every call, and can be stopped and shown again', async () => {
    const peer = await startPeer()
    await peer.put('k', undefined, 'v')
    const keys = peer.keys()
    const collection = peer.collection('c', {
      codec: json<string>(),
      merge: values => values.join()
    })
    await peer.stop()
    await peer.stop()
    const refused: readonly (() => unknown)[] = [
      () => peer.get('k'),
      () => peer.put('k', undefined, 'v'),
      () => peer.update('k', () => 'v'),
      () => peer.delete('k', undefined),
      () => peer.watch('k'),
      () => keys[Symbol.asyncIterator]().next(),
      () => peer.join([]),
      () => peer.cutNetwork(true),
      () => peer.leave(),
      () => collection.get('1')
    ]
    for (const call of refused)
      expect(await errorOf(call)).toMatchObject({
        code: 'ERR_CLOSED',
        class: 'ClosedError',
        outcome: 'none'
      })
    expect(peer.status()).toMatchObject({ state: 'stopped', keys: 1 })
    expect([peer.members().length, peer.ring().partitions, typeof peer.metrics()]).toEqual([
      1,
      1024,
      'object'
    ])
  })
})
