/**
 * Stores the edits of a document. One save is under way at a time, and the edits that are made
 * meanwhile go into the next one together.
 */
import { isStoreError } from '../../core/errors.ts'
import type { Context } from '../../store/api/keys.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { hasCode } from './failures.ts'
import { parsedName, type Item } from './log-items.ts'
import { retryMs, type DocParts } from './parts.ts'
import { merged } from './updates.ts'

/** Saves that are made offline are added to one item until it has this size. */
const growingBytesMax = 4096
const retryMsMax = 16_000

/**
 * A put of an item. After a failure it is made again with the same bytes and id, so that it counts
 * once.
 */
interface Put extends Item {
  readonly context?: Context
  requestId?: string | undefined
}

export interface SaverEvents {
  /** Where the writes to the log are. */
  state(): SyncState
  /** A save has ended, well or not. */
  ended(error: unknown): void
}

export class Saver {
  readonly #parts: DocParts
  readonly #events: SaverEvents
  #queued: Uint8Array[] = []
  /** The puts of the save that is under way, or has failed. */
  readonly #unstored = new Set<Put>()
  /** The item of the last save, if that may be added to. */
  #last: Put | undefined
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined
  #retryMs = retryMs
  #cancelRetry: (() => void) | undefined

  constructor(parts: DocParts, events: SaverEvents) {
    this.#parts = parts
    this.#events = events
    parts.signal.addEventListener('abort', () => this.#cancelRetry?.())
  }

  /** True while some edits are only in memory. */
  get hasUnsaved(): boolean {
    return this.#queued.length + this.#unstored.size > 0
  }

  add(update: Uint8Array): void {
    this.#queued.push(update)
    if (this.#next === undefined) this.save()
  }

  /** Begins a save for which nobody waits. Its failure is told like every other. */
  save(): void {
    this.saved().catch(() => undefined)
  }

  /** Resolves when the edits so far are stored, however many more follow. */
  async saved(): Promise<void> {
    if (this.#running === undefined) return this.hasUnsaved ? this.#begin() : undefined
    if (this.#queued.length === 0) return this.#running
    const afterwards = (): Promise<void> => {
      this.#next = undefined
      return this.saved()
    }
    return (this.#next ??= this.#running.then(afterwards, afterwards))
  }

  #begin(): Promise<void> {
    const { failures, surroundings, signal } = this.#parts
    this.#cancelRetry?.()
    this.#running = this.#store().then(
      () => {
        this.#running = undefined
        this.#retryMs = retryMs
        failures.passed('saving')
        this.#events.ended(undefined)
      },
      (cause: unknown) => {
        this.#running = undefined
        // Also a refusal can pass: the user may sign in again.
        if (!signal.aborted && !hasCode(cause, 'ERR_CLOSED'))
          this.#cancelRetry = surroundings.schedule(this.#retryMs, () => this.save())
        this.#retryMs = Math.min(2 * this.#retryMs, retryMsMax)
        const error = failures.began('saving', cause)
        this.#events.ended(error)
        throw error
      }
    )
    return this.#running
  }

  /** Later edits build on those of a save that has failed, so that one goes first. */
  async #store(): Promise<void> {
    if (this.#unstored.size > 0) await this.#putAll()
    if (this.#queued.length === 0) return
    for (const put of this.#putsOf(merged(this.#queued))) this.#unstored.add(put)
    this.#queued = []
    await this.#putAll()
  }

  /**
   * A save is a new item, because owners remember the writes that a value has replaced. But an
   * outbox folds the unsent writes of one key into one. So a day of typing offline is a few hundred
   * items, and not one for each keystroke.
   */
  #putsOf(update: Uint8Array): readonly Put[] {
    const last = this.#last
    this.#last = undefined
    if (
      last !== undefined &&
      last.value.length + update.length <= growingBytesMax &&
      this.#events.state() === 'waiting for the network'
    )
      return [{ ...last, value: merged([last.value, update]) }]
    return this.#parts.items.itemsOf(update, 0)
  }

  async #putAll(): Promise<void> {
    const puts = [...this.#unstored].map(put => this.#put(put))
    await Promise.allSettled(puts)
    await Promise.all(puts)
  }

  async #put(put: Put): Promise<void> {
    const { peer, log } = this.#parts
    const { name, value, requestId } = put
    try {
      const { context, durable } = await peer.put(
        [log, name],
        put.context,
        value,
        requestId === undefined ? undefined : { requestId }
      )
      this.#unstored.delete(put)
      if (!durable && parsedName(name)?.parts === 1) this.#last = { name, value, context }
    } catch (error) {
      if (isStoreError(error) && error.outcome !== 'none')
        put.requestId ??= error.details['requestId'] as string | undefined
      throw error
    }
  }
}
