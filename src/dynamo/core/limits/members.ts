/**
 * The limits of members, servers and apps. The engine of a client does not load them. A limit
 * marked *wire* is part of the wire contract, and the same for all peers. The glossary in
 * `dynamo/README.md` defines the terms.
 *
 * Some more words: A *log* is an owner's list of the recent changes of one list, from which it
 * resumes a feed. A reader that cannot be resumed is *reset*, and gets the whole list again. An
 * *epoch* is the number under which a new copy of a key counts its writes, and to *mint* a dot is
 * to give a write its number. The *trie* is the Merkle tree over the keys, with one *entry* for
 * each. A *hook* is app code that runs after a write. A *circuit* is a connection between two peers
 * that a relay forwards.
 */

/**
 * Keys that a replica takes beyond `keysMax`, but only to record the members of teams and the
 * erasure of users. So a full server can still remove a member or erase a user.
 */
export const spareKeysMax = 4096
/**
 * Rounds in which competing proposals may defeat a call of `agree`, the consensus on one key. It
 * then fails with `ERR_CONFLICT`.
 */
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
 * Longest result that is recorded for a `step` of an action, a job or a hook, in bytes. A larger
 * result is reported as an error, and the current run goes on with it. A run on another back end
 * fails if it uses that result.
 */
export const stepBytesMax: number = 256 * 1024
/** Time for one call of `decide` or `apply`, in milliseconds. A slower one counts as failed. */
export const actionStepMsMax = 60_000
/**
 * Devices whose actions one back end runs concurrently; the others are queued. An action that has
 * run for a second stops counting, so that slow actions do not hold up all others. It still counts
 * towards a second limit of the same size, on the running actions that have the same name.
 */
export const concurrentActionsMax = 128
/** Devices of one user whose actions one back end runs concurrently. */
export const concurrentActionsOfUserMax = 4
/** Bytes of a history record, as JSON. A larger one names its fields, and lacks their values. */
export const historyRecordBytesMax: number = 500 * 1024
/**
 * The longest chain of hooks in which each is triggered by a write of the one before. The next hook
 * is not run, and is listed as stuck.
 */
export const hookDepthMax = 10
/** Background jobs and hooks that are listed as stuck. Further ones are tried again all the same. */
export const stuckJobsMax = 1000
/** Waiting changes of one collection that a back end keeps in memory. Further ones wait on the disk. */
export const waitingChangesMax = 50_000
/** Longest name of a claim in bytes. A longer one fails with `ERR_OPTIONS`. */
export const claimBytesMax = 1000
/**
 * The share of each limit on keys, siblings and hints that a replica holds in reserve, so that one
 * flooding peer cannot block all writes. The reserve is for new writes, and not for copies that
 * arrive by handoff. Any one peer, apart from the replica's own, may use at most half of it.
 */
export const reservedShare: number = 1 / 16
/** Senders whose use of a reserve is remembered; the least recent is forgotten first. */
export const reserveUsersMax = 4096
/**
 * Watches that a peer serves for other peers, counted per key and peer; past it the watcher polls
 * once a second instead.
 */
export const watchersMax = 65_536
/**
 * A page of a feed is full once its items have this many bytes. A larger item is sent without its
 * values, which the reader then asks for.
 */
export const feedPageBytes: number = 256 * 1024
/**
 * Requests for pages of feeds that may wait at an owner, shared as in {@link replicaWorkMax}; past
 * it they are answered `overloaded`.
 */
export const feedRequestsMax = 4096
/**
 * Positions in logs at which an owner remembers that a reader will go on; for a forgotten one it
 * searches the log again.
 */
export const feedPlacesMax = 1024
/**
 * Encoded pages of whole lists that an owner caches, for the next reader that is reset. A page that
 * has left the cache is read from the storage again.
 */
export const feedResetPagesMax = 64
/**
 * Lists of which an owner keeps a log; past it the log of the least recently followed goes, and its
 * readers are reset.
 */
export const loggedListsMax = 65_536
/**
 * A log keeps as many changes as its list has items, but at least this many. A reader that is
 * further behind is reset.
 */
export const logRowsMin = 1000
/**
 * How long a log keeps a change, and how long a list has a log after its last reader; a reader that
 * was away longer may be reset.
 */
