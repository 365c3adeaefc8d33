/** Reads the items of a list in order: from their owners, a page at a time, or from what this device keeps of them. */
import { concatBytes, toMapKey } from '../../core/bytes.ts'
import { itemKey, listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { rangeRowsMax } from '../../core/limits.ts'
import { emptyRecord, isDeleted, mergeRecords, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isWhole, toldWhole, withValues } from '../../core/versions/record-values.ts'
import type { RangeOutcome } from '../../protocol/machine/effect.ts'
import { keyOfRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import { hasAll } from '../../protocol/requests/quorum-read.ts'
import type { RangeCall } from '../../protocol/requests/range-coordinator.ts'
import { markOf } from '../local/kept-rows.ts'
import { mustBeMet, type CheckedRange, type CheckedRequestOptions } from '../input/options.ts'
import type { OwnItem, Reading, Reads } from './reads.ts'
import type { Run } from '../engine/run.ts'
import type { KeptCopies } from '../local/kept-copies.ts'

/** Items that were found, and where the next ones begin. */
export interface RangeReading {
  readonly status: RangeOutcome['status']
  readonly from: Reading['from']
  readonly items: readonly { readonly key: Uint8Array; readonly item: Uint8Array; readonly reading: Reading }[]
  readonly next: Uint8Array | undefined
  /** The records behind the items, deletes included. A watch merges them into its next read, so that a stale replica reverts nothing. */
  readonly met?: MetItems
  /** True when an item has a value that the owners' reply lacks. */
  readonly isUnconfirmed?: boolean
  readonly replied: readonly string[]
  readonly r: number
  readonly n: number
}

type MetItems = Map<string, { readonly key: Uint8Array; readonly record: WholeRecord }>
type Bounds = Pick<RangeCall, 'from' | 'before'>

type Item = RangeOutcome['entries'][number] & Partial<OwnItem>

interface Page<Entry> {
  readonly entries: readonly Entry[]
  readonly isEnd: boolean
}

type RangeParts = Pick<Run, 'protocol' | 'calls' | 'clock' | 'storage' | 'tickets'>

export class Ranges {
  readonly #parts: RangeParts
  readonly #copies: KeptCopies
  readonly #reads: Reads

  constructor(parts: RangeParts, copies: KeptCopies, reads: Reads) {
    this.#copies = copies
    this.#parts = parts
    this.#reads = reads
  }

  /** What this device knows of a range; `undefined` if that is nothing. */
  async kept(range: CheckedRange): Promise<RangeReading | undefined> {
    await this.#copies.load()
    const unknown: RangeReading = { status: 'quorum', from: 'kept', items: [], next: undefined, replied: [], r: 0, n: 0 }
    const reading = await this.#kept(range, unknown, this.#parts.clock.monotonicMs() + keptMs)
    return reading === unknown ? undefined : reading
  }

  async read(range: CheckedRange, asked: CheckedRequestOptions, shown?: RangeReading): Promise<RangeReading> {
    this.#parts.tickets?.mustGrant('list', listPrefix(range.list))
    const kept = this.#copies
    const { itemsLost } = kept
    const reading = await this.#read(range, asked, shown)
    // A large item is read by itself, and may have come from this device.
    const from = reading.items.some(item => item.reading.from === 'kept') ? 'kept' : reading.from
    if (reading.status === 'ok' && from === 'owners' && reading.next === undefined && kept.itemsLost === itemsLost)
      kept.keep(markOf(range), emptyRecord)
    return { ...reading, from }
  }

  /** Skips deleted items. Pages grow with the number skipped, because a list used as a queue starts with a long run of tombstones. */
  async #read(range: CheckedRange, asked: CheckedRequestOptions, before: RangeReading | undefined): Promise<RangeReading> {
    const isFirm = mustBeMet(asked, 'r')
    const anyItem = itemKey(range.list, ZERO)
    const request = isFirm ? asked : { ...asked, r: this.#reads.quorum(anyItem, asked.r) }
    const endsAtMs = this.#parts.clock.monotonicMs() + request.timeoutMs
    const items: RangeReading['items'][number][] = []
    let replied: RangeReading['replied'] | undefined
    let isUnconfirmed = false
    const leftMs = (): number => Math.max(Math.ceil(endsAtMs - this.#parts.clock.monotonicMs()), 1)
    const first = boundsOf(range)
    let bounds = first
    const met: MetItems = new Map()
    const shown = this.#stillShown(before, anyItem)
    const own = new Map([...(await this.#reads.ownItems(range.list)), ...[...shown].map(([name, { key }]) => [name, key] as const)])
    const ownNames = inOrder(own.keys(), range)
    /** If the owners stop answering, return the items so far as a page. The next page resumes there. */
    const unmet = async ({
      replied: some,
      r,
      n,
      entries
    }: Pick<Reading, 'replied' | 'r' | 'n'> & Partial<Page<Item>>): Promise<RangeReading> => {
      if (bounds !== first) return { status: 'ok', from: 'owners', items, next: startOf(range, bounds), replied: replied ?? [], r, n }
      const unknown: RangeReading = { status: 'quorum', from: 'kept', items, next: undefined, replied: some, r, n }
      return isFirm
        ? unknown
        : this.#kept(range, unknown, Math.max(endsAtMs, this.#parts.clock.monotonicMs() + keptMs), withItems(before?.met, entries))
    }
    for (let passed = 0; ;) {
      // One extra item shows whether there is another page.
      const limit = Math.min(Math.max(range.limit + 1, passed), rangeRowsMax)
      const canAsk = await this.#reads.canAsk(anyItem, request.r, isFirm)
      const ownLeft = canAsk ? ownNames.filter(isWithin(bounds)) : []
      const ownItems = await Promise.all(ownLeft.slice(0, limit).map(name => this.#reads.withOwed(own.get(name) as Uint8Array)))
      const outcome = canAsk
        ? await this.#page(range, { ...bounds, limit, isDigest: shown.size > 0 }, { ...request, timeoutMs: leftMs() })
        : undefined
      if (outcome?.status !== 'ok') return unmet(outcome ?? { replied: [], r: request.r, n: this.#parts.protocol.owners(anyItem).length })
      const { r, n } = outcome
      const { entries, isEnd } = joined(range, outcome, { entries: ownItems, isEnd: ownLeft.length <= limit })
      replied = inBoth(replied, outcome.replied)
      const answer = { status: 'ok', from: this.#reads.sourceOf(anyItem), items, met, r, n } as const
      for (const [index, entry] of entries.entries()) {
        const { key } = entry
        const reading = await this.#reading(entry, shown.get(toMapKey(key))?.record, outcome, { ...request, timeoutMs: leftMs() })
        if (isUnknown(reading)) return unmet(reading)
        bounds = beyond(range, bounds, key)
        // A delete that the owners have reaped is forgotten here too.
        if (entry.record.siblings.length > 0 || isThere(reading.record)) met.set(toMapKey(key), { key, record: reading.record })
        replied = inBoth(replied, reading.replied)
        if (!isThere(reading.record)) continue
        isUnconfirmed ||= !hasAll(entry.record, reading.record)
        if (items.push({ key, item: itemOf(key), reading }) < range.limit) continue
        const isLast =
          isEnd &&
          !entries
            .slice(index + 1)
            .some(later => isThere(this.#reads.withOwn(later.key, toldWhole(later.record), later.owed)) || !isWhole(later.record))
        return { ...answer, replied, isUnconfirmed, next: isLast ? undefined : nextOf(range, key) }
      }
      if (isEnd) return { ...answer, replied, isUnconfirmed, next: undefined }
      passed += entries.length
    }
  }

  /** The owners' answer replaces what was shown from kept copies. */
  #stillShown(before: RangeReading | undefined, anyItem: Uint8Array): MetItems {
    const isReplaced = before?.from === 'kept' && this.#reads.sourceOf(anyItem) === 'owners'
    return new Map(isReplaced ? [] : before?.met)
  }

  async #page(
    range: CheckedRange,
    page: Bounds & Pick<RangeCall, 'limit' | 'isDigest'>,
    { r, sloppy, timeoutMs, signal }: CheckedRequestOptions
  ): Promise<RangeOutcome> {
    const { calls, protocol } = this.#parts
    const call: RangeCall = { list: listPrefix(range.list), ...page, isBackwards: range.reverse, r, sloppy, timeoutMs }
    const outcome = await calls.run({ kind: 'range', signal, bytes: 0, timeoutMs }, (id, failed, leftMs) =>
      protocol.read(id, { ...call, timeoutMs: leftMs }, failed)
    )
    return outcome as RangeOutcome
  }

  /** Values that did not fit into the page are read by themselves. */
  async #reading(
    { key, record, owed, isHere }: Item,
    shown: WholeRecord | undefined,
    { replied, r, n }: RangeOutcome,
    request: CheckedRequestOptions
  ): Promise<Reading> {
    const filled = withValues(record, shown?.siblings ?? [])
    const reading: Reading = isWhole(filled)
      ? { kind: 'get', status: 'ok', record: this.#reads.met(key, filled, owed, isHere), replied, r, n, from: 'owners' }
      : await this.#reads.read(key, request)
    return shown === undefined ? reading : { ...reading, record: mergeRecords(shown, reading.record) }
  }

  /**
   * Reads a range locally when the owners do not answer. The result can be empty only if the range was once read to its end. At `untilMs`
   * it returns the items found so far.
   */
  async #kept(range: CheckedRange, unknown: RangeReading, untilMs: number, shown?: MetItems): Promise<RangeReading> {
    const isLate = (): boolean => this.#parts.clock.monotonicMs() > untilMs
    const kept = this.#copies
    const prefix = listPrefix(range.list)
    const keys = new Map([...kept.items(range.list)].map(key => [toMapKey(key), key]))
    const met = new Map(shown)
    for (const [name, { key }] of met) keys.set(name, key)
    for await (const { key } of this.#parts.storage.scan({ prefix: rowKey(prefix) })) {
      keys.set(toMapKey(key.subarray(1)), keyOfRow(key).slice())
      if (isLate()) return unknown
    }
    const inside = inOrder(keys.keys(), range).filter(isWithin(boundsOf(range)))
    const items: RangeReading['items'][number][] = []
    let next: Uint8Array | undefined
    for (const name of inside) {
      const key = keys.get(name) as Uint8Array
      const record = met.get(name)?.record ?? emptyRecord
      const reading = await this.#reads.kept(key, { kind: 'get', status: 'quorum', record, replied: [], r: 0, n: unknown.n })
      if (reading !== undefined) met.set(name, { key, record: reading.record })
      if (reading === undefined || !isThere(reading.record)) continue
      if (items.length === range.limit || (items.length > 0 && isLate())) {
        next = nextOf(range, items.at(-1)?.key ?? key)
        break
      }
      items.push({ key, item: itemOf(key), reading })
    }
    const wasRead = [range, { list: range.list }].some(read => kept.has(markOf(read)))
    return items.length > 0 || wasRead ? { ...unknown, status: 'ok', items, next, met } : unknown
  }
}

const ZERO = Uint8Array.of(0)
/** Extra time for the local read when waiting for the owners used up the caller's timeout. */
const keptMs = 500

/** Without a quorum, the replies that did come still add to what the device knows. */
function withItems(shown: MetItems | undefined, entries: readonly Item[] = []): MetItems {
  const met = new Map(shown)
  for (const { key, record } of entries)
    if (isWhole(record)) met.set(toMapKey(key), { key, record: mergeRecords(met.get(toMapKey(key))?.record ?? emptyRecord, record) })
  return met
}

function inOrder(names: Iterable<string>, { reverse }: CheckedRange): readonly string[] {
  return reverse ? [...names].sort().reverse() : [...names].sort()
}

function isWithin({ from, before }: Bounds): (name: string) => boolean {
  const [first, end] = [from, before].map(bound => (bound === undefined ? undefined : toMapKey(bound)))
  return name => (first === undefined || name >= first) && (end === undefined || name < end)
}

/**
 * Merges a page from the owners with a local page, over the range that both cover. Items that only the device knows have not reached the
 * owners yet, or were deleted and reaped there.
 */
function joined(range: CheckedRange, told: Page<Item>, own: Page<OwnItem>): Page<Item> {
  const items = new Map(told.entries.map(entry => [toMapKey(entry.key), entry]))
  for (const item of own.entries) items.set(toMapKey(item.key), { record: emptyRecord, ...items.get(toMapKey(item.key)), ...item })
  const names = inOrder(items.keys(), range)
  const reach = ({ entries, isEnd }: Page<OwnItem | Item>): number =>
    isEnd ? names.length : names.indexOf(toMapKey(entries.at(-1)?.key ?? ZERO)) + 1
  return {
    entries: names.slice(0, Math.min(reach(told), reach(own))).flatMap(name => items.get(name) ?? []),
    isEnd: told.isEnd && own.isEnd
  }
}

function boundsOf({ list, from, to }: CheckedRange): Bounds {
  return { from: from === undefined ? undefined : itemKey(list, from), before: to === undefined ? undefined : itemKey(list, to) }
}

/** The rest of a range after a key (in reverse: before it). */
function beyond({ reverse }: CheckedRange, bounds: Bounds, key: Uint8Array): Bounds {
  return reverse ? { ...bounds, before: key } : { ...bounds, from: concatBytes(key, ZERO) }
}

/** Where the remaining range begins (in reverse: ends). */
function startOf({ reverse }: CheckedRange, { from, before }: Bounds): Uint8Array {
  return itemOf((reverse ? before : from) as Uint8Array).slice()
}

/** Where the page after an item begins (backwards: ends). */
function nextOf({ reverse }: CheckedRange, last: Uint8Array): Uint8Array {
  return reverse ? itemOf(last).slice() : concatBytes(itemOf(last), ZERO)
}

function inBoth(before: readonly string[] | undefined, now: readonly string[]): readonly string[] {
  return before === undefined ? now : before.filter(peer => now.includes(peer))
}

/** True for an item whose separate read missed its quorum, so values may be missing. */
function isUnknown({ status }: Reading): boolean {
  return status !== 'ok' && status !== 'too-large'
}

function isThere(record: StoredRecord): boolean {
  return record.siblings.length > 0 && !isDeleted(record)
}

function itemOf(key: Uint8Array): Uint8Array {
  return partsOf(key)?.[1] ?? key
}
