/**
 * A device's writes on their way through its outbox: offline, on silent links, over reloads, and
 * after the owners have lost them.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  contextActorsMax,
  outboxBytesMax,
  seenWritesMax,
  supersededWritesMax,
  valueBytesMax
} from '../../../../src/dynamo/core/limits.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import type { ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter, flag, record, text } from '../../../../src/store/crdt/data-types.ts'
import { json } from '../../../../src/store/peer/collections/json-codec.ts'
import { isProvisional } from '../../../../src/store/sync/outbox/provisional-actor.ts'
import { storedOverlay } from '../../../../src/store/sync/outbox/stored-overlay.ts'
import {
  ada,
  addTab,
  aRequest,
  ben,
  clusterOf,
  cutOff,
  hintsLeft
} from '../../../setup/dynamo/cast.ts'
import { long } from '../../../setup/sample.ts'
import { guardedCluster, own } from '../../authority.ts'
import { backupOf, deliver, edit, kinds, loseReplies, texts, type Scene } from '../device-scenes.ts'
import { singlesOf } from '../../../setup/dynamo/singles.ts'

const counts = (peer: Peer) => peer.collection('u', { of: counter() })
const tasks = (peer: Peer) => peer.collection('u', { of: record({ title: text(), done: flag() }) })
const requestId = '0123456789abcdef0123456789abcdef'

function stateOf({ cluster, device }: Scene): Promise<string> {
  return cluster.ask(device, async peer => peer.sync().snapshot())
}

/** Virtual milliseconds that a call takes. */
async function timeOf(
  { cluster, device }: Scene,
  call: (peer: Peer) => Promise<unknown>
): Promise<number> {
  const sinceMs = cluster.time.nowMs
  await cluster.ask(device, call)
  return cluster.time.nowMs - sinceMs
}

/** Records the puts that the device forwards from now on. */
function forwards({
  cluster,
  device
}: Scene): readonly Extract<Message, { type: 'forward-put' }>[] {
  const sent: Extract<Message, { type: 'forward-put' }>[] = []
  cluster.observer = {
    sent: (from, _to, message) =>
      void (
        from === device &&
        sent.push(...singlesOf(message).filter(each => each.type === 'forward-put'))
      )
  }
  return sent
}