export const logMsMax: number = 30 * 86_400_000
/**
 * A coordinator keeps a device's writes in order, so a write may wait there for an earlier one.
 * This limits the bytes of all such waiting writes. Past it a write is turned away, and its device
 * sends it again later.
 */
export const waitingPutBytesMax: number = 32 * 1024 * 1024
/**
 * Units of work that may wait for this replica's storage: one per request and one per 16 KiB. A
 * peer, including this one, may queue more only while it holds fewer units than are still free, so
 * one peer's flood leaves space for others. Past it requests are answered `overloaded`. For a new
 * request the limit is half as high, so that the requests under way can finish.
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
/** Operations that may wait for one key in a replica; past it they are answered `overloaded`. */
export const keyQueueMax = 1024
/**
 * Peers that an owner remembers for each partition, as those whose copies it has yet to receive;
 * past it the oldest is forgotten. (*wire*)
 */
export const lackedPeersMax = 64
/**
 * Requests that a peer remembers of each kind, so that a retry is answered and not written again;
 * the oldest is forgotten first.
 */
export const rememberedRequestsMax = 8192
/** Epochs leased from storage at a time; a restart skips at most this many. */
export const epochLeaseSize = 1024
/**
 * Bytes of hints kept for one peer; past it the fallback refuses further hints and does not count
 * toward W, and a server that owns the key leaves it to anti-entropy.
 */
export const hintBytesPerTargetMax: number = 64 * 1024 * 1024
/**
 * Hints for one peer, past which a server adds no optional hint: one for a copy that the server
 * keeps anyway. The limit exists because each hint is in memory.
 */
export const optionalHintsMax = 65_536
/** Hints in one delivery batch. */
export const hintBatchMax = 64
/** Bytes of records in one handoff batch; a larger part of a record travels alone. */
export const handoffBytesMax: number = 256 * 1024
/** Parts of large copies whose values are read from storage at the same time; further ones wait. */
export const valueReadsMax = 16
/** Rows that a replica keeps decoded in memory; the least recently used is forgotten first. */
export const rowCacheMax = 4096
/** Bytes of values of the rows kept decoded in memory. */
export const rowCacheBytesMax: number = 32 * 1024 * 1024
/**
 * Gossip messages of one sender that a peer processes in a second. All senders together get twice
 * as many. The members' direct exchange of views makes up for dropped messages.
 */
export const gossipPerSecondMax = 200
/** Keys read in one step while copies are handed off, discarded or dropped. */
export const transferPageRows = 256
/**
 * Pending hints for one peer during a ring change; past it no more are added until some are
 * delivered.
 */
export const transferHintsMax = 512
/**
 * Changes in memory while a continuous backup's bucket is unreachable; past it a new snapshot is
 * sent later.
 */
export const streamUnsentBytesMax: number = 64 * 1024 * 1024
/**
 * Changes after a continuous backup's snapshot, which a restore puts into a temporary file; then a
 * new snapshot is sent.
 */
export const streamLogBytesMax: number = 512 * 1024 * 1024
/**
 * A continuous backup merges its small objects in the bucket into larger ones. An object with this
 * many bytes is merged no further.
 */
export const streamObjectBytes: number = 4 * 1024 * 1024
/**
 * How long a call, such as an action or `agree`, waits for its writes to reach the continuous
 * backup. The backup's bucket then counts as unreachable, and the call goes on.
 */
export const streamWaitMs = 5000
/** Partitions handed off to one peer at the same time; the others wait. */
export const givenPartitionsMax = 256
/**
 * Keys of the partitions that are handed off to one peer at the same time. The partition that
 * reaches this number is the last.
 */
export const givenKeysMax = 8192
/**
 * Handoff batches that may be on their way to one peer at a time, where that does not delay
 * requests, as from a server with few requests to another server. Otherwise only one is.
 */
export const transferSlicesMax = 6
/** Peers that receive handoff at the same time after a ring change; the others wait. */
export const givesMax = 8
/** Keys whose requests are counted in one minute. At the limit the rarest are forgotten. */
export const hotKeysMax = 1024
/**
 * Requests of `dynamesh top` and `dynamesh repair` that a peer serves at once. Further ones are
 * refused.
 */
