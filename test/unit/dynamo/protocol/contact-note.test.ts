/** The contact note round-trips through its encoding, and damaged bytes decode to nothing. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  decodeCheckpoint,
  encodeCheckpoint,
  type ContactCheckpoint
} from '../../../../src/dynamo/protocol/membership/contact-checkpoint.ts'

const note: ContactCheckpoint = {
  timeMs: 5,
  countedMs: 2,
  knownMs: 4,
  confirmedMs: 3,
  isInDoubt: true,
  vouchers: new Map([
    ['ada' as PeerId, new Set([0, 8, 65_535])],
    ['ben' as PeerId, new Set([3])]
  ])
}

describe('the contact note', () => {
  test('is read as it was written, with and without vouchers', () => {
    expect(decodeCheckpoint(encodeCheckpoint(note))).toEqual(note)
    expect(
      decodeCheckpoint(encodeCheckpoint({ ...note, isInDoubt: false, vouchers: new Map() }))
    ).toEqual({
      ...note,
      isInDoubt: false,
      vouchers: new Map()
    })
    expect(decodeCheckpoint(undefined)).toBeUndefined()
  })

  test('is treated as absent when it is truncated or altered, and never throws', async () => {
    const bytes = encodeCheckpoint(note)
    expect(decodeCheckpoint(bytes.subarray(0, bytes.length - 1))).toBeUndefined()
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), any => void decodeCheckpoint(any))
    )
  })
})
