/**
 * A peer's description of itself, signed with its own key. It is self-certifying, so any peer can
 * forward it.
 *
 * A record's version is a pair of numbers. The newest record of a peer wins: highest *incarnation*,
 * then highest *sequence*. A peer raises the sequence at every start and change. It raises the
 * incarnation when it was declared gone, or finds that it has lost its own earlier records.
 *
 * A peer signs only its own records, with one exception: any peer may publish that another is
 * *evicted*. Say that Ben evicts Ada in her incarnation 3. His record has the highest possible
 * sequence, so it outranks all that she publishes in that incarnation. When she learns of it, she
 * *refutes* it by a record with incarnation 4, and is a member again.
 *
 * A record need not be true: a peer may claim any weight within the limits and any address. (The
 * paper, section 4.8.1.)
 *
 * A *run* is the life of a peer from one start to its end. A *ticket* is the certificate that
 * admits a peer to the cluster (`ticket.ts`).
 */
import { compareBytes, equalBytes } from '../bytes/bytes.ts'
import { decodeUtf8, encodeUtf8, Reader, Writer } from '../bytes/codec.ts'
import { StoreError } from '../errors.ts'
import { sha256 } from '../bytes/hash.ts'
import {
  asPeerId,
  identifierBytes,
  peerIdBytesMax,
  type PeerId,
  type ReplicaId
} from '../identifiers.ts'
import { addressBytesMax, memberAddressesMax, nameBytesMax, weightMax } from '../limits.ts'
import { checkTicket, ticketBytesMax, type Admittance } from './ticket.ts'
import { addressOfFormer, formerOfAddress, type Placement } from './former-placement.ts'
import { isGone, type MemberStatus } from './member-status.ts'

/** A member record as it is signed. */
export interface UnsignedMember {
  readonly peerId: PeerId
  /**
   * 0 or more. The record with the higher incarnation is the newer one, whatever their sequences
   * are.
   */
  readonly incarnation: number
  /** 0 or more; {@link evictedSequence} for `evicted` and for nothing else. */
  readonly sequence: number
  readonly status: MemberStatus
  /** Share of the ring, 0..64; 0 stores nothing. */
  readonly weight: number
  readonly durable: boolean
  readonly zone: string | undefined
  /**
   * Set while this peer changes its weight or its zone. It has the former ones, by which requests
   * are still routed until the copies have moved. On the wire it is encoded as one of the addresses
   * (`former-placement.ts`).
   */
  readonly former?: Placement
  /** The random id of the peer's storage. It changes when the storage is emptied or rolled back. */
  readonly replica: ReplicaId
  /** Multiaddr texts by which it can be dialled, best first. */
  readonly addresses: readonly string[]
  /**
   * Departures are numbered. In a record with the status `left` or `evicted`, this is that number,
   * one above the highest that the issuer knew. In any other record it is 0. A view forgets the
   * departures with the lowest numbers first, except that it forgets durable members last.
   */
  readonly ending: number
  /** Who signed: the peer itself, or for `evicted` possibly another. */
  readonly issuer: PeerId
}

/** A member record with its issuer's signature and ticket. */
export interface MemberRecord extends UnsignedMember {
  readonly signature: Uint8Array
  /**
   * The issuer's admission ticket; see `ticket.ts`. The signature does not cover it, so it can be
   * replaced when the cluster's key changes.
   */
  readonly ticket: Uint8Array | undefined
}

/** Signs with a peer's key. */
export interface MemberSigner {
  readonly peerId: PeerId
  /** @default none, in a cluster that is open */
  readonly ticket?: Uint8Array
  sign(bytes: Uint8Array): Uint8Array
}