describe.each(Object.entries(kinds))('%s', (_kind, begin) => {
  test('adds an item offline as quickly as it edits one, and delivers all of them after a reload', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cutOff(cluster, device)
    expect(await timeOf(scene, peer => counts(peer).put('new', 1))).toBeLessThan(50)
    expect(await timeOf(scene, peer => counts(peer).put('new', 2))).toBeLessThan(50)
    await cluster.ask(device, peer =>
      Promise.all(Array.from({ length: 20 }, (_, index) => counts(peer).put(`item-${index}`, 1)))
    )
    expect(await stateOf(scene)).toBe('waiting for the network')
    expect(await cluster.ask(device, peer => peer.outbox())).toHaveLength(21)
    await cluster.restart(device)
    await deliver(scene)
    expect(await cluster.ask(ada, peer => counts(peer).keys())).toHaveLength(21)
    expect(await cluster.ask(device, peer => peer.outbox())).toEqual([])
  })

  test('has an edit on its disk long before a silent link is noticed', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(device, peer => counts(peer).put('old', 1))
    cluster.network.isolate(device, true)
    const edits = (peer: Peer) => [
      peer.put('u:note', null, 'typed'),
      counts(peer).put('new', 7),
      counts(peer).delete('old')
    ]
    await cluster.ask(device, async peer => void Promise.allSettled(edits(peer)))
    await cluster.run(100)
    cluster.crash(device, 'lost')
    cluster.network.reconnect(device)
    await cluster.restart(device)
    await deliver(scene)
    expect(await texts(cluster, ada, 'u:note')).toEqual(['typed'])
    expect((await cluster.ask(ada, peer => counts(peer).entries())).entries).toMatchObject([
      { id: 'new', value: 7 }
    ])
  })

  test('replaces a value that it has never read by a put over a slow link, and leaves no draft behind', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(ada, peer => counts(peer).put('n', 5))
    cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
    await cluster.ask(device, peer => counts(peer).put('n', 7))
    await cluster.restart(device)
    await cluster.run(10_000)
    expect((await cluster.ask(ada, peer => counts(peer).get('n'))).values).toEqual([7])
  })

  test('makes an edit just after a start to what the server has', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    for (const id of ['call', 'spam'])
      await cluster.ask(device, peer => tasks(peer).put(id, { title: 'one', done: false }))
    await cluster.stop(device)
    await cluster.ask(ada, peer =>
      tasks(peer).update('call', task => task && { ...task, title: 'one two' }, { w: 1, r: 1 })
    )
    await cluster.ask(ada, peer => tasks(peer).delete('spam', { w: 1 }))
    cluster.partition([device], [ada])
    await cluster.restart(device)
    cluster.time.after(1500, () => cluster.heal())
    await cluster.ask(device, peer =>
      Promise.all([
        tasks(peer).update('call', task => task && { ...task, title: `${task.title} three` }),
        tasks(peer).update('spam', task => task && { ...task, done: true })
      ])
    )
    await deliver(scene)
    const { entries } = await cluster.ask(ada, peer => tasks(peer).entries())
    expect(entries.map(({ value }) => value)).toEqual([{ title: 'one two three', done: false }])
  })

  test('keeps one entry for many offline edits of a key, and counts each once', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(device, peer => counts(peer).put('n', 0))
    await cutOff(cluster, device)
    const add = (edit: number) =>
      cluster.ask(device, peer =>
        counts(peer).update(
          'n',
          (n = 0) => n + 1,
          edit % 2 === 0 ? {} : { requestId: aRequest(edit) }
        )
      )
    for (let edit = 0; edit < 50; edit++) {
      await add(edit)
      if (edit % 20 === 0) await cluster.restart(device)
    }
    await add(45)
    expect(await cluster.ask(device, peer => peer.outbox())).toMatchObject([
      { list: 'u', item: 'n', state: 'waiting' }
    ])
    await deliver(scene)
    const { value, values } = await cluster.ask(ada, peer => counts(peer).get('n'))
    expect([value, values.length]).toEqual([50, 1])
  })

  test.each(['online', 'offline'])(
    'loses no edit that follows one that was made %s, and whose answer was lost',
    async made => {
      const scene = await begin()
      const { cluster, device } = scene
      await cluster.ask(device, peer => peer.put('u:note', null, 'a'))
      const { context } = await cluster.ask(device, peer => peer.get('u:note'))
      if (made === 'offline') await cutOff(cluster, device)
      cluster.withholds = ({ message }) =>
        message.type === 'put-result' || message.type === 'replicate'
      await cluster.ask(device, peer => peer.put('u:note', context, 'ab'))
      cluster.heal()
      expect(await cluster.runUntil(() => cluster.copyValues(ada, 'u:note')[0] === 'ab')).toBe(true)
      cluster.partition([device], [ada])
      cluster.withholds = () => false
      await cluster.restart(device)
      // More edits than a put can name.
      for (const letter of 'cdefghijklmn')
        await cluster.ask(device, peer =>
          peer.update('u:note', (_, [last]) => `${last?.text}${letter}`)
        )
      await deliver(scene)
      expect(await texts(cluster, ada, 'u:note')).toEqual(['abcdefghijklmn'])
    }
  )

  test('counts an update once that is repeated offline, after a reload, under its request id', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(device, peer => counts(peer).put('n', 10))
    const add = (peer: Peer): Promise<unknown> =>
      counts(peer).update('n', (n = 0) => n + 1, { requestId })
    cluster.observer = {
      sent: (_from, _to, { type }) => (type === 'forward-put' ? loseReplies(scene) : undefined)
    }
    await cluster.ask(device, add)
    cluster.observer = {}
    await cutOff(cluster, device)
    await cluster.restart(device)
    await cluster.ask(device, add)
    await deliver(scene)
    expect((await cluster.ask(ada, peer => counts(peer).get('n'))).value).toBe(11)
  })

  test('supersedes its offline writes with their contexts at any time, and shows no owner a provisional dot', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cutOff(cluster, device)
    const sent = forwards(scene)
    const keys = ['u:at-once', 'u:after-reload', 'u:after-delivery', 'u:at-the-server']
    const contexts = await cluster.ask(device, peer =>
      Promise.all(keys.map(async key => (await peer.put(key, null, 'old')).context))
    )
    for (let index = 0; index < 20; index++)
      await cluster.ask(device, peer => peer.put('u:many', null, `old ${index}`))
    const many = await cluster.ask(device, peer => peer.get('u:many'))
    expect(many.texts).toHaveLength(20)
    const replace = (peer: PeerId, index: number) =>
      cluster.ask(peer, it => it.put(keys[index] ?? '', contexts[index], 'new'))
    await replace(device, 0)
    await cluster.restart(device)
    await replace(device, 1)
    await cluster.ask(device, peer => peer.put('u:many', many.context, 'new'))
    await deliver(scene)
    await replace(device, 2)
    await replace(cluster.peer(device).ringPeer?.gate.isClient === true ? device : ada, 3)
    for (const key of [...keys, 'u:many'])
      expect(await texts(cluster, ada, key), key).toEqual(['new'])
    expect(
      sent
        .flatMap(({ seen }) => [...seen.context.vector.keys()])
        .filter(actor => isProvisional({ actor }))
    ).toEqual([])
  })

  test('keeps the date of an offline write, so that a later write wins over it', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const titles = (peer: Peer) =>
      peer.collection('u', { codec: json<string>(), merge: 'last-write-wins' })
    await cutOff(cluster, device)
    await cluster.ask(device, peer => titles(peer).put('t', null, 'Monday'))
    await cluster.run(10_000)
    await cluster.ask(ada, peer => titles(peer).put('t', null, 'Tuesday', { w: 1 }))
    await deliver(scene)
    expect(await cluster.ask(ada, peer => titles(peer).get('t'))).toMatchObject({
      value: 'Tuesday',
      values: { length: 2 }
    })
  })

  test('gives its recent writes back to a server that was restored from a snapshot', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const { storage } = cluster.peer(ada)
    const snapshot = storage.snapshot()
    for (let index = 0; index < 10; index++)
      await cluster.ask(device, peer => counts(peer).put(`note-${index}`, 1))
    await cluster.ask(device, peer => counts(peer).keys())
    await cluster.stop(device)
    cluster.crash(ada)
    storage.restore(snapshot)
    await cluster.restart(ada)
    await cluster.run(60_000)
    await cluster.restart(device)
    await cluster.run(5000)
    expect(await cluster.ask(device, peer => counts(peer).keys())).toHaveLength(10)
    await cluster.run(30_000)
    expect(cluster.keys(ada)).toHaveLength(10)
  })

  test('gives back a write that has expired too, so that the value which it had replaced does not return', async () => {
    const { cluster, device } = await begin()
    const { storage, clock } = cluster.peer(ada)
    await cluster.ask(ada, peer => counts(peer).put('offer', 1))
    const snapshot = storage.snapshot()
    await cluster.ask(device, peer =>
      counts(peer).put('offer', 2, { expiresAt: clock.wallMs() + 5000 })
    )
    await cluster.run(10_000)
    const read = async (at: PeerId) =>
      (await cluster.ask(at, peer => counts(peer).get('offer'))).value
    expect(await read(device)).toBeUndefined()
    await cluster.stop(device)
    cluster.crash(ada)
    storage.restore(snapshot)
    await cluster.restart(ada)
    await cluster.restart(device)
    await cluster.run(5000)
    expect(await read(device)).toBeUndefined()
    await cluster.run(30_000)
    expect([await read(ada), await read(device)]).toEqual([undefined, undefined])
  })

  test.each(['acknowledged', 'unanswered'])(
    'does not bring back an %s write that somebody deleted long ago',
    async fate => {
      const scene = await begin({ tombstoneGraceMs: 60_000 })
      const { cluster, device } = scene
      if (fate === 'unanswered') loseReplies(scene)
      await cluster.ask(device, peer => peer.put(['u', 'note'], null, 'old'))
      cluster.crash(device, 'kept')
      await cluster.ask(ada, peer => peer.delete(['u', 'note'], null, { force: true, w: 1 }))
      if (cluster.peer(ada).ringPeer?.view.get(device) !== undefined)
        await cluster.ask(ada, peer => peer.evict(device, { force: true }))
      expect(await cluster.runUntil(() => cluster.keys(ada).length === 0, 900_000)).toBe(true)
      await cluster.restart(device)
      await deliver(scene)
      for (const peer of [device, ada, device]) {
        await cluster.run(10_000)
        expect((await cluster.ask(peer, it => it.range('u'))).entries).toEqual([])
      }
    }
  )

  test('saves its unsent writes in a backup, which counts once beside their delivery', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(device, peer => peer.put('u:note', null, 'old'))
    await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.update('u:note', () => 'new'))
    const backup = await backupOf(scene)
    await cluster.ask(ada, peer => peer.import(backup, { stale: 'skip' }))
    expect(cluster.copyValues(ada, 'u:note')).toEqual(['new'])
    await cluster.ask(device, peer => peer.update('u:note', () => 'newer'))
    await deliver(scene)
    await cluster.ask(ada, peer => peer.import(backup))
    expect(await texts(cluster, ada, 'u:note')).toEqual(['newer'])
  })

  test('makes a backup whose unsent writes undo nothing, however many writes have followed them', async () => {
    const scene = await begin({ tombstoneGraceMs: 60_000, trace: false })
    const { cluster, device } = scene
    const [few, many] = [seenWritesMax + 1, supersededWritesMax + 1]
    const keys = ['u:replaced', 'u:delivered', 'u:deleted', 'u:reaped']
    await cutOff(cluster, device)
    for (const key of keys) await cluster.ask(device, peer => peer.put(key, null, 'old'))
    const backup = await backupOf(scene)
    cluster.crash(device)
    await cluster.restart(device)
    await edit(cluster, device, 'u:replaced', few)
    await deliver(scene)
    for (const key of keys.slice(1)) await edit(cluster, ada, key, many)
    await cluster.ask(ada, peer => peer.delete('u:reaped', null, { force: true }))
    expect(await cluster.runUntil(() => !cluster.keys(ada).includes('u:reaped'), 900_000)).toBe(
      true
    )
    await cluster.ask(ada, peer => peer.delete('u:deleted', null, { force: true }))
    await cluster.ask(ada, peer => peer.import(backup, { stale: 'skip' }))
    const found = []
    for (const key of keys) found.push(await texts(cluster, ada, key))
    expect(found).toEqual([[`edit ${few}`], [`edit ${many}`], [], []])
  })

  test('replaces an imported write of its backup, also after many more offline edits and backups', async () => {
    const scene = await begin({ trace: false })
    const { cluster, device } = scene
    await cluster.ask(device, peer => peer.put('u:note', null, 'first'))
    await cutOff(cluster, device)
    const backups = []
    for (let round = 0; round < contextActorsMax + 5; round++) {
      await cluster.ask(device, peer => peer.update('u:note', () => `round ${round}`))
      backups.push(await backupOf(scene))
    }
    const [oldest = []] = backups
    await cluster.ask(ada, peer => peer.import(oldest))
    await edit(cluster, device, 'u:note', 1)
    await deliver(scene)
    for (const peer of [ada, device])
      expect(await texts(cluster, peer, 'u:note')).toEqual(['edit 1'])
  })

  test('outranks a backup of a write that had arrived unanswered by its next write', async () => {
    const scene = await begin({ trace: false })
    const { cluster, device } = scene
    loseReplies(scene)
    await cluster.ask(device, peer => peer.put('u:note', null, 'old'))
    const backup = await backupOf(scene)
    await cluster.run(61_000)
    await deliver(scene)
    await edit(cluster, device, 'u:note', supersededWritesMax + 1)
    await deliver(scene)
    await cluster.ask(ada, peer => peer.import(backup))
    expect(await texts(cluster, ada, 'u:note')).toEqual([`edit ${supersededWritesMax + 1}`])
  })

  test('is lost, and its backup brings the only copy of a write, whatever others have written and deleted', async () => {
    const scene = await begin({ trace: false })
    const { cluster, device } = scene
    await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.put('u:note', null, 'only here'))
    const backup = await backupOf(scene)
    cluster.crash(device)
    await edit(cluster, ada, 'u:note', supersededWritesMax + 1)
    await cluster.ask(ada, peer => peer.delete('u:note', null, { force: true }))
    await cluster.ask(ada, peer => peer.import(backup))
    expect(await texts(cluster, ada, 'u:note')).toEqual(['only here'])
  })

  test('is told of a full disk offline, keeps what it had accepted, and still writes online', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const { storage } = cluster.peer(device)
    await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.put('u:note', null, 'saved'))
    storage.isFull = true
    const failed = cluster.ask(device, peer => peer.update('u:note', () => 'no room'))
    await expect(failed).rejects.toMatchObject({ code: 'ERR_QUOTA', outcome: 'none' })
    expect([await texts(cluster, device, 'u:note'), await stateOf(scene)]).toEqual([
      ['saved'],
      'refused'
    ])
    cluster.heal()
    await cluster.run(10_000)
    expect(await cluster.ask(device, peer => peer.put('u:other', null, 'sent'))).toMatchObject({
      durable: true
    })
    expect([cluster.copyValues(ada, 'u:note'), await stateOf(scene)]).toEqual([
      ['saved'],
      'on the server'
    ])
  })
})

