/**
 * A ticket is a certificate that admits a peer: a statement, signed by the cluster's key, that this
 * peer id may take part.
 *
 * There is one format for both ways of issuing. With a *secret*, everybody who knows it derives the
 * cluster's key and signs a ticket for their own peer. With an *authority*, only an operator holds
 * the key, and hands tickets out. A ticket is worth nothing to anybody but the peer that it names,
 * which has to prove its own key on each connection: so it is no secret, and travels in the peer's
 * member record.
 *
 * While the cluster's key is being replaced, a ticket is signed with both the old and new keys. A
 * peer accepts the ticket if it trusts at least one of those keys.
 *
 * A client's ticket also lists its *grants*: its permissions on key prefixes (`grants.ts`).
 */
import { equalBytes } from '../bytes/bytes.ts'
import { Reader, Writer } from '../bytes/codec.ts'
import { StoreError } from '../errors.ts'
import type { PeerId } from '../identifiers.ts'
import {
  clusterKeysMax,
  grantsMax,
  keyBytesMax,
  requestsPerSecondDefault,
  watchesDefault,
  writtenBytesPerSecondDefault
} from '../limits.ts'
import type { Grant } from './grants.ts'

/**
 * What a peer may do: a *replica* keeps others' data, a *client* only makes requests, an *operator*
 * may also evict, revoke and issue.
 */
export type TicketRole = 'replica' | 'client' | 'operator'

/** The content of a ticket, apart from its holder. */
export interface TicketTerms {
  readonly role: TicketRole
  /** The grants of a client. Other roles may read and write every key. */
  readonly grants: readonly Grant[]
  /** When the ticket expires, in milliseconds since 1970, or 0 for never. */
  readonly expiresMs: number
  /**
   * When the ticket was issued, in milliseconds since 1970. It is 0 if a peer has issued it itself.
   */
  readonly issuedMs: number
  /** The limits that the issuer has set. */
  readonly limits?: Partial<Limits>
  /**
   * Has no effect, and no new ticket has it. But tickets that were issued up to release 0.10.0 may
   * have it, and their signature covers it. So it is still read, and is part of the bytes against
   * which that signature is checked.
   */
  readonly barsOlderPeers?: true
}

/** What a client may ask of each server. */
export type Limits = Readonly<Record<(typeof limitNames)[number], number>>

/** The names of the limits, in the order of their protobuf fields. */
export const limitNames = ['requestsPerSecond', 'writtenBytesPerSecond', 'watches'] as const
const defaultLimits: Limits = {
  requestsPerSecond: requestsPerSecondDefault,
  writtenBytesPerSecond: writtenBytesPerSecondDefault,
  watches: watchesDefault
}

export function limitsOf({ limits }: TicketTerms): Limits {
  return limits === undefined ? defaultLimits : { ...defaultLimits, ...limits }
}

/**
 * The admission policy: the cluster's name, and the keys whose tickets count. Without keys it is
 * open to everybody who can reach it.
 */
export interface Admittance {
  readonly cluster: string
  /** Public keys, spelled as peer ids. @default none */
  readonly keys?: readonly PeerId[]
  /** True if only an operator holds the keys. @default false */
  readonly hasAuthority?: boolean
}

/** A holder of a cluster's key. */
interface Issuer {
  sign(bytes: Uint8Array): Uint8Array
}

