/**
 * A *mirror* is this tab's in-memory copy of watched data: one range of a list, or one key. That
 * data is the mirror's *subject* (`subjects.ts`). `mirrors.ts` keeps the tab's mirrors.
 *
 * The running peer, which may be in another tab, keeps a mirror up to date by a stream of
 * *patches*, which are messages with the items that have changed (`sync/watch/patches.ts`). All
 * *readers* of a subject, which are watches and observables (*live values*), share one mirror and
 * one stream. Say that one component shows the first 20 tasks, and another the first 100. The
 * mirror then holds 100 tasks, and shrinks to 20 when the second component goes.
 */
import { toHex, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { Context } from '../../api/keys.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { pause } from '../../support/pause.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { RangeState } from '../../sync/watch/patches.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { SortedRows } from '../../engine/runtime/sorted-rows.ts'
import type { Subject } from './subjects.ts'
import { isSameVersion, type ReceivedItem, type ViewItem } from './view-item.ts'

export interface MirrorReader {
  readonly limit: number
  /** True for a live value, which shows this tab's edits before the running peer has them. */
  readonly showsEdits: boolean
  /** True while the reader has paused in decoding a large change, to let the page draw. */
  readonly isBusy: boolean
  /**
   * Marks an item as changed. An item's `name` is its id within the list, as a string. More items
   * may follow before `refresh` is called.
   */
  touch(name: string): void
  refresh(): void
  /** This tab's edits of an item have changed, which is to be shown at once. */
  showEdit(name: string): void
  /** The stream has ended: with an error, or because the peer has stopped. */
  end(error: unknown): void
}

export interface MirrorEvents {
  /** The running peer's view has this item for a key. */
  itemReceived(key: string, item: ViewItem): void
  ended(): void
}

/**
 * One version of an item. It stays the same object when the running peer sends it again, as a new
 * leader does. So a change of the leading tab redraws no row.
 */
class MirroredItem implements ViewItem {
  /** The item as it was last received, and the number of the listing that it belongs to. */
  received: ReceivedItem
  listing = 0

  constructor(received: ReceivedItem) {
    this.received = received
  }

  get item(): Uint8Array {
    return this.received.item
  }

  get siblings(): readonly SiblingInfo[] {
    return this.received.siblings
  }

  get context(): Context {
    return this.received.context
  }
}

export class Mirror {
  readonly subject: Subject
  readonly items: SortedRows<MirroredItem>
  readonly readers = new Set<MirrorReader>()
  /** `undefined` until the running peer has sent a first complete change. */
  state: RangeState | undefined
  readonly #engineLink: EngineLink
  readonly #events: MirrorEvents
  readonly #id: string
  readonly #ended = new AbortController()
  /**
   * The calls of `caughtUp` that wait, by their *mark*: a number that this tab sends to the running
   * peer, and that comes back in a patch once the stream has caught up.
   */
  readonly #waiting = new Map<number, () => void>()
  #lastMark = 0
  #limit = 0
  /** The number of the latest *listing*: a run of patches that sends all items anew. */
  #listing = 0
  #isListing = false

  constructor(engineLink: EngineLink, subject: Subject, events: MirrorEvents) {
    this.subject = subject
    this.items = new SortedRows(subject.order)
    this.#engineLink = engineLink
    this.#events = events
    this.#id = toHex(engineLink.random.bytes(8))
  }

  add(reader: MirrorReader): void {
    this.readers.add(reader)
    const isFollowing = this.#limit > 0
    if (isFollowing) return this.#resize(Math.max(this.#limit, reader.limit))
    this.#limit = reader.limit
    const { first } = this.subject
    // `first` holds the rows with which a server has rendered the page. They are shown until the
    // first patch arrives. An earlier mirror may already have merged those rows with this device's
    // copy, and shown the user newer values. `isAlone` is false then, and this mirror begins empty,
    // so that the page does not go back to the older rows.
    if (first?.isAlone === true) {
      for (const item of first.items) this.#put(item)
      this.state = first.state
    }
    this.#follow().then(
      () => this.#end(undefined),
      (error: unknown) => this.#end(error)
    )
  }

  remove(reader: MirrorReader): void {
    if (!this.readers.delete(reader)) return
    const shrink = (): void => {
      if (this.readers.size === 0) this.#end(undefined)
      else if (reader.limit === this.#limit)
        this.#resize([...this.readers].reduce((most, { limit }) => Math.max(most, limit), 1))
    }
    // A reader that `showsEdits` is a live value. When a limit changes, a UI framework unsubscribes
    // from the old live value just before it subscribes to the new one. The mirror waits a
    // microtask for that, or the list would be emptied and loaded again.
    if (reader.showsEdits) void Promise.resolve().then(shrink)
    else shrink()
  }

  /** Returns the position at which a reader with this limit stops seeing the range. */
  endCursor(limit: number): string {
    const { order } = this.subject
    const { names } = this.items
    if (this.state === undefined) return order.end
    if (names.length > limit) return order.after(names[limit - 1] as string)
    return this.state.next === undefined ? order.end : toMapKey(this.state.next)
  }

  /**
   * Resolves when the mirror contains every write whose call was answered before this call. It also
   * resolves if the mirror ends.
   */
  async caughtUp(): Promise<void> {
    if (this.#ended.signal.aborted) return
    const mark = ++this.#lastMark
    await new Promise<void>(resolve => {
      this.#waiting.set(mark, resolve)
      this.#engineLink.call('markWatch', {}, this.#id, mark)
    })
  }

  /** Like {@link caughtUp}, and its readers have decoded those writes too. */
  async readersCaughtUp(): Promise<void> {
    await this.caughtUp()
    while ([...this.readers].some(({ isBusy }) => isBusy)) await pause(this.#engineLink.clock, 0)
  }

  #resize(limit: number): void {
    if (limit === this.#limit) return
    this.#limit = limit
    this.#engineLink.call('resizeWatch', {}, this.#id, limit)
  }

  /**
   * Applies the patches. One change may come as several patches. Only the last has the field
   * `view`, with the range's new state, and only then are the readers refreshed. Between patches,
   * this loop yields to the page whenever a time slice is over.
   */
  async #follow(): Promise<void> {
    const { clock } = this.#engineLink
    const { signal } = this.#ended
    let slice: TimeSlice | undefined
    for await (const patch of this.subject.patches(
      this.#engineLink,
      this.#id,
      this.#limit,
      signal
    )) {
      if (signal.aborted) return
      slice ??= new TimeSlice(clock)
      // A first patch begins a listing, which replaces all items. So does a patch that says that
      // the running peer has nothing of the range. That removes any items that an earlier leader
      // has sent.
      if (patch.isFirst || patch.view?.isKnown === false) this.#beginListing()
      // The first patch counts as a whole time slice, because the peer has just read its items from
      // the storage, perhaps on this thread.
      let isSliceOver = patch.isFirst
      for (const received of patch.changed) {
        this.#put(received)
        isSliceOver = slice.isOverAfterRow(received.bytes) || isSliceOver
      }
      for (const name of patch.removed) {
        this.#set(name, undefined)
        isSliceOver = slice.isOverAfterRow() || isSliceOver
      }
      if (patch.view !== undefined) this.#publish(patch.view)
      // In the leading tab, nothing else lets the page draw between the patches of a long list.
      else if (isSliceOver) await pause(clock, 0)
      if (isSliceOver || patch.view !== undefined) slice = undefined
    }
  }

  /** Begins a run of patches that sends all items anew. `#publish` removes those that it lacks. */
  #beginListing(): void {
    this.#listing++
    this.#isListing = true
  }

  #put(received: ReceivedItem): void {
    const { name } = received
    const known = this.items.get(name)
    const item =
      known !== undefined && isSameVersion(known.received, received)
        ? known
        : new MirroredItem(received)
    item.received = received
    item.listing = this.#listing
    if (item !== known) this.#set(name, item)
    this.#events.itemReceived(this.subject.prefix + name, item)
  }

  #set(name: string, item: MirroredItem | undefined): void {
    this.items.set(name, item)
    this.#touch(name)
  }

  #touch(name: string): void {
    // Before the first complete change, readers need no single names: they will read all items.
    if (this.state !== undefined) for (const reader of this.readers) reader.touch(name)
  }

  #publish(state: RangeState): void {
    if (this.#isListing)
      for (const name of this.items.removeAll(({ listing }) => listing !== this.#listing))
        this.#touch(name)
    this.#isListing = false
    this.state = state
    for (const reader of this.readers) reader.refresh()
    this.#resolveWaitersUpTo(state.mark)
  }

  #resolveWaitersUpTo(reachedMark: number): void {
    for (const [mark, resolve] of this.#waiting) {
      if (mark > reachedMark) return
      this.#waiting.delete(mark)
      resolve()
    }
  }

  #end(error: unknown): void {
    if (this.#ended.signal.aborted) return
    this.#ended.abort()
    this.#events.ended()
    this.#resolveWaitersUpTo(Infinity)
    const readers = [...this.readers]
    this.readers.clear()
    for (const reader of readers) reader.end(error)
  }
}
