/**
 * A peer's persistent state: key pair, replica id, cluster, members, hints. `loadStorageState`
 * loads it before the peer starts, and creates or repairs what is missing. Damaged rows count as
 * lost.
 *
 * The *seed* is the secret of the key pair. The *description* names the storage's cluster, with its
 * partitions and replicas. The *replica id* names this storage. A storage that has lost data gets a
 * new replica id.
 *
 * Much of this file makes sure that no *dot*, the unique version of one write, is assigned
 * (*minted*) twice. Two writes with one dot would look like one, and the second would be lost. A
 * key's copy counts its own dots, so a copy that is dropped and made again would begin to count
 * anew. Each new copy therefore gets a new number, its *epoch*, which is part of its dots. The
 * *epoch lease* is a stored bound above all epochs that were used.
 *
 * The glossary in `src/dynamo/README.md` has the other terms.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId, ReplicaId } from '../../../dynamo/core/identifiers.ts'
import {
  decodeMember,
  encodeMember,
  type MemberRecord
} from '../../../dynamo/core/members/member-record.ts'
import { mendsMax } from '../../../dynamo/core/limits.ts'
import { viewOf, type MembershipView } from '../../../dynamo/core/members/membership-view.ts'
import { issueTicket } from '../../../dynamo/core/members/ticket.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { Storage, StorageOperation, StorageRow } from '../../../dynamo/ports/storage.ts'
import { cutoffKey } from '../../../dynamo/protocol/access/cutoffs.ts'
import { revocationKey } from '../../../dynamo/protocol/access/revocations.ts'
import type { ClusterConfiguration } from '../../../dynamo/protocol/membership/hello.ts'
import { contactKey } from '../../../dynamo/protocol/membership/contact-checkpoint.ts'
import {
  epochLeaseKey,
  firstFormatSpareKey,
  settledRingKey,
  spareKey,
  unreceivedKey
} from '../../../dynamo/protocol/machine/meta-rows.ts'
import {
  decodeNumber,
  decodeRow,
  encodeNumber,
  expiryMark,
  metaKey,
  prefixes,
  syncedKey,
  awaitedKey,
  unsharedKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { memberKey } from '../../../dynamo/protocol/membership/member-writer.ts'
import { formerIdsIn, formerIdsKey } from './former-ids.ts'
import { frozenKey } from './frozen-mark.ts'
import { joinKey } from './remembered-join.ts'
import { replicaIdKey } from '../../../dynamo/protocol/membership/membership.ts'
import { mintingIdKey } from '../../../dynamo/protocol/membership/minting-id.ts'
import { firstIntact, intactRows, intactValues, readOrDamaged } from './intact-rows.ts'
import { withShare } from './reserve-share.ts'
import { formatKeys, formatOf, markFormat, migrateFrom } from './row-format.ts'
import { distrustIndex, ensureIndexed, storedHashes, type LoadDerivedRows } from './stored-index.ts'
import type { StoredHashes } from '../../../dynamo/protocol/partition/partition-sums.ts'
import { utf8 } from '../../support/text.ts'
import { replicasOption } from '../../../dynamo/core/ring/full-replication.ts'
import type { FirstSyncRows } from '../../../dynamo/protocol/serverless/first-sync.ts'

/** The in-memory state of a peer that lost its storage. */
export interface RememberedPeer {
  readonly seed: Uint8Array
  readonly view: MembershipView
}

/** The seed and the replica id that a new storage is to get. */
export interface NewIdentity {
  readonly seed: Uint8Array
  readonly replica: ReplicaId
}

