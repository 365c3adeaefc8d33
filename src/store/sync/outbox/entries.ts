/**
 * The in-memory index of the outbox's entries, by key and by stage. Each entry is one write of this
 * device. The index also overlays the entries on a *confirmed* record, which is one that the owners
 * have answered or acknowledged. It needs no running peer, so a page can use it before its peer has
 * started.
 *
 * The *outbox* is the device's queue of its own writes. An entry there is `waiting` to be sent,
 * `held` (acknowledged, but by no durable peer), `delivered` or `refused` (`entry-state.ts`). If
 * one `peer.batch()` has both puts and deletes, its deletes must wait for its puts. Its entries
 * then share a number, `batch`, which is 0 for all other entries.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { assert } from '../../../dynamo/core/errors.ts'
import { InFlightMap } from '../../../dynamo/core/containers/in-flight-map.ts'
import { valueBytes, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { OwnWrites } from '../local/overlay.ts'
import { isIn as isInSpan, spanOf, type Span } from '../local/spans.ts'
import type { OutboxEntry, Write } from './entry.ts'
import { isStoredStage, nextStages, type EntryState } from './entry-state.ts'
import type { Asserting } from './invariants.ts'
import { SendOrder } from './send-order.ts'
import { sharedScopesOf } from './sync-scopes.ts'

const none: readonly OutboxEntry[] = []

interface BatchEntries {
  readonly puts: ReadonlySet<OutboxEntry>
  readonly deletes: ReadonlySet<OutboxEntry>
}

const noBatch: BatchEntries = { puts: new Set(), deletes: new Set() }

/** The entries at one stage, in the order in which they reached it. */
class StageEntries {
  readonly entries = new InFlightMap<number, OutboxEntry>()
  /** Bytes of their keys and values, and of their `readBack` records (see `setReadBack`). */
  bytes = 0

  get size(): number {
    return this.entries.size
  }

  add(entry: OutboxEntry): void {
    this.entries.set(entry.number, entry)
    this.bytes += entry.bytes + recordBytes(entry.receipt?.readBack)
  }

  delete(entry: OutboxEntry): void {
    if (this.entries.delete(entry.number))
      this.bytes -= entry.bytes + recordBytes(entry.receipt?.readBack)
  }
}

/**
 * The entries at a stage other than `delivered`, which are also indexed by batch and by *scope*. A
 * scope is a list or a Yjs document (`sync-scopes.ts`). `peer.sync()` asks whether a list or a Yjs
 * document has an entry that is not delivered. A screen asks at each render, so the answer must not
 * take a walk through a week of offline work.
 */
class UndeliveredEntries extends StageEntries {
  readonly #byScope = new Map<string, InFlightMap<number, OutboxEntry>>()
  readonly #byBatch = new Map<number, Record<keyof BatchEntries, Set<OutboxEntry>>>()

  /** The entries with this `OutboxEntry.batch`. */
  ofBatch(batch: number): BatchEntries {
    return this.#byBatch.get(batch) ?? noBatch
  }

  /** The oldest entry that has this among its `sharedScopesOf`. */
  oldestIn(scope: string): OutboxEntry | undefined {
    return this.#byScope.get(scope)?.oldest
  }

  override add(entry: OutboxEntry): void {
    super.add(entry)
    for (const scope of sharedScopesOf(entry.name)) {
      let entries = this.#byScope.get(scope)
      if (entries === undefined) this.#byScope.set(scope, (entries = new InFlightMap()))
      entries.set(entry.number, entry)
    }
    if (entry.batch === 0) return
    const batch = this.#byBatch.get(entry.batch) ?? { puts: new Set(), deletes: new Set() }
    batch[entry.value === undefined ? 'deletes' : 'puts'].add(entry)
    this.#byBatch.set(entry.batch, batch)
  }

  override delete(entry: OutboxEntry): void {
    super.delete(entry)
    for (const scope of sharedScopesOf(entry.name)) {
      const entries = this.#byScope.get(scope)
      if (entries?.delete(entry.number) === true && entries.size === 0) this.#byScope.delete(scope)
    }
    const batch = this.#byBatch.get(entry.batch)
    if (batch === undefined) return
    batch[entry.value === undefined ? 'deletes' : 'puts'].delete(entry)
    if (batch.puts.size + batch.deletes.size === 0) this.#byBatch.delete(entry.batch)
  }
}

class WaitingEntries extends UndeliveredEntries {
  readonly order = new SendOrder()

