/** What the members of a group do with a history. `forgery.test.ts` has the modified pages. */
import { expect, test } from 'vitest'
import {
  counter,
  json,
  map,
  moveEntry,
  number,
  record,
  register,
  text,
  type DataType
} from '../../../../src/entry/public.ts'
import type { SignedLine } from '../../../../src/groups/api/history.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import { family, item, milk } from './family.ts'

const dayMs = 86_400_000

test('a friend lists who changed what, for an entry and for the list, also after a new link', async () => {
  const { ada, ben, cy, run, online, leave, told, remove, warnings } = await family()
  const first = await online(ada)
  await run(first.items.put('milk', milk))
  await run(first.items.put('tea', { ...milk, title: 'Tea' }))
  await run(first.items.in('a:b').in('c\\').put('milk', milk))
  await leave(ada)
  const { items } = await online(cy)
  await run(items.update('milk', old => old && { ...old, isDone: true }))
  await run(items.update('milk', old => old))
  await run(items.put('milk', { ...milk, isDone: true, title: 'Cream' }))
  await run(items.delete('tea'))
  await leave(cy)
  await online(ada)
  await remove(cy)
  await leave(ada)
  await leave(ben)
  const { past, items: own } = await online(ben)
  const all = [
    'Cy deleted tea',
    'Cy edited milk',
    'Cy edited milk',
    'Ada added tea',
    'Ada added milk'
  ]
  expect(told(await run(past.lines()))).toEqual(all)
  expect(told(await run(past.lines({ limit: 2 })))).toEqual(all.slice(0, 2))
  expect(await run(past.lines({ entry: 'milk' }))).toMatchObject([
    { fields: ['title'], before: { title: 'Milk' }, after: { title: 'Cream' } },
    { fields: ['isDone'], before: { isDone: false }, after: { isDone: true } },
    { before: undefined, after: milk }
  ])
  expect(told(await run(own.in('a:b').in('c\\').history.lines()))).toEqual(['Ada added milk'])
  expect(await run(past.bin())).toMatchObject([{ entry: 'tea', before: { title: 'Tea' } }])
  expect(await run(past.unconfirmed('milk'))).toEqual([])
  expect(warnings).toEqual([])
})

test('the live lines, bin and unconfirmed fields follow the edits of a friend', async () => {
  const { ada, ben, run, online, until, told } = await family()
  const [own, { past }] = [await online(ada), await online(ben)]
  const [lines, bin, fields] = [past.live(), past.liveBin(), past.liveUnconfirmed('milk')]
  for (const each of [lines, bin, fields]) each.subscribe(() => undefined)
  await run(own.items.put('milk', milk))
  await run(own.items.delete('milk'))
  expect(await until(() => bin.snapshot().lines.length === 1)).toBe(true)
  await run(own.plain.put('milk', { ...milk, title: 'Beer' }))
  expect(await until(() => bin.snapshot().lines.length === 0)).toBe(true)
  expect(await until(() => fields.snapshot().fields.includes('title'))).toBe(true)
  expect(await until(() => lines.snapshot().lines.length === 2)).toBe(true)
  expect(told(lines.snapshot().lines)).toEqual(['Ada deleted milk', 'Ada added milk'])
})

test.each(['deleted', 'edited'])(
  'two offline restores count once, for an entry that was %s',
  async type => {
    const { ada, ben, run, online, offline, leave, gather } = await family()
    const { items } = await online(ada)
    const whole = { ...milk, photos: { front: 'a photo' } }
    await run(items.put('milk', whole))
    if (type === 'deleted') await run(items.delete('milk'))
    else await run(items.update('milk', old => old && { ...old, amount: 0, photos: {} }))
    await leave(ada)
    await leave(ben)
    for (const device of [ada, ben]) {
      const { past } = await offline(device)
      const [line] = await run(past.lines())
      expect(await run(past.restore(line as SignedLine<typeof milk>))).toBe(true)
      expect(await run(past.restore(line as SignedLine<typeof milk>))).toBe(false)
    }
    await gather(ada, ben)
    const last = await online(ada)
    expect((await run(last.items.get('milk'))).value).toEqual(whole)
    expect(await run(last.past.lines())).toHaveLength(4)
    expect(await run(last.past.bin())).toEqual([])
    expect(await run(last.past.unconfirmed('milk'))).toEqual([])
    await run(last.items.update('milk', old => old && { ...old, amount: old.amount + 1 }))
    expect((await run(last.items.get('milk'))).value?.amount).toBe(10)
  }
)