/** Verifies signatures with the public keys contained in peer ids. */
export interface MemberVerifier {
  verify(peerId: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean
}

/** Statuses by their number on the wire; where everything else is equal, the higher number wins. */
const STATUSES: readonly MemberStatus[] = ['joining', 'up', 'leaving', 'left', 'evicted']
/** The number of the field that holds the addresses. It is the only field that may repeat. */
const ADDRESSES = 9
/** Highest departure number. All later departures share it, and are ordered by peer id. */
const departureNumberMax = 2 ** 40
const TEXT_BYTES_MAX = 64 * 1024
/** Base58, which leaves out 0, I, O and l. */
const PEER_ID = /^[1-9A-HJ-NP-Za-km-z]+$/
/** A slash, and then printable ASCII without spaces. */
const ADDRESS = /^\/[\x21-\x7e]+$/

/** Sequence of every eviction, above all that the peer itself can say in the same incarnation. */
export const evictedSequence: number = Number.MAX_SAFE_INTEGER
/**
 * Sequence numbers reserved for one run. The next run starts at a multiple of this, above all that
 * the last run used.
 */
const sequencesPerRun = 0x10_0000

/** Longest signature in bytes. */
export const signatureBytesMax = 512

/** The bytes that the issuer signs: bound to their purpose and to the cluster. */
export function memberSigningBytes(member: UnsignedMember, cluster: string): Uint8Array {
  const out = resetWriter()
  out.string(1, 'dynamesh member record 1')
  out.string(2, cluster)
  out.message(3, nested => writeUnsigned(nested, member))
  return out.finish()
}

/**
 * Signs a record. The issuer is whoever signs.
 *
 * @throws `ERR_MEMBER_RECORD_INVALID` when others would refuse it
 */
export function signMember(
  member: Omit<UnsignedMember, 'issuer'>,
  cluster: string,
  identity: MemberSigner
): MemberRecord {
  const unsigned = { ...member, issuer: identity.peerId }
  checkFields(unsigned)
  return {
    ...unsigned,
    signature: identity.sign(memberSigningBytes(unsigned, cluster)),
    ticket: identity.ticket
  }
}

/**
 * The first version of the run after the one that published `last`. Without `last`, a peer's very
 * first version.
 */
export function nextRun(
  last: UnsignedMember | undefined
): Pick<UnsignedMember, 'incarnation' | 'sequence'> {
  if (last === undefined) return { incarnation: 1, sequence: 0 }
  const { incarnation, sequence } = last
  if (sequence === evictedSequence) return { incarnation: incarnation + 1, sequence: 0 }
  return { incarnation, sequence: (Math.floor(sequence / sequencesPerRun) + 1) * sequencesPerRun }
}

/**
 * Identifies the run that published a record: equal for all records of that run, and for no other.
 */
export function runOf({
  incarnation,
  sequence
}: Pick<UnsignedMember, 'incarnation' | 'sequence'>): string {
  return `${incarnation}.${Math.floor(sequence / sequencesPerRun)}`
}

/** True for a record from the first run of a storage, by a peer that had not been declared gone. */
export function isFirstRun({
  incarnation,
  sequence
}: Pick<UnsignedMember, 'incarnation' | 'sequence'>): boolean {
  return incarnation <= 1 && sequence < sequencesPerRun
}

/**
 * True for a transient client, which other peers leave out of their views because nothing depends
 * on it. It stores nothing, is not durable, and was in no view in an earlier run. A peer was in no
 * earlier view if this is the first run of its storage, or if its incarnation is 0. A new device
 * has the incarnation 0, in however many runs, until it has finished settling.
 */
export function isTransientClient(member: UnsignedMember): boolean {
  const { weight, durable, status } = member
  return (
    weight === 0 &&
    !durable &&
    status !== 'evicted' &&
    (member.incarnation === 0 || isFirstRun(member))
  )
}

/**
 * True for a member with a weight above 0, and for one that has changed its weight to 0 and is
 * still handing its copies over.
 */
export function storesData({ weight, former }: UnsignedMember): boolean {
  return weight > 0 || former !== undefined
}

/** The departure number after `last`. */
export function nextDepartureNumber(last: number): number {
  return Math.min(last + 1, departureNumberMax)
}

/** The unsigned record that evicts `member` by ending its incarnation. */
export function evictionOf(member: MemberRecord, ending: number): Omit<UnsignedMember, 'issuer'> {
  const { peerId, incarnation, durable, replica } = member
  return {
    peerId,
    incarnation,
    sequence: evictedSequence,
    status: 'evicted',
    weight: 0,
    durable,
    zone: undefined,
    replica,
    addresses: [],
    ending
  }
}

/**
 * Refuses a record that has a bad signature, that its issuer may not publish, or whose issuer has
 * no ticket of this cluster.
 *
 * @param known the peer's last verified record: its ticket need not be checked again
 * @throws `ERR_MEMBER_RECORD_INVALID`, `ERR_NOT_ADMITTED`
 */
export function checkMember(
  record: MemberRecord,
  admittance: Admittance,
  verifier: MemberVerifier,
  known?: MemberRecord
): void {
  checkFields(record)
  if (record.signature.length > signatureBytesMax) throw invalid('its signature is too long')
  if (
    !verifier.verify(
      record.issuer,
      memberSigningBytes(record, admittance.cluster),
      record.signature
    )
  )
    throw invalid('its signature is not of its issuer')
  if (
    !hasSameTicket(record, known) &&
    checkTicket(record.ticket, record.issuer, admittance, verifier).role === 'client'
  )
    throw invalid('its issuer is a client')
}

function hasSameTicket({ issuer, ticket }: MemberRecord, known: MemberRecord | undefined): boolean {
  return (
    known?.ticket !== undefined &&
    ticket !== undefined &&
    known.issuer === issuer &&
    equalBytes(known.ticket, ticket)
  )
}

/**
 * The addresses of `candidates` that a record of `peerId` may carry: valid ones, each once, the
 * first 16.
 */
export function publishableAddresses(
  peerId: PeerId,
  candidates: readonly string[]
): readonly string[] {
  return [...new Set(candidates)]
    .filter(address => isAddressOf(peerId, address))
    .slice(0, memberAddressesMax)
}

/** Orders records of one peer: positive when `a` is newer. Zero means the same record. */
export function compareMembers(a: MemberRecord, b: MemberRecord): number {
  if (a === b) return 0
  return (
    a.incarnation - b.incarnation ||
    a.sequence - b.sequence ||
    // Versions tie only if a peer lost its state, or two peers evicted the same member. Any fixed
    // order will do.
    STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status) ||
    compareBytes(encodeMember(a), encodeMember(b))
  )
}

