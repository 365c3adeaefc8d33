import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  ed25519Identity,
  ed25519Verifier
} from '../../../../src/adapters/identity/ed25519-identity.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  checkTicket,
  issueTicket,
  memberTerms,
  type Admittance,
  type TicketTerms
} from '../../../../src/dynamo/core/members/ticket.ts'
import { sample } from '../../../setup/sample.ts'

const [oldKey, newKey, strangersKey, ada, ben] = [1, 2, 3, 4, 5].map(seed =>
  ed25519Identity(new Uint8Array(32).fill(seed))
) as [Identity, Identity, Identity, Identity, Identity]
type Identity = ReturnType<typeof ed25519Identity>
const shop: Admittance = { cluster: 'shop', keys: [oldKey.peerId] }

/** The reason why this ticket does not admit `peer`, or else its terms. */
function judge(
  ticket: Uint8Array | undefined,
  peer: PeerId = ada.peerId,
  admittance = shop,
  nowMs = 0
): TicketTerms | string {
  try {
    return checkTicket(ticket, peer, admittance, ed25519Verifier, nowMs)
  } catch (error) {
    if (!isStoreError(error)) throw error
    return `${error.code} ${error.message}`
  }
}

describe('a ticket', () => {
  test('signed by a key of the cluster lets its peer in', () => {
    expect(judge(issueTicket('shop', ada.peerId, [oldKey]))).toEqual(memberTerms)
  })

  test.each([
    ['is missing', undefined, /shows no ticket.*secret/],
    ['is of another peer', issueTicket('shop', ben.peerId, [oldKey]), /not of this cluster/],
    ['is of another cluster', issueTicket('store', ada.peerId, [oldKey]), /not of this cluster/],
    [
      'is signed by another key',
      issueTicket('shop', ada.peerId, [strangersKey]),
      /not of this cluster/
    ],
    ['is signed by the peer itself', issueTicket('shop', ada.peerId, [ada]), /not of this cluster/],
    ['has no signature', issueTicket('shop', ada.peerId, []), /not of this cluster/]
  ])('that %s lets nobody in', (_what, ticket, reason) => {
    expect(judge(ticket)).toMatch(/^ERR_NOT_ADMITTED/)
    expect(judge(ticket)).toMatch(reason)
  })

  test('signed by both keys is valid at peers that accept the old key, the new key or both', () => {
    const ticket = issueTicket('shop', ada.peerId, [newKey, oldKey])
    for (const keys of [[oldKey.peerId], [newKey.peerId], [newKey.peerId, oldKey.peerId]])
      expect(judge(ticket, ada.peerId, { cluster: 'shop', keys })).toEqual(memberTerms)
    expect(
      judge(issueTicket('shop', ada.peerId, [oldKey]), ada.peerId, {
        cluster: 'shop',
        keys: [newKey.peerId]
      })
    ).toMatch(/not of this/)
  })

  test('keeps its terms, and expires at the stated time', () => {
    const terms: TicketTerms = {
      role: 'client',
      grants: [
        { prefix: encodeUtf8('user:42/'), read: true, write: true },
        { prefix: new Uint8Array(), read: true, write: false }
      ],
      expiresMs: 1000,
      issuedMs: 7
    }
    const ticket = issueTicket('shop', ada.peerId, [oldKey], terms)
    expect(judge(ticket, ada.peerId, shop, 1000)).toEqual(terms)
    expect(judge(ticket, ada.peerId, shop, 1001)).toMatch(/expired/)
  })

  test('that was altered anywhere lets nobody in', async () => {
    const ticket = issueTicket('shop', ada.peerId, [oldKey], { ...memberTerms, issuedMs: 300 })
    await fc.assert(
      fc.property(fc.nat({ max: ticket.length * 8 - 1 }), bit => {
        const altered = ticket.slice()
        altered[bit >> 3] = (altered[bit >> 3] as number) ^ (1 << (bit & 7))
        expect(judge(altered)).toMatch(/^ERR_(NOT_ADMITTED|WIRE_)/)
      }),
      { numRuns: sample(300) }
    )
  })

  test('is not asked for where the cluster is open', () => {
    expect(judge(undefined, ada.peerId, { cluster: 'shop' })).toEqual(memberTerms)
  })
})
