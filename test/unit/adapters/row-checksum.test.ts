import zlib from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { prefixEnd } from '../../../src/adapters/rows/scan-bounds.ts'
import { crc32c, decodeRow } from '../../../src/adapters/rows/row-checksum.ts'
import { encodeRow, valueBytesOf } from '../../../src/adapters/rows/row-writing.ts'
import { compareBytes, fromMapKey, toHex, toMapKey } from '../../../src/dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../../src/dynamo/core/bytes/crc32.ts'

const bytes = fc.uint8Array({ maxLength: 70 })

test('the checksum is CRC-32C: the check value of "123456789"', () => {
  const digits = new TextEncoder().encode('123456789')
  expect(toHex(encodeRow(new Uint8Array(), digits).subarray(0, 4))).toBe('e3069283')
  expect(toHex(encodeRow(digits.subarray(0, 5), digits.subarray(5)).subarray(0, 4))).toBe(
    'e3069283'
  )
})

test('long inputs, which are read in words, get the checksums that their bytes get one by one', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 250, maxLength: 600 }), fc.nat(9), (whole, offset) => {
      const input = whole.subarray(offset)
      expect(crc32c(input, ~0)).toBe(
        input.reduce((crc, byte) => crc32c(Uint8Array.of(byte), crc), ~0)
      )
      expect(crc32(input)).toBe(zlib.crc32(input))
    })
  )
})

test('a row gives its value back', async () => {
  await fc.assert(
    fc.property(bytes, bytes, (key, value) => {
      const row = encodeRow(key, value)
      expect(decodeRow(key, row)).toEqual(value)
      expect(valueBytesOf(row)).toBe(value.length)
    })
  )
})

test('a flipped bit, a cut row and a row of another key are noticed', async () => {
  await fc.assert(
    fc.property(bytes, bytes, fc.nat(), (key, value, position) => {
      const row = encodeRow(key, value)
      const flipped = row.slice()
      const bit = position % (row.length * 8)
      flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7))
      expect(decodeRow(key, flipped)).toBeUndefined()
      expect(decodeRow(key, row.subarray(0, position % 4))).toBeUndefined()
      expect(decodeRow(Uint8Array.of(...key, 1), row)).toBeUndefined()
    })
  )
})

test('keys encoded as strings keep their equality and order, and round-trip', async () => {
  await fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      const order = toMapKey(a) < toMapKey(b) ? -1 : toMapKey(a) > toMapKey(b) ? 1 : 0
      expect(order).toBe(Math.sign(compareBytes(a, b)))
      expect(fromMapKey(toMapKey(a))).toEqual(a)
    })
  )
})

test('the end of a prefix sorts after all keys with that prefix, and before all later keys', async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 4, min: 250 }),
      fc.uint8Array({ maxLength: 4, min: 250 }),
      (prefix, key) => {
        const end = prefixEnd(prefix)
        const startsWith = compareBytes(key.subarray(0, prefix.length), prefix) === 0
        const isInside =
          compareBytes(key, prefix) >= 0 && (end === undefined || compareBytes(key, end) < 0)
        expect(isInside).toBe(startsWith)
      }
    )
  )
})
