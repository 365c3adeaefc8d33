/**
 * The watches of a running peer. A *reader* is one subscription to a key or to a range of a list,
 * in any tab. All readers of one key share one watch, and so do all readers of one list.
 *
 * Each reader gets a stream of *patches*, which are the differences to what it has. A watch only
 * sets the reader's `changeFlag`, and the patch is made when the reader asks, so a slow reader gets
 * many changes in one patch.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix, listNameOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import type { ViewWatch } from '../local/local-view.ts'
import { abortable } from '../../engine/runtime/iterators.ts'
import { KeyWatch } from './key-watch.ts'
import { ListWatch } from './list-watch.ts'
import type { ChangeFlag } from './change-flag.ts'
import type { KeyPatch, RangePatch } from './patches.ts'
import type { WatchedPeer } from './watched-peer.ts'

/** One reader of a watch. `take` returns its next patch, if anything has changed. */
interface PatchReader<Patch> {
  readonly changeFlag: ChangeFlag
  /** The number that the reader's tab has last passed to {@link Watches.mark}. */
  mark: number
  take(): Patch | undefined
}

/** A watch with its readers. It ends with the last of them, or with a permanent error. */
interface SharedWatch<Watch> {
  readonly watch: Watch
  readonly ended: AbortController
  readonly failure: { error?: unknown }
  readonly failed: (error: unknown) => void
  readers: number
}

interface Subscription<Patch> {
  readonly reader: PatchReader<Patch>
  readonly shared: SharedWatch<unknown>
  readonly resize?: (limit: number) => void
  readonly leave: () => void
}

export class Watches {
  readonly #peer: WatchedPeer
  readonly #keys = new Map<string, SharedWatch<KeyWatch>>()
  readonly #lists = new Map<string, SharedWatch<ListWatch>>()
  /** The open streams of patches, by the ids that their callers gave them. */
  readonly #streams = new Map<string, Subscription<unknown>>()

  constructor(peer: WatchedPeer) {
    this.#peer = peer
    this.#attach()
    const reopened = (): void => {
      this.#attach()
      for (const { watch, failed } of this.#all()) watch.reopened().catch(failed)
    }
    peer.run.events.add('storage:reopened', reopened, undefined)
    peer.stopped.addEventListener('abort', () => {
      for (const { ended } of this.#all()) ended.abort()
    })
  }

  key(key: Uint8Array, id: string, signal: AbortSignal | undefined): AsyncIterable<KeyPatch> {
    const peer = this.#peer
    const list = (): ListWatch | undefined => this.#listOf(toMapKey(key))
    return this.#stream(id, signal, () => {
      peer.run.tickets?.mustGrant('read', key)
      if (!this.#keys.has(toMapKey(key)))
        peer.run.tickets?.mustAllowWatch(this.#keys.size + this.#lists.size)
      const shared = this.#share(
        this.#keys,
        toMapKey(key),
        (signal, failed) => new KeyWatch({ peer, key, list, signal, failed })
      )
      const reader = shared.watch.open()
      return { reader, shared, leave: () => shared.watch.close(reader) }
    })
  }

  range(
    range: CheckedRange,
    id: string,
    signal: AbortSignal | undefined
  ): AsyncIterable<RangePatch> {
    return this.#stream(id, signal, () => this.#joinList(range))
  }

  /**
   * Watches a whole list without making patches, until the signal aborts or the peer stops. It is
   * for code in the peer that reads the watch directly (`fetched-list.ts`). `changed` gets the
   * watch at once, and again after changes.
   */
  async holdList(
    list: Uint8Array,
    signal: AbortSignal,
    changed: (watch: ListWatch) => void
  ): Promise<void> {
    const range = { list, from: undefined, to: undefined, limit: Infinity, reverse: false }
    const join = (): Subscription<never> => {
      const { reader, shared, leave } = this.#joinList(range)
      const take = (): undefined => {
        changed(shared.watch)
      }
      return { reader: { changeFlag: reader.changeFlag, mark: 0, take }, shared, leave }
    }
    // `take` never returns a patch, so this `next` resolves only when the stream ends.
    await this.#stream(`list ${toMapKey(list)}`, signal, join).next()
  }

  /** Changes the limit of a watched range. Its stream brings only the difference. */
  resize(id: string, limit: number): void {
    const stream = this.#streams.get(id)
    stream?.resize?.(limit)
    stream?.reader.changeFlag.set()
  }

  /**
   * Makes a stream send a patch that carries the number `mark`, as a barrier. A tab uses this to
   * learn when its copy of the data has caught up with its own writes. Say that Ada's put has
   * resolved, and her tab then sends the mark 7. A write is in the local view before its call
   * resolves. So once the tab has the patch with the mark 7, its copy has her write.
   */
  mark(id: string, mark: number): void {
    const { reader } = this.#streams.get(id) ?? {}
    if (reader === undefined) return
    reader.mark = mark
    reader.changeFlag.set()
  }

  #joinList(
    range: CheckedRange
  ): Subscription<RangePatch> & { readonly shared: SharedWatch<ListWatch> } {
    const peer = this.#peer
    peer.run.tickets?.mustGrant('list', listPrefix(range.list))
    if (!this.#lists.has(toMapKey(range.list)))
      peer.run.tickets?.mustAllowWatch(this.#keys.size + this.#lists.size)
    const shared = this.#share(
      this.#lists,
      toMapKey(range.list),
      (signal, failed) => new ListWatch(peer, range.list, signal, failed)
    )
    const reader = shared.watch.open(range)
    const resize = (limit: number): void => {
      reader.limit = limit
      shared.watch.fillWindows()
    }
    return { reader, shared, resize, leave: () => shared.watch.close(reader) }
  }

  /** Joins the watch of this name, and begins it if there is none. */
  #share<Watch>(
    watches: Map<string, SharedWatch<Watch>>,
    name: string,
    begin: (signal: AbortSignal, failed: (error: unknown) => void) => Watch
  ): SharedWatch<Watch> {
    let shared = watches.get(name)
    if (shared === undefined) {
      const ended = new AbortController()
      const failure = {}
      const failed = (error: unknown): void => {
        if (!ended.signal.aborted) Object.assign(failure, { error })
        ended.abort()
      }
      ended.signal.addEventListener('abort', () => {
        watches.delete(name)
        this.#peer.view.cache.release(name)
      })
      shared = { watch: begin(ended.signal, failed), ended, failure, failed, readers: 0 }
      watches.set(name, shared)
    }
    shared.readers += 1
    return shared
  }

