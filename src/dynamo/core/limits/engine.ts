/**
 * The limits of the engine that every peer runs: its outbox, copies, connections and storage. A
 * limit marked *wire* is part of the wire contract, and the same for all peers. The glossary in
 * `dynamo/README.md` defines the terms.
 *
 * The limits use some more words:
 *
 * - A *lane* is one of a connection's two send queues, for requests and for bulk transfers.
 * - The *muxer* carries several streams over one connection.
 * - A *host* is here a machine or an IP address, and not the host of a room.
 * - A *gateway* is the server through which a client reaches the others.
 * - A *step* is usually one synchronous call of the protocol. The steps of an action are its
 *   recorded parts. In the names `unsentStepsMax` and `retainedStepsMax`, a step is one of a key's
 *   successive writes, which the app's model validates one by one.
 * - The *scrub* is the background scan for damaged rows.
 */
import { keyBytesMax } from './calls.ts'

/** Characters of the reason for which a model refuses a write; a longer one is cut. (*wire*) */
export const reasonLengthMax = 500
/**
 * Bytes of cached copies by default (`keptBytesMax`), unless a browser says what it offers; past it
 * the copies that matter least are evicted.
 */
export const keptBytesMaxDefault: number = 64 * 1024 * 1024
/** Bytes of cached copies by default in a browser that offers twice as much or more. */
export const keptBytesMaxInBrowser: number = 1024 * 1024 * 1024
/**
 * Bytes of the actions that `actionsMax` counts, as JSON. Past it `send` fails with
 * `ERR_OVERLOADED`, or for a single action with `ERR_VALUE_TOO_LARGE`. The plan that an action's
 * `decide` returns may have twice as many bytes.
 */
export const actionsBytesMax: number = 256 * 1024
/**
 * How long the servers keep an answer after its device has seen it, and a decision or a step after
 * the last attempt, in milliseconds.
 */
export const actionRecordMsMax: number = 60 * 86_400_000
/** Bytes that say on whose behalf a back end writes. Every user's name fits. (*wire*) */
export const authorBytesMax = 4096
/**
 * The most past restores that a server reports to each device, which learns from them which of its
 * writes may be lost. Restores can be frequent: a server whose disk does not survive a deploy
 * restores its backup at each deploy.
 */
export const restoresToldMax = 32
/**
 * Most siblings that a replica holds of one key, whether they came by puts or from other replicas.
 * Further ones stay with the peer that sends them, until a put has merged some. A replica with over
 * half this number may already have refused siblings, which a reader would miss. A get then fails
 * with `ERR_TOO_MANY_SIBLINGS`, and gives the values to merge. That is rare, because ordinary puts
 * stop at 64 siblings (`siblingsMax`). It takes 256 sets of peers that are cut off from each other,
 * each of which writes the key 64 times without reading it. (*wire*)
 */
export const heldSiblingsMax = 32_768
/**
 * Reports of misconduct that a peer keeps; past it the oldest goes, those without a culprit first.
 */
export const misconductReportsMax = 64
/** Latest writes whose coordinator is remembered, as evidence against one that uses a dot twice. */
export const claimsMax = 256
/**
 * Bytes of all values of a key that a put may leave; at the limit the put is refused with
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
/** Longest time that an owner keeps a watch without renewal. (*wire*) */
export const watchMsMax = 120_000
/**
 * States of a list that a cursor of its feed holds; past it those that are close to each other in
 * age are thinned out. (*wire*)
 */
export const cursorStatesMax = 8
/** Items in one page of a feed; further ones follow in the next. (*wire*) */
export const feedItemsMax = 512
/** Bytes to which the items of one page unpack; a page with more is refused. (*wire*) */
export const feedUnpackedBytesMax: number = 4 * 1024 * 1024
/**
 * Bytes of live pages that a watcher is sent before it must ask again. This keeps pages from piling
 * up for a slow link or reader.
 */
export const feedLeaseBytes: number = 512 * 1024
/** Bytes that a cached copy is charged beside its key and its record. */
export const cachedRowExtraBytes = 64
/** Cached copies, each of which has an entry in memory; past it some are evicted. */
export const cachedRowsMax = 1_000_000
/** Lists that a device keeps offline; past it `keepOffline` fails with `ERR_OVERLOADED`. */
export const offlineListsMax = 1024
/**
 * Writes in a device's outbox that no server has, refused ones included; past it a write fails with
 * `ERR_OUTBOX_FULL`.
 */