test('an acknowledged write stays in view while the replicas that answer lack it', async () => {
  const cluster = await guardedCluster(3)
  const client = await cluster.client(own('u'))
  const snapshot = cluster.peer(ben).storage.snapshot()
  await cluster.ask(client, peer => peer.put('u:note', null, 'mine'))
  await cluster.stop(client)
  for (const server of cluster.peers.slice(0, 3)) cluster.crash(server)
  cluster.peer(ben).storage.restore(snapshot)
  for (const peer of [ben, client]) await cluster.restart(peer)
  await cluster.run(10_000)
  expect((await cluster.ask(client, peer => peer.get('u:note', { r: 1 }))).texts).toEqual(['mine'])
})

test('a write whose answer is lost keeps its one dot while a server can be reached', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 1)
  cluster.withholds = ({ to, message }) =>
    to === device && ['put-result', 'replicate', 'handoff'].includes(message.type)
  await cluster.ask(device, peer => peer.put('u:note', null, 'once'))
  await cluster.run(20_000)
  cluster.withholds = () => false
  await deliver({ cluster, device })
  expect([ada, device].map(peer => cluster.copy(peer, 'u:note')?.siblings.length)).toEqual([1, 1])
})

test('typing is not slowed by round trips: the edits that wait share one put', async () => {
  const scene = await (kinds['a client'] as () => Promise<Scene>)()
  const { cluster, device } = scene
  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
  const sent = forwards(scene)
  const results = await cluster.ask(device, peer =>
    Promise.all(Array.from({ length: 20 }, () => counts(peer).update('n', (n = 0) => n + 1)))
  )
  expect(results.every(({ durable }) => durable)).toBe(true)
  expect([sent.length, (await cluster.ask(ada, peer => counts(peer).get('n'))).value]).toEqual([
    2, 20
  ])
})

