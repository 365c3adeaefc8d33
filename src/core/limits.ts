/**
 * Every bound of the system, by name. Each says what happens when it is reached.
 *
 * A bound that is part of the wire contract (marked *wire*) is the same for all peers of a cluster;
 * the others may be tightened by options where the option's documentation says so.
 */

/** Longest key in bytes; a longer one is refused with `ERR_KEY_TOO_LARGE`. (*wire*) */
export const keyBytesMax = 1024
/** Longest value in bytes; a larger one is refused with `ERR_VALUE_TOO_LARGE`. (*wire*) */
export const valueBytesMax: number = 1024 * 1024
/** Characters of the reason for which a model refuses a write; a longer one is cut. (*wire*) */
export const reasonLengthMax = 500
/**
 * Most siblings that a put may leave; at the bound the put is refused with `ERR_TOO_MANY_SIBLINGS`.
 * Repair and handoff are not refused by it, and neither are offline writes: all those of a member,
 * and one of each client.
 */
export const siblingsMax = 64
/**
 * Superseded writes that a sibling lists, to recognise retries: the latest ones, each writer's
 * last, and series of offline edits. Any other write is recognised only by peers that have seen it
 * in their current run. (*wire*)
 */
export const supersededWritesMax = 32
/**
 * Writes that a caller's context lists by request id, in addition to the events it covers. A
 * retried write that is not listed may reappear as a sibling if the next write goes through a peer
 * that missed this many writes. (*wire*)
 */
export const seenWritesMax = 8
/**
 * Actors that a context remembers besides those of current siblings: as many as one put can
 * supersede or add. Past it the least recently active are forgotten. (*wire*)
 */
export const contextActorsMax: number = siblingsMax + 1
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
 * Requests of this peer's own callers that may be in flight; past it the one that has waited
 * longest fails at once with `ERR_OVERLOADED`.
 */
export const requestsInFlightMax = 4096
/**
 * Bytes of kept copies by default (`keptBytesMax`), unless a browser says what it offers; past it
 * the copies that matter least are evicted.
 */
export const keptBytesMaxDefault: number = 64 * 1024 * 1024
/** Bytes of kept copies by default in a browser that offers twice as much or more. */
export const keptBytesMaxInBrowser: number = 1024 * 1024 * 1024
/**
 * Bytes of keys and values that this peer's own callers may have in flight; past it the write that
 * has waited longest fails at once with `ERR_OVERLOADED`.
 */
export const requestBytesInFlightMax: number = 64 * 1024 * 1024
/**
 * Keys that a storage incarnation may hold by default (`keysMax`); a new key past it is refused
 * with `ERR_MAX_KEYS`.
 */
export const keysMaxDefault = 10_000_000
/** Keys by which the orders to erase a user, and the rows of members, may exceed `keysMax`. */
export const spareKeysMax = 4096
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
/** Rounds in which others may outbid a call of `agree`. It then fails with `ERR_CONFLICT`. */
export const agreeRoundsMax = 16
/**
 * Peers whose last call of `agree` a key remembers. A call that so many others overtake between two
 * of its rounds fails with `ERR_CONFLICT`.
 */
export const agreeLineageMax = 64
/** Calls of `agree` that wait for one key in one peer. The next fails with `ERR_OVERLOADED`. */
export const agreeCallsMax = 4096
/**
 * Actions that a device keeps, both waiting and refused ones. The next `send` fails with
 * `ERR_OVERLOADED`.
 */
export const actionsMax = 1000
/**
 * Bytes of those actions as JSON. Past it `send` fails with `ERR_OVERLOADED`, or for a single
 * action with `ERR_VALUE_TOO_LARGE`. A plan may have twice as many.
 */
export const actionsBytesMax: number = 256 * 1024
/**
 * How long the servers keep an answer after its device has seen it, and a decision or a step after
 * the last attempt, in milliseconds.
 */
export const actionRecordMsMax: number = 60 * 86_400_000
/**
 * Bytes of the result of a step that are recorded. A larger one is reported, and a run on another
 * back end fails if it uses that result.
 */
