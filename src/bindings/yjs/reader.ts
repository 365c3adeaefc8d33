/**
 * Applies what is stored of a document to its `Doc`: the records of the log, and the values of the
 * key itself, where 817c4ac saves the whole document. Both are watched, so they come from the disk
 * while the device is offline, and have its unsent edits.
 */
import { applyUpdate, transact } from 'yjs'
import { isStoreError, StoreError } from '../../core/errors.ts'
import type { RangeChange, Source, WatchChange } from '../../store/api/requests.ts'
import { hasCode, listenerThrew } from './failures.ts'
import { inLikelyOrder, recordsOf, updatesOf, type ItemName, type LogRecord } from './log-items.ts'
import { retryMs, type DocParts } from './parts.ts'
import { pause } from './surroundings.ts'
import { mustBeUpdate } from './updates.ts'

/** What a watch has shown of the key or of the log. */
interface Shown {
  readonly from: Source
  readonly isWhole: boolean
  readonly isEmpty: boolean
}

export interface ReaderEvents {
  /** The records have changed. */
  changed(): void
  loaded(): void
  /** The key or the log had something, and has nothing now. */
  emptied(): void
  /** The document cannot be read until something changes, such as the ticket. */
  refused(error: StoreError): void
  /** The peer has stopped, or the sync has. */
  ended(): void
}

export class Reader {
  /** The records of the log that can be read. All of them have been applied. */
  records: readonly LogRecord[] = []
  /** The same for the values of the key. */
  keyValues: readonly Uint8Array[] = []
  isLoaded = false
  readonly #parts: DocParts
  readonly #events: ReaderEvents
  readonly #shown: { key?: Shown; log?: Shown } = {}
  /** For each version in the log: why it cannot be read, or `undefined` if it has been applied. */
  #verdicts = new Map<string, StoreError | undefined>()
  /** For each writer, the highest number among its records that were applied. */
  readonly #reached = new Map<string, number>()
  #isAsking = false

  constructor(parts: DocParts, events: ReaderEvents) {
    const { peer, key, log, signal } = parts
    this.#parts = parts
    this.#events = events
    const ofKey = (): AsyncIterable<WatchChange> => peer.watch(key, { signal })
    const ofLog = (): AsyncIterable<RangeChange> =>
      peer.watchRange(log, { limit: Infinity, signal })
    void Promise.all([
      this.#follow('reading the key', ofKey, change => this.#takeKey(change)),
      this.#follow('reading the log', ofLog, change => this.#takeLog(change))
    ]).then(() => events.ended())
  }

  /** True while the records are those that the owners have. */
  get isCurrent(): boolean {
    return (
      this.#shown.log?.from === 'owners' && this.#parts.failures.of('reading the log') === undefined
    )
  }

  /** True if the `Doc` may have the edits of this record. */
  hasMet({ writer, number }: ItemName): boolean {
    return number <= (this.#reached.get(writer) ?? -1)
  }

  /** A watch that is refused ends. The grant may come back, so it is begun again. */
  async #follow<Change>(
    source: 'reading the key' | 'reading the log',
    watch: () => AsyncIterable<Change>,
    take: (change: Change) => void
  ): Promise<void> {
    const { failures, surroundings, signal } = this.#parts
    while (!signal.aborted) {
      try {
        for await (const change of watch()) {
          if (isOver(signal)) return
          take(change)
          failures.passed(source)
          this.#judgeLoaded()
          this.#events.changed()
        }
        return
      } catch (cause) {
        if (hasCode(cause, 'ERR_CLOSED') || isOver(signal)) return
        const error = failures.began(source, cause)
        if (!error.retryable) this.#events.refused(error)
        await pause(surroundings, retryMs, signal)
      }
    }
  }

