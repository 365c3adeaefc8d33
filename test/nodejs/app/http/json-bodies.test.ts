/**
 * A body means what its client meant, or is refused: its syntax, its kind of patch and its numbers.
 */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { faultsIn } from '../../../../src/app/runtime/json-faults.ts'
import { encrypted, json, number, record, type Codec } from '../../../../src/entry/nodejs.ts'
import { errorOf } from '../../../setup/peers.ts'
import { serve } from './served.ts'

const orders = { codec: json(), merge: 'last-write-wins' } as const
const path = '/collections/orders/entries/7'
const utf8Codec: Codec<string> = {
  encode: text => new TextEncoder().encode(text),
  decode: bytes => new TextDecoder().decode(bytes)
}
const saying = (words: string): object => ({
  error: { message: expect.stringContaining(words), outcome: 'none' }
})

describe('bad JSON', () => {
  test('is answered with the line, the column and the mistake', async () => {
    const { send } = await serve({ collections: { orders } })
    const cases: readonly [body: BodyInit, said: string][] = [
      ['{\n  "a": [1, 2,]\n}', "line 2, column 14: JSON has no comma before ']'"],
      ['{\r\n  "a": 1,\r\n  // euros\r\n}', 'line 3, column 3: JSON has no comments'],
      ['{"a": -Infinity}', 'line 1, column 7: JSON has no NaN and no Infinity'],
      ["{'a': 1}", 'line 1, column 2: expected a name in double quotes'],
      ['{"a": 1\n "b": 2}', "line 2, column 2: expected ',' or '}'"],
      ['"C:\\data"', 'line 1, column 4: JSON has no such escape'],
      ['{}\n{}', 'line 2, column 1: more follows'],
      ['[1,\n', 'line 2, column 1: expected a value, and the body ends'],
      ['milk', 'line 1, column 1: expected a value; a text needs double quotes'],
      [Buffer.from('[\n"Zoë"]', 'latin1'), 'not UTF-8 at line 2, column 4']
    ]
    for (const [body, said] of cases)
      expect(await send('PUT', path, body), said).toMatchObject({ status: 400, json: saying(said) })
  })

  test('is exactly what JSON.parse refuses', async () => {
    const pieces = fc.constantFrom(
      ...'{}[],:"\\ \n\t01-.eE+u/'.split(''),
      'true',
      'null',
      '"a"',
      '\\u00e9',
      ''
    )
    const damaged = fc
      .tuple(fc.json({ maxDepth: 3 }), fc.nat(), fc.nat(1), pieces)
      .map(([text, at, removed, piece]) =>
        text
          .split('')
          .toSpliced(at % (text.length + 1), removed, piece)
          .join('')
      )
    const isParsed = (text: string): boolean => {
      try {
        return JSON.parse(text) !== undefined
      } catch {
        return false
      }
    }
    const agrees = (text: string): boolean =>
      isParsed(text) === [...faultsIn(text)].every(({ kind }) => kind === 'number')
    await fc.assert(fc.property(fc.oneof(damaged, fc.string({ unit: pieces })), agrees), {
      numRuns: 2000
    })
  })

  test('gets a short answer, however much is wrong with it', async () => {
    const checked = { ...orders, schema: z.record(z.string(), z.array(z.string())) }
    const { send, peer } = await serve({ collections: { orders: checked } })
    const value = { ['long'.repeat(1000)]: Array<number>(500).fill(0) }
    expect(
      (await errorOf(() => peer.collection('orders', checked).put('7', null, value))).message.length
    ).toBeLessThan(30_000)
    const { status, bytes } = await send('PUT', path, JSON.stringify(value))
    expect([status, bytes.length < 2200]).toEqual([422, true])
  })
})

test('a patch of another kind, and a PUT of a part, are refused and change nothing', async () => {
  const { send } = await serve({ collections: { orders } })
  await send('PUT', path, '{"name":"Ada"}')
  const steps = '[{"op":"add","path":"/paid","value":true}]'
  for (const [method, body, type] of [
    ['PATCH', steps, 'application/json-patch+json'],
    ['PATCH', steps, 'application/json'],
    ['PATCH', '[]', 'application/json'],
    ['PATCH', '[]', 'text/plain'],
    ['PATCH', '{"paid":true}', 'application/strategic-merge-patch+json'],
    ['PUT', '{"paid":true}', 'application/merge-patch+json']
  ] as const) {
    const { status, headers } = await send(method, path, body, { 'content-type': type })
    expect([status, headers.get('accept-patch')], type).toEqual([
      415,
      'application/merge-patch+json'
    ])
  }
  expect((await send('PUT', path, '{}', { 'content-range': 'bytes 0-1/14' })).status).toBe(400)
  expect((await send('GET', path)).json['value']).toEqual({ name: 'Ada' })
  for (const type of [
    'Application/Merge-Patch+JSON; charset=utf-8',
    'application/json',
    'application/x-www-form-urlencoded'
  ])
    expect(
      (await send('PATCH', path, '{"paid":true}', { 'content-type': type })).status,
      type
    ).toBe(200)
  expect((await send('OPTIONS', path)).headers.get('accept-patch')).toBe(
    'application/merge-patch+json'
  )
})

