import { expect, test } from 'vitest'
import { termsOf, type TicketTerms } from '../../../src/dynamo/core/members/ticket.ts'
import { authorityOf, createKey, issueTicket } from '../../../src/platforms/nodejs/authority.ts'
import { rightsLost } from '../../../src/store/engine/access/ticket-choice.ts'
import { parseTicketText } from '../../../src/store/engine/access/ticket-text.ts'
import type { TicketGrant } from '../../../src/store/api/access.ts'

const key = createKey()
const termsWith = (grant: TicketGrant): TicketTerms | undefined =>
  termsOf(
    parseTicketText(
      issueTicket(key, { cluster: 'tabs', peerId: authorityOf(key), grants: [grant] })
    ).ticket
  )
const both = { read: true, write: true }

test.each<[TicketGrant, TicketGrant, number]>([
  [{ prefix: 'team:4', ...both }, { prefix: 'team', ...both }, 0],
  [{ prefix: 'team', ...both }, { prefix: 'team:4', ...both }, 2],
  [{ prefix: 'team', ...both }, { prefix: 'team', read: true }, 1],
  [{ prefix: 'team', ...both }, { prefix: 'team', exact: true, ...both }, 2],
  [{ prefix: ':presence:hall', ...both }, { prefix: ':presence:hall', ...both }, 0],
  [{ prefix: ':presence:hall', ...both }, { prefix: 'news', read: true }, 2]
])('a change from %j to %j loses %d rights', (before, after, lost) => {
  expect(rightsLost(termsWith(before), termsWith(after))).toBe(lost)
})