export const outboxWritesMax = 100_000
/** Bytes of the keys and values of those writes; past it a write fails with `ERR_OUTBOX_FULL`. */
export const outboxBytesMax: number = 64 * 1024 * 1024
/** Writes of the outbox that are being sent at the same time; further ones wait. */
export const outboxInFlightMax = 256
/** Puts that share one request, a *page*; further ones begin the next page. */
export const pagePutsMax = 64
/** Bytes of the keys and values of such a page. */
export const pageBytesMax: number = 32 * 1024
/** A put with a larger value has a request of its own. */
export const pagedValueBytesMax = 4096
/**
 * Unacknowledged writes that a pipelined write can name as its predecessors; past it the write is
 * sent when they are acknowledged.
 */
export const turnsBeforeMax = 64
/**
 * Bytes of the writes that are being sent over a fast link, from which further large ones wait.
 * Over a slow link it is less.
 */
export const outboxBytesInFlightMax: number = 4 * 1024 * 1024
/**
 * Acknowledged writes that a device retains, to send them again if the owners lose them; past it
 * the oldest is forgotten.
 */
export const retainedWritesMax = 4096
/** Bytes of the keys and values of those retained writes; past it the oldest is forgotten. */
export const retainedWriteBytesMax: number = 8 * 1024 * 1024
/**
 * Unsent writes of one key that a model must validate one by one. Further ones are coalesced, and
 * are listed as refused if the rules forbid them as one write.
 */
export const unsentStepsMax = 256
/**
 * Acknowledged writes of one key that are retained one by one for a model to validate. Past it the
 * oldest two are squashed.
 */
export const retainedStepsMax = 16
/**
 * After a restore, a device may have to apply its user's own changes of an entry again, to the
 * restored value. This is how many changed elements and keys of the entry's earlier acknowledged
 * writes it remembers for that. Older removals are not applied again.
 */
export const retainedChangeLeavesMax = 512
/**
 * How long a client retains its acknowledged writes for a restore. It forgets an older one when it
 * next reaches a server.
 */
export const retainedWriteMsMin: number = 2 * 86_400_000
/**
 * Sent actions that a device keeps, so that it can list those whose effects a restore from a backup
 * has undone. Past it, or past half of `actionsBytesMax`, the oldest is forgotten.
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
 * Gets that were answered and still listen for the remaining replies; past it the oldest stops
 * listening, and repairs from the replies it has.
 */
export const listeningGetsMax = 8192
/**
 * Largest forward jump of cluster time accepted from another peer, in milliseconds: a hundred
 * years. So no single message can exhaust the range.
 */
export const clusterTimeLeadMsMax: number = 100 * 365 * 86_400_000
/**
 * Tabs that can be open on one storage name with `tabs: 'each'`; a further one is refused with
 * `ERR_STORE_LOCKED`. Tabs that share a peer have no limit.
 */
export const browserTabsMax = 32
/**
 * Bytes of values in one part of a record; a larger record is sent in parts (`record-parts.ts`). A
 * copy keeps as many in its own row, and further ones in rows of their own (`value-rows.ts`). Peers
 * may use different sizes: the simulator uses small parts to test large records cheaply.
 */
export const partBytesMaxDefault: number = 1024 * 1024
/** Member records that are checked in one step; the others follow in the next. */
export const checksMax = 2
/**
 * Messages with member records that wait to be checked; further ones are ignored, and sent again
 * later.
 */
export const arrivalsMax = 64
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
/** Copies in a block of a backup; further copies go into the next block. */
export const backupBlockCopiesMax = 128
/** Bytes from which a block of a backup is full. */
export const backupBlockBytes: number = 256 * 1024
/** Keys in one ranking of `dynamesh top`. */
export const topKeysMax = 100
/**
 * Maximum rate of background work; further work waits. A server with few requests may hand
 * partitions to another server faster.
 */
export const backgroundRecordsPerSecondMax = 20_000
/** Prefixes that replicas compare in one message. (*wire*) */
export const comparedPrefixesMax = 256
/** Entries that are listed instead of further prefixes to compare. (*wire*) */
export const listedEntriesMax = 1024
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
/**
 * Flow-control window of the request lane: unacknowledged bytes that one end may have in flight.
 * (*wire*)
 */
export const requestCreditBytes: number = 1024 * 1024
/** Flow-control window of the bulk lane. (*wire*) */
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
/** Largest buffer that is kept for reuse (`scratchBuffersMax`). */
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
/** Dials of one port of a host in a minute; further ones wait for the next. */
export const dialsPerMinuteMax = 12
/** Dials of one host in a minute, whatever the port. */
export const dialsOfHostPerMinuteMax = 120
/**
 * Grants that one ticket holds; `issueTicket` refuses more with `ERR_OPTIONS`. This bounds how many
 * teams a user can be in. Each team takes one grant for its list of members, and one for each
 * collection of the role that has the most collections. 64 grants stay free for the app's own. If
 * strangers can share with each other in your app, add a guest to a team only once she has
 * accepted. Otherwise others could fill her ticket with their teams. (*wire*)
 */
