/** What a history costs, and how its past ends. */
import { expect, test } from 'vitest'
import { encrypted, moveEntry } from '../../../../src/entry/public.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { family, item, milk } from './family.ts'

const dayMs = 86_400_000
const sentence = (at: number) => `Day ${at} was "grün" 🙂, and long. `

/** All values of the lists that hold records, as one text. */
async function storedText(peer: Peer): Promise<string> {
  const texts: string[] = []
  for await (const { key, deleted } of peer.keys())
    if (!deleted && Buffer.from(key).includes('dynamesh.history'))
      texts.push(...(await peer.get(key)).values.map(value => Buffer.from(value).toString()))
  return texts.join('\n')
}

test('a growing text costs what was added, and each of its lines has whole values', async () => {
  const { ada, ben, run, online, leave } = await family()
  const { peer, items } = await online(ada)
  const titles = ['x '.repeat(5000)]
  await run(items.put('diary', { ...milk, title: titles[0] ?? '' }))
  for (let at = 0; at < 45; at++) {
    const old = titles.at(-1) ?? ''
    titles.push(at % 3 === 0 ? sentence(at) + old : old.slice(0, -2) + sentence(at))
    await run(items.update('diary', () => ({ ...milk, title: titles.at(-1) ?? '' })))
    if (at % 7 === 0) await run(items.put('other', { ...milk, amount: at }))
  }
  // Whole values would take 900 kB.
  expect((await run(storedText(peer))).length).toBeLessThan(70_000)
  await leave(ada)
  const { past, items: his } = await online(ben)
  const lines = await run(past.lines({ entry: 'diary' }))
  expect(lines.map(({ after }) => after?.title).toReversed()).toEqual(titles)
  expect(
    lines
      .map(({ before }) => before?.title)
      .toReversed()
      .slice(1)
  ).toEqual(titles.slice(0, -1))
  expect((await run(past.lines())).filter(({ entry }) => entry === 'diary')).toEqual(lines)
  expect(await run(past.unconfirmed('diary'))).toEqual([])
  await run(past.restore(lines[5] ?? expect.unreachable()))
  expect((await run(his.get('diary'))).value?.title).toBe(lines[5]?.before?.title)
})

test('the splice of a long map has the whole path of a replaced photo', async () => {
  const { ada, run, online } = await family()
  const { peer, items } = await online(ada)
  const pathOf = (last: number) => `group/1234/${last.toString(16).padStart(32, 'a')}`
  const photos = Object.fromEntries(Array.from({ length: 99 }, (_, at) => [`p${at}`, pathOf(at)]))
  await run(items.put('album', { ...milk, photos }))
  const before = (await run(storedText(peer))).length
  await run(items.put('album', { ...milk, photos: { ...photos, p7: pathOf(4095) } }))
  const stored = await run(storedText(peer))
  expect(stored).toContain(pathOf(4095))
  expect(stored.length - before).toBeLessThan(1000)
})

test('no line outlasts the beginning of its chain, or ends before keepMs', async () => {
  const { world, ada, run, online } = await family({ keepMs: 80 * dayMs })
  let title = 'x '.repeat(5000)
  for (let week = 0; week < 16; week++) {
    const { items, past } = await online(ada)
    title += sentence(week)
    await run(items.put('diary', { ...milk, title }))
    const lines = await run(past.lines())
    expect(lines.map(({ lacksValues }) => lacksValues)).toEqual(
      Array.from({ length: Math.min(week + 1, 12) }, () => undefined)
    )
    await world.closeAll(7 * dayMs)
  }
})

test("records end with their entry's expiry, also with one that is set later", async () => {
  const { world, ada, run, online } = await family()
  const { items } = await online(ada)
  const expiresAt = ada.clock.wallMs() + dayMs
  await run(items.put('guest', { ...milk, title: 'Code 4711' }, { expiresAt }))
  await run(items.put('cleaner', { ...milk, title: 'Code 0815' }))
  await run(items.update('cleaner', same => same, { expiresAt }))
  await run(items.put('milk', milk))
  await world.closeAll(dayMs + 60_000)
  const { peer, past } = await online(ada)
  expect(await run(past.lines())).toMatchObject([{ entry: 'milk' }])
  expect(await run(storedText(peer))).not.toContain('Code')
})

