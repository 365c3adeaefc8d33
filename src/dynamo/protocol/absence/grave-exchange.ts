/**
 * Anti-entropy for graves. A *grave* is the record that stays when a tombstone is
 * garbage-collected, or *reaped* (`replica/graves.ts`). It prevents resurrection: a deleted write
 * that turns up weeks later is covered by the grave, or *buried*, and is dropped. So each owner of
 * a partition needs all its graves. Owners write the same graves when they reap, so they differ
 * only after the ring has changed, a disk was lost, or the network was partitioned.
 *
 * Say that Dee becomes an owner beside Ada. In the background, Ada sends Dee one hash of her graves
 * for each partition (`compare-graves`, with the hashes in `sums`). Dee fetches the graves that she
 * lacks (`fetch-graves`), and drops the writes that they bury. Ada repeats her hashes until Dee
 * *confirms* them, by replying that she lacks nothing. A peer that no longer owns a partition drops
 * its graves once all owners have confirmed them.
 *
 * This class has both sides. In Ada's role, `offerTo` and `#tick` send hashes, and `give` replies
 * with graves. In Dee's role, `compared` answers the hashes, `#fetch` asks for graves, and `take`
 * stores them.
 */
import { backoffMs } from '../../core/backoff.ts'
import { compareBytes, concatBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { ceilingAt } from '../../core/ceiling.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  graveBatchMax,
  handoffBytesMax,
  messageEntriesMax,
  partitionsMax
} from '../../core/limits.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { highestStamp } from '../../core/versions/causal-context.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { CompletionDependencies } from '../handoff/completion.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import { prefixes } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { ownersInBoth } from '../membership/rings.ts'
import { indexedKeys } from '../partition/index-rows.ts'
import { isFullReplica, ownersOf, partitionOfKey, positionOf } from '../partition/routing.ts'
import { ownersOwed } from '../partition/co-owners.ts'
import { storablePartOf, withoutBuried } from '../replica/buried-writes.ts'
import { gravesIn } from '../replica/grave-rows.ts'
import { graveRange, fingerprintBytes, fingerprintOf } from '../replica/grave-keys.ts'
import type { Graves } from '../replica/graves.ts'
import type { Grave, GraveSum, MessageOf } from '../wire/messages.ts'

/**
 * `tick` is the pause before hashes are sent in the background, and `soon` the first pause while
 * the other peer waits for graves. `reply` is the timeout for a reply.
 */
const exchangeMs = { tick: 5000, soon: 50, reply: 2000 } as const
/** Partitions that are fetched side by side. */
const fetchesMax = 8
const catchUpAttemptsMax = 3
const highestHash: Uint8Array = new Uint8Array(8).fill(0xff)
const noBytes: Uint8Array = new Uint8Array(0)

export interface GraveExchangeDependencies extends CompletionDependencies {
  readonly graves: Graves
  readonly time: ClusterTime
  gravesConfirmed(): void
}

/**
 * The hashes that an owner has confirmed, by partition. They are void once its membership record
 * changes, because it may have lost its disk.
 */
interface Confirmed {
  readonly member: MemberRecord | undefined
  readonly hashes: Map<number, number>
}

/** A request lists the graves that its sender holds by their fingerprints, joined end to end. */
function splitFingerprints(joined: Uint8Array): ReadonlySet<string> {
  return new Set(
    Array.from({ length: joined.length / fingerprintBytes }, (_, at) =>
      toMapKey(joined.subarray(at * fingerprintBytes, (at + 1) * fingerprintBytes))
    )
  )
}

export class GraveExchange extends Machine<GraveExchangeDependencies> {
  readonly #timer = new Timer(this.io, () => this.#tick())
  readonly #confirmed = new Map<PeerId, Confirmed>()
  readonly #sendingTo = new Set<PeerId>()
  readonly #fetchingFrom = new Set<PeerId>()
  /**
   * A mutex: graves are fetched from one donor at a time. The next donor then has nothing new, so
   * each grave travels once.
   */
  readonly #donorMutex = new Semaphore(1)
  readonly #fetches = new Semaphore(fetchesMax)
  /**
   * Remembers the advertised hashes whose graves this peer has all fetched, so that it can confirm
   * them. A comparison of hashes is not enough for that. If Dee has all of Ada's graves and some
   * more, her hash differs from Ada's, although she lacks nothing. Each key is `partition/hash`.
   */
  #fetched = new RecentMap<string, true>(partitionsMax)
  #isDropping = false