export const stepBytesMax: number = 256 * 1024
/** Time for one call of `decide` or `apply`, in milliseconds. A slower one counts as failed. */
export const actionStepMsMax = 60_000
/**
 * Devices whose actions one back end runs at a time. The others wait for their turn. A turn that has
 * lasted a second counts only among the actions of its name, of which there are as many at most.
 */
export const actionTurnsMax = 128
/** Devices of one user among them. */
export const actionTurnsOfUserMax = 4
/** Bytes that say on whose behalf a back end writes. Every user's name fits. (*wire*) */
export const authorBytesMax = 4096
/** Bytes of a line of a history, as JSON. A larger one names its fields, and lacks their values. */
export const historyLineBytesMax: number = 500 * 1024
/** Hooks in a row, each called for a write of the one before. The next one is stuck instead. */
export const hookDepthMax = 10
/** Background jobs and hooks that are listed as stuck. Further ones are tried again all the same. */
export const stuckJobsMax = 1000
/** Waiting changes of one collection that a back end keeps in memory. Further ones wait on the disk. */
export const waitingChangesMax = 50_000
/** The restores of which a server tells each device. On a host without a volume, each deploy is one. */
export const restoresToldMax = 32
/** Longest name of a claim in bytes. A longer one fails with `ERR_OPTIONS`. */
export const claimBytesMax = 1000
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
 * Counters whose counts a page or process remembers after it has read or deleted them. An earlier
 * one that is put back counts anew.
 */
export const knownCountersMax = 20_000
/** New records and maps that a page remembers in case they were moved. Each takes 1 or 2 kB. */
export const createdPartsMax = 50_000
/** The different keys or ids among those. */
export const createdKeysMax = 20_000
/**
 * Memory of a page or process for the entries with fields that it does not know. One that it has
 * forgotten loses those fields if it is put back.
 */
export const unknownFieldsBytesMax = 33_554_432
/** The longest time between the put and the delete of a move. */
export const movingMsMax = 600_000
/** Counts of a removed counter that a new one cancels. Where there were more, it counts anew. */
export const cancelledCountsMax = 128
/**
 * Actors of one device that a counter, set or map keeps apart. Each start of a page or process that
 * edits it is one. Older ones are added up.
 */
export const deviceActorsMax = 64
/**
 * The same while `refused()` lists a write. Its edit counts only if it is retried before its actor
 * is added up.
 */
export const deviceActorsBesideRefusedMax = 512
/**
 * Edits with a `requestId` that a value of a data type can undo, if they also ran elsewhere. It
 * keeps as many that did run twice.
 */
export const namedAttemptsMax = 64
/**
 * The same for edits of counters without a `requestId`, unless their calls are known to have
 * succeeded.
 */
export const unnamedAttemptsMax = 20
/**
 * Bytes of the notes on each of these kinds of edits. A note takes about 110, and for each counter
 * that it changed 15 more than its keys.
 */
export const attemptNotesBytesMax = 65_536
/**
 * Earlier edits with a `requestId` that a value still knows, so that a repetition does nothing.
 * Each takes 10 bytes; the oldest are forgotten.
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

/**
 * Most siblings of a copy, however they came; past it the sender keeps them until a put has merged
 * some. From half of it on, some may be waiting, so a get fails with `ERR_TOO_MANY_SIBLINGS` and
 * gives the values to merge. That takes 256 groups of peers that were cut off from each other, and
 * each wrote the key 64 times without reading it. (*wire*)
 */
export const heldSiblingsMax = 32_768
/**
 * The last part of the limits on keys, siblings and hints. Only new writes may use it, and no other
 * peer more than half of it.
 */
export const reservedShare: number = 1 / 16
/** Senders whose use of a reserve is remembered; the least recent is forgotten first. */
export const reserveUsersMax = 4096
/**
 * Reports of misconduct that a peer keeps; past it the oldest goes, those without a culprit first.
 */
export const misconductReportsMax = 64
/** Latest writes whose coordinator is remembered, as evidence against one that uses a dot twice. */
export const claimsMax = 256
/**
 * Bytes of all values of a key that a put may leave; at the bound the put is refused with
 * `ERR_TOO_MANY_SIBLINGS`. It has the same exceptions as `siblingsMax`.
 */
