/** A later run gets the true result of a step from its record, or fails. */
import { expect, test } from 'vitest'
import { recordOf, resultOf } from '../../../src/bindings/actions/step-record.ts'

const lacking = new Error('The record lacks that.')
const fail = (): never => {
  throw lacking
}
const repeated = <Result>(result: Result): Result => resultOf(recordOf(result).text, fail) as Result

class Row {
  readonly #fields = { id: 7, paidAt: new Date(5) }
  readonly connection = { password: 'hunter2' }
  get id(): number {
    return this.#fields.id
  }
  get paidAt(): Date {
    return this.#fields.paidAt
  }
  toJSON(): unknown {
    return this.#fields
  }
}

class Charge {
  readonly cents = 500
  readonly error?: string
  refund(): number {
    return this.cents
  }
}

test.for<[string, unknown]>([
  ['JSON', { a: [1, 'two', null, { exact: ['lost'] }] }],
  ['undefined', undefined],
  ['undefined inside others', [undefined, { a: undefined }]],
  ['numbers that JSON lacks', [NaN, -0, Infinity, 2n ** 70n]],
  ['dates', { at: new Date(1), never: new Date(NaN) }],
  ['a URL', new URL('https://example.com/a?b')],
  ['maps and sets', new Map([[new Date(2), new Set([1n, 'a'])]])],
  ['bytes', [Buffer.from('ab'), Uint8Array.of(1, 255), Uint8Array.of(3).buffer, Buffer.alloc(0)]],
  ['an array with a field', Object.assign([1], { count: 1 })],
  ['a field named __proto__', [JSON.parse('{"__proto__": 1}'), 1n]]
])('%s comes back as it was', ([, result]) => {
  expect(recordOf(result).has).toBe('all')
  expect(repeated(result)).toStrictEqual(result)
})

test('an instance comes back with its fields, and all else about it fails', () => {
  const charge = repeated(new Charge())
  expect([charge.cents, charge.error]).toEqual([500, undefined])
  expect(() => charge.refund()).toThrow(lacking)
  expect(() => charge instanceof Charge).toThrow(lacking)
})

test('of an instance with toJSON, only the fields which that shows are recorded', () => {
  const row = repeated(new Row())
  expect([row.id, row.paidAt]).toEqual([7, new Date(5)])
  expect(JSON.stringify(row)).toBe(JSON.stringify(new Row()))
  expect(() => row.connection).toThrow(lacking)
  expect(recordOf(new Row()).text).not.toContain('hunter2')
})

test('a result with a cycle, a huge one and a function can be awaited, and not used', async () => {
  const cycle: { self?: unknown } = {}
  cycle.self = cycle
  for (const result of [cycle, 'x'.repeat(300_000), () => 1]) {
    const given = await Promise.resolve(repeated<unknown>(result))
    expect(() => String(given)).toThrow(lacking)
    expect(() => Object.keys(given as object)).toThrow(lacking)
  }
})

test('bytes that are too many fail at once', () => {
  expect(() => repeated(Buffer.alloc(600_000))).toThrow(lacking)
})

test('the records of 0.4.0 are read, and that release finds its JSON in the new ones', () => {
  expect([resultOf('{"result":[1]}', fail), resultOf('{}', fail)]).toEqual([[1], undefined])
  expect([recordOf([1]).text, recordOf(undefined).text]).toEqual(['{"result":[1]}', '{}'])
  expect(JSON.parse(recordOf(new Date(0)).text)).toMatchObject({ result: new Date(0).toJSON() })
})
