/**
 * The messages between peers: one table, from which their types, their bytes and `wire.proto` follow (`npm run tables` writes it).
 *
 * A message has a number, which tells its type on the wire, the peers that may send it, and fields. The comments here are those of `wire.proto`.
 */
import { Reader, type Writer } from '../../core/codec.ts'
import { StoreError } from '../../core/errors.ts'
import { identifierBytes, type RequestId } from '../../core/identifiers.ts'
import {
  comparedPrefixesMax,
  frameBytesMax,
  keyBytesMax,
  listedEntriesMax,
  messageEntriesMax,
  rangeBoundBytesMax,
  rangeRowsMax,
  reapBatchMax,
  replicasMax,
  timeoutMsMax,
  valueBytesMax,
  viewBranchesMax,
  watchMsMax
} from '../../core/limits.ts'
import { encodeMember, readMember, type MemberRecord } from '../../core/members/member-record.ts'
import { branchDigestBytes } from '../../core/members/view-branches.ts'
import { dotBytesMax, readDot, writeDot } from '../../core/versions/context-codec.ts'
import type { Dot } from '../../core/versions/dot.ts'
import type { Seen, StoredRecord } from '../../core/versions/record.ts'
import { readRecord, readSeen, writeRecord, writeSeen } from '../../core/versions/record-codec.ts'
import {
  bool,
  bytes,
  codecOf,
  hex,
  id,
  list,
  needed,
  nested,
  numbers,
  optionalBytes,
  packed,
  part,
  peer,
  peers,
  uint,
  word,
  type Codec,
  type Field,
  type Fields,
  type ValuesOf
} from './fields.ts'
import { digestBytes, entryBytes, packPrefixes, prefixBytes, unpackPrefixes } from './trie-lists.ts'

const replicaStatuses = ['ok', 'overloaded', 'full', 'failed', 'hints-full', 'max-keys', 'not-owner'] as const
const putStatuses = [...replicaStatuses, 'quorum', 'too-many-siblings'] as const

/** How a replica answered a write. */
export type ReplicaStatus = (typeof replicaStatuses)[number]
/** How a coordinator's put ended. */
export type PutStatus = (typeof putStatuses)[number]

const key = (number: number): Field<Uint8Array> => needed(bytes(number, keyBytesMax))
const digest = (number: number): Field<string> => hex(number, 8)
/** Digests of the serving and the next ring. */
const bothRings = (number: number): Field<string> => hex(number, 16)
const dot = (number: number): Field<Dot | undefined> => nested(number, 'Dot', writeDot, readDot, dotBytesMax)
const seen = (number: number): Field<Seen> => needed(nested(number, 'Seen', writeSeen, readSeen))
const record = (number: number): Field<StoredRecord | undefined> => nested(number, 'Record', writeRecord, readRecord)

/** Messages within messages. */
export const parts = {
  /** A copy of which not all values need be there. */
  KeyCopy: { key: key(1), record: needed(record(2)) },
  ViewEntry: { peerId: peer(1), incarnation: uint(2), sequence: uint(3) },
  /** What the sender holds below a prefix: either the digests of its children or, where it has few entries, these; neither where it has none. */
  TrieNode: {
    /** Number of the prefix in the question. */
    number: uint(1, comparedPrefixesMax - 1),
    /** 8 bytes for each child, of 4 more bits, or up to the partitions: the sum of its entries, 0 for none. */
    digests: bytes(2, 16 * digestBytes, digestBytes),
    /** 16 bytes each: the first 8 of the position, and the hash of the record. */
    entries: bytes(3, listedEntriesMax * entryBytes, entryBytes)
  },
  /** A tombstone, by the hash of its record. */
  ReapEntry: { key: key(1), hash: digest(2) }
}

