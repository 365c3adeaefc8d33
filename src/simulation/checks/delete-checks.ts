/**
 * Checks that deletes stay deleted, in four ways:
 *
 * - A tombstone is garbage-collected (*reaped*) only after the grace period.
 * - It is reaped only after every owner has confirmed that exact record.
 * - A reaped tombstone is not accepted again.
 * - No value that it deleted exists at the end, whoever held it and however long they were away.
 *
 * An owner *orders* the other owners to reap a tombstone. Each then keeps only a *grave*, a small
 * row with the delete's version. A *copy* is one peer's record of one key. A simulated peer's
 * `ringPeer` is its protocol state.
 *
 * The checks measure the grace period in *true time*, the simulator's own clock, so a wrong wall
 * clock excuses no early reaping. The peers measure it in *cluster time*, a clock that they share
 * while they are in contact. A peer that is out of contact can be behind in cluster time, and its
 * deletes then look older than they are. The checks allow for that (`#leadOfOthers`).
 *
 * The checks follow each peer's disk writes as well as its events, because a peer may crash between
 * reaping a tombstone and reporting that.
 */
import { equalBytes, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { covers, type CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { reapedRememberedMs } from '../../dynamo/core/limits.ts'
import {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  type StoredRecord
} from '../../dynamo/core/versions/record.ts'
import { recordHash } from '../../dynamo/core/versions/record-hash.ts'
import type { BatchOperation, ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import { silenceMsMin } from '../../dynamo/protocol/membership/cluster-time.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import { keyOfRow, prefixes, rowKey } from '../../dynamo/protocol/machine/storage-layout.ts'
import { positionOf } from '../../dynamo/protocol/partition/routing.ts'
import { graveKey, graveOf } from '../../dynamo/protocol/replica/grave-keys.ts'
import { parseTombstoneKey } from '../../dynamo/protocol/replica/tombstone-index.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { AskedOperation } from '../cluster/simulated-storage.ts'
import { describeRecord, keyText } from '../cluster/trace.ts'
import { hasSeen } from './safety-checks.ts'
import { storedRow } from '../cluster/stored-copy.ts'

/** A tombstone that was reaped. `startedAtMs` is the peer's last start, to notice a restart. */
interface Reaping {
  readonly context: CausalContext
  readonly startedAtMs: number | undefined
  readonly atMs: number
}

export interface DeleteChecksDependencies {
  readonly cluster: Cluster
  readonly graceMs: number
  /** All that a peer ever held durably of a key. */
  everHeld(peer: PeerId, key: Uint8Array): CausalContext
  /** Called when a copy of a tombstone is removed for good. */
  forgotten(record: StoredRecord): void
  found(problem: string): void
}

export class DeleteChecks {
  readonly #dependencies: DeleteChecksDependencies
  /** The copies that are nothing but tombstones. This map and the next are keyed by `copyIdOf`. */
  readonly #tombstones = new Map<string, StoredRecord>()
  readonly #reapings = new Map<string, Reaping>()
  /** The virtual time at which each delete was first on a disk, by the delete's dot. */
  readonly #deletedAtMs = new Map<string, number>()
  /**
   * For each delete, by its dot: how far the cluster time of other peers was ahead of the deleting
   * peer's. Its tombstone may be reaped that much earlier (`#leadOfOthers`).
   */
  readonly #leadMs = new Map<string, number>()
  /**
   * The orders to reap that a peer has sent or received, by `orderIdOf`. Each has the key's owners
   * as that peer knew them at the latest such order, because its ring may change before it reaps.
   * An order stays in the map after it is carried out, with `undefined` in place of the owners. It
   * also has `undefined` if the peer's ring was unknown.
   */
  readonly #orders = new Map<string, readonly PeerId[] | undefined>()
  /**
   * The peers that are about to store a reaped tombstone again, for a good reason. A client has
   * retried an old put that the tombstone had deleted. The peer then restores the tombstone from
   * its grave, so that the put does not count as a new write.
   */
  readonly #retried = new Set<PeerId>()
  /**
   * How many copies were reaped, and how many a peer has *discarded* after a long absence, because
   * the others have deleted and reaped them meanwhile.
   */
  readonly counts: { reaped: number; discarded: number } = { reaped: 0, discarded: 0 }

  constructor(dependencies: DeleteChecksDependencies) {
    this.#dependencies = dependencies
  }

  /** Call when a peer sends a message. */
  sent(from: PeerId, to: PeerId, message: Message): void {
    if (message.type !== 'reap' || !message.isOrder) return
    for (const { key, hash } of message.entries)
      for (const peer of [from, to]) {
        const name = orderIdOf(peer, key, hash)
        this.#orders.set(name, this.#ownersKnownTo(peer, key) ?? this.#orders.get(name))
      }
  }

  /**
   * Call when a peer asks its disk for something. A key's only owner sends no order to reap, so its
   * write of the key's grave counts as the order.
   */
  asked(peer: PeerId, operation: AskedOperation): void {
    if (operation.kind !== 'write') return
    const graves = operation.batch.filter(
      ({ type, key }) => type === 'put' && key[0] === prefixes.grave[0]
    )
    if (graves.length === 0) return
    for (const row of this.#dependencies.cluster.peer(peer).storage.rows(prefixes.tombstone)) {
      const key = parseTombstoneKey(row.key)?.key
      const record = key && this.#tombstones.get(copyIdOf(peer, key))
      if (key === undefined || record === undefined) continue
      const owners = this.#ownersKnownTo(peer, key)
      const isOnlyOwner = owners?.length === 1 && owners[0] === peer
      if (!isOnlyOwner) continue
      const grave = graveKey(graveOf(positionOf(key), record, 0))
      if (graves.some(each => equalBytes(each.key, grave)))
        this.#orders.set(orderIdOf(peer, key, recordHash(record)), owners)
    }
  }

  /**
   * Call when a batch has become durable at a peer. The peer may crash before it can report what
   * that batch did.
   */
  becameDurable(peer: PeerId, batch: readonly BatchOperation[]): void {
    // A batch that touches a hint is no reaping. A fallback drops its copy together with its last
    // hint, because an owner has that copy now.
    const isHandedOff = batch.some(({ key }) => key[0] === prefixes.hint[0])
    for (const operation of batch) {
      if (operation.type === 'delete' && !isHandedOff) this.#onRowDeleted(peer, operation.key)
      else if (operation.type === 'put' && operation.key[0] === prefixes.row[0])
        this.#onRowStored(peer, keyOfRow(operation.key), storedRow(operation.value).record)
    }
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'tombstone-reaped') this.#onReaped(peer, event.key, event.record)
    else if (event.type === 'key-discarded') this.counts.discarded += 1
    else if (event.type === 'counted' && event.name === 'graves.retried') this.#retried.add(peer)
  }

  /** A sentence for each running peer that still holds tombstones. */
  remainingTombstones(): readonly string[] {
    return this.#dependencies.cluster.running().flatMap(({ peer, storage }) => {
      const { length } = storage.rows(prefixes.tombstone)
      return length === 0 ? [] : [`${peer} still holds ${length} tombstones`]
    })
  }

  #onRowStored(peer: PeerId, key: Uint8Array, record: StoredRecord): void {
    if (isDeleted(record)) this.#tombstones.set(copyIdOf(peer, key), record)
    else this.#tombstones.delete(copyIdOf(peer, key))
    for (const { dot, value } of record.siblings) {
      const name = formatDot(dot)
      if (value !== undefined || this.#deletedAtMs.has(name)) continue
      this.#deletedAtMs.set(name, this.#dependencies.cluster.time.nowMs)
      const leadMs = this.#leadOfOthers(peer)
      if (leadMs > 0) this.#leadMs.set(name, leadMs)
    }
    this.#checkNotStoredAgain(peer, key, record)
  }

  /**
   * How far the cluster time of other peers is ahead of that of `peer`.
   *
   * Ada's peer is cut off, and its cluster time is a minute behind Ben's. She deletes a key. When
   * the two meet, her delete looks a minute older to Ben than it is, so he may reap it a minute
   * early.
   *
   * Connected peers adopt each other's time, so the lead of a connected peer counts only up to
   * `silenceMsMin`. That is how long a peer's cluster time runs on after its last contact. Ben may
   * therefore be that far ahead when he has just connected, and has not yet told Ada his time.
   */
  #leadOfOthers(peer: PeerId): number {
    const { cluster } = this.#dependencies
    const timeOf = (counting: PeerId): number => cluster.peer(counting).ringPeer?.time.latestMs ?? 0
    const leadOf = (other: PeerId): number =>
      Math.min(
        timeOf(other) - timeOf(peer),
        cluster.network.isConnected(peer, other) ? silenceMsMin : Infinity
      )
    return Math.max(0, ...cluster.running().map(other => leadOf(other.peer)))
  }

  /**
   * Notices a reaping on the disk, in case the peer crashes before it reports one: the key's row in
   * the peer's index of tombstones is deleted, its copy is gone, and the grace period has passed.
   */
  #onRowDeleted(peer: PeerId, storageKey: Uint8Array): void {
    const tombstone =
      storageKey[0] === prefixes.tombstone[0] ? parseTombstoneKey(storageKey) : undefined
    if (tombstone === undefined || this.#copy(peer, tombstone.key) !== undefined) return
    const record = this.#tombstones.get(copyIdOf(peer, tombstone.key))
    if (record !== undefined && this.#ageMs(record) >= this.#dependencies.graceMs)
      this.#dependencies.forgotten(record)
  }

  /** True time since the newest delete of a record. */
  #ageMs({ siblings }: StoredRecord): number {
    const { nowMs } = this.#dependencies.cluster.time
    const deletes = siblings.filter(({ value }) => value === undefined)
    return Math.min(
      ...deletes.map(({ dot }) => nowMs - (this.#deletedAtMs.get(formatDot(dot)) ?? nowMs))
    )
  }

  /**
   * A peer remembers what it has reaped for a while, unless it restarts. Meanwhile it must not
   * store that again.
   */
  #checkNotStoredAgain(peer: PeerId, key: Uint8Array, record: StoredRecord): void {
    const { cluster } = this.#dependencies
    const copyId = copyIdOf(peer, key)
    const reaping = this.#reapings.get(copyId)
    if (reaping === undefined) return
    const isSameRun = reaping.startedAtMs === cluster.peer(peer).startedAtMs
    const isRemembered = isSameRun && cluster.time.nowMs - reaping.atMs < reapedRememberedMs
    if (!isRemembered) return
    const hasNewWrite = record.siblings.some(({ dot }) => !covers(reaping.context, dot))
    if (hasNewWrite) return
    const answersRetry = isDeleted(record) && this.#retried.delete(peer)
    if (answersRetry) this.#reapings.delete(copyId)
    else
      this.#dependencies.found(
        `${peer} takes back what it reaped of ${keyText(key)}: ${describeRecord(record)}`
      )
  }

  #onReaped(peer: PeerId, key: Uint8Array, record: StoredRecord): void {
    const { cluster, forgotten } = this.#dependencies
    this.counts.reaped += 1
    forgotten(record)
    this.#checkGraceHasPassed(peer, key, record)
    const { startedAtMs } = cluster.peer(peer)
    this.#reapings.set(copyIdOf(peer, key), {
      context: record.context,
      startedAtMs,
      atMs: cluster.time.nowMs
    })
    this.#checkWasOrdered(peer, key, record)
  }

  #checkGraceHasPassed(peer: PeerId, key: Uint8Array, record: StoredRecord): void {
    const { graceMs, found } = this.#dependencies
    const ageMs = this.#ageMs(record)
    const leadMs = Math.max(
      0,
      ...record.siblings.map(({ dot }) => this.#leadMs.get(formatDot(dot)) ?? 0)
    )
    // A tenth of the grace period is allowed for small differences in cluster time.
    if (ageMs + leadMs < (graceMs * 9) / 10)
      found(`${peer} forgot a delete of ${keyText(key)} after ${ageMs} ms`)
  }

  /** A key with several owners is reaped only on an order, and only once all have the tombstone. */
  #checkWasOrdered(peer: PeerId, key: Uint8Array, record: StoredRecord): void {
    const owners = this.#dependencies.cluster.owners(keyText(key), peer)
    const order = orderIdOf(peer, key, recordHash(record))
    for (const owner of this.#orders.get(order) ?? owners)
      this.#checkOwner(peer, owner, key, record)
    // The owners that were noted for this order are cleared. If the tombstone comes back and is
    // reaped again after a ring change, it must be checked against the owners of that time.
    if (this.#orders.has(order)) this.#orders.set(order, undefined)
    else if (owners.length > 1)
      this.#dependencies.found(
        `${peer} reaped ${describeRecord(record)} of ${keyText(key)}, which nobody ordered`
      )
  }

  /**
   * An owner must have had the tombstone, and must hold no value that the tombstone deletes. It may
   * hold nothing, if it has reaped the tombstone already.
   */
  #checkOwner(peer: PeerId, owner: PeerId, key: Uint8Array, record: StoredRecord): void {
    const copy = this.#copy(owner, key)
    const known = copy?.context ?? this.#dependencies.everHeld(owner, key)
    const resurrectable = maximalSiblings(copy ?? emptyRecord).filter(
      ({ dot, value }) => value !== undefined && covers(record.context, dot)
    )
    if (hasSeen(known, record) && resurrectable.length === 0) return
    const held = copy === undefined ? 'nothing' : describeRecord(copy)
    this.#dependencies.found(
      `${peer} reaped ${keyText(key)}, and its owner ${owner} holds ${held} instead of ${describeRecord(record)}`
    )
  }

  #ownersKnownTo(peer: PeerId, key: Uint8Array): readonly PeerId[] | undefined {
    return this.#dependencies.cluster.ownersInRings(keyText(key), peer).at(-1)
  }

  #copy(peer: PeerId, key: Uint8Array): StoredRecord | undefined {
    const row = this.#dependencies.cluster.peer(peer).storage.get(rowKey(key))
    return row === undefined ? undefined : storedRow(row).record
  }
}

function orderIdOf(peer: PeerId, key: Uint8Array, hash: string): string {
  return `${hash}/${copyIdOf(peer, key)}`
}

function copyIdOf(peer: PeerId, key: Uint8Array): string {
  return `${peer}/${toMapKey(key)}`
}
