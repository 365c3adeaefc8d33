/** Issues tickets in a page, which `issueTicket` cannot, because it signs through Node.js. */
import { ed25519Identity } from '../../src/adapters/identity/ed25519-identity.ts'
import { isKeyId } from '../../src/dynamo/core/identifiers.ts'
import { issuedTicket } from '../../src/store/engine/access/issuing.ts'
import type { TicketOptions } from '../../src/store/api/access.ts'

const identity = ed25519Identity(crypto.getRandomValues(new Uint8Array(32)))

export const authority = identity.peerId
export const issueTicket = (options: TicketOptions): string =>
  issuedTicket(identity, options, Date.now(), isKeyId)
