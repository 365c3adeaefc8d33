/**
 * Caches that all peers of a simulation share, to make large clusters fast. Computing a ring,
 * decoding a member's signed record and verifying its signature are pure functions. A thousand real
 * peers would each do that work, but in one process each result is needed only once. A *record*
 * here is always a member's record, and not a key's.
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import {
  decodeMember,
  type MemberRecord,
  type MemberVerifier
} from '../../dynamo/core/members/member-record.ts'
import {
  createRing,
  type Ring,
  type RingMember,
  type RingOptions
} from '../../dynamo/core/ring/ring.ts'
import { type Message, readMessage } from '../../dynamo/protocol/wire/messages.ts'
import type { RingFunction } from '../../dynamo/protocol/membership/neighbourhood.ts'
import { simulatedVerifier } from './simulated-identity.ts'

export interface SharedWork {
  readonly ringOf: RingFunction
  readonly recordOf: (bytes: Uint8Array) => MemberRecord
  /** Returns the shared instance of a record. */
  readonly known: (record: MemberRecord) => MemberRecord
  readonly messageOf: (frame: Uint8Array) => Message
  readonly verifier: MemberVerifier
}

export function sharedWork(): SharedWork {
  const known = records()
  return {
    ringOf,
    known,
    recordOf: recordCache(known),
    messageOf: frame => messageWith(known, readMessage(frame)),
    verifier: verdictCache()
  }
}

function messageWith(known: SharedWork['known'], message: Message): Message {
  return message.type === 'view-records'
    ? { ...message, records: message.records.map(known) }
    : message
}

/** Interns records by signature, which identifies their content. */
function records(): (record: MemberRecord) => MemberRecord {
  const byPeer = new Map<PeerId, MemberRecord[]>()
  return record => {
    const ofPeer = byPeer.get(record.peerId) ?? []
    const known = ofPeer.findLast(other => isSame(other, record))
    if (known !== undefined) return known
    byPeer.set(record.peerId, ofPeer)
    ofPeer.push(record)
    return record
  }
}

function isSame(a: MemberRecord, b: MemberRecord): boolean {
  return (
    a.sequence === b.sequence &&
    a.incarnation === b.incarnation &&
    a.issuer === b.issuer &&
    equalBytes(a.signature, b.signature)
  )
}

/** Gossip gives all peers the same bytes, so they are decoded once. */
function recordCache(
  known: (record: MemberRecord) => MemberRecord
): (bytes: Uint8Array) => MemberRecord {
  const read = new WeakMap<Uint8Array, MemberRecord>()
  return bytes => {
    const record = read.get(bytes) ?? known(decodeMember(bytes))
    read.set(bytes, record)
    return record
  }
}

/**
 * Caches valid signatures. All peers share one instance of a record, and so one `Uint8Array` with
 * its signature. The cache is indexed by the identity of that array. The signed bytes are compared
 * too, so an altered record is verified anew.
 */
function verdictCache(): MemberVerifier {
  const verified = new WeakMap<Uint8Array, { readonly peer: PeerId; readonly bytes: Uint8Array }>()
  return {
    verify: (peer, bytes, signature) => {
      const known = verified.get(signature)
      if (known !== undefined && known.peer === peer && equalBytes(known.bytes, bytes)) return true
      const isGood = simulatedVerifier.verify(peer, bytes, signature)
      if (isGood) verified.set(signature, { peer, bytes })
      return isGood
    }
  }
}

/** The most rings that are cached. The least recently used one is evicted first. */
const RINGS_MAX = 32
/** For all clusters of the process: tests make the same few rings again and again. */
const ringOf = ringCache()

interface KnownRing {
  readonly members: readonly RingMember[]
  readonly options: RingOptions
  readonly ring: Ring
}

/**
 * A memoised ring function. Most calls ask for the latest ring with identical member objects, which
 * is cheap to check.
 */
function ringCache(): RingFunction {
  /** Most recently used last. */
  const known: KnownRing[] = []
  const find = (members: readonly RingMember[], options: RingOptions): KnownRing | undefined => {
    const place = known.findLastIndex(each => isSameRing(each, members, options))
    const [found] = place < 0 ? [] : known.splice(place, 1)
    if (found !== undefined) known.push(found)
    return found
  }
  return (members, options) => {
    // The cache holds the members sorted by id. Looking them up as they are given saves the sort
    // whenever they are in that order already.
    const asGiven = find(members, options)
    if (asGiven !== undefined) return asGiven.ring
    const sorted = members.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1))
    const inOrder = find(sorted, options)
    if (inOrder !== undefined) return inOrder.ring
    const ring = createRing(sorted, options)
    known.push({ members: sorted, options, ring })
    if (known.length > RINGS_MAX) known.shift()
    return ring
  }
}

function isSameRing(
  known: KnownRing,
  members: readonly RingMember[],
  options: RingOptions
): boolean {
  if (known.members.length !== members.length || !isSameConfiguration(known.options, options))
    return false
  for (let place = 0; place < members.length; place++)
    if (!isSameMember(known.members[place] as RingMember, members[place] as RingMember))
      return false
  return true
}

function isSameConfiguration(a: RingOptions, b: RingOptions): boolean {
  return (
    a === b ||
    (a.cluster === b.cluster &&
      a.partitions === b.partitions &&
      a.replicas === b.replicas &&
      a.durableOwners === b.durableOwners)
  )
}

function isSameMember(a: RingMember, b: RingMember): boolean {
  return (
    a === b ||
    (a.peerId === b.peerId && a.weight === b.weight && a.durable === b.durable && a.zone === b.zone)
  )
}
