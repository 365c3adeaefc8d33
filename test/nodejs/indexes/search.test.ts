/** Word search, conflicts and needed files on real peers. */
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import {
  conflictsOf,
  indexOf,
  neededFilesOf,
  searchOf,
  sortKeyOf
} from '../../../src/entry/indexes.ts'
import {
  authored,
  counter,
  encrypted,
  json,
  lastWriteWins,
  map,
  multiValue,
  number,
  record,
  register,
  text,
  type Collection,
  type Peer
} from '../../../src/entry/nodejs.ts'
import type { FileReference } from '../../../src/files/reference.ts'
import { withReadLog } from '../../../src/store/support/read-log.ts'
import { errorOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { eventually } from '../../setup/until.ts'

const idsOf = ({ entries }: { entries: readonly { id: string }[] }) => entries.map(({ id }) => id)
const keyOf = (id: string) => [{ id, key: new Uint8Array(32).fill(id.length) }]

test('a search equals a scan, after any puts and deletes', async () => {
  const peer = await startPeer()
  const word = fc.string({ unit: fc.constantFrom('a', 'Á', 'b'), minLength: 1, maxLength: 3 })
  const run = fc.string({ unit: fc.constantFrom('牛', '奶'), minLength: 1, maxLength: 8 })
  const words = (maxLength: number) =>
    fc.array(fc.oneof(word, run), { minLength: 1, maxLength }).map(all => all.join(' '))
  const value = fc.record({ at: fc.nat(5), note: words(5) })
  const edit = fc.tuple(fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'), fc.option(value))
  const plain = (note: string) => note.replaceAll('Á', 'a').split(' ')
  const has = (note: string, typed: string) =>
    plain(typed).every(wanted =>
      plain(note).some(each =>
        /[ab]/.test(each) ? each.startsWith(wanted) : each.includes(wanted)
      )
    )
  const log = peer.collection('log', { of: record({ at: number(), note: text() }) })
  const notes = searchOf(log, ({ note }) => note)
  const byTime = searchOf(log, ({ note }) => [note, undefined], { orderBy: ({ at }) => at })
  await fc.assert(
    fc.property(fc.array(edit, { maxLength: 4 }), words(2), async (edits, typed) => {
      for (const [id, entry] of edits) await (entry ? log.put(id, entry) : log.delete(id))
      const entries = (await log.entries()).entries.filter(each => has(each.value.note, typed))
      expect(idsOf(await notes.entries(typed)).toSorted()).toEqual(idsOf({ entries }))
      expect([await notes.count(typed), await byTime.count(typed)]).toEqual([
        entries.length,
        entries.length
      ])
      const newest = entries.toSorted((a, b) => a.value.at - b.value.at).toReversed()
      const page = await byTime.entries(typed, { reverse: true, limit: 2 })
      expect(idsOf(page)).toEqual(idsOf({ entries: newest.slice(0, 2) }))
      expect(page.hasMore).toBe(entries.length > 2)
    }),
    { numRuns: 150 }
  )
})

test('a live search follows edits, and no words find nothing', async () => {
  const log = (await startPeer()).collection('log', { of: text() })
  const notes = searchOf(log, note => note)
  const [found, counted] = [notes.live('fev', { limit: 1 }), notes.liveCount('fev')]
  for (const each of [found, counted]) onTestFinished(each.subscribe(() => {}))
  const shown = () => [idsOf(found.snapshot()), counted.snapshot().count]
  await log.put('a', 'Fever')
  await log.put('b', 'feverish')
  await eventually(() => expect(shown()).toEqual([['a'], 2]))
  await log.put('a', 'Well')
  await eventually(() => expect(shown()).toEqual([['b'], 1]))
  expect(await notes.entries(' ')).toMatchObject({ entries: [], isWhole: true })
})

test('a pasted page is searched for, although a query has a bound', async () => {
  const log = (await startPeer()).collection('log', { of: text() })
  const page = Array.from({ length: 1000 }, (_, at) => `word${at}`).join(' ')
  await log.put('a', page)
  await log.put('b', 'word1')
  expect(idsOf(await searchOf(log, note => note).entries(page))).toEqual(['a'])
})

test('a number does not go on in the next text of its entry', async () => {
  const log = (await startPeer()).collection('log', { of: record({ a: text(), b: text() }) })
  await log.put('apart', { a: 'room 1', b: '250 guests' })
  await log.put('whole', { a: 'rent', b: '1 250' })
  expect(idsOf(await searchOf(log, ({ a, b }) => [a, b]).entries('1250'))).toEqual(['whole'])
})

test('an index sorts by the sort keys of names, and by a number that was -0', async () => {
  const of = record({ name: text(), owes: number(), paid: multiValue(number()), n: counter() })
  const people = (await startPeer()).collection('people', { of })
  for (const name of ['Ben', 'Zoe', 'anna', 'Ärztehaus'])
    await people.put(name, { name, owes: Math.round(-0.25), paid: { value: -0 }, n: -0 })
  await people.update('Ben', ben => ben && { ...ben, owes: 5 })
  await people.update('Ben', ben => ben && { ...ben, owes: ben.owes * -0 })
  const index = indexOf(people, { name: 'name', keys: each => [[each.owes, sortKeyOf(each.name)]] })
  const { entries } = await index.entries()
  expect(idsOf({ entries })).toEqual(['anna', 'Ärztehaus', 'Ben', 'Zoe'])
  for (const { value } of entries)
    expect(value).toMatchObject({ owes: 0, paid: { value: 0 }, n: 0 })
})

test('wrong arguments get an error, and an entry without a text is reported', async () => {
  const log = (await startPeer()).collection('log', { of: register<string | number>('') })
  await log.put('a', 7)
  expect((await errorOf(() => searchOf(log, 'note' as never))).code).toBe('ERR_OPTIONS')
  const notes = searchOf(log, note => note as string)
  expect((await errorOf(() => notes.count(undefined as never))).code).toBe('ERR_OPTIONS')
  expect((await notes.entries('7')).unreadable).toMatchObject([{ id: 'a' }])
})

test('a search refuses the options that it would not follow', async () => {
  const log = (await startPeer()).collection('log', { of: text() })
  for (const options of [{ reverse: true }, { limit: 1 }, { orderby: String }, null])
    expect((await errorOf(() => searchOf(log, note => note, options as never))).code).toBe(
      'ERR_OPTIONS'
    )
  const notes = searchOf(log, note => note)
  for (const query of [{ prefix: ['a'] }, { and: [{ prefix: ['a'] }] }, { from: ['a'] }, 20])
    for (const call of ['entries', 'count', 'live'] as const)
      expect((await errorOf(() => notes[call]('a', query as never))).code).toBe('ERR_OPTIONS')
})

test('the error for a wrong range ends with one full stop', async () => {
  const log = (await startPeer()).collection('log', { of: text() })
  const index = indexOf(log, { keys: note => [[note]] })
  const { message } = await errorOf(() => index.entries({ prefix: 'a' as never }))
  expect(message).toMatch(/got a string\.$/)
})

/** Writes the values on two devices that are apart, and merges the second into the first. */
async function writtenApart<Value>(
  open: (peer: Peer) => Collection<Value>,
  write: (collection: Collection<Value>, id: string, value: Value) => Promise<unknown>,
  pairs: Readonly<Record<string, readonly [Value, Value]>>
): Promise<Collection<Value>> {
  const [ada, ben] = [await startPeer(), await startPeer()]
  for (const [id, [hers, his]] of Object.entries(pairs)) {
    await write(open(ada), id, hers)
    await write(open(ben), id, his)
  }
  await ada.import(ben.export())
  return open(ada)
}

test('a plain or multiValue field at any depth is a conflict, and fields that merge are none', async () => {
  const of = authored(
    record({
      ml: multiValue(number()),
      doses: map(multiValue(number())),
      note: text(),
      likes: counter(),
      at: lastWriteWins(number()),
      other: register<object>({})
    })
  )
  const base = { ml: { value: 1 }, doses: {}, note: '', likes: 0, at: 0, other: {} }
  const lookalike = { value: 1, conflicts: [{ value: 1 }, { value: 2 }] }
  const log = await writtenApart(
    peer => peer.collection('log', { of }),
    (collection, id, value) => collection.put(id, value),
    {
      field: [base, { ...base, ml: { value: 2 } }],
      inMap: [
        { ...base, doses: { noon: { value: 1 } } },
        { ...base, doses: { noon: { value: 2 } } }
      ],
      merges: [
        { ...base, note: 'a', likes: 1, at: 1 },
        { ...base, note: 'a', likes: 2, at: 2, other: lookalike }
      ],
      plain: [
        { ...base, note: 'a' },
        { ...base, note: 'b' }
      ]
    }
  )
  const conflicts = conflictsOf(log)
  await conflicts.current()
  expect(idsOf(await conflicts.entries())).toEqual(['field', 'inMap', 'plain'])
  await log.update('field', entry => entry && { ...entry, ml: { value: 2 } })
  expect(await conflicts.count()).toBe(2)
})

test('the conflicts follow a new type of a field, with no version', async () => {
  const storage = await temporaryFolder()
  const plain = (peer: Peer) => peer.collection('log', { of: record({ note: text() }) })
  const [ada, ben] = [await startPeer({ storage }), await startPeer()]
  await plain(ada).put('a', { note: 'Rome' })
  await plain(ben).put('a', { note: 'Paris' })
  await ada.import(ben.export())
  const exempt = ada.collection('log', { of: record({ note: lastWriteWins(text()) }) })
  await conflictsOf(exempt).current()
  expect(await conflictsOf(exempt).count()).toBe(0)
  await ada.stop()
  expect(await conflictsOf(plain(await startPeer({ storage }))).count()).toBe(1)
})

test("a codec's values are a conflict if they differ, also when they are encrypted", async () => {
  const codec = encrypted(json<object>(), keyOf('key'))
  const log = await writtenApart<object>(
    peer => peer.collection('log', { codec, merge: 'last-write-wins' }),
    async (collection, id, value) => collection.put(id, (await collection.get(id)).context, value),
    {
      differs: [{ ml: [1] }, { ml: [2] }],
      equal: [
        { at: 1, ml: [1] },
        { ml: [1], at: 1 }
      ]
    }
  )
  const conflicts = conflictsOf(log)
  await conflicts.current()
  expect((await log.get('equal')).values).toHaveLength(2)
  expect(idsOf(await conflicts.entries())).toEqual(['differs'])
})

test('the needed files note their list, and each entry that may hide a file', async () => {
  const peer = await startPeer()
  const photo = { path: 'group/1/a', size: 1, type: 'image/png', hash: 'a' }
  const photosWith = (key: string) =>
    peer.collection('photos', { of: encrypted(register<FileReference | null>(null), keyOf(key)) })
  const ask = async () => {
    const { result, log } = await withReadLog(peer, () =>
      neededFilesOf(photosWith('old'), file => [file, undefined])
    )
    const lists = new Set(log.lists.map(list => new TextDecoder().decode(list)))
    return [result, [...lists], log.hasUnreadable]
  }
  for (const [id, file] of Object.entries({ a: photo, b: photo, c: null }))
    await photosWith('old').put(id, file)
  expect(await ask()).toEqual([[photo], ['photos'], false])
  await photosWith('newer').put('d', photo)
  await ask()
  // This answer decrypts nothing, because the index has seen the entry before.
  expect(await ask()).toEqual([[photo], ['photos'], true])
})