export interface LoadOptions {
  /** For a storage that has no identity. @default a random one */
  readonly identity?: NewIdentity | undefined
  readonly loadDerivedRows: LoadDerivedRows
  /** The peer's in-memory state, when it reopens a lost or replaced storage. */
  readonly remembered?: RememberedPeer | undefined
  /** Decodes a stored member record. @default decodeMember */
  readonly recordOf?: ((bytes: Uint8Array) => MemberRecord) | undefined
  /**
   * The key pairs that are derived from the cluster's secrets, and issue its tickets. @default none
   */
  readonly issuers?: readonly Identity[]
  /** If false, a storage that was used with a secret cannot be opened without one. @default true */
  readonly mayBeUnguarded?: boolean
  /** Is told how far a migration has got. @default none */
  readonly logger?: Logger
  /** Called for each step of a migration. @default none */
  readonly advanced?: (() => void) | undefined
}

export interface StorageState {
  /** True if the storage held no peer state. */
  readonly isNew: boolean
  /** 32 secret bytes of the peer's key. */
  readonly seed: Uint8Array
  /** The peer ids that this storage had before its present one. */
  readonly formerIds: readonly string[]
  readonly replica: ReplicaId
  readonly view: MembershipView
  /** The stored bound of the epochs that earlier runs may have used. */
  readonly epochLease: number
  /** The digest of the last ring for which no transfer was left, or empty. */
  readonly settledRing: string
  readonly contactRow: Uint8Array | undefined
  /** The partitions that this peer has not received. */
  readonly unreceivedRow: Uint8Array | undefined
  /** A full replica's dirty bits, for writes that no other member has yet. */
  readonly unsharedRow: Uint8Array | undefined
  /** When a full replica last synced, and whether its first download is unfinished. */
  readonly firstSyncRows: FirstSyncRows
  readonly hintRows: readonly StorageRow[]
  readonly revocationRows: readonly StorageRow[]
  /** *Cutoffs* are an operator's orders that end a client's tickets up to some time. */
  readonly cutoffRows: readonly StorageRow[]
  /**
   * A run mints its dots under an id of its own, its *minting id*, and usually takes a new one. A
   * clean stop saves that id, so that a quick restart can reuse it and does not lengthen the vector
   * clocks (`minting-id.ts`). This is the saved row, if there is one.
   */
  readonly mintingId: Uint8Array | undefined
  /** Storage keys of rows that were found damaged and left out. */
  readonly damagedRows: readonly Uint8Array[]
  /** The stored Merkle hashes of the partitions. */
  readonly hashes: StoredHashes
  /** False if no value with an expiry was ever stored here. */
  readonly hasExpiries: boolean
  /** True while the data moves to a new invite link. The peer then takes no writes. */
  readonly isFrozen: boolean
  /** The rows that hold the seed and the description, each of them twice. */
  readonly fixedRows: readonly StorageOperation[]
}

/** Meta row naming the cluster keys that issued the tickets in the stored member records. */
const ticketKeysKey = metaKey('ticket-keys')
const secretMissing =
  'This storage belongs to a cluster that has a secret: ' +
  'pass the same one (option secret), or its authority and a ticket. ' +
  'To give the secret up for good, say open: true.'

/** Irreplaceable values are stored in two rows each. A damaged row is restored from the other. */
const seedKeys = twoKeys('seed')
const clusterKeys = twoKeys('cluster')

/**
 * Loads the state of an open storage, after migrating it if it has an earlier format. What is
 * missing is created or repaired, and is durable when this resolves:
 *
 * - A new storage gets a key pair, a replica id and the description of its cluster.
 * - A storage that has lost data gets a new replica id, since it might otherwise mint the same dots
 *   twice. Damaged rows are left out, and count as lost.
 * - If a running peer reopens a storage that is now empty or damaged, it passes what it still has
 *   in memory as `remembered`. An empty storage gets that key pair and those members, so the peer
 *   keeps its id and is a new replica. A damaged one gets its key pair restored.
 *
 * @throws `ERR_STORE_VERSION` for a later format; `ERR_QUOTA` without space for a migration;
 * `ERR_STORE_CLUSTER` when the storage belongs to another cluster or configuration;
 * `ERR_RECORD_CORRUPT` when both rows of its key pair or its cluster are damaged, and `remembered`
 * is not given
 */
