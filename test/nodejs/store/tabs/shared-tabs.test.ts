/**
 * Tabs that share a peer, and what happens to their calls when the leader goes away.
 * `calls.test.ts` tries each call while it stays.
 */
import { describe, expect, test, vi, type MockInstance } from 'vitest'
import { counter, createSecret, json, text, type Peer } from '../../../../src/entry/nodejs.ts'
import { compareVersions, libraryVersion } from '../../../../src/store/peer/tabs/channel.ts'
import { readText } from '../../../setup/project.ts'
import { errorOf, keyTexts, nextEvent, startPeer } from '../../../setup/peers.ts'
import { eventually, until } from '../../../setup/until.ts'
import { freezers, leaving, origin, twoTabs } from '../origin.ts'
import { Drafts } from '../../../../src/store/sync/outbox/drafts.ts'
import { Reads } from '../../../../src/store/sync/requests/reads.ts'
import { Calls } from '../../../../src/store/engine/driver/calls.ts'

/** Loses the next result between tabs that has this field. */
function loseResult(field: string): Promise<void> {
  const { postMessage } = BroadcastChannel.prototype
  return new Promise(resolve => {
    const spy = vi.spyOn(BroadcastChannel.prototype, 'postMessage')
    spy.mockImplementation(function (
      this: BroadcastChannel,
      message: { readonly result?: unknown }
    ) {
      if (!(field in Object(message.result))) return postMessage.call(this, message)
      // It goes to no call. After a gap in the messages, the tab would repeat its call at once.
      postMessage.call(this, { ...message, id: 0 })
      resolve(spy.mockRestore())
    })
  })
}

/** Reads end only when their calls are aborted. */
function readsNeverAnswered(): MockInstance {
  return vi
    .spyOn(Reads.prototype, 'readForEdit')
    .mockImplementation(
      (_key, { signal }) =>
        new Promise((_, reject) =>
          signal?.addEventListener('abort', () => reject(signal.reason as Error))
        )
    )
}

test('a follower has the calls, events and errors of the leader', async () => {
  const [leader, follower] = await twoTabs()
  const changed = nextEvent(follower, 'key:changed')
  const { context } = await follower.put('a', null, '1')
  expect(await changed).toEqual({ key: Uint8Array.of(97) })
  expect(await follower.get('a')).toEqual({ ...(await leader.get('a')) })
  expect(await follower.delete('a', context)).toMatchObject({ existed: true })
  const view = (peer: Peer): unknown => [
    peer.peerId,
    peer.members(),
    peer.ring(),
    peer.place('a'),
    peer.planChange({ join: [{}] }).moves
  ]
  expect(view(follower)).toEqual(view(leader))
  expect(await errorOf(() => follower.put('b', context, '2'))).toMatchObject({
    code: 'ERR_CONTEXT_FOREIGN',
    name: 'ContextError',
    outcome: 'none'
  })
  const own = new RangeError('mine')
  await expect(
    follower.update('a', () => {
      throw own
    })
  ).rejects.toBe(own)
})

test('the leader sends nothing over a channel for its own calls', async () => {
  const leader = await origin()()
  const posted = vi.spyOn(BroadcastChannel.prototype, 'postMessage')
  await leader.update('a', () => '1')
  expect(posted).not.toHaveBeenCalled()
})

test.each([
  ['before', 'seen'],
  ['after', 'acknowledged']
])('an update counts once when its leader goes away %s writing it', async (_when, field) => {
  const [leader, follower] = await twoTabs()
  const sums = follower.collection('sums', {
    codec: json<number>(),
    merge: values => values.reduce((a, b) => a + b)
  })
  const change = vi.fn((sum: number | undefined) => (sum ?? 0) + 1)
  const lost = loseResult(field)
  const updates = [sums.update('a', change), sums.update('a', change)]
  await lost
  await leader.stop()
  await Promise.all(updates)
  expect(await sums.get('a')).toMatchObject({ values: [2] })
  expect(change).toHaveBeenCalledTimes(2)
})

test('a put without an answer is repeated under its request id, or ends as indeterminate', async () => {
  const [leader, follower] = await twoTabs()
  const giveUp = new AbortController()
  void loseResult('acknowledged').then(() => giveUp.abort())
  const { outcome, details } = await errorOf(() =>
    follower.put('a', null, '1', { signal: giveUp.signal })
  )
  expect(outcome).toBe('indeterminate')
  await follower.put('a', null, '1', { requestId: String(details['requestId']) })
  void loseResult('acknowledged').then(() => leader.stop())
  await follower.put('a', null, '2')
  expect((await follower.get('a')).texts.toSorted()).toEqual(['1', '2'])
})

