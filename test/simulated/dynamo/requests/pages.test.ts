/** Puts of one list that begin together share a request. Every promise still holds for each key. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { pagedValueBytesMax, pagePutsMax, siblingsMax } from '../../../../src/dynamo/core/limits.ts'
import { nothingSeen } from '../../../../src/dynamo/core/versions/record.ts'
import type { MessageOf } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { answersIn } from '../../../../src/dynamo/protocol/wire/pages.ts'
import type { PutAnswer } from '../../../../src/simulation/cluster/client-call.ts'
import { bytesOfKey } from '../../../../src/simulation/cluster/client-keys.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, aRequest, ben, holders } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

const keysOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, number) => `list/${number}`)

/** Five servers, and a caller that owns nothing. */
async function ring(older: readonly PeerId[] = []) {
  const cluster = new Cluster({ peers: 5, trace: false })
  for (const peer of older) cluster.olderPeers.add(peer)
  await cluster.comeUp()
  const caller = cluster.add({ weight: 0 })
  await cluster.settle()
  const [coordinator, second, third] = cluster.owners('list/0') as [PeerId, PeerId, PeerId]
  return { cluster, caller, coordinator, second, third }
}

async function putAll(
  cluster: Cluster,
  caller: PeerId,
  keys: readonly string[],
  input: Parameters<Cluster['put']>[3] = {},
  valueOf = (key: string): string => key
): Promise<readonly PutAnswer[]> {
  const answers = new Map<number, PutAnswer>()
  for (const [at, key] of keys.entries())
    cluster.startPut(caller, key, valueOf(key), input, answer => answers.set(at, answer))
  expect(await cluster.runUntil(() => answers.size === keys.length)).toBe(true)
  return keys.map((_, at) => answers.get(at) as PutAnswer)
}

/** The number of writes in each message of this type that leaves a peer from now on. */
function sizesOf(cluster: Cluster, type: 'forward-put' | 'replicate', only?: PeerId): number[] {
  const sizes: number[] = []
  const { sent } = cluster.observer
  cluster.observer = {
    sent: (from, to, message, lane) => {
      sent?.(from, to, message, lane)
      if (message.type === type && (only ?? to) === to) sizes.push(1 + message.more.length)
    }
  }
  return sizes
}

/** Lets a peer's disk refuse the writes of one key. */
function refuse(cluster: Cluster, peer: PeerId, key: string): void {
  const text = new TextDecoder('latin1')
  const name = text.decode(bytesOfKey(key))
  cluster.peer(peer).storage.limit = batch =>
    batch.some(row => text.decode(row.key).endsWith(name))
      ? new StoreError('ERR_QUOTA', 'The disk is full.')
      : undefined
}

const statusesOf = (answers: readonly PutAnswer[]) => answers.map(({ status }) => status)

test('a page is one message to each peer, and each put has its own dot and request', async () => {
  const { cluster, caller, coordinator, second, third } = await ring()
  const keys = keysOf(20)
  const [forwarded, replicated] = [sizesOf(cluster, 'forward-put'), sizesOf(cluster, 'replicate')]
  const answers = await putAll(cluster, caller, keys)
  await cluster.run(100)
  expect({ forwarded, replicated }).toEqual({ forwarded: [20], replicated: [20, 20] })
  expect(new Set(statusesOf(answers))).toEqual(new Set(['ok']))
  for (const [at, key] of keys.entries()) {
    const { dot, request } = answers[at] as PutAnswer
    expect(cluster.copy(third, key)?.siblings).toMatchObject([
      { dot, request, value: encodeUtf8(key) }
    ])
    expect(holders(cluster, key)).toEqual([coordinator, second, third].toSorted())
  }
})

test('a page is bounded, and has no large value and no key twice', async () => {
  const { cluster, caller } = await ring()
  const forwarded = sizesOf(cluster, 'forward-put')
  await putAll(cluster, caller, keysOf(20), {}, () => 'x'.repeat(4000))
  expect(forwarded.splice(0)).toEqual([8, 8, 4])
  await putAll(cluster, caller, keysOf(3), {}, () => 'x'.repeat(pagedValueBytesMax + 1))
  expect(forwarded.splice(0)).toEqual([1, 1, 1])
  await putAll(cluster, caller, keysOf(3 * pagePutsMax))
  expect(Math.max(...forwarded.splice(0))).toBe(pagePutsMax)
  const [first, , last] = await putAll(cluster, caller, ['list/a', 'list/b', 'list/a'])
  expect(forwarded).toEqual([2, 1])
  expect(last?.wallTime).toBeGreaterThan(first?.wallTime ?? Infinity)
})