export async function loadStorageState(
  storage: Storage,
  configuration: ClusterConfiguration,
  random: Random,
  {
    loadDerivedRows,
    remembered,
    identity,
    recordOf = decodeMember,
    issuers = [],
    mayBeUnguarded = true,
    logger,
    advanced
  }: LoadOptions
): Promise<StorageState> {
  const damagedRows: Uint8Array[] = []
  const noteDamaged = (key: Uint8Array): void => {
    if (damagedRows.length < mendsMax) damagedRows.push(key)
  }
  // `newRows` collects the rows that this start creates or repairs. They are written in one commit.
  const newRows: StorageOperation[] = []
  const description = descriptionOf(configuration)

  // 1. Bring the rows to the present format.
  const { format, ticketKeys, ...marks } = await loadMetadata(storage)
  await migrateFrom(format, storage, {
    description,
    checkCluster: stored => checkCluster(stored, configuration),
    logger,
    advanced
  })

  // 2. Load the key pair, the cluster and the replica id, and create those that are missing.
  const seed = await loadDuplicated(storage, seedKeys, newRows, remembered?.seed)
  const cluster = await loadDuplicated(storage, clusterKeys, newRows, remembered && description)
  const isNew = seed === undefined
  // The replica id of `identity` is only for a new storage. One that has lost data gets a random
  // id.
  const newReplicaId = (): ReplicaId =>
    (isNew ? identity?.replica : undefined) ?? (toHex(random.bytes(8)) as ReplicaId)
  const { bookkeeping, newRows: bookkeepingRows } = await loadBookkeeping(
    storage,
    newReplicaId,
    noteDamaged
  )
  newRows.push(...bookkeepingRows)
  const storeTwice = (keys: TwoKeys, value: Uint8Array): Uint8Array => {
    newRows.push(...rowsOf(keys, value))
    return value
  }
  checkCluster(cluster ?? storeTwice(clusterKeys, description), configuration)
  const finalSeed = seed ?? storeTwice(seedKeys, (remembered ?? identity)?.seed ?? random.bytes(32))

  // 3. Load the members. If the cluster's keys have changed, their tickets are issued anew.
  const members =
    isNew && remembered !== undefined
      ? remembered.view
      : await loadView(storage, recordOf, noteDamaged)
  const newTicketKeysRow = ticketKeysRowIfChanged(ticketKeys, configuration, mayBeUnguarded)
  const view =
    newTicketKeysRow === undefined ? members : withTickets(members, configuration, issuers)
  if (newTicketKeysRow !== undefined) newRows.push(newTicketKeysRow)
  if (newTicketKeysRow !== undefined || isNew) newRows.push(...memberRows(view))

  // 4. Load the other rows, and write what this start has created or repaired.
  const state = {
    isNew,
    seed: finalSeed,
    fixedRows: [...rowsOf(seedKeys, finalSeed), ...rowsOf(clusterKeys, cluster ?? description)],
    ...bookkeeping,
    ...marks,
    view,
    revocationRows: await loadStatements(storage, revocationKey(), configuration, noteDamaged),
    cutoffRows: await loadStatements(storage, cutoffKey(), configuration, noteDamaged),
    hintRows: await collect(intactRows(storage, { prefix: prefixes.hint }, noteDamaged)),
    damagedRows
  }
  // `recovered` is above 0 if the storage has lost rows. The Merkle index may be wrong then.
  if (storage.status().recovered > 0) newRows.push(...distrustIndex)
  await writeAtStart(storage, newRows, isNew)
  await markFormat(format, storage)
  await ensureIndexed(storage, loadDerivedRows)
  return { ...state, hashes: await storedHashes(storage) }
}

/**
 * Writes the start's rows. `withShare` lets them use the disk's reserve, so that a full storage
 * still starts. A new storage must have ordinary free space.
 */
async function writeAtStart(
  storage: Storage,
  rows: readonly StorageOperation[],
  isNew: boolean
): Promise<void> {
  if (rows.length > 0) await storage.write(isNew ? rows : withShare(rows))
}