  /**
   * Call when the graves here have changed. The new hashes are sent only after a pause. The other
   * owners are about to write the same graves themselves, and will then have nothing to fetch.
   */
  gravesChanged(): void {
    if (this.dependencies.graves.hashes.size > 0) this.#timer.by(this.nowMs + exchangeMs.tick)
  }

  /**
   * Forgets all confirmations, because an owner that lost a partition meanwhile has dropped its
   * graves.
   */
  ringChanged(): void {
    this.#confirmed.clear()
  }

  /**
   * Sends `peer` the hashes that it has not confirmed, without waiting for the background round.
   * Call it again until the result is `'settled'`: the peer has confirmed all graves, or no graves
   * can be exchanged with it now.
   */
  offerTo(peer: PeerId): 'pending' | 'settled' {
    if (!this.#canExchangeWith(peer)) return 'settled'
    // After a start, the hashes are unknown until the stored graves have been counted.
    if (!this.dependencies.graves.isCounted) return 'pending'
    if (this.#unconfirmedBy(peer).length === 0) return 'settled'
    this.#sendHashes(peer)
    return 'pending'
  }

  /**
   * Fetches the graves of all partitions that have copies here. `rejoin.ts` calls it when this peer
   * is back from a long absence, in which others may have deleted those keys. Owners that do not
   * give their graves now send their hashes later.
   */
  *catchUp(): Task {
    const { routing, index } = this.dependencies
    const asked = new Map<PeerId, number[]>()
    for (let partition = 0; partition < routing.ring().partitions; partition++) {
      if (index.isSurelyEmpty(partition)) continue
      for (const owner of ownersInBoth(routing.rings(), partition)) {
        const partitions = asked.get(owner) ?? []
        partitions.push(partition)
        asked.set(owner, partitions)
      }
    }
    yield* all([...asked], ([owner, partitions]) => this.#catchUpWith(owner, partitions))
  }

  /** Answers the hashes of another peer's graves, and starts to fetch the graves lacking here. */
  compared(from: PeerId, { id, sums }: MessageOf<'compare-graves'>): void {
    const { routing, graves } = this.dependencies
    const isOwned = ({ partition }: GraveSum): boolean =>
      partition < routing.ring().partitions && routing.ring().isOwner(routing.self, partition)
    // `lacking` has the partitions that this peer does not confirm. `different` has its own hashes
    // where they differ, so that the other peer can fetch too.
    const lacking = sums.filter(
      advertised => !isOwned(advertised) || !this.#hasGravesOf(advertised)
    )
    const different = sums.flatMap(({ partition, sum }) => {
      const own = graves.hashes.get(partition)
      return own === undefined || own === sum ? [] : [{ partition, sum: own }]
    })
    const partitions = new Set(lacking.map(({ partition }) => partition))
    this.io.send(
      from,
      { type: 'compared-graves', id, lacking: partitions, sums: different },
      'bulk'
    )
    if (this.#fetchingFrom.has(from) || !graves.isCounted) return
    this.#fetchingFrom.add(from)
    spawn(this.#fetchAll(from, lacking.filter(isOwned)), () => this.#fetchingFrom.delete(from))
  }

  /**
   * Replies with one page of the graves that the other peer lacks. The request asks for the rows
   * after the key `after`, up to `until` or, if that is empty, to the end of the partition. `known`
   * has the fingerprints of the graves that the other peer already holds in that range.
   */
  *give(to: PeerId, { id, partition, after, until, known }: MessageOf<'fetch-graves'>): Task {
    if (partition >= this.dependencies.routing.ring().partitions) return
    const page = yield* this.#readPage(partition, after, until)
    if (page === undefined) return
    const theirs = splitFingerprints(known)
    const missing: ScannedRow[] = []
    let bytes = 0
    // `last` tells the other peer where to go on. It is empty at the end of the partition.
    let last = page.length === graveBatchMax ? page.at(-1)?.key : until
    for (const row of page.filter(({ key }) => !theirs.has(toMapKey(fingerprintOf(key))))) {
      missing.push(row)
      bytes += row.value.length
      if (bytes < handoffBytesMax) continue
      last = row.key
      break
    }
    this.io.send(
      to,
      { type: 'fetched-graves', id, graves: gravesIn(missing), last: last ?? noBytes },
      'bulk'
    )
  }

  /**
   * Takes graves from another peer or from a backup, and drops the writes that they bury. False if
   * the storage failed.
   */
  *take(graves: readonly Grave[]): Task<boolean> {
    const { time } = this.dependencies
    // The graves come from outside, so their times are checked. One whose context has an impossibly
    // high logical clock (a *stamp*) is ignored. The time at which a tombstone was reaped (`dugMs`)
    // is capped at the present cluster time.
    const plausible = graves
      .filter(({ record }) => highestStamp(record.context) <= ceilingAt(this.io.now.wallMs))
      .map(grave => ({ ...grave, dugMs: Math.min(grave.dugMs, time.at(this.io.now)) }))
    return (
      plausible.length === 0 ||
      (yield* this.dependencies.graves.receive(plausible, this.#dropAllBuried(plausible)))
    )
  }

  /**
   * The tombstones in the graves of a key, as the first owner that answers has them. A grave's row
   * is named by the key's position and a hash, so one range of rows has all graves of the key.
   */
  *ofOwners(key: Uint8Array): Task<readonly StoredRecord[]> {
    const { routing, rpc } = this.dependencies
    const owners = ownersOf(routing, key)
    const after = concatBytes(prefixes.grave, positionOf(key))
    if (owners.includes(routing.self))
      return gravesIn((yield* this.io.scan({ prefix: after, limit: graveBatchMax })) ?? []).map(
        ({ record }) => record
      )
    const asked = {
      partition: partitionOfKey(routing.ring(), key),
      after,
      until: concatBytes(after, highestHash),
      known: noBytes
    }
    for (const owner of owners.filter(each => this.#canExchangeWith(each))) {
      const reply = yield* rpc.call(
        owner,
        id => ({ type: 'fetch-graves', id, ...asked }),
        'fetched-graves',
        exchangeMs.reply
      )
      if (typeof reply !== 'string') return reply.graves.map(({ record }) => record)
    }
    return []
  }

  /** Sends this peer's hashes to an owner, and fetches the partitions whose hashes differ. */
  *#catchUpWith(owner: PeerId, partitions: readonly number[]): Task {
    for (let attempt = 0; attempt < catchUpAttemptsMax && this.#canExchangeWith(owner); attempt++) {
      const sums = partitions.map(partition => ({
        partition,
        sum: this.dependencies.graves.hashes.get(partition) ?? 0
      }))
      const reply = yield* this.#compare(owner, sums)
      if (reply !== undefined && (yield* this.#fetchAll(owner, reply.sums))) return
    }
  }

  /**
   * Drops the writes that these graves bury. A grave has only its key's ring position, so the key
   * is looked up in the key index. A new key whose first write is still on its way to the disk is
   * not in that index yet, so the keys under way are searched too.
   */
  *#dropAllBuried(graves: readonly Grave[]): Task<boolean> {
    const underWay = new Map(
      this.dependencies.replica.keysUnderWay().map(key => [toMapKey(positionOf(key)), key])
    )
    return (yield* all(graves, grave =>
      this.#dropBuried(grave, underWay.get(toMapKey(grave.place)))
    )).every(Boolean)
  }

  /**
   * Drops the writes that one grave buries. `knownKey` is the grave's key, if the caller has it.
   * Returns false if the storage failed.
   */
  *#dropBuried(
    { place, record: tombstone }: Grave,
    knownKey: Uint8Array | undefined
  ): Task<boolean> {
    let key = knownKey
    if (key === undefined) {
      const rows = yield* this.io.scan({ prefix: concatBytes(prefixes.index, place), limit: 1 })
      if (rows === undefined) return false
      key = indexedKeys(rows)[0]
      if (key === undefined) return true
    }
    // A full replica keeps a tombstone in place of the buried writes. Its watches follow its own
    // change feed, where a row that merely vanishes would not show up.
    const bury = isFullReplica(this.dependencies.routing) ? storablePartOf : withoutBuried
    return yield* this.dependencies.replica.update(key, row => {
      const record = row && bury(row.record, [tombstone])
      if (row === undefined || record === undefined || record === row.record) return { row }
      if (record.siblings.length > 0) return { row: { ...row, record } }
      return {
        row: undefined,
        then: [
          {
            kind: 'report',
            event: { type: 'key-discarded', key, record: row.record, isBuried: true }
          }
        ]
      }
    })
  }

  /**
   * The background round. It sends hashes to each owner that has not confirmed them, and drops the
   * graves that are handed over.
   */
  #tick(): void {
    const { routing, graves, detector } = this.dependencies
    // This call schedules the next round, for as long as there are graves.
    this.gravesChanged()
    if (!graves.isCounted) return
    const owners = [...graves.hashes.keys()].flatMap(partition => ownersOwed(routing, partition))
    for (const owner of new Set(owners)) {
      if (owner === routing.self || !routing.isReachable(owner)) continue
      if (this.#unconfirmedBy(owner).length === 0) continue
      // Graves go only over open connections. A ping makes the network dial the owner.
      if (!detector.isConnected(owner)) detector.ping(owner)
      else if (this.#canExchangeWith(owner)) this.#sendHashes(owner)
    }
    if (!this.#isDropping) spawn(this.#dropHandedOver())
  }

  #sendHashes(owner: PeerId): void {
    if (this.#sendingTo.has(owner)) return
    this.#sendingTo.add(owner)
    spawn(this.#sendUntilConfirmed(owner), () => {
      this.#sendingTo.delete(owner)
      this.dependencies.gravesConfirmed()
    })
  }

  /** An owner confirms a hash only after it has fetched the graves, so this polls with backoff. */
  *#sendUntilConfirmed(owner: PeerId): Task {
    const backoff = { firstMs: exchangeMs.soon, longestMs: exchangeMs.tick }
    for (let round = 1; this.#canExchangeWith(owner); round++) {
      const confirmed = this.#confirmedBy(owner)
      const sums = this.#unconfirmedBy(owner)
      const reply = yield* this.#compare(owner, sums)
      for (const { partition, sum } of sums)
        if (reply?.lacking.has(partition) === false) confirmed.set(partition, sum)
      if (this.#unconfirmedBy(owner).length === 0) return
      yield* this.io.sleep(backoffMs(round, backoff))
    }
  }

  /** Sends hashes to an owner, and returns where it differs, or `undefined` without a reply. */
  *#compare(
    owner: PeerId,
    advertised: readonly GraveSum[]
  ): Task<Pick<MessageOf<'compared-graves'>, 'lacking' | 'sums'> | undefined> {
    const lacking = new Set<number>()
    const different: GraveSum[] = []
    for (let at = 0; at < advertised.length; at += messageEntriesMax) {
      const sums = advertised.slice(at, at + messageEntriesMax)
      const reply = yield* this.dependencies.rpc.call(
        owner,
        id => ({ type: 'compare-graves', id, sums }),
        'compared-graves',
        exchangeMs.reply
      )
      if (typeof reply === 'string') return undefined
      for (const partition of reply.lacking) lacking.add(partition)
      different.push(
        ...reply.sums.filter(
          ({ partition }) => partition < this.dependencies.routing.ring().partitions
        )
      )
    }
    return { lacking, sums: different }
  }

  /** False unless all graves with these hashes are here afterwards. */
  *#fetchAll(from: PeerId, sums: readonly GraveSum[]): Task<boolean> {
    if (sums.length === 0) return true
    const donor = { from, hasFailed: false }
    yield* this.#donorMutex.run(
      all(sums, advertised => this.#fetches.run(this.#fetchIfLacking(donor, advertised)))
    )
    return !donor.hasFailed
  }

  /**
   * Fetches a partition's graves unless they are here. After one failure the rest is not tried, so
   * a silent peer holds up the others for one timeout only.
   */
  *#fetchIfLacking(
    donor: { readonly from: PeerId; hasFailed: boolean },
    advertised: GraveSum
  ): Task {
    if (donor.hasFailed || this.#hasGravesOf(advertised)) return
    const isFetched = yield* this.#fetch(donor.from, advertised)
    if (!isFetched) donor.hasFailed = true
  }

  /**
   * Fetches a partition's graves page by page. Each request names the graves that are here already.
   */
  *#fetch(from: PeerId, { partition, sum }: GraveSum): Task<boolean> {
    // A drop of graves replaces `#fetched`. A fetch that overlaps the drop then marks only the old
    // map, and so does not count as complete.
    const fetched = this.#fetched
    for (let after = noBytes; ;) {
      const page = yield* this.#readPage(partition, after)
      if (page === undefined || !this.#canExchangeWith(from)) return false
      const asked = {
        partition,
        after,
        until: page[graveBatchMax - 1]?.key ?? noBytes,
        known: concatBytes(...page.map(({ key }) => fingerprintOf(key)))
      }
      const reply = yield* this.dependencies.rpc.call(
        from,
        id => ({ type: 'fetch-graves', id, ...asked }),
        'fetched-graves',
        exchangeMs.reply
      )
      if (typeof reply === 'string' || !(yield* this.take(reply.graves))) return false
      if (reply.last.length === 0) break
      // A donor whose pages do not advance would keep this loop running for ever.
      if (compareBytes(reply.last, after) <= 0) return false
      after = reply.last.slice()
    }
    fetched.set(`${partition}/${sum}`, true)
    return true
  }

  /**
   * Reads the first graves of a partition that lie after `after`, up to and including `until`. An
   * empty bound sets no limit.
   */
  #readPage(
    partition: number,
    after: Uint8Array,
    until = noBytes
  ): Task<readonly ScannedRow[] | undefined> {
    const range = graveRange(partition, this.dependencies.routing.ring().partitions)
    // The scan excludes `before`, and `until` with a zero byte appended is the very next key.
    const before = until.length === 0 ? range.before : concatBytes(until, Uint8Array.of(0))
    return this.io.scan({
      ...range,
      after: compareBytes(after, range.after) > 0 ? after : range.after,
      before,
      limit: graveBatchMax
    })
  }

  /** Drops the graves of partitions that this peer no longer owns, once all owners have them. */
  *#dropHandedOver(): Task {
    const { routing, graves } = this.dependencies
    this.#isDropping = true
    for (const [partition, sum] of graves.hashes) {
      const owners = ownersInBoth(routing.rings(), partition)
      const belongsToOthers = owners.length > 0 && !owners.includes(routing.self)
      if (!belongsToOthers || routing.isClosed()) continue
      if (!owners.every(owner => this.#confirmedBy(owner).get(partition) === sum)) continue
      yield* graves.drop(partition, sum)
      this.#fetched = new RecentMap(partitionsMax)
    }
    this.#isDropping = false
  }

  /** True if all graves behind an advertised hash are here. The hash 0 stands for no graves. */
  #hasGravesOf({ partition, sum }: GraveSum): boolean {
    return (
      sum === 0 ||
      this.dependencies.graves.hashes.get(partition) === sum ||
      this.#fetched.get(`${partition}/${sum}`) === true
    )
  }

  #unconfirmedBy(owner: PeerId): readonly GraveSum[] {
    const { routing, graves } = this.dependencies
    if (graves.hashes.size === 0) return []
    const confirmed = this.#confirmedBy(owner)
    return routing
      .ring()
      .partitionsOf(owner)
      .flatMap(partition => {
        const sum = graves.hashes.get(partition)
        return sum === undefined || confirmed.get(partition) === sum ? [] : [{ partition, sum }]
      })
  }

  #confirmedBy(owner: PeerId): Map<number, number> {
    const member = this.dependencies.membership.view.get(owner)
    const known = this.#confirmed.get(owner)
    const confirmed =
      known !== undefined && known.member === member
        ? known
        : { member, hashes: new Map<number, number>() }
    this.#confirmed.set(owner, confirmed)
    return confirmed.hashes
  }

  /** Graves go only between connected members. A client may not ask for any. */
  #canExchangeWith(peer: PeerId): boolean {
    const { routing, detector, gate } = this.dependencies
    return !gate.isClient && routing.isReachable(peer) && detector.isConnected(peer)
  }
}