test('a write that only tabs have is on the server when a server is found to have it, and is not sent twice', async () => {
  const cluster = await clusterOf(1)
  const [device, other] = [await addTab(cluster, 1), await addTab(cluster, 1)]
  await cutOff(cluster, ada)
  expect(await cluster.ask(device, peer => peer.put('note', null, 'first'))).toMatchObject({
    durable: false,
    acknowledged: { length: 2 }
  })
  await cluster.restart(device)
  await cluster.run(5000)
  expect(await cluster.ask(device, peer => peer.outbox())).toMatchObject([{ state: 'held' }])
  expect(await stateOf({ cluster, device })).toBe('waiting for the network')
  // More writes than a record names, so an owner would not know a repetition.
  for (let index = 0; index < 40; index++)
    await cluster.ask(other, peer => peer.update('note', () => `later ${index}`))
  await deliver({ cluster, device })
  await cluster.settle()
  expect(cluster.copyValues(ada, 'note')).toEqual(['later 39'])
})

test('tabs without a server deliver their offline writes to each other', async () => {
  const cluster = await clusterOf(2, { profile: () => ({ durable: false }) })
  await cutOff(cluster, ada)
  await cluster.ask(ada, peer => peer.put('note', null, 'offline'))
  expect(hintsLeft(cluster)).toBe(0)
  cluster.heal()
  await cluster.run(10_000)
  expect([cluster.copyValues(ben, 'note'), await cluster.ask(ada, peer => peer.outbox())]).toEqual([
    ['offline'],
    []
  ])
  expect(await stateOf({ cluster, device: ada })).toBe('saved here')
})

