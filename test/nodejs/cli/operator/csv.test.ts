/** Spreadsheets and the exports of other databases, through `dynamesh import` and `export`. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { guarded, unguarded } from '../../../../src/app/csv/formulas.ts'
import { startServer } from '../../../../src/entry/server.ts'
import { collectionsOf } from '../../../../src/entry/teams.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { smallRing } from '../../app/server/app.ts'
import { commands, contentsOf } from './book.ts'
import { model } from './firm-model.ts'

async function firm() {
  const data = await temporaryFolder()
  const mesh = await startServer({
    cluster: 'firm',
    data,
    startAnew: true,
    model,
    login: () => undefined,
    peer: smallRing
  })
  onTestFinished(mesh.stop)
  await mesh.teams.found('ada', 'Plumbers', { id: 'firm' })
  const tools = commands(await temporaryFolder(), [
    '--data',
    data,
    '--model',
    join(import.meta.dirname, 'firm-model.ts')
  ])
  const team = collectionsOf(mesh.peer, model).team('firm')
  let count = 0
  /** The entries that a file gives in a list of its own, or why it is refused. */
  const strictly = async (stdin: string | Buffer, flags = ''): Promise<unknown> => {
    const jobs = team.jobs.in(String(++count))
    const { code, stderr } = await tools.run(
      ['import', '-', '--list', jobs.list, ...flags.split(' ').filter(Boolean)],
      { stdin }
    )
    if (code === 0) return contentsOf(jobs)
    expect([code, await jobs.keys()], stderr).toEqual([64, []])
    return stderr
  }
  /** The same for a file that need not have all numbers of a job. */
  const imported = (stdin: string | Buffer, flags = ''): Promise<unknown> =>
    strictly(stdin, `${flags} --fill-defaults`)
  return { ...tools, data, peer: mesh.peer, team, imported, strictly }
}

test('a table comes in as people save it', async () => {
  const { imported } = await firm()
  const rfc = 'id,title,price,done\r\na,"Müller, ""5 €""\r\nBad",1234.5,true\r\n007,b ,,false'
  const german =
    'ID;Title ;PRICE;Done;\n\na;"Müller, ""5 €""\r\nBad";1.234,50;WAHR;\n;;;;\n007;b ;;;\n'
  for (const form of [
    rfc,
    gzipSync(rfc),
    `\uFEFF${german}`,
    `sep=;\n${german}`,
    `Jobs of "May", by title, price\nID;7\n\n${german}`,
    german.replaceAll(';', '\t'),
    'id, title, price, done\ra, "Müller, ""5 €""\r\nBad", "1,234.5", yes\r007, "b ", , 0'
  ])
    expect(await imported(form)).toMatchObject({
      a: { title: 'Müller, "5 €"\r\nBad', price: 1234.5, done: true },
      '007': { title: 'b ', price: 0, done: false }
    })
})

test('a table that is not UTF-8 is refused, until --encoding names its encoding', async () => {
  const { imported } = await firm()
  const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
  for (const [bytes, line, encoding, title] of [
    [Buffer.from('id,title\na,M\xFCller 5 \x80', 'latin1'), 2, 'windows-1252', 'Müller 5 €'],
    [Buffer.from('id,title\na,\xCA\xF0\xE0\xED', 'latin1'), 2, 'windows-1251', 'Кран'],
    [utf16('\uFEFFid\ttitle\r\na\tMüller\r\n'), 1, 'utf-16le', 'Müller'],
    // The next three are valid UTF-8.
    [utf16('id,title\na,Bath'), 1, 'utf-16le', 'Bath'],
    [utf16('id,title\na,Bath').swap16(), 1, 'utf-16be', 'Bath'],
    [Buffer.from('id,title\na,x\0y\n'), 2, 'utf-8', 'x\0y']
  ] as const) {
    expect(await imported(bytes)).toMatch(new RegExp(`line ${line}: .*UTF-8.*--encoding`))
    expect(await imported(bytes, `--encoding ${encoding}`)).toMatchObject({ a: { title } })
  }
  const appended = Buffer.concat([Buffer.from('id,title\na,Bath\n'), utf16('b,Roof\r\n')])
  for (const bytes of [utf16('id,title\na,Bath'), appended])
    for (const flags of ['', '--encoding utf-8', '--encoding windows-1252'])
      expect(await imported(bytes, flags)).toMatch(/zero bytes.*--encoding/)
})

