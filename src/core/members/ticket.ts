/**
 * A ticket admits a peer. It is a statement, signed by the cluster's key, that this peer id may take part.
 *
 * There is one format for both ways of issuing. With a *secret*, everybody who knows it derives the cluster's key and signs a ticket for
 * their own peer. With an *authority*, only an operator holds the key, and hands tickets out. A ticket is worth nothing to anybody but the
 * peer that it names, which has to prove its own key on each connection: so it is no secret, and travels in the peer's member record.
 *
 * During a key rotation a ticket is signed with each key. A peer accepts it if it trusts any of them.
 */
import { Reader, Writer } from '../codec.ts'
import { StoreError } from '../errors.ts'
import type { PeerId } from '../identifiers.ts'
import { clusterKeysMax, grantsMax, keyBytesMax } from '../limits.ts'

/** What a peer may do: a *replica* keeps others' data, a *client* only makes requests, an *operator* may also evict, revoke and issue. */
export type Role = 'replica' | 'client' | 'operator'

/** Read access, and optionally write access, to the keys that begin with `prefix`. */
export interface Grant {
  readonly prefix: Uint8Array
  readonly write: boolean
}

/** The content of a ticket, apart from its holder. */
export interface TicketTerms {
  readonly role: Role
  /** Empty: all keys. */
  readonly grants: readonly Grant[]
  /** Milliseconds since 1970; 0 for never. */
  readonly expiresMs: number
  /** Identifies the ticket for revocation; 0 for those that peers issue themselves. */
  readonly serial: number
}

/** The admission policy: the cluster's name, and the keys whose tickets count. Without keys it is open to everybody who can reach it. */
export interface Admittance {
  readonly cluster: string
  /** Public keys, spelled as peer ids. @default none */
  readonly keys?: readonly PeerId[]
}

/** A holder of a cluster's key. */
interface Issuer {
  sign(bytes: Uint8Array): Uint8Array
}

interface Verifier {
  verify(key: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean
}

const ROLES: readonly Role[] = ['replica', 'client', 'operator']
const GRANTS = 2
const SIGNATURES = 5
const signatureBytesMax = 512

/** The terms of a ticket that a peer issues to itself from the secret. */
export const memberTerms: TicketTerms = { role: 'replica', grants: [], expiresMs: 0, serial: 0 }

/** Longest ticket: that of a replica has 66 bytes. */
export const ticketBytesMax: number = 16 * 1024

/** A ticket for `peer`, signed by each of the keys. The same keys and terms always give the same bytes. */
export function issueTicket(cluster: string, peer: PeerId, issuers: readonly Issuer[], terms: TicketTerms = memberTerms): Uint8Array {
  const signed = signingBytes(cluster, peer, terms)
  const out = new Writer(128)
  writeTerms(out, terms)
  for (const issuer of issuers.slice(0, clusterKeysMax)) out.bytes(SIGNATURES, issuer.sign(signed), true)
  return out.finish()
}

/**
 * The terms of a ticket that is valid for `peer` in this cluster. `nowMs` is compared with its expiry, if any.
 *
 * @throws `ERR_NOT_ADMITTED` when it is missing, for another peer or cluster, signed by another key, or expired
 */
export function checkTicket(
  ticket: Uint8Array | undefined,
  peer: PeerId,
  { cluster, keys = [] }: Admittance,
  verifier: Verifier,
  nowMs = 0
): TicketTerms {
  if (keys.length === 0) return memberTerms
  if (ticket === undefined) throw refused('the peer shows no ticket: this cluster has a secret, and that peer was given none')
  const { terms, signatures } = readTicket(ticket)
  const signed = signingBytes(cluster, peer, terms)
  if (!signatures.some(signature => keys.some(key => verifier.verify(key, signed, signature))))
    throw refused('the ticket of the peer is not of this cluster: another secret, or another cluster name')
  if (terms.expiresMs !== 0 && terms.expiresMs < nowMs) throw refused('the ticket of the peer has expired')
  return terms
}

/** The signed bytes are bound to their purpose, the cluster and the peer. */
function signingBytes(cluster: string, peer: PeerId, terms: TicketTerms): Uint8Array {
  const out = new Writer(128)
  out.string(1, 'dynamesh ticket 1')
  out.string(2, cluster)
  out.string(3, peer)
  out.message(4, nested => writeTerms(nested, terms))
  return out.finish()
}

function writeTerms(out: Writer, { role, grants, expiresMs, serial }: TicketTerms): void {
  out.uint(1, ROLES.indexOf(role) + 1)
  for (const { prefix, write } of grants)
    out.message(GRANTS, nested => {
      nested.bytes(1, prefix, true)
      nested.bool(2, write)
    })
  out.uint(3, expiresMs)
  out.uint(4, serial)
}

function readTicket(bytes: Uint8Array): { readonly terms: TicketTerms; readonly signatures: readonly Uint8Array[] } {
  const reader = new Reader(bytes)
  let role = 0
  let expiresMs = 0
  let serial = 0
  const grants: Grant[] = []
  const signatures: Uint8Array[] = []
  for (let field = reader.field([GRANTS, SIGNATURES]); field !== 0; field = reader.field([GRANTS, SIGNATURES])) {
    if (field === 1) role = reader.uint(ROLES.length)
    else if (field === GRANTS) append(grants, readGrant(reader.message(keyBytesMax + 16)), grantsMax)
    else if (field === 3) expiresMs = reader.uint()
    else if (field === 4) serial = reader.uint()
    else if (field === SIGNATURES) append(signatures, reader.bytes(signatureBytesMax), clusterKeysMax)
    else reader.unknown(field)
  }
  const named = ROLES[role - 1]
  if (named === undefined) throw new StoreError('ERR_WIRE_MALFORMED', 'A ticket names no role.')
  return { terms: { role: named, grants, expiresMs, serial }, signatures }
}

function readGrant(reader: Reader): Grant {
  let prefix: Uint8Array = new Uint8Array()
  let write = false
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) prefix = reader.bytes(keyBytesMax).slice()
    else if (field === 2) write = reader.bool()
    else reader.unknown(field)
  }
  return { prefix, write }
}

function append<Item>(items: Item[], item: Item, most: number): void {
  if (items.length === most) throw new StoreError('ERR_WIRE_MALFORMED', `A ticket has more than ${most} grants or signatures.`)
  items.push(item)
}

function refused(why: string): StoreError {
  return new StoreError('ERR_NOT_ADMITTED', `Not admitted: ${why}.`)
}
