/** The history of the calls that write many entries: a batch, and `clear`. */
import { describe, expect, test } from 'vitest'
import { encrypted, moveEntry, text } from '../../../../src/entry/public.ts'
import { family, item, milk } from './family.ts'

const tea = { ...milk, title: 'Tea', amount: 2 }

test('each write of a batch leaves a record, and a friend restores its delete', async () => {
  const { ada, ben, run, online, leave, told, warnings } = await family()
  const { peer, items, plain, past } = await online(ada)
  await run(plain.put('milk', milk))
  await run(plain.put('tea', tea))
  await run(
    peer.batch(batch => {
      batch.delete(items, 'milk')
      batch.update(items, 'tea', old => old && { ...old, isDone: true })
      batch.update(items, 'absent', old => old)
      batch.put(items, 'jam', { ...milk, title: 'Jam' })
      batch.update(items, 'jam', old => old && { ...old, amount: 1 })
      batch.put(plain, 'unrecorded', milk)
    })
  )
  // The records are stored when the batch resolves.
  const own = await run(past.lines())
  await leave(ada)

  const his = await online(ben)
  expect(await run(his.past.lines())).toEqual(own)
  expect(told(own)).toEqual(['Ada deleted milk', 'Ada added jam', 'Ada edited tea'])
  for (const id of ['tea', 'jam'])
    expect(await run(his.past.unconfirmed(id))).not.toContain('isDone')
  const [line = expect.unreachable()] = await run(his.past.bin())
  await run(his.past.restore(line))
  expect((await run(his.items.get('milk'))).value).toEqual(milk)
  expect(warnings).toEqual([])
})

test("a friend's live bin shows a delete that arrives after its record", async () => {
  const { ada, ben, run, online, until, pass } = await family()
  const [own, his] = [await online(ada), await online(ben)]
  const [bin, lines] = [his.past.liveBin(), his.past.live()]
  for (const each of [bin, lines]) each.subscribe(() => undefined)
  // After these writes, Ben has the record of a delete and also its entry.
  await run(own.plain.put('milk', milk))
  await run(own.peer.batch(batch => batch.delete(own.items, 'milk')))
  await run(own.plain.put('milk', milk))
  await until(() => lines.snapshot().lines.length === 1)
  await pass(10_000)
  expect(bin.snapshot()).toMatchObject({ isKnown: true, lines: [] })
  await run(own.plain.delete('milk'))
  await pass(10_000)
  expect(bin.snapshot().lines).toMatchObject([{ entry: 'milk', type: 'deleted' }])
})

test('a batch that fails leaves no record', async () => {
  const { ada, run, online } = await family()
  const { peer, items, plain, past } = await online(ada)
  await run(plain.put('milk', milk))
  const failing = [
    peer.batch(batch => {
      batch.delete(items, 'milk')
      throw new RangeError('in the function of the batch')
    }),
    peer.batch(batch => {
      batch.delete(items, 'milk')
      batch.put(items, 'jam', milk)
      batch.update(items, 'tea', () => {
        throw new RangeError('in the function of an update')
      })
    })
  ]
  expect(await run(Promise.allSettled(failing))).toMatchObject(
    failing.map(() => ({ status: 'rejected' }))
  )
  expect(await run(items.keys())).toEqual(['milk'])
  expect(await run(past.lines())).toEqual([])
})

test("the undo of a batch's delete keeps a friend's offline edit, as it does without a history", async () => {
  const { ada, ben, run, online, offline, leave, gather } = await family()
  await run((await online(ada)).items.put('milk', milk))
  await leave(ada)
  await leave(ben)
  const his = await offline(ben)
  await run(his.items.update('milk', old => old && { ...old, title: 'Cream', amount: 10 }))
  const { peer, items } = await offline(ada)
  await run(peer.batch(batch => batch.delete(items, 'milk')))
  await run(peer.batch(batch => batch.put(items, 'milk', milk)))
  await gather(ada, ben)
  const { value } = await run((await online(ada)).items.get('milk'))
  expect(value).toMatchObject({ title: 'Cream', amount: 10 })
})

test('a move has a line at both places, and is not in the bin', async () => {
  const { ada, run, online } = await family()
  const { items, plain, past } = await online(ada)
  const bought = items.in('bought')
  await run(plain.put('milk', milk))
  await run(moveEntry(items, 'milk', { to: bought, newId: 'cream' }))
  const lines = await run(past.lines())
  const to = { list: bought.list, id: 'cream' }
  expect(lines).toMatchObject([{ type: 'moved', entry: 'milk', to, before: milk }])
  expect(await run(bought.history.lines())).toMatchObject([
    { type: 'moved', entry: 'cream', from: { list: 'items', id: 'milk' }, after: milk }
  ])
  expect(await run(bought.history.unconfirmed('cream'))).toEqual([])
  expect(await run(past.bin())).toEqual([])
  await expect(run(past.restore(lines[0] as never))).rejects.toThrow(/moveEntry/)
})