  #takeKey({ key, values, from }: WatchChange): void {
    const errors = this.#applying(() => values.map(value => this.#apply(key, [value])))
    this.keyValues = values.filter((_, index) => errors[index] === undefined)
    this.#show('key', { from, isWhole: true, isEmpty: values.length === 0 })
    this.#report('key value', errors)
  }

  #takeLog({ entries, from, isWhole }: RangeChange): void {
    const records = recordsOf(entries)
    const verdicts = new Map(records.map(({ version }) => [version, this.#verdicts.get(version)]))
    const fresh = inLikelyOrder(records.filter(({ version }) => !this.#verdicts.has(version)))
    if (fresh.length > 0)
      this.#applying(() =>
        fresh.map(record => verdicts.set(record.version, this.#applyRecord(record)))
      )
    this.#verdicts = verdicts
    this.records = records.filter(({ version }) => verdicts.get(version) === undefined)
    this.#show('log', { from, isWhole, isEmpty: entries.length === 0 })
    this.#report('log value', [...verdicts.values()])
  }

  #show(which: 'key' | 'log', shown: Shown): void {
    if (shown.isEmpty && this.#shown[which]?.isEmpty === false) this.#events.emptied()
    this.#shown[which] = shown
  }

  /**
   * Observers run when the transaction ends. So an exception that comes out of it is theirs, and
   * says nothing about the values.
   */
  #applying<Result>(apply: () => readonly Result[]): readonly Result[] {
    let results: readonly Result[] = []
    try {
      transact(this.#parts.doc, () => (results = apply()), this, false)
    } catch (cause) {
      this.#parts.failures.tell(listenerThrew('Yjs document', cause))
    }
    return results
  }

  #applyRecord(record: LogRecord): StoreError | undefined {
    const { name, entries } = record
    if (name === undefined)
      return unreadable(
        entries[0]?.key,
        new RangeError('The name of the item is not that of a record.')
      )
    if (!this.hasMet(name)) this.#reached.set(name.writer, name.number)
    return this.#apply(entries[0]?.key, updatesOf(record))
  }

  /** Applies the values that can be read. Returns an error for the others. */
  #apply(key: Uint8Array | undefined, values: readonly Uint8Array[]): StoreError | undefined {
    let error: StoreError | undefined
    for (const value of values) {
      try {
        mustBeUpdate(value)
        applyUpdate(this.#parts.doc, value, this)
      } catch (cause) {
        error = unreadable(key, cause)
      }
    }
    return error
  }

  #report(source: 'key value' | 'log value', errors: readonly (StoreError | undefined)[]): void {
    const error = errors.find(isStoreError)
    if (error === undefined) this.#parts.failures.passed(source)
    else this.#parts.failures.began(source, error)
  }

  #judgeLoaded(): void {
    if (this.isLoaded) return
    const { key, log } = this.#shown
    if (key?.isWhole === true && log?.isWhole === true) this.#setLoaded()
    else if (!this.#isAsking && [key, log].some(shown => shown?.from === 'kept' && !shown.isEmpty))
      void this.#settleForKept()
  }

  /**
   * A device may know only the key, because 817c4ac has read it, or only a part of the log, because
   * the document was made offline. A watch of what it does not know waits in silence. So reads find
   * out whether more can come, and if not, the document is what the device has.
   */
  async #settleForKept(): Promise<void> {
    const { peer, key, log, surroundings, signal } = this.#parts
    const hasAllThereIs = async (
      which: 'key' | 'log',
      read: () => Promise<{ readonly from: Source }>
    ): Promise<boolean> => {
      if (this.#shown[which]?.isWhole === true) return true
      return read().then(
        ({ from }) => from === 'kept' && this.#shown[which] !== undefined,
        (error: unknown) => hasCode(error, 'ERR_NOT_KNOWN_YET')
      )
    }
    this.#isAsking = true
    for (
      let waitMs = 50;
      !this.isLoaded && !signal.aborted && peer.status().state !== 'stopped';
      waitMs = Math.min(2 * waitMs, retryMs)
    ) {
      const answers = await Promise.all([
        hasAllThereIs('key', async () => peer.get(key, { signal })),
        hasAllThereIs('log', async () => peer.range(log, { limit: 1, signal }))
      ])
      if (answers.includes(false)) await pause(surroundings, waitMs, signal)
      else this.#setLoaded()
    }
  }

  #setLoaded(): void {
    this.isLoaded = true
    this.#events.loaded()
  }
}

/** A function, because the compiler takes a signal that it has checked once for unchanged. */
function isOver(signal: AbortSignal): boolean {
  return signal.aborted
}

function unreadable(key: Uint8Array | undefined, cause: unknown): StoreError {
  const message =
    'A value of this document is no Yjs update. ' +
    'It stays stored under details.key, and the rest of the document works.'
  return new StoreError('ERR_VALUE_MALFORMED', message, { cause, details: { key } })
}