interface Verifier {
  verify(key: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean
}

/** How far the clock of a ticket's issuer may be ahead. */
export const clockSkewMsMax = 60_000

export const roles: readonly TicketRole[] = ['replica', 'client', 'operator']

/** The numbers of a ticket's protobuf fields. The limits take one number each. */
const ROLE = 1
const GRANTS = 2
const EXPIRES_MS = 3
const ISSUED_MS = 4
const SIGNATURES = 5
const FIRST_LIMIT = 6
const BARS_OLDER_PEERS = 9
const REPEATED_FIELDS = [GRANTS, SIGNATURES]

const signatureBytesMax = 512
/** The `expiresMs` of a ticket without an end. */
const neverExpires = 0

/** The terms of a ticket that a peer issues to itself from the secret. */
export const memberTerms: TicketTerms = { role: 'replica', grants: [], expiresMs: 0, issuedMs: 0 }

/**
 * Longest ticket of a client. A grant takes its prefix and 8 bytes, so a thousand fit if their
 * prefixes have 90 bytes.
 */
export const ticketBytesMax: number = 96 * 1024
/**
 * Longest ticket of a replica or an operator, which travels to all members. It needs about 80
 * bytes.
 */
export const memberTicketBytesMax: number = 16 * 1024

/**
 * A ticket for `peer`, signed by each of the keys. The same keys and terms always give the same
 * bytes.
 */
export function issueTicket(
  cluster: string,
  peer: PeerId,
  issuers: readonly Issuer[],
  terms: TicketTerms = memberTerms
): Uint8Array {
  const signed = signingBytes(cluster, peer, terms)
  const out = new Writer(128)
  writeTerms(out, terms)
  for (const issuer of issuers.slice(0, clusterKeysMax))
    out.bytes(SIGNATURES, issuer.sign(signed), true)
  writeLaterTerms(out, terms)
  return out.finish()
}

/**
 * The terms of a ticket that is valid for `peer` in this cluster. Its dates are compared with
 * `nowMs`, unless that is 0.
 *
 * @throws `ERR_NOT_ADMITTED` when it is missing, for another peer or cluster, signed by another
 * key, or expired
 */
export function checkTicket(
  ticket: Uint8Array | undefined,
  peer: PeerId,
  { cluster, keys = [], hasAuthority = false }: Admittance,
  verifier: Verifier,
  nowMs = 0
): TicketTerms {
  if (keys.length === 0) return memberTerms
  if (ticket === undefined)
    throw refused(
      'the peer shows no ' +
        `ticket${hasAuthority ? '' : ': this cluster has a secret, and that peer was given none'}`
    )
  const { terms, signatures } = readTicket(ticket)
  const signed = signingBytes(cluster, peer, terms)
  if (!signatures.some(signature => keys.some(key => verifier.verify(key, signed, signature))))
    throw refused(
      hasAuthority
        ? 'the ticket is for another peer or cluster, or of another authority'
        : 'the ticket of the peer is not of this cluster: another secret, or another cluster name'
    )
  if (hasExpired(terms, nowMs)) throw refused('the ticket of the peer has expired')
  // If a ticket seems to be issued in the future, this peer's clock may be behind, and could miss
  // that the ticket has expired. So the ticket is refused. One that never expires is exempt, so
  // that servers which boot with their clocks at 1970 still admit each other.
  const needsClock = nowMs > 0 && terms.expiresMs !== neverExpires
  if (needsClock && terms.issuedMs > nowMs + clockSkewMsMax)
    throw refused(
      'the ticket of the peer is dated in the future: ' +
        'the clock of its issuer is ahead, or that of the refusing peer is behind'
    )
  return terms
}

export function hasExpired({ expiresMs }: TicketTerms, nowMs: number): boolean {
  return expiresMs !== neverExpires && expiresMs < nowMs
}

/**
 * Reads a ticket's terms without checking its signature. Returns `undefined` if it is malformed.
 */
export function termsOf(ticket: Uint8Array | undefined): TicketTerms | undefined {
  try {
    return ticket && readTicket(ticket).terms
  } catch {
    return undefined
  }
}

/**
 * Returns the bytes that an issuer signs. They name their purpose, the cluster and the peer, so
 * that the signature is of no use for anything else.
 */
function signingBytes(cluster: string, peer: PeerId, terms: TicketTerms): Uint8Array {
  const out = new Writer(128)
  out.string(1, 'dynamesh ticket 1')
  out.string(2, cluster)
  out.string(3, peer)
  out.message(4, nested => writeTerms(nested, terms))
  writeLaterTerms(out, terms)
  return out.finish()
}

/**
 * Writes the terms whose field numbers are above that of the signatures. Fields are written in
 * ascending order, so these come last in a ticket. The signature covers them all the same.
 */
function writeLaterTerms(out: Writer, { limits, barsOlderPeers }: TicketTerms): void {
  for (const [index, name] of limitNames.entries())
    out.uint(FIRST_LIMIT + index, limits?.[name] ?? 0)
  out.bool(BARS_OLDER_PEERS, barsOlderPeers === true)
}

function writeTerms(out: Writer, { role, grants, expiresMs, issuedMs }: TicketTerms): void {
  out.uint(ROLE, roles.indexOf(role) + 1)
  let lastSuffix: Uint8Array = new Uint8Array()
  for (const grant of grants) {
    out.message(GRANTS, nested => writeGrant(nested, grant, lastSuffix))
    lastSuffix = suffixOf(grant) ?? lastSuffix
    const { listBytes } = grant
    if (listBytes !== undefined)
      out.message(GRANTS, nested => writeGrant(nested, listMarker(listBytes), lastSuffix))
  }
  out.uint(EXPIRES_MS, expiresMs)
  out.uint(ISSUED_MS, issuedMs)
}

/**
 * Peers of release 0.10.0 refuse a ticket with an unknown field. So a grant's `listBytes` travels in
 * a *marker* that follows it: an exact grant for the empty key, without rights.
 */
function listMarker(listBytes: number): Grant {
  return { prefix: new Uint8Array(), read: false, write: false, exact: true, itemsMax: listBytes }
}

/** The reverse of {@link listMarker}, or `undefined` for any other grant. */
function listBytesIn({ prefix, read, write, exact, itemsMax, label }: Grant): number | undefined {
  return exact && prefix.length === 0 && !read && !write && !label ? itemsMax : undefined
}

/**
 * A grant's *suffix* is its last field, which has two meanings. In a grant with `write` it is the
 * `ending` that a written key must have, which names its author. In any other grant it is the
 * `label`, which is opaque data for the servers' validation.
 */
function suffixOf({ ending, label }: Grant): Uint8Array | undefined {
  return ending ?? label
}

function writeGrant(out: Writer, grant: Grant, lastSuffix: Uint8Array): void {
  const { prefix, read, write, itemsMax = 0, exact = false } = grant
  // `true` writes a field even if it is empty. An empty prefix is valid (`Grant`).
  out.bytes(1, prefix, true)
  out.bool(2, write)
  out.bool(3, read)
  out.uint(4, itemsMax)
  out.bool(5, exact)
  const suffix = suffixOf(grant)
  if (suffix === undefined) return
  // A suffix that repeats the previous suffix is left empty, so a long user name is encoded once.
  out.bytes(6, equalBytes(suffix, lastSuffix) ? new Uint8Array() : suffix, true)
}

export function readTicket(bytes: Uint8Array): {
  readonly terms: TicketTerms
  readonly signatures: readonly Uint8Array[]
} {
  const reader = new Reader(bytes)
  let roleNumber = 0
  let expiresMs = 0
  let issuedMs = 0
  let barsOlderPeers = false
  const limits: Partial<Record<keyof Limits, number>> = {}
  const grants: Grant[] = []
  let lastSuffix: Uint8Array | undefined
  const signatures: Uint8Array[] = []
  for (
    let field = reader.field(REPEATED_FIELDS);
    field !== 0;
    field = reader.field(REPEATED_FIELDS)
  ) {
    const limit = limitNames[field - FIRST_LIMIT]
    if (field === ROLE) roleNumber = reader.uint(roles.length)
    else if (field === GRANTS) {
      const grant = readGrant(reader.message(2 * keyBytesMax + 24), lastSuffix)
      lastSuffix = suffixOf(grant) ?? lastSuffix
      const listBytes = listBytesIn(grant)
      const marked = grants.at(-1)
      if (listBytes === undefined || marked === undefined || marked.listBytes !== undefined)
        append(grants, grant, grantsMax)
      else grants[grants.length - 1] = { ...marked, listBytes }
    } else if (field === EXPIRES_MS) expiresMs = reader.uint()
    else if (field === ISSUED_MS) issuedMs = reader.uint()
    else if (field === SIGNATURES)
      append(signatures, reader.bytes(signatureBytesMax), clusterKeysMax)
    else if (limit !== undefined) limits[limit] = reader.uint()
    else if (field === BARS_OLDER_PEERS) barsOlderPeers = reader.bool()
    else reader.unknown(field)
  }
  const role = roles[roleNumber - 1]
  if (role === undefined) throw new StoreError('ERR_WIRE_MALFORMED', 'A ticket names no role.')
  if (role !== 'client' && bytes.length > memberTicketBytesMax)
    throw new StoreError('ERR_WIRE_MALFORMED', 'The ticket of a member is too long.')
  return {
    terms: {
      role,
      grants,
      expiresMs,
      issuedMs,
      ...(Object.keys(limits).length > 0 && { limits }),
      ...(barsOlderPeers && { barsOlderPeers })
    },
    signatures
  }
}

function readGrant(reader: Reader, lastSuffix: Uint8Array | undefined): Grant {
  let prefix: Uint8Array | undefined
  let suffix: Uint8Array | undefined
  let read = false
  let write = false
  let itemsMax = 0
  let exact = false
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) prefix = reader.bytes(keyBytesMax).slice()
    else if (field === 2) write = reader.bool()
    else if (field === 3) read = reader.bool()
    else if (field === 4) itemsMax = reader.uint()
    else if (field === 5) exact = reader.bool()
    else if (field === 6) suffix = readSuffix(reader, lastSuffix)
    else reader.unknown(field)
  }
  if (prefix === undefined) throw new StoreError('ERR_WIRE_MALFORMED', 'A grant has no prefix.')
  return {
    prefix,
    read,
    write,
    ...(itemsMax > 0 && { itemsMax }),
    ...(exact && { exact }),
    ...(suffix && (write ? { ending: suffix } : { label: suffix }))
  }
}

function readSuffix(reader: Reader, lastSuffix: Uint8Array | undefined): Uint8Array {
  const bytes = reader.bytes(keyBytesMax)
  const suffix = bytes.length > 0 ? bytes.slice() : lastSuffix
  if (suffix === undefined) throw new StoreError('ERR_WIRE_MALFORMED', 'A grant names no author.')
  return suffix
}

function append<Item>(items: Item[], item: Item, most: number): void {
  if (items.length === most)
    throw new StoreError(
      'ERR_WIRE_MALFORMED',
      `A ticket has more than ${most} grants or signatures.`
    )
  items.push(item)
}

function refused(why: string): StoreError {
  return new StoreError('ERR_NOT_ADMITTED', `Not admitted: ${why}.`)
}
