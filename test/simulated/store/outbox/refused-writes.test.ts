/** Writes that the owners refuse after their calls have resolved. */
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { deviceActorsMax } from '../../../../src/dynamo/core/limits.ts'
import { nothingSeen } from '../../../../src/dynamo/core/versions/record.ts'
import { encodeNumber, prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { hintKey } from '../../../../src/dynamo/protocol/handoff/hint-keys.ts'
import type { PeerEvents } from '../../../../src/store/api/events.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { RefusedWrite } from '../../../../src/store/api/sync.ts'
import { counter, set } from '../../../../src/store/crdt/data-types.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { ada, addTab, aRequest, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { long } from '../../../setup/sample.ts'
import { guardedCluster, type GuardedCluster } from '../../authority.ts'

interface Scene {
  readonly cluster: GuardedCluster
  readonly client: PeerId
  /**
   * Gives the client a ticket with or without the right to write under `shared`. It may always
   * write under `own`.
   */
  readonly grant: (mayWrite: boolean) => Promise<void>
  readonly refused: () => Promise<readonly RefusedWrite[]>
  readonly state: () => Promise<string>
  readonly heal: () => Promise<void>
}

async function begin(): Promise<Scene> {
  const cluster = await guardedCluster(1)
  let write = true
  const client = await cluster.client(() => ({
    grants: [
      { prefix: 'own', read: true, write: true },
      { prefix: 'shared', read: true, write }
    ]
  }))
  return {
    cluster,
    client,
    grant: async mayWrite => {
      write = mayWrite
      await cluster.ask(client, peer => peer.renewTicket())
      await cluster.run(1000)
    },
    refused: () => cluster.ask(client, async peer => peer.refused().snapshot()),
    state: () => cluster.ask(client, async peer => peer.sync().snapshot()),
    heal: async () => {
      cluster.heal()
      await cluster.run(10_000)
    }
  }
}

/** The client has edited `shared:price` offline, and has lost its grant. */
async function withRefusedEdit(): Promise<Scene> {
  const scene = await begin()
  const { cluster, client, grant } = scene
  await cluster.ask(client, peer => peer.put('shared:price', null, '3.00'))
  await cutOff(cluster, client)
  await cluster.ask(client, peer => peer.update('shared:price', () => '0.30'))
  await grant(false)
  return scene
}

const counts = (peer: Peer) => peer.collection('shared', { of: counter() })

test('a refused write leaves the view, is told in every way, and is kept over a reload until it is discarded', async () => {
  const { cluster, client, refused, state, heal } = await withRefusedEdit()
  const [events, lengths]: [PeerEvents['write:refused'][], number[]] = [[], []]
  await cluster.ask(client, async peer => {
    peer.addEventListener('write:refused', ({ detail }) => events.push(detail))
    peer.refused().subscribe(({ length }) => lengths.push(length))
  })
  expect(await cluster.texts(client, 'shared:price')).toEqual(['0.30'])
  await heal()
  expect([await cluster.texts(client, 'shared:price'), await state(), lengths]).toEqual([
    ['3.00'],
    'refused',
    [0, 1]
  ])
  await cluster.restart(client)
  const [write] = await refused()
  expect(write).toMatchObject({
    item: 'shared:price',
    values: [encodeUtf8('0.30')],
    error: { code: 'ERR_FORBIDDEN', outcome: 'none' }
  })
  expect(events).toMatchObject([{ id: write?.id, code: 'ERR_FORBIDDEN' }])
  expect(await cluster.ask(client, async peer => peer.sync({ key: 'own:note' }).snapshot())).toBe(
    'on the server'
  )
  await cluster.ask(client, async () => write?.discard())
  await cluster.restart(client)
  await cluster.run(2000)
  expect([await refused(), await state()]).toEqual([[], 'on the server'])
})

test('a login that has expired discards nothing, and the next login delivers the work beside what others wrote', async () => {
  const { cluster, grant, refused, state, heal } = await withRefusedEdit()
  await heal()
  await cluster.ask(ada, peer => peer.update('shared:price', () => '4.00'))
  await cluster.run(600_000)
  expect(await refused()).toHaveLength(1)
  await grant(true)
  expect([await cluster.texts(ada, 'shared:price'), await refused(), await state()]).toEqual([
    ['0.30', '4.00'],
    [],
    'on the server'
  ])
})

test.each(['has missed the answer', 'is restored from a backup'])(
  'a write that the owners have is not refused, and stays in the view of a device that %s and loses its grant',
  async story => {
    const { cluster, client, grant, refused, state, heal } = await begin()
    const { storage } = cluster.peer(client)
    await cutOff(cluster, client)
    await cluster.ask(client, peer => peer.put('shared:price', null, '3.00'))
    const backup = storage.snapshot()
    cluster.withholds = ({ message }) => message.type === 'put-result'
    await heal()
    await cutOff(cluster, client)
    cluster.withholds = () => false
    if (story === 'is restored from a backup') {
      await cluster.stop(client)
      storage.restore(backup)
      await cluster.restart(client)
    }
    await grant(false)
    await heal()
    expect([await refused(), await state()]).toEqual([[], 'on the server'])
    await cutOff(cluster, client)
    expect(await cluster.texts(client, 'shared:price')).toEqual(['3.00'])
  }
)

test('a write whose grant comes back while the owners are asked about it is sent', async () => {
  const { cluster, grant, refused } = await withRefusedEdit()
  const asked = Promise.withResolvers<void>()
  cluster.withholds = ({ message }) => message.type === 'fetched' && (asked.resolve(), true)
  cluster.heal()
  await cluster.ask(ada, () => asked.promise)
  await grant(true)
  cluster.withholds = () => false
  expect(
    await cluster.runUntil(() => cluster.copyValues(ada, 'shared:price').includes('0.30'))
  ).toBe(true)
  expect(await refused()).toEqual([])
})

test('a write is refused in the end even if the owners answer no read', async () => {
  const { cluster, client } = await withRefusedEdit()
  const refused = await cluster.ask(client, async peer => peer.refused())
  cluster.withholds = ({ message }) => message.type === 'fetched'
  cluster.heal()
  expect(await cluster.runUntil(() => refused.snapshot().length === 1, 600_000)).toBe(true)
})

test('owners that have not seen the new ticket yet do not refuse a write for good', async () => {
  const { cluster, grant, refused, heal } = await withRefusedEdit()
  await heal()
  cluster.withholds = ({ message }) => message.type === 'tickets'
  await grant(true)
  cluster.withholds = () => false
  await cluster.run(10_000)
  expect([await cluster.texts(ada, 'shared:price'), await refused()]).toEqual([['0.30'], []])
})

test('refused writes hold no permitted one back', async () => {
  const { cluster, client, grant, refused, heal } = await begin()
  await cutOff(cluster, client)
  // More than the outbox sends at a time.
  for (let row = 0; row < 400; row += 20)
    await cluster.ask(client, peer =>
      Promise.all(Array.from({ length: 20 }, (_, at) => counts(peer).put(`row-${row + at}`, 1)))
    )
  await cluster.ask(client, peer => peer.put('own:note', null, 'mine'))
  await grant(false)
  await heal()
  expect([cluster.keys(ada), (await refused()).length]).toEqual([['own:note'], 400])
})

test('a refusal takes along the edits that contain it, and is in doubt if an attempt got no reply', async () => {
  const { cluster, client, grant, refused, heal } = await begin()
  await cluster.ask(client, peer => counts(peer).put('n', 10))
  const { context, values } = await cluster.ask(client, peer => peer.get(['shared', 'n']))
  cluster.network.isolate(client, true)
  await cluster.ask(client, peer => peer.put(['shared', 'n'], context, values[0] ?? ''))
  await cluster.run(30_000)
  await cluster.ask(client, peer => counts(peer).update('n', (n = 0) => n + 1))
  expect(await cluster.ask(client, peer => peer.outbox())).toHaveLength(2)
  await grant(false)
  cluster.network.reconnect(client)
  await heal()
  expect(await refused()).toMatchObject([{ error: { outcome: 'indeterminate' } }])
  expect((await cluster.ask(client, peer => counts(peer).get('n'))).value).toBe(10)
  await grant(true)
  await cluster.run(5000)
  expect(await cluster.ask(ada, peer => counts(peer).get('n'))).toMatchObject({
    value: 11,
    values: { length: 1 }
  })
})

test('forget says that refused writes are in the way, and works when they are discarded', async () => {
  const { cluster, client, refused, heal } = await withRefusedEdit()
  const forget = () => cluster.ask(client, peer => peer.forget({ timeoutMs: 1000 }))
  await expect(forget()).rejects.toMatchObject({
    details: { keys: 1, refused: 0 },
    message: expect.stringContaining('is online') as unknown
  })
  await heal()
  const message: unknown = expect.stringMatching(
    /refused 1 write, and waiting does not help[^]*\(\)\)\. You can/
  )
  await expect(forget()).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES',
    details: { keys: 1, refused: 1 },
    message
  })
  const [write] = await refused()
  await cluster.ask(client, async () => write?.discard())
  expect(await forget()).toEqual({ givenUp: 0 })
})