  /**
   * Connects the watches to the peer's current run, which is replaced when its storage is reopened.
   * The cache learns which keys and lists are watched, so that it prefers to keep their copies. The
   * local view learns which watches to tell of a changed key.
   */
  #attach(): void {
    this.#peer.view.cache.need({ watchedKeys: this.#keys, watchedLists: this.#lists })
    this.#peer.view.watchesOf = key => this.#watchesOf(key)
    this.#peer.run.connectivity.onChange(() => {
      for (const { watch } of this.#all()) watch.connectionChanged()
    })
    this.#peer.run.protocol.onFirstSyncChange(() => {
      for (const { watch } of this.#lists.values()) watch.connectionChanged()
      for (const { watch } of this.#keys.values()) watch.firstSyncChanged()
    })
  }

  #all(): readonly SharedWatch<KeyWatch | ListWatch>[] {
    return [...this.#lists.values(), ...this.#keys.values()]
  }

  #watchesOf(key: Uint8Array): readonly ViewWatch[] {
    if (this.#lists.size + this.#keys.size === 0) return noWatches
    const name = toMapKey(key)
    return [this.#listOf(name), this.#keys.get(name)?.watch].filter(watch => watch !== undefined)
  }

  #listOf(name: string): ListWatch | undefined {
    const list = listNameOf(name)
    return list === undefined ? undefined : this.#lists.get(list)?.watch
  }

  /**
   * Makes a reader's stream of patches. The reader joins when it first asks. It leaves at once when
   * its signal aborts or it returns, even while it waits for a patch.
   */
  #stream<Patch>(
    id: string,
    signal: AbortSignal | undefined,
    join: () => Subscription<Patch>
  ): AsyncIterableIterator<Patch> {
    return abortable(signal, ended => this.#patches(id, ended, join))
  }

  async *#patches<Patch>(
    id: string,
    signal: AbortSignal,
    join: () => Subscription<Patch>
  ): AsyncGenerator<Patch, undefined, undefined> {
    if (this.#peer.isStopped || signal.aborted) return undefined
    const subscription = join()
    const { reader, shared } = subscription
    const state = { hasLeft: false }
    const leave = (): void => {
      if (state.hasLeft) return
      state.hasLeft = true
      signal.removeEventListener('abort', leave)
      if (this.#streams.get(id) === subscription) this.#streams.delete(id)
      subscription.leave()
      if (--shared.readers === 0) shared.ended.abort()
      reader.changeFlag.set()
    }
    signal.addEventListener('abort', leave)
    this.#streams.set(id, subscription)
    try {
      while (!state.hasLeft && !shared.ended.signal.aborted) {
        reader.changeFlag.clear()
        // A large batch of writes enters the local view in several steps, and `showing` resolves
        // after the last. No patch is made until then, or the reader would see half of the batch.
        const { showing } = this.#peer.view.overlay
        const patch = showing === undefined ? reader.take() : undefined
        if (patch === undefined) await (showing ?? reader.changeFlag.wait())
        else yield patch
      }
      if ('error' in shared.failure) throw shared.failure.error
      return undefined
    } finally {
      leave()
    }
  }
}

const noWatches: readonly ViewWatch[] = []
