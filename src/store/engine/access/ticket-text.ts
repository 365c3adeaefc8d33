/**
 * The text form of a *ticket*, the signed access token of a peer. A ticket names the peer's role. A
 * client's ticket is just base64url. That of a replica or an operator is followed by a dot and a
 * secret key, which authenticates (*seals*) the causal contexts that callers get. Peers show each
 * other only the part before the dot. So a client never learns that key, and cannot forge a context
 * that a replica would trust.
 */
import { fromBase64Url, toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { readTicket, termsOf, ticketBytesMax } from '../../../dynamo/core/members/ticket.ts'
import { tokenIn } from '../../support/lines.ts'

/** Allows for comments and line breaks around the longest ticket. */
const pastedLengthMax = 3 * ticketBytesMax
/**
 * The first byte of every ticket. It is the protobuf tag of field 1, which has the role as a
 * number.
 */
const ROLE_TAG = 0x08

export interface TicketParts {
  readonly ticket: Uint8Array
  readonly contextKey: Uint8Array | undefined
}

export function ticketText({ ticket, contextKey }: TicketParts): string {
  return toBase64Url(ticket) + (contextKey === undefined ? '' : `.${toBase64Url(contextKey)}`)
}

/** Checks the form, not the signature. Throws `ERR_NOT_ADMITTED`. */
export function parseTicketText(text: unknown): TicketParts {
  const bare =
    typeof text === 'string' && text.length <= pastedLengthMax ? tokenIn(text) : undefined
  const parts = bare !== undefined && bare.length <= 2 * ticketBytesMax ? bare.split('.') : []
  const [ticket, contextKey] = parts.map(part => fromBase64Url(part))
  const role = termsOf(ticket)?.role
  const isWhole =
    role === 'client' ? parts.length === 1 : parts.length === 2 && contextKey?.length === 32
  if (ticket === undefined || role === undefined || !isWhole)
    throw new StoreError(
      'ERR_NOT_ADMITTED',
      `This is not a ticket: ${problemOf(bare, ticket)}. ` +
        'Pass the text that issueTicket or "dynamesh ticket" made.'
    )
  return { ticket, contextKey }
}

/**
 * Says what is wrong with a text that is no ticket. It never repeats the text, which may have the
 * secret `contextKey` in it.
 */
function problemOf(bare: string | undefined, ticket: Uint8Array | undefined): string {
  if (bare === undefined) return 'it is no text, or far too long'
  if (bare === '') return 'it is empty, or has only comments'
  if (bare.startsWith('dynamesh-key-')) return 'it is the key of a cluster'
  if (ticket !== undefined && hasLaterField(ticket))
    return 'it is of a later format that needs a newer dynamesh, or has other text at its end'
  return /[^\w.-]/.test(bare)
    ? 'it has other text in it, such as quotes, NAME=, the > of a mail or an invisible character'
    : 'it is cut short, changed, or has other text around it'
}

/**
 * True for a ticket of a later release. Tickets have no number for their format, so such a ticket
 * is recognised by its fields: it begins with the role, as every ticket does, and has a field that
 * is unknown here.
 */
function hasLaterField(ticket: Uint8Array): boolean {
  try {
    readTicket(ticket)
    return false
  } catch (error) {
    return ticket[0] === ROLE_TAG && isStoreError(error) && error.message.endsWith('is unknown.')
  }
}
