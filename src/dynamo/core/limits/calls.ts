/**
 * The limits of options, calls and values. A page has them before its engine has loaded. A limit
 * marked *wire* is part of the wire contract, and the same for all peers. The glossary in
 * `dynamo/README.md` defines sibling, context, dot and actor. A *loose dot* is a write that a
 * context lists by itself, because the context lacks an earlier write of the same actor.
 *
 * The later limits are those of the data types (CRDTs), which use some words in their own way. An
 * *entry* is an item of a collection. A *record* is there a value with fixed fields, like a struct,
 * and an *actor* is one page or process that edits a value. A counter stores one *count* for each
 * actor, and its value is their sum. A *move* gives an entry another key, and later edits *follow*
 * it there. An app *puts back* a value when it deletes the value and writes it again, as an undo
 * does. `store/crdt/README.md` explains these mechanisms.
 *
 * In presence, a *room* is a channel that tells who is online, and a *visitor* is a participant.
 */

/** Longest key in bytes; a longer one is refused with `ERR_KEY_TOO_LARGE`. (*wire*) */
export const keyBytesMax = 1024
/** Longest value in bytes; a larger one is refused with `ERR_VALUE_TOO_LARGE`. (*wire*) */
export const valueBytesMax: number = 1024 * 1024
/**
 * Most siblings that a put may leave; at the limit the put is refused with `ERR_TOO_MANY_SIBLINGS`.
 * Repair and handoff may exceed the limit. So may all writes that a member has made offline, and
 * one offline write of each client.
 */
export const siblingsMax = 64
/**
 * Most request ids of overwritten writes that a sibling lists, so that a late retry of such a write
 * does not bring its value back. The list prefers the latest writes, the last write of each writer,
 * and the ids of series (see `seriesMax`). A write that is not listed is recognised only by peers
 * that have seen it in their current run. (*wire*)
 */
export const supersededWritesMax = 32
/**
 * Writes that a caller's context lists by request id, in addition to the events it covers. A
 * retried write that is not listed may reappear as a sibling if the next write goes through a peer
 * that missed this many writes. Up to five markers of an expiry count too (`expiry-origins.ts`),
 * and a read has one for each concurrent value, even if none expires. (*wire*)
 */
export const seenWritesMax = 8
/**
 * Actors that a context remembers besides those of current siblings: as many as one put can
 * supersede or add. Past it the least recently active are forgotten. (*wire*)
 */
export const contextActorsMax: number = siblingsMax + 1
/**
 * Replaces `contextActorsMax` with full replication, where each page load that writes a key is an
 * actor. (*wire*)
 */
export const longContextActorsMax = 4096
/**
 * Loose dots that a context remembers besides those of current siblings; past it those with the
 * lowest counters are forgotten. (*wire*)
 */
export const contextDotsMax = 64
/** Largest counter of a dot: what a double holds exactly. (*wire*) */
export const counterMax: number = Number.MAX_SAFE_INTEGER
/**
 * Actors, and loose dots, in the context that a caller gets. For a key with more siblings it covers
 * the newest: a put with it supersedes these, and the next read shows the others.
 */
export const contextTokenActorsMax = 2048
/**
 * Largest sealed context token in bytes; a longer one is refused with `ERR_CONTEXT_TOO_LARGE`
 * before it is looked at.
 */
export const contextTokenBytesMax: number = contextTokenActorsMax * (28 + 25) + 1024
/**
 * Largest frame of one message in bytes, its length prefix excluded; a longer one resets the
 * stream. (*wire*)
 */
export const frameBytesMax: number = 32 * 1024 * 1024
/**
 * Most peers in a membership view. Departed members make room for newcomers. If there are none,
 * newcomers are left out and counted as `refused.ERR_MEMBERS_FULL`. (*wire*)
 */
export const membersMax = 4096
/** Longest address in a member record, in bytes of its text form. (*wire*) */
export const addressBytesMax = 512
/** Longest zone or cluster name in UTF-8 bytes. (*wire*) */
export const nameBytesMax = 64
/** Largest weight of a peer. (*wire*) */
export const weightMax = 64
/** Fewest partitions of a ring (Q); the number is a power of two. (*wire*) */
export const partitionsMin = 8
/** Most partitions of a ring (Q). (*wire*) */
export const partitionsMax = 65536
/** Most owners of a partition (N). (*wire*) */
export const replicasMax = 16
/**
 * Partitions whose whole preference list a ring remembers; past it the remembered lists are dropped
 * and computed again when asked for.
 */
export const walksCachedMax = 2048
/**
 * Requests of this peer's own callers that may be in flight; a further one takes the place of the
 * oldest request that has not begun yet, which fails with `ERR_OVERLOADED`. If all have begun, the
 * new request fails. A small request takes up to 14 kB of memory while it waits.
 */
