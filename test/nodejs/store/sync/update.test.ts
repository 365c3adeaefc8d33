import { describe, expect, test } from 'vitest'
import { json, type KeyInput, type Peer } from '../../../../src/entry/nodejs.ts'
import { errorOf, startCluster, startPeer } from '../../../setup/peers.ts'

const number = (bytes: Uint8Array | undefined): number =>
  Number(new TextDecoder().decode(bytes ?? new Uint8Array(0)))
const increment = (peer: Peer, key: KeyInput): Promise<unknown> =>
  peer.update(key, ([value]) => String(number(value) + 1))

describe('updates of one key through one peer', () => {
  test('take turns: each increment counts once, whoever makes it', async () => {
    const peer = await startPeer()
    const counters = peer.collection<number>('n', { codec: json(), merge: all => Math.max(...all) })
    await Promise.all(
      Array.from({ length: 100 }, (_, index) =>
        index % 2 === 0 ? counters.update('x', (n = 0) => n + 1) : increment(peer, ['n', 'x'])
      )
    )
    expect(await counters.get('x')).toMatchObject({ value: 100, values: [100] })
  })

  test('see each other even when one replica answers and one acknowledges', async () => {
    const [first] = await startCluster(5, { r: 1, w: 1 })
    if (first === undefined) return
    const keys = Array.from({ length: 10 }, (_, index) => `n${index}`)
    await Promise.all(keys.flatMap(key => Array.from({ length: 10 }, () => increment(first, key))))
    for (const key of keys) for (let round = 0; round < 5; round++) await increment(first, key)
    for (const key of keys) expect((await first.get(key)).texts).toEqual(['15'])
  })

  test('go on after one that throws, returns a value that cannot be stored, or updates the same key again', async () => {
    const peer = await startPeer()
    const inner: Promise<unknown>[] = []
    const results = await Promise.allSettled([
      increment(peer, 'n'),
      peer.update('n', () => {
        throw new RangeError('mine')
      }),
      peer.update('n', (() => peer.update('n', () => '50')) as unknown as () => string),
      peer.update('n', ([value]) => {
        inner.push(increment(peer, 'n'))
        return String(number(value) + 10)
      }),
      increment(peer, 'other')
    ])
    await Promise.all(inner)
    expect(results.map(({ status }) => status)).toEqual([
      'fulfilled',
      'rejected',
      'rejected',
      'fulfilled',
      'fulfilled'
    ])
    expect((await peer.get('n')).texts).toEqual(['51'])
  })

  test('retried with the request id of an earlier one count once, even after a later write, and through another peer', async () => {
    const [first, second] = await startCluster(2)
    if (first === undefined || second === undefined) return
    const requestId = 'ab'.repeat(16)
    const add = (peer: Peer): Promise<unknown> =>
      peer.update('n', ([value]) => String(number(value) + 1), { requestId })
    await increment(first, 'n')
    await add(first)
    await add(second)
    expect((await first.get('n')).texts).toEqual(['2'])
    await increment(second, 'n')
    await add(first)
    expect((await second.get('n')).texts).toEqual(['3'])
  })

  test('can be aborted while queued, and then have no effect', async () => {
    const [first, second, third] = await startCluster(3)
    if (first === undefined || second === undefined || third === undefined) return
    await first.put('n', undefined, '0')
    second.cutNetwork(true)
    third.cutNetwork(true)
    const giving = new AbortController()
    const before = errorOf(() => first.update('n', () => 'x', { r: 2, signal: giving.signal }))
    const limited = errorOf(() => first.update('n', () => 'y', { timeoutMs: 20 }))
    const aborted = errorOf(() => first.update('n', () => 'z', { signal: AbortSignal.timeout(20) }))
    expect(await limited).toMatchObject({
      code: 'ERR_OVERLOADED',
      outcome: 'none',
      retryable: true,
      details: { timeoutMs: 20 }
    })
    expect(await aborted).toMatchObject({ code: 'ERR_ABORTED', outcome: 'none' })
    giving.abort()
    expect(await before).toMatchObject({ code: 'ERR_ABORTED' })
    expect((await first.get('n', { r: 1 })).texts).toEqual(['0'])
  })

  test('wait in a burst of 5,000, and all count', async () => {
    const peer = await startPeer({ timeoutMs: 600_000 })
    await Promise.all(Array.from({ length: 5000 }, () => increment(peer, 'n')))
    expect((await peer.get('n')).texts).toEqual(['5000'])
  })
})
