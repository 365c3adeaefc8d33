/** Any user can store such entries. None of them may stop a tool that reads those of all users. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { controlClient } from '../../../../src/cli/access/control/client.ts'
import { openEntry } from '../../../../src/cli/console/entries.ts'
import { Fields } from '../../../../src/cli/console/fields.ts'
import { find } from '../../../../src/cli/console/lists.ts'
import { tableOf } from '../../../../src/cli/console/table.ts'
import { listedIn } from '../../../../src/cli/data/model/declarations.ts'
import { Model } from '../../../../src/cli/data/model/model.ts'
import { fromBase64Url } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { Collection, Peer } from '../../../../src/entry/nodejs.ts'
import { renderedEntries, renderedEntry, renderedScript } from '../../../../src/entry/rendered.ts'
import { book, contentsOf, withModel } from './book.ts'
import * as exports from './model.ts'

const { expensesOf, paint, settingsOf } = exports
const lists = ['expenses', 'settings']
const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)
const texts = {
  deep: nested(100),
  deepest: nested(20_000),
  'minus zero': '{"n":-0}',
  infinite: '{"n":1e999}',
  long: '{"n":12345678901234567890123}',
  surrogate: '"\\ud800"',
  proto: '{"__proto__":{"toJSON":1},"toString":1}'
}

/** Each list gets them as whole values, and the expenses also inside of a field. */
async function writeOddEntries(peer: Peer): Promise<void> {
  await expensesOf(peer).put('paint', { ...paint, photo: 'FIELD' as never })
  await settingsOf(peer).put('paint', null, 'white')
  const [entry = ''] = (await peer.get(['expenses', 'paint'])).texts
  const field = JSON.stringify(JSON.stringify('FIELD'))
  expect(entry).toContain(field)
  const writes = lists.flatMap(list => [
    ...Object.entries(texts).map(([id, text]) => peer.put([list, id], null, text)),
    peer.put([list, 'never'], null, entry, { expiresAt: Number.MAX_SAFE_INTEGER }),
    peer.put([list, 'late'], null, entry, { expiresAt: 8e15 }),
    peer.put([list, 'empty'], null, ''),
    peer.put([list, Uint8Array.of(255, 0)], null, entry),
    peer.put([Buffer.from(`${list}:\xff`, 'latin1'), 'a'], null, entry)
  ])
  for (const [id, text] of Object.entries(texts))
    writes.push(
      peer.put(['expenses', `${id} field`], null, entry.replace(field, JSON.stringify(text)))
    )
  await Promise.all(writes)
}

async function valuesIn(peer: Peer, list: string): Promise<unknown> {
  const { entries } = await peer.range(list)
  return entries.map(({ item, values }) => [item.join(), values.length])
}

test.each([[withModel], [[]]])('an export, its import and an undo go on: %j', async flags => {
  const [from, to] = [await book(), await book()]
  await writeOddEntries(from.peer)
  await from.ok('backup', 'night')
  for (const list of lists) {
    const [file, before] = [join(from.folder, list), await valuesIn(from.peer, list)]
    const succeeds = async (run: typeof from.run, ...words: string[]): Promise<string> => {
      const { code, stderr } = await run([...words, '--collection', list])
      expect(code, stderr).toBe(0)
      return stderr
    }
    const said = await succeeds(from.run, 'export', file, ...flags)
    if (flags.length > 0) expect(said).toContain(`["${list}","deepest"] goes out as its stored`)
    expect(await readFile(file, 'utf8')).toContain('"expiresAt":"9999-12-31T23:59:59.999Z"')
    await succeeds(to.run, 'import', file, ...withModel)
    expect(await valuesIn(to.peer, list)).toEqual(before)

    // One odd value takes the place of another, and the rest is deleted.
    const { entries } = await from.peer.range(list)
    for (const [at, { item, context }] of entries.entries())
      await (at % 2 === 0
        ? from.peer.put([list, item], context, nested(30_000))
        : from.peer.delete([list, item], context))
    await succeeds(from.run, 'undo', 'night', '--dry-run', '--json', ...flags)
    await succeeds(from.run, 'undo', 'night', '--dry-run', ...flags)
    await succeeds(from.run, 'undo', 'night', '--yes', ...flags)
    expect(await valuesIn(from.peer, list)).toEqual(before)
  }
  expect((await settingsOf(from.peer).get('paint')).value).toBe('white')
})

test('the console shows every row, and opens it', async () => {
  const { peer, data } = await book()
  await writeOddEntries(peer)
  const [access, { signal }] = [await controlClient(data), new AbortController()]
  for (const model of [new Model('model.ts', listedIn(exports)), undefined])
    for (const list of lists) {
      const store = { access, cluster: peer.cluster, model }
      const { rows } = await tableOf(store, new Fields({ list }), signal)
      expect(rows).toHaveLength((await peer.range(list)).entries.length)
      for (const { key } of rows)
        expect(JSON.stringify(await openEntry(store, fromBase64Url(key) as Uint8Array))).toContain(
          key
        )
      const found = await find(store, { id: 'deepest', showsInternal: false }, signal)
      expect(found.rows).toHaveLength(2)
    }
})

test('a rendered page has the other rows, and names one that it leaves out once', async () => {
  const { peer } = await book()
  await writeOddEntries(peer)
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const login = { user: 'ada', grants: lists.map(prefix => ({ prefix, read: true })) }
  for (const collection of [expensesOf(peer), settingsOf(peer)] as Collection<unknown>[]) {
    const rows = await renderedEntries(collection, login, { timeoutMs: 60_000 })
    expect(rows.entries.map(({ id }) => id)).toEqual(expect.arrayContaining(['never', 'paint']))
    expect(renderedScript(rows)).toContain('paint')
  }
  const one = (id: string) => renderedEntry(settingsOf(peer), id, login, { timeoutMs: 60_000 })
  expect((await one('minus zero')).entries).toEqual([{ id: 'minus zero', value: { n: 0 } }])
  expect([(await one('deepest')).entries, (await one('infinite')).entries]).toEqual([[], []])
  expect(warn.mock.calls.filter(([text]) => String(text).includes('"deepest"'))).toHaveLength(1)
})

test('a row with a column named value is not taken for a record of an export', async () => {
  const { peer, run, folder } = await book()
  const importing = async (list: string, ...rows: readonly object[]) => {
    await writeFile(join(folder, 'rows'), JSON.stringify(rows))
    return run(['import', 'rows', '--list', list, ...withModel])
  }
  for (const row of [{ value: 310 }, { value: [1] }, { kind: 'text', value: 'a' }]) {
    const { code, stderr } = await importing('settings', { id: 'may', ...row })
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining('may be a column')])
  }
  const rows = [
    { id: 'gas', kind: 'meter', value: 3 },
    { id: 'theme', key: 'colour', value: 'dark' }
  ]
  const records = [
    { list: 'settings', id: 'number', value: 310 },
    { id: 'object', value: { dark: true } }
  ]
  expect(await importing('settings', ...rows, ...records)).toMatchObject({ code: 0 })
  expect(await contentsOf(settingsOf(peer))).toEqual({
    gas: rows[0],
    theme: rows[1],
    number: 310,
    object: { dark: true }
  })
  expect(await importing('expenses', { id: 'paint', value: paint })).toMatchObject({ code: 0 })
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint })
})