test('a device that is the whole cluster writes to its replica alone', async () => {
  const cluster = await clusterOf(1, { profile: () => ({ durable: false }) })
  await cluster.ask(ada, peer => peer.put('note', null, 'mine'))
  expect([
    cluster.copyValues(ada, 'note'),
    cluster.peer(ada).storage.rows(prefixes.outbox)
  ]).toEqual([['mine'], []])
})

test(
  'a full outbox says what an application can do, and takes writes again when it has been sent',
  long,
  async () => {
    const scene = await (kinds['a client'] as () => Promise<Scene>)()
    const { cluster, device } = scene
    await cutOff(cluster, device)
    const put = (index: number) =>
      cluster.ask(device, peer => peer.put(`u:${index}`, null, new Uint8Array(valueBytesMax - 10)))
    const room = outboxBytesMax / valueBytesMax
    for (let index = 0; index < room; index++) await put(index)
    const message: unknown = expect.stringMatching(
      /outbox of this device is full.*go online.*peer\.outbox\(\)/
    )
    await expect(put(room)).rejects.toMatchObject({
      code: 'ERR_OUTBOX_FULL',
      retryable: true,
      outcome: 'none',
      message
    })
    cluster.heal()
    await cluster.run(30_000)
    expect(await put(room)).toMatchObject({ durable: true })
  }
)

