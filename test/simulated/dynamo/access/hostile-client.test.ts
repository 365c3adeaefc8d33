/** A client with a valid ticket sends what its own code never would. */
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { encodeUtf8 as bytes } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { counterMax, siblingsMax } from '../../../../src/dynamo/core/limits.ts'
import {
  encodeMember,
  evictionOf,
  signMember,
  type MemberRecord
} from '../../../../src/dynamo/core/members/member-record.ts'
import { itemKey, listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import {
  emptyContext,
  withDots,
  type CausalContext
} from '../../../../src/dynamo/core/versions/causal-context.ts'
import { parseDot, type Dot } from '../../../../src/dynamo/core/versions/dot.ts'
import { nothingSeen, type ValueSize } from '../../../../src/dynamo/core/versions/record.ts'
import { clientMintingId } from '../../../../src/dynamo/core/versions/client-dots.ts'
import { encodeHello } from '../../../../src/dynamo/protocol/membership/hello.ts'
import {
  fetchOf,
  messages,
  ticketsOf,
  type Message,
  type MessageOf
} from '../../../../src/dynamo/protocol/wire/messages.ts'
import { simulatedSigner } from '../../../../src/simulation/cluster/simulated-identity.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { checkWrites } from '../../../../src/app/runtime/write-check.ts'
import { messagesByType } from '../../../setup/dynamo/message-arbitraries.ts'
import { guardedCluster, idOf, own } from '../../authority.ts'
import { ada, aRequest, ben, cyd } from '../../../setup/dynamo/cast.ts'

let lastId = 0

function put(key: string, context = emptyContext, value = bytes('evil')): Message {
  const [id, seen] = [++lastId, { ...nothingSeen, context }]
  const rest = {
    w: 1,
    sloppy: true,
    timeoutMs: 1000,
    isUpdate: false,
    patienceMs: 0,
    isHedge: false,
    timeToExceed: 0,
    arriveByMs: 0,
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
    id,
    key: bytes(key),
    seen,
    value,
    request: aRequest(id),
    ...rest
  }
}

function handoff(
  key: string,
  dot: Dot,
  seen: CausalContext = emptyContext,
  value: ValueSize = bytes('evil')
): Message {
  const siblings = [
    { dot, request: aRequest(++lastId), wallTime: 1, clusterMs: 0, value, superseded: [] }
  ]
  return {
    type: 'handoff',
    source: undefined,
    id: lastId,
    entries: [{ key: bytes(key), record: { context: withDots(seen, [dot]), siblings } }]
  }
}

function dotOf(client: PeerId, epoch = 1): Dot {
  return { actor: actorOf(clientMintingId(client, 'a'.repeat(16) as ReplicaId), epoch), counter: 1 }
}

function range(list: Uint8Array, from?: Uint8Array): Message {
  return {
    type: 'fetch-range',
    id: ++lastId,
    list,
    from,
    before: undefined,
    limit: 9,
    isBackwards: false,
    isDigest: false,
    items: []
  }
}

function watch(key: Uint8Array, isList = false): MessageOf<'fetch'> {
  return { ...fetchOf(++lastId, key), waitMs: 100_000, isList }
}

test('no message of the table lets a client without grants read, store or change anything', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({})
  const peer = cluster.inside(ada)
  const replied = vi.spyOn(peer.rpc, 'replied')
  const before = [peer.view, peer.time.latestMs, peer.clocks.leadMs]
  const open = Object.entries(messages).flatMap(([type, { from }]) =>
    from === 'anyone' ? [type] : []
  )
  expect(open).toEqual([
    'forward-put',
    'stray-put',
    'fetch',
    'fetch-range',
    'follow-list',
    'handoff',
    'ping',
    'view-summary',
    'view-records',
    'recognise',
    'flush-backup',
    'tickets',
    'clock',
    'visit'
  ])
  for (const type of Object.keys(messages) as Message['type'][])
    for (const message of await fc.sample<Message>(messagesByType[type], {
      numRuns: 20,
      seed: 1
    })) {
      const effects = peer.io.begin(peer.io.now)
      peer.receive(client, message)
      if (!open.includes(type))
        expect(effects, type).toEqual([
          { kind: 'report', event: { type: 'counted', name: 'refused.ERR_FORBIDDEN' } }
        ])
      for (const effect of effects) {
        if (effect.kind === 'report' && effect.event.type === 'counted') continue
        expect(effect, type).toMatchObject({ kind: 'send', to: client })
        if (effect.kind === 'send' && 'status' in effect.message)
          expect(effect.message.status).toBe('forbidden')
      }
      const ofStranger = peer.io.begin(peer.io.now)
      peer.receive(idOf('nobody'), message)
      expect(
        ofStranger.map(({ kind }) => kind),
        type
      ).toEqual(['disconnect', 'report'])
    }
  expect(peer.view).toBe(before[0])
  expect(peer.time.latestMs).toBe(before[1])
  expect(replied).not.toHaveBeenCalled()
})

