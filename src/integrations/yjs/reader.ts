/**
 * Loads a stored document into its Yjs `Doc`, and applies later changes. A document is stored in
 * two places: a *log*, which is a list whose *records* are Yjs updates, and a *key*. If Ada deletes
 * a document and Ben creates one of the same name, the log may hold records of both. So each record
 * belongs to an *edition*, the key lists the editions of the present document, and a record
 * *counts* only if its edition is listed (`editions.ts`). The key's own values are applied too,
 * because release 0.1.0 saved the whole document there.
 *
 * The log and the key are both watched, so they come from the disk while the device is offline, and
 * include its unsent edits.
 *
 * A Yjs *client* is one `Doc` that has made edits, and its *clock* counts them. The reader
 * remembers up to which clocks it has applied edits, so that it can tell when the log has lost
 * some.
 */
import { applyUpdate, getState, transact } from 'yjs'
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Context } from '../../store/api/keys.ts'
import type { RangeChange, Source, WatchChange } from '../../store/api/requests.ts'
import { pause } from '../../store/support/pause.ts'
import { allEditions, counts, editionsOf, type Editions } from './editions.ts'
import { hasCode, listenerThrew } from './failures.ts'
import { clocksOf } from './gaps.ts'
import { inLikelyOrder, recordsOf, updatesOf, type ItemName, type LogRecord } from './log-items.ts'
import { retryMs, type DocDependencies } from './dependencies.ts'
import { spansOf, type Span } from './updates.ts'

/** What a watch has shown of the key or of the log. */
interface Shown {
  /** `'kept'` means that the data come from this device's cache, and not from the owners. */
  readonly from: Source
  readonly isWhole: boolean
  readonly isEmpty: boolean
}

/** What has come of applying a value or a record. */
interface ApplyResult {
  /** The edits that were applied, as ranges of each Yjs client's clock. */
  readonly spans: readonly Span[]
  /** Why the value or the record cannot be read. */
  readonly error: StoreError | undefined
}

export interface ReaderEvents {
  /** The key, the records or `isLoaded` have changed. */
  changed(): void
  /** The document cannot be read until something changes, such as the ticket. */
  refused(error: StoreError): void
  /** The peer has stopped, or the sync has. */
  ended(): void
}

export class Reader {
  /** The key as its watch has last shown it. */
  key: WatchChange | undefined
  editions: Editions = allEditions
  /** All records of the log, also those of a deleted document. */
  stored: readonly LogRecord[] = []
  /** The records that count and can be read. All of them have been applied. */
  records: readonly LogRecord[] = []
  /** The values of the key that can be read. They have been applied too. */
  keyValues: readonly Uint8Array[] = []
  isLoaded = false
  readonly #dependencies: DocDependencies
  readonly #events: ReaderEvents
  readonly #shown: { key?: Shown; log?: Shown } = {}
  #keyResults: readonly ApplyResult[] = []
  /**
   * The result of each record that counts, by the record's `version`. That is a text which changes
   * when a record of one item is written again.
   */
  #recordResults = new Map<string, ApplyResult>()
  /**
   * Each record is named after its *writer*, a random id, and has a number that counts that
   * writer's records (`log-items.ts`). This has each writer's highest number that was applied.
   */
  readonly #highestAppliedByWriter = new Map<string, number>()
  /**
   * For each Yjs client, the highest clock that was applied since the whole `Doc` was last saved
   * (`savedWhole`).
   */
  readonly #appliedClocks = new Map<number, number>()
  /** True once `#fallBackToCache` has begun, which it does only once. */
  #hasBegunFallback = false

  constructor(dependencies: DocDependencies, events: ReaderEvents) {
    const { peer, key, log, signal } = dependencies
    this.#dependencies = dependencies
    this.#events = events
    const ofKey = (): AsyncIterable<WatchChange> => peer.watch(key, { signal })
    const ofLog = (): AsyncIterable<RangeChange> =>
      peer.watchRange(log, { limit: Infinity, signal })
    void Promise.all([
      this.#keepWatching('reading the key', ofKey, change => this.#onKeyChange(change)),
      this.#keepWatching('reading the log', ofLog, change => this.#onLogChange(change))
    ]).then(() => events.ended())
  }

  /** True while the key and the records are those that the owners have. */
  get isCurrent(): boolean {
    const { key, log } = this.#shown
    const { failures } = this.#dependencies
    const failure = failures.of('reading the key') ?? failures.of('reading the log')
    return key?.from === 'owners' && log?.from === 'owners' && failure === undefined
  }