test('a byte order mark that contradicts --encoding is refused, and names the right one', async () => {
  const { imported } = await firm()
  // Below a title, a misread mark would spoil no column's name, and so go unnoticed.
  const text = '\uFEFFJobs\nid,title\na,Müller\n'
  for (const [bytes, wrong, right] of [
    [Buffer.from(text), 'windows-1252', 'utf-8'],
    [Buffer.from(text, 'utf16le'), 'utf-16be', 'utf-16le'],
    [Buffer.from(text, 'utf16le').swap16(), 'utf-16', 'utf-16be']
  ] as const) {
    expect(await imported(bytes, `--encoding ${wrong}`)).toMatch(
      new RegExp(`line 1: .*byte order mark.*--encoding ${right}\\.`)
    )
    expect(await imported(bytes, `--encoding ${right}`)).toMatchObject({ a: { title: 'Müller' } })
  }
})

test('a cell gets the type of its field, and a doubt is settled by its column or a flag', async () => {
  const { imported } = await firm()
  const asTime = '--type madeMs=date --time-zone Europe/Berlin'
  for (const [field, cells, flags, expected] of [
    ['price', '1.234', '', /line 2: "1.234" .* ambiguous: 1.234 or 1234.*--decimal/],
    ['price', '1.234|2,5', '', 1234],
    ['price', '1.234|2.5', '', 1.234],
    ['price', '1.234|2.5|2,5', '', /ambiguous/],
    ['price', '1,234', '--decimal comma', 1.234],
    ['price', '2.5', '--decimal comma', /no number with a decimal comma/],
    ['price', '−1\u00A0234,5', '', -1234.5],
    ['price', '12,34,567', '', 1_234_567],
    ['price', '1.234E+05|2,5', '', 123_400],
    ['price', '5 kg', '', /is no number/],
    ['price', '1e999', '--round', /too large/],
    ['price', '12345678901234567', '', /--round/],
    ['visits', '2.5', '', /rounded to 3/],
    ['visits', '-2.5', '--round', -3],
    ['dueDate', '01/02/2027', '', /ambiguous: 2027-02-01 or 2027-01-02.*--dates/],
    ['dueDate', '01/02/2027|1/13/2027', '', '2027-01-02'],
    ['dueDate', '1.2.2027', '--dates day-first', '2027-02-01'],
    ['dueDate', 'March 4, 2027', '', '2027-03-04'],
    ['dueDate', '30.02.2027', '', /dueDate/],
    ['title', '01/02/2027', '', '01/02/2027'],
    ['title', '13/02/27', '--type title=date', /is no date/],
    ['dueDate', '1/13/27', '', /"1\/13\/27" .* all digits of the year/],
    ['dueDate', '46400', '', /"46400" .* is no date/],
    ['title', '4.00638E+12', '', /a spreadsheet cuts/],
    ['price', '4,00638E+12', '', /a spreadsheet cuts/],
    ['price', '4.00638E+12', '--round', 4_006_380_000_000],
    ['price', '6.02E+23', '', 6.02e23],
    ['title', '5" pipe|3" pipe', '', '5" pipe'],
    ['title', 'The "Rose"', '', 'The "Rose"'],
    ['title', 'NULL', '', 'NULL'],
    ['madeMs', '2027-07-01', '', /--type madeMs=date/],
    ['madeMs', '46000', asTime, /is no date/],
    ['madeMs', '2027-07-01 12:30', '--type madeMs=date', /--time-zone/],
    ['madeMs', '2027-07-01 12:30 AM', asTime, Date.parse('2027-06-30T22:30Z')],
    ['madeMs', '2027-10-31 02:30', asTime, /clocks change/],
    ['status', 'Billed ', '', 'billed'],
    ['status', '', '', 'open'],
    ['done', 'maybe', '', /is no flag/],
    ['tags', 'red, green', '', ['green', 'red']],
    ['tags', '1,5', '', /ambiguous as a list/],
    ['extra', '12', '', /--type extra=text or --type extra=number/],
    ['extra', '12', '--type extra=text', '12']
  ] as const) {
    const rows = cells.split('|').map((cell, id) => `${id};${cell}`)
    expect(await imported([`id;${field}`, ...rows].join('\n'), flags), cells).toEqual(
      expected instanceof RegExp
        ? expect.stringMatching(expected)
        : expect.objectContaining({ 0: expect.objectContaining({ [field]: expected }) })
    )
  }
})

