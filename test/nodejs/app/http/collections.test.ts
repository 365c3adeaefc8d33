/** Collections as plain JSON over HTTP. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  counter,
  encrypted,
  flag,
  json,
  map,
  record,
  register,
  text
} from '../../../../src/entry/nodejs.ts'
import { errorOf } from '../../../setup/peers.ts'
import { serve } from './served.ts'

const todos = { of: record({ title: text(), done: flag(), likes: counter(), notes: map(text()) }) }
const carts = {
  codec: json<readonly string[]>(),
  schema: z.array(z.string()),
  merge: (all: readonly (readonly string[])[]) => [...new Set(all.flat())].toSorted()
}
const milk = { title: 'Milk', done: false, likes: 2, notes: { ada: 'whole', ben: 'oat' } }

test('an entry of a data type is written, patched, read and deleted as the app sees it', async () => {
  const { send, peer } = await serve({ collections: { todos } })
  const app = peer.collection('todos', todos).in('a:b').in('ü')
  const path = '/collections/todos/entries/a%2Fmilk?group=a:b&group=%C3%BC'
  expect(await send('PATCH', path, '{"done":true}')).toMatchObject({
    status: 404,
    code: 'ERR_NOT_FOUND'
  })
  await send('PUT', path, `\uFEFF${JSON.stringify(milk)}`)
  expect((await app.get('a/milk')).value).toEqual(milk)

  await Promise.all([
    send('PATCH', path, '{"done":true,"notes":{"ben":null,"__proto__":"x"}}'),
    app.update('a/milk', task => task && { ...task, likes: task.likes + 1 })
  ])
  const { value } = (await send('GET', path)).json
  expect(JSON.stringify(value)).toBe(
    '{"title":"Milk","done":true,"likes":3,"notes":{"__proto__":"x","ada":"whole"}}'
  )
  expect((await send('GET', path.replace('/a%2Fmilk', ''))).json).toMatchObject({
    entries: [{ id: 'a/milk' }],
    next: null
  })
  expect((await send('DELETE', path)).json).toEqual({ existed: true, durable: true })
  expect((await send('GET', path)).status).toBe(404)
})

test('an entry of a codec is replaced as it is now, or as a context has read it', async () => {
  const { send, peer } = await serve({ collections: { carts } })
  const path = '/collections/carts/entries/42'
  for (const cart of ['["tea"]', '["milk"]']) await send('PUT', path, cart)
  const read = await send('GET', path)
  expect(read.json['value']).toEqual(['milk'])
  await peer.collection('carts', carts).put('42', null, ['eggs'])
  await send('PUT', path, '["rice"]', read.context)
  expect((await send('GET', path)).json['value']).toEqual(['eggs', 'rice'])
  await send('DELETE', path)
  expect((await send('GET', path)).status).toBe(404)
})

test('a value that does not fit is refused, and changes nothing', async () => {
  const { send } = await serve({ collections: { todos, carts } })
  const path = '/collections/todos/entries/milk'
  await send('PUT', path, JSON.stringify(milk))
  const deep = `${'{"notes":'.repeat(50_000)}1${'}'.repeat(50_000)}`
  expect(await send('PUT', path, '{title')).toMatchObject({ status: 400, code: 'ERR_VALUE_TYPE' })
  expect(await send('PUT', path)).toMatchObject({ status: 400, code: 'ERR_VALUE_TYPE' })
  expect(await send('PUT', path, '{"title":7}')).toMatchObject({
    status: 422,
    code: 'ERR_VALUE_TYPE'
  })
  expect(await send('PATCH', path, '{"titel":"x"}')).toMatchObject({
    status: 422,
    code: 'ERR_VALUE_TYPE'
  })
  expect(await send('PATCH', path, '{"likes":1e999}')).toMatchObject({ status: 422 })
  for (const method of ['PUT', 'PATCH'])
    expect(await send(method, path, deep)).toMatchObject({
      status: 422,
      code: 'ERR_VALUE_TOO_DEEP'
    })
  expect(await send('PUT', path, JSON.stringify(milk), { 'dynamesh-context': 'AA' })).toMatchObject(
    { status: 400, code: 'ERR_CONTEXT_MALFORMED' }
  )
  expect(await send('PUT', '/collections/carts/entries/42', '[7]')).toMatchObject({
    status: 422,
    code: 'ERR_VALUE_TYPE'
  })
  expect(await send('PUT', '/collections/carts/entries/%FF', '[]')).toMatchObject({
    status: 400,
    code: 'ERR_KEY_NOT_UTF8'
  })
  expect((await send('GET', path)).json['value']).toEqual(milk)
})

test('an entry that cannot be read stops no other, and is not overwritten', async () => {
  const { send, peer } = await serve({ collections: { todos }, onError: () => {} })
  await peer.put(['todos', 'bad'], null, 'something else')
  await send('PUT', '/collections/todos/entries/milk', JSON.stringify(milk))
  const page = {
    entries: [{ id: 'milk', value: milk }],
    unreadable: [{ id: 'bad', code: 'ERR_VALUE_MALFORMED' }]
  }
  expect((await send('GET', '/collections/todos/entries')).json).toMatchObject(page)
  for (const [method, body] of [['GET'], ['PUT', JSON.stringify(milk)], ['PATCH', '{}']] as const)
    expect(await send(method, '/collections/todos/entries/bad', body)).toMatchObject({
      status: 409,
      code: 'ERR_VALUE_MALFORMED'
    })
})

test('a collection that the server was not told of can be read, and not written', async () => {
  const { send, peer } = await serve({ onError: () => {} })
  const keys = [{ id: 'k', key: new Uint8Array(32).fill(1) }]
  await peer.collection('any', todos).put('entry', milk)
  await peer.collection('any', carts).put('json', null, ['tea'])
  for (const cart of [['a'], ['b']]) await peer.collection('any', carts).put('siblings', null, cart)
  await peer.collection('any', { of: encrypted(text(), keys) }).put('sealed', 'private')
  expect((await send('GET', '/collections/any/entries')).json).toMatchObject({
    entries: [
      { id: 'entry', value: milk },
      { id: 'json', value: ['tea'] }
    ],
    unreadable: [
      { id: 'sealed', code: 'ERR_DECRYPTION' },
      { id: 'siblings', code: 'ERR_VALUE_MALFORMED' }
    ]
  })
  for (const method of ['PUT', 'PATCH', 'DELETE'])
    expect(await send(method, '/collections/any/entries/entry', '{}')).toMatchObject({
      status: 405,
      code: 'ERR_USAGE'
    })
})

test('wrong options are reported when the handler is made', async () => {
  expect((await errorOf(() => serve({ collections: { todos: {} } }))).code).toBe('ERR_OPTIONS')
  expect(
    (await errorOf(() => serve({ path: 'data', origins: ['https://app.example/', '*'] }))).message
  ).toMatch(/path.*origins/s)
})

test("a null in a patch takes a record's field back to its fallback, at any depth", async () => {
  const task = record({ due: register<string | null>(null), title: text('New') })
  const of = record({ main: task, more: map(task), style: register<object>({ bold: true }) })
  const { send } = await serve({ collections: { plans: { of } } })
  const [path, due] = ['/collections/plans/entries/a', { due: 'May', title: 'Tax' }]
  await send(
    'PUT',
    path,
    JSON.stringify({ main: due, more: { a: due, b: due }, style: { bold: true } })
  )
  const patch = {
    main: { due: null },
    more: { a: { title: null }, b: null },
    style: { bold: null }
  }
  expect((await send('PATCH', path, JSON.stringify(patch))).status).toBe(200)
  expect((await send('GET', path)).json['value']).toEqual({
    main: { due: null, title: 'Tax' },
    more: { a: { due: 'May', title: 'New' } },
    style: {}
  })
})

test('a PUT over an entry that expires names the expiry, and Infinity lifts it', async () => {
  const { send, peer } = await serve({ collections: { todos, carts } })
  const expiresAt = Date.now() + 3_600_000
  for (const [name, value] of Object.entries({ todos: milk, carts: ['milk'] })) {
    const put = (query = '') =>
      send('PUT', `/collections/${name}/entries/1${query}`, JSON.stringify(value))
    await put(`?expiresAt=${expiresAt}`)
    expect(await put()).toMatchObject({ status: 400, code: 'ERR_OPTIONS' })
    expect((await peer.get([name, '1'])).siblings).toMatchObject([{ expiresAt }])
    await put('?expiresAt=Infinity')
    expect((await peer.get([name, '1'])).siblings).toMatchObject([{ expiresAt: undefined }])
  }
})

test('an entry that breaks its schema is served with its issues', async () => {
  const schema = z.object({ title: z.string().max(3, 'Too long.') })
  const { send, peer } = await serve({ collections: { todos: { ...todos, schema } } })
  await peer.collection('todos', todos).put('1', milk)
  const entry = { value: milk, issues: [{ path: ['title'], message: 'Too long.' }] }
  expect((await send('GET', '/collections/todos/entries/1')).json).toMatchObject(entry)
  expect((await send('GET', '/collections/todos/entries')).json).toMatchObject({ entries: [entry] })
})
