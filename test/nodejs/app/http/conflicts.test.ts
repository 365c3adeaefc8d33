/** No edit disappears over HTTP: conflicts are shown and resolved, and a PUT knows what it has read. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  counter,
  encrypted,
  flag,
  map,
  moveEntry,
  record,
  set,
  text,
  type Conflicts,
  type ValueOf
} from '../../../../src/entry/nodejs.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { serve, type Answer } from './served.ts'

const item = record({
  title: text(),
  done: flag(),
  likes: counter(),
  tags: set(),
  notes: map(text())
})
type Item = ValueOf<typeof item>
const keys = [{ id: 'a', key: new Uint8Array(32).fill(1) }]
const milk: Item = { title: 'Milk', done: false, likes: 3, tags: ['cold'], notes: { ada: 'whole' } }
const path = '/collections/items/entries/milk'
const conflictsPath = '/collections/items/conflicts/milk'

const conflictsIn = ({ json }: Answer) => json['conflicts'] as Conflicts<Item> | undefined

async function shop(isSecret = false) {
  const options = { of: isSecret ? encrypted(item, keys) : item }
  const served = await serve({ collections: { items: options } })
  const items = served.peer.collection('items', options)
  await items.put('milk', milk)
  return {
    ...served,
    items,
    /** Ben's edit, which the HTTP client has not seen. */
    edit: (fields: Partial<Item>) =>
      items.update('milk', value => value && { ...value, ...fields }),
    put: (fields: Partial<Item>, { context }: Answer) =>
      served.send('PUT', path, JSON.stringify({ ...milk, ...fields }), context),
    titles: async () => {
      const { value, conflicts } = await items.get('milk')
      return [value?.title, ...(conflicts?.title ?? []).map(each => each.value)]
    }
  }
}

test('a get, a range and a feed have the conflicts, also without the type', async () => {
  const { send, follow, items, peer } = await shop()
  await editApart(items, 'milk', { title: 'Soy milk' }, { title: 'Oat milk' })
  const { conflicts } = await items.get('milk')
  expect(conflicts?.title).toMatchObject([{ value: 'Soy milk', writer: peer.peerId }])
  for (const served of [{ send, follow }, await serve({}, peer)]) {
    expect(conflictsIn(await served.send('GET', path))).toEqual(conflicts)
    const page = await served.send('GET', '/collections/items/entries')
    expect(page.json['entries']).toMatchObject([{ value: { title: 'Oat milk' }, conflicts }])
    const feed = await served.follow('/collections/items/changes')
    const changes = (await feed.untilCurrent()).flatMap(({ data }) => data['changes'])
    expect(changes).toMatchObject([{ conflicts }])
    await feed.cancel()
  }
})

test('a loser is as hidden as its field: without a grant, a key, or a place in the type', async () => {
  const { items, peer } = await shop()
  await editApart(items, 'milk', { title: 'Soy milk' }, { title: 'Oat milk' })
  const secrets = peer.collection('secrets', { of: encrypted(item, keys) })
  await secrets.put('milk', milk)
  await editApart(secrets, 'milk', { title: 'Soy milk' }, { title: 'Oat milk' })
  const narrow = await serve({ collections: { items: { of: record({ done: flag() }) } } }, peer)
  const login = () => ({ user: 'cy', grants: [{ prefix: [], write: true }] })
  const blind = await serve({ collections: { items: { of: item } }, login }, peer)
  const answers = [
    await narrow.send('GET', path),
    await narrow.send('GET', '/collections/secrets/entries/milk'),
    await blind.send('GET', path),
    await blind.send('PATCH', conflictsPath, '{"conflicts":[{}]}')
  ]
  expect(answers.map(({ status }) => status)).toEqual([200, 409, 403, 403])
  for (const { text: body, context } of answers)
    expect(
      body + Buffer.from(context['dynamesh-context'] ?? '', 'base64url').toString()
    ).not.toMatch(/Soy|Oat/)
})

test.each([false, true])('a client chooses or dismisses (encrypted: %s)', async isSecret => {
  const { send, items, titles } = await shop(isSecret)
  await editApart(
    items,
    'milk',
    { title: 'Rice milk' },
    { title: 'Soy milk' },
    { title: 'Oat milk' }
  )
  const [soy, rice] = conflictsIn(await send('GET', path))?.title ?? []
  const resolve = (body: object) => send('PATCH', conflictsPath, JSON.stringify(body))
  for (const body of [{}, { conflicts: [] }, { conflicts: [{}] }, { conflicts: [soy], valeu: 'x' }])
    expect(await resolve(body)).toMatchObject({ status: 400, code: 'ERR_OPTIONS' })
  expect(await resolve({ conflicts: [soy], value: 7 })).toMatchObject({ status: 422 })

  expect(await resolve({ conflicts: [soy], value: 'Soy milk' })).toMatchObject({ status: 200 })
  expect(await titles()).toEqual(['Soy milk', 'Rice milk'])
  expect(await resolve({ conflicts: [rice] })).toMatchObject({ status: 200 })
  expect(await titles()).toEqual(['Soy milk'])
  await items.delete('milk')
  expect(await resolve({ conflicts: [rice], value: 'Rice milk' })).toMatchObject({ status: 404 })
})