describe('one bad key stops no other', () => {
  test('if it has too many siblings', async () => {
    const { cluster, caller } = await ring()
    for (let count = 0; count < siblingsMax; count++) await cluster.put(ben, 'list/1', `v${count}`)
    await cluster.settle()
    const answers = await putAll(cluster, caller, keysOf(3))
    expect(answers).toMatchObject([
      { status: 'ok' },
      { status: 'too-many-siblings', mayHaveHappened: false },
      { status: 'ok' }
    ])
  })

  test('if its coordinator cannot store it, and it then goes to another', async () => {
    const { cluster, caller, coordinator } = await ring()
    refuse(cluster, coordinator, 'list/1')
    const answers = await putAll(cluster, caller, keysOf(3))
    expect(statusesOf(answers)).toEqual(['ok', 'ok', 'ok'])
    expect(answers.map(each => each.coordinator === coordinator)).toEqual([true, false, true])
    expect((await cluster.get(caller, 'list/1')).values).toEqual(['list/1'])
  })

  test('if both other owners refuse it, for which they do not count', async () => {
    const { cluster, caller, second, third } = await ring()
    for (const owner of [second, third]) refuse(cluster, owner, 'list/1')
    const answers = await putAll(cluster, caller, keysOf(3), { sloppy: false })
    expect(statusesOf(answers)).toEqual(['ok', 'quorum', 'ok'])
  })

  test('and a fallback takes it for them', async () => {
    const { cluster, caller, second, third } = await ring()
    for (const owner of [second, third]) refuse(cluster, owner, 'list/1')
    const answers = await putAll(cluster, caller, keysOf(3))
    expect(statusesOf(answers)).toEqual(['ok', 'ok', 'ok'])
    expect(answers.map(({ hinted }) => hinted.length)).toEqual([0, 1, 0])
    for (const owner of [second, third]) cluster.peer(owner).storage.limit = undefined
    const isHandedOff = (): boolean => [second, third].every(at => cluster.copy(at, 'list/1'))
    expect(await cluster.runUntil(isHandedOff)).toBe(true)
  })

  test('if its client has no grant for it', async () => {
    const cluster = await guardedCluster(1)
    const client = await cluster.client(own('mine'))
    const put = (key: string, number: number) => ({
      key: encodeUtf8(key),
      seen: nothingSeen,
      value: encodeUtf8('v'),
      request: aRequest(number),
      isUpdate: false,
      expiresAtMs: 0,
      madeAtMs: 0,
      series: [],
      timeToExceed: 0
    })
    const [first, ...more] = ['theirs:1', 'mine:1', 'theirs:2', 'mine:2'].map(put)
    const page: MessageOf<'forward-put'> = {
      ...(first as ReturnType<typeof put>),
      type: 'forward-put',
      isConditional: false,
      id: 1,
      w: 1,
      sloppy: true,
      timeoutMs: 1000,
      turn: undefined,
      after: [],
      author: undefined,
      patienceMs: 0,
      isHedge: false,
      arriveByMs: 0,
      more
    }
    const results = (await cluster.raw(client, ada, page)) as MessageOf<'put-result'>[]
    const statuses = results.flatMap(answersIn).map(({ status }) => status)
    expect(statuses).toEqual(['forbidden', 'ok', 'forbidden', 'ok'])
    expect(cluster.keys(ada).toSorted()).toEqual(['mine:1', 'mine:2'])
  })
})

test('each put counts once if its coordinator crashes before it answers', async () => {
  const { cluster, caller, coordinator, second } = await ring()
  const keys = keysOf(10)
  cluster.observer = {
    sent: (from, _to, { type }) => {
      if (from === second && type === 'replicated') cluster.time.after(0, () => crash())
    }
  }
  const crash = (): void => {
    cluster.observer = {}
    if (cluster.peer(coordinator).ringPeer !== undefined) cluster.crash(coordinator)
  }
  const answers = await putAll(cluster, caller, keys)
  expect(new Set(answers.map(each => `${each.status} ${each.coordinator}`))).toEqual(
    new Set([`ok ${second}`])
  )
  await cluster.restart(coordinator)
  await cluster.settle()
  for (const key of keys) expect(cluster.copy(second, key)?.siblings).toHaveLength(1)
})

test('each put is hinted for an owner that is away', async () => {
  const { cluster, caller, third } = await ring()
  const keys = keysOf(10)
  cluster.withholds = ({ message }) => message.type === 'compare'
  cluster.crash(third)
  await putAll(cluster, caller, keys)
  await cluster.run(5000)
  expect(cluster.peers.reduce((sum, peer) => sum + cluster.hintCount(peer), 0)).toBe(10)
  await cluster.restart(third)
  expect(await cluster.runUntil(() => keys.every(key => cluster.copy(third, key)))).toBe(true)
})

test('a caller that stops waiting for one put still gets the others', async () => {
  const { cluster, caller } = await ring()
  const stopped = new AbortController()
  cluster.observer = {
    sent: (_from, _to, { type }) => void (type === 'replicate' && stopped.abort())
  }
  const ended = await cluster.ask(caller, peer =>
    Promise.allSettled(
      [stopped.signal, undefined].map((signal, at) =>
        peer.put(['list', `${at}`], null, 'v', { signal })
      )
    )
  )
  expect(ended).toMatchObject([{ reason: { code: 'ERR_ABORTED' } }, { status: 'fulfilled' }])
})

test.each([2, 5])(
  'a batch arrives over a link of %i kB a second, too slow for a page',
  async bytesPerMs => {
    const cluster = await guardedCluster(1)
    const device = await cluster.client(own('list'))
    cluster.network.lines.set(device, { bytesPerMs, distanceMs: 100 })
    await cluster.ask(device, peer =>
      peer.batch(
        batch => keysOf(150).forEach(key => batch.put(['list', key], null, 'x'.repeat(500))),
        { until: 'saved here' }
      )
    )
    expect(await cluster.runUntil(() => cluster.keys(ada).length === 150, 600_000)).toBe(true)
  }
)

describe('a server of the release before', () => {
  test.each(['coordinator', 'second'] as const)('gets single puts as the %s', async role => {
    const older = (await ring())[role]
    const { cluster, caller } = await ring([older])
    const sizes = sizesOf(cluster, role === 'coordinator' ? 'forward-put' : 'replicate', older)
    const answers = await putAll(cluster, caller, keysOf(4), { quorum: 3 })
    expect(sizes).toEqual([1, 1, 1, 1])
    for (const { acknowledged } of answers) expect(acknowledged).toContain(older)
    for (const key of keysOf(4)) expect(cluster.copyValues(older, key)).toEqual([key])
  })
})
