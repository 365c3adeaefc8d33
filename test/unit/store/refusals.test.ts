import { expect, test } from 'vitest'
import { joinRefusalOf } from '../../../src/store/engine/driver/refusals.ts'
import type { CheckedPeerOptions } from '../../../src/store/engine/input/options.ts'

const options = { cluster: 'shop' } as CheckedPeerOptions
const byOther = { by: 'other', isGuest: false } as const

test('a peer that cannot read a field of the ticket is reported as too old', () => {
  const message = 'The bytes are not a valid message: field 6 is unknown.'
  expect(
    joinRefusalOf(options, undefined, { ...byOther, code: 'ERR_WIRE_MALFORMED', message })
  ).toMatchObject({
    code: 'ERR_WIRE_UNSUPPORTED',
    message: expect.stringMatching(/too old for this one\. Upgrade dynamesh/)
  })
})

test('the refusal of a newer peer is shown in its own words', () => {
  const message = 'Protocol versions do not meet: the refusing peer speaks 90..91, and so on.'
  expect(
    joinRefusalOf(options, undefined, { ...byOther, code: 'ERR_WIRE_UNSUPPORTED', message })
  ).toMatchObject({ code: 'ERR_WIRE_UNSUPPORTED', message: expect.stringContaining(message) })
})