describe('clear', () => {
  test('puts each entry into the bin of its list, offline and encrypted too', async () => {
    const { ada, run, offline, leave, keep, told, warnings } = await family()
    await leave(ada)
    const { peer } = await offline(ada)
    const plain = peer.collection('gifts', {
      of: encrypted(item, [{ id: '1', key: Uint8Array.from({ length: 32 }, (_, at) => at) }])
    })
    const gifts = keep(plain)
    for (const list of [plain, plain.in('a:b'), plain.in('other')])
      await run(list.put('milk', milk))
    await run(plain.put('tea', tea))

    expect(await run(gifts.clear({ groups: ['a:b', 'a:b'] }))).toMatchObject({ deleted: 3 })
    const bin = await run(gifts.history.bin())
    expect(told(bin)).toEqual(['Ada deleted tea', 'Ada deleted milk'])
    expect(told(await run(gifts.in('a:b').history.lines()))).toEqual(['Ada deleted milk'])
    expect(await run(gifts.in('other').history.lines())).toEqual([])
    for (const line of bin) await run(gifts.history.restore(line))
    expect((await run(gifts.entries())).entries.map(({ value }) => value)).toEqual([milk, tea])
    expect(warnings).toEqual([])
  })

  test('spares a write that is called after it', async () => {
    const { ada, run, online, told } = await family()
    const { items, plain, past } = await online(ada)
    await run(plain.put('milk', milk))
    await run(Promise.all([items.clear(), items.put('tea', tea)]))
    expect(await run(items.keys())).toEqual(['tea'])
    expect(told(await run(past.lines()))).toEqual(['Ada added tea', 'Ada deleted milk'])
  })

  test('leaves no record if it is refused', async () => {
    const { ada, run, online } = await family()
    const { items, plain, past } = await online(ada)
    await run(plain.put('milk', milk))
    await expect(run(items.clear({ w: 0 }))).rejects.toThrow(/w must/)
    const signal = AbortSignal.abort()
    await expect(run(items.clear({ signal }))).rejects.toMatchObject({ code: 'ERR_ABORTED' })
    expect(await run(items.keys())).toEqual(['milk'])
    expect(await run(past.lines())).toEqual([])
  })
})

test('a batch and a clear of several pages of entries lose no record', async () => {
  const { ada, run, online, keep, warnings } = await family()
  const { peer } = await online(ada)
  const notes = keep(peer.collection('notes', { of: text() }))
  const ids = Array.from({ length: 150 }, (_, index) => `note ${index}`)
  await run(peer.batch(batch => ids.forEach(id => batch.put(notes, id, id))))
  await run(notes.clear())
  const bin = await run(notes.history.bin({ limit: 1000 }))
  expect(bin.map(({ before }) => before).toSorted()).toEqual(ids.toSorted())
  expect(await run(notes.history.lines({ limit: 1000 }))).toHaveLength(2 * ids.length)
  expect(warnings).toEqual([])
})

describe('no entry goes without a record', () => {
  const ids = Array.from({ length: 80 }, (_, index) => `note ${index}`)

  async function withNotes() {
    const all = await family()
    const { peer } = await all.online(all.ada)
    const plain = peer.collection('notes', { of: text() })
    await all.run(peer.batch(batch => ids.forEach(id => batch.put(plain, id, id))))
    /** The texts that Ada's next visit finds in the list or in the bin. */
    const found = async () => {
      const again = await all.online(all.ada)
      const notes = all.keep(again.peer.collection('notes', { of: text() }))
      const { entries } = await all.run(notes.entries())
      const bin = await all.run(notes.history.bin({ limit: 1000 }))
      return [...entries.map(({ value }) => value), ...bin.map(({ before }) => before)].toSorted()
    }
    return { ...all, peer, notes: all.keep(plain), found }
  }

  test.each(['batch', 'clear'])('if the page crashes during a %s', async call => {
    const { ada, peer, notes, until, found } = await withNotes()
    const shown = notes.live()
    shown.subscribe(() => undefined)
    await until(() => shown.snapshot().entries.length === ids.length)
    const deleting =
      call === 'clear'
        ? notes.clear()
        : peer.batch(batch => ids.forEach(id => batch.delete(notes, id)))
    deleting.catch(() => undefined)
    await until(() => shown.snapshot().entries.length < ids.length)
    await until(() => notes.sync().snapshot() !== 'saving')
    ada.crash()
    expect(await found()).toEqual(ids.toSorted())
  })

  test('if the peer stops during a batch, which warns once', async () => {
    const { ada, run, peer, notes, found, warnings } = await withNotes()
    const deleting = peer.batch(batch => ids.forEach(id => batch.delete(notes, id)))
    await run(Promise.allSettled([deleting, peer.stop()]))
    ada.crash()
    expect(await found()).toEqual(ids.toSorted())
    expect(warnings.length).toBeLessThan(2)
  })

  test('if it is written while a clear begins', async () => {
    const { run, notes, found } = await withNotes()
    await run(Promise.all([notes.put('note 0', 'edited'), notes.put('new', 'new'), notes.clear()]))
    expect(await found()).toEqual(['edited', 'new', ...ids.slice(1)].toSorted())
  })
})
