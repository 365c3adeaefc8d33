/**
 * Garbage collection of tombstones, called reaping as in Riak. A delete is kept for
 * `tombstoneGraceMs`, so that it meets every copy of the value. Then all owners drop it together.
 *
 * It takes two phases. The key's first owner leads. It finds the tombstones that are due, and asks
 * the other owners whether they hold exactly the same record. If all do, it orders them to drop it,
 * and drops its own copy last. An interrupted round therefore leaves the tombstone at the first
 * owner, which asks again. An owner drops the record only if it is unchanged, so a concurrent write
 * stays.
 *
 * Nothing is reaped while an owner is away, the ring is changing, or an owner holds a hint for the
 * key. Still, copies of the key may arrive after the reaping, so an owner remembers the delete in
 * two ways:
 * - A *grave* is a small row on the disk (`replica/graves.ts`). By it the owner recognises the
 *   deleted value, which other peers may still hold.
 * - `reaped` is in memory, and lasts only a short while (`replica/reaped-keys.ts`). By it the owner
 *   ignores the tombstone itself, which an owner that has not dropped it yet may send again.
 *
 * Full replication is the exception to waiting for an absent owner. There every member is an owner,
 * and nearly always one is away, so the owners that are online reap without it. When that owner
 * returns with the tombstone, the others store it, and reap it again together.
 *
 * The code calls the first phase the *question*, and the second the *order*. The *tombstone index*
 * has a row for each delete, sorted by the delete's cluster time.
 *
 * A delete is *undated* if its peer was cut off, and so did not know the cluster time. Its age is
 * unknown, so a peer counts the grace period from the moment when its own sweep first finds the
 * delete. Cluster time would not do for that count: it jumps forward when the peer meets a member
 * that is ahead, which could end the grace period at once. So the peer uses `time.counted`, which
 * has no such jumps.
 */
import { isMoveTombstone } from '../../core/move-traces.ts'
import { wallTimeMs } from '../../core/versions/hybrid-clock.ts'
import type { Sibling } from '../../core/versions/record.ts'
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { moveFollowedMs, reapBatchMax } from '../../core/limits.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import type { HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { decodeNumber, prefixes, type LocalRow } from '../machine/storage-layout.ts'
import { all, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Rpc } from '../membership/rpc.ts'
import { otherMembers, ownersOf, positionOf, type Routing } from '../partition/routing.ts'
import { graveKey, graveOf } from '../replica/grave-keys.ts'
import type { Graves } from '../replica/graves.ts'
import type { ReapedKeys } from '../replica/reaped-keys.ts'
import type { Replica } from '../replica/replica.ts'
import type { RowChange } from '../replica/row-operation.ts'
import { countedFrom, deletedAtMs, parseTombstoneKey } from '../replica/tombstone-index.ts'
import type { MessageOf, ReapEntry } from '../wire/messages.ts'

/**
 * The time between two scans is a 24th of the grace period, within `scanMin` and `scanMax`. `page`
 * is the pause between pages, and `reply` the timeout for a reply.
 */
const reapMs = { scanMin: 1000, scanMax: 600_000, page: 50, reply: 2000 } as const
/** The time of an undated delete. */
const undated = 0
/** How often a question and an order are sent to an owner. */
const attemptsMax = { question: 3, order: 5 } as const

type Phase = keyof typeof attemptsMax

export interface TombstoneReaperDependencies {
  readonly rpc: Rpc
  readonly routing: Routing
  readonly replica: Replica
  readonly hints: Pick<HintedHandoff, 'holds'>
  readonly reaped: ReapedKeys
  readonly graves: Pick<Graves, 'add' | 'mayHave'>
  readonly detector: Pick<FailureDetector, 'isConnected'>
  readonly time: ClusterTime
  readonly hasMailbox: boolean
  /** True while this peer is up and no copies move. */
  readonly isSteady: boolean
}

export class TombstoneReaper extends Machine<TombstoneReaperDependencies> {
  /** The last row of the tombstone index that the sweep has handled. `undefined` starts anew. */
  #sweptUntil: Uint8Array | undefined;

  *run(): Task {
    const everyMs = Math.min(
      Math.max(Math.floor(this.dependencies.time.graceMs / 24), reapMs.scanMin),
      reapMs.scanMax
    )
    for (;;) {
      yield* this.io.sleep(everyMs)
      yield* this.sweep()
    }
  }