  override add(entry: OutboxEntry): void {
    super.add(entry)
    this.order.add(entry)
  }

  override delete(entry: OutboxEntry): void {
    super.delete(entry)
    this.order.delete(entry)
  }
}

export class Entries implements OwnWrites {
  readonly at: {
    readonly waiting: WaitingEntries
    readonly held: UndeliveredEntries
    readonly delivered: StageEntries
    readonly refused: UndeliveredEntries
    /** The refused entries that are being redirected, which `refused` leaves out. */
    readonly redirected: UndeliveredEntries
  } = {
    waiting: new WaitingEntries(),
    held: new UndeliveredEntries(),
    delivered: new StageEntries(),
    refused: new UndeliveredEntries(),
    redirected: new UndeliveredEntries()
  }
  /** Hears that an entry has moved to another stage, or has left. It must change nothing. */
  onMove: ((entry: OutboxEntry) => void) | undefined
  readonly #byKey = new InFlightMap<string, readonly OutboxEntry[]>()
  readonly #isTooOldToShow: (delivered: OutboxEntry) => boolean
  readonly #invariants: Asserting

  /**
   * A delivered write `isTooOldToShow` once somebody may have deleted it, and the owners may have
   * reaped the tombstone. Nothing would hide the write then, and the user would see it come back.
   */
  constructor(
    isTooOldToShow: (delivered: OutboxEntry) => boolean,
    invariants: Asserting = { assert }
  ) {
    this.#isTooOldToShow = isTooOldToShow
    this.#invariants = invariants
  }

  /** The entries of a key in their order. `name` is the key by {@link toMapKey}. */
  of(name: string): readonly OutboxEntry[] {
    return this.#byKey.get(name) ?? none
  }

  ofKey(key: Uint8Array): readonly OutboxEntry[] {
    return this.#byKey.size === 0 ? none : this.of(toMapKey(key))
  }

  /** The later, unsent edits that were made to this entry's value, and so contain its change. */
  builtOn(entry: OutboxEntry): readonly OutboxEntry[] {
    return this.of(entry.name).filter(other => other.isBuiltOn(entry))
  }

  contains(entry: OutboxEntry): boolean {
    return this.#atStageOf(entry)?.entries.get(entry.number) === entry
  }

  /** True for a delete of a batch whose other writes are not all acknowledged. */
  awaitsPuts({ batch, value }: OutboxEntry): boolean {
    if (batch === 0 || value !== undefined) return false
    const { waiting, refused, redirected } = this.at
    return [waiting, refused, redirected].some(each => each.ofBatch(batch).puts.size > 0)
  }

  /** Adds an entry that has its stage already: it was loaded, or was taken out for a while. */
  add(entry: OutboxEntry): void {
    const others = this.#byKey.get(entry.name)
    this.#invariants.assert(isStoredStage(entry.stage), 'an outbox entry has a stage with a row')
    this.#invariants.assert(others?.includes(entry) !== true, 'an entry is in the outbox once')
    this.#byKey.set(entry.name, others === undefined ? [entry] : [...others, entry].sort(byNumber))
    this.#atStageOf(entry)?.add(entry)
  }

  remove(entry: OutboxEntry): void {
    const others = this.of(entry.name).filter(other => other !== entry)
    if (others.length === 0) this.#byKey.delete(entry.name)
    else this.#byKey.set(entry.name, others)
    this.#atStageOf(entry)?.delete(entry)
    this.onMove?.(entry)
  }

  /** Takes an entry to its next stage, and so into the outbox or out of it, as that stage needs. */
  move(entry: OutboxEntry, state: EntryState): void {
    if (!nextStages[entry.stage].includes(state.stage))
      this.#invariants.assert(false, `no ${entry.stage} outbox entry becomes ${state.stage}`)
    const wasIn = this.contains(entry)
    const isIn = isStoredStage(state.stage)
    if (wasIn && isIn) this.#atStageOf(entry)?.delete(entry)
    else if (wasIn) this.remove(entry)
    entry.state = state
    if (wasIn && isIn) this.#atStageOf(entry)?.add(entry)
    else if (isIn) this.add(entry)
    this.onMove?.(entry)
  }

