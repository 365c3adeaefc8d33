/** `peer.batch`, and the order in which awaited writes reach a server. */
import { describe, expect, test, vi } from 'vitest'
import { batchBytesMax, batchWritesMax, valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Batch } from '../../../../src/store/api/batch.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter, text } from '../../../../src/store/crdt/data-types.ts'
import { ada, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'
import { deliver, kinds, loseReplies, texts, type Scene } from '../device-scenes.ts'

const board = (peer: Peer, name: string) => peer.collection('u', { of: text() }).in(name)
const counts = (peer: Peer) => peer.collection('u', { of: counter() })
const savedHere = { until: 'saved here' } as const

const idsOn = ({ cluster }: Scene, name: string, at = ada) =>
  cluster.ask(at, peer => board(peer, name).keys())

const aServer = async (): Promise<Scene> => ({ cluster: await clusterOf(1), device: ada })

const move = (peer: Peer) => (batch: Batch) => {
  batch.delete(board(peer, 'home'), 'tax')
  batch.put(board(peer, 'work'), 'tax', 'The only copy')
}

describe.each(Object.entries(kinds))('%s', (_kind, begin) => {
  test('writes entries and keys in one batch, which changes a live list once', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(ada, peer => counts(peer).put('old', 1))
    await cluster.ask(ada, peer => counts(peer).put('more', 1))
    const shown: string[] = []
    await cluster.ask(device, async peer =>
      counts(peer)
        .live()
        .subscribe(({ entries }) => shown.push(entries.map(it => it.id + it.value).join()))
    )
    await cluster.run(2000)
    shown.length = 0
    const result = await cluster.ask(device, peer =>
      peer.batch(batch => {
        batch.put(counts(peer), 'new', 5)
        batch.update(counts(peer), 'new', (count = 0) => count + 1)
        batch.update(counts(peer), 'more', (count = 0) => count + 1)
        batch.delete(counts(peer), 'old')
        batch.put('u:note', null, 'plain')
      })
    )
    await cluster.run(2000)
    expect([result, shown]).toEqual([{ durable: true }, ['more2,new6']])
    expect(await cluster.ask(ada, peer => counts(peer).keys())).toEqual(['more', 'new'])
    expect(await texts(cluster, ada, 'u:note')).toEqual(['plain'])
  })
})

describe.each([...Object.entries(kinds), ['a server', aServer] as const])('%s', (_kind, begin) => {
  const fill = (batch: Batch) => {
    for (let index = 0; index < 600; index++) batch.put(`u:${index}`, null, 'x')
  }

  test('reports the progress of a batch, also to a listener that throws', async () => {
    const { cluster, device } = await begin()
    const shares: number[] = []
    const onProgress = (share: number): never => {
      shares.push(share)
      throw new Error('A broken progress bar')
    }
    await cluster.ask(device, peer => peer.batch(fill, { onProgress }))
    const pages = [256 / 600, 512 / 600, 1]
    expect(shares).toEqual([...pages.map(each => each / 2), ...pages.map(each => (1 + each) / 2)])
    expect(await texts(cluster, ada, 'u:599')).toEqual(['x'])
  })

  test('writes nothing of a batch that is cancelled in its first half', async () => {
    const { cluster, device } = await begin()
    const cancel = new AbortController()
    const onProgress = vi.fn(() => cancel.abort())
    await expect(
      cluster.ask(device, peer => peer.batch(fill, { onProgress, signal: cancel.signal }))
    ).rejects.toMatchObject({ code: 'ERR_ABORTED', outcome: 'none' })
    await cluster.run(5000)
    expect([onProgress.mock.calls.length, cluster.keys(ada)]).toEqual([1, []])
  })
})