test.each([false, true])('a tick by PUT undoes no later edit (encrypted: %s)', async isSecret => {
  const { send, items, edit, put } = await shop(isSecret)
  const read = await send('GET', path)
  const byBen = { title: 'Oat milk', likes: 4, tags: ['vegan'], notes: { ben: 'two' } }
  await edit(byBen)
  const ticked = await put({ done: true }, read)
  const after = await items.get('milk')
  expect([after.value, after.conflicts]).toEqual([{ ...byBen, done: true }, undefined])

  // The next context is of what this client knows, so its form still undoes nothing.
  await put({ done: false, likes: 5, tags: ['cold', 'fresh'] }, ticked)
  const later = await items.get('milk')
  expect(later.value).toEqual({ ...byBen, done: false, likes: 6, tags: ['fresh', 'vegan'] })
  expect(later.conflicts).toBeUndefined()
})

test('a PUT with the context of a 404 keeps an entry that was created since', async () => {
  const { send, items, put, titles } = await shop()
  await items.delete('milk')
  const read = await send('GET', path)
  expect(read).toMatchObject({ status: 404, code: 'ERR_NOT_FOUND' })
  await items.put('milk', { ...milk, title: 'Oat milk', likes: 1 })
  const created = await put({ title: 'Soy milk' }, read)
  await put({ title: 'Soy milk' }, read)
  await put({ title: 'Soy milk', done: true }, created)
  expect((await titles()).toSorted()).toEqual(['Oat milk', 'Soy milk'])
  expect((await items.get('milk')).value).toMatchObject({ done: true, likes: 4 })
})

test.each(['Soy milk', ''])(
  'a PUT of the title %j keeps the one that it has not seen',
  async title => {
    const { send, edit, put, titles } = await shop()
    const read = await send('GET', path)
    await edit({ title: 'Oat milk' })
    await put({ title }, read)
    expect((await titles()).toSorted()).toEqual(['Oat milk', title].toSorted())
  }
)

test('a PUT ends the conflicts of a field that it changes, and revives no dismissed one', async () => {
  const { send, items, edit, put, titles } = await shop()
  await editApart(items, 'milk', { title: 'Soy milk' }, { title: 'Oat milk' })
  const read = await send('GET', path)
  const ticked = await put({ title: 'Oat milk', done: true }, read)
  expect(await titles()).toEqual(['Oat milk', 'Soy milk'])
  await edit({ likes: 9 })
  await put({ title: 'Any milk' }, ticked)
  expect(await titles()).toEqual(['Any milk'])

  await items.delete('milk')
  await put({ title: 'Oat milk', likes: 4 }, read)
  expect(await titles()).toEqual(['Oat milk'])
  expect((await items.get('milk')).value?.likes).toBe(4)
})

test('a repeated PUT counts once, and those of two readers count twice', async () => {
  const { send, items, put } = await shop()
  const [ada, ben] = [await send('GET', path), await send('GET', path)]
  for (const read of [ada, ada, ben, ben, ada]) await put({ likes: 4 }, read)
  expect((await items.get('milk')).value?.likes).toBe(5)
})

test.each(['created', 'edited'])('a repeated PUT undoes no delete of what it has %s', async how => {
  const { send, items, put, titles } = await shop()
  if (how === 'created') await items.delete('milk')
  const read = await send('GET', path)
  await put({ title: 'Soy milk' }, read)
  // The answer of a retry has a context for the next PUT, too.
  await put({ title: 'Oat milk' }, await put({ title: 'Soy milk' }, read))
  expect(await titles()).toEqual(['Oat milk'])
  await items.delete('milk')
  expect((await put({ title: 'Soy milk' }, read)).status).toBe(200)
  expect((await send('GET', path)).status).toBe(404)
})

test('a PUT that has missed a move is refused, and the id is free for a new entry', async () => {
  const { send, items, put } = await shop()
  const read = await send('GET', path)
  await moveEntry(items, 'milk', { to: items.in('bought') })
  expect(await put({ done: true }, read)).toMatchObject({ status: 409, code: 'ERR_CONFLICT' })
  const free = await send('GET', path)
  expect(free.status).toBe(404)
  expect((await put({ title: 'Soy milk' }, free)).status).toBe(200)
  expect((await items.in('bought').get('milk')).value).toEqual(milk)
})