test('an empty array that is named a merge patch, and one object with op and path, are merge patches', async () => {
  const { send } = await serve({ collections: { orders } })
  await send('PUT', path, '{"name":"Ada"}')
  await send('PATCH', path, '{"op":"remove","path":"/name"}', {
    'content-type': 'application/json'
  })
  expect((await send('GET', path)).json['value']).toEqual({
    name: 'Ada',
    op: 'remove',
    path: '/name'
  })
  await send('PATCH', path, '[]', { 'content-type': 'application/merge-patch+json' })
  expect((await send('GET', path)).json['value']).toEqual([])
})

describe('a number', () => {
  const changed = [
    '9007199254740993',
    '-1234567890123456768',
    '1000000000000000000000000',
    '3.14159265358979323846',
    '1.0000000000000001',
    '1e400',
    '1e-400'
  ]

  test('that would come back as another is refused', async () => {
    const { send, peer } = await serve({
      collections: { orders, sums: { of: record({ n: number() }) } }
    })
    for (const target of [path, '/collections/sums/entries/7']) {
      for (const digits of changed)
        for (const method of ['PUT', 'PATCH'])
          expect(await send(method, target, `{"n":${digits}}`)).toMatchObject({
            status: 422,
            json: saying(`${digits} at line 1, column 6`)
          })
    }
    expect((await send('PUT', path, '{"n":-0}')).status).toBe(422)
    expect(peer.status().keys).toBe(0)
    await send('PUT', '/collections/sums/entries/7', '{"n":-0}')
    expect((await send('GET', '/collections/sums/entries/7')).json['value']).toEqual({ n: 0 })
  })

  test('may be spelt in any way, and digits in a text are no number', async () => {
    const { send } = await serve({ collections: { orders } })
    await send(
      'PUT',
      path,
      '[1.50, 1E3, 0e999, 9007199254740992, 1e21, 0.10000000000000001, 1.00000000000000000000, "\\"1e400"]'
    )
    expect((await send('GET', path)).json['value']).toEqual([
      1.5,
      1000,
      0,
      2 ** 53,
      1e21,
      0.1,
      1,
      '"1e400'
    ])
    await fc.assert(
      fc.property(
        fc.double({ noNaN: true, noDefaultInfinity: true }),
        double => [...faultsIn(String(double))].length === 0
      )
    )
  })

  test('that is stored is neither shown rounded nor rounded by a PATCH of another field, and a PUT replaces it', async () => {
    const { send, peer } = await serve({ collections: { orders }, onError: () => {} })
    for (const digits of changed) {
      const stored = `{"payment":${digits},"paid":false}`
      for (const list of ['orders', 'untyped']) await peer.update([list, '7'], () => stored)
      const answers = [
        await send('PATCH', path, '{"paid":true}'),
        await send('GET', path),
        await send('GET', '/collections/untyped/entries/7')
      ]
      for (const answer of answers)
        expect(answer, digits).toMatchObject({ status: 409, code: 'ERR_VALUE_MALFORMED' })
      expect((await peer.get(['orders', '7'])).texts).toEqual([stored])
    }
    expect((await send('PUT', path, '{"paid":true}')).status).toBe(200)
    await peer.update(['orders', '7'], () => '{"celsius":-0.0}')
    expect((await send('GET', path)).json['value']).toEqual({ celsius: -0 })
  })

  test('is guarded inside an encrypted entry too, and is left to a codec that keeps it', async () => {
    const keys = [{ id: 'k', key: new Uint8Array(32).fill(1) }]
    const texts = { codec: utf8Codec, merge: 'last-write-wins' } as const
    const { send, peer } = await serve({
      collections: { orders: { ...orders, codec: encrypted(json(), keys) }, texts },
      onError: () => {}
    })
    await peer
      .collection('orders', { ...texts, codec: encrypted(utf8Codec, keys) })
      .put('7', null, '{"payment":9007199254740993}')
    expect(await send('PATCH', path, '{"paid":true}')).toMatchObject({
      status: 409,
      json: saying('would round')
    })
    await peer.put(['texts', '7'], null, '9007199254740993')
    expect((await send('GET', '/collections/texts/entries/7')).json['value']).toBe(
      '9007199254740993'
    )
  })
})