export const inspectionsMax = 4
/** Open requests whose times are measured for metrics. At the limit the oldest are not measured. */
export const timedRequestsMax = 16_384
/** Dropped rows that trigger a compaction; fewer are not worth the work. */
export const reclaimAfterRows = 4096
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
 * Bytes of a large record that a read sends to one stale replica; anti-entropy repairs the rest.
 */
export const repairBytesMax: number = 4 * 1024 * 1024
/**
 * Differences that one comparison looks for; further ones are found by the next, which follows at
 * once.
 */
export const differencesMax = 16_384
/** Comparison requests from other peers that may wait for storage; further ones must be retried. */
export const comparisonsMax = 16
/** Index rows read in one step while the trie of a partition is loaded. */
export const indexPageRows = 1024
/** Partitions whose index rows are read at the same time; further ones wait. */
export const partitionLoadsMax = 8
/**
 * Merkle trie entries kept in memory; past it partitions that are not being compared keep only
 * their Merkle hashes.
 */
export const trieEntriesMax = 262_144
/**
 * Total trie entries pinned by running comparisons; past it a comparison leaves further partitions
 * to the next, which follows at once.
 */
export const triePinnedEntriesMax = 1_048_576
/** Trie entries loaded for one comparison request; the rest must be requested later. */
export const comparedEntriesMax = 32_768
/** Merkle hashes of partitions written in one batch. */
export const sumRowsMax = 1024
/**
 * Handshakes that a peer makes in a second; further connections are queued. A handshake that admits
 * the other peer does not count, unless that peer keeps reconnecting.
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
/**
 * Hellos, pings and tickets that a gateway forwards for one client in a second, with 16 KiB
 * counting as one more; further ones are lost.
 */
export const upkeepPerSecondMax = 250
/**
 * WebSockets that a server passes on to others, for members behind a balancer; past it further
 * ones are closed.
 */
export const tunnelsMax = 2048
/** Connections of a Node.js peer; past it newcomers are turned away and nobody is dialled. */
export const connectionsMaxNodejs = 256
/**
 * Members that a Node.js peer stays connected to. Others are dialled on demand; when room is
 * needed, their connections are closed, least recently used first.
 */
export const neighboursMaxNodejs = 96
/**
 * Connected peers that may have a reservation at a member that acts as a libp2p circuit relay.
 * Further reservations are refused.
 */
export const relayGrantsMax = 1000
/** Longest gossip message in bytes; a longer one is not decoded. (*wire*) */
export const gossipBytesMax: number = 64 * 1024
/**
 * Gossipsub sends whole messages to a few peers (its *mesh*), and each second announces the
 * messages' ids to some others. This is the least number of those others. It is half of gossipsub's
 * default, because view comparison makes up for missed messages.
 */
export const gossipLazyMin = 3
/**
 * Share of all connected peers that get those announcements, where that is more than
 * {@link gossipLazyMin}.
 */
export const gossipLazyShare = 0.1
/**
 * Bytes that a storage leaves free on its disk, so that deletes and recovery still work; growing
 * writes get `ERR_QUOTA` (`reserveBytes`).
 */
export const diskReserveBytesDefault: number = 32 * 1024 * 1024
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
/** Expired keys that are deleted at the same time; the others wait. */
export const expiryBatchMax = 16
/**
 * A peer's writes appear in vector clocks under its *minting id*. After a clean stop, the next run
 * reuses that id, which keeps the clocks short, but only if it starts within this time of the start
 * of the last run. Otherwise it takes a new id.
 */
export const mintingIdMsMax: number = 10 * 60_000
/**
 * Visitors and readers in all the rooms that a peer hosts. A peer that already has as many places
 * there as are still free is refused a further one, with `ERR_OVERLOADED`.
 */
export const roomParticipantsMax = 65_536
/** Circuits of one peer at one `dynamesh relay`. A further one is closed, and dialled again later. */
export const relayCircuitsMax = 256
/** Circuits between two peers at one `dynamesh relay`. A further one is closed. */
export const relayCircuitsOfPairMax = 4
/** Bytes that wait in `dynamesh relay` for their receivers. Beyond, the slowest is disconnected. */
export const relayQueuedBytesMax: number = 64 * 1024 * 1024
