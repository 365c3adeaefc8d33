/** The contact note round-trips through its encoding, and damaged bytes decode to nothing. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  decodeNote,
  encodeNote,
  type ContactNote
} from '../../../../src/dynamo/protocol/membership/contact-note.ts'

const note: ContactNote = {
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
    expect(decodeNote(encodeNote(note))).toEqual(note)
    expect(decodeNote(encodeNote({ ...note, isInDoubt: false, vouchers: new Map() }))).toEqual({
      ...note,
      isInDoubt: false,
      vouchers: new Map()
    })
    expect(decodeNote(undefined)).toBeUndefined()
  })

  test('is treated as absent when it is truncated or altered, and never throws', () => {
    const bytes = encodeNote(note)
    expect(decodeNote(bytes.subarray(0, bytes.length - 1))).toBeUndefined()
    fc.assert(fc.property(fc.uint8Array({ maxLength: 60 }), any => void decodeNote(any)))
  })
})