/**
 * The secret bytes of the storage's key pair. A new storage gets them now, durably, and nothing
 * else is written.
 */
export async function ensureSeed(storage: Storage, random: Random): Promise<Uint8Array> {
  // A later format is refused: it may keep its key pair elsewhere.
  const { format } = await loadMetadata(storage)
  const stored = await loadDuplicated(
    storage,
    format === 1 ? [metaKey('seed'), firstFormatSpareKey('seed')] : seedKeys,
    [],
    undefined
  )
  if (stored !== undefined) return stored
  const seed = random.bytes(32)
  await storage.write(seedRows(seed))
  return seed
}

export function seedRows(seed: Uint8Array): readonly StorageOperation[] {
  return rowsOf(seedKeys, seed)
}

/**
 * Deletes the rows that tie a storage to its cluster. It is for a peer that no member has admitted,
 * as after a mistyped cluster name. That peer may then start again with another name, and with or
 * without a secret.
 */
export async function forgetCluster(storage: Storage): Promise<void> {
  await storage.write(
    [...clusterKeys, ticketKeysKey, joinKey].map(key => ({ type: 'delete', key }))
  )
}

/** Returns the rows that say which cluster a storage belongs to, and which keys that cluster has. */
export function labelRows(configuration: ClusterConfiguration): readonly StorageOperation[] {
  // With no stored keys to compare with, this gives a row exactly if the cluster has keys.
  const keys = ticketKeysRowIfChanged(undefined, configuration, true)
  return [...rowsOf(clusterKeys, descriptionOf(configuration)), ...(keys ? [keys] : [])]
}

/** Resolves to the name of the storage's cluster, or to `undefined` for a new storage. */
export async function storedCluster(storage: Storage): Promise<string | undefined> {
  const row = await fixedRow(storage, 'cluster')
  const [name] = row === undefined ? [] : parseDescription(row)
  return typeof name === 'string' ? name : undefined
}

/**
 * Reads the row of the key pair or of the cluster, in any format. The spare rows are tried first,
 * because during a migration the cluster's main row holds a notice for earlier releases.
 */
function fixedRow(storage: Storage, name: string): Promise<Uint8Array | undefined> {
  return firstIntact(storage, [spareKey(name), firstFormatSpareKey(name), metaKey(name)])
}

function descriptionOf({ cluster, partitions, replicas }: ClusterConfiguration): Uint8Array {
  return utf8(JSON.stringify([cluster, partitions, replicas]))
}

/**
 * Counts the rows with a prefix, but stops at two. That tells at once whether a storage has any,
 * while the running peer may still be counting all of them.
 */
export async function someRows(storage: Storage, prefix: Uint8Array): Promise<number> {
  let rows = 0
  for await (const _row of storage.scan({ prefix, limit: 2 })) rows += 1
  return rows
}

/** True if the replica is not empty, or may not be. */
export async function hasCopies(storage: Storage, { hintRows }: StorageState): Promise<boolean> {
  return hintRows.length > 0 || (await someRows(storage, prefixes.row).catch(() => 1)) > 0
}

/** Reads which peer a storage belongs to and how much it holds. Writes nothing. */
export async function describeStorage(
  storage: Storage,
  peerIdOf: (seed: Uint8Array) => string
): Promise<{
  readonly peerId: string | undefined
  readonly cluster: string | undefined
  readonly keys: number
  readonly hints: number
}> {
  const count = async (prefix: Uint8Array): Promise<number> => {
    let rows = 0
    for await (const _row of intactRows(storage, { prefix }, () => undefined)) rows += 1
    return rows
  }
  const seed = await fixedRow(storage, 'seed')
  return {
    peerId: seed === undefined ? undefined : peerIdOf(seed),
    cluster: await storedCluster(storage),
    keys: await count(prefixes.row),
    hints: await count(prefixes.hint)
  }
}