  /** Reaps the tombstones that are due. A sweep that was interrupted goes on where it was. */
  *sweep(): Task {
    while (this.dependencies.isSteady && !this.#isGroupAway) {
      const rows = yield* this.io.scan({
        prefix: prefixes.tombstone,
        after: this.#sweptUntil,
        limit: reapBatchMax
      })
      if (rows === undefined) return
      const old = rows.filter(({ key }) => this.#isOld(parseTombstoneKey(key)?.atMs ?? undated))
      // The index is sorted by time, so more old rows can follow only if this whole page was old.
      // Otherwise `#sweptUntil` becomes `undefined`, and this page is the sweep's last.
      this.#sweptUntil = old[reapBatchMax - 1]?.key
      // These tombstones were reaped here, but another peer has turned out to hold them still. So
      // the owners are asked once more to drop them.
      const again = this.dependencies.reaped
        .takeHeldElsewhere()
        .filter(({ key }) => this.#leadsReaping(key))
      const due = yield* all(old, row => this.#entryIfDue(row))
      yield* this.#reap(
        [...again, ...due.filter(entry => entry !== undefined)].slice(0, reapBatchMax)
      )
      if (this.#sweptUntil === undefined) return
      yield* this.io.sleep(reapMs.page)
    }
  }

  /**
   * Answers the first owner. The reply to a question lists the tombstones that this owner could
   * drop, and the reply to an order lists those that are gone here.
   */
  *answer(from: PeerId, message: MessageOf<'reap'>): Task {
    const { routing, isSteady } = this.dependencies
    const isLedBySender = ({ key }: ReapEntry): boolean =>
      this.#participants(key)[0] === from && this.#participants(key).includes(routing.self)
    const entries =
      isSteady && message.ring === routing.ring().digest
        ? message.entries.filter(isLedBySender)
        : []
    const results = yield* message.isOrder
      ? this.#bury(entries, from)
      : all(entries, entry => this.#agrees(entry, from))
    this.io.send(
      from,
      { ...message, type: 'reaped', entries: entries.filter((_, index) => results[index]) },
      'bulk'
    )
  }

  /** True with full replication, where the owners that are online do not wait for the others. */
  get #reapsWithoutAbsent(): boolean {
    return isFullyReplicated(this.dependencies.routing.ring())
  }

  /**
   * True for a full replica that is alone. It keeps its tombstones, which no other member may have
   * yet. With a mailbox at a relay it may be alone for ever, so there each member reaps by itself.
   */
  get #isGroupAway(): boolean {
    if (!this.#reapsWithoutAbsent || this.dependencies.hasMailbox) return false
    const { routing, detector } = this.dependencies
    const others = otherMembers(routing)
    return others.length > 0 && !others.some(member => detector.isConnected(member))
  }

  /** The owners that reap a key together. The first one leads. */
  #participants(key: Uint8Array): readonly PeerId[] {
    const { routing, detector } = this.dependencies
    const owners = ownersOf(routing, key)
    return this.#reapsWithoutAbsent
      ? owners.filter(owner => owner === routing.self || detector.isConnected(owner))
      : owners
  }

  /**
   * True if this full replica has a grave for the key's tombstone. It has then reaped the tombstone
   * before, and a returning member has brought it back. Such a tombstone is due at once.
   *
   * That matters for an undated delete. It gets a new index row when it is stored again, so its
   * grace period would begin anew. Say that Ada has reaped it, and Cy brings it back. While Ada
   * waits, Ben gets it from her, and goes offline. She reaps it, and then Ben brings it back.
   * Members that are never all online together would so pass it around for ever.
   */
  *#wasReaped(key: Uint8Array): Task<boolean> {
    const { graves, replica } = this.dependencies
    if (!this.#reapsWithoutAbsent || !graves.mayHave(positionOf(key))) return false
    const row = yield* replica.load(key)
    if (typeof row !== 'object') return false
    const stored = yield* this.io.read([graveKey(graveOf(positionOf(key), row.record, 0))])
    return stored?.[0] !== undefined
  }

  /**
   * Returns true if a delete of this cluster time is past the grace period. It is also true for an
   * undated delete, whose time tells nothing. The first owner checks the age of such a delete in
   * `#entryIfDue` before it asks, and the other owners rely on that check.
   */
  #isOld(atMs: number): boolean {
    const { time } = this.dependencies
    return atMs === undated || atMs + time.graceMs <= time.at(this.io.now)
  }

  /**
   * An item that was moved to another key leaves a tombstone that is marked as that of a move
   * (`dynamo/core/move-traces.ts`). Such a tombstone is kept for `moveFollowedMs`, even past the
   * grace period, so that an edit which a device made offline still meets it, and follows the item.
   */
  #isRecentMove(sibling: Sibling): boolean {
    const ageMs = this.io.now.wallMs - wallTimeMs(sibling.wallTime)
    return isMoveTombstone(sibling) && Math.abs(ageMs) < moveFollowedMs
  }

