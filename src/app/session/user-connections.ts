/**
 * Limits the open connections of each user, so that a few accounts cannot use up all the
 * connections that a server allows. The user is read from the *grants* (permissions) in a client's
 * *ticket* (its access token).
 */
import { hooksOf } from '../../store/extension/hooks.ts'
import type { TicketTerms } from '../../dynamo/core/members/ticket.ts'
import { answersList, partsOfSender } from '../keys/action-keys.ts'
import { textOf } from '../../store/support/text.ts'
import type { Peer } from '../../store/api/peer.ts'

/**
 * Caches the user of each ticket. Whenever a client connects, the server looks up the user of every
 * connected client in order to count, and each ticket may have a thousand grants to search.
 */
const users = new WeakMap<TicketTerms, string | undefined>()

/**
 * Sets the limit on the server's peer. A *session handler* is the HTTP handler that issues tickets
 * to users. One peer may have several, each with its own limit. A ticket does not say which handler
 * has issued it, so the highest limit counts.
 */
export function limitUserConnections(peer: Peer, connectionsMax: number): void {
  const hooks = hooksOf(peer)
  hooks.userOf = userOf
  hooks.connectionsMax = Math.max(connectionsMax, hooks.connectionsMax ?? 0)
}

function userOf(terms: TicketTerms): string | undefined {
  if (!users.has(terms)) {
    // A ticket has no field for its user. But each device has a grant to read the server's answers
    // to its actions, and that grant's prefix ends with the `sender`, which is `user:peerId`.
    const answers = answersList('')
    const prefixes = terms.grants.map(({ prefix }) => textOf(prefix) ?? '')
    const sender = prefixes.findLast(prefix => prefix.startsWith(answers))?.slice(answers.length)
    users.set(terms, partsOfSender(sender ?? '')?.user)
  }
  return users.get(terms)
}