type TwoKeys = readonly [first: Uint8Array, second: Uint8Array]

/**
 * Returns the keys of a value's two rows. They are far apart in the order of keys, so that one bad
 * sector does not take both.
 */
function twoKeys(name: string): TwoKeys {
  return [metaKey(name), spareKey(name)]
}

function rowsOf(keys: TwoKeys, value: Uint8Array): readonly StorageOperation[] {
  return keys.map(key => ({ type: 'put', key, value }))
}

/**
 * Loads a value stored in two rows, or uses `remembered` if neither is readable. Adds rewrites of
 * missing or damaged rows to `newRows`.
 */
async function loadDuplicated(
  storage: Storage,
  keys: TwoKeys,
  newRows: StorageOperation[],
  remembered: Uint8Array | undefined
): Promise<Uint8Array | undefined> {
  const rows = [
    await readOrDamaged(storage, keys[0]),
    await readOrDamaged(storage, keys[1])
  ] as const
  const isDamaged = rows.includes('damaged')
  const value = rows.find(row => row instanceof Uint8Array) ?? (isDamaged ? remembered : undefined)
  if (value === undefined && isDamaged) throw unknownPeerError(storage.status().location)
  for (const [index, key] of keys.entries())
    if (value !== undefined && !(rows[index] instanceof Uint8Array))
      newRows.push({ type: 'put', key, value })
  return value
}

function unknownPeerError(location: string): StoreError {
  const message =
    `The storage ${location} is damaged: ` +
    'the rows that say which peer it belongs to cannot be read. Move it away and start again: ' +
    'a new peer is filled from the other replicas.'
  return new StoreError('ERR_RECORD_CORRUPT', message, { details: { location } })
}

type Bookkeeping = Pick<
  StorageState,
  'replica' | 'epochLease' | 'settledRing' | 'contactRow' | 'mintingId'
>

/**
 * Loads the replica's *bookkeeping*: its id, and the rows that are valid only together with that
 * id. If the storage has lost any data, it may have forgotten dots that it has minted. It then gets
 * a new replica id and a new epoch lease, and no longer counts as having settled a ring.
 */
async function loadBookkeeping(
  storage: Storage,
  newReplicaId: () => ReplicaId,
  damaged: (key: Uint8Array) => void
): Promise<{ readonly bookkeeping: Bookkeeping; readonly newRows: readonly StorageOperation[] }> {
  const keys = [replicaIdKey, epochLeaseKey, settledRingKey, contactKey, mintingIdKey] as const
  const rows = await Promise.all(keys.map(key => readOrDamaged(storage, key, damaged)))
  const [replica, lease, settled, contact, mintingId] = rows
  const isLost =
    storage.status().recovered > 0 ||
    replica === 'damaged' ||
    lease === 'damaged' ||
    settled === 'damaged'
  const contactRow = unlessDamaged(contact)
  // Without a replica id and without a loss, the storage is new.
  if (replica === undefined && !isLost) return newBookkeeping(newReplicaId(), undefined, contactRow)
  if (isLost || replica === undefined) {
    const firstEpoch = await epochAboveAllCopies(storage, damaged)
    return newBookkeeping(newReplicaId(), firstEpoch, contactRow)
  }
  const bookkeeping: Bookkeeping = {
    replica: textOf(replica) as ReplicaId,
    epochLease: lease === undefined ? 1 : decodeNumber(lease),
    settledRing: settled === undefined ? '' : textOf(settled),
    contactRow,
    // If this storage was copied from another, the original may have gone on minting dots under the
    // saved id. So the copy must not use that id.
    mintingId: storage.mayBeCopy?.() === true ? undefined : unlessDamaged(mintingId)
  }
  return { bookkeeping, newRows: [] }
}