test('a line is restored again later, and leaves the other fields as they are', async () => {
  const { ada, run, online } = await family()
  const { items, past } = await online(ada)
  await run(items.put('milk', milk))
  await run(items.update('milk', old => old && { ...old, amount: 2 }))
  const [edit, added] = (await run(past.lines())) as [
    SignedLine<typeof milk>,
    SignedLine<typeof milk>
  ]
  for (const amount of [2, 5, 2]) {
    await run(items.update('milk', old => old && { ...old, amount, title: 'Cream' }))
    await run(past.restore(edit))
    expect((await run(items.get('milk'))).value).toEqual({ ...milk, title: 'Cream' })
  }
  await run(past.restore(added))
  expect(await run(past.bin())).toHaveLength(1)
  await expect(run(past.restore(edit))).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
})

test('a line of another list, or one that was erased or has expired, restores nothing', async () => {
  const { ada, run, online, pass } = await family({ keepMs: 60_000 })
  const { items, past } = await online(ada)
  const other = items.in('other')
  const linesOf = async (id: string) => {
    await run(items.put(id, { ...milk, title: 'PIN 1234' }))
    await run(items.put(id, { ...milk, isDone: true }))
    const lines = await run(past.lines({ entry: id }))
    expect(lines.map(({ type }) => type)).toEqual(['edited', 'added'])
    return lines
  }
  const expectRefused = async (list: typeof items, lines: readonly SignedLine<typeof milk>[]) => {
    for (const line of lines) {
      const before = (await run(list.get(line.entry))).value
      await expect(run(list.history.restore(line))).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
      expect((await run(list.get(line.entry))).value).toEqual(before)
    }
  }
  await run(other.put('a', milk))
  await expectRefused(other, await linesOf('a'))
  const erased = await linesOf('b')
  await run(past.erase('b'))
  await expectRefused(items, erased)
  const expired = await linesOf('c')
  await pass(120_000)
  await expectRefused(items, expired)
})

test('an edit of a text, a map or an object in one piece is confirmed and restored', async () => {
  const { ada, run, online, keep } = await family()
  const { peer } = await online(ada)
  const cases: readonly (readonly [DataType<unknown>, unknown, unknown])[] = [
    [text(), 'open', 'done'],
    [map(counter()), { soup: 1, tea: 2 }, { soup: 3, rice: 1 }],
    [register<object | null>(null), { a: 1, b: 2 }, { a: 1, c: 3 }]
  ]
  for (const [at, [of, before, after]] of cases.entries()) {
    const values = keep(peer.collection(`values ${at}`, { of }))
    for (const value of [before, after]) await run(values.put('x', value))
    expect(await run(values.history.unconfirmed('x'))).toEqual([])
    for (const line of await run(values.history.lines({ limit: 1 })))
      await run(values.history.restore(line))
    expect((await run(values.get('x'))).value).toEqual(before)
  }
})

test('an entry from the bin is upgraded, and keeps the fields that its restorer does not know', async () => {
  const { ada, run, online, keep } = await family()
  const { peer } = await online(ada)
  const old = keep(peer.collection('jars', { of: record({ weight: number() }) }))
  const current = keep(
    peer.collection('jars', {
      of: record({ weight: number(), label: text() }),
      version: 2,
      upgrade: jar => ({ ...jar, weight: jar.weight * 1000 })
    })
  )
  await run(old.put('a', { weight: 1 }))
  await run(old.update('a', () => ({ weight: 2 })))
  await run(current.put('b', { weight: 5, label: 'Jam' }))
  for (const id of ['a', 'b']) await run(old.delete(id))
  const [b, a] = await run(current.history.bin())
  expect(a?.before).toEqual({ weight: 2000, label: '' })
  expect((await run(current.history.lines({ entry: 'a' })))[1]?.lacksValues).toBe(true)
  await run(current.history.restore(a as SignedLine<never>))
  await run(old.history.restore(b as SignedLine<never>))
  expect((await run(current.entries())).entries.map(({ value }) => value)).toEqual([
    { weight: 2000, label: '' },
    { weight: 5, label: 'Jam' }
  ])
})

