import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compareBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { md5 } from '../../../../src/dynamo/core/bytes/hash.ts'
import { partitionOf, position } from '../../../../src/dynamo/core/ring/position.ts'
import { itemKey, listPrefix, partsOf } from '../../../../src/dynamo/core/ring/two-part-key.ts'

const part = fc.uint8Array({ minLength: 1, maxLength: 300 })

describe('a key of two parts', () => {
  test('splits back into its parts, and collides with no other key', async () => {
    await fc.assert(
      fc.property(part, part, (list, item) => {
        expect(partsOf(itemKey(list, item))?.map(bytes => [...bytes])).toEqual([
          [...list],
          [...item]
        ])
      })
    )
    await fc.assert(fc.property(fc.string(), text => partsOf(encodeUtf8(text)) === undefined))
    expect(partsOf(listPrefix(encodeUtf8('cart')))).toBeUndefined()
  })

  test('is ordered by its item within its list', async () => {
    await fc.assert(
      fc.property(part, part, part, (list, a, b) => {
        expect(Math.sign(compareBytes(itemKey(list, a), itemKey(list, b)))).toBe(
          Math.sign(compareBytes(a, b))
        )
      })
    )
  })

  test('is in the partition of its list, at a different position from other items', () => {
    const list = encodeUtf8('list:7')
    const places = Array.from({ length: 1000 }, (_, item) =>
      position(itemKey(list, encodeUtf8(String(item))))
    )
    expect(new Set(places.map(place => partitionOf(place, 65_536))).size).toBe(1)
    expect(partitionOf(places[0] as Uint8Array, 1024)).toBe(partitionOf(md5(list), 1024))
    expect(new Set(places.map(place => place.subarray(0, 8).join())).size).toBe(1000)
  })

  test('leaves the position of every other key unchanged', async () => {
    await fc.assert(
      fc.property(
        fc.string({ minLength: 1 }),
        text => compareBytes(position(encodeUtf8(text)), md5(encodeUtf8(text))) === 0
      )
    )
  })
})