test('a tab that wakes after an hour does not repeat a delete over what was written since', async () => {
  const [leader, follower] = await twoTabs()
  const lost = loseResult('existed')
  const deleted = follower.delete('a', null, { force: true }).catch((error: unknown) => error)
  await lost
  const wake = freezers.get(follower)?.()
  await leader.put('a', null, 'new')
  wake?.(3_600_000)
  expect([await deleted, (await leader.get('a')).texts]).toMatchObject([
    { outcome: 'indeterminate' },
    ['new']
  ])
})

test('a tab that wakes after an hour does not repeat a clear either', async () => {
  const [leader, follower] = await twoTabs()
  const lost = loseResult('deleted')
  const cleared = follower.deleteList('notes').catch((error: unknown) => error)
  await lost
  const wake = freezers.get(follower)?.()
  await leader.put(['notes', 'a'], null, 'new')
  wake?.(3_600_000)
  expect([await cleared, (await leader.get(['notes', 'a'])).texts]).toMatchObject([
    { outcome: 'indeterminate' },
    ['new']
  ])
})

test('the next user starts right after a sign-out, while the leader still waits for a slow tab', async () => {
  const [open, secret] = [origin(), createSecret()]
  const [, follower, slow] = [
    await open({ secret }),
    await open({ secret }),
    await open({ secret })
  ]
  const lost = loseResult('values')
  slow.get('a').catch(() => undefined)
  await lost
  await follower.forget({ force: true, timeoutMs: 0 })
  expect((await open({ secret: createSecret() })).peerId).not.toBe(follower.peerId)
})

test('a watch and a listing go on at the next leader', async () => {
  const [leader, follower] = await twoTabs()
  for (const key of 'abcd') await leader.put(key, null, 'old')
  const watch = follower.watch('a')[Symbol.asyncIterator]()
  await watch.next()
  await leader.update('a', () => 'new')
  const listed = []
  for await (const { text } of follower.keys({ limit: 3 })) {
    listed.push(text)
    await leader.stop()
    await keyTexts(follower)
  }
  expect(listed).toEqual(['a', 'b', 'c'])
  expect((await watch.next()).value).toMatchObject({ texts: ['new'] })
  await follower.stop()
  expect((await watch.next()).done).toBe(true)
})

test('tabs share only with the same cluster and a common secret, which is never sent', async () => {
  const posted = vi.spyOn(BroadcastChannel.prototype, 'postMessage')
  const [open, secret] = [origin(), createSecret()]
  const { peerId } = await open({ secret })
  for (const other of [
    {},
    { secret: createSecret() },
    { secret, cluster: 'other' },
    { secret, w: 3 }
  ])
    expect((await errorOf(() => open(other))).code).toBe('ERR_STORE_CLUSTER')
  expect((await errorOf(() => open({ secret, join: ['nonsense'] }))).code).toBe(
    'ERR_BOOTSTRAP_ADDR'
  )
  expect((await open({ secret: [createSecret(), secret] })).peerId).toBe(peerId)
  expect(JSON.stringify(posted.mock.calls)).not.toContain(secret)
})

test('an older version does not start beside a newer one', async () => {
  const open = origin()
  await open({}, '0.10.0')
  expect((await errorOf(() => open({}, '0.9.0'))).code).toBe('ERR_STORE_VERSION')
  expect(compareVersions('1.0.0-rc.1', '1.0.0')).toBe(-1)
  expect(JSON.parse(readText('package.json')), 'change libraryVersion too').toMatchObject({
    version: libraryVersion
  })
})

test('leaving in one tab stops all', async () => {
  const open = origin()
  const tabs = [await open(), await open(), await open()]
  await tabs[1]?.leave()
  await expect
    .poll(() => tabs.map(tab => tab.status().state), { timeout: 20_000 })
    .toEqual(['stopped', 'stopped', 'stopped'])
})

test("a follower's request has the leader's default timeout, and keeps one that it names", async () => {
  const open = origin()
  const [, follower] = [await open({ timeoutMs: 1234 }), await open({ timeoutMs: 4321 })]
  const started = vi.spyOn(Calls.prototype, 'run')
  await follower.get('a')
  await follower.get('a', { timeoutMs: 4321 })
  expect(started.mock.calls.map(([{ timeoutMs }]) => timeoutMs)).toEqual([1234, 4321])
})