/** A new replica id. Its rows are durable before anything is written under it. */
function newBookkeeping(
  replica: ReplicaId,
  firstEpoch: number | undefined,
  contactRow: Uint8Array | undefined
): { readonly bookkeeping: Bookkeeping; readonly newRows: readonly StorageOperation[] } {
  const epochLease = firstEpoch ?? initialEpoch(replica)
  const newRows: readonly StorageOperation[] = [
    { type: 'put', key: replicaIdKey, value: utf8(replica) },
    { type: 'put', key: epochLeaseKey, value: encodeNumber(epochLease) }
  ]
  return {
    bookkeeping: { replica, epochLease, settledRing: '', contactRow, mintingId: undefined },
    newRows
  }
}

/**
 * Returns the first epoch of a new storage. It follows from the random replica id, and lies in the
 * lower half of the epoch range.
 *
 * Different storages must use different epochs. A peer that is back from a long absence has to
 * recognise its own latest writes. It cannot go by the id in their dots, which may differ from run
 * to run (`mintingId`). So it goes by the epoch in their dots. If all storages began at epoch 1,
 * Ada's peer could take Ben's write for its own.
 */
function initialEpoch(replica: ReplicaId): number {
  return (Number.parseInt(replica.slice(0, 8), 16) >>> 1) + 1
}

/**
 * Returns the first epoch of a storage that has lost data. Its remaining copies keep their epochs
 * under the new replica id. So a copy that is made again needs an epoch that none of them has.
 */
async function epochAboveAllCopies(
  storage: Storage,
  damaged: (key: Uint8Array) => void
): Promise<number> {
  let highest = 0
  for await (const { value } of intactRows(storage, { prefix: prefixes.row }, damaged))
    highest = Math.max(highest, epochOf(value))
  return highest + 1
}

/** The epoch of a stored copy; 0 when it cannot be decoded, which counts as lost. */
function epochOf(value: Uint8Array): number {
  try {
    return decodeRow(value).epoch
  } catch (error) {
    if (!isStoreError(error)) throw error
    return 0
  }
}

/** A row, or nothing where it is damaged. */
function unlessDamaged(row: Uint8Array | 'damaged' | undefined): Uint8Array | undefined {
  return row === 'damaged' ? undefined : row
}

function checkCluster(stored: Uint8Array, configuration: ClusterConfiguration): void {
  const [cluster, partitions, replicas] = parseDescription(stored)
  if (
    cluster === configuration.cluster &&
    partitions === configuration.partitions &&
    replicas === configuration.replicas
  )
    return
  throw new StoreError(
    'ERR_STORE_CLUSTER',
    `This storage belongs to cluster ${JSON.stringify(cluster)} with ${String(partitions)} ` +
      `partitions and ${replicasOption(Number(replicas))} replicas, ` +
      `not to ${JSON.stringify(configuration.cluster)} with ${configuration.partitions} and ` +
      `${replicasOption(configuration.replicas)}. Use another folder or database name.`
  )
}

export function parseDescription(stored: Uint8Array): readonly unknown[] {
  try {
    const parsed: unknown = JSON.parse(textOf(stored))
    return Array.isArray(parsed) ? parsed : []
  } catch {
    return []
  }
}

/** What a few small rows say about the whole storage. */
interface StorageMetadata extends Pick<
  StorageState,
  'unreceivedRow' | 'unsharedRow' | 'firstSyncRows' | 'formerIds' | 'isFrozen'
> {
  readonly format: number
  readonly ticketKeys: Uint8Array | undefined
  readonly hasExpiries: boolean
}