test('every peer refuses reads, ranges, watches and forwarded puts beyond the grants', async () => {
  const cluster = await guardedCluster(4)
  const client = await cluster.client({
    grants: [
      { prefix: 'user:4', read: true },
      { prefix: ['cart', '4'], read: true }
    ]
  })
  const [mine, theirs] = [listPrefix(bytes('user:4')), listPrefix(bytes('user:42'))]
  const requests = [
    fetchOf(++lastId, bytes('user:42')),
    fetchOf(++lastId, itemKey(bytes('cart'), bytes('42'))),
    { ...fetchOf(++lastId, mine), isList: true },
    range(theirs),
    range(theirs.subarray(0, -1)),
    range(Uint8Array.of(0xff)),
    range(bytes('user:4')),
    range(listPrefix(bytes('cart'))),
    range(itemKey(bytes('cart'), bytes('4'))),
    range(mine, theirs),
    watch(bytes('user:42')),
    watch(theirs, true),
    put('user:4')
  ]
  for (const peer of cluster.inside(ada).view.present)
    expect(await cluster.raw(client, peer, ...requests)).toMatchObject(
      requests.map(() => ({ status: 'forbidden' }))
    )
  expect(await cluster.raw(client, ada, range(mine))).toMatchObject([{ isEnd: true }])
})

test('a handoff stores nothing at a server with a check, or under a ticket with labels', async () => {
  const cluster = await guardedCluster()
  const plain = await cluster.client(own('k'))
  const labelled = await cluster.client({
    grants: [
      { prefix: 'k', read: true, write: true },
      { prefix: 'me', read: true, label: '1/ben' }
    ]
  })
  const storedOf = (client: PeerId, server: PeerId) =>
    cluster.raw(client, server, handoff('k', dotOf(client)))
  // This check would allow every put.
  await cluster.ask(ada, async peer => checkWrites(peer, () => undefined))
  expect(await storedOf(plain, ada)).toMatchObject([{ stored: [] }])
  expect(await storedOf(labelled, ada)).toMatchObject([{ stored: [] }])
  expect(await storedOf(labelled, ben)).toMatchObject([{ stored: [] }])
  expect([ada, ben, cyd].flatMap(server => cluster.keys(server))).toEqual([])
  expect(await storedOf(plain, ben)).toMatchObject([{ stored: [0] }])
})

test('owners take from a client only its own dots, under its grants', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({
    grants: [
      { prefix: 'k', write: true },
      { prefix: 'news', read: true }
    ]
  })
  const dot = parseDot((await cluster.ask(ada, peer => peer.put('k', null, 'good'))).dot)
  const forged = [
    handoff('news', dotOf(client)),
    handoff('k', dot),
    handoff('k', { ...dot, counter: 2 }),
    handoff('k', dotOf(idOf('other')))
  ]
  expect(await cluster.raw(client, ada, ...forged)).toMatchObject(
    forged.map(() => ({ stored: [] }))
  )
  expect([cluster.keys(ada), cluster.copyValues(ada, 'k')]).toEqual([['k'], ['good']])
  expect(await cluster.raw(client, ada, handoff('k', dotOf(client)))).toMatchObject([
    { stored: [0] }
  ])
  await cluster.raw(
    client,
    ada,
    handoff('k', dotOf(client), cluster.copy(ada, 'k')?.context, bytes('another'))
  )
  expect(cluster.copyValues(ada, 'k')).not.toContain('another')
  await cluster.ask(ada, peer => peer.update('k', () => 'merged'))
  await cluster.raw(client, ada, handoff('k', dotOf(client), cluster.copy(ada, 'k')?.context))
  expect(cluster.copyValues(ada, 'k')).toEqual(['merged'])
})

test.each([
  [
    'a grant for a room',
    own(':presence:hall'),
    [':presence:hall', ':presence:hall/file', ':presence:hall:staff']
  ],
  [
    'an exact grant',
    { grants: [{ prefix: 'k', exact: true, read: true, write: true }] },
    ['k:more', 'k/more']
  ]
])('no request reads or stores beyond %s', async (_title, terms, keys) => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client(terms)
  for (const key of keys) {
    const list = listPrefix(bytes(key))
    const requests = [
      put(key),
      fetchOf(++lastId, bytes(key)),
      watch(bytes(key)),
      watch(list, true),
      range(list)
    ]
    expect(await cluster.raw(client, ada, ...requests)).toMatchObject(
      requests.map(() => ({ status: 'forbidden' }))
    )
    expect(await cluster.raw(client, ada, handoff(key, dotOf(client)))).toMatchObject([
      { stored: [] }
    ])
  }
  expect(cluster.keys(ada)).toEqual([])
})

