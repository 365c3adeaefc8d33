/** A ticket bounds what its holder asks of the servers. */
import { expect, test } from 'vitest'
import { toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { Counts } from '../../../../src/dynamo/core/containers/counts.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { issueTicket, readTicket } from '../../../../src/dynamo/core/members/ticket.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { nothingSeen } from '../../../../src/dynamo/core/versions/record.ts'
import { text } from '../../../../src/entry/public.ts'
import { fetchOf, type Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { topKeys } from '../../../../src/store/peer/operations/top-keys.ts'
import { ada, aRequest } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, idOf, own, type GuardedCluster } from '../../authority.ts'

const codeOf = (error: unknown): string => (isStoreError(error) ? error.code : String(error))
const numbers = (count: number): readonly number[] =>
  Array.from({ length: count }, (_, index) => index)

function put(id: number, key: Uint8Array, bytes = 1): Message {
  const rest = {
    w: 1,
    sloppy: true,
    timeoutMs: 1000,
    isUpdate: false,
    expiresAtMs: 0,
    madeAtMs: 0,
    series: [],
    author: undefined,
    turn: undefined,
    after: []
  }
  return {
    type: 'forward-put',
    isConditional: false,
    more: [],
    patienceMs: 0,
    isHedge: false,
    timeToExceed: 0,
    arriveByMs: 0,
    id,
    key,
    seen: nothingSeen,
    value: new Uint8Array(bytes),
    request: aRequest(id),
    ...rest
  }
}

function statusesOf(replies: readonly Message[]): Readonly<Record<string, number>> {
  const counts = new Counts<string>()
  for (const reply of replies) counts.add('status' in reply ? reply.status : '', 1)
  return Object.fromEntries(counts)
}

async function itemsIn(cluster: GuardedCluster, list: string): Promise<number> {
  return (await cluster.ask(ada, peer => peer.range(list, { r: 3, limit: 1000 }))).entries.length
}

test('a client at ten times its quota is refused at its gateway, its neighbour notices nothing, and top names it', async () => {
  const cluster = await guardedCluster(4)
  const limits = { requestsPerSecond: 20 }
  const [heavy, usual] = [
    await cluster.client({ ...own('k'), limits }),
    await cluster.client({ ...own('k'), limits })
  ]
  const gateway = cluster.network.connectionsOf(heavy)[0] as PeerId
  await cluster.connect(usual, gateway)
  const behind = cluster.peers
    .slice(0, 4)
    .filter(member => !cluster.network.isConnected(heavy, member))
  const answers: Record<'heavy' | 'usual', string[]> = { heavy: [], usual: [] }
  for (const tenth of numbers(50)) {
    for (const index of numbers(20))
      void cluster
        .peer(heavy)
        .call(peer => peer.get(`k/${tenth}/${index}`, { r: 2, retryOnOverload: false }))
        .then(() => 'ok', codeOf)
        .then(code => answers.heavy.push(code))
    void cluster
      .peer(usual)
      .call(peer => peer.put(`k/${tenth}`, null, 'x'))
      .then(result => (result?.durable === true ? 'ok' : 'kept'), codeOf)
      .then(code => answers.usual.push(code))
    await cluster.run(100)
  }
  await cluster.run(200)
  expect([answers.usual.length, new Set(answers.usual)]).toEqual([50, new Set(['ok'])])
  expect([answers.heavy.length, new Set(answers.heavy)]).toEqual([
    1000,
    new Set(['ok', 'ERR_OVERLOADED'])
  ])
  const served = answers.heavy.filter(code => code === 'ok').length
  expect(served).toBeGreaterThanOrEqual(5 * 20)
  expect(served).toBeLessThanOrEqual(cluster.network.connectionsOf(heavy).length * 7 * 20)
  // What was refused has not crossed the links between the servers.
  expect(behind.length).toBeGreaterThan(0)
  for (const member of behind) {
    const { quotas, io } = cluster.member(member)
    expect(quotas.rates(io.now.ms).find(({ peer }) => peer === heavy)).toMatchObject({ refused: 0 })
  }
  const { clients } = await cluster.ask(ada, peer =>
    topKeys(peer, { limit: 10, timeoutMs: 5000 }, new AbortController().signal)
  )
  expect(clients.map(({ peer, refused }) => [peer, refused > 0])).toEqual([
    [heavy, true],
    [usual, false]
  ])
})

test.each([{ requestsPerSecond: 20 }, { writtenBytesPerSecond: 2000 }])(
  'past %o the outbox slows down, and loses nothing',
  async limits => {
    const cluster = await guardedCluster()
    const client = await cluster.client({ ...own('log'), limits })
    const written = cluster
      .peer(client)
      .call(peer =>
        Promise.all(numbers(150).map(index => peer.put(['log', `${index}`], null, 'x'.repeat(90))))
      )
    let isAnswered = false
    void written.then(() => (isAnswered = true))
    await cluster.run(500)
    expect(isAnswered).toBe(true)
    expect(await itemsIn(cluster, 'log')).toBeLessThan(60)
    await cluster.run(12_000)
    expect([
      await itemsIn(cluster, 'log'),
      await cluster.ask(client, peer => peer.outbox())
    ]).toEqual([150, []])
  }
)

test('the edits of a collection are kept, although its reads are past the quota', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({ ...own('log'), limits: { requestsPerSecond: 10 } })
  await cluster.ask(client, peer =>
    Promise.all(
      numbers(60).map(index => peer.collection('log', { of: text() }).put(`${index}`, 'x'))
    )
  )
  await cluster.run(30_000)
  expect(await itemsIn(cluster, 'log')).toBe(60)
})

