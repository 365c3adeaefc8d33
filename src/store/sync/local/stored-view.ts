/**
 * What this device knows of a key or a range without asking anybody: its replica and its cached
 * copies, with its own writes on top. A full replica has every key, so it reads no cached copy.
 *
 * It only reads rows, so a page uses it before the engine has loaded. A damaged row is reported,
 * and hides nothing but itself.
 *
 * A *kept* row holds a cached copy. The *confirmed* state of a key merges it with the replica's
 * copy, before own writes go on top. An *overdue* value is past its time to live. A *span* is an
 * interval of a list's keys, and a key's *name* is its bytes as a string (`spans.ts`).
 */
import { concatBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { readBytesMax } from '../../../dynamo/core/limits.ts'
import { itemKey, listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { withoutOverdue } from '../../../dynamo/core/versions/overdue.ts'
import {
  emptyRecord,
  isDeleted,
  mergeRecords,
  valueBytes,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import {
  isWhole,
  siblingsAlone,
  siblingsFrom
} from '../../../dynamo/core/versions/record-values.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import {
  decodeRow,
  keptKey,
  prefixes,
  rowKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { valueRowsOf, withStoredValues } from '../../../dynamo/protocol/replica/value-rows.ts'
import { intactPages, intactValues, readOrDamaged } from '../../engine/disk/intact-rows.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import type { FirstScan } from './first-scan.ts'
import { decodeCached, wasDeletedBy, type CacheRow } from './cache-rows.ts'
import type { OwnWrites } from './overlay.ts'
import { isCovered, isIn, nextAfter, pageSpan, readSpan, spanOf, type Span } from './spans.ts'
import { zipped, type RowSource } from './zipped-rows.ts'

export type StoredRows = Pick<Storage, 'read' | 'scan' | 'scanPages'>

export interface StoredLayers {
  readonly rows: StoredRows
  /** True while the replica alone is the confirmed state, so that a missing row means "absent". */
  readonly isFullReplica: () => boolean
  /** Changes of cached copies that are on their way to the disk, by the name of their key. */
  readonly unwritten: ReadonlyMap<string, CacheRow>
  /** The cached copies that the start has just scanned, which need not be read again. */
  readonly firstScan?: Pick<FirstScan, 'sourceOf'>
  readonly clock: Clock
  /**
   * How far this device's clock is ahead of the servers'. A value is overdue only when it has
   * expired by the device's clock and by the servers'.
   */
  readonly leadMs: () => number
  readonly own: OwnWrites
  readonly damaged: (row: Uint8Array) => void
}

/** The confirmed state of a key. */
export interface Confirmed {
  readonly key: Uint8Array
  readonly record: WholeRecord
  /** The wall time at which this device came to know it, as far as that is known. */
  readonly learnedMs: number
}

export interface StoredRange {
  /** The items that have a value, as callers see them. */
  readonly items: readonly Pick<Confirmed, 'key' | 'record'>[]
  readonly next: Uint8Array | undefined
  /**
   * True if this device has at some time read from the owners the whole interval that this page and
   * the earlier pages cover.
   */
  readonly isWhole: boolean
}

export interface LocalRangeOptions {
  /** The spans of the list that were once read from the owners. */
  readonly spans: readonly Span[]
  /** The items from a read that too few owners have answered. */
  readonly partialAnswers?: readonly Pick<Confirmed, 'key' | 'record'>[]
  /** From this monotonic time on, the items found so far are enough. */
  readonly untilMs?: number
}

export class StoredView {
  readonly #layers: StoredLayers

  constructor(layers: StoredLayers) {
    this.#layers = layers
  }

  /**
   * A confirmed record as callers see it: with own writes on top, and without overdue values. It
   * must never be stored or merged.
   */
  shown(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    const { own, clock, leadMs } = this.#layers
    return withoutOverdue(own.onTop(key, confirmed), clock.wallMs() - leadMs())
  }

  /** `undefined` for a key that is not known. Rejects if the storage fails. */
  async confirmed(key: Uint8Array): Promise<Confirmed | undefined> {
    const { rows, unwritten, damaged, isFullReplica } = this.#layers
    if (isFullReplica()) {
      const row = await readOrDamaged(rows, rowKey(key), damaged)
      if (row === undefined) return { key, record: emptyRecord, learnedMs: 0 }
      return row === 'damaged' ? undefined : this.#merged(key, row, undefined)
    }
    const unwrittenRow = unwritten.get(toMapKey(key))
    const [replica, kept] = await intactValues(rows, [rowKey(key), keptKey(key)], damaged)
    return this.#merged(key, replica, unwrittenRow === undefined ? kept : unwrittenRow.value)
  }

  /** The replica's copy alone. */
  async replica(key: Uint8Array): Promise<WholeRecord | undefined> {
    const [row] = await intactValues(this.#layers.rows, [rowKey(key)], this.#layers.damaged).catch(
      () => []
    )
    return (await this.#merged(key, row, undefined))?.record
  }

  /**
   * Gives `visit` the confirmed state of a range in its order, deletes included, until it returns
   * false. The keys with own writes, and the keys in `others`, are visited even if they have no
   * confirmed state, and then get an empty record.
   */
  async walk(
    range: Omit<CheckedRange, 'limit'>,
    visit: (item: Confirmed) => boolean,
    others: readonly Uint8Array[] = []
  ): Promise<void> {
    const { unwritten, own, clock, isFullReplica, firstScan } = this.#layers
    const span = spanOf(range)
    const unwrittenRows = new Map(
      isFullReplica() ? [] : [...unwritten].filter(([name]) => isIn(span, name))
    )
    const keys = [
      ...own.keys(range.list),
      ...others,
      ...[...unwrittenRows.values()].map(({ key }) => key)
    ]
    const sources = [
      this.#scan(prefixes.row, range),
      isFullReplica()
        ? inOrder([], span, range.reverse)
        : (firstScan?.sourceOf(range.list, span, range.reverse) ??
          this.#scan(prefixes.kept, range)),
      inOrder(keys, span, range.reverse)
    ]
    const slice = new TimeSlice(clock)
    for await (const page of zipped(sources, range.reverse)) {
      for (const { name, key, values } of page) {
        const [replicaRow, storedKeptRow] = values
        const keptRow = unwrittenRows.has(name) ? unwrittenRows.get(name)?.value : storedKeptRow
        const merging = this.#merged(key, replicaRow, keptRow)
        const found = merging instanceof Promise ? await merging : merging
        if (!visit(found ?? { key, record: emptyRecord, learnedMs: 0 })) return
        const paused = slice.pauseAfterRow(found && valueBytes(found.record))
        if (paused !== undefined) await paused
      }
    }
  }

  /**
   * `undefined` if nothing is known of the range. The result is empty only if the owners once
   * answered so, or this device has deleted what it had. So an offline user is never shown "no
   * items" for a list that the device has simply not read yet.
   */
  async range(
    range: CheckedRange,
    { spans, partialAnswers = [], untilMs = Infinity }: LocalRangeOptions
  ): Promise<StoredRange | undefined> {
    const { own, clock } = this.#layers
    const partialRecords = new Map(partialAnswers.map(({ key, record }) => [toMapKey(key), record]))
    const items: StoredRange['items'][number][] = []
    let hasWritten = false
    let bytes = 0
    let next: Uint8Array | undefined
    const take = ({ key, record: confirmed }: Confirmed): boolean => {
      const record = this.shown(
        key,
        mergeRecords(confirmed, partialRecords.get(toMapKey(key)) ?? emptyRecord)
      )
      hasWritten ||= own.has(key)
      if (!hasValue(record)) return true
      const last = items.at(-1)
      const isFull = items.length === range.limit || bytes >= (range.bytesMax ?? Infinity)
      if (last !== undefined && (isFull || clock.monotonicMs() > untilMs)) {
        next = nextAfter(itemOf(last.key), range.reverse)
        return false
      }
      items.push({ key, record })
      bytes += valueBytes(record)
      return true
    }
    await this.walk(
      range,
      take,
      partialAnswers.map(({ key }) => key)
    )
    // `pageSpan` is the interval of this page alone, and `readSpan` includes the earlier pages.
    const isKnown = items.length > 0 || hasWritten || isCovered(spans, pageSpan(range, next))
    return isKnown ? { items, next, isWhole: isCovered(spans, readSpan(range, next)) } : undefined
  }

  async *#scan(
    prefix: Uint8Array,
    { list, from, to, reverse }: Omit<CheckedRange, 'limit'>
  ): RowSource {
    const rowOf = (item: Uint8Array): Uint8Array => concatBytes(prefix, itemKey(list, item))
    const bounds = { ...(from && { from: rowOf(from) }), ...(to && { before: rowOf(to) }) }
    const scanned = {
      prefix: concatBytes(prefix, listPrefix(list)),
      ...bounds,
      isBackwards: reverse
    }
    for await (const rows of intactPages(this.#layers.rows, scanned, this.#layers.damaged))
      yield rows.map(({ key: row, value }) => {
        const key = row.slice(prefix.length)
        return { name: toMapKey(key), key, value }
      })
  }

  /**
   * Merges a key's rows into its confirmed state. It returns a promise only if large values must be
   * read.
   */
  #merged(
    key: Uint8Array,
    replicaRow: Uint8Array | undefined,
    keptRow: Uint8Array | undefined
  ): Confirmed | undefined | Promise<Confirmed | undefined> {
    const kept = keptRow && decodeCached(keptRow)
    if (keptRow !== undefined && kept === undefined) this.#layers.damaged(keptKey(key))
    const copy = replicaRow && this.#decoded(key, replicaRow)
    return copy === undefined || isWhole(copy)
      ? confirmedOf(key, copy, kept)
      : this.#withValues(key, copy).then(whole => confirmedOf(key, whole, kept))
  }

  #decoded(key: Uint8Array, row: Uint8Array): StoredRecord | undefined {
    try {
      return decodeRow(row).record
    } catch {
      // The row is only reported as damaged, and the read goes on without it. No other kind of
      // error is hidden by that: the replica then reads the row itself, and reports such an error.
      this.#layers.damaged(rowKey(key))
      return undefined
    }
  }

  /**
   * Large values have rows of their own. This reads them into the record. If they are more than one
   * read may return (`readBytesMax`), it takes only the first siblings.
   */
  async #withValues(key: Uint8Array, copy: StoredRecord): Promise<WholeRecord | undefined> {
    const siblings = siblingsFrom(copy, undefined, readBytesMax)
    const record = siblings.length === copy.siblings.length ? copy : siblingsAlone(siblings)
    const values = await intactValues(
      this.#layers.rows,
      valueRowsOf(key, record),
      this.#layers.damaged
    ).catch(() => undefined)
    return values && withStoredValues(record, values)
  }
}

/**
 * Merges the replica's copy with the cached one. The cache may say that the owners had no such key,
 * well after the replica's copy was written. The key was then deleted, and the replica has yet to
 * hear of it, so its copy is ignored. `kept.usedMs` is the time at which the cached row was
 * written.
 */
function confirmedOf(
  key: Uint8Array,
  replica: WholeRecord | undefined,
  kept: ReturnType<typeof decodeCached>
): Confirmed | undefined {
  const isCachedAsAbsent = kept?.record.siblings.length === 0
  if (replica === undefined || (isCachedAsAbsent && wasDeletedBy(replica, kept.usedMs)))
    return kept && { key, record: kept.record, learnedMs: kept.usedMs }
  // A replica does not store when it got a write. The time of its newest write stands in for that,
  // because a write usually arrives at once.
  const learnedMs = replica.siblings.reduce(
    (ms, { wallTime }) => Math.max(ms, wallTimeMs(wallTime)),
    kept?.usedMs ?? 0
  )
  return { key, record: mergeRecords(replica, kept?.record ?? emptyRecord), learnedMs }
}

export function hasValue(record: StoredRecord): boolean {
  return record.siblings.length > 0 && !isDeleted(record)
}

export function itemOf(key: Uint8Array): Uint8Array {
  return partsOf(key)?.[1] ?? key
}

async function* inOrder(keys: readonly Uint8Array[], span: Span, reverse: boolean): RowSource {
  const named = new Map(keys.map(key => [toMapKey(key), key]))
  const names = [...named.keys()].filter(name => isIn(span, name)).sort()
  if (reverse) names.reverse()
  yield names.map(name => ({ name, key: named.get(name) as Uint8Array, value: undefined }))
}
