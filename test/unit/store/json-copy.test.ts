/** The copy that each edit makes of its value. */
import { expect, test } from 'vitest'
import { jsonCopy, jsonText } from '../../../src/store/peer/collections/json-codec.ts'

test('a copy shares no object with its value', () => {
  const value = { rows: [{ tags: ['a'] }], note: null }
  const copy = jsonCopy(value)
  value.rows[0]?.tags.push('b')
  expect(copy).toStrictEqual({ rows: [{ tags: ['a'] }], note: null })
})

test('a copy has 0 for -0 and no undefined property, and its value stays as it is', () => {
  const make = (): unknown => ({ amount: -0, gone: undefined, rows: [-0, { gone: undefined }] })
  const value = make()
  expect(jsonCopy(value)).toStrictEqual({ amount: 0, rows: [0, {}] })
  expect(value).toStrictEqual(make())
})

test('a text leaves its value as it is', () => {
  const value = { gone: undefined, rows: [0] }
  expect(jsonText(value)).toBe('{"rows":[0]}')
  expect(value).toStrictEqual({ gone: undefined, rows: [0] })
})

test('an own __proto__ stays an own key of a copy', () => {
  const text = '{"__proto__":{"a":1}}'
  const copy = jsonCopy<unknown>(JSON.parse(text))
  expect(JSON.stringify(copy)).toBe(text)
  expect(Object.getPrototypeOf(copy)).toBe(Object.prototype)
})

test.each([
  [{ rows: [1, undefined] }, '$.rows[1]'],
  [{ at: { day: new Date(0) } }, '$.at.day'],
  [[{ amount: Number.NaN }], '$[0].amount']
])('a copy of %o is refused at %s', (value, path) => {
  expect(() => jsonCopy(value)).toThrow(`The value at ${path} is`)
})
