/** Whose device a peer id is. Anybody can name an id, but only its key opens a connection. */
import type { PeerId } from '../../core/identifiers.ts'
import { answersList, partsOfSender } from '../../support/action-keys.ts'
import { textOf } from '../../support/text.ts'
import type { Peer } from '../api/peer.ts'
import { isDirect, runOf } from '../service/direct-link.ts'

/** The user whose ticket that device has shown to `peer`, if it is connected there. */
export function connectedUser(peer: Peer, peerId: string): string | undefined {
  const pass = isDirect(peer) ? runOf(peer).ringPeer.gate.clients.get(peerId as PeerId) : undefined
  // The grant for the answers to a user's actions has her name.
  const answers = answersList('')
  const prefixes = pass?.terms.grants.map(({ prefix }) => textOf(prefix) ?? '')
  const sender = prefixes?.findLast(prefix => prefix.startsWith(answers))?.slice(answers.length)
  return sender === undefined ? undefined : partsOfSender(sender)?.user
}
