/**
 * Change data capture at the *coordinator*, the server that accepts a write. The peer asks this
 * class for extra writes, the write's *companions*, and commits them together with the write. So a
 * crash leaves all of them or none. `README.md` has the design. There are three kinds:
 * - A *history record*, which is a row of the entry's audit log.
 * - A *change event*, which has the entry's values before and after the write. It goes into a queue
 *   (a transactional outbox), from which a back end's *worker* takes it and calls the collection's
 *   *hook*, the app's trigger.
 * - A record of the write's *depth*, which is the number of hooks in a row that have led to the
 *   write. A limit on the depth stops endless loops. Such a loop can pass through a *derived list*,
 *   which is a materialized view (`../derive/hook-depth.ts`). Say that `totals` is derived from
 *   `orders`, and a hook on `totals` writes to `orders`. The new row of `totals` must inherit the
 *   depth of that write, so the depth is stored. A derived list with a hook, such as `totals`, is
 *   called *traced*, and so is each collection that it is derived from, such as `orders`. Only the
 *   writes of traced collections get this record.
 *
 * During a deploy, servers have different models. If this server's model cannot read a change, the
 * server does not write the history record, and leaves that to a worker, through the queue.
 */
import { isMoveTombstone } from '../../dynamo/core/move-traces.ts'
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { writerOf } from '../../dynamo/core/identifiers.ts'
import { replicaOf } from '../../dynamo/core/actor-names.ts'
import { actionRecordMsMax } from '../../dynamo/core/limits.ts'
import { listNameOf, partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { covers, stampOf } from '../../dynamo/core/versions/causal-context.ts'
import { hybridTime, wallTimeMs } from '../../dynamo/core/versions/hybrid-clock.ts'
import { isAtHand } from '../../dynamo/core/versions/record-values.ts'
import { maximalSiblings, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import { isUnderWatermark, writesOfOthers } from '../../dynamo/core/versions/lost-dots.ts'
import type { CompanionWrite, WriteCapture, AcceptedWrite } from '../../dynamo/core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { wasRestored } from '../runtime/write-check.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { arrivedValues } from '../../store/api/losing-values.ts'
import { textOf } from '../../store/support/text.ts'
import { islandModeOf } from '../../store/extension/hooks.ts'
import type { Author } from '../../store/extension/write-author.ts'
import { mergedEntry } from '../../store/peer/collections/write-effect.ts'
import { depthRecord } from '../derive/hook-depth.ts'
import type { RecordedChange } from '../history/record.ts'
import { HistoryRecorder } from '../history/recorder.ts'
import { isHistory } from '../keys/history-names.ts'
import { tracedName } from '../keys/hooked-names.ts'
import type { CheckedCollection, CheckedModel } from '../model/checked-model.ts'
import type { Counts } from '../quota/counts.ts'
import { holderOf } from '../validation/labels.ts'
import { encodeEvent, furtherKeysOf, type EventHeader, type Siblings } from './change-event.ts'
import { digestOf, isChange, keyOf, strandNamed, sortKeyAt, queuePrefix, timeOf } from './stored.ts'
import { exceedsModel, hasUnknownValue } from './unknown-fields.ts'

/** A change whose values are still bytes. They are decoded only for a history record. */
type CapturedChange = RecordedChange & Siblings & Pick<EventHeader, 'depth' | 'hasHook'>

/** The stored formats write 0 for "forever", both as a retention and as a time of expiry. */
const forever = 0

/** The collection of a list is its name up to the first `:` or `/`. */
const collectionOf = (list: string): string => list.slice(0, list.search(/[:/]|$/))

const latestTimeOf = ({ siblings }: StoredRecord): number =>
  Math.max(0, ...siblings.map(({ wallTime }) => wallTime))

export const keepsHistory = (model: CheckedModel | undefined): boolean =>
  [...(model?.collections.values() ?? [])].some(({ history }) => history)

/**
 * The `#clock` of each peer. A reload of the app's module makes a new `ChangeCapture`, which must
 * go on with the same clock.
 */
const clocks = new WeakMap<object, { time: number }>()

export class ChangeCapture implements WriteCapture {
  /**
   * The collections that have a hook. Traced collections are in this set too, under their
   * `tracedName`. A server that runs no hooks itself learns this set from the back ends. Until then
   * the field is `undefined`, and any collection may have a hook.
   */
  hooked: ReadonlySet<string> | undefined
  readonly recorder: HistoryRecorder
  readonly #peer: Peer
  readonly #model: CheckedModel
  /** A hybrid logical clock, so that an edit sorts behind those of a server whose clock is ahead. */
  readonly #clock: { time: number }

  constructor(
    peer: Peer,
    model: CheckedModel,
    hooked: ReadonlySet<string> | undefined,
    counts?: Counts
  ) {
    this.recorder = new HistoryRecorder(peer, counts)
    this.#peer = peer
    this.#model = model
    this.hooked = hooked
    this.#clock = clocks.get(peer) ?? { time: 0 }
    clocks.set(peer, this.#clock)
  }

  /**
   * True if the writes of this key are captured: for a history, for a hook, or for a derived list
   * that leads to a hook.
   */
  covers(key: Uint8Array): boolean {
    const [list] = partsOf(key) ?? []
    const listName = (list && textOf(list)) ?? ''
    if (isAddressList(listName)) return false
    const name = collectionOf(listName)
    if (this.#isTraced(name)) return true
    const { options, encrypted, history } = this.#model.collections.get(name) ?? {}
    return !!options && !encrypted && (history !== undefined || this.#hasHook(name))
  }

  /**
   * Advances the clock to the time that the key or the record shows, so that later changes sort
   * after that write. It is called for each record that is replicated to this peer, and by the
   * worker for the events that it finds in the queue after a start.
   */
  saw(key: Uint8Array, record?: StoredRecord): void {
    this.#clock.time = Math.max(this.#clock.time, this.#timeIn(key, record) || 0)
  }

  /**
   * Returns a time that another coordinator's clock has reached, as this key or its record shows.
   */
  #timeIn(key: Uint8Array, record: StoredRecord | undefined): number {
    const list = listNameOf(toMapKey(key)) ?? ''
    // The id of a history record, and the id of a change event, contain the change's sort key.
    if (list.startsWith(queuePrefix) || isHistory(list)) {
      const item = toMapKey(partsOf(key)?.[1] ?? key)
      if (isHistory(list)) return timeOf(item.split(':')[1] ?? '')
      return isChange(item) ? timeOf(item) : 0
    }
    // The entry's own record counts too, because a server that stores the entry may not store its
    // history, and then sees no sort keys of it.
    return record !== undefined && this.covers(key) ? latestTimeOf(record) : 0
  }

  /**
   * Returns the text by which a change sorts in its queue and its history, and advances the clock.
   * It is the clock's time, then the entry's Lamport stamp, then a hash that makes it unique.
   *
   * The time alone would not do. After `saw` has raised the clock to that of a server which is
   * ahead, the clock stands still until this server's own time has caught up, so several changes of
   * an entry get the same time. The stamp is a counter in the entry's vector clock, which rises
   * with each write of the entry, whichever owner coordinates it.
   */
  #sortKeyOf({ wallMs, before, after, written }: AcceptedWrite): string {
    const latest = Math.max(this.#clock.time, latestTimeOf(before))
    // A hybrid time is a millisecond and a counter. Only whole milliseconds are used here, so
    // `latest` is rounded up if its counter is not 0.
    const latestMsRoundedUp = wallTimeMs(latest - 1) + 1
    this.#clock.time = hybridTime(Math.max(wallMs, latestMsRoundedUp), [])
    const stamp = stampOf(after.context, written.dot.actor)
    return sortKeyAt(this.#clock.time) + sortKeyAt(stamp) + digestOf(written.dot).slice(0, 12)
  }

  /** The writes that share the commit of `write`: its history records and its change event. */
  companionsOf(write: AcceptedWrite): readonly CompanionWrite[] {
    const { written, wallMs } = write
    const [list, id] = partsOf(write.key)?.map(part => textOf(part)) ?? []
    const { via, user, name, depth, skipsHooks } = authorOf(write)
    if (list === undefined || id === undefined || via === 'erasure') return []
    const collection = this.#model.collections.get(collectionOf(list))
    if (collection === undefined) return []
    const before = maximalSiblings(write.before).filter(isAtHand)
    const after = maximalSiblings(write.after).filter(isAtHand)
    const hasOtherAuthors = this.#bringsLostWrites(write)
    const change = {
      list,
      id,
      via,
      user: hasOtherAuthors ? undefined : user,
      sentBy: hasOtherAuthors ? user : undefined,
      name,
      depth,
      hasHook: skipsHooks !== true && this.#hasHook(collection.name),
      at: Math.floor(wallMs),
      // A device that sends its write again, as after a restore, gives it the same request id.
      changeId: digestOf(list, id, written.request),
      // Names the writing device and this server. The history coalesces only changes of one source.
      source: writerOf(written.request).slice(-8) + replicaOf(written.dot.actor).slice(-8),
      sortKey: this.#sortKeyOf(write),
      before,
      after
    }
    const companions = this.#recordsAndEvent(collection, change, write)
    if (depth === undefined || !this.#isTraced(collection.name)) return companions
    return [...companions, depthRecord([list, id], write, depth)]
  }

  #recordsAndEvent(
    collection: CheckedCollection,
    change: CapturedChange,
    write: AcceptedWrite
  ): readonly CompanionWrite[] {
    const records = this.#historyRecords(collection, change, write)
    // A history record that is left to the queue needs an event even without a hook, because the
    // worker that takes the event writes that record.
    if (records === 'queue')
      return this.#eventWrites(collection, change, write, collection.history?.keepMs)
    if (!change.hasHook) return records
    return [...records, ...this.#eventWrites(collection, change, write, undefined)]
  }

  /**
   * True if a derived list can pass a change of this collection on to a hook, so its depth is
   * recorded.
   */
  #isTraced(collection: string): boolean {
    return this.hooked?.has(tracedName(collection)) === true
  }

  #hasHook(collection: string): boolean {
    return this.hooked?.has(collection) !== false
  }

  /** Returns the change's history records, or `'queue'` if a back end must write them later. */
  #historyRecords(
    collection: CheckedCollection,
    change: CapturedChange,
    write: AcceptedWrite
  ): readonly CompanionWrite[] | 'queue' {
    const { history, options } = collection
    if (history === undefined || options === undefined) return []
    try {
      // During a deploy, another back end may write with a newer model, whose values this model
      // would record wrongly. Such a write is left to the queue. Two kinds of write are safe: this
      // server's own, and a page's, which has passed this model's validation. Only a page's write
      // has `grants`.
      const isOfOtherBackEnd = write.grants === undefined && write.client !== this.#peer.peerId
      const needsOtherModel =
        isOfOtherBackEnd &&
        (exceedsModel(collection, change) || hasUnknownValue(collection, change))
      if (needsOtherModel) return 'queue'
      const values = arrivedValues(
        mergedEntry(options, change.before),
        mergedEntry(options, change.after)
      )
      return this.recorder.record(collection, { ...change, ...values }, write)
    } catch {
      // A function of the app has thrown. The back end that tries again reports that.
      return 'queue'
    }
  }

  /**
   * Returns the writes that store a change event. `keepMs` is the retention of the history record.
   * It is given only if that record is left to the worker that takes the event.
   */
  #eventWrites(
    collection: CheckedCollection,
    change: CapturedChange,
    write: AcceptedWrite,
    keepMs: number | undefined
  ): readonly CompanionWrite[] {
    const { sortKey, before, after, ...metadata } = change
    // If a change has a field that a worker's model lacks, the worker usually waits for a deploy
    // that brings the field. But a page's write has passed this model's validation, and this
    // server's own write was made with this model. An unknown field in those is one that the app
    // has dropped, and no deploy will bring it. `isUndeclared` tells the worker not to wait.
    const needsNoLaterModel = write.client === this.#peer.peerId || write.grants !== undefined
    const head = {
      ...metadata,
      keepMs: keepMs === Infinity ? forever : keepMs,
      isUndeclared: (needsNoLaterModel && exceedsModel(collection, change)) || undefined,
      // Names this server if it has taken the write alone, while cut off from the others.
      island: islandModeOf(this.#peer).state === 'island' ? this.#peer.peerId : undefined
    }
    const parts = encodeEvent(head, { before, after })
    // An item of the queue is named `strand:sortKey`. A *strand* has the events of one entry.
    const item = `${strandNamed('change', collection.name, digestOf(head.list, head.id))}:${sortKey}`
    const keys = [keyOf(item), ...furtherKeysOf(item, parts[0] as Uint8Array)]
    // While the hooks are unknown, an event is made just in case. That event must expire, because
    // an app without any hook has no worker that would delete it.
    const isJustInCase = collection.history === undefined && this.hooked === undefined
    const expiresAtMs = isJustInCase ? head.at + actionRecordMsMax : forever
    // A large event is split into parts, of which only the first is in the queue. The order is
    // reversed so that this first part is sent last. Whoever has it then has the other parts too.
    return keys
      .map((key, at) => ({ key: keyBytes(key), value: parts[at] as Uint8Array, expiresAtMs }))
      .reverse()
  }

  /**
   * True if a page's write also brings back another user's lost edit. Say that Ben's page has read
   * Ada's edit, and a restore of the servers then loses that edit. Ben's next write contains it, so
   * the change is not Ben's alone, and the history must not name him as its author.
   *
   * Such a write shows itself by a context that covers a write which the stored record lacks. A
   * modified page could forge that context, to hide its authorship. So this counts only on a server
   * that has been restored, and the page's user is still recorded, as `sentBy`.
   */
  #bringsLostWrites({ grants, seen, written, before }: AcceptedWrite): boolean {
    if (grants === undefined) return false
    const hasLost = writesOfOthers(seen, written.request).some(
      ({ dot }) => !covers(before.context, dot) && !isUnderWatermark(before, dot)
    )
    return hasLost && wasRestored(this.#peer)
  }
}

/**
 * Says who has made a write. There are three cases:
 * - Only a page's write has `grants`, and they name its user.
 * - A server's write may name its author as JSON, in `author`.
 * - The store itself deletes a value that has expired. That delete has no `author`, and is
 *   recognised by the time of expiry that it carries.
 */
export function authorOf({ grants, author, written }: AcceptedWrite): Author {
  if (grants !== undefined) return { via: 'page', user: holderOf(grants).user }
  const isExpiry =
    written.value === undefined && Boolean(written.expiresAtMs) && !isMoveTombstone(written)
  if (author === undefined) return { via: isExpiry ? 'expiry' : 'server' }
  try {
    return { via: 'server', ...(JSON.parse(textOf(author) ?? '') as Partial<Author>) }
  } catch {
    return { via: 'server' }
  }
}
