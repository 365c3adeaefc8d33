/** A later run gets the true result of a step from its record, or fails. */
import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { CachedResult } from '../../../src/app/actions/cached-result.ts'
import { recordOf, resultOf } from '../../../src/app/actions/step-record.ts'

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

test('an id of a database gives its text, as it did in 0.4.0', () => {
  class Id {
    toJSON(): string {
      return 'a7'
    }
  }
  class ObjectId extends Id {
    override toString(): string {
      return this.toJSON()
    }
  }
  const { id, other } = repeated({ id: new ObjectId(), other: new Id() })
  expect([String(id), id.toString()]).toEqual(['a7', 'a7'])
  expect(() => (other as ObjectId).toString()).toThrow(lacking)
})

test('the fields of a parsed query, whose prototype has no constructor, come back', () => {
  const query = Object.assign(Object.create(Object.create(null) as object) as object, { page: '2' })
  expect(repeated(query).page).toBe('2')
})

function response() {
  const socket = Object.assign(new EventEmitter(), { isOpen: true })
  const data = { ids: [1, 2], at: new Date(1), seen: new Set([1]), sums: new Map([['a', 1]]) }
  const made = { data, socket, self: {} }
  return Object.assign(made, { self: made })
}

test.for<[string, boolean, (result: ReturnType<typeof response>) => unknown]>([
  ['its socket has closed', true, ({ socket }) => (socket.isOpen = false)],
  ['a list is reversed', false, ({ data }) => data.ids.reverse()],
  ['a date is set', false, ({ data }) => data.at.setTime(2)],
  ['a set has grown', false, ({ data }) => data.seen.add(2)],
  ['a map has another value', false, ({ data }) => data.sums.set('a', 2)],
  ['a field is replaced', false, ({ data }) => (data.ids = [])]
])('after %s, that a result in memory serves a later run is %s', ([, isTrue, change]) => {
  const result = response()
  const kept = new CachedResult(result, 'record')
  change(result)
  expect([kept.isTrueFor('record'), kept.isTrueFor('another')]).toEqual([isTrue, false])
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

test('bytes that are too many fail only when they are used, also in a record of 0.5.0', () => {
  const ofRelease = resultOf('{"exact":["lost bytes"]}', fail) as Buffer
  for (const pdf of [repeated(Buffer.alloc(600_000)), ofRelease]) {
    expect(() => pdf.length).toThrow(lacking)
    expect(() => Buffer.isBuffer(pdf)).toThrow(lacking)
    expect(() => Buffer.from(pdf)).toThrow(lacking)
    expect(() => new Blob([pdf as never])).toThrow(lacking)
    expect(() => JSON.stringify({ pdf })).toThrow(lacking)
  }
})

test('the records of 0.4.0 are read, and that release finds its JSON in the new ones', () => {
  expect([resultOf('{"result":[1]}', fail), resultOf('{}', fail)]).toEqual([[1], undefined])
  expect([recordOf([1]).text, recordOf(undefined).text]).toEqual(['{"result":[1]}', '{}'])
  expect(JSON.parse(recordOf(new Date(0)).text)).toMatchObject({ result: new Date(0).toJSON() })
})
