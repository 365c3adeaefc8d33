/** The stored form of stamps and writers. It is in users' values, so every later release reads it. */
import { expect, test } from 'vitest'
import { record, text } from '../../../../src/store/crdt/data-types.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { siblingsOf } from './pages.ts'

const ada = `12D3KooW${'0'.repeat(44)}`
const ben = `12D3KooW${'1'.repeat(44)}`
const entry = (value: string, writer: string): string =>
  `[1,[],[[],[[".title",[[],[["=",[[${value}],[]]]]]],["@w",[[["${writer}",0,0,"0"]],[]]]]]]`

const unstamped = '[1,[],[[],[[".title",[[],[["=",[[["",0,1000,"\\"Milk\\""]],[]]]]]]]]]'
const first = entry('["*AE3Zaaaaa<rs>",2,2000,"\\"Cow milk\\""]', `~${'0'.repeat(44)}`)
const adas = entry('["*AE3Zbbbbbaaaaa(2)<rs>",1,3000,"\\"Oat milk\\""]', `~${'0'.repeat(44)}`)
const bens = entry('["*BSzlcccccaaaaa(2)<rs>",1,4000,"\\"Soy milk\\""]', `~${'1'.repeat(44)}`)

test('two concurrent values stay, and those that they have replaced go', () => {
  const format = dataTypeFormat({ of: record({ title: text() }) })
  const stored = [unstamped, first, adas, bens].map(each => new TextEncoder().encode(each))
  const shown = { value: 'Soy milk', writer: ben, wallTimeMs: 4000 }
  const expected = {
    value: { title: 'Soy milk' },
    conflicts: {
      title: [{ path: ['title'], value: 'Oat milk', writer: ada, wallTimeMs: 3000, shown }]
    }
  }
  expect(format.read(siblingsOf(...stored))).toMatchObject(expected)
  expect(format.read(siblingsOf(format.merge(siblingsOf(...stored))))).toMatchObject(expected)
})