export const recordBytesMax: number = 8 * 1024 * 1024
/**
 * Most departed peers in a membership view; past it the earliest departure is forgotten,
 * non-durable peers before durable ones. (*wire*)
 */
export const goneMembersMax = 1024
/** Most addresses in a member record; a peer publishes its best ones up to this number. (*wire*) */
export const memberAddressesMax = 16
/**
 * Upper bound of the adaptive concurrency limit for this peer's own callers; calls past the limit
 * are queued.
 */
export const callsAtOnceMax = 1024
/** Lower bound of that concurrency limit. */
export const callsAtOnceMin = 32
/**
 * Watches that a peer serves for other peers, counted per key and peer; past it the watcher polls
 * once a second instead.
 */
export const watchersMax = 65_536
/** Longest time that an owner keeps a watch without renewal. (*wire*) */
export const watchMsMax = 120_000
/**
 * States of a list that a cursor of its feed holds; past it those that are close to each other in
 * age are thinned out. (*wire*)
 */
export const cursorStatesMax = 8
/** Items in one page of a feed; further ones follow in the next. (*wire*) */
export const feedItemsMax = 512
/**
 * Bytes of items from which a page of a feed is full. A larger item is sent without its values,
 * which the reader then asks for.
 */
export const feedPageBytes: number = 256 * 1024
/** Bytes to which the items of one page unpack; a page with more is refused. (*wire*) */
export const feedUnpackedBytesMax: number = 4 * 1024 * 1024
/**
 * Bytes of live pages that a watcher is sent before it must ask again. So a slow link or reader
 * gets no queue.
 */
export const feedLeaseBytes: number = 512 * 1024
/**
 * Requests for pages of feeds that may wait at an owner, shared as in {@link replicaWorkMax}; past
 * it they are answered `overloaded`.
 */
export const feedRequestsMax = 4096
/**
 * Places in logs at which an owner remembers that a reader will go on; for a forgotten one it
 * searches the log again.
 */
export const feedPlacesMax = 1024
/**
 * Pages of resets that an owner keeps packed for further readers; a forgotten one is read again.
 */
export const feedResetPagesMax = 64
/**
 * Lists of which an owner keeps a log; past it the log of the least recently followed goes, and its
 * readers are reset.
 */
export const loggedListsMax = 65_536
/**
 * Changes that a log keeps at least, or as many as its list has items. A reader that is further
 * behind is reset.
 */
export const logRowsMin = 1000
/**
 * How long a log keeps a change, and how long a list has a log after its last reader; a reader that
 * was away longer may be reset.
 */
export const logMsMax: number = 30 * 86_400_000
/** Bytes that a kept copy is charged beside its key and its record. */
export const keptRowExtraBytes = 64
/** Kept copies, each of which has an entry in memory; past it some are evicted. */
export const keptRowsMax = 1_000_000
/** Lists that a device keeps offline; past it `keepOffline` fails with `ERR_OVERLOADED`. */
export const offlineListsMax = 1024
/**
 * Writes in a device's outbox that no server has, refused ones included; past it a write fails with
 * `ERR_HINTS_FULL`.
 */
export const outboxWritesMax = 100_000
/** Bytes of the keys and values of those writes; past it a write fails with `ERR_HINTS_FULL`. */
export const outboxBytesMax: number = 64 * 1024 * 1024
/** Writes of one `peer.batch`; past it the call fails with `ERR_BATCH_TOO_LARGE`. */
export const batchWritesMax = 10_000
/** Bytes of their keys and values; past it the call fails with `ERR_BATCH_TOO_LARGE`. */
export const batchBytesMax: number = 32 * 1024 * 1024
/** Writes of the outbox that are being sent at the same time; further ones wait. */
export const outboxInFlightMax = 256
/**
 * Unacknowledged writes that a write of the outbox can name as those just before it; past it the
 * write is sent when they are acknowledged.
 */
export const turnsBeforeMax = 64
/**
 * Bytes of such writes that wait at their coordinator for those before them; past it the device
 * sends a write again later.
 */
export const waitingPutBytesMax: number = 32 * 1024 * 1024
/**
 * Bytes of the writes that are being sent over a fast link, from which further large ones wait.
 * Over a slow link it is less.
 */
