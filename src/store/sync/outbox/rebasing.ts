/**
 * Rebases a write that the app's model has rejected onto the owners' value, and retries it. The
 * sender of the outbox (`sender.ts`) calls `afterRejection`, on the user's device.
 *
 * A write of a data type (a CRDT) carries the whole value, and the server validates everything in
 * it that is new to the server. Say that Ada sets the price of a job, and Ben then ticks it as
 * done. The server is restored from a backup that lacks both edits. Ben's write now brings a new
 * price too, and is rejected, because he may not set prices. A *rebase* applies only his *own
 * change*, the tick (`own-changes.ts`), to the server's value. It also helps if a `put` has only
 * *restated* fields, which means written them again with the same content (`recovery.md`,
 * "Rebasing").
 *
 * A *store* is a value of a data type, decoded (`../../crdt/dot-store.ts`). `written` is the store
 * of the rejected write, and `theirs` is the owners' store.
 *
 * An `entry` is a write in the outbox. A change's `leaves` are the elements and keys that it has
 * touched, by path. A write has a `formerDot` if the owners had stored it, and have lost it since.
 */
import { requestOf, withoutValue, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import { beginningFirst } from '../../../dynamo/core/versions/put-beginning.ts'
import { covers, equalContexts, withoutDots } from '../../../dynamo/core/versions/causal-context.ts'
import { resentSiblingsIn } from '../../../dynamo/core/versions/lost-dots.ts'
import { descends } from '../../../dynamo/core/versions/order.ts'
import { isBeginning } from '../../../dynamo/core/versions/overdue.ts'
import { supersededBy } from '../../../dynamo/core/versions/puts.ts'
import {
  isDeleted,
  maximalSiblings,
  seenOf,
  type Seen,
  type Sibling,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { recordExpiryMs } from '../../../dynamo/core/versions/record-expiry.ts'
import { isExpiryMarker, withExpiryMarkers } from '../../../dynamo/core/versions/expiry-origins.ts'
import { deviceOf } from '../../crdt/actors.ts'
import { writtenBy } from '../../crdt/attempts.ts'
import { decodeStore, encodeStore, textOfStore, type DotStore } from '../../crdt/dot-store.ts'
import { mergeWithOriginals } from '../../crdt/originals.ts'
import { isActorOf, readsAsBaseOf, type OwnChange } from '../../crdt/own-change.ts'
import {
  rebasedStore,
  unseenRemovals,
  wasDeletedBetween,
  type Rebase
} from '../../crdt/store-rebase.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { DeliveredWrites } from './delivered-writes.ts'
import type { OutboxEntry } from './entry.ts'
import { Waiting } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { ofDataTypes } from './own-changes.ts'
import { withoutProvisional } from './provisional.ts'

/**
 * The most rebases of one write. Two are usually enough: the first keeps the fields that the write
 * has only restated, and if that is rejected too, the second leaves them out. More are needed only
 * if the owners' value keeps changing meanwhile.
 */
const rebasesMax = 8

/**
 * What follows a rejection. `'send'`: the key's writes are sent again. `'arrived'`: the owners have
 * all of the change. `'rejected'`: the rejection stands.
 */
export type AfterRejection = 'send' | 'arrived' | 'rejected'

interface Rebased {
  readonly value: Uint8Array
  readonly expiresAtMs: number
  /** The part of the change that has to wait for lost edits of others. */
  readonly removals: OwnChange['leaves']
}

type Dependencies = Pick<Run, 'metrics' | 'protocol'>
type Steps = Pick<OutboxSteps, 'entries' | 'maker' | 'rows' | 'show'>

export class Rebasing {
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #delivered: DeliveredWrites

  constructor(dependencies: Dependencies, steps: Steps, delivered: DeliveredWrites) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#delivered = delivered
  }

  /**
   * Decides what follows a rejection. `record` is a fresh read of the owners, and lacks the
   * rejected write. The first of these that applies is done:
   *
   * 1. Earlier writes of this device that the owners have lost are sent again first.
   * 2. The write is rebased, and sent in its new form.
   * 3. It is sent unchanged, if the lost edits that it builds on may have come back meanwhile.
   * 4. The rejection stands.
   */
  async afterRejection(entry: OutboxEntry, record: WholeRecord): Promise<AfterRejection> {
    const { state } = entry
    if (state.stage !== 'waiting' || state.rebases >= rebasesMax) return 'rejected'
    if (!this.#resendEarlier(entry, record)) {
      const rebased = ofDataTypes(() => this.#rebase(entry, record)) ?? 'rejected'
      state.onlyRemovesLost = rebased === 'waits'
      if (rebased === 'arrived') return rebased
      const hasNewValue = rebased !== 'waits' && rebased !== 'rejected'
      if (hasNewValue) await this.#rewrite(entry, record, rebased)
      else if (!mayPassUnchanged(entry, record, state.lastRead)) return 'rejected'
    }
    state.rebases += 1
    state.lastRead = record.context
    return 'send'
  }

  /**
   * Queues the device's earlier writes of this key again, if the owners have lost them. A rebased
   * write has only its own change, so it would not bring them back. Returns true if any of them
   * waits to be sent.
   */
  #resendEarlier(entry: OutboxEntry, record: WholeRecord): boolean {
    const earlier = this.#steps.entries
      .of(entry.name)
      .filter(other => other.number < entry.number && entry.hasSeen(other) && !other.isIn(record))
    for (const other of earlier)
      if (other.receipt?.isRetained === true) this.#delivered.missingAtOwners(other, other.receipt)
    return earlier.some(({ stage }) => stage === 'waiting')
  }

  /**
   * Applies the write's own change to the owners' value. Returns the rebased value, or one of
   * these:
   *
   * - `'arrived'`: the owners' value has the whole change already.
   * - `'waits'`: the owners lack only a part of the change that cannot be applied yet. That part
   *   removes other people's edits which the owners have lost, so it must wait until those are
   *   back.
   * - `'rejected'`: no rebase can help.
   */
  #rebase(entry: OutboxEntry, record: WholeRecord): Rebased | 'arrived' | 'waits' | 'rejected' {
    const { change, value, request } = entry
    const theirs = storeIn(record)
    if (change === undefined || value === undefined) return 'rejected'
    const written = storeOfWrite(value, request)
    if (!isSameItem(entry, written, record) || isReplaced(change, written, theirs))
      return 'rejected'
    const rebase = { device: deviceOf(this.#dependencies.protocol.peerId), written, change }
    const theirExpiryMs = recordExpiryMs(record) ?? 0
    const expiresAtMs = change.setsExpiry ? entry.expiresAtMs : theirExpiryMs
    // The *effect* of a value is what the owners would have after merging it. A rebase is worth
    // sending only if its effect differs from that of the rejected write.
    const effectOf = (store: DotStore, expiryMs: number): string =>
      `${expiryMs} ${textOfStore(mergeWithOriginals([theirs ?? store, store]))}`
    // `removals` is the part of the change that removes edits which the owners have lost. It cannot
    // be applied until those edits are back (`#splitOffRemovals`).
    const removals = buildsOnLost(entry, record) ? unseenRemovals(change, theirs) : new Map()
    const wasStored = entry.formerDot !== undefined
    const mustKeepOwnDots = wasStored || this.#containsUnsent(entry, rebase, theirs)
    // Inside a store, each element has a dot. A `put` replaces that dot by a new one, even if it
    // has only restated the element. The first try of this loop keeps the new dots. The second try
    // leaves them out, and is skipped in two cases:
    // - The owners once had this write, so Ada's device may have received it. Her value then has
    //   only an element's new dot, and the rebased value would have only the old one. A merge takes
    //   each missing dot for a removal, so the element would be gone.
    // - The write contains an edit that the user may still retry (`#containsUnsent`).
    for (const keepsRestated of mustKeepOwnDots ? [true] : [true, false]) {
      const store = rebasedStore({ ...rebase, keepsRestated }, theirs)
      if (store === undefined) break
      const effect = effectOf(store, expiresAtMs)
      const changesNothing = theirs !== undefined && effect === effectOf(theirs, theirExpiryMs)
      if (changesNothing) {
        if (removals.size > 0) return 'waits'
        if (wasStored) return 'arrived'
      }
      const bytes = encodeStore(store)
      if (effect !== effectOf(written, entry.expiresAtMs) && bytes.length <= valueBytesMax)
        return { value: bytes, expiresAtMs, removals }
    }
    return 'rejected'
  }

  /**
   * True if the value contains an earlier edit of this device that the user can still retry. The
   * rebase must then keep that edit.
   *
   * A store lists all dots that it has seen, and a merge takes a dot that is seen but absent for a
   * removal. Say that Ben ticks a box and then edits the entry again. Both writes are refused, and
   * he retries the second one first. Its rebased value has seen the tick's dot. If it lacked the
   * tick itself, it would remove the tick, and the tick's own retry would succeed without any
   * effect.
   */
  #containsUnsent(
    { name, number }: OutboxEntry,
    { device, written }: Pick<Rebase, 'device' | 'written'>,
    theirs: DotStore | undefined
  ): boolean {
    const isOwnAndNew = ([actor, counter]: readonly [string, number]): boolean =>
      isActorOf(device, actor) &&
      counter > (theirs?.seen.get(actor) ?? 0) &&
      counter <= (written.seen.get(actor) ?? 0)
    return this.#steps.entries
      .of(name)
      .filter(other => other.number < number && other.receipt === undefined)
      .some(({ value }) => value !== undefined && [...decodeStore(value).seen].some(isOwnAndNew))
  }

  /** Resolves when the new form is on the disk, so that all later attempts have the same bytes. */
  async #rewrite(entry: OutboxEntry, record: WholeRecord, rebased: Rebased): Promise<void> {
    const { entries, rows } = this.#steps
    const { formerDot } = entry
    // If the original write may be stored elsewhere, the rebased one gets a new request id. A later
    // write that lists an id as superseded claims to contain all of that write. So one id must not
    // stand for both the whole value and the smaller, rebased one.
    const request = entry.mayBeStoredElsewhere
      ? requestOf(entry.request, rebased.value)
      : entry.request
    this.#splitOffRemovals(entry, rebased.removals)
    entry.wasBuiltOnLost = buildsOnLost(entry, record)
    entries.rewrite(entry, { ...rebased, request, seen: seenByRebasedWrite(record, entry) })
    if (formerDot !== undefined) entry.nameFormerDot(formerDot)
    this.#dependencies.metrics.count('outbox.rebased')
    rows.updateTogether([entry, ...entries.builtOn(entry)])
    this.#steps.show(entry)
    await rows.save(entry)
  }

  /**
   * Moves the removals that must wait into a separate write. Say that Cleo ticks a point, Ben
   * unticks it, and a restore loses both edits. If Ben is back first, there is no tick to remove,
   * and Cleo's device would then bring the tick back for good. So his removal waits for her tick,
   * and the rest of his change goes now.
   */
  #splitOffRemovals(entry: OutboxEntry, removals: OwnChange['leaves']): void {
    const { change, formerDot, value, request } = entry
    if (change === undefined || value === undefined || removals.size === 0) return
    const rest = this.#steps.maker.withFreshRequestId(entry)
    // So that a retried increment counts once, a value records which request has added how much to
    // each counter. The latest of those records may lack its request id, which readers then take
    // from the write that carries the value. `rest` has a new id, so `storeOfWrite` fills in the
    // original id here.
    rest.value = encodeStore(storeOfWrite(value, request))
    rest.change = { ...change, leaves: removals }
    rest.rank = this.#steps.entries.at.waiting.order.rankFor([entry])
    rest.mayBeStoredElsewhere = true
    if (formerDot !== undefined) rest.nameFormerDot(formerDot)
    // The entry's own change keeps those paths, but no longer removes any dot there.
    const withoutTheirDots = [...removals.keys()].map(path => [path, []] as const)
    entry.change = { ...change, leaves: new Map([...change.leaves, ...withoutTheirDots]) }
    // `true` is `isAccepted`: no call waits for this write, so a failure cannot reject one.
    const state = new Waiting(true)
    state.rebases = entry.state.stage === 'waiting' ? entry.state.rebases + 1 : 0
    this.#steps.entries.move(rest, state)
  }
}