async function loadMetadata(storage: Storage): Promise<StorageMetadata> {
  const keys = [
    ticketKeysKey,
    formerIdsKey,
    expiryMark.key,
    unreceivedKey,
    unsharedKey,
    syncedKey,
    awaitedKey,
    frozenKey,
    ...formatKeys
  ]
  const damaged: Uint8Array[] = []
  const values = await intactValues(storage, keys, key => void damaged.push(key))
  const [
    ticketKeys,
    formerIds,
    expiry,
    unreceived,
    unshared,
    synced,
    awaited,
    frozen,
    ...formatRows
  ] = keys.map((key, index) => (damaged.includes(key) ? 'damaged' : values[index]))
  return {
    format: await formatOf(storage, formatRows),
    ticketKeys: unlessDamaged(ticketKeys),
    formerIds: formerIdsIn(unlessDamaged(formerIds)),
    // For these two marks only the row's presence matters, so a damaged row counts as set.
    hasExpiries: expiry !== undefined,
    isFrozen: frozen !== undefined,
    unreceivedRow: unlessDamaged(unreceived),
    // An empty row stands for a damaged one, and is read as if all its dirty bits were set.
    unsharedRow: unshared === 'damaged' ? new Uint8Array(0) : unshared,
    firstSyncRows: { synced: unlessDamaged(synced), awaited: unlessDamaged(awaited) }
  }
}

/**
 * Returns the row that names the cluster's public keys, if those have changed since the last run.
 * Throws if the storage was used with a secret and is now opened without one, unless
 * `mayBeUnguarded` allows that.
 */
function ticketKeysRowIfChanged(
  stored: Uint8Array | undefined,
  configuration: ClusterConfiguration,
  mayBeUnguarded: boolean
): StorageOperation | undefined {
  const keys = (configuration.keys ?? []).join(' ')
  const before = textOf(stored ?? new Uint8Array())
  if (keys === '' && before !== '' && !mayBeUnguarded)
    throw new StoreError('ERR_SECRET_REQUIRED', secretMissing)
  return keys === before ? undefined : { type: 'put', key: ticketKeysKey, value: utf8(keys) }
}

/** The ticket of a peer that knows the secret; `undefined` where there is none. */
export function ownTicket(
  cluster: string,
  peer: PeerId,
  issuers: readonly Identity[]
): Uint8Array | undefined {
  return issuers.length === 0 ? undefined : issueTicket(cluster, peer, issuers)
}

/**
 * Returns the stored members, with their tickets issued anew under the current secrets. In a
 * cluster with a secret, any peer can issue those. Say that the secret is being replaced, and this
 * server has restarted with the new one. The stored tickets of the other members are of the old
 * secret, so those members would drop out of its ring until they have restarted too.
 */
function withTickets(
  view: MembershipView,
  { cluster, hasAuthority }: ClusterConfiguration,
  issuers: readonly Identity[]
): MembershipView {
  if (hasAuthority === true) return view
  return viewOf(
    view.all().map(record => ({ ...record, ticket: ownTicket(cluster, record.issuer, issuers) }))
  )
}

function memberRows(view: MembershipView | undefined): readonly StorageOperation[] {
  return (view?.all() ?? []).map(member => ({
    type: 'put',
    key: memberKey(member.peerId),
    value: encodeMember(member)
  }))
}

/** An operator's signed statements: revocations or cutoffs. An open cluster has none. */
async function loadStatements(
  storage: Storage,
  prefix: Uint8Array,
  { keys = [] }: ClusterConfiguration,
  damaged: (key: Uint8Array) => void
): Promise<readonly StorageRow[]> {
  return keys.length === 0 ? [] : collect(intactRows(storage, { prefix }, damaged))
}

async function loadView(
  storage: Storage,
  recordOf: (bytes: Uint8Array) => MemberRecord,
  damaged: (key: Uint8Array) => void
): Promise<MembershipView> {
  const records: MemberRecord[] = []
  for await (const { value } of intactRows(storage, { prefix: prefixes.member }, damaged)) {
    try {
      records.push(recordOf(value))
    } catch (error) {
      // A member that cannot be read is learnt again from the others.
      if (!isStoreError(error)) throw error
    }
  }
  return viewOf(records)
}

async function collect(rows: AsyncIterable<StorageRow>): Promise<readonly StorageRow[]> {
  const collected: StorageRow[] = []
  for await (const row of rows) collected.push({ key: row.key.slice(), value: row.value.slice() })
  return collected
}

function textOf(bytes: Uint8Array): string {
  return decodeUtf8(bytes) ?? ''
}
