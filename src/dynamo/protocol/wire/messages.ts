/**
 * The messages between peers. Their types, their encoding and `wire.proto` all come from this
 * table.
 *
 * Each has a type number, its allowed senders, and fields. `npm run tables` copies the comments
 * into `wire.proto`.
 *
 * Some fields have private names. A `sum` is the hash of a set, made by adding up the hashes of its
 * elements. The set may be a node of a Merkle trie, a list, or the graves of a partition. A `turn`
 * is the sequence id by which a sender keeps its puts in order.
 *
 * The messages `visit` and `visitors` carry *presence*, such as who has a board open. A `room` is a
 * channel, and a *visitor* is one of its participants. A `Stay` is one visitor's session, and
 * `said` is the state that it publishes. The room lives in the memory of one peer, its *host*. Each
 * other peer in the room is a *reader*, and has a *copy* of the room. The host sends batches of
 * changes, which bring each copy from one version of the room to the next.
 *
 * Several messages have a `SyncSource`, by which full replicas decide who must download from whom.
 * An *origin* names the data set that a replica holds. A replica that meets a larger one with
 * another origin *awaits* that origin until it has downloaded the data.
 */
import type { PutCapture } from '../../core/write-check.ts'
import { concatBytes } from '../../core/bytes/bytes.ts'
import { Reader, type Writer } from '../../core/bytes/codec.ts'
import { StoreError } from '../../core/errors.ts'
import { identifierBytes, type PeerId, type RequestId } from '../../core/identifiers.ts'
import {
  comparedPrefixesMax,
  cursorStatesMax,
  frameBytesMax,
  graveBatchMax,
  keyBytesMax,
  listedEntriesMax,
  messageEntriesMax,
  pagedValueBytesMax,
  pagePutsMax,
  partitionsMax,
  presenceBytesMax,
  rangeBoundBytesMax,
  rangeRowsMax,
  reapBatchMax,
  reasonLengthMax,
  replicasMax,
  seriesMax,
  turnsBeforeMax,
  timeoutMsMax,
  topKeysMax,
  authorBytesMax,
  valueBytesMax,
  viewBranchesMax,
  watchMsMax,
  revocationBatchMax,
  revocationBranches
} from '../../core/limits.ts'
import {
  encodeMember,
  readMember,
  type MemberRecord,
  signatureBytesMax
} from '../../core/members/member-record.ts'
import { memberTicketBytesMax, ticketBytesMax } from '../../core/members/ticket.ts'
import { branchDigestBytes } from '../../core/members/view-branches.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import { positionBytes } from '../../core/ring/position.ts'
import { dotBytesMax, readDot, writeDot } from '../../core/versions/context-codec.ts'
import type { Dot } from '../../core/versions/dot.ts'
import type { Seen, StoredRecord } from '../../core/versions/record.ts'
import { readRecord, writeSeen } from '../../core/versions/record-codec.ts'
import { readSeen } from '../../core/versions/seen-reading.ts'
import { recordBytesGuess, writeRecord } from '../../core/versions/record-writing.ts'
import {
  bool,
  bytes,
  codecOf,
  encodedOnce,
  hex,
  id,
  list,
  needed,
  nested,
  numbers,
  optionalBytes,
  optionalHex,
  packed,
  part,
  partitionSet,
  peer,
  peers,
  uint,
  word,
  words,
  type Codec,
  type Field,
  type Fields,
  type ValuesOf
} from './fields.ts'
import { digestBytes, entryBytes, packPrefixes, prefixBytes, unpackPrefixes } from './trie-lists.ts'
import { replicasOfAll } from '../../core/ring/full-replication.ts'

const replicaStatuses = [
  'ok',
  'overloaded',
  'full',
  'failed',
  'hints-full',
  'max-keys',
  'not-owner',
  'forbidden'
] as const
const putStatuses = [
  ...replicaStatuses,
  'quorum',
  'too-many-siblings',
  'list-full',
  'rejected',
  'deferred',
  'declined',
  'expired',
  'outdated'
] as const

const visitStatuses = [...replicaStatuses, 'read-only'] as const

export type VisitStatus = (typeof visitStatuses)[number]
export type ReplicaStatus = (typeof replicaStatuses)[number]
export type PutStatus = (typeof putStatuses)[number]

const key = (number: number): Field<Uint8Array> => needed(bytes(number, keyBytesMax))
const digest = (number: number): Field<string> => hex(number, 8)
/** Digests of the serving and the next ring. */
const bothRings = (number: number): Field<string> => hex(number, 16)
const dot = (number: number): Field<Dot | undefined> =>
  nested(number, 'Dot', writeDot, readDot, dotBytesMax)
const seen = (number: number): Field<Seen> => needed(nested(number, 'Seen', writeSeen, readSeen))
const record = (number: number): Field<StoredRecord | undefined> =>
  nested(number, 'Record', writeRecord, readRecord, frameBytesMax, recordBytesGuess)

const visitorName = { peer: peer(1), id: hex(2, 8) }
const roomEntry = {
  slot: needed(uint(1)),
  version: uint(2),
  said: bytes(3, presenceBytesMax),
  isRelayed: bool(4),
  who: part(5, 'VisitorName', codecOf('the name of a visitor', visitorName))
}

