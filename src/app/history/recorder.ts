/**
 * Makes the *history record* of a write, which is a row of the audit log. Normally the record is
 * committed atomically with the write. This code runs synchronously in the write's coordinator, so
 * it cannot wait for a read. If a record needs a read, as when it extends an earlier record that is
 * not in memory, it is left to the job queue, from which a back end writes it a moment later
 * (`README.md`).
 *
 * A *burst* of keystrokes shares one record: the first keystroke makes it, and each further one
 * rewrites it. A burst ends after a pause, or when somebody else edits the entry.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { CompanionWrite, AcceptedWrite } from '../../dynamo/core/write-check.ts'
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { anyJson } from '../actions/stored.ts'
import type { CheckedCollection } from '../model/checked-model.ts'
import { entryCost } from '../quota/accounts.ts'
import type { Counts } from '../quota/counts.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { ErasedEntries } from './erased.ts'
import { encoded, recordIdOf, recordOf, type RecordedChange } from './record.ts'
import { historyRecordsOf, type HistoryRecord } from './stored.ts'
import { extended, isTyped, typingPauseMsMax } from './typing.ts'

/**
 * A burst of typing in one entry, as of its last keystroke. `sortKey` is that keystroke's place
 * among the entry's changes, and `at` its time. `source` identifies the writer and the replica that
 * coordinated the write, and is the same for all keystrokes of a burst.
 */
interface Burst extends Pick<RecordedChange, 'sortKey' | 'at' | 'source'> {
  readonly recordKey: Uint8Array
  /** The entry's version. A write that finds another version comes after somebody else's edit. */
  readonly version: string
}

const burstsMax = 16_384

const versionOf = ({ siblings }: StoredRecord): string =>
  siblings.map(({ dot }) => formatDot(dot)).join()

export class HistoryRecorder {
  /** The records whose check for an erasure is under way. */
  pendingChecks = 0
  readonly #peer: Peer
  readonly #counts: Counts | undefined
  readonly #erased: ErasedEntries
  /** The open bursts, by the entry's key. */
  readonly #bursts = new RecentMap<string, Burst>(burstsMax)
  readonly #historyLists = new RecentMap<string, string>(1024)

  constructor(peer: Peer, counts: Counts | undefined) {
    this.#peer = peer
    this.#counts = counts
    this.#erased = new ErasedEntries(peer)
  }

  /**
   * Returns the record to commit with the write, or `'queue'` if the job queue must make it. A
   * write that changes nothing gets no record.
   */
  record(
    { history, audience }: CheckedCollection,
    change: RecordedChange,
    write: AcceptedWrite
  ): readonly CompanionWrite[] | 'queue' {
    const burst = this.#takeBurst(change, write)
    if (isSameValue(change.before, change.after)) {
      if (burst !== undefined) this.#rememberBurst(burst.recordKey, burst, write)
      return []
    }
    // A nearly full disk still takes deletes, from the space that it keeps free for them. A record
    // with the deleted value must not use that space, or the delete would free nothing. A back end
    // writes it later, without the value if need be.
    if (change.after === undefined && hooksOf(this.#peer).engine?.isNearlyFull()) return 'queue'

    const { record, bytes } = recordOf(change, this.#keepsValues(change))
    const keepMs = history?.keepMs ?? Infinity
    // An `expiresAtMs` of 0 means that the record never expires.
    const expiresAtMs = keepMs === Infinity ? 0 : change.at + keepMs
    const isTyping = isTyped(record)
    const extendedRecord =
      isTyping && burst ? this.#extend(burst, record, change, write) : undefined
    if (extendedRecord === 'queue') return extendedRecord
    if (extendedRecord !== undefined) return [{ ...extendedRecord, expiresAtMs }]

    const key = keyBytes([this.#historyListOf(change.list), recordIdOf(change)])
    this.#counts?.addHistory(change.list, entryCost(key, [bytes]))
    if (isTyping) this.#rememberBurst(key, change, write)
    // A history must not keep the data of a deleted team or an erased user. Pages cannot write to
    // the lists of such a team or user, because their tickets are revoked first, but a back end
    // can. So the record of a back end's write, which has no `grants`, is checked once it is
    // stored, and is deleted if its user or team has been erased.
    const onStored = write.grants ? undefined : () => void this.#dropIfErased(key, change, audience)
    // `staysCached` keeps the record in the replica's cache, where the next keystroke can rewrite
    // it.
    return [{ key, value: bytes, expiresAtMs, staysCached: isTyping, onStored }]
  }

  /** The burst's record with this keystroke, or `undefined` if the keystroke begins a new record. */
  #extend(
    { recordKey: key, sortKey }: Burst,
    keystroke: HistoryRecord,
    change: RecordedChange,
    write: AcceptedWrite
  ): Pick<CompanionWrite, 'key' | 'value'> | 'queue' | undefined {
    this.#rememberBurst(key, change, write)
    // The burst's record can be rewritten in this commit only if it is in the replica's cache.
    const cached = write.rewritable(key)
    if (cached === undefined) return 'queue'
    const previous = anyJson.decode(cached) as HistoryRecord
    const [previousSortKey] = previous.last
    // The record must already have the burst's previous keystroke. If its last change is another
    // one, that keystroke is still in the job queue, and this one must follow it there.
    if (previousSortKey !== sortKey) return 'queue'
    const extendedRecord = extended(previous, keystroke)
    const value = extendedRecord && encoded(extendedRecord)?.bytes
    if (value === undefined) return undefined
    this.#counts?.addHistory(change.list, value.length - cached.length)
    return { key, value }
  }

  #keepsValues({ list }: RecordedChange): boolean {
    return this.#counts?.hasHistorySpace(list) ?? true
  }

  /** The burst that this change could continue. */
  #takeBurst({ source, at }: RecordedChange, { key, before }: AcceptedWrite): Burst | undefined {
    const burst = this.#bursts.take(toMapKey(key))
    if (burst?.source !== source || at - burst.at > typingPauseMsMax) return undefined
    return burst.version === versionOf(before) ? burst : undefined
  }

  #rememberBurst(recordKey: Uint8Array, last: Burst | RecordedChange, write: AcceptedWrite): void {
    const { sortKey, at, source } = last
    const version = versionOf(write.after)
    this.#bursts.set(toMapKey(write.key), { recordKey, sortKey, at, source, version })
  }

  #historyListOf(list: string): string {
    const known = this.#historyLists.get(list)
    if (known !== undefined) return known
    const { list: name } = historyRecordsOf(this.#peer, list)
    this.#historyLists.set(list, name)
    return name
  }

  async #dropIfErased(
    key: Uint8Array,
    { list, id, at }: RecordedChange,
    audience: CheckedCollection['audience']
  ): Promise<void> {
    this.pendingChecks += 1
    try {
      // The engine's step must end before the peer is called.
      await Promise.resolve()
      if (await this.#erased.has({ list, id, audience }, at))
        await this.#peer.delete(key, null, { force: true })
    } catch {
      // In an outage the record stays until it expires, beside the entry that was written with it.
    } finally {
      this.pendingChecks -= 1
    }
  }
}