test('a forged context of a client covers no later write', async () => {
  for (const way of ['put', 'handoff']) {
    const cluster = await guardedCluster()
    const client = await cluster.client(own('k'))
    const { actor } = parseDot(
      (await cluster.ask(ada, peer => peer.put('k', null, 'old', { w: 3 }))).dot
    )
    const future = { vector: new Map([[actor, { counter: 1000, stamp: counterMax }]]), loose: [] }
    cluster.partition([ada], [ben, cyd])
    await cluster.raw(
      client,
      ben,
      way === 'put' ? put('k', future) : handoff('k', dotOf(client), future)
    )
    await cluster.ask(ada, peer => peer.put('k', null, 'later', { w: 1 }))
    cluster.heal()
    await cluster.run(40_000)
    for (const owner of [ada, ben, cyd])
      expect(cluster.copyValues(owner, 'k'), way).toEqual(['evil', 'later'])
  }
})

test('a client cannot hand off more siblings than a put may leave', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client(own('k'))
  await cluster.raw(
    client,
    ada,
    ...Array.from({ length: 100 }, (_, index) => handoff('k', dotOf(client, index + 1)))
  )
  expect(cluster.copy(ada, 'k')?.siblings).toHaveLength(siblingsMax)
})

test('a client that calls all its puts offline writes gets one sibling more than a put may leave', async () => {
  const cluster = await guardedCluster(1)
  const client = await cluster.client(own('k'))
  for (let index = 0; index < 100; index++)
    await cluster.raw(client, ada, { ...put('k'), madeAtMs: 1 } as Message)
  expect(cluster.copy(ada, 'k')?.siblings).toHaveLength(siblingsMax + 1)
})

test('a grant to write shows no value, and no version of another writer', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({ grants: [{ prefix: 'inbox', write: true }] })
  await cluster.ask(ada, peer => peer.put('inbox', null, 'private'))
  expect(await cluster.code(client, peer => peer.put('inbox', null, 'hello'))).toBe('ok')
  expect(
    await cluster.raw(
      client,
      ada,
      fetchOf(1, bytes('inbox')),
      handoff('inbox', dotOf(client), emptyContext, { length: 9 })
    )
  ).toMatchObject([
    { status: 'forbidden', record: undefined },
    { copies: [{ record: { siblings: [], context: emptyContext } }] }
  ])
})

test('a watch ends with the grant that it was taken under', async () => {
  const cluster = await guardedCluster()
  let terms = own('k')
  const client = await cluster.client(() => terms)
  const lease = watch(bytes('k'))
  const [{ version }] = (await cluster.raw(client, ada, lease)) as [MessageOf<'fetched'>]
  const notices = await cluster.raw(client, ada, { ...lease, version })
  terms = own('other')
  await cluster.code(client, peer => peer.renewTicket())
  await cluster.run(100)
  await cluster.ask(ada, peer => peer.put('k', null, 'news'))
  await cluster.run(120_000)
  expect(version).toBeGreaterThan(0)
  expect(notices).toEqual([])
})

test('a client gains no weight and evicts nobody, by hello, by gossip or through a member', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('k'))
  const { view, time } = cluster.inside(ada)
  const record = cluster.inside(client).membership.record as MemberRecord
  const signer = { ...simulatedSigner(client), ticket: record.ticket as Uint8Array }
  const member = signMember({ ...record, weight: 64, durable: true }, 'simulation', signer)
  for (const forged of [
    member,
    signMember(evictionOf(view.get(cyd) as MemberRecord, 1), 'simulation', signer)
  ])
    for (const sender of [client, ben]) {
      cluster.network.publish(sender, encodeMember(forged))
      await cluster.raw(sender, ada, { type: 'view-records', records: [forged], wanted: [] })
    }
  expect(
    cluster
      .peer(ada)
      .admit(
        client,
        Uint8Array.of(0, ...encodeHello(cluster.configuration, { member, timeMs: 1e12 }))
      )
  ).toBe(true)
  cluster.peer(ada).connected(client)
  await cluster.run(5000)
  expect(cluster.inside(ada).view).toBe(view)
  expect([time.latestMs < 1e6, cluster.inside(ada).absence.count]).toEqual([true, 0])
})

test('a client cannot renew with the ticket of another peer', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({})
  for (const [peerId, status] of [
    [idOf('other'), 'forbidden'],
    [client, 'ok']
  ] as const) {
    const { ticket } = parseTicketText(cluster.ticket({ peerId, ...own('k') }))
    expect(await cluster.raw(client, ada, ticketsOf({ ticket }), put('k'))).toMatchObject([
      { status }
    ])
  }
})