  /** The records of a deleted document. */
  get uncounted(): readonly LogRecord[] {
    return this.stored.filter(record => !counts(this.editions, record))
  }

  /**
   * True if the `Doc` has edits that were stored once, and are no longer: for some Yjs client, the
   * stored updates now end before the clock that was applied.
   */
  get hasLostEdits(): boolean {
    const results = [...this.#keyResults, ...this.#recordResults.values()]
    const clocks = clocksOf(results.flatMap(({ spans }) => spans))
    const { store } = this.#dependencies.doc
    return [...this.#appliedClocks].some(
      ([client, clock]) => (clocks.get(client) ?? 0) < Math.min(clock, getState(store, client))
    )
  }

  /** Called when the whole `Doc` is being saved, so that no edit is lost any more. */
  savedWhole(): void {
    this.#appliedClocks.clear()
  }

  /** True if the `Doc` may have the edits of this record. */
  hasApplied({ writer, number }: ItemName): boolean {
    return number <= (this.#highestAppliedByWriter.get(writer) ?? -1)
  }

  /** The context of an item of the log, if it is shown with this write and no other. */
  contextOf(key: Uint8Array, requestId: string): Context | undefined {
    const entry = this.stored
      .flatMap(({ entries }) => entries)
      .find(stored => equalBytes(stored.key, key))
    return entry?.siblings.every(sibling => sibling.requestId === requestId) === true
      ? entry.context
      : undefined
  }

  /** Runs a watch, and restarts it after a failure, since a lost permission may come back. */
  async #keepWatching<Change>(
    source: 'reading the key' | 'reading the log',
    watch: () => AsyncIterable<Change>,
    onChange: (change: Change) => void
  ): Promise<void> {
    const { failures, environment, signal } = this.#dependencies
    while (!signal.aborted) {
      try {
        for await (const change of watch()) {
          if (isAborted(signal)) return
          onChange(change)
          failures.clear(source)
          this.#updateLoaded()
          this.#events.changed()
        }
        return
      } catch (cause) {
        if (hasCode(cause, 'ERR_CLOSED') || isAborted(signal)) return
        const error = failures.raise(source, cause)
        if (!error.retryable) this.#events.refused(error)
        await pause(environment, retryMs, signal)
      }
    }
  }

  #onKeyChange(change: WatchChange): void {
    const { key, values, from } = change
    const results = this.#inTransaction(
      () => (this.#keyResults = values.map(value => this.#apply(key, [value])))
    )
    this.key = change
    this.keyValues = values.filter((_, index) => results[index]?.error === undefined)
    // The key counts as empty if its values hold no edits. It then only lists the editions, and the
    // text is in the log.
    const isEmpty = results.every(({ spans, error }) => spans.length === 0 && error === undefined)
    this.#shown.key = { from, isWhole: true, isEmpty }
    this.#reportUnreadable('key value', results)
    this.#applyLog()
  }

