/** What 0.11.0 has added to the form of values. Users store it, so every later release reads it. */
import { expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { arrivalOf } from '../../../../src/store/crdt/arrivals.ts'
import { number, record, text } from '../../../../src/store/crdt/data-types.ts'
import { decodeStoreText } from '../../../../src/store/crdt/dot-store.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { placesIn } from '../../../../src/dynamo/core/forwarding-address.ts'
import { siblingsOf, World } from './pages.ts'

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

test('a short stamp is replaced like a long one, and a stamp may hold its writer', () => {
  const format = dataTypeFormat({ of: record({ title: text() }) })
  // The packed ids of the digits 1 and 2, which are 0 and 1 in base 58.
  const [zero, one] = ['#'.repeat(40), `${'#'.repeat(39)}$`]
  const stored = [
    `["k9Z${zero}",1,4094,"\\"Milk\\""]`,
    `["abc${zero}",1,5000,"\\"Oat milk\\""]`,
    `["&${one}dddddk9ABZ",1,6000,"\\"Soy milk\\""]`
  ].map(value => new TextEncoder().encode(`[1,[],[[],[[".title",[[],[["=",[[${value}],[]]]]]]]]]`))
  const shown = { value: 'Soy milk', writer: `12D3KooW${'1'.repeat(43)}2` }
  expect(format.read(siblingsOf(...stored)).conflicts).toMatchObject({
    title: [{ value: 'Oat milk', writer: `12D3KooW${'1'.repeat(44)}`, wallTimeMs: 5000, shown }]
  })
})

test('a moved entry names its source, and its forwarding address its destination', () => {
  const moved = String.raw`[1,[[">eb1f2d1dce72",0]],[[],[[".euros",[[],[["=",[[["*ILltRkqQA",1,1799407414829,"8"]],[]]]]]],["@m",[[[">",0,1799407414977,"[\"53ae5893\",\"5813fe45\",[\"new\",\"7\"]]"]],[]]],["@w",[[["~EmczmcsKFetVubnBkDRUqZRn5KmAH2qMKpto8zJBRfmp",0,0,"0"]],[]]]]]]`
  expect(arrivalOf(decodeStoreText(moved))?.from).toEqual(['new', '7'])
  const archived = moved.replace(String.raw`[\"new\",\"7\"]`, String.raw`null,\"d0d77dc7\"`)
  expect(arrivalOf(decodeStoreText(archived))).toMatchObject({
    from: undefined,
    leftOut: ['d0d77dc7']
  })
  expect(placesIn([{ text: '[["paid","7"]]', hybridTime: 1 }])).toEqual([['paid', '7']])
})

test('an upgraded entry tells an old app which field was converted', () => {
  const upgraded = String.raw`[2,[],[[],[[".cents",[[],[["=",[[["^c9eeebca088c73de9f",1,1,"800"]],[]]]]]],[".euros",[[],[["=",[[["*ILltRkqQB",1,1799407415064,"8"]],[]]]]]],["<",[[["^c9eeebca",2,1,"[1,[],[[],[[\".euros\",[[],[[\"=\",[[[\"*ILltRkqQB\",1,1799407415064,\"8\"]],[]]]]]],[\"@w\",[[[\"~EmczmcsKFetVubnBkDRUqZRn5KmAH2qMKpto8zJBRfmp\",0,0,\"0\"]],[]]]]]]"]],[]]],["@u",[[["1\n.euros\n.cents",1,2,"0"]],[]]],["@w",[[["~EmczmcsKFetVubnBkDRUqZRn5KmAH2qMKpto8zJBRfmp",0,0,"0"]],[]]],["^",[[["^c9eeebca088c73de9f",1,1799407415064,"[2,[],[]]"]],[]]]]]]`
  const old = dataTypeFormat({ of: record({ euros: number() }) })
  const siblings = siblingsOf(new TextEncoder().encode(upgraded))
  expect(old.read(siblings)).toMatchObject({ value: { euros: 8 }, newerVersion: 2 })
  const page = new World(prng(1)).open('ben')
  expect(() => page.update(old, siblings, () => ({ euros: 9 }))).toThrow(
    expect.objectContaining({ code: 'ERR_STORE_VERSION' })
  )
})
