/**
 * The one watch of a list at a running peer, for all its ranges in all tabs. It holds what their
 * windows need: first from the disk, and then from the owners, whose changes come by the feed
 * (`list-follower.ts`).
 */
import { toMapKey } from '../../core/bytes.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import type { CheckedRange } from '../input/options.ts'
import type { Holder } from '../local/local-view.ts'
import { isIn, spanOf } from '../local/spans.ts'
import { inSlices } from '../runtime/time-slice.ts'
import { Doubts } from './doubts.ts'
import { HeldList, type Lack } from './held-list.ts'
import { ListFollower, smallListMax } from './list-follower.ts'
import { RangeWindow } from './range-window.ts'
import type { WatchedPeer } from './watched-peer.ts'

export class ListWatch implements Holder {
  readonly held: HeldList
  /** Watches of single items that live on this feed, by name. */
  readonly riders = new Map<string, () => void>()
  readonly #peer: WatchedPeer
  readonly #follower: ListFollower
  readonly #windows = new Set<RangeWindow>()
  readonly #signal: AbortSignal
  readonly #failed: (error: unknown) => void
  #loading: Promise<void> | undefined
  #isSupplyDue = false

  /** It runs until the signal aborts. `failed` is called with an error that ends it. */
  constructor(
    peer: WatchedPeer,
    list: Uint8Array,
    signal: AbortSignal,
    failed: (error: unknown) => void
  ) {
    this.#peer = peer
    this.#signal = signal
    this.#failed = failed
    const doubts = new Doubts({
      peer,
      signal,
      failed,
      items: () => this.held.items,
      isCurrent: name => this.#follower.isCurrent(name)
    })
    this.held = new HeldList(list, {
      peer,
      doubted: doubts.note,
      changed: (name, shown) => this.#changed(name, shown)
    })
    this.#follower = new ListFollower({
      peer,
      held: this.held,
      doubts,
      signal,
      failed,
      loaded: () => this.#load(),
      wantsAll: () => this.#wantsAll(),
      lack: () => this.#lack('followed'),
      isHeld: name => this.#isHeld(name),
      // The item's own watch may not ride on this feed yet. It must not lag behind, or an edit
      // would show and take back what it lacks.
      paged: (key, record) => {
        for (const holder of peer.view.holdersOf(key)) if (holder !== this) holder.told(key, record)
      },
      changed: () => {
        this.#review()
        for (const tell of peer.view.onCurrent) tell()
      }
    })
    signal.addEventListener('abort', () => {
      this.held.items.close()
      this.#review()
    })
  }

  /** True while items of the whole list are followed, or will be again once an owner answers. */
  get isWhole(): boolean {
    return this.#follower.isWhole
  }

  open(range: CheckedRange): RangeWindow {
    const window = new RangeWindow(this.#peer, this.#follower, range)
    this.#windows.add(window)
    window.review()
    this.supply()
    return window
  }

  close(window: RangeWindow): void {
    window.close()
    this.#windows.delete(window)
    this.supply()
  }

  /** Looks soon whether the windows have what they need, and no more is held than that. */
  supply(): void {
    if (this.#isSupplyDue) return
    this.#isSupplyDue = true
    void Promise.resolve().then(() => {
      this.#isSupplyDue = false
      if (this.#signal.aborted) return
      this.#trim()
      void this.#load()
      this.#follower.supply()
    })
  }

  /** The peer has gone online or offline. */
  connectionChanged(): void {
    this.#follower.connectionChanged()
    this.#review()
  }

  /** The peer runs on a storage that was lost and opened again. */
  async reopened(): Promise<void> {
    this.#follower.beginAgain()
    await inSlices(this.#peer.run.clock, this.#refreshAll(), this.#signal)
  }

  confirmed(key: Uint8Array): WholeRecord | undefined {
    const name = toMapKey(key)
    const held = this.held.items.all.get(name)
    return held?.said !== undefined || this.#follower.isCurrent(name)
      ? (held?.record ?? emptyRecord)
      : undefined
  }

  isCurrent(key: Uint8Array): boolean {
    return this.#follower.isCurrent(toMapKey(key))
  }

  told(key: Uint8Array, record: WholeRecord): WholeRecord | undefined {
    const name = toMapKey(key)
    return this.#isHeld(name)
      ? this.held.items.told(key, record, this.#follower.isFilledBy(name))
      : undefined
  }

  acknowledged(key: Uint8Array, record: WholeRecord): void {
    if (this.#isHeld(toMapKey(key))) this.held.items.add(key, record)
  }

  changed(key: Uint8Array): void {
    if (this.#isHeld(toMapKey(key))) this.held.items.refresh(key)
  }

  /** Without a feed, the replica is the only source of other writers' changes. */
  stored(key: Uint8Array): void {
    if (this.#follower.isLive || !this.#isHeld(toMapKey(key))) return
    const { view } = this.#peer
    // The item's own watch must not lag behind here either.
    const add = (record: WholeRecord | undefined): void => {
      if (record !== undefined)
        for (const holder of view.holdersOf(key)) holder.acknowledged(key, record)
    }
    view.stored.replica(key).then(add).catch(this.#failed)
  }

  *#refreshAll(): Generator<undefined> {
    for (const key of this.#peer.view.overlay.keys(this.held.list)) this.changed(key)
    for (const { key } of this.held.items.all.values()) {
      this.held.items.refresh(key)
      yield
    }
  }

  /**
   * While a stretch is being read, it is not known yet where it ends, so no change of any item may
   * be missed.
   */
  #isHeld(name: string): boolean {
    const { items, loaded } = this.held
    return (
      this.#loading !== undefined ||
      this.#follower.isDownloading ||
      items.all.has(name) ||
      loaded.some(span => isIn(span, name))
    )
  }

  #changed(name: string, shown: WholeRecord): void {
    for (const window of this.#windows) window.changed(name, shown)
    this.riders.get(name)?.()
    this.supply()
  }

  #review(): void {
    for (const window of this.#windows) window.review()
    for (const tell of this.riders.values()) tell()
  }

  #wantsAll(): boolean {
    const all = spanOf({ list: this.held.list })
    return [...this.#windows].some(
      ({ limit, span }) =>
        limit === Infinity && span.from === all.from && span.before === all.before
    )
  }

  #lack(spans: 'loaded' | 'followed'): Lack | undefined {
    for (const window of this.#windows) {
      const lack = window.lack(this.held[spans])
      if (lack !== undefined) return lack
    }
    return undefined
  }

  /** Resolves when the windows have all that the disk can give them. */
  #load(): Promise<void> {
    if (this.#loading === undefined && this.#lack('loaded') === undefined) return Promise.resolve()
    return (this.#loading ??= this.#loadAll().catch(this.#failed))
  }

  async #loadAll(): Promise<void> {
    for (
      let lack = this.#lack('loaded');
      lack !== undefined && !this.#signal.aborted;
      lack = this.#lack('loaded')
    ) {
      await this.held.load(lack, this.#signal)
      this.#review()
    }
    this.#loading = undefined
  }

  /**
   * Items pass through a window, as in a chat. They are let go in batches, so that each costs
   * little.
   */
  #trim(): void {
    const { visibleCount } = this.held
    if (
      visibleCount <= smallListMax ||
      this.#loading !== undefined ||
      this.#follower.isFilling ||
      this.#wantsAll()
    )
      return
    const needed = [...this.#windows].map(window => window.needed)
    if (
      visibleCount <=
      smallListMax + 2 * needed.reduce((count, span) => count + this.held.countIn(span), 0)
    )
      return
    for (const window of this.#windows) window.letGoBeyondLimit()
    this.held.keepOnly(needed)
    this.#follower.trimmed()
  }
}