export const outboxBytesInFlightMax: number = 4 * 1024 * 1024
/**
 * Acknowledged writes that a device keeps, to send them again if the owners lose them; past it the
 * oldest is forgotten.
 */
export const keptWritesMax = 4096
/** Bytes of the keys and values of those kept writes; past it the oldest is forgotten. */
export const keptWriteBytesMax: number = 8 * 1024 * 1024
/**
 * How long a client keeps those writes for a restore. It forgets an older one when it next reaches a
 * server.
 */
export const spareCopyMsMin: number = 2 * 86_400_000
/**
 * Sent actions that a device keeps, to list them if a restore takes their effects; past it, or past
 * half of `actionsBytesMax`, the oldest is forgotten.
 */
export const keptActionsMax = 500
/** Keys and lists whose sync state tells of a failed call; past it the oldest is forgotten. */
export const failedKeysMax = 4096
/**
 * Recent writes of a peer that is no device, which are merged into its later reads; past it the
 * oldest is forgotten.
 */
export const recentWritesMax = 1024
/** Bytes of the keys and values of those recent writes; past it the oldest is forgotten. */
export const recentWriteBytesMax: number = 4 * 1024 * 1024
/**
 * Units of work that may wait for this replica's storage: one per request and one per 16 KiB. Each
 * peer, including this one, may queue as much as is still free, so one peer's flood leaves room for
 * others. Past it requests are answered `overloaded`. New requests get half the allowance of writes
 * that another peer coordinates.
 */
export const replicaWorkMax = 8192
/**
 * Range requests that may wait at a peer, shared as in {@link replicaWorkMax}; past it they are
 * answered `overloaded`.
 */
export const rangesAskedMax = 256
/** Range requests that scan the storage at the same time. */
export const rangeScansMax = 2
/** Bytes of values after which a page of a list ends. */
export const rangeBytesMax: number = 256 * 1024
/**
 * Gets that were answered and still listen for the remaining replies; past it the oldest stops
 * listening, and repairs from the replies it has.
 */
export const listeningGetsMax = 8192
/** Operations that may wait for one key in a replica; past it they are answered `overloaded`. */
export const keyQueueMax = 1024
/**
 * Peers per partition from which an owner records missing copies; past it the oldest entry is
 * forgotten. (*wire*)
 */
export const lackedPeersMax = 64
/**
 * Requests that a peer remembers of each kind, so that a retry is answered and not written again;
 * the oldest is forgotten first.
 */
export const rememberedRequestsMax = 8192
/**
 * The latest writes that a sibling lists in any case. Beyond these, the last write of another
 * writer takes the place of a later one.
 */
export const latestWritesMin = 16
/**
 * Series of offline edits that one write stands for, and that a sibling lists however many writers
 * it has. (*wire*)
 */
export const seriesMax = 8
/**
 * Longest time after the start of a run in which the next run can reuse its minting id; after that
 * it mints its dots under a new id.
 */
export const mintingIdMsMax: number = 10 * 60_000
/**
 * Largest forward jump of cluster time accepted from another peer, in milliseconds: a hundred
 * years. So no single message can exhaust the range.
 */
export const clusterTimeLeadMsMax: number = 100 * 365 * 86_400_000
/** Epochs leased from storage at a time; a restart skips at most this many. */
export const epochLeaseSize = 1024
/**
 * Tabs that can be open on one storage name with `tabs: 'each'`; a further one is refused with
 * `ERR_STORE_LOCKED`. Tabs that share a peer have no limit.
 */
export const browserTabsMax = 32
/**
 * Bytes of hints kept for one peer; past it the fallback refuses further hints and does not count
 * toward W.
 */
export const hintBytesPerTargetMax: number = 64 * 1024 * 1024
/** Hints in one delivery batch. */
export const hintBatchMax = 64
/** Bytes of records in one handoff batch; a larger part of a record travels alone. */
export const handoffBytesMax: number = 256 * 1024
/**
 * Bytes of values in one part of a record; a larger record is sent in parts (`record-parts.ts`). A
 * copy keeps as many in its own row, and further ones in rows of their own (`value-rows.ts`). Peers
 * may use different sizes: the simulator uses small parts to test large records cheaply.
 */