test('fields are confirmed singly after a merge, and after an edit without a history', async () => {
  const { ada, ben, run, online, offline, leave, gather } = await family()
  await run((await online(ada)).items.put('milk', milk))
  await leave(ada)
  await leave(ben)
  const one = await offline(ada)
  await run(one.items.update('milk', old => old && { ...old, title: 'Cream', amount: 10 }))
  const other = await offline(ben)
  await run(other.items.update('milk', old => old && { ...old, isDone: true, amount: 10 }))
  await gather(ada, ben)
  const { plain, past } = await online(ada)
  expect(await run(past.unconfirmed('milk'))).toEqual(['amount'])
  await run(plain.update('milk', old => old && { ...old, title: 'Milk' }))
  expect(await run(past.unconfirmed('milk'))).toEqual(['title', 'amount'])
})

test('typing shows at once, is never unconfirmed, and makes one record when it pauses', async () => {
  const { ada, run, online, until, pass } = await family()
  const { items, past } = await online(ada)
  await run(items.put('milk', milk))
  const [entry, lines] = [items.liveEntry('milk'), past.live()]
  const unconfirmed: string[] = []
  past.liveUnconfirmed('milk').subscribe(({ fields }) => unconfirmed.push(...fields))
  for (const each of [entry, lines]) each.subscribe(() => undefined)
  await until(() => entry.snapshot().isKnown && lines.snapshot().isKnown)
  const typed = Array.from(' for the cat', letter => {
    const title = `${entry.snapshot().value?.title}${letter}`
    const typing = items.update('milk', old => old && { ...old, title })
    expect(entry.snapshot().value?.title).toBe(title)
    return typing
  })
  await run(Promise.all(typed))
  await pass(10_000)
  expect(lines.snapshot().lines).toMatchObject([
    { before: { title: 'Milk' }, after: { title: 'Milk for the cat' } },
    { type: 'added' }
  ])
  expect(unconfirmed).toEqual([])
})

test('a page that closes while she types leaves one line with all that she has typed', async () => {
  const { ada, run, online } = await family()
  const { items } = await online(ada)
  await run(items.put('milk', milk))
  for (const title of ['Mil', 'Mi', 'M'])
    await run(items.update('milk', () => ({ ...milk, title })))
  ada.crash()
  const { past } = await online(ada)
  expect(await run(past.unconfirmed('milk'))).toEqual([])
  expect(await run(past.lines())).toMatchObject([
    { before: { title: 'Milk' }, after: { title: 'M' } },
    { type: 'added' }
  ])
})

test('a call that has resolved has its record after a crash, and a failed call has none', async () => {
  const { ada, run, online, offline, told, until } = await family()
  const { items } = await offline(ada)
  await expect(run(items.put('tea', { ...milk, amount: 0.5 }))).rejects.toThrow(/integer/)
  await run(items.put('milk', milk))
  const entry = items.liveEntry('milk')
  entry.subscribe(() => undefined)
  await until(() => entry.snapshot().isKnown)
  await expect(run(items.delete('milk', { w: 0 }))).rejects.toThrow(/w must/)
  await run(items.delete('milk'))
  ada.crash()
  const { past } = await online(ada)
  expect(told(await run(past.lines()))).toEqual(['Ada deleted milk', 'Ada added milk'])
})

test("a removed person's records are not among her unsent edits", async () => {
  const { ada, cy, run, online, offline, gather, leave, remove } = await family()
  await run((await offline(cy)).items.put('milk', milk))
  await gather()
  await online(ada)
  await remove(cy)
  await leave(ada)
  await online(cy)
  const { edits } = await run(editCalls(cy.app.host).unsentEdits(cy.group.id))
  expect(edits.map(edit => edit.item)).toEqual(['milk'])
})

test('records are deleted after keepMs', async () => {
  const { world, ada, run, online, leave } = await family({ keepMs: dayMs })
  const { items } = await online(ada)
  await run(items.put('milk', milk))
  await run(items.delete('milk'))
  await leave(ada)
  await world.closeAll(dayMs + 60_000)
  const { peer, past } = await online(ada)
  expect([await run(past.lines()), await run(past.bin())]).toEqual([[], []])
  for (const order of ['entry', 'time', 'bin'])
    expect((await run(peer.range(`dynamesh.history.2.${order}.items`))).entries).toEqual([])
})

