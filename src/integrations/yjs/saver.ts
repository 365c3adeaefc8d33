/**
 * Appends each Yjs update to the document's log at once, with a put that waits for the device's
 * disk and not for the network. From there on the outbox has it.
 *
 * The log is a list, and an *item* is one key in it. An edit is merged into the latest item, until
 * that item is full. So typing costs one key for a few words. Offline an item may grow much larger,
 * because the outbox coalesces the unsent writes of one key into one.
 */
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Context } from '../../store/api/keys.ts'
import type { PutResult } from '../../store/api/requests.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { hasCode } from './failures.ts'
import { retryMs, type DocDependencies } from './dependencies.ts'
import { joined, merged } from './updates.ts'

/**
 * When an item is full. It is kept small while online, because each edit sends the whole item
 * again, to the servers and to every reader.
 */
const itemBytesMax = { online: 512, offline: 4096 } as const
/**
 * An item can be written again only after its last put has ended, because the next put needs a
 * context that covers that write. An edit waits this long for the put to end, and then gets a new
 * item.
 */
const contextWaitMs = 25
const backoff = { firstMs: retryMs, longestMs: 16_000 }

/** A put of a log item, or of the document's key. A retry or a rewrite reuses the object. */
export interface Put {
  readonly key: Uint8Array
  value: Uint8Array
  context?: Context | undefined
  readonly expiresAt?: number
  /** The request id of an attempt that may have been stored, so that a retry counts once. */
  requestId?: string | undefined
  /** The request id of the last put that has succeeded. */
  storedAs?: string
}

/** An item that still takes edits, and how many more saves it takes while online. */
interface OpenItem {
  readonly put: Put
  savesLeft: number
}

export interface SaverEvents {
  isOffline(): boolean
  /**
   * Returns the item's context from the watch of the log, if the watch shows the write `requestId`
   * as the item's only value.
   */
  contextOf(key: Uint8Array, requestId: string): Context | undefined
  /** A put has ended. `error` is `undefined` if it has succeeded. */
  ended(error: unknown): void
}

export class Saver {
  readonly #dependencies: DocDependencies
  readonly #events: SaverEvents
  readonly #inFlight = new Map<Put, Promise<unknown>>()
  /** Puts that the peer has not taken, as on a full disk. Their edits are only in the `Doc`. */
  readonly #failed = new Set<Put>()
  #latestItem: OpenItem | undefined
  /** The edits that wait for the context of the latest item. */
  #waitingEdits: Uint8Array[] = []
  #cancelWait: (() => void) | undefined
  #retries = 0
  #cancelRetry: (() => void) | undefined