export const partBytesMaxDefault: number = 1024 * 1024
/** Parts of large copies whose values are read from storage at the same time; further ones wait. */
export const valueReadsMax = 16
/** Rows that a replica keeps decoded in memory; the least recently used is forgotten first. */
export const rowCacheMax = 4096
/** Bytes of values of the rows kept decoded in memory. */
export const rowCacheBytesMax: number = 32 * 1024 * 1024
/** Member records that are checked in one step; the others follow in the next. */
export const checksMax = 2
/**
 * Messages with member records that wait to be checked; further ones are ignored, and sent again
 * later.
 */
export const arrivalsMax = 64
/**
 * Gossip messages a second that are processed of one peer, and half of those of all. The direct
 * exchange makes up for the rest.
 */
export const gossipPerSecondMax = 200
/** Entries of one handoff or view message. (*wire*) */
export const messageEntriesMax = 4096
/** Records of a list that one answer has at most. (*wire*) */
export const rangeRowsMax = 1024
/**
 * Longest range bound: a list name and an item of {@link keyBytesMax} each, although no key is that
 * long. (*wire*)
 */
export const rangeBoundBytesMax: number = 2 * keyBytesMax + 4
/**
 * Branches into which a large view is split for comparison; past it each branch holds more members.
 * (*wire*)
 */
export const viewBranchesMax = 256
/** Longest `dynamesh.json` that is read from a URL to join by; a longer one counts as malformed. */
export const peerListBytesMax: number = 64 * 1024
/** Keys read in one step while copies are handed off, discarded or dropped. */
export const transferPageRows = 256
/**
 * Pending hints for one peer during a ring change; past it no more are added until some are
 * delivered.
 */
export const transferHintsMax = 512
/** Copies in a block of a backup; further copies go into the next block. */
export const backupBlockCopiesMax = 128
/** Bytes from which a block of a backup is full. */
export const backupBlockBytes: number = 256 * 1024
/** Changes in memory while a continuous backup's bucket is away; past it a new base is sent later. */
export const streamUnsentBytesMax: number = 64 * 1024 * 1024
/** Changes after a continuous backup's base, which a restore puts into a temporary file; then a new base is sent. */
export const streamLogBytesMax: number = 512 * 1024 * 1024
/** Bytes from which an object of a continuous backup is merged no further. */
export const streamObjectBytes: number = 4 * 1024 * 1024
/** How long an action or a number waits for the continuous backup; then its bucket counts as away. */
export const streamWaitMs = 5000
/** Partitions handed off to one peer at the same time; the others wait. */
export const givenPartitionsMax = 256
/** Keys of those partitions; the partition that reaches it is the last. */
export const givenKeysMax = 8192
/**
 * Handoff batches on their way from a server with few requests to another server. Otherwise it is
 * one.
 */
export const transferSlicesMax = 6
/** Peers that receive handoff at the same time after a ring change; the others wait. */
export const givesMax = 8
/** Keys whose requests are counted in one minute. At the bound the rarest are forgotten. */
export const hotKeysMax = 1024
/** Keys in one ranking of `dynamesh top`. */
export const topKeysMax = 100
/**
 * Requests of `dynamesh top` and `dynamesh repair` that a peer serves at once. Further ones are
 * refused.
 */
export const inspectionsMax = 4
/** Open requests whose times are measured for metrics. At the bound the oldest are not measured. */
export const timedRequestsMax = 16_384
/** Dropped rows that trigger a compaction; fewer are not worth the work. */
export const reclaimAfterRows = 4096
/** Rows compacted in one step. */
export const reclaimStretchRows = 16_384
/**
 * Target for the 99th percentile of a request's wait for this replica, in milliseconds; past it
 * less background work (handoff, moves, repair) is started.
 */
export const foregroundTargetMs = 50
/**
 * Minimum rate of background work in records a second, however long requests wait. It ensures
 * progress.
 */
export const backgroundRecordsPerSecondMin = 400
/**
 * Maximum rate of background work; further work waits. A server with few requests may hand
 * partitions to another server faster.
 */