const putQuorum = {
  acknowledged: peers(1),
  hinted: peers(2),
  n: uint(3, replicasOfAll),
  isOverload: bool(4)
}

/** Nested messages. */
export const parts = {
  /** A further put of a page. Its fields mean what they do in `ForwardPut`. */
  PagedPut: {
    key: key(1),
    seen: seen(2),
    value: optionalBytes(3, pagedValueBytesMax),
    request: hex<RequestId>(4, identifierBytes.request),
    isUpdate: bool(5),
    expiresAtMs: uint(6),
    madeAtMs: uint(7),
    series: list(hex<RequestId>(8, identifierBytes.request), seriesMax),
    timeToExceed: uint(9)
  },
  /** Who has acknowledged a put. Its fields mean what they do in `PutResult`. */
  PutQuorum: putQuorum,
  /** The result of a further put of a page. Its fields mean what they do in `PutResult`. */
  PagedResult: {
    status: word(1, putStatuses),
    dot: dot(2),
    siblings: uint(3),
    stamp: uint(4),
    wallTime: uint(5),
    reason: optionalBytes(6, 3 * reasonLengthMax),
    /** Absent: that of the result before this one. */
    quorum: part(7, 'PutQuorum', codecOf('the quorum of a put', putQuorum)),
    isAlone: bool(8)
  },
  /** A copy. Some of its values may be left out. */
  KeyCopy: { key: key(1), record: needed(record(2)) },
  ViewEntry: { peerId: peer(1), incarnation: uint(2), sequence: uint(3) },
  /**
   * The sender's node at a prefix: the digests of its children, or its entries if they are few. An
   * empty node has neither.
   */
  TrieNode: {
    /** Index of the prefix in the request. */
    number: uint(1, comparedPrefixesMax - 1),
    /** 8 bytes for each child: the sum of its entries, 0 for none. */
    digests: bytes(2, 16 * digestBytes, digestBytes),
    /** 16 bytes each: the first 8 of the position, and the hash of the record. */
    entries: bytes(3, listedEntriesMax * entryBytes, entryBytes)
  },
  /**
   * Reads, writes and conflicting writes a minute, and the stored size and siblings. The key may be
   * the prefix of a list.
   */
  KeyStats: {
    key: needed(bytes(1, rangeBoundBytesMax)),
    reads: uint(2),
    writes: uint(3),
    conflicts: uint(4),
    bytes: uint(5),
    siblings: uint(6)
  },
  /** A client's requests, written bytes and refused requests in a minute. */
  ClientStats: { peer: peer(1), requests: uint(2), bytes: uint(3), refused: uint(4) },
  /** A tombstone, by the hash of its record. */
  ReapEntry: { key: key(1), hash: digest(2) },
  /**
   * A state of a list: the hash of its records (`feed/list-sums.ts`), and a cluster time at which
   * it had that hash.
   */
  ListState: { sum: uint(1, 2 ** 48 - 1), atMs: uint(2) },
  /** A visitor of the sender. */
  Stay: {
    id: hex(1, 8),
    /** Rises with each change. */
    version: needed(uint(2)),
    /**
     * The JSON array of its name and, if it has one, its state. Empty: it has left, or is hidden.
     */
    said: bytes(3, presenceBytesMax)
  },
  /** The peer that a visitor spoke as, and the id of its stay. */
  VisitorName: visitorName,
  /**
   * A stay as its host passes it on. The slot is the visitor's short id, which is the version that
   * the room had when the visitor came. The full name (`who`) is sent only to a reader whose copy
   * is older than that, and so does not know the slot yet. An entry is relayed if this host has it
   * from another host of the room. An entry without a version says that the visitor's lease has run
   * out.
   */
  RoomEntry: roomEntry,
  RoomChanges: {
    entries: list(
      part(1, 'RoomEntry', codecOf('an entry of a room', roomEntry)),
      2 * messageEntriesMax
    )
  },
  /** How far the first download of a full replica is (`serverless/first-sync.ts`). */
  SyncSource: {
    origin: hex(1, 8),
    /** The sender's number of keys. While it awaits an origin, that replica's number instead. */
    keys: uint(2),
    /** The origin from which its download is unfinished. */
    awaited: optionalHex(3, 8)
  },
  /** A tombstone that was reaped. */
  Grave: {
    /** The position of its key. */
    place: needed(bytes(1, positionBytes, positionBytes)),
    /** The cluster time at which it was reaped. */
    dugMs: uint(2),
    record: needed(record(3))
  },
  /** The sum of the fingerprints of a partition's graves, modulo 2^48; 0 for none. */
  GraveSum: { partition: uint(1, partitionsMax - 1), sum: uint(2) },
  /** Locks a peer out. */
  Revocation: {
    peer: peer(1),
    /** By the issuer's wall clock. */
    atMs: uint(2),
    wasMember: bool(3),
    issuer: peer(4),
    /**
     * The issuer's signature over the JSON array of "dynamesh revocation 1", the cluster, and the
     * first three fields.
     */
    signature: bytes(5, signatureBytesMax),
    /** The issuer's ticket. */
    ticket: bytes(6, memberTicketBytesMax)
  },
  /** Ends the tickets that a client was issued until a time. */
  Cutoff: {
    peer: peer(1),
    /** That time, by the issuer's wall clock. */
    atMs: uint(2),
    /** When all those tickets have expired. */
    untilMs: uint(3),
    issuer: peer(4),
    /**
     * The issuer's signature over the JSON array of "dynamesh cutoff 1", the cluster, and the first
     * three fields.
     */
    signature: bytes(5, signatureBytesMax),
    /** The issuer's ticket. */
    ticket: bytes(6, memberTicketBytesMax)
  }
}