test('a broken table is refused with its line', async () => {
  const { imported } = await firm()
  for (const [ending, message] of [
    ['c,"open\nd,x', 'line 6: a quote'],
    ['c,"open\nd,"x"\ne,y\n', 'line 6: a quote'],
    ['c,"5" pipe"', 'line 6: a quote'],
    ['c, "x"', 'line 6: a quote'],
    ['c,="007"', 'line 6: a quote'],
    ['c,x,y', 'line 6: the row has 3 cells'],
    ['c,x,', 'line 6: the row has 3 cells'],
    ['c', 'line 6: the row has 1 cell,'],
    [',x', 'line 6: the row has no id'],
    [' a,x', 'is in line 3 already'],
    ['1.23E+15,x', 'has cut the id'],
    ['1E+15,x', 'has cut the id'],
    ['id,title', 'line 6: the header is here again'],
    ['Total,2', 'line 6: the last row seems to be a total']
  ])
    expect(await imported(`Jobs\nid,title\na,"x\r\ny"\nb,z\n${ending}`)).toContain(message)
  expect(await imported('id,Size (")\r\n"a""",5"\r\n"b",""""', '--skip-unknown')).toHaveProperty([
    'a"'
  ])
  expect(await imported('id,title,title\na,b,c')).toContain('two columns')
  expect(await imported('id,title,Title\na,b,c')).toContain('both the field title')
  expect(await imported('id,title,\na,b,c')).toContain('no field for "column 3"')
  expect(await imported('id,price,title\na,1,250,\nb,2,')).toContain('line 2: the row has 4 cells')
  expect(await imported('id,title\na,b,\nc,d,')).toMatchObject({ c: { title: 'd' } })
  expect(await imported('title,2026\nTap,done\nPipe,x', '--new-ids --skip-unknown')).toContain(
    'line 1: the header may be here or in line 2'
  )
  expect(await imported('PK\x03\x04')).toContain('save the sheet as CSV')
})

test('flags choose the id, and rename or skip columns', async () => {
  const { imported, run } = await firm()
  const stdin = 'Nr,What,Due date,Pin\n1,Tap,2027-01-31,7\n'
  const tap = { title: 'Tap', dueDate: '2027-01-31' }
  expect(await imported(stdin)).toMatch(/"Nr", "What".*--id COLUMN.*--new-ids/)
  expect(await imported(stdin, '--id nr')).toContain('no field for "What", "Pin"')
  expect(await imported(stdin, '--id nr --rename what=title --skip pin')).toMatchObject({ 1: tap })
  expect(await imported(stdin, '--id What --rename What=title --skip-unknown')).toMatchObject({
    Tap: tap
  })
  expect(await imported(stdin, '--id nr --rename Waht=title --skip-unknown')).toContain('"Waht"')
  const again = async (): Promise<string> =>
    (
      await run(['import', '-', '--list', 'jobs:firm', '--new-ids'], {
        stdin: 'title,price,madeMs\nTap,1,1\nTap,1,1'
      })
    ).text
  expect([await again(), await again()]).toEqual([
    '2 added, 0 changed, 0 unchanged\n',
    '0 added, 0 changed, 2 unchanged\n'
  ])
})

test('the exports of MongoDB, Supabase, Firestore and Convex come in', async () => {
  const { imported } = await firm()
  const id = '12345678901234567'
  for (const [stdin, flags] of [
    [
      `{"_id":{"$oid":"${id}"},"price":{"$numberDecimal":"1.125"},"madeMs":{"$date":{"$numberLong":"1800000000123"}},"__v":0}`,
      '--skip __v'
    ],
    [
      `[{"id":${id},"title":null,"unit":null,"visits":null,"done":"","price":"1.1250","made_ms":"2027-01-15T08:00:00.123456+00:00"}]`,
      ''
    ],
    [
      `id,price,made_ms,tags,done\n${id},1.125,2027-01-15 09:00:00.123456+01,{},f`,
      '--decimal point'
    ],
    [
      `{"id":"${id}","value":{"price":1.125,"madeMs":{"_seconds":1800000000,"_nanoseconds":123000000},"__collections__":{}}}`,
      '--skip-unknown'
    ],
    [
      `{"_id":"${id}","_creationTime":1800000000123.00001,"price":1.125,"visits":0.0}`,
      '--rename _creationTime=madeMs --round'
    ]
  ] as const)
    expect(await imported(stdin, flags)).toMatchObject({
      [id]: {
        title: '',
        unit: 'h',
        visits: 0,
        done: false,
        price: 1.125,
        madeMs: 1_800_000_000_123
      }
    })
  expect(
    await imported(
      `{"id":1,"title":${id},"parts":{"tap":"2"},"extra":"3","old":${id}}`,
      '--skip old'
    )
  ).toMatchObject({ 1: { title: id, parts: { tap: 2 }, extra: '3' } })
  expect(await imported(`{"id":1,"extra":{"path":[${id}]}}`)).toContain('--round')
})

