import { describe, expect, test } from 'vitest'
import { json } from '../../../../src/entry/nodejs.ts'
import { errorOf } from '../../../setup/peers.ts'
import { throwing, trap } from '../traps.ts'

const nested = (depth: number): unknown =>
  Array.from({ length: depth }).reduce<unknown>(inner => [inner], 0)

describe('the JSON codec', () => {
  const cycle: Record<string, unknown> = {}
  cycle['a'] = { b: cycle }
  const named = Object.assign([1], { name: 2 })
  test.each([
    ['a cycle', cycle, '$.a.b'],
    ['a BigInt', { a: { b: 1n } }, '$.a.b'],
    ['NaN', { a: [0, Number.NaN] }, '$.a[1]'],
    ['Infinity', [Number.NEGATIVE_INFINITY], '$[0]'],
    ['minus zero', { a: -0 }, '$.a'],
    ['a Date', { at: new Date(0) }, '$.at'],
    ['a Map', new Map(), '$'],
    ['a function', { f: () => 1 }, '$.f'],
    ['undefined', undefined, '$'],
    ['undefined in an array', [undefined], '$[0]'],
    ['a hole', { a: Array.from({ length: 0 }, Number).concat(new Array<number>(2)) }, '$.a'],
    ['an array with names', named, '$'],
    ['a symbol for a value', [Symbol('s')], '$[0]'],
    ['a symbol for a name', { [Symbol('s')]: 1 }, '$'],
    ['toJSON', { toJSON: () => 1 }, '$'],
    ['bytes', { b: new Uint8Array(1) }, '$.b'],
    ['a getter that throws', throwing('a'), ''],
    ['a proxy that throws', trap, '']
  ])('refuses %s, with its path', async (_what, value, path) => {
    const error = await errorOf(() => json<unknown>().encode(value))
    expect(error).toMatchObject({ code: 'ERR_VALUE_NOT_SERIALIZABLE', outcome: 'none' })
    expect(error.message).toContain(path === '' ? 'trap' : `at ${path} `)
  })

  test('takes 64 levels and no more', async () => {
    const codec = json<unknown>()
    expect(codec.decode(codec.encode(nested(64)))).toEqual(nested(64))
    expect(await errorOf(() => codec.encode(nested(65)))).toMatchObject({
      code: 'ERR_VALUE_TOO_DEEP'
    })
    expect(await errorOf(() => codec.encode(nested(10_000)))).toMatchObject({
      code: 'ERR_VALUE_TOO_DEEP'
    })
  })

  test('an own __proto__ stays an own property', () => {
    const codec = json<object>()
    const read = codec.decode(codec.encode(JSON.parse('{"__proto__":{"polluted":true}}') as object))
    expect(Object.getPrototypeOf(read)).toBe(Object.prototype)
    expect(Object.keys(read)).toEqual(['__proto__'])
    expect('polluted' in {}).toBe(false)
  })
})
