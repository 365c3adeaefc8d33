/**
 * Limits the open connections of each user, so that a few accounts cannot take all of a server's.
 * The user is read from the *grants* (permissions) in a client's *ticket* (its access token).
 */
import { hooksOf } from '../../store/extension/hooks.ts'
import type { TicketTerms } from '../../dynamo/core/members/ticket.ts'
import { answersList, partsOfSender } from '../keys/action-keys.ts'
import { textOf } from '../../store/support/text.ts'
import type { Peer } from '../../store/api/peer.ts'

/**
 * Caches the user of each ticket. Each admission asks about all connected clients, and a ticket may
 * have a thousand grants.
 */
const users = new WeakMap<TicketTerms, string | undefined>()

/**
 * One peer may have several session handlers, each with its own limit. A ticket does not say which
 * of them has signed it, so the highest limit counts.
 */
export function limitUserConnections(peer: Peer, connectionsMax: number): void {
  const hooks = hooksOf(peer)
  hooks.userOf = userOf
  hooks.connectionsMax = Math.max(connectionsMax, hooks.connectionsMax ?? 0)
}

function userOf(terms: TicketTerms): string | undefined {
  if (!users.has(terms)) {
    // The grant for the answers to a user's actions has her name.
    const answers = answersList('')
    const prefixes = terms.grants.map(({ prefix }) => textOf(prefix) ?? '')
    const sender = prefixes.findLast(prefix => prefix.startsWith(answers))?.slice(answers.length)
    users.set(terms, partsOfSender(sender ?? '')?.user)
  }
  return users.get(terms)
}
