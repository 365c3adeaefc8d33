/** What Cy's modified page can do to a history, and what an `encrypted` collection reveals. */
import { expect, test } from 'vitest'
import { encrypted, register, text } from '../../../../src/entry/public.ts'
import type { FileMemory } from '../../../../src/groups/files/file-memory.ts'
import { keptFiles, type SeenAlbum } from '../../../../src/groups/files/kept-files.ts'
import { digestOfNames, fileName } from '../../../../src/relay-formats/album.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { RangeEntry } from '../../../../src/store/api/requests.ts'
import { prefixOf, type Change } from '../../../../src/groups/history/record.ts'
import { storedItems } from './stored-items.ts'
import type { Signer } from '../../../../src/groups/people/cards/signing.ts'
import { idOf } from '../people/flat.ts'
import { family, item, milk } from './family.ts'

const byTime = 'dynamesh.history.2.time.items'
const byEntry = 'dynamesh.history.2.entry.items'

/** Ada has added milk, and Cy's page has her record. */
async function modified(format: 1 | 2 = 2) {
  const all = await family()
  const { ada, ben, cy, run, online, leave } = all
  await run((await online(ada)).items.put('milk', milk))
  await leave(ada)
  const page = await online(cy)
  const genuine = async (list: string) => {
    const [{ itemText = '', texts }] = (await run(page.peer.range(list))).entries as [RangeEntry]
    return { id: itemText, text: texts[0] ?? '' }
  }
  const [manifest, record] = [await genuine(byTime), await genuine(byEntry)]
  const signer = (await run(page.signing.signer())) as Signer
  const place = { origin: page.signing.origin, list: 'items' }
  const put = (list: string, id: string, value: Uint8Array | string) =>
    run(page.peer.put([list, id], null, value))
  const change = (fields: object): Change => ({
    entry: 'milk',
    type: 'edited',
    at: cy.clock.wallMs(),
    version: 1,
    fields: ['title'],
    before: { title: 'Milk' },
    after: { title: 'Beer' },
    ...fields
  })
  async function forge(fields: object, by = signer, where = place) {
    for (const [list, item, value] of await storedItems(format, change(fields), where, by))
      await put(list, item, value)
  }
  const atBen = () => leave(cy).then(() => online(ben))
  return { ...all, page, manifest, record, signer, place, put, forge, atBen }
}

const formats = [1, 2] as const

test.each(formats)("no forged or replayed record has another's name (format %i)", async format => {
  const all = await modified(format)
  const { ada, run, told, page, manifest, record, signer, place, put, forge, atBen } = all
  await run(page.plain.update('milk', () => ({ ...milk, title: 'Beer' })))
  await forge({}, { ...signer, id: idOf(ada) })
  await forge({}, signer, { ...place, origin: 'another group' })
  await forge({}, signer, { ...place, list: 'items:other' })
  await put(byTime, manifest.id.replace(/^0/, '1'), manifest.text)
  await put(byEntry, `${record.id}0`, record.text.replace('Milk', 'Beer'))
  await put(byEntry, record.id.replace(prefixOf('milk'), prefixOf('tea')), record.text)
  await put('dynamesh.history.2.time.items:other', manifest.id, manifest.text)
  await put('dynamesh.history.2.entry.items:other', record.id, record.text)
  await put('dynamesh.history.2.bin.items', manifest.id, manifest.text)
  const { past, items } = await atBen()
  expect(told(await run(past.lines()))).toEqual(['Ada added milk'])
  expect(told(await run(past.lines({ entry: 'milk' })))).toEqual(['Ada added milk'])
  expect(await run(past.lines({ entry: 'tea' }))).toEqual([])
  expect(await run(items.in('other').history.lines())).toEqual([])
  expect(await run(past.bin())).toEqual([])
  expect(await run(past.unconfirmed('milk'))).toEqual(['title'])
})