describe('a client', () => {
  const begin = async (itemsMax?: number): Promise<Scene> => {
    const cluster = await guardedCluster(1)
    await cluster.ask(ada, peer => board(peer, 'home').put('tax', 'The only copy'))
    await cluster.ask(ada, peer => board(peer, 'work').put('a', 'a'))
    const grant = { prefix: 'u', read: true, write: true, ...(itemsMax && { itemsMax }) }
    const device = await cluster.client({ grants: [grant] })
    await cluster.ask(device, peer => board(peer, 'home').entries())
    return { cluster, device }
  }
  const refusedOf = ({ cluster, device }: Scene) =>
    cluster.ask(device, async peer => peer.refused().snapshot())

  /** A client whose move to a full board was refused, and that has been started again since. */
  const refusedMove = async (): Promise<Scene> => {
    const scene = await begin(1)
    const { cluster, device } = scene
    await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.batch(move(peer)))
    await cluster.restart(device)
    cluster.heal()
    await cluster.run(30_000)
    await cluster.restart(device)
    await refusedOf(scene)
    await cluster.run(5000)
    return scene
  }

  test('keeps a card whose move to a full board is refused, and moves it by a retry', async () => {
    const scene = await refusedMove()
    const { cluster, device } = scene
    const refused = await refusedOf(scene)
    expect(refused.map(({ list, error }) => `${list} ${error.code}`).toSorted()).toEqual([
      'u:home ERR_LIST_FULL',
      'u:work ERR_LIST_FULL'
    ])
    expect([await idsOn(scene, 'home'), await idsOn(scene, 'home', device)]).toEqual([
      ['tax'],
      ['tax']
    ])
    await cluster.ask(ada, peer => board(peer, 'work').delete('a'))
    await cluster.ask(device, async () => refused.find(({ list }) => list === 'u:work')?.retry())
    await deliver(scene)
    expect([await idsOn(scene, 'home'), await idsOn(scene, 'work')]).toEqual([[], ['tax']])
  })

  test('discards the deletes of a batch with its refused put', async () => {
    const scene = await refusedMove()
    const put = (await refusedOf(scene)).find(({ list }) => list === 'u:work')
    await scene.cluster.ask(scene.device, async () => put?.discard())
    expect(await scene.cluster.ask(scene.device, peer => peer.outbox())).toEqual([])
    expect(await idsOn(scene, 'home')).toEqual(['tax'])
  })

  test('rejects a batch that is refused while its call waits', async () => {
    const scene = await begin(1)
    await expect(
      scene.cluster.ask(scene.device, peer => peer.batch(move(peer)))
    ).rejects.toMatchObject({ code: 'ERR_LIST_FULL', outcome: 'indeterminate' })
    expect(await idsOn(scene, 'home')).toEqual(['tax'])
  })

  test('sends the writes of other lists at once after one was refused', async () => {
    const scene = await begin(1)
    await scene.cluster.ask(scene.device, async peer => {
      await board(peer, 'work').put('b', 'b', savedHere)
      await board(peer, 'other').put('x', 'x', savedHere)
    })
    await scene.cluster.run(2000)
    expect([await idsOn(scene, 'work'), await idsOn(scene, 'other')]).toEqual([['a'], ['x']])
  })

  test('keeps nothing of a single write that is refused while its call waits', async () => {
    const { cluster, device } = await begin(1)
    await expect(
      cluster.ask(device, peer => peer.batch(batch => batch.put(board(peer, 'work'), 'b', 'b')))
    ).rejects.toMatchObject({ code: 'ERR_LIST_FULL', outcome: 'none' })
    expect(await cluster.ask(device, peer => peer.outbox())).toEqual([])
  })

  test('stores nothing of a batch with a write that does not fit', async () => {
    const { cluster, device } = await begin()
    const faults: Record<string, (batch: Batch, peer: Peer) => unknown> = {
      ERR_VALUE_TYPE: (batch, peer) => batch.put(counts(peer), 'n', 'text' as never),
      ERR_VALUE_TOO_LARGE: (batch, peer) =>
        batch.put(board(peer, 'work'), 'n', 'x'.repeat(valueBytesMax)),
      ERR_FORBIDDEN: batch => batch.put('other', null, 'x'),
      ERR_CONTEXT_REQUIRED: batch => batch.delete('u:note', null),
      ERR_OPTIONS: async () => undefined,
      ERR_BATCH_TOO_LARGE: batch => {
        for (let index = 0; index < batchWritesMax; index++) batch.put(`u:${index}`, null, 'x')
      }
    }
    for (const [code, fault] of Object.entries(faults)) {
      const fill = (peer: Peer) => (batch: Batch) => (move(peer)(batch), fault(batch, peer))
      await expect(cluster.ask(device, peer => peer.batch(fill(peer)))).rejects.toMatchObject({
        code,
        outcome: 'none'
      })
      expect(await cluster.ask(device, peer => peer.outbox())).toEqual([])
    }
    expect(await idsOn({ cluster, device }, 'home')).toEqual(['tax'])
  })

  test('refuses too many bytes before it has copied the rest, also if the app goes on', async () => {
    const { cluster, device } = await begin()
    const scan = 'x'.repeat(1_000_000)
    const puts: readonly ((batch: Batch, peer: Peer, id: string) => void)[] = [
      (batch, _peer, id) => batch.put(`u:${id}`, null, scan),
      (batch, peer, id) => batch.put(board(peer, 'work'), id, scan)
    ]
    for (const put of puts) {
      let taken = 0
      const fill = (peer: Peer) => (batch: Batch) =>
        expect(() => {
          for (; taken < 400; taken++) put(batch, peer, `${taken}`)
        }).toThrow('A batch takes at most')
      await expect(cluster.ask(device, peer => peer.batch(fill(peer)))).rejects.toMatchObject({
        code: 'ERR_BATCH_TOO_LARGE',
        outcome: 'none'
      })
      expect(taken * scan.length).toBeLessThanOrEqual(2 * batchBytesMax)
    }
  })

  test('names the entry, the key or the list that an error is about', async () => {
    const { cluster, device } = await begin()
    const other = (peer: Peer) => peer.collection('other', { of: text() })
    const calls: readonly [(peer: Peer) => Promise<unknown>, string][] = [
      [
        peer => peer.batch(it => it.put(counts(peer), 'n', 'text' as never)),
        'entry "n" of the list "u"'
      ],
      [peer => peer.batch(it => it.put(counts(peer), 'm', new Date() as never)), 'entry "m"'],
      [peer => peer.batch(it => it.delete('u:note', null)), 'at the key "u:note"'],
      [peer => peer.batch(it => it.put('cart', null, 'x')), 'no grant to write the key "cart"'],
      [peer => other(peer).put('tea', 'x'), 'write the entry "tea" of the list "other"'],
      [peer => other(peer).in('ada').entries(), 'no grant to read the list "other:ada"'],
      [peer => peer.get('x'.repeat(500)), `the key "${'x'.repeat(100)}…"`],
      [peer => peer.get(Uint8Array.of(0x80)), 'the key (no text)'],
      [
        async peer => other(peer).in(undefined as never),
        'group of "other" as a string, got undefined'
      ]
    ]
    for (const [call, said] of calls) await expect(cluster.ask(device, call)).rejects.toThrow(said)
    const refused = await refusedOf(await refusedMove())
    expect(refused.map(({ error }) => error.message).join()).toContain('"tax" of the list "u:work"')
  })

  test('sends nothing of a batch that its disk does not take', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.run(5000)
    cluster.peer(device).storage.isFull = true
    await expect(
      cluster.ask(device, peer => peer.batch(move(peer), savedHere))
    ).rejects.toMatchObject({
      outcome: 'none'
    })
    await cluster.run(5000)
    expect([await idsOn(scene, 'home', device), await idsOn(scene, 'work')]).toEqual([
      ['tax'],
      ['a']
    ])
  })

  test('stores a batch of more rows than a commit usually has in one commit', async () => {
    const { cluster, device } = await begin()
    await cutOff(cluster, device)
    const commits: number[] = []
    cluster.observer = {
      becameDurable: (peer, { length }) => void (peer === device && commits.push(length))
    }
    await cluster.ask(device, peer =>
      peer.batch(batch => {
        for (let index = 0; index < 1500; index++) batch.put(`u:${index}`, null, 'x')
      })
    )
    expect(Math.max(...commits)).toBeGreaterThanOrEqual(1500)
  })

  test('stores its rows once before it is sent, and they say that it may have been', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const [rows, sent] = [[] as unknown[], [] as string[]]
    let losesReplies = true
    cluster.observer = {
      becameDurable: (at, stored) => {
        if (at === device) rows.push(...stored.filter(({ key }) => key[0] === prefixes.outbox[0]))
      },
      sent: (from, _to, message) => {
        if (from !== device || message.type !== 'forward-put') return
        for (const { value } of [message, ...message.more])
          sent.push(new TextDecoder().decode(value))
        if (losesReplies) loseReplies(scene)
      }
    }
    const fill = (batch: Batch): void => {
      for (const key of ['u:a', 'u:b']) batch.put(key, null, key)
    }
    await cluster.ask(device, peer => peer.batch(fill, savedHere))
    expect(await cluster.runUntil(() => sent.length === 2)).toBe(true)
    expect(rows).toHaveLength(2)

    await cutOff(cluster, device)
    await cluster.restart(device)
    await cluster.ask(device, peer => peer.update('u:a', () => 'second'))
    losesReplies = false
    sent.length = 0
    await deliver(scene)
    // The edit needs the dot of the write before it, so it must not have replaced that.
    expect(new Set(sent)).toEqual(new Set(['u:a', 'u:b', 'second']))
    expect(await texts(cluster, ada, 'u:a')).toEqual(['second'])
  })

  test('stores no part of a large batch early, when another write enters between its tasks', async () => {
    const { cluster, device } = await begin()
    await cutOff(cluster, device)
    const peer = await cluster.ask(device, async running => running)
    const { context } = await cluster.ask(device, () => peer.put('u:0', null, 'unsent'))
    const commits: (readonly string[])[] = []
    cluster.observer = {
      becameDurable: (at, rows) => {
        const outbox = rows.filter(({ key }) => key[0] === prefixes.outbox[0])
        if (at === device && outbox.length > 0) commits.push(outbox.map(({ type }) => type))
      }
    }
    // The batch begins to enter in the first task after its reads, while the disk is idle. Each of
    // the next tasks makes a write.
    const type = (left: number): void => {
      if (left <= 8) cluster.time.watch(peer.put(`u:typed${left}`, null, 'x'))
      if (left > 1) cluster.time.after(0, () => type(left - 1))
    }
    const fill = (batch: Batch): void => {
      batch.put('u:0', context, 'replaces the unsent one')
      for (let index = 1; index < 1500; index++) batch.put(`u:${index}`, null, 'x')
    }
    const onProgress = (share: number): void => (share === 0.5 ? type(10) : undefined)
    await cluster.ask(device, () => peer.batch(fill, { onProgress }))
    await cluster.run(1000)
    const withDelete = commits.filter(types => types.includes('delete'))
    expect(withDelete.map(({ length }) => length >= 1501)).toEqual([true])
    expect(commits.flat().length).toBe(1509)
  })

  test('takes several tasks for a large batch, and shows it in one change', async () => {
    const { cluster, device } = await begin()
    const [sizes, stored] = [new Set<number>(), [] as number[]]
    const peer = await cluster.ask(device, async running => running)
    board(peer, 'home')
      .live()
      .subscribe(({ entries, isKnown }) => isKnown && sizes.add(entries.length))
    await cutOff(cluster, device)
    // Other tasks run meanwhile, and see how far the batch has come.
    const look = (): void => {
      stored.push(peer.status().hints[0]?.count ?? 0)
      if (stored.length < 10) cluster.time.after(0, look)
    }
    peer.addEventListener('key:changed', look, { once: true })
    await cluster.ask(device, () =>
      peer.batch(batch => {
        for (let index = 0; index < 2100; index++) batch.put(board(peer, 'home'), `${index}`, 'x')
      })
    )
    expect([[...new Set(stored)], [...sizes]]).toEqual([
      [512, 1024, 1536, 2048, 2100],
      [1, 2101]
    ])
  })

  test.each([true, false])(
    'sends an order after the lines that it has awaited, and those side by side (reload: %s)',
    async reloads => {
      const scene = await begin()
      const { cluster, device } = scene
      await cutOff(cluster, device)
      await cluster.ask(device, async peer => {
        await board(peer, 'orders').put('7', 'draft')
        for (let line = 0; line < 40; line++) await board(peer, 'lines').put(`${line}`, 'x')
        await board(peer, 'orders').put('7', 'complete', savedHere)
      })
      if (reloads) await cluster.restart(device)
      const sent: number[] = []
      const follows: number[] = []
      cluster.observer = {
        sent: (from, _to, message) => {
          if (from !== device || message.type !== 'forward-put') return
          sent.push(cluster.time.nowMs)
          follows.push(message.after.length)
        }
      }
      cluster.network.quality = { ...cluster.network.quality, delayMinMs: 50, delayMaxMs: 50 }
      await deliver(scene)
      const roundTrips = sent.map(atMs => Math.floor((atMs - (sent[0] ?? 0)) / 100))
      expect(new Set(roundTrips)).toEqual(new Set([0]))
      expect(follows).toEqual([...Array.from({ length: 40 }, () => 0), 40])
    }
  )

  test('sends the writes of other lists while the owners keep failing a move', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    cluster.withholds = ({ message }) =>
      message.type === 'forward-put' && new TextDecoder().decode(message.key).includes('work')
    await cluster.ask(device, async peer => {
      await peer.batch(move(peer), savedHere)
      await board(peer, 'other').put('x', 'x', savedHere)
    })
    await cluster.run(2000)
    expect(await idsOn(scene, 'other')).toEqual([])
    await cluster.run(30_000)
    expect([await idsOn(scene, 'other'), await idsOn(scene, 'home')]).toEqual([['x'], ['tax']])
    cluster.withholds = () => false
    await deliver(scene)
    expect([await idsOn(scene, 'home'), await idsOn(scene, 'work')]).toEqual([[], ['a', 'tax']])
  })
})

test('a server writes a batch directly', async () => {
  const scene = { cluster: await clusterOf(3), device: ada }
  await scene.cluster.ask(ada, peer => board(peer, 'home').put('tax', 'The only copy'))
  expect(await scene.cluster.ask(ada, peer => peer.batch(move(peer)))).toEqual({ durable: true })
  expect([await idsOn(scene, 'home'), await idsOn(scene, 'work')]).toEqual([[], ['tax']])
})