const keyCopy = (number: number): Field<KeyCopy | undefined> =>
  part(number, 'KeyCopy', codecOf('a record with its key', parts.KeyCopy))
/** The writes of a page after its first one (`pages.ts`). */
const more = <Item>(one: Field<Item>): Field<readonly Exclude<Item, undefined>[]> => ({
  ...list(one, pagePutsMax - 1),
  since: 8
})
const pagedPut = part(20, 'PagedPut', codecOf('a put of a page', parts.PagedPut))
const pagedResult = part(12, 'PagedResult', codecOf('a result of a page', parts.PagedResult))
const listState = (number: number): Field<ListState | undefined> =>
  part(number, 'ListState', codecOf('a state of a list', parts.ListState))
const syncSource = part(4, 'SyncSource', codecOf('the source of a sync', parts.SyncSource))
const viewEntry = part(1, 'ViewEntry', codecOf('a view entry', parts.ViewEntry))
const trieNode = part(4, 'TrieNode', codecOf('a trie node', parts.TrieNode))
const keyStats = part(3, 'KeyStats', codecOf('the figures of a key', parts.KeyStats))
const reapEntry = part(3, 'ReapEntry', codecOf('a tombstone', parts.ReapEntry))
/** A grave holds deletes, and nothing else. */
export const graveCodec: Codec<Grave> = codecOf(
  'a grave',
  parts.Grave,
  ({ record: { siblings } }) =>
    siblings.length > 0 && siblings.every(({ value }) => value === undefined)
)
const graveSums = list(part(2, 'GraveSum', codecOf('a sum of graves', parts.GraveSum)))
const revocation = part(2, 'Revocation', codecOf('a revocation', parts.Revocation))
const member = nested<MemberRecord>(
  1,
  'Member',
  (out, value) => out.raw(encodeMember(value)),
  readMember
)

/** True for the whole prefix of a list's keys: a part of one would select other lists. */
const namesList = ({ list: prefix }: { readonly list: Uint8Array }): boolean =>
  partsOf(concatBytes(prefix, Uint8Array.of(0)))?.[1].length === 1

const stay = part(7, 'Stay', codecOf('a stay', parts.Stay))
const roomChanges = part(
  5,
  'RoomChanges',
  encodedOnce(codecOf('the changes of a room', parts.RoomChanges))
)

/** Tombstones that are older than the grace period. */
const tombstones = {
  id: id(),
  ring: digest(2),
  entries: list(reapEntry, reapBatchMax),
  /** True for the order to drop them, and for its reply. */
  isOrder: bool(4)
}
const hasEntries = ({ entries }: { readonly entries: readonly unknown[] }): boolean =>
  entries.length > 0

/**
 * The allowed senders of a message; from any other peer it has no effect. A `member` has the role
 * replica or operator. Only `anyone` includes clients, under their grants (`access/gate.ts`).
 *
 * A reply counts only from the member that was `asked` (`membership/rpc.ts`). The `first owner` is
 * that of each key in the message.
 */
type Senders = 'anyone' | 'member' | 'asked' | 'first owner'

interface Definition<Table, From = Senders> {
  readonly number: number
  readonly from: From
  readonly fields: Table
  readonly isValid: ((message: ValuesOf<Table>) => boolean) | undefined
}

function message<Table extends Fields, From extends Senders>(
  number: number,
  from: From,
  fields: Table,
  isValid?: (message: ValuesOf<Table>) => boolean
): Definition<Table, From> {
  return { number, from, fields, isValid }
}