test('a sibling hides no record, and a deleted record leaves its fields unconfirmed', async () => {
  const { ben, run, told, manifest, record, put, online, leave, cy } = await modified()
  for (const [list, { id, text }] of [
    [byTime, manifest],
    [byEntry, record]
  ] as const)
    for (const junk of ['', '{}', text.replace(/Milk|others/, 'Beer'), text])
      await put(list, id, junk)
  await leave(cy)
  const { peer, past } = await online(ben)
  expect(await run(past.lines())).toMatchObject([{ after: milk }])
  expect(told(await run(past.lines({ entry: 'milk' })))).toEqual(['Ada added milk'])
  await run(peer.deleteList(byEntry))
  expect(await run(past.unconfirmed('milk'))).toEqual(Object.keys(milk))
})

test.each(formats)(
  'signed junk gives no wrong type, and fails no read (format %i)',
  async format => {
    const { run, told, keep, forge, atBen } = await modified(format)
    const misfits = [
      { after: { title: { html: 1 } } },
      { before: 7 },
      { fields: [], before: '', after: 'text' },
      { type: 'deleted', entry: 'tea', state: '[1,' },
      { type: 'deleted', entry: 'x'.repeat(5000) },
      { splices: [{ field: 'title', base: 'nowhere', start: 1, removed: 0, inserted: 'a' }] },
      { splices: [{ field: 'title', start: 0, removed: 1, inserted: '[' }] }
    ]
    const malformed = [
      { type: 'eaten' },
      { fields: 'title' },
      { entry: 1 },
      { at: -1 },
      { state: 1 }
    ]
    for (const fields of [...misfits, ...malformed]) await forge(fields)
    const { peer, past } = await atBen()
    const texts = keep(peer.collection('items', { of: text() }))
    expect((await run(texts.history.lines())).flatMap(({ after }) => after ?? [])).toEqual(['text'])
    const lines = await run(past.lines())
    expect(lines.map(({ lacksValues }) => lacksValues)).toEqual([
      ...misfits.map(() => true),
      undefined
    ])
    expect(told(await run(past.bin()))).toEqual(['Cy deleted tea'])
    expect(await run(past.unconfirmed('milk'))).toEqual([])
  }
)

test('a read passes over junk, and ends after 2,000 items of it', async () => {
  const { run, told, page } = await modified()
  const flood = (name: string, count: number) =>
    run(
      page.peer.batch(batch => {
        for (let at = 0; at < count; at++) batch.put([byTime, `f${name}${at}`], null, '[[[')
      })
    )
  await flood('a', 250)
  expect(told(await run(page.past.lines({ limit: 1 })))).toEqual(['Ada added milk'])
  await flood('b', 1900)
  expect(await run(page.past.lines())).toEqual([])
  expect(told(await run(page.past.lines({ entry: 'milk' })))).toEqual(['Ada added milk'])
})

test.each([false, true])(
  'records keep a photo until they expire (encrypted: %s)',
  async isSecret => {
    const { world, ada, ben, run, online, leave, keep, told } = await family()
    const keys = [{ id: 'a', key: new Uint8Array(32).fill(1) }]
    const diaryOf = (peer: Peer) =>
      keep(peer.collection('diary', { of: isSecret ? encrypted(item, keys) : item }), {
        keepMs: 3_600_000
      })
    const hash = 'ab'.repeat(16)
    const names = [fileName(hash, 1234)]
    const album = { names: async () => names, lastStatement: async () => undefined }
    const seen = {
      relay: '',
      album,
      state: { digest: digestOfNames(names) }
    } as unknown as SeenAlbum
    /** The files that a sweep keeps, if `needed` has named the photo before and now names nothing. */
    const sweep = async (peer: Peer) => {
      const named = [{ files: names, sources: [] }]
      const memory: FileMemory = { replicaId: peer.replicaId, relays: [''], named, unexplained: [] }
      const dependencies = { peer, needed: async () => [], isFounder: false, warn: () => undefined }
      const changeMemory = async (change: (before: FileMemory) => FileMemory) => change(memory)
      const { signal } = new AbortController()
      return (await run(keptFiles({ ...dependencies, changeMemory }, [seen], 'sweep', signal)))
        .names
    }
    const diary = diaryOf((await online(ada)).peer)
    const value = { ...milk, photos: { front: `group/1234/${hash}` } }
    await run(diary.put('monday', value))
    await run(diary.delete('monday'))
    await leave(ada)

    const { peer } = await online(ben)
    // This page has not opened the collection yet, so it cannot decrypt a record.
    expect(await sweep(peer)).toEqual(names)
    for (const order of ['entry', 'time', 'bin']) {
      const { entries } = await run(peer.range(`dynamesh.history.2.${order}.diary`))
      const stored = entries.map(({ values }) => new TextDecoder().decode(values[0])).join('')
      for (const word of order === 'entry' ? ['Milk', 'title', 'group/'] : [idOf(ada)])
        expect(stored.includes(word)).toBe(!isSecret)
    }
    const bin = await run(diaryOf(peer).history.bin())
    expect([told(bin), bin[0]?.before]).toEqual([['Ada deleted monday'], value])
    expect(await sweep(peer)).toEqual(names)
    for (const line of bin) await run(diaryOf(peer).history.restore(line))
    expect((await run(diaryOf(peer).get('monday'))).value).toEqual(value)
    await run(diaryOf(peer).delete('monday'))

    await world.closeAll(3_700_000)
    expect(await sweep((await online(ben)).peer)).toEqual([])
  }
)