export const requestsInFlightMax = 16_384
/**
 * Bytes of keys and values that this peer's own callers may have in flight; past it the oldest
 * requests that have not begun yet fail with `ERR_OVERLOADED`, until the new write fits. If it
 * still does not fit, it fails itself.
 */
export const requestBytesInFlightMax: number = 64 * 1024 * 1024
/**
 * Keys that a peer's storage may hold by default (`keysMax`); a new key past it is refused with
 * `ERR_MAX_KEYS`.
 */
export const keysMaxDefault = 10_000_000
/**
 * Bytes of storage used by default in a browser (`storageBytesMax`); past it writes are refused
 * with `ERR_QUOTA`.
 */
export const browserStorageBytesMaxDefault: number = 256 * 1024 * 1024
/** Longest wait for a request, in milliseconds (`timeoutMs`). */
export const timeoutMsMax = 600_000
/**
 * Deepest nesting of a JSON value that the `json` codec takes; deeper is refused with
 * `ERR_VALUE_TOO_DEEP`.
 */
export const jsonDepthMax = 64
/**
 * Bytes of values that a read returns; for a larger key it fails with `ERR_TOO_MANY_SIBLINGS`, and
 * `details` has the first of them.
 */
export const readBytesMax: number = 64 * 1024 * 1024
/**
 * Addresses to join by, to listen on or to announce that are taken in one list; a longer list is
 * refused with `ERR_OPTIONS`.
 */
export const joinAddressesMax = 1024
/** Secrets that a cluster accepts at the same time, during a rotation. (*wire*) */
export const clusterKeysMax = 4
/**
 * Longest lifetime of a client's ticket, and so the time for which its revocation must be
 * remembered.
 */
export const clientTicketMsMax: number = 30 * 86_400_000
/** Members that a browser tab stays connected to. Others are dialled on demand. */
export const neighboursMaxBrowser = 24
/** STUN and TURN servers of a peer; more are refused with `ERR_OPTIONS`. */
export const iceServersMax = 16
/** Rows that a scan reads from storage at a time. */
export const scanPageRows = 512
/** Bytes that a scan reads from storage at a time. */
export const scanPageBytes: number = 1024 * 1024
/**
 * Absence after which a member that is not durable is evicted by default (`evictAfterMs`), in
 * milliseconds.
 */
export const evictAfterMsDefault = 600_000
/**
 * Time in contact after which a browser's peer becomes an owner by default (`settleMs`), in
 * milliseconds.
 */
export const settleMsBrowser = 60_000
/**
 * Age at which a tombstone that all owners hold is reaped by default (`tombstoneGraceMs`), in
 * milliseconds.
 */
export const tombstoneGraceMsDefault: number = 24 * 3_600_000
/** Minimum `tombstoneGraceMs`: messages in flight must have arrived by then. */
export const tombstoneGraceMsMin = 60_000
/** Items that one `range` returns; `next` says that there are more. */
export const rangeLimitMax = 10_000
/**
 * Entries for which a page or process remembers its last edit. Its next edit of another entry
 * begins a new actor.
 */
export const editedEntriesMax = 10_000
/**
 * How long an edit follows a moved entry, in milliseconds. An edit that arrives later brings the
 * entry back at its source.
 */
export const moveFollowedMs: number = 90 * 24 * 3_600_000
/** Moves from one id whose destinations are remembered. An edit follows no earlier one. */
export const forwardingPlacesMax = 16
/** Moves of a codec's value from one id whose writes are remembered. Each takes about 200 bytes. */
export const codecMovesMax = 8
/**
 * Counters whose counts a page or process remembers after it has read or deleted them. Say that Ada
 * deletes a counter of 3 and puts it back, while Ben raises it to 5 offline. Her page writes the
 * remembered counts again, so the two merge to 5. If it has forgotten them, her 3 is a new count,
 * and they merge to 8.
 */
export const knownCountersMax = 20_000
/**
 * Newly created records and maps that a page remembers. Each takes 1 or 2 kB. They matter when an
 * app moves a value by a put and a later delete. The old value may have fields that this version of
 * the app does not know. At the delete, the page adds those fields to the new value, if it still
 * remembers that value.
 */
export const createdPartsMax = 50_000
/** The most distinct keys or ids among the records and maps of `createdPartsMax`. */
export const createdKeysMax = 20_000
/**
 * Bytes in which a page or process remembers the fields that another version of the app has
 * written, and that its own data type lacks. An entry that is put back gets those fields again,
 * unless they have been forgotten.
 */
export const unknownFieldsBytesMax = 33_554_432
/**
 * Stored bytes of the deleted entries that a page or process remembers. The fields of a remembered
 * entry get their old times when it is put back, so that an undo does not win over somebody's
 * offline edit. A forgotten entry is written as a new one.
 */
