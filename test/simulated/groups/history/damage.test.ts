/** An erasure reaches the records that a damaged record or manifest would have led to, or it fails. */
import { expect, test } from 'vitest'
import { prefixes, rowKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { isStoreError, moveEntry } from '../../../../src/entry/public.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { recordListOf } from '../../../../src/store/support/history-lists.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { family, milk } from './family.ts'
import { storedItems } from './stored-items.ts'

const bank = { ...milk, title: 'PIN 4711' }

async function keysIn(peer: Peer, list: string): Promise<Uint8Array[]> {
  const { entries } = await peer.range(list)
  return entries.map(({ itemText = '' }) => keyBytes([list, itemText]))
}

async function cutShort(peer: Peer, key: Uint8Array): Promise<void> {
  const { context, values } = await peer.get(key)
  await peer.put(key, context, values[0]?.slice(0, -1) ?? '')
}

test.for(['emptyBin', 'erase'])('%s erases all that it can find behind damage', async call => {
  const { world, ada, run, offline, pass } = await family()
  const { peer, items } = await offline(ada)
  await run(items.in('attic').put('bank', bank))
  await pass(10)
  await run(moveEntry(items.in('attic'), 'bank', { to: items }))
  await pass(10)
  await run(items.delete('bank'))
  const keysOf = (order: 'time' | 'entry' | 'bin') =>
    run(keysIn(peer, recordListOf('items', order)))
  const [manifests, records] = [await keysOf('time'), await keysOf('entry')]
  const keys = [...manifests, ...records, ...(await keysOf('bin'))]
  // This entry is absent and has a delete, but it lives on in the attic.
  await run(items.put('tea', milk))
  await run(items.delete('tea'))
  await run(items.put('tea', milk))
  await run(moveEntry(items, 'tea', { to: items.in('attic') }))
  await world.closeAll(1000)
  const { storage } = world.cluster.peer(ada.host)
  const disk = storage.snapshot()
  const outcomeOf = async (key: Uint8Array, isRowLost = false): Promise<string> => {
    ada.crash()
    storage.restore(disk)
    if (isRowLost) storage.flip(rowKey(key))
    const { peer, past } = await offline(ada)
    await pass(10_000)
    if (!isRowLost) await run(cutShort(peer, key))
    const outcome = await run(call === 'erase' ? past.erase('bank') : past.emptyBin()).then(
      () => 'resolved',
      (error: unknown) => (isStoreError(error) ? error.code : String(error))
    )
    expect(await run(past.lines({ entry: 'bank' }))).toEqual([])
    expect(await run(past.lines({ entry: 'tea' }))).toHaveLength(4)
    const hasPin = storage
      .rows(prefixes.row)
      .some(row => !storage.isDamaged(row.key) && Buffer.from(row.value).includes('PIN'))
    return hasPin ? `${outcome}, with the PIN left` : outcome
  }
  const outcomes: string[] = []
  for (const key of keys) outcomes.push(await outcomeOf(key))
  // Only the record of the move leads to the attic.
  expect(outcomes).toEqual([
    'resolved',
    'resolved',
    'ERR_RECORD_CORRUPT, with the PIN left',
    'ERR_RECORD_CORRUPT',
    'resolved'
  ])
  for (const key of [...manifests, ...records.slice(1)])
    expect(await outcomeOf(key, true)).toBe('resolved')
})

async function binWithoutReadableRecord() {
  const { ada, run, offline } = await family()
  const { peer, items, past } = await offline(ada)
  const keysOf = (order: 'time' | 'entry') => run(keysIn(peer, recordListOf('items', order)))
  await run(items.put('bank', bank))
  await run(items.delete('bank'))
  const [manifests, records] = [await keysOf('time'), await keysOf('entry')]
  await run(items.put('tea', milk))
  // The record of this living entry is unreadable too, and is no business of the bin.
  for (const key of await keysOf('entry')) await run(cutShort(peer, key))
  return { run, peer, past, manifests, records, keysOf }
}

test('emptying the bin erases a deleted entry that has no readable record, and says so', async () => {
  const { run, past, records, keysOf } = await binWithoutReadableRecord()
  await expect(run(past.emptyBin())).rejects.toMatchObject({ code: 'ERR_RECORD_CORRUPT' })
  const left = await keysOf('entry')
  expect(left).toHaveLength(1)
  expect(records).not.toContainEqual(left[0])
  await run(past.emptyBin())
})

test('emptying the bin fails if nothing tells whether unreadable records are of the bin', async () => {
  const { run, peer, past, manifests, keysOf } = await binWithoutReadableRecord()
  for (const key of manifests) await run(cutShort(peer, key))
  await expect(run(past.emptyBin())).rejects.toMatchObject({
    code: 'ERR_RECORD_CORRUPT',
    message: expect.stringContaining('They were left') as unknown
  })
  expect(await keysOf('entry')).toHaveLength(3)
})

test('emptying the bin finds a delete of 0.10.0 whose copy in the bin is damaged', async () => {
  const { ada, run, offline } = await family()
  const { peer, past, signing } = await offline(ada)
  const signer = (await run(signing.signer())) ?? expect.unreachable()
  const at = Math.floor(ada.clock.wallMs())
  const change = {
    entry: 'milk',
    type: 'deleted',
    at,
    version: 1,
    fields: [],
    before: bank
  } as const
  const place = { origin: signing.origin, list: 'items' }
  for (const [list, item, value] of await storedItems(1, change, place, signer))
    await run(peer.put([list, item], undefined, list.includes('bin') ? value.slice(1) : value))
  expect([await run(past.bin()), await run(past.lines())]).toMatchObject([[], [{ entry: 'milk' }]])
  await run(past.emptyBin())
  expect(await run(past.lines())).toEqual([])
})
