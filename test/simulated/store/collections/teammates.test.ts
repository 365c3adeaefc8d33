/** What a teammate waits for, and what a list costs her link. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { isWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import { text } from '../../../../src/entry/public.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { ada, ben } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'

const hopMs = 5

/** Every message takes one hop, and a disk takes no time. So any other delay is a timer. */
const evenCluster = (servers: number, readMs = 0): Promise<GuardedCluster> =>
  guardedCluster(servers, {
    network: { delayMinMs: hopMs, delayMaxMs: hopMs },
    disks: { readMs, writeMs: 0 }
  })

/** A client whose only gateway is this server. */
function clientAt(cluster: GuardedCluster, server: PeerId): Promise<PeerId> {
  for (const peer of cluster.peers)
    Object.assign(cluster.peer(peer).parts.profile, { isEntrance: peer === server })
  return cluster.client(own('items'))
}

/** A user who watches her team's list, and notes when she first saw each text. */
async function teammate(cluster: GuardedCluster, team: number, server = ada) {
  const client = await clientAt(cluster, server)
  const seenAtMs = new Map<string, number>()
  const items = await cluster.ask(client, async peer => {
    const list = peer.collection('items', { of: text() }).in(`${team}`)
    list.live().subscribe(({ entries }) => {
      for (const { value } of entries)
        if (!seenAtMs.has(value)) seenAtMs.set(value, cluster.time.nowMs)
    })
    return { list }
  })
  await cluster.run(500)
  return { client, seenAtMs, list: items.list }
}

test.each([
  [1, 2],
  [3, 3]
])(
  'with %i busy servers, no edit of a quiet list takes longer than its %i hops',
  async (servers, hops) => {
    const cluster = await evenCluster(servers)
    const users: Awaited<ReturnType<typeof teammate>>[] = []
    for (let user = 0; user < 12; user++)
      users.push(await teammate(cluster, user % 4, cluster.peers[user % servers]))
    const madeAtMs = new Map<string, number>()
    // Each list changes nine times a second. All users edit within a few milliseconds.
    for (let round = 0; round < 24; round++) {
      for (const [index, { client, list }] of users.entries()) {
        madeAtMs.set(`${round} ${index}`, cluster.time.nowMs)
        void list.update(client, () => `${round} ${index}`)
        await cluster.run(1)
      }
      await cluster.run(322)
    }
    const delaysMs = users.flatMap(({ seenAtMs }) =>
      [...seenAtMs].map(([value, atMs]) => atMs - (madeAtMs.get(value) ?? 0))
    )
    expect(delaysMs).toHaveLength(24 * 12 * 3)
    expect(delaysMs.filter(delayMs => delayMs > hops * hopMs)).toEqual([])
  }
)

test('a list that keeps changing costs a watcher ten pages a second, after a hundred early ones', async () => {
  const cluster = await evenCluster(1)
  const [writer, watcher] = [await teammate(cluster, 0), await teammate(cluster, 0)]
  let pages = 0
  cluster.observer = {
    sent: (_from, to, { type }) =>
      void (to === watcher.client && type === 'list-changed' && pages++)
  }
  const pagesOfTenSeconds = async (name: string): Promise<number> => {
    pages = 0
    for (let edit = 0; edit < 400; edit++) {
      void writer.list.update('busy', () => `${name} ${edit}`)
      await cluster.run(25)
    }
    return pages
  }
  expect(await pagesOfTenSeconds('first')).toBeLessThanOrEqual(201)
  expect(await pagesOfTenSeconds('later')).toBeLessThanOrEqual(100)
  await cluster.run(200)
  expect(watcher.seenAtMs.has('later 399')).toBe(true)
})

describe('a page of a list, for a client whose gateway is one of three owners', () => {
  const ids = Array.from({ length: 20 }, (_, index) => `item ${10 + index}`)
  const valueOf = (id: string): string => id.padEnd(400, '.')

  /** `isWithheld` picks the messages to the gateway that are lost while the list is written. */
  async function written(isWithheld: (message: Message) => boolean = () => false) {
    const cluster = await evenCluster(3, 1)
    const gateway = ada
    const client = await clientAt(cluster, gateway)
    cluster.withholds = ({ to, message }) => to === gateway && isWithheld(message)
    for (const id of ids) await cluster.ask(ben, peer => peer.put(['items', id], null, valueOf(id)))
    await cluster.run(200)
    const sent = { values: 0, gets: 0 }
    cluster.observer = {
      sent: (from, to, message) => {
        if (to === client && message.type === 'fetched-range')
          sent.values += message.entries.filter(({ record }) => isWhole(record)).length
        if (from === client && message.type === 'fetch') sent.gets++
      }
    }
    const read = async (timeoutMs?: number): Promise<readonly unknown[]> => {
      const { entries } = await cluster.ask(client, peer => peer.range('items', { timeoutMs }))
      return entries.map(({ texts }) => texts[0])
    }
    return { cluster, gateway, sent, read }
  }

  test('has each value once', async () => {
    const { sent, read } = await written()
    expect(await read()).toEqual(ids.map(valueOf))
    expect(sent).toEqual({ values: ids.length, gets: 0 })
  })

  test('has each value once if the digests are a quorum before the gateway has replied', async () => {
    const { cluster, gateway, sent, read } = await written()
    cluster.peer(gateway).storage.slowness = 200
    expect(await read()).toEqual(ids.map(valueOf))
    expect(sent).toEqual({ values: ids.length, gets: 0 })
  })

  test('is read again, and not item by item, if the gateway has missed the writes', async () => {
    const { sent, read } = await written(({ type }) => type === 'replicate' || type === 'handoff')
    expect(await read()).toEqual(ids.map(valueOf))
    expect(sent.gets).toBe(0)
  })

  test.each([300, 5000])(
    'comes from the others within %i ms if the gateway sends none',
    async timeoutMs => {
      const { cluster, gateway, sent, read } = await written()
      cluster.withholds = ({ message }, from) =>
        from === gateway && message.type === 'fetched-range'
      expect(await read(timeoutMs)).toEqual(ids.map(valueOf))
      expect(sent.gets).toBe(0)
    }
  )
})