test('a team that does not exist is refused, however it is named', async () => {
  const { run, peer } = await firm()
  const said = async (stdin: string, ...flags: string[]): Promise<string> =>
    (await run(['import', '-', ...flags], { stdin })).stderr
  expect(await said('id,price,madeMs\na,1,1', '--list', 'jobs:frim')).toContain(
    'No team has the id frim'
  )
  expect(await said('id,price,madeMs\na,1,1', '--team', 'frim', '--collection', 'jobs')).toContain(
    '--any-team'
  )
  expect(await said('_list,id,price,madeMs\njobs:frim:old,a,1,1')).toContain(
    'No team has the id frim'
  )
  expect(await said('{"list":"jobs:frim","id":"a","value":{"price":1,"madeMs":1}}')).toContain(
    'No team has the id frim'
  )
  expect(await said('id,price,madeMs\na,1,1', '--list', 'jobs')).toContain(
    '--team ID --collection jobs'
  )
  const { jobs } = collectionsOf(peer, model).team('frim')
  expect(await jobs.keys()).toEqual([])
  await said('id,price,madeMs\na,1,1', '--list', 'jobs:frim', '--any-team')
  expect(await jobs.keys()).toEqual(['a'])
})

test('without defineModel, the id of a JSON row fills the field of its name too', async () => {
  const { data, folder } = await firm()
  await writeFile(
    join(folder, 'old.mjs'),
    `import { record, text } from 'dynamesh'
    export const collections = { old: { of: record({ id: text() }) } }`
  )
  const { run } = commands(folder, ['--data', data, '--model', 'old.mjs', '--list', 'old'])
  await run(['import', '-', '--id', 'ID'], { stdin: '{"ID":"c"}' })
  expect(JSON.parse((await run(['export'])).text)).toMatchObject({ id: 'c', value: { id: 'c' } })
})

test('without defineModel, a missing team is refused too, and an export is JSON under any name', async () => {
  const { data, folder } = await firm()
  await writeFile(
    join(folder, 'old.mjs'),
    `import { record, text } from 'dynamesh'
    export const collections = { old: { of: record({ title: text() }) } }
    export const rules = { roles: { admin: { old: 'write', members: 'manage' } } }`
  )
  const { run } = commands(folder, ['--data', data, '--model', 'old.mjs', '--list', 'old:later'])
  expect((await run(['import', '-'], { stdin: 'id,title\na,b' })).stderr).toContain('No team has')
  const stdin = '{"id":"a","title":"b"}'
  expect((await run(['import', '-'], { stdin })).stderr).toContain('No team has')
  expect((await run(['import', '-', '--any-team'], { stdin })).code).toBe(0)
  expect((await run(['export', 'old.csv'])).stderr).toContain('--format csv')
  expect(JSON.parse(await readFile(join(folder, 'old.csv'), 'utf8'))).toMatchObject({ id: 'a' })
})

test.each([
  '{"id":1,"price":null,"madeMs":1}',
  'id,price,madeMs\n1,NULL,1',
  'id,madeMs,price\n1,1,',
  'id,madeMs\n1,1',
  '{"id":1,"madeMs":1}',
  '{"id":1,"value":{"madeMs":1}}'
])('a missing number in %j does not become 0 unasked', async file => {
  const { strictly } = await firm()
  expect(await strictly(file)).toMatch(/"price".*--fill-defaults/)
  expect(await strictly(file, '--fill-defaults')).toMatchObject({ 1: { price: 0 } })
})

