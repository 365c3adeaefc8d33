import { expect, test } from 'vitest'
import { readText } from '../setup/project.ts'

test('each line about trust names a test that exists, and every kind of attacker has some', () => {
  const section =
    readText('docs/design/threat-model.md')
      .split('\n## ')
      .find(text => text.startsWith('Who is trusted with what')) ?? ''
  const rows = [...section.matchAll(/^\| (.*) \|$/gm)]
    .slice(2)
    .map(([, row = '']) => row.split(' | '))
  for (const [, , file = '', name = '?'] of rows) {
    const names = [
      ...readText(`test/${file.replaceAll('`', '')}`).matchAll(/(?:\btest|\))\(\s*(['"])(.*?)\1,/g)
    ].map(match => match[2] ?? '')
    expect(
      names.filter(each => each.includes(name)),
      `${file}: ${name}`
    ).toHaveLength(1)
  }
  expect(new Set(rows.map(([attacker]) => attacker))).toEqual(
    new Set([
      'stranger',
      'client',
      'replica',
      'relay',
      'page of another site',
      'another user of the machine'
    ])
  )
})
