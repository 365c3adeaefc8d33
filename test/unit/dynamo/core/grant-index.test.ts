/** The index of a ticket's grants answers as a look at each grant would. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import {
  grantsKey,
  grantsList,
  keepsReading,
  type Grant
} from '../../../../src/dynamo/core/members/grants.ts'
import { itemKey, listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'

const name = fc.string({ unit: fc.constantFrom('a', 'b', '/', ':'), maxLength: 4 })

test('a key is granted exactly if some grant with that right ends at one of its separators', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.record({ prefix: name, read: fc.boolean(), write: fc.boolean() })),
      name,
      (given, key) => {
        const covers = (prefix: string): boolean =>
          key.startsWith(prefix) &&
          (/(^|\/)$/.test(prefix) || /^([/:]|$)/.test(key.slice(prefix.length)))
        const grants = given.map(grant => ({ ...grant, prefix: encodeUtf8(grant.prefix) }))
        for (const right of ['read', 'write'] as const)
          expect(grantsKey(grants, right, encodeUtf8(key))).toBe(
            given.some(grant => grant[right] && covers(grant.prefix))
          )
      }
    )
  )
})

test.each([
  ['notes:ada', 'notes:ada', true],
  ['notes:ada', 'notes:ada:work', true],
  ['notes:ada', 'notes:ada:a/b', true],
  ['notes:ada', 'notes:ada/work', false],
  ['notes:ada/', 'notes:ada', true],
  ['notes:ada/', 'notes:ada/work', false],
  ['notes:ada/work', 'notes:ada/work', true],
  ['notes', 'notes:ada/work', true],
  ['notes', 'notes/old', true]
])('the prefix %s covers the list %s and its documents: %s', (prefix, name, isCovered) => {
  const grants = [{ prefix: encodeUtf8(prefix), read: true, write: true }]
  const key = itemKey(encodeUtf8(name), encodeUtf8('a/b'))
  const answers = [encodeUtf8(name), logOf(key)].flatMap(list => [
    grantsList(grants, listPrefix(list)),
    grantsKey(grants, 'write', itemKey(list, encodeUtf8('a/b')))
  ])
  expect(answers).toEqual([isCovered, isCovered, isCovered, isCovered])
})

test('a request looks only at the grants that cover its key', () => {
  let looks = 0
  const grants = Array.from({ length: 1000 }, (_, index) => ({
    prefix: encodeUtf8(`board:${index}`),
    write: false,
    get read(): boolean {
      return ++looks > 0
    }
  }))
  expect(
    ['board:999/card', 'board:1000'].map(key => grantsKey(grants, 'read', encodeUtf8(key)))
  ).toEqual([true, false])
  expect(looks).toBe(1)
})

test('a ticket reads less when its grant becomes exact, and not when a grant for a room stays', () => {
  const wide: Grant = { prefix: encodeUtf8('cart'), read: true, write: false }
  const exact: Grant = { ...wide, exact: true }
  const room: Grant = { ...wide, prefix: encodeUtf8(':presence:hall') }
  expect([keepsReading([wide], [exact]), keepsReading([exact], [])]).toEqual([false, false])
  expect([keepsReading([exact], [wide]), keepsReading([exact, room], [exact, room])]).toEqual([
    true,
    true
  ])
})