test('a call that fails makes the state refused, which the next write ends, and is not kept', async () => {
  const { cluster, client, grant, refused, state } = await begin()
  await grant(false)
  expect(await cluster.code(client, peer => peer.put('shared:price', null, '0.30'))).toBe(
    'ERR_FORBIDDEN'
  )
  expect([await state(), await refused()]).toEqual(['refused', []])
  await cluster.ask(client, peer => peer.put('own:note', null, 'mine'))
  expect(await state()).toBe('on the server')
  expect(
    await cluster.ask(client, async peer => peer.sync({ key: 'shared:price' }).snapshot())
  ).toBe('refused')
})

test('a call that its caller has seen fail does not keep the state from saying that the other writes are on the server', async () => {
  const { cluster, client, state, heal } = await begin()
  const states: string[] = []
  await cluster.ask(client, async peer => void peer.sync().subscribe(each => states.push(each)))
  await cutOff(cluster, client)
  await cluster.ask(client, peer => peer.put('own:milk', null, 'Milk'))
  expect(await cluster.code(client, peer => peer.update('own:tea', () => 'Tea'))).toBe(
    'ERR_NOT_KNOWN_YET'
  )
  expect(await state()).toBe('refused')
  await cluster.run(10_000)
  expect(await state()).toBe('waiting for the network')
  await heal()
  expect([await state(), states.at(-1)]).toEqual(['on the server', 'on the server'])

  expect(await cluster.code(client, peer => peer.put('other:note', null, 'mine'))).toBe(
    'ERR_FORBIDDEN'
  )
  await cluster.run(10_000)
  expect(states.slice(-2)).toEqual(['refused', 'on the server'])
})

