/**
 * A ticket as applications pass it around: base64url. That of a replica or operator is followed by a dot and the key that seals contexts.
 * This key never goes on the wire, so clients and visitors cannot forge a context that a replica would believe.
 */
import { fromBase64Url, toBase64Url } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { termsOf, ticketBytesMax } from '../../core/members/ticket.ts'

export interface TicketParts {
  readonly ticket: Uint8Array
  readonly contextKey: Uint8Array | undefined
}

export function ticketText({ ticket, contextKey }: TicketParts): string {
  return toBase64Url(ticket) + (contextKey === undefined ? '' : `.${toBase64Url(contextKey)}`)
}

/** Checks the form, not the signature. Throws `ERR_NOT_ADMITTED`. */
export function parseTicketText(text: unknown): TicketParts {
  const parts = typeof text === 'string' && text.length <= 2 * ticketBytesMax ? text.trim().split('.') : []
  const [ticket, contextKey] = parts.map(part => fromBase64Url(part))
  const role = termsOf(ticket)?.role
  const isWhole = role === 'client' ? parts.length === 1 : parts.length === 2 && contextKey?.length === 32
  if (ticket === undefined || role === undefined || !isWhole)
    throw new StoreError('ERR_NOT_ADMITTED', 'This is not a ticket: pass the text that issueTicket or "dynamesh ticket" made.')
  return { ticket, contextKey }
}