test('edits wait no longer for the owners once their list has become current', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('u'))
  cluster.withholds = ({ message }) => message.type === 'fetched'
  await cluster.ask(
    device,
    async peer =>
      void Promise.allSettled([
        counts(peer).put('n', 1),
        counts(peer).update('n', (n = 0) => n + 1)
      ])
  )
  await cluster.run(100)
  await cluster.ask(device, async peer =>
    counts(peer)
      .live()
      .subscribe(() => undefined)
  )
  await cluster.run(300)
  cluster.crash(device, 'lost')
  cluster.withholds = () => false
  await cluster.restart(device)
  await deliver({ cluster, device })
  expect((await cluster.ask(ada, peer => counts(peer).get('n'))).values).toEqual([2])
})

test('a write that was repeated a moment ago stays in the view, although the owners that answer reads do not have it yet', async () => {
  const cluster = await guardedCluster(3)
  const device = await cluster.client(own('u'))
  let results = 0
  // Only ada gets the write, and her first answer is lost. Only the others answer reads.
  cluster.withholds = ({ to, message: { type } }, from) => {
    if (from !== ada) return to !== ada && type === 'forward-put'
    return type === 'put-result'
      ? ++results === 1
      : type === 'fetched' || (to !== ada && to !== device && !/^p[io]ng$/.test(type))
  }
  await cluster.ask(device, peer => peer.put('u:k', null, 'mine'))
  expect(await cluster.runUntil(() => results > 1)).toBe(true)
  await cluster.run(3000)
  expect(cluster.copyValues(ben, 'u:k')).toEqual([])
  expect(await texts(cluster, device, 'u:k')).toEqual(['mine'])
})

test('a repeated write is sent again if its only server has lost it before the device could look', async () => {
  const scene = await (kinds['a client'] as () => Promise<Scene>)()
  const { cluster, device } = scene
  const { storage } = cluster.peer(ada)
  const snapshot = storage.snapshot()
  let results = 0
  cluster.withholds = ({ message: { type } }) =>
    type === 'put-result' ? ++results === 1 : type === 'fetched'
  await cluster.ask(device, peer => peer.put('u:k', null, 'mine'))
  expect(await cluster.runUntil(() => results > 1)).toBe(true)
  await cluster.run(100)
  cluster.crash(ada)
  storage.restore(snapshot)
  cluster.withholds = () => false
  await cluster.restart(ada)
  await cluster.run(90_000)
  expect([cluster.copyValues(ada, 'u:k'), await texts(cluster, device, 'u:k')]).toEqual([
    ['mine'],
    ['mine']
  ])
})

test('the value that a repeated write had replaced does not come back when that write turns out to be deleted', async () => {
  const scene = await (kinds['a client'] as () => Promise<Scene>)()
  const { cluster, device } = scene
  const { context } = await cluster.ask(device, peer => peer.put('u:k', null, 'old'))
  cluster.withholds = ({ message }) => message.type === 'put-result'
  await cluster.ask(device, peer => peer.put('u:k', context, 'new'))
  await cluster.ask(ada, peer => peer.delete('u:k', null, { force: true }))
  cluster.withholds = () => false
  await deliver(scene)
  await cluster.run(5000)
  await cutOff(cluster, device)
  expect(await texts(cluster, device, 'u:k')).toEqual([])
})