test('a server holds a client to its bytes and watches whatever the client sends, also over a new connection', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client({
    ...own('k'),
    limits: { writtenBytesPerSecond: 1000, watches: 2 }
  })
  const key = (id: number): Uint8Array => encodeUtf8(`k/${id}`)
  const watches = numbers(9).map(id => ({ ...fetchOf(id + 1, key(id + 100)), waitMs: 100_000 }))
  expect(statusesOf(await cluster.raw(client, ada, ...watches))).toEqual({ ok: 4, overloaded: 5 })
  expect(
    statusesOf(await cluster.raw(client, ada, put(21, key(1), 100_000), put(22, key(2))))
  ).toEqual({ ok: 1, overloaded: 1 })
  await cluster.restart(client)
  await cluster.run(2000)
  expect(statusesOf(await cluster.raw(client, ada, put(23, key(3))))).toEqual({ overloaded: 1 })
  expect(statusesOf(await cluster.raw(client, ada, fetchOf(24, key(1))))).toEqual({ ok: 1 })
})

test('a live list past the watches of the ticket says so, and goes on when another has ended', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client({ ...own('k'), limits: { watches: 1 } })
  const live = (name: string) =>
    cluster.ask(client, async peer => peer.collection('k', { of: text() }).in(name).live())
  const [first, second] = [await live('1'), await live('2')]
  const end = first.subscribe(() => undefined)
  second.subscribe(() => undefined)
  await cluster.run(500)
  expect([first.snapshot().error, second.snapshot().error?.code]).toEqual([
    undefined,
    'ERR_OVERLOADED'
  ])
  end()
  await cluster.run(10_000)
  expect([second.snapshot().isKnown, second.snapshot().error]).toEqual([true, undefined])
})

test('a full list refuses new items, and takes changes and deletes; a device keeps what was refused', async () => {
  const cluster = await guardedCluster(4)
  const client = await cluster.client({
    grants: [{ prefix: 'cards', read: true, write: true, itemsMax: 5 }]
  })
  const add = (item: string): Promise<string> =>
    cluster.code(client, peer => peer.put(['cards', item], null, 'x'))
  const codes = await cluster.ask(client, peer =>
    Promise.all(
      numbers(8).map(index => peer.put(['cards', `${index}`], null, 'x').then(() => 'ok', codeOf))
    )
  )
  expect(codes.toSorted()).toEqual([
    ...numbers(3).map(() => 'ERR_LIST_FULL'),
    ...numbers(5).map(() => 'ok')
  ])
  const held = `${codes.indexOf('ok')}`
  expect(await add(held)).toBe('ok')
  await cluster.run(1000)
  for (const [index, member] of cluster.peers.slice(0, 4).entries()) {
    const [status] = Object.keys(
      statusesOf(
        await cluster.raw(
          client,
          member,
          put(index + 1, itemKey(encodeUtf8('cards'), encodeUtf8('raw')))
        )
      )
    )
    expect(['list-full', 'overloaded']).toContain(status)
  }

  cluster.partition([client], cluster.peers.slice(0, 4))
  await cluster.run(30_000)
  expect(await add('offline')).toBe('ok')
  cluster.heal()
  await cluster.run(20_000)
  const refused = await cluster.ask(client, async peer => peer.refused())
  refused.subscribe(() => undefined)
  await cluster.run(100)
  expect(refused.snapshot().map(({ item, error }) => [item, error.code])).toEqual([
    ['offline', 'ERR_LIST_FULL']
  ])
  await cluster.ask(client, peer => peer.collection('cards', { of: text() }).delete(held))
  await cluster.run(1000)
  await cluster.ask(client, async () => refused.snapshot()[0]?.retry())
  await cluster.run(2000)
  expect([refused.snapshot().length, await itemsIn(cluster, 'cards')]).toEqual([0, 5])
})

test('the default limits take 5,000 puts a second for a minute, and 10,000 at once', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client(own('k'))
  const { quotas, io } = cluster.member(ada)
  const request = put(1, encodeUtf8('k'), 1000) as Parameters<typeof quotas.takes>[1]
  const times = [...numbers(10_000).map(() => 0), ...numbers(300_000).map(index => index / 5)]
  expect(times.every(ms => quotas.takes(client, request, io.now.ms + ms))).toBe(true)
})

test('limits are signed, and a ticket without them has the bytes of release 817c4ac', async () => {
  const cluster = await guardedCluster(1)
  const peerId = idOf('client')
  const { ticket } = parseTicketText(cluster.ticket({ peerId, ...own('k'), limits: {} }))
  const terms = { ...readTicket(ticket).terms, issuedMs: 1, expiresMs: 2 }
  expect(toHex(issueTicket('simulation', peerId, [], terms))).toBe('080212070a016b1001180118022001')
  const signed: string[] = []
  const issuer = {
    sign: (bytes: Uint8Array): Uint8Array => Uint8Array.of(signed.push(toHex(bytes)))
  }
  const grants = terms.grants.map(grant => ({ ...grant, itemsMax: 1 }))
  const limited = [{ requestsPerSecond: 1 }, { writtenBytesPerSecond: 1 }, { watches: 1 }].map(
    limits => ({ ...terms, limits })
  )
  for (const each of [terms, { ...terms, grants }, ...limited])
    expect(readTicket(issueTicket('simulation', peerId, [issuer], each)).terms).toEqual(each)
  expect(new Set(signed).size).toBe(5)
  for (const bad of [
    { limits: { watches: 0 } },
    { limits: { rate: 1 } },
    { role: 'replica', limits: {} },
    { grants: [{ prefix: 'k', read: true, itemsMax: 1 }] }
  ])
    expect(() => cluster.ticket({ peerId, ...(bad as object) })).toThrow(
      expect.objectContaining({ code: 'ERR_OPTIONS' })
    )
})
