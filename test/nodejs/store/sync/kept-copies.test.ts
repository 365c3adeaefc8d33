import { describe, expect, test } from 'vitest'
import { equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { ReplicaId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import {
  emptyRecord,
  isDeleted,
  mergeRecords,
  type WholeRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../../src/dynamo/core/versions/puts.ts'
import { memoryStorage, type Storage } from '../../../../src/entry/nodejs.ts'
import { keptKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { CachedCopies } from '../../../../src/store/sync/local/cached-copies.ts'
import {
  cursorKey,
  cursorMarkKey,
  spanMarkKey
} from '../../../../src/store/sync/local/cache-row-writing.ts'
import { spanOf } from '../../../../src/store/sync/local/spans.ts'
import { virtualClock } from '../../../setup/virtual-clock.ts'
import { bytes } from '../../../setup/peers.ts'
import { rottingStorage } from '../../../setup/storage/rotting-storage.ts'

const actor = actorOf('0123456789abcdef' as ReplicaId, 1)
const request = 'a'.repeat(32) as RequestId

/**
 * The record of a key that was written once; a value of 2,000 bytes, so that a copy counts about as
 * much.
 */
function written(counter: number): WholeRecord {
  const dot = { actor, counter }
  return putSibling(emptyRecord, emptyContext, {
    dot,
    request,
    wallTime: 0,
    clusterMs: 1,
    value: new Uint8Array(2000)
  })
}

/** The same, deleted by somebody who has seen it. */
function deleted(counter: number): WholeRecord {
  const before = written(counter)
  const dot = { actor, counter: counter + 100 }
  return putSibling(before, before.context, {
    dot,
    request: 'b'.repeat(32) as RequestId,
    wallTime: 0,
    clusterMs: 1,
    value: undefined
  })
}

async function opened(storage: Storage): Promise<Storage> {
  await storage.open()
  return storage
}

async function known(kept: CachedCopies, keys: readonly string[]): Promise<readonly string[]> {
  const found = await Promise.all(keys.map(async key => kept.find(bytes(key))))
  return keys.filter((_, index) => found[index] !== undefined)
}

const five = ['a', 'b', 'c', 'd', 'e']

describe('kept copies', () => {
  test('do not take an old value from the replica for a key that was found absent since', async () => {
    const kept = new CachedCopies(
      await opened(memoryStorage()),
      { ...virtualClock(), wallMs: () => 60_000 },
      100_000
    )
    await kept.load()
    kept.keep(bytes('a'), emptyRecord)
    for (const key of ['a', 'b']) await kept.keepDropped(bytes(key), written(1))
    await expect.poll(() => kept.has(bytes('b'))).toBe(true)
    await kept.find(bytes('a'))
    await kept.written()
    expect((await kept.find(bytes('a')))?.siblings).toEqual([])
  })

  test('are evicted past the bound, least recently used first, even after a restart', async () => {
    const storage = await opened(memoryStorage())
    const clock = virtualClock()
    const kept = new CachedCopies(storage, clock, 11_000)
    await kept.load()
    for (const [index, key] of five.entries()) {
      kept.keep(bytes(key), written(index + 1))
      await clock.advance(1000)
    }
    kept.keep(bytes('a'), written(1))
    kept.keep(bytes('f'), written(6))
    expect(await known(kept, [...five, 'f'])).toEqual(['a', 'c', 'd', 'e', 'f'])
    await kept.written()
    const again = new CachedCopies(storage, clock, 7000)
    await again.load()
    expect(await known(again, [...five, 'f'])).toEqual(['d', 'e', 'f'])
    expect(await again.find(bytes('f'))).toEqual(written(6))
  })

  test('make room for everything else when the storage is full, and never take the last room', async () => {
    const storage = await opened(memoryStorage({ bytesMax: 11_000 }))
    const kept = new CachedCopies(storage, virtualClock(), 1_000_000)
    await kept.load()
    for (const [index, key] of five.entries()) kept.keep(bytes(key), written(index + 1))
    await kept.written()
    const others = kept.freeingSpace()
    await others.write([{ type: 'put', key: bytes('x'), value: new Uint8Array(3000) }])
    expect(await known(kept, five)).toEqual(['c', 'd', 'e'])
    await others.write([{ type: 'put', key: bytes('y'), value: new Uint8Array(7900) }])
    expect(await known(kept, five)).toEqual([])
    await expect(
      others.write([{ type: 'put', key: bytes('z'), value: new Uint8Array(200) }])
    ).rejects.toMatchObject({ code: 'ERR_QUOTA' })
    kept.keep(bytes('a'), written(1))
    await kept.written()
    expect(await known(kept, five)).toEqual([])
  })

  test('distinguish absent keys from unknown keys, and discard damaged rows', async () => {
    const storage = rottingStorage()
    await storage.open()
    const kept = new CachedCopies(storage, virtualClock(), 1_000_000)
    kept.keep(bytes('empty'), emptyRecord)
    kept.keep(bytes('a'), written(1))
    await kept.written()
    expect([await kept.find(bytes('empty')), await kept.find(bytes('unknown'))]).toEqual([
      emptyRecord,
      undefined
    ])
    storage.rot(keptKey(bytes('a')))
    expect(await kept.find(bytes('a'))).toBeUndefined()
    const again = new CachedCopies(storage, virtualClock(), 1_000_000)
    await again.load()
    await again.written()
    expect(storage.rotten).toBe(0)
    expect(await known(again, ['a', 'empty'])).toEqual(['empty'])
  })

  test('take over records that the replica drops if there is room, and deletes of keys already shown', async () => {
    const storage = await opened(memoryStorage())
    const kept = new CachedCopies(storage, virtualClock(), 5500)
    await kept.load()
    kept.keep(bytes('b'), written(2))
    await kept.keepDropped(bytes('a'), written(1))
    await kept.keepDropped(bytes('b'), deleted(2))
    await kept.keepDropped(bytes('c'), deleted(4))
    await kept.written()
    expect(await known(kept, five)).toEqual(['a', 'b'])
    expect(isDeleted((await kept.find(bytes('b'))) ?? emptyRecord)).toBe(true)
    kept.keep(bytes('d'), written(5))
    await kept.keepDropped(bytes('e'), written(6))
    await kept.written()
    expect(await known(kept, five)).toEqual(['a', 'b', 'd'])
  })

  test('make room for several writes at once', async () => {
    const storage = await opened(memoryStorage({ bytesMax: 11_000 }))
    const kept = new CachedCopies(storage, virtualClock(), 1_000_000)
    await kept.load()
    const large = written(1).siblings.map(sibling => ({ ...sibling, value: new Uint8Array(9000) }))
    kept.keep(bytes('a'), { context: written(1).context, siblings: large })
    await kept.written()
    const others = kept.freeingSpace()
    await Promise.all(
      ['x', 'y'].map(async key =>
        others.write([{ type: 'put', key: bytes(key), value: new Uint8Array(4000) }])
      )
    )
    expect(await known(kept, ['a'])).toEqual([])
  })

  test('lose no record from the owners that arrives while a write is being added', async () => {
    const kept = new CachedCopies(await opened(memoryStorage()), virtualClock(), 1_000_000)
    kept.keep(bytes('a'), written(1))
    await kept.written()
    const adding = kept.add(bytes('a'), written(3))
    kept.keep(bytes('a'), mergeRecords(written(1), written(2)))
    await adding
    expect((await kept.find(bytes('a')))?.siblings.map(({ dot }) => dot.counter)).toEqual([1, 2, 3])
  })

  test('with a bound of 0 keep nothing', async () => {
    const storage = await opened(memoryStorage())
    const before = new CachedCopies(storage, virtualClock(), 5000)
    before.keep(bytes('a'), written(1))
    await before.written()
    const kept = new CachedCopies(storage, virtualClock(), 0)
    await kept.load()
    kept.keep(bytes('b'), written(2))
    await kept.written()
    expect(storage.status().bytes).toBe(0)
  })
})

test.each([
  ['is evicted', 4000],
  ['is too large', 1500]
])('a list is no longer marked as read when one of its items %s', async (_what, bytesMax) => {
  const kept = new CachedCopies(await opened(memoryStorage()), virtualClock(), bytesMax)
  await kept.load()
  const list = bytes('list')
  kept.keep(itemKey(list, bytes('a')), written(1))
  kept.keep(spanMarkKey({ list }), emptyRecord)
  expect(kept.has(spanMarkKey({ list }))).toBe(true)
  kept.keep(itemKey(list, bytes('b')), written(2))
  expect(kept.has(spanMarkKey({ list }))).toBe(false)
})

describe('a list with a cursor', () => {
  const list = bytes('list')
  const items = five.slice(0, 3).map(item => itemKey(list, bytes(item)))

  async function keeping(
    bytesMax: number
  ): Promise<{ readonly storage: Storage; readonly kept: CachedCopies }> {
    const storage = await opened(memoryStorage())
    const kept = new CachedCopies(storage, virtualClock(), bytesMax)
    await kept.load()
    for (const [index, key] of items.entries()) kept.keep(key, written(index + 1))
    kept.markComplete(list, spanOf({ list }))
    kept.keepCursor(list, bytes('cursor'))
    await kept.written()
    return { storage, kept }
  }

  test('is evicted whole with its cursor, and not while its reader uses it', async () => {
    const { storage, kept } = await keeping(12_000)
    for (const key of five) {
      kept.markComplete(list, spanOf({ list }))
      kept.keep(bytes(key), written(9))
    }
    expect([kept.items(list).size, kept.cursor(list)]).toEqual([3, bytes('cursor')])
    for (const key of ['f', 'g']) kept.keep(bytes(key), written(9))
    await kept.written()
    expect([kept.items(list).size, kept.cursor(list), kept.spans(list)]).toEqual([0, undefined, []])
    expect(await storage.read([cursorKey(list), ...items.map(keptKey)])).toEqual([
      undefined,
      undefined,
      undefined,
      undefined
    ])
  })

  test('keeps the cursor over a restart, unless an earlier release has removed the marks', async () => {
    const { storage } = await keeping(1_000_000)
    const cursorAtStart = async (): Promise<Uint8Array | undefined> => {
      const kept = new CachedCopies(storage, virtualClock(), 1_000_000)
      await kept.load()
      await kept.written()
      return kept.cursor(list)
    }
    expect(await cursorAtStart()).toEqual(bytes('cursor'))
    const marks = [spanMarkKey({ list }), cursorMarkKey(list)]
    await storage.write(marks.map(mark => ({ type: 'delete', key: keptKey(mark) })))
    expect([await cursorAtStart(), await storage.read([cursorKey(list)])]).toEqual([
      undefined,
      [undefined]
    ])
  })

  test('gets a new cursor only with the last of the commits that a large page takes', async () => {
    const { storage, kept } = await keeping(10_000_000)
    const hasCursor: boolean[] = []
    const write = storage.write.bind(storage)
    storage.write = batch => (
      hasCursor.push(batch.some(({ key }) => equalBytes(key, cursorKey(list)))),
      write(batch)
    )
    for (let item = 0; item < 1500; item++) kept.keep(itemKey(list, bytes(`${item}`)), written(1))
    kept.keepCursor(list, bytes('later'))
    await kept.written()
    expect(hasCursor).toEqual([false, true])
  })
})

test('a list is not whole after a reload if the disk failed when its first item was lost', async () => {
  const disk = await opened(memoryStorage())
  let isFailing = false
  const storage: Storage = {
    open: () => disk.open(),
    close: () => disk.close(),
    read: keys => disk.read(keys),
    scan: range => disk.scan(range),
    status: () => disk.status(),
    write: batch => (isFailing ? Promise.reject(new Error('a failing disk')) : disk.write(batch))
  }
  const list = bytes('chat')
  const [first, second] = [itemKey(list, bytes('1')), itemKey(list, bytes('2'))]
  const kept = new CachedCopies(storage, virtualClock(), 1_000_000)
  await kept.load()
  kept.keep(first, written(1))
  kept.keep(second, written(2))
  kept.markComplete(list, spanOf({ list }))
  await kept.written()
  isFailing = true
  kept.forgetDamaged(first)
  await kept.written()
  isFailing = false
  kept.forgetDamaged(second)
  await kept.written()
  const reloaded = new CachedCopies(storage, virtualClock(), 1_000_000)
  await reloaded.load()
  expect(await reloaded.find(second)).toBeUndefined()
  expect(reloaded.isWhole(list)).toBe(false)
})