test('a page that starts shows a delivered write, unless it may have been reaped', async () => {
  const graceMs = 60_000
  const { cluster, device } = await (
    kinds['a client'] as (options: ClusterOptions) => Promise<Scene>
  )({ tombstoneGraceMs: graceMs })
  await cluster.ask(device, peer => peer.put('u:k', null, 'mine'))
  await cluster.run(1000)
  const { storage, clock } = cluster.peer(device)
  const isShownAfter = async (ms: number): Promise<boolean> => {
    const wallMs = clock.wallMs() + ms
    const early = await cluster.ask(device, () => storedOverlay(storage, wallMs, graceMs))
    return early.has(encodeUtf8('u:k'))
  }
  expect([await isShownAfter(0), await isShownAfter(graceMs / 2)]).toEqual([true, false])
})

test.each(['goes on', 'is reloaded'])(
  'a repeated write stays on a page that %s, until a read tells what became of it',
  async page => {
    const scene = await (kinds['a client'] as (options: ClusterOptions) => Promise<Scene>)({
      tombstoneGraceMs: 60_000
    })
    const { cluster, device } = scene
    let results = 0
    cluster.withholds = ({ message: { type } }) =>
      type === 'put-result' ? ++results === 1 : type === 'fetched'
    await cluster.ask(device, peer => peer.put('u:k', null, 'mine'))
    await deliver(scene)
    await cutOff(cluster, device)
    cluster.withholds = () => false
    await cluster.ask(ada, peer => peer.delete('u:k', null, { force: true }))
    expect(await cluster.runUntil(() => cluster.copy(ada, 'u:k') === undefined, 600_000)).toBe(true)
    if (page === 'is reloaded') await cluster.restart(device)
    expect(await texts(cluster, device, 'u:k')).toEqual(['mine'])
    const { storage } = cluster.peer(device)
    const early = await cluster.ask(device, () => storedOverlay(storage, Infinity, 120_000))
    expect(early.has(encodeUtf8('u:k'))).toBe(true)
    cluster.heal()
    expect(await cluster.runUntil(() => storage.rows(prefixes.outbox).length === 0)).toBe(true)
    await cutOff(cluster, device)
    expect([await texts(cluster, device, 'u:k'), cluster.copyValues(ada, 'u:k')]).toEqual([[], []])
  }
)

test('an old write that a screen shows without a kept copy can be deleted offline', async () => {
  const cluster = await clusterOf(1, { tombstoneGraceMs: 120_000 })
  const device = cluster.add({ durable: false, settleMs: 3_000_000, keptBytesMax: 0 })
  await cluster.run(2000)
  await cluster.ask(device, peer => counts(peer).put('n', 7))
  await cutOff(cluster, device)
  const shown: (readonly number[])[] = []
  await cluster.ask(device, async peer => {
    counts(peer)
      .live()
      .subscribe(
        ({ entries, isKnown }) => void (isKnown && shown.push(entries.map(({ value }) => value)))
      )
  })
  await cluster.run(120_000)
  expect(await cluster.ask(device, peer => counts(peer).delete('n'))).toMatchObject({
    existed: true
  })
  await deliver({ cluster, device })
  expect([
    shown[0],
    shown.at(-1),
    (await cluster.ask(ada, peer => counts(peer).get('n'))).value
  ]).toEqual([[7], [], undefined])
})

test('a put is taken although the value that it replaces does not arrive in time', async () => {
  const cluster = await guardedCluster(1)
  const notes = (peer: Peer) => peer.collection('u', { of: text() })
  await cluster.ask(cluster.peers[0] as PeerId, peer =>
    notes(peer).put('long', 'x'.repeat(100_000))
  )
  const device = await cluster.client(own('u'))
  cluster.withholds = ({ message }) => message.type === 'fetch' && message.from !== undefined
  expect(await cluster.code(device, peer => notes(peer).put('long', 'short'))).toBe('ok')
  cluster.withholds = () => false
  await cluster.run(10_000)
  expect((await cluster.ask(device, peer => notes(peer).get('long'))).value).toBe('short')
})
