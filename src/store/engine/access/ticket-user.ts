/**
 * The *user* that a ticket names. Say that Ada edits offline, and Ben then logs in on her laptop.
 * His ticket must not send her writes, and grants cannot tell a new user from a changed role. So a
 * storage serves only the first user that a ticket has named (`ticket-holder.ts`).
 *
 * Servers of release 0.10.0 refuse a ticket with an unknown field. So the user travels as a grant
 * without rights, whose prefix is the hash of her name. No app can issue such a grant.
 */
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { Grant } from '../../../dynamo/core/members/grants.ts'
import type { TicketTerms } from '../../../dynamo/core/members/ticket.ts'
import { utf8 } from '../../support/text.ts'

export function userGrant(user: string): Grant {
  return { prefix: sha256(utf8(user)), read: false, write: false, exact: true }
}

/** The hash of the ticket's user, if it names one. */
export function userOf({ grants }: TicketTerms): Uint8Array | undefined {
  return grants.find(({ read, write }) => !read && !write)?.prefix
}