export const backgroundRecordsPerSecondMax = 20_000
/**
 * Bytes of a large record that a read sends to one stale replica; anti-entropy repairs the rest.
 */
export const repairBytesMax: number = 4 * 1024 * 1024
/** Prefixes that replicas compare in one message. (*wire*) */
export const comparedPrefixesMax = 256
/** Entries that are listed instead of further prefixes to compare. (*wire*) */
export const listedEntriesMax = 1024
/**
 * Differences that one comparison looks for; further ones are found by the next, which follows at
 * once.
 */
export const differencesMax = 16_384
/** Comparison requests from other peers that may wait for storage; further ones must be retried. */
export const comparisonsMax = 16
/** Index rows read in one step while the trie of a partition is loaded. */
export const indexPageRows = 1024
/**
 * Most rows of one page of the scrub, which reads everything once in a long while to find bit rot.
 */
export const scrubPageRows = 32
/** Bytes that a page of the scrub should not exceed: fewer rows are read where they are large. */
export const scrubPageBytes: number = 1024 * 1024
/**
 * Damaged rows that are repaired at the same time; further ones are left as they are until they are
 * found again.
 */
export const mendsMax = 256
/** Partitions whose index rows are read at the same time; further ones wait. */
export const partitionLoadsMax = 8
/**
 * Merkle trie entries kept in memory; past it partitions that are not being compared keep only
 * their sums.
 */
export const trieEntriesMax = 262_144
/**
 * Total trie entries pinned by running comparisons; past it a comparison leaves further partitions
 * to the next, which follows at once.
 */
export const triePinnedEntriesMax = 1_048_576
/** Trie entries loaded for one comparison request; the rest must be requested later. */
export const comparedEntriesMax = 32_768
/** Partition sums written in one batch. */
export const sumRowsMax = 1024
/**
 * Flow-control window of the request lane: unacknowledged bytes that one end may have in flight.
 * (*wire*)
 */
export const requestCreditBytes: number = 1024 * 1024
/** The same for bulk transfer. (*wire*) */
export const bulkCreditBytes: number = 4 * 1024 * 1024
/**
 * Bytes that may wait to be sent to one peer in one lane; past it `send` returns false and the
 * message is lost.
 */
export const laneQueueBytesMax: number = 8 * 1024 * 1024

/**
 * Idle buffers that a process keeps for encoding and for messages that arrive in parts; further
 * ones are left to the garbage collector.
 */
export const scratchBuffersMax = 4

/** Largest such buffer; a larger one is not kept. */
export const scratchBytesMax: number = 4 * 1024 * 1024
/** Longest hello in bytes; a longer one is malformed. (*wire*) */
export const helloBytesMax: number = 128 * 1024
/**
 * Most member records in a server's hello to a new client. The client of a larger cluster asks for
 * them. (*wire*)
 */
export const helloMembersMax = 32
/**
 * Inbound connections that are not admitted yet, in total; past it the oldest of the address that
 * has the most is ended.
 */
export const strangersMax = 256
/**
 * Inbound connections from one address that wait for a handshake, and as many that are in one; past
 * it the oldest is ended.
 */
export const strangersOfHostMax = 128
/** Bytes that a connection may send before admission: its hello and the data right after it. */
export const strangerBytesMax: number = 256 * 1024
/** Muxer frames that a connection may send before admission; an honest peer needs about twenty. */
export const strangerFramesMax = 128
/**
 * Control frames of the muxer that may wait while a connection is full; past it the connection is
 * ended.
 */
export const unreadFramesMax = 4096
/**
 * Handshakes that a peer makes in a second that do not end with an admitted peer; further
 * connections wait for their turn.
 */
export const handshakesPerSecondMax = 25
/** Burst size of {@link handshakesPerSecondMax}. */
export const handshakesAtOnceMax = 50
/** Inbound WebRTC handshakes in progress at a Node.js peer; further ones must be retried. */
export const webRtcHandshakesMax = 32
/**
 * Longest message of a WebSocket between peers in bytes: encrypted parts have at most 64 KiB.
 * (*wire*)
 */
