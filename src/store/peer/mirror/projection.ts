/**
 * A *projection* is what one watch or observable sees of a *mirror*, this tab's copy of a watched
 * range (`mirror.ts`): the items within its limit, each decoded into a row. After a change, only
 * the changed items are decoded again, and the array of rows is copied once. If there are many
 * items to decode, the work is split into time slices.
 *
 * An item's *name* is its id as a string, and a *cursor* is a position between names in the range's
 * `order`. The mirror calls `touch` for each changed item, and then `refresh`.
 */
import { fromMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { RangeChange } from '../../api/requests.ts'
import type { RangeState } from '../../sync/watch/patches.ts'
import type { PendingEdits } from './edits.ts'
import type { Mirror, MirrorReader } from './mirror.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { SortedRows } from '../../engine/runtime/sorted-rows.ts'
import type { ViewItem } from './view-item.ts'

/** An item may give a row, a fault that says why it cannot be read, both or neither. */
export interface Decoded<Row, Fault> {
  readonly row?: Row | undefined
  readonly fault?: Fault | undefined
}

export interface RowDecoder<Row, Fault> extends Pick<MirrorReader, 'limit' | 'showsEdits'> {
  /** Must not throw. `before` is the row that the item had so far. */
  decode(item: ViewItem, before: Row | undefined): Decoded<Row, Fault>
}

export interface Projected<Row, Fault> extends Omit<RangeChange, 'entries'> {
  readonly rows: readonly Row[]
  readonly faults: readonly Fault[]
  /** False until the first read. The rows are only this tab's edits then. */
  readonly isKnown: boolean
  /** True if the first read is not even on its way, because the device is offline. */
  readonly isUnavailable: boolean
}

export interface ProjectionEvents {
  /** The snapshot may have changed. */
  changed(): void
  ended(error: unknown): void
}

export class Projection<Row, Fault> implements MirrorReader {
  readonly limit: number
  readonly showsEdits: boolean
  readonly #dependencies: {
    readonly mirror: Mirror
    readonly edits: PendingEdits
    readonly clock: Clock
  }
  readonly #decoder: RowDecoder<Row, Fault>
  readonly #events: ProjectionEvents
  readonly #rows: SortedRows<Row>
  readonly #faults: SortedRows<Fault>
  /** Items that have changed since they were decoded. */
  readonly #dirty = new Set<string>()
  /**
   * The rows of this projection end at `#endCursor`, which follows from its limit. Decoding may
   * take several time slices, and `#decodedCursor` says how far it has got.
   */
  #endCursor: string
  #decodedCursor: string
  /** The mirror's state as of the last finished `refresh`, such as where its items came from. */
  #state: RangeState | undefined
  /** The last snapshot, with the array of rows and the cursor that it was made from. */
  #lastSnapshot:
    | {
        readonly all: readonly Row[]
        readonly next: string
        readonly projected: Projected<Row, Fault>
      }
    | undefined
  #cancelSlice: (() => void) | undefined

  constructor(
    dependencies: { mirror: Mirror; edits: PendingEdits; clock: Clock },
    decoder: RowDecoder<Row, Fault>,
    events: ProjectionEvents
  ) {
    const { order } = dependencies.mirror.subject
    this.limit = decoder.limit
    this.showsEdits = decoder.showsEdits
    this.#dependencies = dependencies
    this.#decoder = decoder
    this.#events = events
    this.#rows = new SortedRows(order)
    this.#faults = new SortedRows(order)
    this.#endCursor = this.#decodedCursor = order.start
  }

  /** The same object until something changes. */
  snapshot(): Projected<Row, Fault> {
    const { order } = this.#dependencies.mirror.subject
    const { from = 'kept', isKnown = false } = this.#state ?? {}
    // If the list is *orphaned*, the owners themselves may lack items, so it does not count as
    // whole.
    const isWhole = this.#state?.isWhole === true && this.#state.isOrphaned !== true
    const { names, all } = this.#rows
    // An edit that adds an entry pushes the last one out of a full window.
    const isCut = names.length > this.limit
    // `next` is the cursor at which a further page would begin. `order.end` means that none
    // follows.
    let next = isKnown ? this.#endCursor : order.end
    if (isCut) next = order.after(names[this.limit - 1] as string)
    const last = this.#lastSnapshot?.projected
    const projected: Projected<Row, Fault> = {
      rows: this.#rowsWithinLimit(all, isCut),
      faults: this.#faults.all,
      next: this.#bytesOfCursor(next),
      from,
      isWhole,
      isKnown,
      isUnavailable: !isKnown && this.#state !== undefined
    }
    if (last !== undefined && hasSameFields(projected, last)) return last
    this.#lastSnapshot = { all, next, projected }
    return projected
  }

  /**
   * Returns the last snapshot's array if the rows are unchanged, since snapshots are compared by
   * identity.
   */
  #rowsWithinLimit(all: readonly Row[], isCut: boolean): readonly Row[] {
    if (all === this.#lastSnapshot?.all) return this.#lastSnapshot.projected.rows
    return isCut ? all.slice(0, this.limit) : all
  }

  /**
   * Returns a cursor as bytes, or `undefined` for the end of the range. An unchanged cursor gives
   * the last snapshot's `Uint8Array`.
   */
  #bytesOfCursor(next: string): Projected<Row, Fault>['next'] {
    if (next === this.#lastSnapshot?.next) return this.#lastSnapshot.projected.next
    return next === this.#dependencies.mirror.subject.order.end ? undefined : fromMapKey(next)
  }

  /** True while the mirror has a shorter range than this reader wants, and is loading the rest. */
  get isGrowing(): boolean {
    const { state, items } = this.#dependencies.mirror
    if (state?.from !== 'owners') return false
    const hasEnough = state.next === undefined || items.names.length >= this.limit
    return !(state.isWhole && hasEnough)
  }

  /** True while the mirror has only the first pages of the list's first download. */
  get isFirstLoad(): boolean {
    return this.#state?.isFirstLoad === true
  }

  /** True between two slices of a large change. */
  get isBusy(): boolean {
    return this.#cancelSlice !== undefined
  }

  touch(name: string): void {
    this.#dirty.add(name)
  }

  /**
   * Decodes the changed items and those that have come within the limit, and then publishes the
   * result. If its time slice ends first, it goes on in a later task.
   */
  refresh(): void {
    const { mirror, clock } = this.#dependencies
    this.#cancelSlice?.()
    this.#cancelSlice = undefined
    this.#moveEndCursor()
    const slice = new TimeSlice(clock)
    if (this.#decodeDirty(slice) && this.#decodeNewItems(slice)) {
      // While the mirror is still loading the rest of this reader's range, the rows are reported as
      // a local copy (`'kept'`) and as not whole. Otherwise an app that sums them would show a
      // wrong total.
      this.#state =
        mirror.state && this.isGrowing
          ? { ...mirror.state, from: 'kept', isWhole: false }
          : mirror.state
      this.#events.changed()
    } else this.#cancelSlice = clock.schedule(0, () => this.refresh())
  }

  showEdit(name: string): void {
    this.#decode(name)
    this.#events.changed()
  }

  caughtUp(): Promise<void> {
    return this.#dependencies.mirror.caughtUp()
  }

  end(error: unknown): void {
    this.#cancelSlice?.()
    this.#events.ended(error)
  }

  close(): void {
    this.#cancelSlice?.()
    this.#dependencies.mirror.remove(this)
  }

  /**
   * Moves the end of this projection to where its limit now ends in the mirror, and drops the rows
   * beyond that. The pending edits are decoded again, because one may have come into the range.
   */
  #moveEndCursor(): void {
    const { mirror, edits } = this.#dependencies
    const endCursor = mirror.endCursor(this.limit)
    if (endCursor === this.#endCursor) return
    this.#endCursor = endCursor
    if (mirror.subject.order.precedes(endCursor, this.#decodedCursor))
      this.#decodedCursor = endCursor
    this.#rows.cutAt(endCursor)
    this.#faults.cutAt(endCursor)
    if (this.showsEdits) for (const name of edits.namesIn(mirror)) this.touch(name)
  }

  /** False if the slice ended first. */
  #decodeDirty(slice: TimeSlice): boolean {
    for (const name of this.#dirty) {
      this.#dirty.delete(name)
      if (slice.isOverAfterRow(this.#decode(name))) return false
    }
    return true
  }

  /** Decodes the items that have come within the limit. False if the slice ended first. */
  #decodeNewItems(slice: TimeSlice): boolean {
    const { items, state, subject } = this.#dependencies.mirror
    if (state === undefined) return true
    const end = items.countBefore(this.#endCursor)
    for (let index = items.countBefore(this.#decodedCursor); index < end; index++) {
      const name = items.names[index] as string
      if (!slice.isOverAfterRow(this.#decode(name))) continue
      this.#decodedCursor = subject.order.after(name)
      return false
    }
    this.#decodedCursor = this.#endCursor
    return true
  }

  /**
   * Decodes one item, or this tab's pending edit of it. Returns the bytes of the mirror's item,
   * which count against the time slice.
   */
  #decode(name: string): number {
    const { mirror, edits } = this.#dependencies
    if (!mirror.subject.order.isBefore(name, this.#endCursor)) return 0
    const mirrored = mirror.state && mirror.items.get(name)
    const item = (this.showsEdits ? edits.onTop(mirror, name) : undefined) ?? mirrored
    const { row, fault } =
      item === undefined ? {} : this.#decoder.decode(item, this.#rows.get(name))
    this.#rows.set(name, row)
    this.#faults.set(name, fault)
    return mirrored?.received.bytes ?? 0
  }
}

function hasSameFields(a: object, b: object): boolean {
  return Object.entries(a).every(([name, value]) => Reflect.get(b, name) === value)
}