test('an entry of any size comes back, and a write succeeds without space for its id', async () => {
  const { ada, run, online, keep, warnings } = await family()
  const { peer, items, past } = await online(ada)
  const [id, huge] = ['x'.repeat(1000), { ...milk, title: 'ü"'.repeat(150_000) }]
  await run(items.put(id, huge))
  await run(items.delete(id))
  const lines = await run(past.lines({ entry: id }))
  expect(lines).toMatchObject([{ before: huge }, { after: huge }])
  await run(past.restore(lines[0] as never))
  expect((await run(items.get(id))).value).toEqual(huge)
  await run(past.erase(id))
  expect((await run(peer.range('dynamesh.history.2.part.items'))).entries).toEqual([])
  expect(warnings).toEqual([])
  const likes = keep(peer.collection('l'.repeat(1010), { of: counter() }))
  await run(likes.update('post', (count = 0) => count + 1))
  expect((await run(likes.get('post'))).value).toBe(1)
  expect(warnings).toEqual(['a record of the history cannot be written'])
})

test('keep refuses a codec and bad options, and records once if it is called twice', async () => {
  const { ada, run, online, keep } = await family()
  const { peer, items, past } = await online(ada)
  const coded = peer.collection('a', { codec: json(), merge: 'last-write-wins' })
  expect(() => keep(coded as never)).toThrow(/data type/)
  expect(() => keep(undefined as never)).toThrow(/data type/)
  expect(() => keep(peer.collection('b', { of: item }), { keepMs: 0 })).toThrow(/keepMs/)
  await expect(run(past.restore(undefined as never))).rejects.toThrow(/needs a line/)
  await run(keep(items).put('milk', milk))
  expect(await run(past.lines())).toHaveLength(1)
})

test('a put treats a value that the schema refuses as it does without a history', async () => {
  const { ada, run, online, keep } = await family()
  const { peer } = await online(ada)
  const validate = (value: unknown) =>
    (value as { kind: string }).kind === 'jar'
      ? { issues: [{ message: 'an unknown kind' }] }
      : { value: value as { kind: string } }
  const schema = { '~standard': { version: 1, vendor: 'test', validate } } as const
  const old = keep(peer.collection('things', { of: record({ kind: text() }), schema }))
  const of = record({ kind: text(), label: text() })
  const jar = { kind: 'jar', label: 'Jam' }
  const [same, newer] = [
    peer.collection('things', { of }),
    peer.collection('things', { of, version: 2 })
  ]
  await run(same.put('a', jar))
  await run(old.put('a', { kind: 'box' }))
  expect((await run(same.get('a'))).value).toEqual({ kind: 'box', label: 'Jam' })
  await run(newer.put('b', jar))
  await run(peer.put(['things', 'c'], null, 'no data type'))
  await expect(run(old.put('c', { kind: 'box' }))).rejects.toMatchObject({
    code: 'ERR_VALUE_MALFORMED'
  })
  await run(old.put('b', { kind: 'box' }))
  expect((await run(newer.get('b'))).value).toEqual({ kind: 'box', label: 'Jam' })
})

test('an entry that was restored and then moved is not in the bin, where it would double', async () => {
  const { ada, run, online, told } = await family()
  const { items, past } = await online(ada)
  await run(items.put('milk', milk))
  await run(items.delete('milk'))
  for (const line of await run(past.bin())) await run(past.restore(line))
  await run(moveEntry(items, 'milk', { newId: 'cream' }))
  expect(await run(past.bin())).toEqual([])
  await run(items.put('milk', milk))
  await run(items.delete('milk'))
  expect(told(await run(past.bin()))).toEqual(['Ada deleted milk'])
})

test('an object that replaces null is confirmed', async () => {
  const { ada, run, online, keep } = await family()
  const { peer } = await online(ada)
  const places = keep(peer.collection('places', { of: register<object | null>(null) }))
  for (const value of [null, { town: 'Bath' }]) await run(places.put('x', value))
  expect(await run(places.history.unconfirmed('x'))).toEqual([])
})

test('a restore brings back the expiry, and no entry whose time has passed', async () => {
  const { ada, run, online, pass } = await family()
  const { peer, items, past } = await online(ada)
  await run(items.put('milk', milk))
  const nowMs = (await run(past.lines()))[0]?.at ?? 0
  const deleted = async (expiresAt: number) => {
    await run(items.put('milk', milk, { expiresAt }))
    await run(items.delete('milk'))
    return (await run(past.bin()))[0] as SignedLine<typeof milk>
  }
  const expiresAt = nowMs + 3_600_000
  await run(past.restore(await deleted(expiresAt)))
  expect((await run(peer.get([items.list, 'milk']))).siblings).toMatchObject([{ expiresAt }])
  const line = await deleted(nowMs + 30_000)
  await pass(60_000)
  await expect(run(past.restore(line))).rejects.toMatchObject({ code: 'ERR_CONFLICT' })
  expect((await run(items.get('milk'))).value).toBeUndefined()
})