export const messages = {
  /** Asks the receiver to coordinate a page of puts, and to mint a dot for each. */
  'forward-put': message(
    1,
    'anyone',
    {
      id: id(),
      key: key(2),
      /** What the caller has read. */
      seen: seen(3),
      /** Absent: a delete. */
      value: optionalBytes(4, valueBytesMax),
      request: hex<RequestId>(5, identifierBytes.request),
      w: needed(uint(6, replicasMax)),
      sloppy: bool(7),
      timeoutMs: uint(8, timeoutMsMax),
      /**
       * An update with the caller's request id. It counts once, even if a retry has another value.
       */
      isUpdate: bool(9),
      expiresAtMs: uint(10),
      /**
       * Wall time of a write that its device accepted earlier, without an owner. It keeps that date,
       * and may exceed `siblingsMax`.
       */
      madeAtMs: uint(11),
      /**
       * Offline edits that have replaced each other on a device form a numbered series, of which only
       * the last is sent. This has one marker for each series that the write replaces: first its own,
       * and then those of the device's earlier runs. The owners ignore a replaced edit if it turns up
       * later.
       */
      series: list(hex<RequestId>(12, identifierBytes.request), seriesMax),
      /** The sequence id by which later puts of the sender follow this one; absent if none will. */
      turn: optionalHex(13, 8),
      /** The put is tried only when the puts with these sequence ids have been acknowledged here. */
      after: list(hex(14, 8), turnsBeforeMax),
      /**
       * On whose behalf a member writes, for the application's change events and history. A client's
       * is ignored.
       */
      author: optionalBytes(15, authorBytesMax),
      /**
       * The caller has another owner to ask. The put is `declined` at once if the disk here is likely
       * to take longer than this. 0 if it must be taken however long that is.
       */
      patienceMs: uint(16, timeoutMsMax),
      /**
       * True if the sender has given this put to another coordinator too. It is `declined` if both
       * would count it, as against a list's limit of items or in the application's history.
       */
      isHedge: bool(17),
      /** The hybrid time of the caller's last put of the key, which this owner may still lack. */
      timeToExceed: uint(18),
      /** By the receiver's wall clock. A put that arrives later is `expired`. 0 for no such time. */
      arriveByMs: uint(19),
      /**
       * Further puts, which share the fields that they lack with the first. A put with a `turn` or an
       * `after` has none.
       */
      more: more(pagedPut),
      /**
       * Each put is `outdated`, and not written, unless the receiver is sure that it holds no write
       * of the key which the put has not seen.
       */
      isConditional: { ...bool(21), since: 8 }
    },
    ({ more, turn, after }) => more.length === 0 || (turn === undefined && after.length === 0)
  ),
  /** A late copy of this put may still turn up, so an owner remembers the request. It has no reply. */
  'stray-put': message(170, 'anyone', {
    key: key(1),
    request: hex<RequestId>(2, identifierBytes.request)
  }),
  'put-result': message(2, 'asked', {
    id: id(),
    status: word(2, putStatuses),
    dot: dot(3),
    acknowledged: peers(4),
    hinted: peers(5),
    /** Siblings that the coordinator holds after the write. */
    siblings: uint(6),
    /** Number of the key's owners in the coordinator's ring. */
    n: uint(7, replicasOfAll),
    /**
     * Stamp of the dot's actor in the coordinator's record. It ranks the write among those of the
     * key by recency.
     */
    stamp: uint(8),
    /** Hybrid time of the write; 0 for a retry of a write that was already made. */
    wallTime: uint(9),
    /** Why the application's check has rejected or deferred the write, in UTF-8. */
    reason: optionalBytes(10, 3 * reasonLengthMax),
    /** True if the quorum was missed because owners are overloaded, and not because they are away. */
    isOverload: bool(11),
    /** One result for each further put. */
    more: more(pagedResult),
    /** True if each peer that has acknowledged a conditional put is sure to hold no other write. */
    isAlone: { ...bool(13), since: 8 }
  }),
  /**
   * A page of records to merge, and to acknowledge once all are durable. A large value that the
   * receiver forwarded itself is left out.
   */
  replicate: message(3, 'member', {
    id: id(),
    key: key(2),
    record: needed(record(3)),
    /** Owners that the receiver keeps hints for; empty when it is an owner itself. */
    hintFor: peers(4),
    /**
     * True if the sender is the write's author: it has just minted the write for a caller of its
     * own, and does not merely pass on what another peer wrote.
     */
    isOwn: bool(5),
    /** The time that the put has left. A disk that needs longer is `overloaded`. 0 for no limit. */
    timeoutMs: uint(6, timeoutMsMax),
    /** Further records, for which the other fields hold too. */
    more: more(keyCopy(7)),
    /** True for the records of conditional puts, which the reply tells more of. */
    isConditional: { ...bool(8), since: 8 }
  }),
  replicated: message(4, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** One byte for each further record, with the number of its status. */
    more: { ...words(3, replicaStatuses, pagePutsMax - 1), since: 8 },
    /** The indexes of the conditional puts beside which the sender is sure to hold no other write. */
    alone: { ...numbers(4, pagePutsMax), since: 8 }
  }),
  fetch: message(5, 'anyone', {
    id: id(),
    key: key(2),
    /**
     * Asks for the values from this dot on, as many as fit. Absent: only a small record comes with
     * its values.
     */
    from: dot(3),
    /**
     * Hash of the reader's record, empty for none. A replica with the same record replies without
     * values.
     */
    known: optionalBytes(4, 8),
    /**
     * A digest read: another peer is asked for the values. The reply has only context and dots,
     * unless the values are tiny.
     */
    isDigest: bool(5),
    /**
     * Above 0, the message is no read but a long poll: it takes a lease of this duration for a
     * watch. The receiver replies as soon as the lease's version, which changes with the watched
     * data, differs from the field `version`.
     */
    waitMs: uint(6, watchMsMax),
    version: uint(7),
    /** The watch is of the list whose keys begin with the key. */
    isList: bool(8)
  }),
  /**
   * A replica's copy. The status is not-owner if the replica owns the key in neither of its rings.
   */
  fetched: message(6, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** Absent: the replica holds nothing. Values that did not fit are given by their sizes. */
    record: record(3),
    /** The replica has not been given all copies of the key's partition yet. */
    hasGaps: bool(4),
    /** In a reply to a watcher, which has no record: the version of its lease. */
    version: uint(5)
  }),
  /** Asks for one page of a list. */
  'fetch-range': message(7, 'anyone', {
    id: id(),
    /** The common prefix of the list's keys. */
    list: needed(bytes(2, rangeBoundBytesMax)),
    /** The first key; absent: from the beginning. */
    from: optionalBytes(3, rangeBoundBytesMax),
    /** The exclusive upper bound; absent: to the end. */
    before: optionalBytes(4, rangeBoundBytesMax),
    /** Most records in the reply. */
    limit: needed(uint(5, rangeRowsMax)),
    /** Reads from the end, in descending order. */
    isBackwards: bool(6),
    /** Another owner sends the values. The reply has only those that are tiny. */
    isDigest: bool(7),
    /** If there are any, only these items of the range are wanted. They ascend. */
    items: { ...list(bytes(8, keyBytesMax), rangeRowsMax), since: 8 }
  }),
  'fetched-range': message(8, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** In order. Values that did not fit are given by their sizes. */
    entries: list(keyCopy(3), rangeRowsMax),
    /** Nothing of the range is left. */
    isEnd: bool(4),
    /** The replica has not been given all copies of the list's partition yet. */
    hasGaps: bool(5),
    /** The earlier owners of the partition were evicted before they had handed it over. */
    isOrphaned: bool(6)
  }),
  /** Asks for the next page of a list's feed. */
  'follow-list': message(
    100,
    'anyone',
    {
      id: id(),
      /** The common prefix of the list's keys. */
      list: key(2),
      /**
       * 1: the changes since the cursor. 2: the items themselves, for a reset. Both also take a
       * lease on the list's live pages. 3: only whether the receiver is ahead of the cursor. 4: the
       * end of the lease, which gets no reply.
       */
      task: word(3, ['resume', 'read', 'compare', 'end']),
      /**
       * States that the reader has had, newest first. An empty cursor stands for the receiver's
       * present state.
       */
      cursor: list(listState(4), cursorStatesMax),
      /** The last item that a reset has read. */
      after: optionalBytes(5, keyBytesMax)
    },
    namesList
  ),
  /** The status is not-owner also while the sender lacks copies of the list's partition. */
  'list-page': message(101, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    /** The sender reaches no other owner, or has found one ahead. */
    mayLag: bool(3),
    /** The hash of the state that the page begins at. */
    from: uint(4),
    /** The state that the page leads to. Absent: the sender has had no state of the cursor. */
    state: listState(5),
    /**
     * Records with their items' names, as `feed/page-packer.ts` packs them. The values of a large
     * one are given by their sizes.
     */
    items: bytes(6, frameBytesMax),
    /** The item after which a reset goes on. Absent: it has ended. */
    last: optionalBytes(7, keyBytesMax),
    /** The reader has caught up. Only then do the next two fields count. */
    isEnd: bool(8),
    /** Live pages follow this version of the list; 0 when no lease was granted. */
    version: uint(9),
    /** The checksum over the list's visible values. */
    check: uint(10),
    /** The earlier owners of the partition were evicted before they had handed it over. */
    isOrphaned: bool(11)
  }),
  /**
   * A live page, for the holder of a lease. It has no id, so that it is the same for all of them.
   */
  'list-changed': message(
    102,
    'member',
    {
      list: key(1),
      version: uint(2),
      /** The page has the changes since its version minus this. */
      span: uint(3),
      /** Absent: the lease has ended, and the reader must ask again. */
      state: listState(4),
      check: uint(5),
      items: bytes(6, frameBytesMax)
    },
    namesList
  ),
  /** Copies for an owner, or parts of them, for whatever reason they move. */
  handoff: message(
    9,
    'anyone',
    {
      id: id(),
      entries: list(keyCopy(2)),
      /** Only with full replication. Hints may arrive before any `compare`. */
      source: syncSource
    },
    hasEntries
  ),
  'handed-off': message(10, 'asked', {
    id: id(),
    /** Indexes of the entries that are durable, one bit each. */
    stored: numbers(2, messageEntriesMax),
    /** The sender's own copies, without values, for entries that left out values which it lacks. */
    copies: list(keyCopy(3))
  }),
  /**
   * The sender's Merkle hashes at some prefixes. It asks where the receiver differs, before it
   * hands off copies.
   */
  compare: message(
    11,
    'member',
    {
      id: id(),
      ring: digest(2),
      /**
       * Packed big-endian, 19 bytes each: the depth (1), the prefix (6), the sum of the sender's
       * entries below it (8), and their count (4). Above the partition level, only partitions that
       * both peers own count.
       */
      prefixes: packed(3, comparedPrefixesMax * prefixBytes, packPrefixes, unpackPrefixes),
      /** Only with full replication. */
      source: syncSource
    },
    ({ prefixes }) => prefixes.length > 0
  ),
  /**
   * The nodes that differ. At every other prefix that is not deferred, the sender durably holds the
   * same copies.
   */
  compared: message(12, 'asked', {
    id: id(),
    /**
     * False when the sender has another ring, does not own the partitions, or is not serving. The
     * reply is then empty.
     */
    isOwner: bool(2),
    /** Indexes of the prefixes to ask about later, one bit each. */
    later: numbers(3, comparedPrefixesMax),
    nodes: list(trieNode, comparedPrefixesMax)
  }),
  /**
   * Asks for all copies that the sender owns in the next ring. Sent by a peer that joins, leaves or
   * has gaps.
   */
  'transfer-query': message(13, 'member', {
    rings: bothRings(1),
    /** Changes with each long absence, after which the sender may have dropped copies. */
    refill: uint(2)
  }),
  /**
   * A member that changes its weight or zone asks a pending owner whether that owner has received
   * its copies. The member keeps its former place in the ring until then.
   */
  'gaps-query': message(160, 'member', { id: id(), rings: bothRings(2) }),
  'gaps-state': message(161, 'asked', {
    id: id(),
    /** The sender has those rings, and all its copies that reachable peers can give. */
    isFilled: bool(2)
  }),
  /** The sender has handed over everything for these rings. This may come long after the query. */
  'transfer-done': message(14, 'member', {
    rings: bothRings(1),
    /**
     * Peers whose copies of the receiver's partitions the sender never got, and so could not pass
     * on.
     */
    lacking: peers(2),
    /** In a ring without servers: the partitions that the sender has not received, or has dropped. */
    unreceived: partitionSet(3),
    /** Only with full replication. */
    source: syncSource
  }),
  /**
   * The first owner asks the other owners whether they hold exactly these tombstones. If all do, it
   * orders them dropped.
   */
  reap: message(15, 'first owner', tombstones, hasEntries),
  /** The tombstones that the sender holds, or has dropped. */
  reaped: message(16, 'asked', tombstones),
  /**
   * The hashes of the sender's graves. The receiver fetches those that it lacks of its own
   * partitions.
   */
  'compare-graves': message(120, 'member', { id: id(), sums: graveSums }),
  'compared-graves': message(121, 'asked', {
    id: id(),
    /** The sender's own hashes, where it has other graves. */
    sums: graveSums,
    /** Partitions that the sender does not own, or of which it may lack graves. */
    lacking: partitionSet(3)
  }),
  /** Asks for one page of a partition's graves, in the order of their rows. */
  'fetch-graves': message(122, 'member', {
    id: id(),
    partition: uint(2, partitionsMax - 1),
    /** The key of the row before the page; empty: from the beginning. */
    after: bytes(3, 32),
    /** The key of the page's last row; empty: to the end. */
    until: bytes(4, 32),
    /** The fingerprints of the graves of this page that the sender has, 6 bytes each. */
    known: bytes(5, 6 * graveBatchMax, 6)
  }),
  'fetched-graves': message(123, 'asked', {
    id: id(),
    graves: list(part(2, 'Grave', graveCodec), graveBatchMax),
    /** The key of the row after which the next page begins; empty at the end of the partition. */
    last: bytes(3, 32)
  }),
  ping: message(17, 'anyone', {
    id: id(),
    /** The latest cluster time that the sender has heard of; 0 where that does not matter. */
    timeMs: uint(2),
    /** Members that the sender is about to evict after a long time without a connection. */
    missed: peers(3)
  }),
  pong: message(18, 'member', {
    id: id(),
    /** The sender's cluster time. */
    timeMs: uint(2),
    /** The sender is up and trusts its copies, so it can vouch for those of its co-owners. */
    mayVouch: bool(3),
    /** Of the missed members, those that the sender is connected to. */
    seen: peers(4),
    /** Partitions of which the sender may lack copies. It cannot vouch for these. */
    gaps: partitionSet(5),
    /** The sender has the graves of all tombstones that it reaped in this much cluster time. */
    gravesMs: uint(6)
  }),
  /** The versions of the sender's member records, or only the digests of the view's branches. */
  'view-summary': message(
    19,
    'anyone',
    {
      entries: list(viewEntry),
      /**
       * Digests of 1 to 256 branches, a power of two, in place of entries. The reply summarizes the
       * branches that differ. A member's branch is the low bits of the first byte of SHA-256(peer
       * id). A branch's digest is the sum, modulo 2^64, of the first 8 bytes of SHA-256 of each
       * record without issuer, signature and ticket. An exchange begins with a single branch: the
       * whole view.
       */
      branches: bytes(2, viewBranchesMax * branchDigestBytes, branchDigestBytes),
      /**
       * The branches that the entries list in full: log2 of the number of branches, then a bit for
       * each. Empty for all.
       */
      covers: bytes(3, 1 + viewBranchesMax / 8)
    },
    ({ entries, branches, covers }) =>
      branches.length === 0
        ? covers.length === 0 || isCover(covers)
        : entries.length + covers.length === 0 && isBranchCount(branches.length / branchDigestBytes)
  ),
  /** Records that the receiver lacks, and members whose records the sender wants. */
  'view-records': message(20, 'anyone', { records: list(member), wanted: peers(2) }),
  /**
   * A device asks whether the receiver is of its cluster, before it takes the record of
   * a server that it does not know.
   */
  recognise: message(124, 'anyone', {
    id: id(),
    /** The durable members in the sender's view that have not gone. */
    servers: peers(2)
  }),
  recognised: message(125, 'asked', {
    id: id(),
    /** The sender has heard of one of these servers, or knows no server that is up. */
    isSame: bool(2),
    /** The sender is a server that is up, or is connected to one. */
    hasServer: bool(3)
  }),
  /**
   * Asks a server to bring its continuous backup up to date. A device sends this at a sign-out,
   * before it deletes its own copies of acknowledged writes.
   */
  'flush-backup': message(150, 'anyone', { id: id() }),
  /**
   * The sender's continuous backup has all commits so far. The reply is also sent if the sender has
   * no backup, or has given up waiting for it.
   */
  'flushed-backup': message(151, 'asked', { id: id() }),
  /** Updates of tickets and revocations. Of a client, only its ticket counts. */
  tickets: message(21, 'anyone', {
    /** Replaces the one in the sender's hello. */
    ticket: bytes(1, ticketBytesMax),
    revocations: list(revocation, revocationBatchMax),
    /**
     * 4 bytes for each of 64 branches of the sender's revocations. The receiver sends its own
     * revocations of those that differ.
     */
    digests: bytes(3, 4 * revocationBranches, 4 * revocationBranches),
    /** The digests answer the receiver's. */
    isAnswer: bool(4)
  }),
  /**
   * Members compare and pass on cutoffs as they do revocations. A client is sent
   * only its own.
   */
  cutoffs: message(140, 'member', {
    notes: list(part(1, 'Cutoff', codecOf('a cutoff', parts.Cutoff)), revocationBatchMax),
    digests: bytes(2, 4 * revocationBranches, 4 * revocationBranches),
    isAnswer: bool(3)
  }),
  /** Tells a client that the sender's island mode has begun or ended. */
  island: message(141, 'member', {
    /** The id that the island's tickets name. It is absent once the mode has ended. */
    island: optionalHex(1, 8)
  }),
  /** One step of `dynamesh top` or `dynamesh repair`. Peers in browsers refuse it. */
  inspect: message(22, 'member', {
    id: id(),
    /**
     * 1: the most requested keys. 2: the largest and most conflicting of a page of keys. 3: compare
     * and hand off now. 4: a page of keys, with one item for each list.
     */
    task: word(2, ['hot', 'scan', 'repair', 'names']),
    /** The page begins after this key. */
    after: bytes(3, keyBytesMax),
    /** The one co-owner to repair. */
    owners: list(peer(4), 1),
    /** The partitions to repair, one bit each. */
    partitions: numbers(5, partitionsMax)
  }),
  inspected: message(23, 'asked', {
    id: id(),
    status: word(2, replicaStatuses),
    keys: list(keyStats, 3 * topKeysMax),
    /** The last key of the page. */
    last: bytes(4, keyBytesMax),
    /** Copies in the page, 0 at the end; or copies that the repair found to differ. */
    copies: uint(5),
    /** Partitions to ask about again, one bit each. */
    later: numbers(6, partitionsMax),
    /** Hints that still wait for the co-owner. */
    hints: uint(7),
    /** The clients that cause the most load. Only the reply to the task `hot` has them. */
    clients: list(
      part(8, 'ClientStats', codecOf('the figures of a client', parts.ClientStats)),
      topKeysMax
    )
  }),
  /**
   * A durable peer tells its wall time when a connection opens, and when asked by
   * a time of 0: see `membership/server-clocks.ts`.
   */
  clock: message(127, 'anyone', {
    wallMs: uint(1),
    /** The asker's wall time, which the answer repeats. 0 if nobody has asked. */
    askedMs: uint(2)
  }),
  /** Keeps the sender's copy of a room current, and its visitors in the room. */
  visit: message(110, 'anyone', {
    /** The same in all visits about one copy. */
    id: id(),
    room: bytes(2, keyBytesMax),
    /** The version of the room that the copy has; 0 for a new copy. */
    version: uint(3),
    /** The sender has missed a batch. */
    isBehind: bool(4),
    /** Asks for a reply without changes. */
    isRenewal: bool(5),
    /** The sender hosts the room too. No client may say so. */
    isHost: bool(6),
    /** The sender's own visitors whose present state has not come back from the host yet. */
    said: list(stay),
    /** In a renewal, the ids of the sender's other visitors, whose leases are only extended. */
    renewed: list(hex(8, 8))
  }),
  /**
   * A batch of a room's changes, or the reply to a renewal. The status of a reply
   * is not-owner if the host has forgotten the copy, and read-only or full if it does not take the
   * sender's visitors.
   */
  visitors: message(111, 'asked', {
    id: id(),
    status: word(2, visitStatuses),
    /** The batch fits a copy of this version, or of a later one. 0: it is the whole room. */
    from: uint(3),
    /** The version of the copy once this and all earlier batches have arrived. */
    to: uint(4),
    changes: roomChanges
  })
}

