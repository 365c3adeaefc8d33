/** Which sources say all about their function. */
import { expect, test } from 'vitest'
import { isClosedSource } from '../../../src/indexes/identity/closed-source.ts'

test.each([
  'e=>e.note',
  '({ kind, at }) => [[kind, at]]',
  '({note:e})=>e.split(/\\W+/).map(e=>[e])',
  '(entry, { id }) => [[entry.done ? null : -entry.at / 2, id]]',
  '({ a, b }) => `${a} and ${b ?? ""}`',
  'e => e.tags?.filter(Boolean).map((tag, at) => [tag.toLowerCase(), Math.min(at, e.at)])',
  'function keys(entry) { /* field */ if (entry.done) return []; return [[entry["at"]]] }',
  'keys({ at }) {\n  // by time\n  return [[at]]\n}',
  '() => [[]]'
])('%s is closed', source => expect(isClosedSource(source)).toBe(true))

test.each([
  'entry => entry[field]',
  'entry => fold(entry.title)',
  '({ [field]: text }) => text',
  '({ text = fallback }) => text',
  '({ note: text }) => note',
  'e => `${e.title} ${suffix}`',
  'e => `${`${suffix}`}`',
  'e => `${e.a /*}*/ + free}`',
  'e => [...extra]',
  'e => ({ free })',
  'e => e.done ? free : 0',
  'e => e.done?.5:free',
  'e => e.at / size / 2',
  'e => e.at++ / size / 2',
  'e => e.return / size / 2',
  'e => e.a.split(/\'/).concat(free, "\'")',
  'e => e.tags.map(t => t).concat(t)',
  'e => e.tags.reduce(t => t, t)',
  'e => e.tags.map(e.done ? t => t : t)',
  'e => { const t = 1; return t }',
  'e => new Date(e.at).getDay()',
  'e => e.title.toLocaleLowerCase()',
  'e => this.field',
  'function (e) { return arguments[0] }',
  'function () { [native code] }',
  'function String() { [native code] }',
  ''
])('%s is open', source => expect(isClosedSource(source)).toBe(false))