export const grantsMax = 1024
/**
 * Requests a second of a client whose ticket names no such limit; past it they fail with
 * `ERR_OVERLOADED`, and its outbox slows down.
 */
export const requestsPerSecondDefault = 20_000
/** Bytes of keys and values that such a client writes in a second; past it the same happens. */
export const writtenBytesPerSecondDefault: number = 32 * 1024 * 1024
/**
 * Keys and lists that such a client watches. A server holds twice as many subscriptions of each
 * kind for it, because a subscription may outlast its watch. Further watches poll.
 */
export const watchesDefault = 8192
/** Clients that are connected to one peer. They do not count among its other connections. */
export const clientsMax = 4096
/**
 * Clients that one peer serves through other servers, which are their gateways; past it further
 * ones dial that peer themselves.
 */
export const forwardedClientsMax = 65_536
/**
 * A client's session with a member behind its gateway ends when nothing was sent on it for between
 * one and two times this.
 */
export const forwardedIdleMs = 300_000
/**
 * Revocations that a peer remembers. Past it the oldest revocation of a peer that was no member is
 * forgotten, but only once the tickets that clients had at that time have expired, so a revoked
 * client stays out. Until then, revoking a further client fails with `ERR_MEMBERS_FULL`. An
 * operator's ticket can last longer than a client's, so give a `lifetimeMs` to operators that store
 * nothing.
 */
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
/**
 * Hash buckets into which the revocations are divided, so that two peers can compare them bucket by
 * bucket.
 */
export const revocationBranches = 64
/** Longest message of a refusal in UTF-8 bytes. (*wire*) */
export const refusalBytesMax = 2048
/** Connections of a browser tab; past it newcomers are turned away and nobody is dialled. */
export const connectionsMaxBrowser = 32
/**
 * Remote addresses that a peer remembers to decide whose inbound connection goes first: those that
 * members came from, and those that have had a handshake. Past it the oldest is forgotten.
 */
export const familiarHostsMax = 1024
/**
 * Connections from one other peer; a further one is refused. A peer has several while a better
 * connection takes the place of another.
 */
export const connectionsOfPeerMax = 8
/**
 * Member records from the latest hellos, held for the opening of their connections. Past it the
 * oldest is dropped; the next view comparison brings it back.
 */
export const greetedPeersMax = 1024
/** Idle timeout of an on-demand connection, in milliseconds. */
export const distantIdleMs = 60_000
/** Messages that wait while a member is dialled for them; further ones are lost. */
export const parcelsMax = 256
/** Dials of one peer that run at the same time; further ones wait. */
export const dialsMax = 8
/** Relays that a peer without an address of its own asks to forward for it. */
export const relayReservationsMax = 2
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
 * The least size of a storage's reserve, by which urgent writes, such as deletes and the peer's own
 * metadata, may exceed `storageBytesMax`. The reserve is an eighth of `storageBytesMax` if that is
 * more. A delete needs it because the tombstone of a small value is larger than that value. The
 * steps and answers of running actions may use half of the reserve. Its last eighth is kept for
 * writes that take rights away, such as the removal of a team's member.
 */
export const limitReserveBytesMin: number = 1024 * 1024
/**
 * Bytes of filler that a peer stores in a browser. When the browser's quota is reached, the peer
 * deletes the filler, so that there is still space to write deletes. A browser does not tell how
 * much space is free.
 */
export const browserReserveBytes: number = 512 * 1024
/**
 * Bytes in a browser's write-ahead log at which a checkpoint begins. A start reads the whole log,
 * and keeps it in memory.
 */
export const checkpointBytes: number = 2 * 1024 * 1024
/**
 * Bytes in a browser's write-ahead log at which a checkpoint begins once the writes pause. So a
 * page that is opened again reads little before its first rows.
 */
export const idleCheckpointBytes: number = 32 * 1024
/** Entries in a browser's write-ahead log at which a checkpoint begins. */
export const checkpointEntries = 1024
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
/**
 * Timed-out requests whose late replies are still used to measure the round trip. The oldest are
 * forgotten.
 */
export const lateRepliesMax = 256
/**
 * Bytes of a storage's Bloom filter of its keys, which tells that a row is absent without a lookup
 * in the database. With too many keys the filter fills up, and more absent rows are looked up.
 */
export const keyFilterBytesMax: number = 16 * 1024 * 1024
/**
 * Rows that may be written while a scan builds that Bloom filter, among those that the scan has not
 * reached yet. With more, the scan is given up and repeated later.
 */
export const keyFilterChangesMax = 262_144
/**
 * Updates with an unknown outcome that are not in an outbox, and are remembered for a retry. The
 * oldest are forgotten.
 */
export const indeterminateEditsMax = 256
/** Rows compacted in one step. */
export const reclaimStretchRows = 16_384