type Table = typeof messages
type Of<Type extends keyof Table> = ValuesOf<Table[Type]['fields']>

export type Message = {
  readonly [Type in keyof Table]: { readonly type: Type } & Of<Type>
}[keyof Table]
export type MessageOf<Type extends Message['type']> = Extract<Message, { readonly type: Type }>

/** What a caller asks for when it writes. */
export type PutCall = Omit<
  MessageOf<'forward-put'>,
  | 'type'
  | 'id'
  | 'turn'
  | 'after'
  | 'author'
  | 'patienceMs'
  | 'isHedge'
  | 'timeToExceed'
  | 'arriveByMs'
  | 'more'
  | 'isConditional'
> & {
  readonly isConditional?: boolean | undefined
  readonly timeToExceed?: number
  readonly author?: Uint8Array | undefined
  /**
   * Set for a put that must stay in order with others of its sender. `via` is the coordinator that
   * keeps that order, and it is sent `turn` and `after`.
   */
  readonly order?:
    | ({ readonly via: PeerId } & Pick<MessageOf<'forward-put'>, 'turn' | 'after'>)
    | undefined
  /**
   * Forbids this peer to coordinate the write itself, which could give the write a second dot. With
   * `'once-forwarded'`, that holds once another coordinator may have got the write. With `'ever'`,
   * it holds from the start, because the write was sent before. A caller that keeps the write and
   * tries again sets this field. It does not go on the wire.
   */
  readonly notHere?: 'once-forwarded' | 'ever' | undefined
  /** Takes the place of the application's capture. It does not go on the wire either. */
  readonly capture?: PutCapture | undefined
}
/** A coordinator's answer to one put. */
export type PutAnswer = Omit<MessageOf<'put-result'>, 'type' | 'id' | 'more'>
export type Reply = MessageOf<
  { [Type in keyof Table]: Table[Type]['from'] extends 'asked' ? Type : never }[keyof Table]
