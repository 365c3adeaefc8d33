/** The tokenizer of a search, with sentences of real languages. */
import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { keysOfText, prefixesOfQuery, wordsVersion } from '../../../src/indexes/search/words.ts'
import { examples } from './word-examples.ts'

function finds(query: string, text: string): boolean {
  const [keys, prefixes] = [keysOfText(text), prefixesOfQuery(query)]
  return prefixes.length > 0 && prefixes.every(prefix => keys.some(key => key.startsWith(prefix)))
}

test.for(examples)('%s', ([, text, found, missed]) => {
  expect(found.filter(query => !finds(query, text))).toEqual([])
  expect(missed.filter(query => finds(query, text))).toEqual([])
})

test("a word is found with its article l' and without it, but a name keeps its D'", () => {
  for (const text of ['l’école, l’hôtel', 'école, hôtel'])
    expect(['école', "l'école", 'L’Hôt'].filter(query => !finds(query, text))).toEqual([])
  expect([finds("l'eau", 'l’école'), finds("D'Angelo", 'Angelo')]).toEqual([false, false])
})

test('every part of a text without spaces finds it, also where letters repeat', () => {
  const letters = Array.from('哈哈哈哈哈哈哈哈哈哈𠮷野家的牛肉饭很好吃哈哈')
  const parts = letters.flatMap((_, from) =>
    letters.slice(from).map((__, more) => letters.slice(from, from + more + 1).join(''))
  )
  expect(parts.filter(part => !finds(part, letters.join('')))).toEqual([])
})

test('a key is short however long its word is', () => {
  const text = `${'a'.repeat(100_000)} ${'奶'.repeat(10_000)}`
  expect(Math.max(...keysOfText(text).map(key => key.length))).toBe(40)
  expect(finds(text, text)).toBe(true)
})

test('a text is found at each key that is pressed, while one of its words is typed', async () => {
  const pieces = [...Array.from('0012359 .,:/-+#&()·™alü€月日년한กلاهשה'), "'", '2027', '250', '03']
  const word = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 14 })
  await fc.assert(
    fc.property(word, word, word, (before, typed, untyped) => {
      fc.pre(prefixesOfQuery(typed).length > 0)
      expect(finds(typed, `${before}\n${typed}${untyped}`)).toBe(true)
    }),
    { numRuns: 3000 }
  )
})

test.for([
  '1',
  '1.',
  '1-',
  '1 000',
  ',000',
  'a-',
  'a+',
  '0',
  '月1',
  '한',
  'ו',
  '★\u200d',
  'a\u0301',
  ' '
])('a long repetition of %j has few and short keys', piece => {
  const keys = keysOfText(piece.repeat(50_000))
  expect(keys.length).toBeLessThan(100)
  expect(keys.filter(key => key.length > 80)).toEqual([])
})

test('a letter keeps only its first 30 marks', () => {
  expect(keysOfText(`ཀ${'\u0f71\u0f72'.repeat(50_000)}`).map(key => key.length)).toEqual([31])
})

test('the keys of version 2, which stored indexes hold', () => {
  const hash = createHash('sha256')
  for (const [, text] of examples) hash.update(keysOfText(text).join('\n'))
  // Beyond the first two planes there are only Han, tags and characters that nobody has assigned.
  for (let first = 0; first < 0x20000; first += 0x100) {
    const words = Array.from({ length: 0x100 }, (_, at) => `a${String.fromCodePoint(first + at)}b`)
    hash.update(keysOfText(words.join(' ')).join('\n'))
  }
  expect([wordsVersion, hash.digest('hex').slice(0, 16)]).toEqual([2, 'f4cdc35f71ccd52f'])
})
