/** `dynamesh export` and `import`. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Doc } from 'yjs'
import { siblingOf } from '../../../../src/store/api/unstored-sibling.ts'
import { EntryFormat } from '../../../../src/cli/data/entries/entry-format.ts'
import { CheckedWrites } from '../../../../src/cli/transfer/checked-writes.ts'
import { decodedChunks } from '../../../../src/cli/transfer/decoded-chunks.ts'
import { recordTexts, type RecordText } from '../../../../src/cli/transfer/record-texts.ts'
import { counter } from '../../../../src/entry/nodejs.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { book, contentsOf, ring, withModel } from './book.ts'
import { expensesOf, paint, secretsOf } from './model.ts'

const intoExpenses = ['import', '-', '--list', 'expenses', ...withModel]

test('a collection goes from an app to a ring, with all that its lists hold', async () => {
  const [from, to] = [await book(), await ring()]
  const [odd, expiresAt] = ['a\n\u202E"😀', Date.now() + 3_600_000]
  await expensesOf(from.peer).put('paint', paint, { expiresAt })
  await expensesOf(from.peer)
    .in(odd)
    .put(odd, { ...paint, title: odd, likes: 0, tags: [] })
  await from.peer.put(['expenses2', 'other'], null, 'x')
  const raw = { json: '{"a":1}', text: '12345678901234567890', bytes: Uint8Array.of(255, 0) }
  for (const [id, value] of Object.entries(raw))
    await from.peer.put(['expenses:raw', id], null, value)
  const doc = new Doc()
  const note = syncDoc(from.peer, 'expenses:raw/note', doc)
  doc.getText().insert(0, 'Soup')
  await note.stop()

  for (const flags of [withModel, []]) {
    const file = join(to.folder, `${flags.length}.jsonl`)
    const importing = ['import', file, '--any-team', ...withModel]
    await from.ok('export', file, '--collection', 'expenses', ...flags)
    expect(await readFile(file, 'utf8')).toMatch(/^\{"list":"expenses","id":"paint","value":\{/)
    expect(await to.servers[0]?.ok(...importing, '--dry-run')).toMatchObject(
      flags.length > 0 ? { added: 7 } : { unchanged: 7 }
    )
    if (flags.length > 0) await to.ok(...importing)
  }
  const exported = async ({ run }: Pick<typeof to, 'run'>): Promise<string> =>
    (await run(['export', '--collection', 'expenses'])).text
  expect(await exported(to)).toBe(await exported(from))
  expect((await to.peer.get(['expenses', 'paint'])).siblings).toMatchObject([{ expiresAt }])
  const copy = new Doc()
  const again = syncDoc(to.peer, 'expenses:raw/note', copy)
  await again.caughtUp()
  await again.stop()
  expect(copy.getText().toJSON()).toBe('Soup')
})

test('an entry that a user adds after the check is edited, and its counter is not doubled', async () => {
  const { peer, run } = await book()
  const afterCheck = vi.spyOn(CheckedWrites.prototype, 'batches')
  afterCheck.mockImplementation(async function* (this: CheckedWrites) {
    afterCheck.mockRestore()
    await expensesOf(peer).put('b', { ...paint, likes: 2 })
    yield* this.batches()
  })
  const stdin = '{"id":"a","euros":1,"likes":3}\n{"id":"b","euros":80,"likes":3}'
  expect((await run(intoExpenses, { stdin })).text).toContain('1 added, 1 changed, 0 unchanged')
  expect(await contentsOf(expensesOf(peer))).toMatchObject({
    a: { likes: 3 },
    b: { ...paint, likes: 3 }
  })
})

test('a file is imported without a temporary folder too', async () => {
  const { peer, folder, ok } = await book()
  await writeFile(join(folder, 'in.jsonl'), '{"id":"a","euros":1,"likes":3}')
  vi.stubEnv('TMPDIR', join(folder, 'missing'))
  onTestFinished(() => void vi.unstubAllEnvs())
  await ok('import', 'in.jsonl', '--list', 'expenses', ...withModel)
  expect(await contentsOf(expensesOf(peer))).toMatchObject({ a: { likes: 3 } })
})

test('an export decrypts only with the model, and asks before it replaces a file', async () => {
  const { peer, folder, run, ok } = await book()
  await secretsOf(peer).put('door', { pin: '1234' })
  const words = ['export', 'out', '--list', 'secrets']
  expect(await ok(...words)).toMatchObject({ entries: 1, asBytes: 1 })
  expect((await run([...words, ...withModel])).code).toBe(64)
  expect((await run(['export', 'out', '--list', 'secret', '--yes'])).code).toBe(1)
  await secretsOf(peer).delete('door')
  expect(await ok('export', 'none', '--list', 'secrets', ...withModel)).toMatchObject({
    entries: 0
  })
  await ok('import', 'out')
  await ok(...words, '--yes', ...withModel)
  expect(JSON.parse(await readFile(join(folder, 'out'), 'utf8'))).toEqual({
    list: 'secrets',
    id: 'door',
    value: { pin: '1234' }
  })
})

const rows = [
  { id: 'a', euros: 0, title: 'Ä "}] \\', tags: ['y', 'x'] },
  { id: 7, euros: 1.5 }
]
const lines = rows.map(row => JSON.stringify(row))
const forms = {
  lines: lines.join('\n'),
  windows: `\uFEFF\r\n${lines.join('\r\n\r\n')}\r\n`,
  array: JSON.stringify(rows),
  indented: JSON.stringify(rows, undefined, '\t'),
  jq: rows.map(row => JSON.stringify(row, undefined, 2)).join('\n'),
  sequence: lines.map(line => `\u001E${line}\n`).join('')
}

test('an import takes the forms in which people save JSON', async () => {
  const { peer, run } = await book()
  const mongoexport = JSON.stringify(rows.map(row => ({ ...row, id: { $oid: String(row.id) } })))
  for (const [name, stdin] of Object.entries({
    ...forms,
    mongoexport,
    gzip: gzipSync(forms.lines)
  })) {
    const words = ['import', '-', '--list', `expenses:${name}`, '--any-team', ...withModel]
    expect((await run(words, { stdin })).text).toBe('2 added, 0 changed, 0 unchanged\n')
    expect((await run(words, { stdin })).text).toBe('0 added, 0 changed, 2 unchanged\n')
    expect(await contentsOf(expensesOf(peer).in(name))).toMatchObject({
      a: { title: rows[0]?.title, tags: ['x', 'y'], euros: 0 },
      7: { euros: 1.5 }
    })
  }
})

test('JSON in UTF-16 is refused, until --encoding names it', async () => {
  const { run } = await book()
  for (const [index, mark] of ['\uFEFF', ''].entries()) {
    const stdin = Buffer.from(mark + lines.join('\r\n'), 'utf16le')
    const words = ['import', '-', '--list', `expenses:${index}`, '--any-team', ...withModel]
    expect((await run(words, { stdin })).stderr).toMatch(/line 1: .*UTF-8.*--encoding/)
    expect((await run([...words, '--encoding', 'utf-16le'], { stdin })).text).toBe(
      '2 added, 0 changed, 0 unchanged\n'
    )
  }
})

test('an expiry is a time with its zone', async () => {
  const { run } = await book()
  const said = async (expiresAt: string): Promise<string> => {
    const stdin = JSON.stringify({ list: 'expenses', id: 'a', value: { euros: 1 }, expiresAt })
    const { text, stderr } = await run(['import', '-', '--dry-run', ...withModel], { stdin })
    return text + stderr
  }
  expect(await said('2999-01-31 12:00:00+0100')).toMatch(/^1 to add/)
  expect(await said('2001-01-31T12:00:00Z')).toMatch(/^0 to add.*1 left out/)
  expect(await said('2999-01-31T12:00:00')).toContain('line 1: the field expiresAt')
})

test('an empty file fails, unless it is known to be JSON lines', async () => {
  const { run, ok, folder } = await book()
  const said = async (name: string, content: string | Buffer, ...flags: string[]) => {
    if (name !== '-') await writeFile(join(folder, name), content)
    const { code, stderr } = await run([...intoExpenses.with(1, name), ...flags])
    return `${code} ${/is empty|has no records/.exec(stderr)?.[0]}`
  }
  for (const name of ['-', 'rows', 'rows.csv', 'rows.json', 'rows.jsonl.gz'])
    expect(await said(name, '')).toBe('64 is empty')
  expect(await said('rows.csv', '\uFEFF\r\n')).toBe('64 is empty')
  expect(await said('rows.csv.gz', gzipSync(''))).toBe('64 is empty')
  expect(await said('rows.jsonl', '', '--format', 'csv')).toBe('64 is empty')

  expect(await said('rows.csv', 'id,title\n')).toBe('0 has no records')
  expect(await said('rows.json', '[]')).toBe('0 has no records')
  expect(await said('rows.jsonl.gz', gzipSync(''))).toBe('0 has no records')
  expect(await said('-', '', '--format', 'json')).toBe('0 has no records')
  await ok('export', 'none.jsonl', '--list', 'expenses', ...withModel)
  expect(await run(intoExpenses.with(1, 'none.jsonl'))).toMatchObject({ code: 0 })
})

test('records and their lines are the same wherever a read ends', async () => {
  const cut = (bytes: Buffer, at: number) =>
    Readable.from(
      recordTexts(
        decodedChunks(Readable.from([bytes.subarray(0, at), bytes.subarray(at)]), undefined)
      )
    ).toArray() as Promise<RecordText[]>
  for (const bytes of Object.values(forms).map(form => Buffer.from(form))) {
    const whole = await cut(bytes, bytes.length)
    expect(whole.map(({ text }) => JSON.parse(text) as unknown)).toEqual(rows)
    for (let at = 2; at < bytes.length; at++) expect(await cut(bytes, at)).toEqual(whole)
  }
})

test('a bad record is named with its line and field, before anything is written', async () => {
  const { peer, run } = await book()
  const good = Array.from({ length: 300 }, (_, id) => `{"id":${id},"euros":1}\r\n`).join('')
  for (const [ending, message] of [
    ['{"id":"x","euros":[1]}', 'line 301: The field euros does not fit'],
    ['\n\n{"id":"x","euro":1}', /line 303: .*"euro"/],
    [
      '{"title":"x"}\n{"id":null}',
      /line 301: the field id is missing.*line 302: the field id must/
    ],
    ['{"id":"x"\n{"id":"y"}', "line 301, column 10: expected ',' or '}'"],
    ['{"id":"x","title":"cut', 'line 301, column 23: a text has no closing quote'],
    [
      '{"id":"x","euros":1234567890123456789}',
      'the field euros has a number that JavaScript would round'
    ],
    ['{"id":"5","euros":1}', 'line 301: the id of ["expenses","5"] is in line 6 already'],
    ['id,title', 'line 301: this is no JSON record'],
    ['[{\n  "id": "x",\n  "paid": []\n}]', 'line 303, column 3: The field paid'],
    ['[{\n  "id": "x",\n  "paid": 2\n}]', 'line 303, column 3: "2" in the column "paid"'],
    ['[{"id":"x"},', "the array has no ']'"],
    [`{"id":"${'x'.repeat(2000)}"}`, 'line 301: key has 2000 bytes'],
    [`{"id":"x","title":"${'x'.repeat(2 ** 20)}"}`, /line 301: value has \d+ bytes/],
    ['{"id":"x","title":"\xE4"}', 'line 301: the file is not text in UTF-8']
  ] as const) {
    const { code, stderr } = await run(intoExpenses, {
      stdin: Buffer.from(good + ending, 'latin1')
    })
    expect(stderr).toMatch(message)
    expect([code, stderr]).toEqual([64, expect.stringContaining('Nothing was written.')])
  }
  expect(await expensesOf(peer).keys()).toEqual([])
})

test('an import asks before it changes an entry, and wrecks none', async () => {
  const { peer, folder, run, answering } = await book()
  await expensesOf(peer).put('paint', paint)
  await writeFile(join(folder, 'rows'), '{"id":"paint","euros":8}\n{"id":"new","euros":1}')
  const words = ['import', 'rows', '--list', 'expenses']
  expect((await run(words)).stderr).toContain('--model FILE')
  expect((await run([...words, ...withModel])).stderr).toMatch(/euros: 80 -> 8.*add --yes/s)
  const stdin = '{"list":"expenses","id":"paint","kind":"json","value":{"euros":8}}'
  expect((await run(['import', '-', '--yes'], { stdin })).stderr).toContain('place of an entry')
  expect(await contentsOf(expensesOf(peer))).toEqual({ paint })
  expect(await answering('yes\n', [...words, ...withModel])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('\rimporting: 2 of 2 records')
  })
  expect((await expensesOf(peer).get('paint')).value).toEqual({ ...paint, euros: 8 })
})

test('an import that is stopped halfway is finished by the next, and no count doubles', async () => {
  const { peer, run } = await book()
  const stdin = Array.from({ length: 1100 }, (_, id) => `{"id":${id},"euros":1,"likes":2}\n`).join(
    ''
  )
  const stop = new AbortController()
  peer.addEventListener('key:changed', () => stop.abort('SIGINT'), { once: true })
  expect(await run(intoExpenses, { stdin, interrupted: stop.signal })).toMatchObject({
    code: 130,
    stderr: expect.stringContaining('Run it again')
  })
  expect((await run(intoExpenses, { stdin })).text).toMatch(/^[1-9]\d* added, 0 changed, [1-9]/)
  const likes = Object.values(await contentsOf(expensesOf(peer))).map(one => one.likes)
  expect(likes).toEqual(Array.from({ length: 1100 }, () => 2))
})

test('a count does not double if the write of a killed import arrives after that of the next', () => {
  const format = new EntryFormat({ of: counter() }, { cluster: 'shop' }, ['likes', 'a'])
  const attempts = [1, 2].map(() => siblingOf(format.edit([], 3) as Uint8Array))
  expect(format.read(attempts).value).toBe(3)
})
