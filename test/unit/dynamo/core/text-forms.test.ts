/** Keys are stored and signed as bytes, so these conversions must never change. */
import { expect, test } from 'vitest'
import { fromHex, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { decodeUtf8, encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'

test.each(['', 'cart:42', '\uFEFFcart', '\uFFFD', 'Müller 😀', 'x'.repeat(64), 'x'.repeat(65)])(
  'the text %j comes back from UTF-8 as it was',
  text => expect(decodeUtf8(encodeUtf8(text))).toBe(text)
)

test('a lone surrogate does not get the bytes of U+FFFD', () => {
  expect(toHex(encodeUtf8('a\uD800'))).toBe('61eda080')
})

test.each(['eda080', 'c080', 'f4908080', '61c3', 'ff'])('the bytes %s are no UTF-8', hex => {
  expect(decodeUtf8(Buffer.from(hex, 'hex'))).toBeUndefined()
})

test('hexadecimal text has pairs of digits in either case, and nothing else', () => {
  expect(fromHex('00aFff')).toEqual(Uint8Array.of(0, 0xaf, 0xff))
  for (const text of ['0', '0g', '0x00', ' 0', '00\n\n']) expect(fromHex(text)).toBeUndefined()
})