test('a restore writes no field that its line does not name', async () => {
  const { run, keep, page, forge, atBen } = await modified()
  const hidden = { ...milk, title: 'Tea', amount: 900 }
  await forge({ sequence: 3, before: hidden })
  await forge({ sequence: 2, fields: [], before: hidden, after: milk })
  const [state] = (await run(page.peer.get(['items', 'milk']))).texts
  await forge({ sequence: 1, type: 'deleted', entry: 'tea', state })
  const { peer, past } = await atBen()
  const inOnePiece = keep(peer.collection('items', { of: register(milk) })).history
  for (const history of [past, inOnePiece]) {
    const lines = await run(history.lines())
    expect(lines).toHaveLength(4)
    for (const { fields, before = {} } of lines)
      expect(fields).toEqual(expect.arrayContaining(Object.keys(before)))
  }
})

test.each(formats)('an add by a clock that was ahead hides no delete (format %i)', async format => {
  const { cy, run, told, page, forge } = await modified(format)
  await run(page.plain.put('tea', milk))
  await forge({ type: 'added', entry: 'tea', at: cy.clock.wallMs() + 600_000 })
  await run(page.items.delete('tea'))
  expect(told(await run(page.past.bin()))).toEqual(['Cy deleted tea'])
})

test('a restore by a clock that is behind takes the delete out of the bin', async () => {
  const { cy, run, told, page, forge } = await modified()
  const [state] = (await run(page.peer.get(['items', 'milk']))).texts
  await forge({ type: 'deleted', entry: 'tea', state, at: cy.clock.wallMs() + 600_000 })
  for (const line of await run(page.past.bin())) await run(page.past.restore(line))
  await run(page.items.update('tea', old => old && { ...old, isDone: true }))
  await run(page.items.delete('tea'))
  const bin = await run(page.past.bin())
  expect([told(bin), bin[0]?.before?.isDone]).toEqual([['Cy deleted tea'], true])
})

test('records of format 1 show among the new ones, are restored, and are erased', async () => {
  const { run, told, page, forge } = await modified(1)
  const { peer, past, items } = page
  const [state] = (await run(peer.get(['items', 'milk']))).texts
  await forge({ type: 'deleted', entry: 'tea', state })
  await run(items.put('jam', milk))
  expect(told(await run(past.lines()))).toEqual([
    'Cy added jam',
    'Cy deleted tea',
    'Ada added milk'
  ])
  for (const line of await run(past.bin())) await run(past.restore(line))
  expect((await run(items.get('tea'))).value).toEqual(milk)
  await run(past.erase('tea'))
  expect(told(await run(past.lines()))).toEqual(['Cy added jam', 'Ada added milk'])
  for (const order of ['entry', 'time', 'bin'])
    expect((await run(peer.range(`dynamesh.history.1.${order}.items`))).entries).toEqual([])
})