export const webSocketBytesMax: number = 128 * 1024
/** Dials of one port of a host in a minute; further ones wait for the next. */
export const dialsPerMinuteMax = 12
/** Dials of one host in a minute, whatever the port. */
export const dialsOfHostPerMinuteMax = 120
/** Grants that one ticket holds; `issueTicket` refuses more with `ERR_OPTIONS`. (*wire*) */
export const grantsMax = 1024
/**
 * Requests a second of a client whose ticket names no such limit; past it they fail with
 * `ERR_OVERLOADED`, and its outbox slows down.
 */
export const requestsPerSecondDefault = 20_000
/** Bytes of keys and values that such a client writes in a second; past it the same happens. */
export const writtenBytesPerSecondDefault: number = 32 * 1024 * 1024
/**
 * Keys and lists that such a client watches. A server holds twice as many of each for it, and
 * further ones poll.
 */
export const watchesDefault = 8192
/**
 * Hellos, pings and tickets that a gateway forwards for one client in a second, with 16 KiB
 * counting as one more; further ones are lost.
 */
export const upkeepPerSecondMax = 250
/** Clients that are connected to one peer. They do not count among its other connections. */
export const clientsMax = 4096
/**
 * WebSockets that a server passes on to others, for members behind a balancer; past it further
 * ones are closed.
 */
export const tunnelsMax = 2048
/**
 * Clients of other servers that use the keys of one peer; past it further ones dial that peer
 * themselves.
 */
export const forwardedClientsMax = 65_536
/**
 * A client's session with a member behind its gateway ends when nothing was sent on it for between
 * one and two times this.
 */
export const forwardedIdleMs = 300_000
/** Revocations that a peer remembers. */
export const revocationsMax = 16_384
/**
 * Clients whose earlier tickets a peer remembers as expired; past it `expireTickets` fails with
 * `ERR_MEMBERS_FULL`.
 */
export const cutoffsMax = 65_536
/**
 * Time that a connected client has to show a new ticket after `expireTickets`; past it the client
 * is disconnected.
 */
export const cutoffGraceMs = 3000
/** Revocations in one message. */
export const revocationBatchMax = 256
/** Parts of the list of revocations that are compared separately. */
export const revocationBranches = 64
/** Longest message of a refusal in UTF-8 bytes. (*wire*) */
export const refusalBytesMax = 2048
/** Connections of a Node.js peer; past it newcomers are turned away and nobody is dialled. */
export const connectionsMaxNodejs = 256
/** Connections of a browser tab; past it newcomers are turned away and nobody is dialled. */
export const connectionsMaxBrowser = 32
/**
 * Addresses that are remembered: those that members came from, and those that had a turn for a
 * handshake.
 */
export const familiarHostsMax = 1024
/** Connections of one peer, while a better one takes the place of another. */
export const connectionsOfPeerMax = 8
/**
 * Member records from the latest hellos, held for the opening of their connections. Past it the
 * oldest is dropped; the next view comparison brings it back.
 */
export const greetedPeersMax = 1024
/**
 * Members that a Node.js peer stays connected to. Others are dialled on demand; when room is
 * needed, their connections are closed, least recently used first.
 */
export const neighboursMaxNodejs = 96
/** Idle timeout of an on-demand connection, in milliseconds. */
export const distantIdleMs = 60_000
/** Messages that wait while a member is dialled for them; further ones are lost. */
export const parcelsMax = 256
/** Dials of one peer that run at the same time; further ones wait. */
export const dialsMax = 8
/** Relays that a peer without an address of its own asks to forward for it. */
export const relayReservationsMax = 2
/** Connected peers that have a reservation at a relay; past it it refuses. */
export const relayGrantsMax = 1000
/** Longest gossip message in bytes; a longer one is not decoded. (*wire*) */
export const gossipBytesMax: number = 64 * 1024
/**
 * Fewest connected peers outside the mesh to which a peer announces its message ids each second. It
 * is half of gossipsub's default, because view comparison makes up for missed messages.
 */
export const gossipLazyMin = 3
/**
 * Share of all connected peers that get those announcements, where that is more than
 * {@link gossipLazyMin}.
 */