/** True if the write was made on top of writes that the owners have lost since. */
export function buildsOnLost(entry: OutboxEntry, { context }: WholeRecord): boolean {
  return entry.wasBuiltOnLost || !descends(context, entry.seen.context)
}

/**
 * True if the write is worth sending again as it is. The lost edits that it builds on may have come
 * back between its rejection and this read, if the record has changed since the `lastRead`.
 */
function mayPassUnchanged(
  entry: OutboxEntry,
  record: WholeRecord,
  lastRead: WholeRecord['context']
): boolean {
  return buildsOnLost(entry, record) && !equalContexts(record.context, lastRead)
}

/**
 * False if the owners lack the item that the write has edited. That is so in three cases:
 *
 * - They have no record under that id, and the write does not create the item.
 * - They have a tombstone there.
 * - They have an earlier item with the same id. Say that Ada has deleted a job, created a new one
 *   under the same id and edited it, and a restore has lost her delete. A rebase would put her edit
 *   onto the deleted job, and bring that job back.
 */
function isSameItem(
  { change, seen }: OutboxEntry,
  written: DotStore,
  record: WholeRecord
): boolean {
  if (record.siblings.length === 0) return change?.isCreation === true
  const isEarlierItem = ({ dot, value }: Sibling<Uint8Array>): boolean =>
    value !== undefined &&
    covers(seen.context, dot) &&
    wasDeletedBetween(decodeStore(value), written)
  return !isDeleted(record) && !record.siblings.some(isEarlierItem)
}