  #onLogChange({ entries, from, isWhole }: RangeChange): void {
    this.stored = recordsOf(entries)
    this.#shown.log = { from, isWhole, isEmpty: entries.length === 0 }
    this.#applyLog()
  }

  /** Applies the records that count and have not been applied yet. */
  #applyLog(): void {
    // The log waits until the key has said which records count. A `Doc` cannot take text back, so
    // the text of a deleted document would otherwise stay in it.
    if (this.key === undefined && !this.isLoaded) return
    this.editions = this.key ? editionsOf(this.key.siblings, this.stored) : allEditions
    const records = this.stored.filter(record => counts(this.editions, record))
    const known = this.#recordResults
    const results = new Map<string, ApplyResult>()
    const fresh: LogRecord[] = []
    for (const record of records) {
      const result = known.get(record.version)
      if (result === undefined) fresh.push(record)
      else results.set(record.version, result)
    }
    // `#recordResults` is set before the records are applied, because an observer may edit the
    // `Doc` when the transaction ends, and the save of that edit asks what is stored.
    this.#recordResults = results
    if (fresh.length > 0)
      this.#inTransaction(() =>
        inLikelyOrder(fresh).map(record => results.set(record.version, this.#applyRecord(record)))
      )
    this.records = records.filter(({ version }) => results.get(version)?.error === undefined)
    this.#reportUnreadable('log value', [...results.values()])
  }

  /**
   * Runs `apply` in one transaction of the `Doc`. The app's observers run when the transaction
   * ends, so an exception that comes out of it is theirs, and says nothing about the values.
   */
  #inTransaction<Result>(apply: () => readonly Result[]): readonly Result[] {
    let results: readonly Result[] = []
    try {
      // The transaction has this reader as its origin, and `false` marks it as not local.
      transact(this.#dependencies.doc, () => (results = apply()), this, false)
    } catch (cause) {
      this.#dependencies.failures.report(listenerThrew('Yjs document', cause))
    }
    return results
  }

  #applyRecord(record: LogRecord): ApplyResult {
    const { name, entries } = record
    if (name === undefined) {
      const cause = new RangeError('The name of the item is not that of a record.')
      return { spans: [], error: unreadable(entries[0]?.key, cause) }
    }
    if (!this.hasApplied(name)) this.#highestAppliedByWriter.set(name.writer, name.number)
    return this.#apply(entries[0]?.key, updatesOf(record))
  }

  /** Applies the values that can be read. */
  #apply(key: Uint8Array | undefined, values: readonly Uint8Array[]): ApplyResult {
    const applied: (readonly Span[])[] = []
    let error: StoreError | undefined
    for (const value of values) {
      try {
        const spans = spansOf(value)
        applyUpdate(this.#dependencies.doc, value, this)
        applied.push(spans)
      } catch (cause) {
        error = unreadable(key, cause)
      }
    }
    const spans = applied.flat()
    for (const { client, to } of spans)
      this.#appliedClocks.set(client, Math.max(to, this.#appliedClocks.get(client) ?? 0))
    return { spans, error }
  }

  #reportUnreadable(source: 'key value' | 'log value', results: readonly ApplyResult[]): void {
    const error = results.find(result => result.error !== undefined)?.error
    if (error === undefined) this.#dependencies.failures.clear(source)
    else this.#dependencies.failures.raise(source, error)
  }

  #updateLoaded(): void {
    if (this.isLoaded) return
    const { key, log } = this.#shown
    // An answer from the owners counts even without `isWhole`. Owners that have never received the
    // log cannot say that it is whole, but waiting would bring nothing more from them.
    const hasWholeLog = log?.isWhole === true || log?.from === 'owners'
    const hasCachedPart = [key, log].some(shown => shown?.from === 'kept' && !shown.isEmpty)
    if (key?.isWhole === true && hasWholeLog) this.isLoaded = true
    else if (!this.#hasBegunFallback && hasCachedPart) void this.#fallBackToCache()
  }

  /**
   * Loads a document of which the device has cached only a part. It may have only the key, because
   * it was cached by release 0.1.0, which had no log, or only some of the log, because the document
   * was made offline. A watch of the missing part stays silent while the device is offline, so the
   * document would never load. This polls with plain reads instead. When those say that nothing
   * more can come, the cached part counts as the loaded document.
   */
  async #fallBackToCache(): Promise<void> {
    const { peer, key, log, environment, signal } = this.#dependencies
    // Resolves to true if waiting would bring no more of the key, or of the log.
    const hasAllThereIs = async (
      which: 'key' | 'log',
      read: () => Promise<{ readonly from: Source }>
    ): Promise<boolean> => {
      if (this.#shown[which]?.isWhole === true) return true
      // Nothing more can come if the read is answered from the cache, which the watch has shown
      // already, or if the device is offline and has cached nothing.
      return read().then(
        ({ from }) => from === 'kept' && this.#shown[which] !== undefined,
        (error: unknown) => hasCode(error, 'ERR_NOT_KNOWN_YET')
      )
    }
    this.#hasBegunFallback = true
    const isLoading = (): boolean =>
      !this.isLoaded && !signal.aborted && peer.status().state !== 'stopped'
    for (let attempt = 1; isLoading(); attempt++) {
      const answers = await Promise.all([
        hasAllThereIs('key', async () => peer.get(key, { signal })),
        hasAllThereIs('log', async () => peer.range(log, { limit: 1, signal }))
      ])
      const waitMs = backoffMs(attempt, { firstMs: 50, longestMs: retryMs })
      if (answers.includes(false)) await pause(environment, waitMs, signal)
      else this.#setLoaded()
    }
  }

  #setLoaded(): void {
    this.isLoaded = true
    this.#applyLog()
    this.#events.changed()
  }
}

/**
 * This is a function, because the compiler assumes that a signal does not change after it has been
 * checked once.
 */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted
}

function unreadable(key: Uint8Array | undefined, cause: unknown): StoreError {
  const message =
    'A value of this document is no Yjs update. ' +
    'It stays stored under details.key, and the rest of the document works.'
  return new StoreError('ERR_VALUE_MALFORMED', message, { cause, details: { key } })
}