>
export type ClientMessage = MessageOf<
  { [Type in keyof Table]: Table[Type]['from'] extends 'anyone' ? Type : never }[keyof Table]
>
export type Revocation = ValuesOf<typeof parts.Revocation>
export type Cutoff = ValuesOf<typeof parts.Cutoff>
export type Stay = ValuesOf<typeof parts.Stay>
export type RoomChanges = ValuesOf<typeof parts.RoomChanges>
export type KeyCopy = ValuesOf<typeof parts.KeyCopy>
export type ListState = ValuesOf<typeof parts.ListState>
export type KeyStats = ValuesOf<typeof parts.KeyStats>
export type ClientStats = ValuesOf<typeof parts.ClientStats>
export type SyncSource = ValuesOf<typeof parts.SyncSource>
export type TrieNode = ValuesOf<typeof parts.TrieNode>
export type Grave = ValuesOf<typeof parts.Grave>
export type GraveSum = ValuesOf<typeof parts.GraveSum>
export type ReapEntry = ValuesOf<typeof parts.ReapEntry>

const codecs = new Map<string, Codec<Message>>()
const byNumber: (Codec<Message> | undefined)[] = []
for (const [type, { number, fields, isValid }] of Object.entries(
  messages as unknown as Readonly<Record<string, Definition<Fields>>>
)) {
  const codec = codecOf(`the message ${type}`, fields, isValid, {
    type
  }) as unknown as Codec<Message>
  codecs.set(type, codec)
  byNumber[number] = codec
}

