/** Edits that a tab has shown, when its page ends before the running peer has asked for them. */
import { describe, expect, test, vi } from 'vitest'
import {
  counter,
  json,
  memoryStorage,
  type Collection,
  type Peer
} from '../../../../src/entry/nodejs.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { startPeer } from '../../../setup/peers.ts'
import { eventually, until } from '../../../setup/until.ts'
import { freezers, origin } from '../origin.ts'

const counts = (peer: Peer) => peer.collection('counts', { of: counter() })
/** This merge shows a write that counts twice, and one that stands beside its successor. */
const sums = (peer: Peer) =>
  peer.collection('sums', {
    codec: json<number>(),
    merge: values => values.reduce((a, b) => a + b)
  })

/** Two tabs, of which one shows the entry `a` with the value 1. */
async function showing(
  role: 'leader' | 'follower',
  of: (peer: Peer) => Collection<number>,
  isOffline: boolean
) {
  const server = await startPeer({ cluster: 'tabs', partitions: 64 })
  const storage = memoryStorage()
  const open = origin(storage)
  const options = { join: server.status().addresses, settleMs: 3_600_000 }
  const tabs = { leader: await open(options), follower: await open(options) }
  const items = of(tabs[role])
  await items.update('a', () => 1)
  const live = items.live()
  live.subscribe(() => undefined)
  await until(() => live.snapshot().from === 'owners' && live.snapshot().entries.length === 1)
  if (isOffline) {
    tabs.leader.cutNetwork(true)
    await until(() => live.snapshot().from === 'kept')
  }
  const shown = (): readonly unknown[] => live.snapshot().entries.map(({ value }) => value)
  const add = (): readonly Promise<unknown>[] =>
    [10, 100, 1000].map(by => items.update('a', (n = 0) => n + by))
  return { ...tabs, server, storage, shown, add }
}

describe.each([
  ['offline', true],
  ['online', false]
])('a following tab that ends %s', (_, isOffline) => {
  test.each([counts, sums])(
    'loses none of the updates of %o that it has shown, and they count once if it comes back',
    async of => {
      const { leader, follower, server, shown, add } = await showing('follower', of, isOffline)
      const calls = add()
      expect(shown()).toEqual([1111])
      const wake = freezers.get(follower)?.()
      await eventually(async () => expect((await of(leader).get('a')).values).toEqual([1111]))
      await of(leader).update('a', (n = 0) => n + 10_000)
      wake?.(0)
      await Promise.all(calls)
      leader.cutNetwork(false)
      await until(() => leader.sync().snapshot() === 'on the server')
      await eventually(async () =>
        expect([(await of(server).get('a')).values, shown()]).toEqual([[11_111], [11_111]])
      )
    }
  )

  test.each(['put', 'delete'] as const)(
    'keeps the %s that it has shown behind them',
    async kind => {
      const { leader, follower, add } = await showing('follower', counts, isOffline)
      const calls = Promise.allSettled([
        ...add(),
        kind === 'put' ? counts(follower).put('a', 7) : counts(follower).delete('a')
      ])
      const wake = freezers.get(follower)?.()
      await eventually(async () =>
        expect((await counts(leader).get('a')).value).toBe(kind === 'put' ? 7 : undefined)
      )
      wake?.(3_600_000)
      expect(await calls).toMatchObject(
        Array.from({ length: 4 }, () => ({ reason: { outcome: 'indeterminate' } }))
      )
    }
  )
})

test('the edits of a tab that has ended do not replace a write that it had not seen', async () => {
  const { leader, follower, add } = await showing('follower', counts, true)
  const other = counts(leader).update('a', (n = 0) => n + 10_000)
  const calls = add()
  const wake = freezers.get(follower)?.()
  await other
  await eventually(async () => expect((await counts(leader).get('a')).value).toBe(11_111))
  wake?.(0)
  await Promise.all(calls)
  expect((await counts(leader).get('a')).value).toBe(11_111)
})

test.each([true, false])(
  'shown updates count once when their leader stops (offline: %s)',
  async isOffline => {
    const { leader, follower, server, add } = await showing('follower', sums, isOffline)
    await Promise.all([...add(), leader.stop()])
    follower.cutNetwork(false)
    await until(() => follower.sync().snapshot() === 'on the server')
    await eventually(async () => expect((await sums(server).get('a')).values).toEqual([1111]))
  }
)

test('the leading tab stores the edits of one task in one commit', async () => {
  const { storage, add } = await showing('leader', counts, true)
  const write = vi.spyOn(storage, 'write')
  await Promise.all(add())
  const commits = write.mock.calls.filter(([batch]) =>
    batch.some(({ key, type }) => type === 'put' && key[0] === prefixes.outbox[0])
  )
  expect(commits).toHaveLength(1)
})