test('a write beyond keysMax is refused until it is retried, and a full disk is no refusal', async () => {
  const cluster = await guardedCluster(0)
  cluster.admit(() => ({ role: 'operator' }), { keysMax: 1 })
  await cluster.comeUp()
  const client = await cluster.client({ grants: [{ prefix: 'u', read: true, write: true }] })
  const refused = await cluster.ask(client, async peer => peer.refused())
  await cluster.ask(client, peer => peer.put('u:1', null, 'old'))
  await cutOff(cluster, client)
  await cluster.ask(client, peer => peer.update('u:1', () => 'new'))
  await cluster.ask(client, peer => peer.put('u:2', null, 'too many'))
  cluster.peer(ada).storage.isFull = true
  cluster.heal()
  await cluster.run(60_000)
  expect(refused.snapshot()).toMatchObject([{ item: 'u:2', error: { code: 'ERR_MAX_KEYS' } }])
  cluster.peer(ada).storage.isFull = false
  await cluster.run(20_000)
  expect(cluster.copyValues(ada, 'u:1')).toEqual(['new'])
  await cluster.ask(client, async peer => {
    await refused.snapshot()[0]?.retry()
    expect(await peer.outbox()).toMatchObject([{ item: 'u:2' }])
  })
  await cluster.run(1000)
  expect(refused.snapshot()).toMatchObject([{ item: 'u:2' }])
})

