/** `dynamesh put` edits an entry with the app's model, and wrecks none without it. */
import { expect, test } from 'vitest'
import { Doc } from 'yjs'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { book, bookWithDevice, contentsOf, withModel } from './book.ts'
import { expensesOf, paint, secretsOf, settingsOf } from './model.ts'

const key = '["expenses","paint"]'

test('without a model, bytes that the app could not read are refused in every way to write', async () => {
  const { peer, run, ok } = await book()
  await expensesOf(peer).put('paint', paint)
  await secretsOf(peer).put('door', { pin: '1' })
  const doc = new Doc()
  const note = syncDoc(peer, 'note', doc)
  doc.getText().insert(0, 'Boil water.')
  await note.stop()
  const { context } = (await ok('get', key)) as { context: string }
  for (const words of [
    [key],
    [key, '--resolve'],
    [key, '--add-sibling'],
    [key, `--context=${context}`],
    ['["expenses","new"]'],
    ['["secrets","door"]'],
    ['note']
  ])
    expect(await run(['put', ...words, '--value', '{"euros":8}'])).toMatchObject({
      code: 64,
      stderr: expect.stringMatching(/Nothing was written\. .*(--model FILE|in the app).*--raw/)
    })
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint })
  expect(await contentsOf(secretsOf(peer))).toEqual({ door: { pin: '1' } })
})

test('stored bytes can be copied, plain lists take anything, and --raw writes what it is given', async () => {
  const { peer, run, ok } = await book()
  await expensesOf(peer).put('paint', paint)
  const { stdout: stdin } = await run(['get', key])
  for (const [id, flags] of [['copy', []] as const, ['other', withModel] as const])
    expect((await run(['put', `["expenses","${id}"]`, ...flags], { stdin })).code).toBe(0)
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint, copy: paint, other: paint })
  for (const item of ['1', '1', '2']) await ok('put', `["orders","${item}"]`, '--value', 'milk')

  await ok('put', key, '--value', 'oops', '--raw', ...withModel)
  expect((await peer.get(['expenses', 'paint'])).texts).toEqual(['oops'])
  const mend = ['put', key, '--value', JSON.stringify(paint), ...withModel]
  expect(await run(mend)).toMatchObject({ code: 2, stderr: expect.stringContaining('--resolve') })
  await ok(...mend, '--resolve')
  expect((await contentsOf(expensesOf(peer)))['paint']).toEqual(paint)
})

test('with a model, it edits the fields that it names, and merges with an offline edit', async () => {
  const { ben, goOffline, run } = await bookWithDevice()
  const expiresAt = Date.now() + 3_600_000
  await expensesOf(ben.peer).put('paint', { ...paint, euros: 800 }, { expiresAt })
  const { peer, comeBack } = await goOffline()
  await expensesOf(ben.peer).update('paint', one => one && { ...one, paid: true, likes: 4 }, {
    until: 'saved here'
  })
  expect(await run(['put', key, '--value', '{"euros":80,"likes":5}', ...withModel])).toMatchObject({
    code: 0,
    stderr: `edited ${key}: euros: 800 -> 80, likes: 3 -> 5\n`
  })
  expect((await peer.get(['expenses', 'paint'])).siblings).toMatchObject([{ expiresAt }])
  await comeBack()
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint: { ...paint, paid: true, likes: 6 } })
})

test('with a model, it adds entries of every kind, and says what is wrong with a value', async () => {
  const { peer, run, ok } = await book()
  await ok('put', '["expenses:home","a"]', '--value', '\uFEFF{"title":"A"}\r\n', ...withModel)
  await ok('put', '["secrets","door"]', '--value', '{"pin":"2"}', ...withModel)
  await ok('put', '["settings","theme"]', '--value', '"dark"', ...withModel)
  expect(await contentsOf(expensesOf(peer).in('home'))).toMatchObject({
    a: { title: 'A', euros: 0 }
  })
  expect(await contentsOf(secretsOf(peer))).toEqual({ door: { pin: '2' } })
  expect(await contentsOf(settingsOf(peer))).toEqual({ theme: 'dark' })
  for (const [name, value, message] of [
    [key, '{"euros":"80"}', 'The field euros does not fit'],
    [key, '{"likes":null}', 'The field likes does not fit'],
    [key, '{"euro":80}', 'got one with "euro"'],
    [key, '{euros:80}', 'line 1, column 2: expected a name in double quotes'],
    [key, '{"euros":12345678901234567890}', 'the field euros has a number that'],
    ['["expense","paint"]', '{}', 'no collection for the list "expense"']
  ] as const)
    expect(await run(['put', name, '--value', value, ...withModel])).toMatchObject({
      code: 64,
      stderr: expect.stringContaining(message)
    })
  expect(await contentsOf(expensesOf(peer))).toEqual({})
})