test('a PUT over an edit that has missed a move follows the entry with that edit', async () => {
  const { send, peer, items, put } = await shop()
  const { values, context } = await peer.get(['items', 'milk'])
  await moveEntry(items, 'milk', { to: items.in('bought') })
  await peer.put(['items', 'milk'], context, values[0] ?? expect.unreachable())
  expect((await put({ done: true }, await send('GET', path))).status).toBe(200)
  await expect
    .poll(async () => (await items.get('milk')).value, { timeout: 20_000 })
    .toBeUndefined()
  expect((await items.in('bought').get('milk')).value).toEqual({ ...milk, done: true })
})

test('a GET ignores conditions, and has no ETag', async () => {
  const { send } = await shop()
  const { status, headers } = await send('GET', path, undefined, { 'if-match': '"1"' })
  expect([status, headers.get('etag')]).toEqual([200, null])
})

test('a PUT without a context replaces the entry as it is now, with no conflict', async () => {
  const { send, edit, titles } = await shop()
  await edit({ title: 'Oat milk' })
  await send('PUT', path, JSON.stringify({ ...milk, done: true }))
  expect(await titles()).toEqual(['Milk'])
})

test('a form that saves again and again has no conflict with itself, and its context stays short', async () => {
  const { send, put, titles } = await shop()
  let last = await send('GET', path)
  for (let likes = 0; likes < 20; likes++) last = await put({ title: `Milk ${likes}`, likes }, last)
  expect(await titles()).toEqual(['Milk 19'])
  expect(last.context['dynamesh-context']?.length).toBeLessThan(1000)
})

test('a context serves only its entry, and a DELETE only what it has read', async () => {
  const { send, items, edit, titles } = await shop()
  const read = await send('GET', path)
  expect(await send('PUT', `${path}2`, JSON.stringify(milk), read.context)).toMatchObject({
    status: 400,
    code: 'ERR_CONTEXT_MALFORMED'
  })
  await edit({ title: 'Oat milk' })
  expect(await send('DELETE', path, undefined, read.context)).toMatchObject({ status: 409 })
  expect(await titles()).toEqual(['Oat milk'])
  const { context } = await send('GET', path)
  expect((await send('DELETE', path, undefined, context)).json['existed']).toBe(true)
  expect((await send('DELETE', path, undefined, context)).json['existed']).toBe(false)
  expect((await items.get('milk')).value).toBeUndefined()
})

test('a long text fits a context, and an entry with too many keys is refused if it has changed', async () => {
  const { send, edit, put, titles } = await shop()
  const title = 'Milk '.repeat(20_000)
  await edit({ title })
  const long = await send('GET', path)
  await edit({ title: 'Oat milk' })
  await put({ title, done: true }, long)
  expect(await titles()).toEqual(['Oat milk'])

  const notes = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`n${at}`, 'x']))
  await edit({ notes })
  const saved = await put({ notes }, await send('GET', path))
  expect(saved.status).toBe(200)
  await edit({ title: 'Soy milk' })
  expect(await put({ notes, done: true }, saved)).toMatchObject({
    status: 409,
    code: 'ERR_CONFLICT'
  })
  expect(await titles()).toEqual(['Soy milk'])
})

test('an entry shows its issues and its expiry, and a PUT with a context respects both', async () => {
  const { peer, items } = await shop()
  const expiresAt = Date.now() + 3_600_000
  await items.put('milk', milk, { expiresAt })
  const schema = z.object({ title: z.string().min(5, 'too short'), likes: z.int().max(5) })
  const { send } = await serve({ collections: { items: { of: item, schema } } }, peer)
  const read = await send('GET', path)
  const issues = [{ path: ['title'], message: 'too short' }]
  expect(read.json).toMatchObject({ value: milk, issues, expiresAt })
  expect((await send('GET', '/collections/items/entries')).json['entries']).toMatchObject([
    { issues }
  ])

  const put = async (fields: Partial<Item>, query: string) =>
    (await send('PUT', path + query, JSON.stringify({ ...milk, ...fields }), read.context)).status
  expect(await put({ done: true }, '')).toBe(400)
  expect(await put({ likes: 6 }, `?expiresAt=${expiresAt}`)).toBe(422)
  expect(await put({ done: true }, '?expiresAt=Infinity')).toBe(200)
  const { json } = await send('GET', path)
  expect([json['value'], json['expiresAt']]).toEqual([{ ...milk, done: true }, undefined])
})