test('a row may leave out all but numbers, and also those of a record that exists', async () => {
  const { data, folder, strictly } = await firm()
  const job = { title: '', visits: 0, done: false, status: 'open', tags: [], parts: {} }
  for (const file of ['id,price,madeMs\n1,2,3', 'id,price,madeMs,visits,done,status\n1,2,3,,,'])
    expect(await strictly(file)).toMatchObject({ 1: job })

  await writeFile(
    join(folder, 'rooms.mjs'),
    `import { map, number, record, text } from 'dynamesh'
    const reading = record({ note: text(), degrees: number() })
    export const collections = { rooms: { of: record({ last: reading, days: map(reading) }) } }`
  )
  const { run } = commands(folder, ['--data', data, '--model', 'rooms.mjs', '--list', 'rooms'])
  const said = async (row: object): Promise<string> => {
    const stdin = JSON.stringify({ id: 'hall', ...row })
    const { text, stderr } = await run(['import', '-', '--yes'], { stdin })
    return text + stderr
  }
  expect(await said({})).toContain('no number for "last.degrees"')
  expect(await said({ last: { degrees: 0 }, days: { mon: { degrees: 9 } } })).toContain('1 added')
  expect(await said({ days: { mon: { note: 'cold' } } })).toContain('1 changed')
  expect(await said({ days: { tue: { note: 'warm' } } })).toContain('"days.tue.degrees"')
})

test('a null in an export stays, where that of a plain row may give the default', async () => {
  const { imported } = await firm()
  expect(await imported('{"id":1,"value":{"unit":null}}\n{"id":2,"unit":null}')).toMatchObject({
    1: { unit: null },
    2: { unit: 'h' }
  })
})

test('an exported table runs no formula, and comes back as it was', async () => {
  const { team, peer, ok, run, folder } = await firm()
  const titles = ['=1+1', "'=1", '-2', '\t@a', ' +1', 'a;=1;', 'a\n=1', 'Buy:\n- milk', '"😀",\r\n']
  const rest = {
    price: -1.234,
    visits: 2,
    done: true,
    dueDate: '',
    madeMs: 0,
    status: 'open',
    unit: 'm',
    tags: ['a'],
    parts: { tap: 1 },
    extra: { path: 'a' }
  }
  for (const title of titles) await team.jobs.put(title, { ...rest, title })
  await team.jobs.in('old').put('a', { ...rest, title: '', extra: null }, { expiresAt: 4e12 })
  await team.names.put('ada', '007')
  await team.plain.put('a', null, { id: 'Pasted:\nId,ID,Count,COUNT\n', count: 3 })
  for (const [name, file, ...flags] of [
    ['jobs', 'jobs.csv'],
    ['jobs', 'german.csv', '--separator', 'semicolon', '--decimal', 'comma'],
    ['names', 'names.tsv'],
    ['plain', 'plain.csv']
  ] as const) {
    const selected = ['--team', 'firm', '--collection', name]
    const before = await run(['export', ...selected])
    await ok('export', file, '--format', 'csv', ...selected, ...flags)
    await team[name].clear({ groups: ['old'] })
    await ok('import', file, ...selected)
    expect((await run(['export', ...selected])).text).toBe(before.text)
  }
  expect(await readFile(join(folder, 'names.tsv'), 'utf8')).toBe(
    '\uFEFF"id"\t"_value"\r\n"ada"\t"007"\r\n'
  )
  const rows = parse<{ title: string }>(await readFile(join(folder, 'jobs.csv')), {
    bom: true,
    columns: true
  })
  expect(new Set(rows.map(({ title }) => title))).toEqual(
    new Set([
      "'=1+1",
      "''=1",
      "'-2",
      "'\t@a",
      "' +1",
      "a;'=1;",
      "a\n'=1",
      'Buy:\n- milk',
      '"😀",\r\n',
      ''
    ])
  )

  await team.jobs.put('b', { ...rest, title: '😀'.slice(0, 1), unit: '' })
  expect((await run(['export', '--list', 'jobs:firm', '--format', 'csv'])).stderr).toContain(
    'some values in "title", "unit"'
  )
  await peer.put(['raw', 'a'], null, Uint8Array.of(255))
  const short = await run(['export', 'raw.csv', '--format', 'csv', '--list', 'raw', '--json'])
  expect([short.code, JSON.parse(short.text)]).toMatchObject([64, { entries: 0, leftOut: 1 }])
})

test('the apostrophes against formulas can be taken off any text', async () => {
  const unit = fc.constantFrom(...`'"=-@;,\t\n a(`.split(''))
  await fc.assert(
    fc.property(fc.string({ unit }), text => {
      expect(unguarded(guarded(text))).toBe(text)
      expect(guarded(text)).not.toMatch(/^[-@\t\n]|(^|[,;\t\n])"*(=|[-@]a*\()/)
    }),
    { numRuns: 3000 }
  )
})