/**
 * True if the item was deleted, and its id now has another item. Say that Cara's bill at table 4
 * was deleted, and Dan's bill has taken that id. A write with her drinks must not go onto his bill.
 * An item that was put back unchanged is still the same.
 */
function isReplaced(change: OwnChange, written: DotStore, theirs: DotStore | undefined): boolean {
  return (
    theirs !== undefined &&
    wasDeletedBetween(theirs, written) &&
    !readsAsBaseOf(change, written, theirs)
  )
}

function storeOfWrite(value: Uint8Array, request: RequestId): DotStore {
  return writtenBy(withoutValue(request), decodeStore(value))
}

function storeIn(record: WholeRecord): DotStore | undefined {
  const stores = maximalSiblings(record).flatMap(({ value, request }) =>
    value === undefined ? [] : storeOfWrite(value, request)
  )
  return stores.length === 0 ? undefined : mergeWithOriginals(stores)
}

/**
 * Returns the context of the rebased write. It supersedes the same siblings as the original write
 * would, so whoever has seen the original may supersede it in turn. But it must not cover a lost
 * write of another device. That device would think that its write has arrived, and not send it
 * again.
 */
function seenByRebasedWrite(record: WholeRecord, { seen, seenToSend }: OutboxEntry): Seen {
  // A write supersedes a sibling by covering its dot, or by naming its request id. `named` adds the
  // siblings that were sent again after a restore, and which this write has seen under their former
  // dots.
  const named = [...seenToSend.writes, ...resentSiblingsIn(record, seenToSend.context)]
  const siblings = supersededBy(record.siblings, seenToSend.context, named)
  const unseen = record.siblings.filter(each => !siblings.includes(each)).map(({ dot }) => dot)
  const { context, writes } = seenOf({ context: withoutDots(record.context, unseen), siblings })
  // A *beginning* is no write, but a marker in this list that says when the item was created. It
  // goes first, so that cutting the list to its limit keeps it.
  const names = beginningFirst([...seenToSend.writes.filter(isBeginning), ...writes])
  const markers = seen.writes.filter(isExpiryMarker)
  return withoutProvisional({ context, writes: withExpiryMarkers(names, markers) })
}