test('a refused edit counts when it is retried after its device has edited the entry in many later starts', async () => {
  const cluster = await guardedCluster(0)
  const server = cluster.admit(() => ({ role: 'operator' }), { keysMax: 1 })
  await cluster.comeUp()
  const client = await cluster.client({ grants: [{ prefix: 'shared', read: true, write: true }] })
  const tags = (peer: Peer) => peer.collection('shared', { of: set() })
  await cluster.ask(client, peer => tags(peer).put('other', []))
  await cutOff(cluster, client)
  await cluster.ask(client, peer => tags(peer).put('post', ['refused']))
  cluster.heal()
  await cluster.run(10_000)
  Object.assign(cluster.peer(server).parts.profile, { keysMax: 2 })
  await cluster.restart(server)
  for (let start = 0; start < deviceActorsMax + 2; start++) {
    await cluster.restart(client)
    await cluster.ask(client, peer => tags(peer).update('post', () => [`start ${start}`]))
  }
  const refused = await cluster.ask(client, async peer => peer.refused())
  await cluster.ask(client, async () => refused.snapshot()[0]?.retry())
  await cluster.run(1000)
  expect((await cluster.ask(server, peer => tags(peer).get('post'))).value).toEqual([
    'refused',
    `start ${deviceActorsMax + 1}`
  ])
})

test('the offline writes that a client of 817c4ac kept as hints are delivered, or told as refused', async () => {
  const { cluster, client, grant, refused, heal } = await begin()
  await cutOff(cluster, client)
  // Only a client that finds a hint or a copy at its start has the code that stores more of them.
  const hint = { key: hintKey(ada, encodeUtf8('own:note')), value: encodeNumber(1) }
  cluster.peer(client).storage.tamper({ type: 'put', ...hint })
  await cluster.restart(client)
  const writes = [
    ['own:note', 'one'],
    ['own:note', 'two'],
    ['shared:price', '0.30']
  ] as const
  // That release minted a dot here, and stored the copy with a hint.
  for (const [index, [name, value]] of writes.entries()) {
    const { ringPeer, driver } = await cluster.ask(client, async peer => runOf(peer))
    const key = encodeUtf8(name)
    const write = {
      key,
      seen: nothingSeen,
      value: encodeUtf8(value),
      request: aRequest(index),
      w: 1,
      sloppy: true,
      timeoutMs: 1000
    }
    const ignore = (): void => undefined
    driver.step(() =>
      ringPeer.member?.operations.mint(
        client,
        { ...write, isUpdate: false, expiresAtMs: 0, madeAtMs: 0, series: [] },
        {
          admits: () => true,
          settled: () => {},
          hints: record => ringPeer.member?.hints.store([ada], key, record),
          minted: () => [],
          refused: ignore,
          fail: ignore
        }
      )
    )
    await cluster.run(100)
  }
  expect(cluster.hintCount(client)).toBe(2)
  await grant(false)
  await cluster.restart(client)
  await cluster.run(1000)
  expect([cluster.hintCount(client), cluster.peer(client).storage.rows(prefixes.row)]).toEqual([
    0,
    []
  ])
  expect(await cluster.texts(client, 'own:note')).toEqual(['one', 'two'])
  await heal()
  expect([
    await cluster.texts(ada, 'own:note'),
    await cluster.texts(client, 'shared:price')
  ]).toEqual([['one', 'two'], []])
  expect(await refused()).toMatchObject([{ item: 'shared:price' }])
})

test(
  "a member's hints that an owner refuses hold no other back, and are reported",
  long,
  async () => {
    const cluster = await clusterOf(1, { profile: () => ({ keysMax: 1 }) })
    await cluster.put(ada, 'known', 'old')
    const tab = await addTab(cluster, 1)
    const errors: string[] = []
    await cluster.ask(tab, async peer =>
      peer.addEventListener('error', ({ detail }) => errors.push(detail.message))
    )
    await cutOff(cluster, tab)
    for (let row = 0; row < 1200; row += 20)
      await cluster.ask(tab, peer =>
        Promise.all(
          Array.from({ length: 20 }, (_, at) => peer.put(`row-${row + at}`, null, 'x', { w: 1 }))
        )
      )
    await cluster.ask(tab, peer => peer.update('known', () => 'new', { w: 1 }))
    cluster.heal()
    expect(await cluster.runUntil(() => cluster.copyValues(ada, 'known')[0] === 'new', 5000)).toBe(
      true
    )
    await cluster.run(20_000)
    expect(errors[0]).toContain('An owner refuses copies')
  }
)
