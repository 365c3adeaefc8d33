/** Issues a *ticket*, the signed access token of a peer: validates its terms, and signs it. */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { clientTicketMsMax, grantsMax, nameBytesMax } from '../../../dynamo/core/limits.ts'
import { issueTicket, roles, ticketBytesMax } from '../../../dynamo/core/members/ticket.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import { grantOf, limitsIn } from '../../support/grant-input.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { utf8 } from '../../support/text.ts'
import { userBytesMax } from '../../support/user-name.ts'
import { ticketText } from './ticket-text.ts'
import { userGrant } from './ticket-user.ts'

const clientTicketMsDefault = 3_600_000

/**
 * `key` is the key pair of the *authority*, whose signature the cluster accepts on tickets.
 * `options` are `TicketOptions`. Throws `ERR_OPTIONS`.
 */
export function issuedTicket(
  key: Identity,
  options: unknown,
  wallMs: number,
  isPeerId: (text: string) => boolean
): string {
  const reader = new OptionReader('issueTicket options', options, [
    'cluster',
    'peerId',
    'role',
    'user',
    'grants',
    'limits',
    'lifetimeMs'
  ])
  const check = (holds: boolean, problem: string): void =>
    holds ? undefined : reader.problem('ERR_OPTIONS', problem)
  const [givenPeerId, givenRole = 'client', grants = []] = ['peerId', 'role', 'grants'].map(name =>
    reader.get(name)
  )
  const peer = typeof givenPeerId === 'string' ? givenPeerId.trim() : givenPeerId
  const role = roles.find(each => each === givenRole) ?? 'client'
  const isClient = role === 'client'
  check(role === givenRole, `role must be one of ${roles.join(', ')}`)
  check(reader.get('cluster') !== undefined, 'cluster is missing')
  check(
    typeof peer === 'string' && isPeerId(peer),
    'peerId must be the whole id of the peer that asks'
  )
  const user = userIn(reader)
  const ofUser = user === undefined ? [] : [userGrant(user)]
  const grantsLeft = grantsMax - ofUser.length
  check(
    Array.isArray(grants) && grants.length <= grantsLeft,
    `grants must be an array of at most ${grantsLeft}`
  )
  check(isClient || user === undefined, 'user is for clients')
  check(
    isClient || reader.get('grants') === undefined,
    'grants are for clients: other roles may read and write every key'
  )
  check(isClient || reader.get('limits') === undefined, 'limits are for clients')
  const cluster = reader.text('cluster', '', nameBytesMax)
  const lifetimeMs = reader.integer(
    'lifetimeMs',
    isClient ? clientTicketMsDefault : undefined,
    1000,
    isClient ? clientTicketMsMax : 2 ** 42
  )
  reader.finish()
  const issuedMs = Math.floor(wallMs)
  const terms = {
    role,
    grants: [...Array.from(grants as unknown[], grantOf), ...ofUser],
    limits: limitsIn(reader.get('limits')),
    issuedMs,
    // 0 means that the ticket never expires.
    expiresMs: lifetimeMs === undefined ? 0 : issuedMs + lifetimeMs
  }
  const ticket = issueTicket(cluster, peer as PeerId, [key], terms)
  if (ticket.length > ticketBytesMax)
    throw new StoreError(
      'ERR_OPTIONS',
      `A ticket has at most ${ticketBytesMax} bytes: shorten its grants.`
    )
  return ticketText({
    ticket,
    // Members use `contextKey` to authenticate the contexts that they hand to callers. It is
    // derived from the authority's key pair, so all members get the same `contextKey`. A client
    // does not get it.
    contextKey: isClient ? undefined : sha256(key.sign(utf8('dynamesh contexts')))
  })
}

/** Many databases number their users, and 4 is the same user as '4', as in the prefix `user:4`. */
function userIn(reader: OptionReader): string | undefined {
  const given = reader.get('user')
  if (given === undefined) return undefined
  const isNumber = typeof given === 'bigint' || Number.isSafeInteger(given)
  return isNumber ? (given as number | bigint).toString() : reader.text('user', '', userBytesMax)
}