/**
 * Reads a record to the end of its message; {@link checkMember} must still validate it.
 *
 * @throws `ERR_WIRE_*` when it is not the canonical form of a record, `ERR_MEMBER_RECORD_INVALID`
 * when it has too many addresses
 */
export function readMember(reader: Reader): MemberRecord {
  const read = {
    peerId: '',
    incarnation: 0,
    sequence: 0,
    status: 0,
    weight: 0,
    durable: false,
    zone: '',
    replica: '',
    issuer: '',
    ending: 0
  }
  const addresses: string[] = []
  let signature: Uint8Array = new Uint8Array()
  let ticket: Uint8Array | undefined
  for (let field = reader.field([ADDRESSES]); field !== 0; field = reader.field([ADDRESSES])) {
    if (field === 1) read.peerId = readText(reader)
    else if (field === 2) read.incarnation = reader.uint()
    else if (field === 3) read.sequence = reader.uint()
    else if (field === 4) read.status = reader.uint(STATUSES.length)
    else if (field === 5) read.weight = reader.uint()
    else if (field === 6) read.durable = reader.bool()
    else if (field === 7) read.zone = readText(reader)
    else if (field === 8) read.replica = reader.hex(identifierBytes.replica)
    else if (field === ADDRESSES) appendAddress(addresses, reader)
    else if (field === 10) read.issuer = readText(reader)
    else if (field === 11) read.ending = reader.uint()
    else if (field === 12) signature = readProof(reader, signatureBytesMax)
    else if (field === 13) ticket = readProof(reader, ticketBytesMax)
    else reader.unknown(field)
  }
  const status = STATUSES[read.status - 1]
  if (status === undefined || read.replica === '')
    throw malformed('a member record lacks its status or its replica')
  if (read.issuer === read.peerId)
    throw malformed('a member record names its own peer as its issuer')
  return {
    peerId: asPeerId(read.peerId),
    incarnation: read.incarnation,
    sequence: read.sequence,
    status,
    weight: read.weight,
    durable: read.durable,
    zone: read.zone === '' ? undefined : read.zone,
    replica: read.replica as ReplicaId,
    ...decodedAddresses(addresses),
    ending: read.ending,
    issuer: (read.issuer === '' ? read.peerId : read.issuer) as PeerId,
    signature,
    ticket
  }
}

/** 8-byte hash of a record's content, independent of its issuer. */
export function memberContentHash(record: MemberRecord): Uint8Array {
  const out = resetWriter()
  writeUnsigned(out, { ...record, issuer: record.peerId })
  return sha256(out.view()).slice(0, 8)
}

/** On the wire, a former placement is encoded as one more address, after the real ones. */
function encodedAddresses({ addresses, former }: UnsignedMember): readonly string[] {
  return former === undefined ? addresses : [...addresses, addressOfFormer(former)]
}

function decodedAddresses(
  addresses: readonly string[]
): Pick<UnsignedMember, 'addresses' | 'former'> {
  const former = formerOfAddress(addresses.at(-1))
  return former === undefined ? { addresses } : { addresses: addresses.slice(0, -1), former }
}

/** An issuer is named only where it is another peer. */
function writeUnsigned(out: Writer, member: UnsignedMember): void {
  out.string(1, member.peerId)
  out.uint(2, member.incarnation)
  out.uint(3, member.sequence)
  out.uint(4, STATUSES.indexOf(member.status) + 1)
  out.uint(5, member.weight)
  out.bool(6, member.durable)
  out.string(7, member.zone ?? '')
  out.hex(8, member.replica)
  for (const address of encodedAddresses(member)) out.string(ADDRESSES, address, true)
  out.string(10, member.issuer === member.peerId ? '' : member.issuer)
  out.uint(11, member.ending)
}