const keyCopy = (number: number): Field<KeyCopy | undefined> => part(number, 'KeyCopy', codecOf('a record with its key', parts.KeyCopy))
const viewEntry = part(1, 'ViewEntry', codecOf('a view entry', parts.ViewEntry))
const trieNode = part(4, 'TrieNode', codecOf('a trie node', parts.TrieNode))
const reapEntry = part(3, 'ReapEntry', codecOf('a tombstone', parts.ReapEntry))
const member = nested<MemberRecord>(1, 'Member', (out, said) => out.raw(encodeMember(said)), readMember)

/** About tombstones that are older than the grace. */
const tombstones = {
  id: id(),
  ring: digest(2),
  entries: list(reapEntry, reapBatchMax),
  /** They are to be dropped, or were. */
  isOrder: bool(4)
}
const isAboutSome = ({ entries }: { readonly entries: readonly unknown[] }): boolean => entries.length > 0

/**
 * Who may send a message; from any other peer it has no effect. A `member` is a peer whose hello was accepted. A reply counts only from the
 * peer that was `asked` (`membership/rpc.ts`). The `first owner` is that of each key in the message.
 */
type Senders = 'member' | 'asked' | 'first owner'

interface Definition<Table, From = Senders> {
  readonly number: number
  readonly from: From
  readonly fields: Table
  readonly isSound: ((message: ValuesOf<Table>) => boolean) | undefined
}

function message<Table extends Fields, From extends Senders>(
  number: number,
  from: From,
  fields: Table,
  isSound?: (message: ValuesOf<Table>) => boolean
): Definition<Table, From> {
  return { number, from, fields, isSound }
}