  /** True when this peer is the first owner of the key, and may reap it now. */
  #leadsReaping(key: Uint8Array): boolean {
    const { routing, hints, replica } = this.dependencies
    const [first, ...others] = this.#participants(key)
    const areUp = others.every(owner => routing.isReachable(owner) && !routing.isJoining(owner))
    return first === routing.self && areUp && !hints.holds(key) && !replica.isBusy(key)
  }

  /**
   * Returns the entry to reap for a row of the tombstone index, if it is due. It also starts the
   * ageing of an undated delete, and deletes an index row that has outlived its record.
   */
  *#entryIfDue({ key: storageKey, value }: ScannedRow): Task<ReapEntry | undefined> {
    const { replica, time } = this.dependencies
    const tombstone = parseTombstoneKey(storageKey)
    if (tombstone === undefined) return undefined
    const { key, atMs } = tombstone
    // A dated delete (`atMs > undated`) is old, because `sweep` passes on no others. For an undated
    // delete, the row's value is the time at which this peer began to count the grace period, or 0
    // if it has not begun yet.
    const isOld = atMs > undated || (yield* this.#wasReaped(key))
    const mustBeginCount = !isOld && decodeNumber(value) === 0
    const isDue = isOld || decodeNumber(value) + time.graceMs <= time.counted(this.io.now)
    const needsUpdate = mustBeginCount || (isDue && this.#leadsReaping(key))
    if (!needsUpdate) return undefined
    let entry: ReapEntry | undefined
    const isDurable = yield* replica.update(key, row => {
      if (row === undefined || deletedAtMs(row.record) !== atMs)
        return { row, operations: [{ type: 'delete', key: storageKey }] }
      if (mustBeginCount)
        return { row, operations: [countedFrom(storageKey, time.counted(this.io.now))] }
      if (!row.record.siblings.some(each => this.#isRecentMove(each)))
        entry = { key, hash: recordHash(row.record) }
      return { row }
    })
    return isDurable ? entry : undefined
  }

  /** Leads one round: the question, the order, and last the drop of this peer's own copies. */
  *#reap(entries: readonly ReapEntry[]): Task {
    const { routing } = this.dependencies
    const ring = routing.ring().digest
    const agreed = yield* this.#acceptedByAll(ring, entries, 'question')
    if (routing.ring().digest !== ring) return
    const dropped = yield* this.#acceptedByAll(ring, agreed, 'order')
    if (dropped.length < agreed.length) this.io.count('tombstone.interrupted')
    // The orders may have taken seconds, and an owner that has joined meanwhile was not asked.
    if (routing.ring().digest === ring) yield* this.#bury(dropped, undefined)
  }

  /**
   * Runs one phase, the question or the order, and returns the entries that all other owners
   * accept. `ring` is the digest of the ring that they must have.
   */
  *#acceptedByAll(
    ring: string,
    entries: readonly ReapEntry[],
    phase: Phase
  ): Task<readonly ReapEntry[]> {
    const { routing } = this.dependencies
    const owners = entries.map(({ key }) => this.#participants(key))
    const others = [...new Set(owners.flat())].filter(owner => owner !== routing.self)
    const ownedBy = (owner: PeerId): readonly ReapEntry[] =>
      entries.filter((_, index) => owners[index]?.includes(owner))
    const refused = new Set(
      (yield* all(others, owner => this.#refusedBy(owner, ring, ownedBy(owner), phase))).flat()
    )
    return entries.filter(entry => !refused.has(entry))
  }

  /**
   * Returns the entries that an owner does not accept. A question is repeated until the owner
   * replies, and an order until it has dropped everything.
   */
  *#refusedBy(
    owner: PeerId,
    ring: string,
    asked: readonly ReapEntry[],
    phase: Phase
  ): Task<readonly ReapEntry[]> {
    const nameOf = ({ key, hash }: ReapEntry): string => hash + toMapKey(key)
    const isOrder = phase === 'order'
    let entries = asked
    for (let attempt = 1; ; attempt++) {
      const againAtMs = this.nowMs + reapMs.reply
      const reply = yield* this.dependencies.rpc.call(
        owner,
        id => ({ type: 'reap', id, ring, entries, isOrder }),
        'reaped',
        reapMs.reply
      )
      const accepted = new Set(typeof reply === 'string' ? [] : reply.entries.map(nameOf))
      entries = entries.filter(entry => !accepted.has(nameOf(entry)))
      const isAnswered = isOrder ? entries.length === 0 : typeof reply !== 'string'
      if (isAnswered || attempt === attemptsMax[phase]) return entries
      yield* this.io.sleep(againAtMs - this.nowMs)
    }
  }

  /** Answers the question for one entry: true if this owner could drop that very tombstone. */
  *#agrees(entry: ReapEntry, from: PeerId): Task<boolean> {
    const { replica, reaped } = this.dependencies
    const row = yield* replica.load(entry.key, from)
    // An owner that has just dropped this tombstone, in an earlier round, agrees again. Otherwise
    // the owners that still hold it could not drop theirs.
    if (row === undefined) return reaped.holds(entry.key, entry.hash)
    return row !== 'failed' && this.#isReapable(entry, row) && !replica.isBusy(entry.key)
  }

  #isReapable({ key, hash }: ReapEntry, { record }: LocalRow): boolean {
    const atMs = deletedAtMs(record)
    return (
      atMs !== undefined &&
      this.#isOld(atMs) &&
      recordHash(record) === hash &&
      !this.dependencies.hints.holds(key)
    )
  }

  /**
   * Replaces tombstones by *graves*, the small records by which a deleted write is recognised if it
   * arrives later. Tells which tombstones are gone. On a full disk they are dropped without graves,
   * unless an absent owner may still hold the values. `from` is the first owner that has sent the
   * order, or `undefined` if this peer is the first owner.
   */
  *#bury(entries: readonly ReapEntry[], from: PeerId | undefined): Task<readonly boolean[]> {
    const { replica, graves, time } = this.dependencies
    const rows = yield* all(entries, ({ key }) => replica.load(key, from))
    const newGraves = entries.map((entry, index) => {
      const row = rows[index]
      const isDue = typeof row === 'object' && this.#isReapable(entry, row)
      return isDue ? graveOf(positionOf(entry.key), row.record, time.at(this.io.now)) : undefined
    })
    const due = newGraves.filter(grave => grave !== undefined)
    const result = due.length === 0 ? 'stored' : yield* graves.add(due)
    const lacksNeededGraves = result !== 'stored' && this.#reapsWithoutAbsent
    if (result === 'failed' || lacksNeededGraves) return []
    const dropped = yield* all(
      entries.filter((_, index) => newGraves[index] !== undefined),
      entry => this.#drop(entry, from)
    )
    // `dropped` has one result for each new grave, in order. Any other entry is gone only if it had
    // no row.
    return entries.map((_, index) => {
      if (newGraves[index] === undefined) return rows[index] === undefined
      return dropped.shift() === true
    })
  }

  /** Drops the record if it is still the one that all agreed on. True when it is gone. */
  *#drop(entry: ReapEntry, from: PeerId | undefined): Task<boolean> {
    const { replica, reaped } = this.dependencies
    const { key } = entry
    const found = { isAbsent: false, isReaped: false }
    const drop = (row: LocalRow | undefined): RowChange => {
      found.isAbsent = row === undefined
      if (row === undefined || !this.#isReapable(entry, row)) return { row }
      found.isReaped = true
      // `reaped` makes this peer ignore the tombstone if it arrives again. That is not wanted with
      // full replication: an owner that was absent still holds the tombstone, would never find it
      // stored here, and would send it again and again.
      if (!this.#reapsWithoutAbsent) reaped.add(key, row.record)
      return {
        row: undefined,
        then: [{ kind: 'report', event: { type: 'tombstone-reaped', key, record: row.record } }]
      }
    }
    const isDurable = yield* replica.update(key, drop, from)
    if (!isDurable && found.isReaped) reaped.undo(key)
    return isDurable && (found.isAbsent || found.isReaped)
  }
}