export const deletedEntriesBytesMax = 1_048_576
/** The longest time between a put and a delete of the same value that are taken for one move. */
export const movingMsMax = 600_000
/**
 * Most counts of a removed counter that the counter which replaces it cancels, by storing their
 * negatives. That keeps a concurrent edit from bringing the removed counts back on top of the new
 * value. If the removed counter had more counts, none is cancelled.
 */
export const cancelledCountsMax = 128
/**
 * Replaces `cancelledCountsMax` with full replication, where a counter keeps a count for each page
 * load that has edited it.
 */
export const cancelledVisitsMax = 4096
/**
 * Actors of one device that a counter, set or map stores separately. Each start of a page or
 * process that edits the value adds an actor. To bound the value's size, the device *retires* its
 * older actors: it folds them into one sum. An edit that arrives after its actor was retired is
 * lost.
 */
export const deviceActorsMax = 64
/**
 * Replaces `deviceActorsMax` while `refused()` lists a write. That write's edit counts only if it
 * is retried before its actor is retired.
 */
export const deviceActorsBesideRefusedMax = 512
/**
 * With full replication, a counter, set or map retires no actor until its entry is larger than
 * this. Two entries of this size that have nothing in common still merge into one below
 * `valueBytesMax`.
 */
export const unretiredBytesMax: number = 384 * 1024
/**
 * Edits with a `requestId` for which a value keeps an *annotation*, a note of what the edit has
 * added to each counter. If a retry has applied the same edit at another peer too, the annotations
 * let the merge undo one of the two. The value also keeps the annotations of this many edits that
 * are known to have been applied twice.
 */
export const namedAttemptsMax = 64
/**
 * Like `namedAttemptsMax`, for edits of counters without a `requestId`. The writer drops such an
 * annotation once it knows that its call has succeeded.
 */
export const unnamedAttemptsMax = 20
/**
 * Bytes of a value's annotations, for each of three kinds of edits: those with a `requestId`, those
 * without one, and those that were applied twice. An annotation takes about 110 bytes. Each counter
 * that the edit has changed adds 15 bytes, and the length of the keys that lead to it.
 */
export const attemptAnnotationsBytesMax = 65_536
/**
 * Older edits with a `requestId` of which a value keeps only a hash, after their annotations were
 * dropped. A repetition that finds its hash there does nothing. Each takes 10 bytes, and the oldest
 * are forgotten.
 */
export const requestFingerprintsMax = 4096
/** Bytes of a visitor's name and state; more is refused with `ERR_VALUE_TOO_LARGE`. */
export const presenceBytesMax = 1024
/**
 * Visitors of one room. A further one sees the others, but is not shown until some leave, and its
 * room has the error `ERR_OVERLOADED`.
 */
export const visitorsMax = 1024
/**
 * Visitors that one peer has in one room, with those that left in the last seconds. Further ones
 * are treated as in a full room.
 */
export const visitorsOfPeerMax = 64
/** Writes of one `peer.batch`; past it the call fails with `ERR_BATCH_TOO_LARGE`. */
export const batchWritesMax = 10_000
/**
 * Bytes of the keys and values of one `peer.batch`; past it the call fails with
 * `ERR_BATCH_TOO_LARGE`.
 */
export const batchBytesMax: number = 32 * 1024 * 1024
/**
 * Pages of a browser's storage whose rows stay in memory after a read. Past it the oldest
 * page goes.
 */
export const cachedPagesMax = 256
/**
 * Pages of a browser's storage that an app has read to draw early, and that stay in memory until its
 * engine has read them too. Past it the engine reads the oldest from the disk again.
 */
export const earlyPagesMax = 1024
/**
 * When a sibling's list of overwritten writes exceeds `supersededWritesMax`, this many of the
 * latest stay in any case. Among the older ones, the last write of each writer is preferred, so
 * that one busy writer does not push out all others.
 */
export const latestWritesMin = 16
/**
 * A *series* is a device's successive offline edits of one key, under one id by which they are
 * recognised if they are sent again. One write carries at most this many such ids. A sibling whose
 * list of overwritten writes is full prefers to keep this many of them. (*wire*)
 */
export const seriesMax = 8
/** Entries of one handoff or view message. (*wire*) */
export const messageEntriesMax = 4096
/** URLs in the option `relays`. More are refused with `ERR_OPTIONS`. */
export const relaysMax = 8
/** Most segments of a mailbox. A relay refuses a further one as it does past a quota. (*wire*) */
export const mailboxSegmentsMax = 4096
/** Largest segment of a mailbox: one record of `recordBytesMax`, and its metadata. (*wire*) */
export const mailboxSegmentBytesMax: number = 10 * 1024 * 1024