export const messages = {
  /** A put handed to a peer that stores the key; that peer mints the dot. */
  'forward-put': message(1, 'member', {
    id: id(),
    key: key(2),
    /** What its writer has read. */
    seen: seen(3),
    /** Absent: a delete. */
    value: optionalBytes(4, valueBytesMax),
    request: hex<RequestId>(5, identifierBytes.request),
    w: needed(uint(6, replicasMax)),
    sloppy: bool(7),
    timeoutMs: uint(8, timeoutMsMax),
    /** An update with an id of the caller: it counts once, though a repetition makes another value. */
    isUpdate: bool(9)
  }),
  'put-result': message(2, 'asked', {
    id: id(),
    status: word(2, putStatuses),
    dot: dot(3),
    acknowledged: peers(4),
    hinted: peers(5),
    /** Siblings that the coordinator holds after the write. */
    siblings: uint(6),
    /** Owners that the key had for the coordinator. */
    n: uint(7, replicasMax),
    /** That of the dot's actor in the coordinator's record: how late the write is among those of the key. */
    stamp: uint(8),
    /** Hybrid time of the write; 0 where the request had been carried out before. */
    wallTime: uint(9)
  }),
  /** A record to be merged into the receiver's copy, and acknowledged when durable. A large value that the receiver forwarded itself is not sent back. */
  replicate: message(3, 'member', {
    id: id(),
    key: key(2),
    record: needed(record(3)),
    /** Owners that the receiver keeps the record for; empty when it is an owner itself. */
    hintFor: peers(4)
  }),
  replicated: message(4, 'asked', { id: id(), status: word(2, replicaStatuses) }),
  fetch: message(5, 'member', {
    id: id(),
    key: key(2),
    /** Of a large record the answer has the values from this event on, as far as they fit. Absent: the values of a small record only. */
    from: dot(3),
    /** Hash of the record that the reader has, empty for none. Who has the same one answers without its values. */
    known: optionalBytes(4, 8),
    /** From whoever watches the key: the answer, without values, is to come when the record is another one than the known. It is asked again within this time. */
    waitMs: uint(5, watchMsMax)
  }),
  /** A replica's copy. Status not-owner tells that the replica owns the key no more, or not yet, in the rings that it knows. */
  fetched: message(6, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** Absent: the replica holds nothing. Values that did not fit are given by their sizes. */
    record: record(3),
    /** The replica has not been given all copies of the key's partition yet. */
    hasGaps: bool(4)
  }),
  /** "What do you hold of this list?" */
  'fetch-range': message(7, 'member', {
    id: id(),
    /** What the keys of the list begin with. */
    list: needed(bytes(2, rangeBoundBytesMax)),
    /** The first key; absent: from the beginning. */
    from: optionalBytes(3, rangeBoundBytesMax),
    /** The first key that is not wanted any more; absent: to the end. */
    before: optionalBytes(4, rangeBoundBytesMax),
    /** Most records. */
    limit: needed(uint(5, rangeRowsMax)),
    /** The last ones, the last first. */
    isBackwards: bool(6)
  }),
  'fetched-range': message(8, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** In order. Values that did not fit are given by their sizes. */
    entries: list(keyCopy(3), rangeRowsMax),
    /** Nothing of the range is left. */
    isEnd: bool(4),
    /** The replica has not been given all copies of the list's partition yet. */
    hasGaps: bool(5)
  }),
  /** Copies for an owner, or parts of them, for whatever reason they move. */
  handoff: message(9, 'member', { id: id(), entries: list(keyCopy(2)) }, isAboutSome),
  /** Answer to a handoff. */
  'handed-off': message(10, 'asked', {
    id: id(),
    /** The entries that are durable, by number from 0: one bit each. */
    stored: numbers(2, messageEntriesMax),
    /** What the sender holds of large records of which it was sent a part, or lacks values, without values. */
    copies: list(keyCopy(3))
  }),
  /** "This is what I hold below some prefixes of positions: what do you hold there?" Asked before copies are handed over. */
  compare: message(
    11,
    'member',
    {
      id: id(),
      ring: digest(2),
      /**
       * Packed big-endian, 19 bytes each: bits of the prefix, the prefix in 6 bytes, and the sum of the sender's entries below it: upper and lower half, and their
       * number. Above the partitions those count that both own.
       */
      prefixes: packed(3, comparedPrefixesMax * prefixBytes, packPrefixes, unpackPrefixes)
    },
    ({ prefixes }) => prefixes.length > 0
  ),
  /** Where the sender holds something else. About all other prefixes it holds the same, durably. */
  compared: message(12, 'asked', {
    id: id(),
    /** False for a peer that sees another ring, or does not own what it was asked about: then it says nothing. */
    isOwner: bool(2),
    /** Prefixes to be asked about later, by number from 0: one bit each. */
    later: numbers(3, comparedPrefixesMax),
    nodes: list(trieNode, comparedPrefixesMax)
  }),
  /** "Have you given me all that I am to own in the next ring?" A joining peer asks every member. */
  'transfer-query': message(13, 'member', {
    rings: bothRings(1),
    /** Names the discard after which the sender holds nothing of what it owns; 0 for a sender that discarded nothing. */
    refill: uint(2)
  }),
  /** "I have, for these rings." Sent when it is so, perhaps long after the query. */
  'transfer-done': message(14, 'member', {
    rings: bothRings(1),
    /** Peers that have not given the sender their copies of what the other owns: it could not pass them on. */
    lacking: peers(2)
  }),
  /** The first owner of keys asks the others whether they hold these very tombstones, and, when all do, has them dropped. */
  reap: message(15, 'first owner', tombstones, isAboutSome),
  /** Those that the sender holds, or has dropped. */
  reaped: message(16, 'asked', tombstones),
  /** "Are you there?" */
  ping: message(17, 'member', {
    id: id(),
    /** The latest cluster time that the sender has heard of; 0 where that does not matter. */
    timeMs: uint(2),
    /** Members that the sender has not been connected to for long, and is about to evict. */
    missed: peers(3)
  }),
  pong: message(18, 'member', {
    id: id(),
    /** The sender's cluster time. */
    timeMs: uint(2),
    /** Set by a full member with all that it owns: it can vouch for what others held with it. */
    isWhole: bool(3),
    /** Of the missed members, those that the sender is connected to. */
    seen: peers(4)
  }),
  /** What a peer knows of members, by version only; or of a large view no more than the digests of its branches. */
  'view-summary': message(
    19,
    'member',
    {
      entries: list(viewEntry),
      /**
       * Digests of 1 to 256 branches, a power of two; then there are no entries, and a summary of those that differ is the answer. The branch of a member is the
       * low bits of the first byte of SHA-256(peer id), and its digest the sum, modulo 2^64, of the first 8 bytes of SHA-256 of its members' records without
       * issuer, signature and ticket. One branch is the whole view: with its digest comparisons begin.
       */
      branches: bytes(2, viewBranchesMax * branchDigestBytes, branchDigestBytes),
      /** Which branches the entries are all of: the binary logarithm of the number of branches, then a bit for each. Empty for all. */
      covers: bytes(3, 1 + viewBranchesMax / 8)
    },
    ({ entries, branches, covers }) =>
      branches.length === 0
        ? covers.length === 0 || isCover(covers)
        : entries.length + covers.length === 0 && isBranchCount(branches.length / branchDigestBytes)
  ),
  /** Records that the other lacks, and members of which the sender wants the record. */
  'view-records': message(20, 'member', { records: list(member), wanted: peers(2) })
}