test('a PUT that brings a deleted entry back by its context names its expiry', async () => {
  const { send, items } = await shop()
  const expiresAt = Date.now() + 3_600_000
  const put = ({ context }: Answer, query = '') =>
    send('PUT', path + query, JSON.stringify({ ...milk, done: true }), context)
  const saved = await put(await send('GET', path), `?expiresAt=${expiresAt}`)
  const read = await send('GET', path)
  expect((await send('GET', '/collections/items/entries')).json['entries']).toMatchObject([
    { expiresAt }
  ])
  expect((await send('DELETE', path, undefined, read.context)).status).toBe(200)
  for (const earlier of [saved, read])
    expect(await put(earlier)).toMatchObject({ status: 400, code: 'ERR_OPTIONS' })
  expect((await put(read, '?expiresAt=Infinity')).status).toBe(200)
  // Once the expiry is lifted, that of an earlier read no longer counts.
  expect((await put(saved)).status).toBe(200)
  expect((await items.get('milk')).expiresAt).toBeUndefined()
})

test('the route of conflicts names only what it takes', async () => {
  const { send } = await shop()
  const { headers } = await send('OPTIONS', conflictsPath)
  expect([headers.get('allow'), headers.get('accept-patch')]).toEqual(['PATCH, OPTIONS', null])
  const asXml = { 'content-type': 'application/xml' }
  expect((await send('PATCH', conflictsPath, '{}', asXml)).status).toBe(415)
})

test.each([false, true])('a stale PUT shortens no life (encrypted: %s)', async isSecret => {
  const { send, items } = await shop(isSecret)
  const [sooner, soon, later] = [1, 2, 3].map(hours => Date.now() + hours * 3_600_000)
  const cases = [
    { old: soon, byBen: Infinity, byPut: soon },
    { old: soon, byBen: later, byPut: soon, expiresAt: later },
    { old: soon, byBen: sooner, byPut: later, expiresAt: later },
    { byBen: Infinity, byPut: soon },
    { old: Infinity, byBen: Infinity, byPut: soon },
    { old: later, byPut: soon, expiresAt: soon },
    { byPut: soon, expiresAt: soon }
  ]
  for (const [at, each] of cases.entries()) {
    const id = `${at}`
    const entry = `/collections/items/entries/${id}`
    await items.put(id, milk, { expiresAt: each.old })
    let { context } = await send('GET', entry)
    await items.update(id, () => ({ ...milk, title: 'Ben' }), { expiresAt: each.byBen })
    // The second PUT has the context of the first one's answer, which knows no more of Ben.
    for (const likes of [4, 5]) {
      const body = JSON.stringify({ ...milk, likes })
      ;({ context } = await send('PUT', `${entry}?expiresAt=${each.byPut}`, body, context))
      const { value, expiresAt } = await items.get(id)
      expect({ value, expiresAt }, JSON.stringify(each)).toEqual({
        value: { ...milk, title: 'Ben', likes },
        expiresAt: each.expiresAt
      })
    }
  }
})

test("a PUT with an earlier PUT's context shortens only the life that its client has named", async () => {
  const { send, items } = await shop()
  const [sooner, soon, later] = [1, 2, 3].map(hours => Date.now() + hours * 3_600_000)
  // Ben edits before her first PUT, or between the two. He names no expiry if none is given.
  const cases = [
    { first: Infinity, between: Infinity },
    { first: later, between: later, expiresAt: later },
    { before: Infinity, first: Infinity },
    { before: later, first: later, expiresAt: later },
    { before: soon, first: later, expiresAt: soon },
    { first: Infinity, expiresAt: sooner },
    { first: later, expiresAt: sooner }
  ]
  const results: object[] = []
  for (const [at, each] of cases.entries()) {
    const id = `${at}`
    const entry = `/collections/items/entries/${id}`
    const byBen = (title: string, expiresAt: number | undefined) =>
      items.update(id, value => value && { ...value, title }, { expiresAt })
    const put = (likes: number, expiresAt: number | undefined, { context }: Answer) =>
      send('PUT', `${entry}?expiresAt=${expiresAt}`, JSON.stringify({ ...milk, likes }), context)
    await items.put(id, milk, { expiresAt: soon })
    const read = await send('GET', entry)
    await byBen('Soy milk', each.before)
    const first = await put(4, each.first, read)
    await byBen('Oat milk', each.between)
    expect((await put(5, sooner, first)).status).toBe(200)
    results.push({ ...each, expiresAt: (await items.get(id)).expiresAt })
  }
  expect(results).toEqual(cases)
})