  /**
   * Gives a waiting entry its *rebased* form, in which its user's change is applied to the owners'
   * present value. That gives it a new request id. A later edit that contains the entry must still
   * supersede it, so the new id is added to that edit's `follows`, the requests that it has seen.
   */
  rewrite(
    entry: OutboxEntry,
    { value, seen, request, expiresAtMs }: Omit<Write, 'key' | 'isUpdate'>
  ): void {
    this.#invariants.assert(entry.stage === 'waiting', 'only an unsent write is rebased')
    this.setValue(entry, value)
    for (const later of this.builtOn(entry))
      later.follows = [...new Set([request, ...later.follows])]
    entry.request = request
    entry.follows = []
    entry.seen = seen
    entry.expiresAtMs = expiresAtMs
  }

  /** Changes the value of a waiting entry. */
  setValue(entry: OutboxEntry, value: Uint8Array | undefined): void {
    this.at.waiting.bytes += (value?.length ?? 0) - (entry.value?.length ?? 0)
    entry.value = value
  }

  /**
   * Stores the owners' record that was *read back* for an acknowledged entry. That read follows a
   * caller's retry of a write which the owners had already. The record is then shown in place of
   * the write, because only the owners know what the first attempt has superseded.
   */
  setReadBack(entry: OutboxEntry, record: WholeRecord): void {
    const { receipt } = entry
    const atStage = this.contains(entry) ? this.#atStageOf(entry) : undefined
    if (receipt === undefined || atStage === undefined) return
    atStage.bytes += recordBytes(record) - recordBytes(receipt.readBack)
    receipt.readBack = record
  }

  /** The entries that are not delivered, oldest first. */
  undelivered(): readonly OutboxEntry[] {
    return [this.at.waiting, this.at.held, this.at.refused, this.at.redirected]
      .flatMap(({ entries }) => [...entries.values()])
      .sort(byNumber)
  }

  /** Returns the record that callers see: `confirmed` with the key's own writes applied on top. */
  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    let record = confirmed
    for (const entry of this.ofKey(key)) {
      // The owners may have a write whose acknowledgement has not come, so its entry lacks the dot.
      // The entry therefore takes that dot, its *echo*, from any record that shows the write. Say
      // that a read shows Ada's write, and a later record shows that Ben has deleted it. His delete
      // covers her write by its dot. Without the echo, her device could not see that, and would
      // show her write again.
      entry.recordEcho(confirmed)
      const isOnTop = this.#isShown(entry) && !entry.isIn(confirmed)
      // If a delivered write is on top, its entry is all that the screen has of it. The outbox must
      // know that, because it otherwise hides old delivered writes.
      if (entry.state.stage === 'delivered') entry.state.isShownWithoutCopy = isOnTop
      if (isOnTop) record = entry.onTopOf(record)
    }
    return record
  }

  /** True if the key has an own write that is shown. */
  has(key: Uint8Array): boolean {
    return this.ofKey(key).some(entry => this.#isShown(entry))
  }

  /**
   * The keys of a list that have own writes. That includes writes which are too old to show. A
   * watch may still have such a write on the screen. With its key listed here, the watch looks at
   * the key again, and drops the write.
   */
  keys(list: Uint8Array): Iterable<Uint8Array> {
    return this.namesIn(spanOf({ list })).map(fromMapKey)
  }

  /** The keys of a span that have a write which is not refused, by {@link toMapKey}. */
  namesIn(span: Span): readonly string[] {
    const names = this.#byKey.keys().filter(name => isInSpan(span, name))
    // Each page of a list asks, so thousands of delivered writes must not be visited one by one.
    if (this.at.refused.entries.size + this.at.redirected.entries.size === 0) return names
    return names.filter(name => this.of(name).some(({ stage }) => stage !== 'refused'))
  }

  /**
   * A refused write is never shown, and a delivered write is shown until it is too old. The
   * exception is a write of which the device has no cached copy, because the owners knew the write
   * already and their answer did not say what the key holds. Its entry stands in for that copy, and
   * so is shown at any age, as a cached copy is.
   */
  #isShown(entry: OutboxEntry): boolean {
    if (entry.stage !== 'delivered') return entry.stage !== 'refused'
    return entry.standsInForCachedCopy || !this.#isTooOldToShow(entry)
  }

  #atStageOf({ stage, isRedirected }: OutboxEntry): StageEntries | undefined {
    if (isRedirected) return this.at.redirected
    return isStoredStage(stage) ? this.at[stage] : undefined
  }
}

function recordBytes(record: WholeRecord | undefined): number {
  return record === undefined ? 0 : valueBytes(record)
}

function byNumber(a: OutboxEntry, b: OutboxEntry): number {
  return a.number - b.number
}
