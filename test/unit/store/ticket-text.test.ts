/** The text of a ticket that this version cannot read. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { issueTicket, memberTerms } from '../../../src/dynamo/core/members/ticket.ts'
import { parseTicketText, ticketText } from '../../../src/store/engine/access/ticket-text.ts'

test('a ticket with a field of a later format is refused as that, and one that is cut short is not', () => {
  const ticket = issueTicket('shop', 'peer' as PeerId, [{ sign: () => new Uint8Array(64) }], {
    ...memberTerms,
    role: 'client'
  })
  const parse = (bytes: Uint8Array) => () =>
    parseTicketText(ticketText({ ticket: bytes, contextKey: undefined }))
  expect(parse(ticket)().ticket).toEqual(ticket)
  expect(parse(concatBytes(ticket, Uint8Array.of(15 << 3, 1)))).toThrow(/later format/)
  expect(parse(ticket.subarray(0, 20))).toThrow(/cut short/)
})