/** A plain read of a key. */
export function fetchOf(
  id: number,
  key: Uint8Array,
  known?: Uint8Array,
  isDigest = false
): MessageOf<'fetch'> {
  return {
    type: 'fetch',
    id,
    key,
    from: undefined,
    known,
    isDigest,
    waitMs: 0,
    version: 0,
    isList: false
  }
}

export function ticketsOf(update: Partial<Of<'tickets'>>): MessageOf<'tickets'> {
  return {
    type: 'tickets',
    ticket: new Uint8Array(),
    revocations: [],
    digests: new Uint8Array(),
    isAnswer: false,
    ...update
  }
}

export function isForAnyone(message: Message): message is ClientMessage {
  return messages[message.type].from === 'anyone'
}

export function isReply(message: Message): message is Reply {
  return messages[message.type].from === 'asked'
}

/** Appends `message`, without a length prefix, in this wire version or the newest. */
export function writeMessage(out: Writer, message: Message, version?: number): void {
  const copy = 'record' in message ? message.record : undefined
  const start = out.begin(messages[message.type].number, copy && recordBytesGuess(copy))
  codecs.get(message.type)?.write(out, message, version)
  out.end(start)
}

/** Reads the one message that `bytes` hold. Byte strings in it are views of `bytes`. */
export function readMessage(bytes: Uint8Array): Message {
  const reader = new Reader(bytes)
  const number = reader.field()
  const codec = byNumber[number]
  if (codec === undefined)
    throw new StoreError(
      'ERR_WIRE_UNSUPPORTED',
      `The other peer sent a message of unknown type ${number}.`
    )
  const message = codec.read(reader.message(frameBytesMax))
  reader.finish()
  return message
}

function isBranchCount(count: number): boolean {
  return (
    Number.isInteger(count) && count > 0 && count <= viewBranchesMax && (count & (count - 1)) === 0
  )
}

function isCover(covers: Uint8Array): boolean {
  const count = 2 ** (covers[0] ?? 0)
  const unusedBits = covers.length === 2 ? (covers[1] ?? 0) >> count : 0
  return (
    count > 1 &&
    isBranchCount(count) &&
    covers.length === 1 + Math.ceil(count / 8) &&
    (count >= 8 || unusedBits === 0)
  )
}

/** The result of a put that wrote nothing. */
export const nothingWritten = {
  dot: undefined,
  stamp: 0,
  wallTime: 0,
  acknowledged: [],
  hinted: [],
  siblings: 0,
  n: 0,
  reason: undefined,
  isOverload: false,
  isAlone: false
} as const
