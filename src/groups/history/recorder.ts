/**
 * Writes the history of one peer: a signed *record* for each change of an entry (`record.ts`). The
 * wrapper that `groups.history.keep` returns passes each write through this class.
 *
 * A change and its record are two writes. Signing is asynchronous, and a change that waited for its
 * signature would not show at once, and could be overtaken by the user's next change. So the change
 * is made by the collection's ordinary call, which this class only observes. The record follows,
 * and the app's call waits for both. Only the record of a delete is written earlier, because the
 * *bin*, the list of deleted entries, restores the entry from it.
 *
 * Typing is debounced. Ada types "oat " before "milk", which is four writes, and one *burst*. The
 * first keystroke is recorded like any edit, so the earlier text is safe if her page closes. The
 * others are held until she pauses. One record, from "milk" to "oat milk", then replaces the first.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Batch } from '../../store/api/batch.ts'
import type { EntryCheck, EntryWrite } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { textOfStore } from '../../store/crdt/dot-store.ts'
import type { Recording } from '../../store/peer/collections/collection.ts'
import type { GroupSigning, Signer } from '../people/cards/signing.ts'
import { differenceOf, isKeystroke, typeOfChange } from '../../store/support/difference.ts'
import type { Environment } from '../../store/support/environment.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { recordedValues } from '../../store/api/losing-values.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { requestsAtOnce, Semaphore, type Release } from '../../store/support/semaphore.ts'
import {
  ordersOf,
  prefixOf,
  sequenceMax,
  signRecord,
  type Change,
  type SignedRecord
} from './record.ts'
import type { RecordedList } from './recorded-list.ts'

const typingPauseMs = 2000
/** Reading the person's key costs as much as a write, so edits in quick succession share one read. */
const signerReuseMs = 1000
const saltBytes = 16

export interface RecorderDependencies {
  readonly signing: GroupSigning
  readonly environment: Environment
  readonly warn: (message: string, error: unknown) => void
}

/** Keystrokes in one field of one entry, with no pause between them. */
interface Burst {
  readonly list: RecordedList
  readonly first: Change
  /** The id of the first keystroke's record, or `undefined` if that was not stored. */
  readonly firstId: Promise<string | undefined>
  /** The change from before the first keystroke to after the latest. */
  whole: Change
  cancelTimer: () => void
}

const nameOf = (list: RecordedList, entry: string): string => JSON.stringify([list.name, entry])

export class Recorder {
  readonly #dependencies: RecorderDependencies
  readonly #bursts = new Map<string, Burst>()
  /** The changes whose records are not stored yet, each with the `nameOf` its entry. */
  readonly #unrecorded = new Map<Change, string>()
  readonly #storing = new Set<Promise<unknown>>()
  /** A semaphore, because a batch can have more records than the peer takes calls at once. */
  readonly #parts = new Semaphore(requestsAtOnce)
  /** All records of a batch fail alike, so only the first failure in a row is logged. */
  #isFailing = false
  #sequence = 0
  #lastSigner: { readonly reading: Promise<Signer | undefined>; readonly atMs: number } | undefined