  constructor(dependencies: DocDependencies, events: SaverEvents) {
    this.#dependencies = dependencies
    this.#events = events
    dependencies.signal.addEventListener('abort', () => this.#cancelRetry?.())
  }

  /** True while some edits are on no disk. */
  get hasUnsaved(): boolean {
    return this.#inFlight.size + this.#failed.size > 0
  }

  add(update: Uint8Array): void {
    this.#waitingEdits.push(update)
    if (this.#latestItem === undefined || !this.#inFlight.has(this.#latestItem.put)) this.flush()
    else
      this.#cancelWait ??= this.#dependencies.environment.schedule(contextWaitMs, () =>
        this.flush()
      )
  }

  /** Writes the edits that wait: into the latest item if they fit, and otherwise into new items. */
  flush(): void {
    this.#cancelWait?.()
    this.#cancelWait = undefined
    if (this.#waitingEdits.length === 0) return
    const update = merged(this.#waitingEdits)
    this.#waitingEdits = []
    const latest = this.#latestItem
    if (latest !== undefined && this.#fits(latest, update)) this.#mergeInto(latest, update)
    else this.#putNewItems(update)
  }

  #mergeInto(item: OpenItem, update: Uint8Array): void {
    const { put } = item
    const { key, value, context, storedAs = '' } = put
    put.value = joined(merged([value, update]))
    // An item is written again with a context that covers its last write. The context from the
    // log's watch is preferred, because it is smaller. The one that the last put has returned names
    // up to eight writes, at 40 bytes each.
    put.context = this.#events.contextOf(key, storedAs) ?? context
    put.requestId = undefined
    item.savesLeft -= 1
    void this.put(put)
  }

  /** A large update is split into several items, and none of those takes further edits. */
  #putNewItems(update: Uint8Array): void {
    const { items, log, environment } = this.#dependencies
    const parts = items.itemsOf(update, 0)
    for (const { name, value } of parts) {
      const put = { key: keyBytes([log, name]), value }
      this.#latestItem =
        parts.length === 1 ? { put, savesLeft: environment.savesPerItem - 1 } : undefined
      void this.put(put)
    }
  }

  /** Resolves without a result if the put has failed. It is then reported, and tried again. */
  put(put: Put): Promise<PutResult | undefined> {
    this.#failed.delete(put)
    const { key, context, value, requestId, expiresAt } = put
    const ended = this.#dependencies.peer
      .put(key, context, value, { until: 'saved here', requestId, expiresAt })
      .then(
        result => this.#onStored(put, result),
        (error: unknown) => this.#onFailed(put, error)
      )
    this.#inFlight.set(put, ended)
    return ended
  }

  retry(): void {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    for (const put of [...this.#failed]) void this.put(put)
  }

  /** Resolves when the edits so far are in the outbox, or have failed. */
  async flushed(): Promise<void> {
    this.flush()
    await Promise.all(this.#inFlight.values())
  }

  /** Resolves when the edits so far are on a disk, however many more follow. */
  async saved(): Promise<void> {
    this.retry()
    const isWaiting = this.#waitingEdits.length > 0
    await Promise.all(this.#inFlight.values())
    // The edits that waited are handed over when the put before them ends, and are in flight now.
    if (isWaiting) await Promise.all(this.#inFlight.values())
    const failure = this.#dependencies.failures.of('saving')
    if (failure !== undefined) throw failure
  }

  /** True if the update can be merged into the latest item. */
  #fits({ put, savesLeft }: OpenItem, update: Uint8Array): boolean {
    if (this.#inFlight.has(put)) return false
    const bytes = put.value.length + update.length
    return this.#events.isOffline()
      ? bytes <= itemBytesMax.offline
      : bytes <= itemBytesMax.online && savesLeft > 0
  }

  #onStored(put: Put, result: PutResult): PutResult {
    const { peer, key, failures } = this.#dependencies
    put.context = result.context
    put.storedAs = result.requestId
    // This value has all edits of the item's earlier values. So if the server has refused one of
    // those, that write is discarded from `peer.refused()`, and the user sees at most one refused
    // write for the item.
    const isLogItem = !equalBytes(put.key, key)
    for (const write of peer.refused().snapshot()) {
      const isEarlier = write.error.details['requestId'] !== result.requestId
      const isOfSameItem = isLogItem && write.keys.some(other => equalBytes(other, put.key))
      if (isEarlier && isOfSameItem) write.discard().catch(() => undefined)
    }
    this.#inFlight.delete(put)
    if (this.#failed.size === 0) {
      this.#retries = 0
      failures.clear('saving')
    }
    this.#ended(put, undefined)
    return result
  }

  #onFailed(put: Put, cause: unknown): undefined {
    const { failures, environment, signal } = this.#dependencies
    // The write may have been stored, so its retry keeps the request id.
    if (isStoreError(cause) && cause.outcome !== 'none')
      put.requestId ??= cause.details['requestId'] as string | undefined
    this.#inFlight.delete(put)
    this.#failed.add(put)
    const isFinal = hasCode(cause, 'ERR_CLOSED') || hasCode(cause, 'ERR_READ_ONLY')
    if (this.#cancelRetry === undefined && !signal.aborted && !isFinal) {
      const delayMs = backoffMs(++this.#retries, backoff)
      this.#cancelRetry = environment.schedule(delayMs, () => this.retry())
    }
    this.#ended(put, failures.raise('saving', cause))
    return undefined
  }

  #ended(put: Put, error: unknown): void {
    if (put === this.#latestItem?.put) this.flush()
    this.#events.ended(error)
  }
}