test.each(['leader', 'follower'])(
  'an update that waits for the owners is made to the kept copy when the user leaves the %s',
  async role => {
    const server = await startPeer({ cluster: 'tabs', partitions: 64 })
    const open = origin()
    const options = { join: server.status().addresses, settleMs: 3_600_000 }
    const tabs = [await open(options), await open(options)] as const
    const tab = tabs[role === 'leader' ? 0 : 1]
    await tab.put('note', null, 'old')
    const read = vi
      .spyOn(Reads.prototype, 'readForEdit')
      .mockReturnValue(new Promise(() => undefined))
    const updated = tab.update('note', (_values, [last]) => `${last?.text} and new`)
    for (const listener of leaving.get(tab) ?? []) listener()
    await updated
    read.mockRestore()
    expect([(await server.get('note')).texts, leaving.get(tab)?.size]).toEqual([['old and new'], 0])
  }
)

test.each(['put', 'delete'] as const)(
  'a %s that waits for the owners is not lost when its following tab goes away',
  async kind => {
    const server = await startPeer({ cluster: 'tabs', partitions: 64 })
    const open = origin()
    const options = { join: server.status().addresses, settleMs: 3_600_000 }
    const [, follower] = [await open(options), await open(options)]
    const notes = (peer: Peer) => peer.collection('notes', { of: text() })
    await notes(follower).put('a', 'old')
    const drafted = vi.spyOn(Drafts.prototype, 'store')
    const read = readsNeverAnswered()
    const writing = kind === 'put' ? notes(follower).put('a', 'new') : notes(follower).delete('a')
    await until(() => drafted.mock.calls.length > 0)
    const wake = freezers.get(follower)?.()
    for (const spy of [drafted, read]) spy.mockRestore()
    await until(
      async () => (await notes(server).get('a')).value === (kind === 'put' ? 'new' : undefined)
    )
    wake?.(3_600_000)
    await expect(writing).rejects.toMatchObject({ outcome: 'indeterminate' })
  }
)

describe('updates that wait for the owners in a following tab', () => {
  /**
   * Calls four updates, of which the third changes nothing, and tells the tab that its user leaves.
   */
  async function left() {
    const server = await startPeer({ cluster: 'tabs', partitions: 64 })
    const open = origin()
    const options = { join: server.status().addresses, settleMs: 3_600_000 }
    const [, follower] = [await open(options), await open(options)]
    const counts = (peer: Peer) => peer.collection('counts', { of: counter() })
    await counts(follower).put('a', 1)
    const read = readsNeverAnswered()
    const posted = vi.spyOn(BroadcastChannel.prototype, 'postMessage')
    const seen: (number | undefined)[] = []
    const calls = [10, 100, 0, 1000].map(by =>
      counts(follower).update('a', (n = 0) => (seen.push(n), by === 0 ? undefined : n + by))
    )
    // The tab's answer to the offer.
    await until(() =>
      posted.mock.calls.some(
        ([message]) => 'seen' in Object(Reflect.get(Object(message), 'result'))
      )
    )
    for (const spy of [posted, read]) spy.mockRestore()
    expect(seen).toEqual([])
    for (const listener of leaving.get(follower) ?? []) listener()
    const atServer = async (): Promise<readonly number[]> => (await counts(server).get('a')).values
    return { follower, seen, calls, atServer }
  }

  test('are stored although the tab gets no message after its user has begun to leave', async () => {
    const { follower, seen, calls, atServer } = await left()
    // Only the promises of this task may still run.
    for (let turn = 0; turn < 100; turn++) await Promise.resolve()
    const wake = freezers.get(follower)?.()
    await eventually(async () => expect(await atServer()).toEqual([1111]))
    wake?.(0)
    await Promise.all(calls)
    expect([seen, await atServer()]).toEqual([[1, 11, 111, 111], [1111]])
  })

  test('run once, count once and are answered if the user stays after all', async () => {
    const { seen, calls, atServer } = await left()
    const results = await Promise.all(calls)
    expect(results.map(result => result?.durable)).toEqual([true, true, undefined, true])
    expect([seen, await atServer()]).toEqual([[1, 11, 111, 111], [1111]])
  })
})