type Table = typeof messages
type Of<Type extends keyof Table> = ValuesOf<Table[Type]['fields']>

/** Any message, as plain data. */
export type Message = { readonly [Type in keyof Table]: { readonly type: Type } & Of<Type> }[keyof Table]
/** The message of one type, or of several. */
export type MessageOf<Type extends Message['type']> = Extract<Message, { readonly type: Type }>

/** What a caller asks for when it writes. */
export type PutCall = Omit<MessageOf<'forward-put'>, 'type' | 'id'>
export type Reply = MessageOf<{ [Type in keyof Table]: Table[Type]['from'] extends 'asked' ? Type : never }[keyof Table]>
export type KeyCopy = ValuesOf<typeof parts.KeyCopy>
export type TrieNode = ValuesOf<typeof parts.TrieNode>
export type ReapEntry = ValuesOf<typeof parts.ReapEntry>

const codecs = new Map<string, Codec<Message>>()
const byNumber: (Codec<Message> | undefined)[] = []
for (const [type, { number, fields, isSound }] of Object.entries(messages as unknown as Readonly<Record<string, Definition<Fields>>>)) {
  const codec = codecOf(`the message ${type}`, fields, isSound, { type }) as unknown as Codec<Message>
  codecs.set(type, codec)
  byNumber[number] = codec
}

export function isReply(message: Message): message is Reply {
  return messages[message.type].from === 'asked'
}

/** Appends `message`, without a length prefix. */
export function writeMessage(out: Writer, message: Message): void {
  out.message(messages[message.type].number, body => codecs.get(message.type)?.write(body, message))
}

/** Reads the one message that `bytes` hold. Byte strings in it are views of `bytes`. */
export function readMessage(bytes: Uint8Array): Message {
  const reader = new Reader(bytes)
  const number = reader.field()
  const codec = byNumber[number]
  if (codec === undefined) throw new StoreError('ERR_WIRE_UNSUPPORTED', `The other peer sent a message of unknown type ${number}.`)
  const message = codec.read(reader.message(frameBytesMax))
  reader.finish()
  return message
}

function isBranchCount(count: number): boolean {
  return Number.isInteger(count) && count > 0 && count <= viewBranchesMax && (count & (count - 1)) === 0
}

function isCover(covers: Uint8Array): boolean {
  const count = 2 ** (covers[0] ?? 0)
  const spare = covers.length === 2 ? (covers[1] ?? 0) >> count : 0
  return count > 1 && isBranchCount(count) && covers.length === 1 + Math.ceil(count / 8) && (count >= 8 || spare === 0)
}
