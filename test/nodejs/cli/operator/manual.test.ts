/** Runs the commands of the page on fixing data, which must print what it shows. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { flag, number, record, text } from '../../../../src/entry/nodejs.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { backEnd } from '../../app/server/app.ts'

const page = readText('docs/operating/fixing-data.md')
/** Steps that the page only describes. These come before its import, and `lastStep` after it. */
const beforeImport = `$ dynamesh export --collection expenses --model model.ts --data data
{"list":"expenses","id":"brush","value":{"title":"Brush","euros":4,"paid":false}}
{"list":"expenses","id":"paint","value":{"title":"Paint","euros":80,"paid":false}}
exported 2 entries
$ dynamesh export expenses.jsonl --collection expenses --model model.ts --data data
exported 2 entries
$ dynamesh import may.csv --list expenses --id No. --rename What=title --skip Shop --model model.ts --data data
dynamesh import: may.csv, line 4: "1.250" in the column "Euros" is ambiguous: 1.250 or 1250; say which with --decimal point or --decimal comma. Nothing was written. [ERR_VALUE_TYPE]
`
const lastStep = `$ dynamesh import rows.json --list expenses --fill-defaults --model model.ts --data data
~ ["expenses","paint"]  paid: false -> true
Change 1 entry? [y/N]
1 added, 1 changed, 0 unchanged
`
const rows = [
  { id: 'ladder', title: 'Ladder', euros: '35', paid: null },
  { id: 'paint', paid: true }
]
const blocksOf = (heading: string): readonly string[] =>
  [...page.matchAll(new RegExp(`^\`\`\`${heading}\n(.*?)^\`\`\`$`, 'gms'))].map(
    ([, body = '']) => body
  )
/** The order of standard output and standard error is not kept. */
const linesOf = (output: string): readonly string[] =>
  output
    .replace(/\d{4}-\S+Z/, 'TIME')
    .split(/\r?\n/)
    .filter(Boolean)
    .toSorted()

test('the commands of the page do what it says', async () => {
  const folder = await temporaryFolder()
  const { mesh } = await backEnd({ data: join(folder, 'data') })
  const [model = ''] = blocksOf('ts model.ts')
  const files = {
    'model.ts': model,
    'rows.json': JSON.stringify(rows),
    'may.csv': blocksOf('csv may.csv').join('')
  }
  for (const [name, body] of Object.entries({ ...files, 'package.json': '{"type":"module"}' }))
    await writeFile(join(folder, name), body)
  const expenses = mesh.peer.collection('expenses', {
    of: record({ title: text(), euros: number(), paid: flag() })
  })
  await expenses.put('brush', { title: 'Brush', euros: 4, paid: false })
  await expenses.put('paint', { title: 'Paint', euros: 800, paid: false })

  const steps = [...blocksOf('text').toSpliced(-1, 0, beforeImport), lastStep].flatMap(block =>
    block.split(/^\$ dynamesh /m).slice(1)
  )
  expect(steps.length).toBeGreaterThan(7)
  for (const step of steps) {
    const [line = '', ...shown] = step.split('\n')
    const words = [...line.matchAll(/'(.*?)'|\S+/g)].map(([word, quoted]) => quoted ?? word)
    const { code, text: output, stderr } = await runCommand(words, { folder, typed: 'y\n' })
    expect(code, stderr).toBe(step.includes('[ERR_') ? 64 : 0)
    if (words[0] !== 'backup') expect(linesOf(output + stderr)).toEqual(linesOf(shown.join('\n')))
    else {
      await expenses.delete('brush')
      await expenses.put('paint', { title: 'Paint', euros: 8, paid: false })
      await expenses.put('tape', { title: 'Tape', euros: 2, paid: false })
    }
  }
})
