/** Runs the commands of the pages on fixing and importing data, which must print what they show. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { flag, number, record, text } from '../../../../src/entry/nodejs.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'
import { runCommand } from '../../../setup/test-terminal.ts'
import { backEnd } from '../../app/server/app.ts'

const page =
  readText('docs/operating/fixing-data.md') + readText('docs/operating/import-and-export.md')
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
  const [[model = ''], [rows = '']] = [blocksOf('ts model.ts'), blocksOf('json rows.json')]
  const files = {
    'model.ts': model,
    'rows.json': rows,
    'may.csv': blocksOf('csv may.csv').join('')
  }
  for (const [name, body] of Object.entries({ ...files, 'package.json': '{"type":"module"}' }))
    await writeFile(join(folder, name), body)
  const expenses = mesh.peer.collection('expenses', {
    of: record({ title: text(), euros: number(), paid: flag() })
  })
  await expenses.put('brush', { title: 'Brush', euros: 4, paid: false })
  await expenses.put('paint', { title: 'Paint', euros: 800, paid: false })

  const steps = blocksOf('text').flatMap(block => block.split(/^\$ dynamesh /m).slice(1))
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