export const gossipLazyShare = 0.1
/**
 * Bytes of writes that share one commit to storage; the rest waits for the next commit. A larger
 * batch is a commit of its own.
 */
export const commitBytesMax: number = 4 * 1024 * 1024
/** Batches that share one commit to storage; the rest waits for the next commit. */
export const commitBatchesMax = 4096
/**
 * Bytes that may wait for a commit to storage; past it a write is refused with `ERR_OVERLOADED`.
 */
export const commitQueueBytesMax: number = 256 * 1024 * 1024
/**
 * Writes retried on their own after a shared commit failed, before the others of that commit fail
 * without a try of their own.
 */
export const commitRetryFailuresMax = 8
/**
 * Bytes that a storage leaves free on its disk, so that deletes and recovery still work; growing
 * writes get `ERR_QUOTA` (`reserveBytes`).
 */
export const diskReserveBytesDefault: number = 32 * 1024 * 1024
/**
 * Bytes by which deletes and a peer's own notes may exceed `storageBytesMax`, or an eighth of it if
 * that is more. The tombstone of a small value is larger than that value. The steps and answers of
 * running actions may use half of it, and the last eighth stays for taking rights away.
 */
export const limitReserveBytesMin: number = 1024 * 1024
/**
 * Bytes of a record that a browser deletes when its quota is reached, so that deletes still work. A
 * browser does not tell how much is free.
 */
export const browserReserveBytes: number = 512 * 1024
/**
 * Bytes in a browser's write-ahead log at which a checkpoint begins. A start reads the whole log,
 * and keeps it in memory.
 */
export const checkpointBytes: number = 2 * 1024 * 1024
/**
 * Bytes in that log at which a checkpoint begins once the writes pause. So a page that is opened
 * again reads little before its first rows.
 */
export const idleCheckpointBytes: number = 32 * 1024
/** Entries in that log at which a checkpoint begins. */
export const checkpointEntries = 1024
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
 * Damaged rows that a storage remembers so as to set them aside when they are overwritten; further
 * ones are overwritten without a copy.
 */
export const damagedRowsMax = 1024
/**
 * Row sizes that a storage remembers for its accounting; the oldest is forgotten first and read
 * again when needed.
 */
export const rowSizesMax = 4096
/** Tombstones that owners agree to reap at a time; the rest waits for the next round. (*wire*) */
export const reapBatchMax = 256
/**
 * Bytes of graves that a peer keeps, or an eighth of `storageBytesMax` if that is less. A grave has
 * about 130 bytes. Past it the oldest quarter is forgotten.
 */
export const gravesBytesMaxDefault: number = 64 * 1024 * 1024
/** Graves that are read or sent at a time; the rest follows. (*wire*) */
export const graveBatchMax = 256
/** How long an owner remembers what it reaped, in milliseconds. */
export const reapedRememberedMs = 600_000
/**
 * Reaped keys that an owner remembers; the oldest is forgotten first, and an owner that has not
 * reaped it yet may bring its tombstone back for a round.
 */
export const reapedRememberedMax = 16_384
/**
 * Concurrent deletes of a key that are kept apart. The next delete supersedes them all, so that
 * they never fill the key.
 */
export const tombstoneSiblingsMax = 32
/**
 * Timed-out requests whose late replies are still used to measure the round trip. The oldest are
 * forgotten.
 */
export const lateRepliesMax = 256
/**
 * Memory of a storage's filter of keys. With more keys it fills up, and more absent rows are looked
 * up in the engine.
 */
export const keyFilterBytesMax: number = 16 * 1024 * 1024
/**
 * Rows that may change ahead of the scan that builds such a filter. With more, the scan is given up
 * and repeated later.
 */
export const keyFilterChangesMax = 262_144
/**
 * Updates with an unknown outcome that are not in an outbox, and are remembered for a retry. The
 * oldest are forgotten.
 */
export const indeterminateEditsMax = 256
/**
 * Visitors and readers in all the rooms that a peer hosts. No peer gets more than is still free,
 * and is then refused with `ERR_OVERLOADED`.
 */
export const roomPlacesMax = 65_536
/** Expired keys that are deleted at the same time; the others wait. */
export const expiryBatchMax = 16