test.for([false, true])("an entry's past is erased for all (encrypted: %s)", async isSecret => {
  const { ada, ben, run, online, keep, until, told } = await family()
  const of = isSecret ? encrypted(item, [{ id: 'a', key: new Uint8Array(32).fill(1) }]) : item
  const [own, his] = [await online(ada), await online(ben)]
  const [notes, hisNotes] = [own, his].map(({ peer }) => keep(peer.collection('notes', { of })))
  if (notes === undefined || hisNotes === undefined) return expect.unreachable()
  const lines = hisNotes.history.live()
  lines.subscribe(() => undefined)
  await run(
    own.peer.batch(batch => {
      batch.put(notes, 'bank', { ...milk, title: 'PIN 4711' })
      batch.put(notes, 'milk', milk)
    })
  )
  expect(await until(() => lines.snapshot().lines.length === 2)).toBe(true)
  // This burst of typing has no record yet.
  await run(notes.update('bank', () => ({ ...milk, title: 'PIN 471' })))
  await run(notes.history.erase('bank'))
  expect(await until(() => told(lines.snapshot().lines).join() === 'Ada added milk')).toBe(true)
  expect((await run(notes.get('bank'))).value?.title).toBe('PIN 471')
  await run(notes.history.erase('milk'))
  expect(await run(storedText(own.peer))).toBe('')
  await expect(run(notes.history.erase(undefined as never))).rejects.toThrow(/string/)
})

test('an erasure follows the moves of its entry, and spares a later entry under the old id', async () => {
  const { ada, run, online, told, pass } = await family()
  const { peer, items, past } = await online(ada)
  const [archive, attic] = [items.in('archive'), items.in('attic')]
  await run(items.put('note', { ...milk, title: 'PIN 4711' }))
  await pass(10)
  await run(moveEntry(items, 'note', { to: archive }))
  await pass(10)
  await run(items.put('note', milk))
  await run(moveEntry(archive, 'note', { to: attic }))
  await run(attic.history.erase('note'))
  expect(await run(storedText(peer))).not.toContain('PIN')
  expect(told(await run(past.lines()))).toEqual(['Ada added note'])
})

test('a splice that has crossed an erasure lacks its values, and later ones have theirs', async () => {
  const { ada, ben, run, online, offline, leave, gather } = await family()
  const titles = [0, 1, 2].map(at => 'x '.repeat(5000) + sentence(at))
  const write = ({ items }: Awaited<ReturnType<typeof online>>, at: number) =>
    run(items.put('diary', { ...milk, title: titles[at] ?? '' }))
  await write(await online(ada), 0)
  await leave(ada)
  await leave(ben)
  await write(await offline(ben), 1)
  await run((await offline(ada)).past.erase('diary'))
  await gather(ada, ben, ada)
  const page = await online(ada)
  expect((await run(page.items.get('diary'))).value?.title).toBe(titles[1])
  await write(page, 2)
  const [later, crossed = expect.unreachable()] = await run(page.past.lines())
  expect(crossed).toMatchObject({ type: 'edited', fields: ['title'], lacksValues: true })
  expect([crossed.before, crossed.after]).toEqual([undefined, undefined])
  await expect(run(page.past.restore(crossed))).rejects.toThrow(/lacks the earlier value/)
  expect([later?.before?.title, later?.after?.title]).toEqual(titles.slice(1))
})

test('emptying the bin erases the deleted entries, and no others', async () => {
  const { ada, run, offline, told } = await family()
  const { peer, items, past } = await offline(ada)
  const ids = Array.from({ length: 140 }, (_, at) => `note ${at}`)
  await run(
    peer.batch(batch => {
      for (const id of [...ids, 'back']) batch.put(items, id, { ...milk, title: id })
    })
  )
  await run(items.clear())
  const bin = await run(past.bin({ limit: 1000 }))
  await run(past.restore(bin.find(({ entry }) => entry === 'back') ?? expect.unreachable()))
  await run(past.emptyBin())
  expect(await run(past.bin())).toEqual([])
  expect(told(await run(past.lines()))).toEqual([
    'Ada restored back',
    'Ada deleted back',
    'Ada added back'
  ])
  expect(await run(storedText(peer))).not.toContain('note ')
})

test('lines are in the order of their times, whoever has signed them together', async () => {
  const { ada, ben, run, online, gather, pass } = await family()
  await run((await online(ada)).items.put('milk', milk))
  await gather(ada, ben)
  const [own, his] = [await online(ada), await online(ben)]
  // Ada's keystroke gets its record together with her later put.
  await run(own.items.update('milk', () => ({ ...milk, title: 'Milky' })))
  await pass(100)
  await run(his.items.put('tea', milk))
  await pass(100)
  await run(Promise.all([own.items.put('jam', milk), own.past.lines()]))
  await gather(ada, ben, ada)
  const { past } = await online(ada)
  for (const limit of [1, 2, 4]) {
    const entries = (await run(past.lines({ limit }))).map(({ entry }) => entry)
    expect(entries).toEqual(['jam', 'tea', 'milk', 'milk'].slice(0, limit))
  }
})