  constructor(peer: Peer, dependencies: RecorderDependencies) {
    this.#dependencies = dependencies
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      for (const { cancelTimer } of this.#bursts.values()) cancelTimer()
      this.#bursts.clear()
    })
  }

  /**
   * Runs a write of one entry, and records its change. `write` must pass each value that it
   * computes to `observe`. If that is a delete, `deleteRecorded` then gives a promise that resolves
   * when the record is stored.
   */
  async record<Result>(
    list: RecordedList,
    write: (
      observe: EntryCheck,
      deleteRecorded: () => Promise<unknown> | undefined
    ) => Promise<Result>
  ): Promise<Result> {
    let change: Change | undefined
    let recordOfDelete: Promise<string | undefined> | undefined
    const forget = (): void => void (change && this.#unrecorded.delete(change))
    // The collection may compute one write several times, as when another write came in between.
    // The last computed difference is the one to record. There is one exception: a put shows on
    // this device at once, and may then be computed again on top of its own value. That finds no
    // difference, so the earlier difference stays.
    const observe: EntryCheck = observed => {
      const latest = recordOfDelete === undefined ? this.#changeOf(list, observed) : undefined
      if (latest === undefined) return
      forget()
      change = latest
      // After a delete, its record is the only copy of the entry. So that record is written at
      // once. If the delete fails, the `catch` below deletes the record again.
      if (latest.type === 'deleted') recordOfDelete = this.#store(list, latest)
      else this.#unrecorded.set(latest, nameOf(list, latest.entry))
    }
    try {
      const result = await write(observe, () => recordOfDelete)
      // An update resolves to `undefined` if its function has run again, and has then chosen to
      // write nothing.
      if (change !== undefined && result !== undefined)
        await (recordOfDelete ?? this.#storeOrExtendBurst(list, change))
      return result
    } catch (error) {
      const idToWithdraw = await recordOfDelete
      const mayBeMade = isStoreError(error) && error.outcome === 'indeterminate'
      if (change !== undefined && idToWithdraw !== undefined && !mayBeMade)
        await this.#write(list, change, undefined, idToWithdraw).catch(this.#warn)
      throw error
    } finally {
      forget()
    }
  }

  /**
   * Records one write that is a *part* of a batch or of `clear`. Unlike `record`, this does not run
   * the write. The caller makes the write, passes the entry's old siblings and its new value to the
   * returned `observe`, and reports a failure to the app.
   *
   * `outcome` is the promise of the whole batch, and stands in for the write in a call of `record`.
   * So the record of an edit is stored only after the batch has succeeded, and once the semaphore
   * `#parts` has a free slot.
   */
  recordPart(list: RecordedList, id: string, outcome: Promise<unknown>): Recording {
    let observeWrite: Recording['observe'] | undefined
    let release: Release | undefined
    const recording = this.record(list, async (observe, deleteRecorded) => {
      observeWrite = (siblings, value) => {
        observe({ list: list.name, id, siblings, value, expiresAt: undefined })
        return deleteRecorded()
      }
      try {
        return await outcome
      } finally {
        release = await this.#parts.acquire()
      }
    })
    return {
      observe: (siblings, value) => observeWrite?.(siblings, value),
      stored: recording.catch(() => undefined).finally(() => release?.())
    }
  }

  /** This page's changes of an entry that still wait for their records. */
  unrecorded(list: RecordedList, entry: string): readonly Change[] {
    const name = nameOf(list, entry)
    const held = this.#bursts.get(name)?.whole
    const waiting = [...this.#unrecorded].flatMap(([change, of]) => (of === name ? [change] : []))
    return held === undefined ? waiting : [held, ...waiting]
  }

  /** Ends all bursts, and resolves when the records are stored. It never rejects. */
  async flush(): Promise<void> {
    for (const name of this.#bursts.keys()) this.#endBurst(name)
    await Promise.all(this.#storing)
  }

  /**
   * Compares the stored siblings with the value to be written. Returns the change, or `undefined`
   * if they are equal.
   */
  #changeOf(
    list: RecordedList,
    { id: entry, siblings = [], value }: EntryWrite
  ): Change | undefined {
    const read = list.plain.decode(entry, siblings)
    const values = recordedValues(
      read,
      list.plain.decode(entry, value ? [list.siblingOf(value)] : [])
    )
    if (isSameValue(values.before, values.after)) return undefined
    this.#sequence = (this.#sequence + 1) % sequenceMax
    const type = typeOfChange(values)
    const facts = { entry, type, at: list.nowMs, sequence: this.#sequence, version: list.version }
    const difference = differenceOf(values)
    if (type !== 'deleted') return { ...facts, ...difference }
    const state = stateOf(list, entry, siblings)
    const { expiresAt } = read
    return {
      ...facts,
      fields: difference.fields,
      ...(state !== undefined && { state }),
      ...(expiresAt !== undefined && { expiresAt })
    }
  }

  async #storeOrExtendBurst(list: RecordedList, change: Change): Promise<void> {
    const name = nameOf(list, change.entry)
    const burst = this.#bursts.get(name)
    if (burst !== undefined && continuesBurst(burst.whole, change)) {
      burst.whole = { ...change, before: burst.first.before }
      burst.cancelTimer()
      burst.cancelTimer = this.#endAfterPause(name)
      return
    }
    this.#endBurst(name)
    const firstId = this.#store(list, change)
    if (change.type === 'edited' && isKeystroke(change)) {
      const cancelTimer = this.#endAfterPause(name)
      this.#bursts.set(name, { list, first: change, firstId, whole: change, cancelTimer })
    }
    await firstId
  }

  #endAfterPause(name: string): () => void {
    return this.#dependencies.environment.schedule(typingPauseMs, () => this.#endBurst(name))
  }

  #endBurst(name: string): void {
    const burst = this.#bursts.get(name)
    if (burst === undefined) return
    this.#bursts.delete(name)
    const { list, first, firstId, whole, cancelTimer } = burst
    cancelTimer()
    if (whole === first) return
    this.#unrecorded.set(whole, name)
    void this.#store(list, whole, firstId).then(() => this.#unrecorded.delete(whole))
  }

  /**
   * Signs and stores a record. Resolves to its id, or to `undefined` if it was not stored. A
   * failure is only logged, and does not fail the app's write.
   */
  #store(
    list: RecordedList,
    change: Change,
    replaced?: Promise<string | undefined>
  ): Promise<string | undefined> {
    const storing = this.#signAndWrite(list, change, replaced)
      .catch(this.#warn)
      .finally(() => this.#storing.delete(storing))
    this.#storing.add(storing)
    return storing
  }

  async #signAndWrite(
    list: RecordedList,
    change: Change,
    replaced: Promise<string | undefined> | undefined
  ): Promise<string | undefined> {
    const { signing, environment } = this.#dependencies
    const signer = await this.#signer()
    if (signer === undefined) return undefined
    const place = { origin: signing.origin, list: list.name }
    const record = await signRecord(change, place, signer, environment.randomBytes(saltBytes))
    await this.#write(list, change, record, await replaced)
    return record.id
  }

  #signer(): Promise<Signer | undefined> {
    const { signing, environment } = this.#dependencies
    const atMs = environment.monotonicMs()
    if (this.#lastSigner === undefined || atMs - this.#lastSigner.atMs > signerReuseMs)
      this.#lastSigner = { reading: signing.signer(), atMs }
    return this.#lastSigner.reading
  }

  /**
   * Adds one record of a change and removes another, in one batch. A record is stored once for each
   * *order* in which it is queried: by entry, by time and, for a delete, in the bin.
   */
  async #write(
    list: RecordedList,
    change: Change,
    added: SignedRecord | undefined,
    removedId: string | undefined
  ): Promise<void> {
    const expiresAt = change.at + list.keepMs
    const fill = (batch: Batch): void => {
      for (const order of ordersOf(change)) {
        const recordList = recordListOf(list.name, order)
        const prefix = prefixOf(order, change.entry)
        if (removedId !== undefined)
          batch.delete([recordList, prefix + removedId], null, { force: true })
        if (added === undefined) continue
        const stored = list.sealRecord(recordList, prefix + added.id, added.bytes)
        batch.put([recordList, prefix + added.id], null, stored, { expiresAt })
      }
    }
    await list.peer.batch(fill, { until: 'saved here', retryOnOverload: true })
    this.#isFailing = false
  }

  readonly #warn = (error: unknown): undefined => {
    if (!this.#isFailing)
      this.#dependencies.warn('a record of the history cannot be written', error)
    this.#isFailing = true
    return undefined
  }
}

/**
 * The entry's CRDT state as text, for the record of its delete. It is the merge of all siblings or,
 * if that fails, of the readable ones. An unreadable sibling must neither keep the others out of
 * the bin, nor make the delete fail.
 */
function stateOf(
  list: RecordedList,
  entry: string,
  siblings: readonly SiblingInfo[]
): string | undefined {
  const isReadable = (each: SiblingInfo): boolean =>
    list.plain.decode(entry, [each]).error === undefined
  for (const chosen of [() => siblings, () => siblings.filter(isReadable)]) {
    try {
      const store = list.storeOf(entry, chosen())
      return store && textOfStore(store)
    } catch {
      continue
    }
  }
  return undefined
}

function continuesBurst(burst: Change, next: Change): boolean {
  // Ada changes "unpaid" to "paid", and back. That looks like typing, but one record for both edits
  // would hide the payment. So a return to the first value ends the burst.
  if (next.type !== 'edited' || isSameValue(burst.before, next.after)) return false
  return isKeystroke(next) && isSameValue(burst.after, next.before)
}