/**
 * The cached encoding of a record, used to store, send and compare it. Callers must not modify it.
 */
export function encodeMember(record: MemberRecord): Uint8Array {
  const known = encoded.get(record)
  if (known !== undefined) return known
  const out = resetWriter()
  writeUnsigned(out, record)
  out.bytes(12, record.signature)
  if (record.ticket !== undefined) out.bytes(13, record.ticket)
  const bytes = out.finish()
  encoded.set(record, bytes)
  return bytes
}

const encoded = new WeakMap<MemberRecord, Uint8Array>()

/** One shared buffer: records are small, and a large cluster encodes many. */
const writer = new Writer()

function resetWriter(): Writer {
  writer.reset()
  return writer
}

function checkFields(member: UnsignedMember): void {
  if (!isPeerId(member.peerId) || !isPeerId(member.issuer)) throw invalid('it names no peer')
  if (!isCount(member.incarnation) || !isCount(member.sequence))
    throw invalid('its version is no pair of whole numbers')
  checkPlacement(member)
  if (member.former !== undefined) checkPlacement(member.former)
  if (encodedAddresses(member).length > memberAddressesMax)
    throw invalid(`it has more than ${memberAddressesMax} addresses`)
  if (!member.addresses.every(address => isAddressOf(member.peerId, address)))
    throw invalid('an address is no multiaddr of its peer')
  checkAuthority(member)
}

function checkPlacement({ weight, zone }: Placement): void {
  if (!isCount(weight) || weight > weightMax)
    throw invalid(`its weight is not within 0..${weightMax}`)
  if (zone !== undefined && !isName(zone))
    throw invalid(`its zone is not a text of 1..${nameBytesMax} bytes`)
}

/** Checks the rules for departures and evictions, and that only an eviction has another issuer. */
function checkAuthority(member: UnsignedMember): void {
  const isEviction = member.status === 'evicted'
  if (!isEviction && member.issuer !== member.peerId) throw invalid('it speaks for another peer')
  const isDepartureNumber =
    isCount(member.ending) && member.ending >= 1 && member.ending <= departureNumberMax
  if (isGone(member.status) ? !isDepartureNumber : member.ending !== 0)
    throw invalid('a departure number is required for left and evicted, and only for them')
  if (isEviction !== (member.sequence === evictedSequence))
    throw invalid('an eviction, and nothing else, has the highest sequence')
  const isBare =
    member.weight === 0 && member.zone === undefined && encodedAddresses(member).length === 0
  if (isEviction && !isBare) throw invalid('an eviction says more than that the peer is gone')
}

function isPeerId(text: string): boolean {
  return text.length <= peerIdBytesMax && PEER_ID.test(text)
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}

function isName(text: string): boolean {
  if (text.length === 0 || text.length > nameBytesMax) return false
  const bytes = encodeUtf8(text)
  return bytes.length <= nameBytesMax && decodeUtf8(bytes) !== undefined
}

/** If an address ends in a peer id, it must be `peerId`. */
function isAddressOf(peerId: PeerId, address: string): boolean {
  if (address.length > addressBytesMax || !ADDRESS.test(address)) return false
  const [protocol, id] = address.split('/').slice(-2)
  return protocol !== 'p2p' || id === peerId
}

function appendAddress(addresses: string[], reader: Reader): void {
  if (addresses.length === memberAddressesMax)
    throw invalid(`it has more than ${memberAddressesMax} addresses`)
  addresses.push(reader.string(TEXT_BYTES_MAX))
}

/** An empty optional string is not canonical: it must be omitted. */
function readText(reader: Reader): string {
  const text = reader.string(TEXT_BYTES_MAX)
  if (text === '') throw malformed('a text that is the default is written out')
  return text
}

/** A signature, or a ticket. */
function readProof(reader: Reader, bytesMax: number): Uint8Array {
  const proof = reader.bytes(bytesMax)
  if (proof.length === 0) throw malformed('an empty signature or ticket is written out')
  // A record outlives the frame that it came in.
  return proof.slice()
}

function invalid(what: string): StoreError {
  return new StoreError('ERR_MEMBER_RECORD_INVALID', `A member record was refused: ${what}.`)
}

function malformed(what: string): StoreError {
  return new StoreError('ERR_WIRE_MALFORMED', `The bytes are not a valid message: ${what}.`)
}

/** Reads one record strictly; {@link checkMember} must still validate it. */
export function decodeMember(bytes: Uint8Array): MemberRecord {
  return readMember(new Reader(bytes))
}
