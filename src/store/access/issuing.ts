/** Checks what a ticket is to say, and signs it. */
import { StoreError } from '../../core/errors.ts'
import { sha256 } from '../../core/hash.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { clientTicketMsMax, grantsMax, keyBytesMax, nameBytesMax } from '../../core/limits.ts'
import type { Grant } from '../../core/members/grants.ts'
import { issueTicket, limitNames, roles, ticketBytesMax, type Limits } from '../../core/members/ticket.ts'
import type { Identity } from '../../ports/identity.ts'
import { OptionReader } from '../input/option-reader.ts'
import { utf8 } from '../runtime/text.ts'
import { ticketText } from './ticket-text.ts'

const clientTicketMsDefault = 3_600_000
const limitMax = 2 ** 32

/** `options` are `TicketOptions`. Throws `ERR_OPTIONS`. */
export function issuedTicket(key: Identity, options: unknown, wallMs: number, isPeerId: (text: string) => boolean): string {
  const reader = new OptionReader('issueTicket options', options, ['cluster', 'peerId', 'role', 'grants', 'limits', 'lifetimeMs'])
  const need = (holds: boolean, problem: string): void => (holds ? undefined : reader.problem('ERR_OPTIONS', problem))
  const [pasted, named = 'client', grants = []] = ['peerId', 'role', 'grants'].map(name => reader.get(name))
  const peer = typeof pasted === 'string' ? pasted.trim() : pasted
  const role = roles.find(each => each === named) ?? 'client'
  const isClient = role === 'client'
  need(role === named, `role must be one of ${roles.join(', ')}`)
  need(reader.get('cluster') !== undefined, 'cluster is missing')
  need(typeof peer === 'string' && isPeerId(peer), 'peerId must be the whole id of the peer that asks')
  need(Array.isArray(grants) && grants.length <= grantsMax, `grants must be an array of at most ${grantsMax}`)
  need(isClient || reader.get('grants') === undefined, 'grants are for clients: other roles may read and write every key')
  need(isClient || reader.get('limits') === undefined, 'limits are for clients')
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
    grants: Array.from(grants as unknown[], grantOf),
    limits: limitsIn(reader.get('limits')),
    issuedMs,
    expiresMs: lifetimeMs === undefined ? 0 : issuedMs + lifetimeMs
  }
  const ticket = issueTicket(cluster, peer as PeerId, [key], terms)
  if (ticket.length > ticketBytesMax)
    throw new StoreError('ERR_OPTIONS', `A ticket has at most ${ticketBytesMax} bytes: shorten its grants.`)
  return ticketText({ ticket, contextKey: isClient ? undefined : sha256(key.sign(utf8('dynamesh contexts'))) })
}

function limitsIn(given: unknown): Partial<Limits> {
  const reader = new OptionReader('limits', given, limitNames)
  const limits = limitNames.map(name => [name, reader.integer(name, undefined, 1, limitMax)] as const)
  reader.finish()
  return Object.fromEntries(limits.filter(([, limit]) => limit !== undefined))
}

function grantOf(given: unknown): Grant {
  const reader = new OptionReader('a grant', given, ['prefix', 'read', 'write', 'itemsMax'])
  const parts: readonly unknown[] = [reader.get('prefix')].flat()
  // An id that is empty by mistake must not grant the keys of all users.
  const texts = parts.filter(part => typeof part === 'string').filter(part => part.isWellFormed() && /[^:]$/.test(part))
  const grant = { prefix: utf8(texts.join('/')), read: reader.boolean('read', false), write: reader.boolean('write', false) }
  if (texts.length < parts.length || parts.length > 2 || grant.prefix.length > keyBytesMax)
    reader.problem(
      'ERR_OPTIONS',
      `prefix must be a text of 1..${keyBytesMax} bytes that does not end in a colon, [list, item], or [] for every key`
    )
  if (!grant.read && !grant.write) reader.problem('ERR_OPTIONS', 'it needs read: true, write: true, or both')
  const itemsMax = reader.integer('itemsMax', undefined, 1, limitMax)
  if (itemsMax !== undefined && !grant.write) reader.problem('ERR_OPTIONS', 'itemsMax needs write: true')
  reader.finish()
  return itemsMax === undefined ? grant : { ...grant, itemsMax }
}
