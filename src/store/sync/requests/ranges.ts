/**
 * Reads the items of a list in order: from their owners, a page at a time, or from the local view.
 */
import { concatBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { itemKey, listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { rangeRowsMax } from '../../../dynamo/core/limits.ts'
import {
  emptyRecord,
  mergeRecords,
  valueBytes,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import type { RangeOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { RangeCall } from '../../../dynamo/protocol/requests/range-coordinator.ts'
import {
  mustBeMet,
  type CheckedRange,
  type CheckedRequestOptions
} from '../../engine/input/options.ts'
import type { Reading, Reads } from './reads.ts'
import { hasIdleTimeout } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import type { LocalView } from '../local/local-view.ts'
import { nextAfter } from '../local/spans.ts'
import { hasValue, itemOf, type StoredRange } from '../local/stored-view.ts'

/** Items that were found, and where the next ones begin. */
export interface RangeReading extends StoredRange, Pick<Reading, 'from' | 'r' | 'n'> {
  readonly status: RangeOutcome['status']
  readonly replied: readonly string[]
}

interface AskedRange extends CheckedRange {
  /** Ends the page with the first reply that is full, so that a broken link costs no more. */
  readonly isOneReply?: boolean
}

type Bounds = Pick<RangeCall, 'from' | 'before'>

interface OwnItem {
  readonly key: Uint8Array
  readonly hintedCopy: WholeRecord | undefined
}

type Item = RangeOutcome['entries'][number] & Partial<OwnItem>

interface Page<Entry> {
  readonly entries: readonly Entry[]
  readonly isEnd: boolean
}

type RangeDependencies = Pick<Run, 'protocol' | 'calls' | 'clock' | 'tickets' | 'options'>

export class Ranges {
  readonly #dependencies: RangeDependencies
  readonly #view: LocalView
  readonly #reads: Reads

  constructor(dependencies: RangeDependencies, view: LocalView, reads: Reads) {
    this.#view = view
    this.#dependencies = dependencies
    this.#reads = reads
  }

  async read(range: AskedRange, asked: CheckedRequestOptions): Promise<RangeReading> {
    this.#dependencies.tickets?.mustGrant('list', listPrefix(range.list))
    const markComplete = this.#view.pages.begin(range)
    const { protocol } = this.#dependencies
    // A download may end while the range is read, and the first items would still have holes.
    const { isPartlySynced } = protocol
    const reading = await this.#read(range, asked)
    if (isPartlySynced || protocol.isOrphaned(range.list)) return { ...reading, isWhole: false }
    if (reading.status === 'ok' && reading.from === 'owners') markComplete(reading.next)
    return reading
  }

  /**
   * Skips deleted items. Pages grow with the number skipped, because a list used as a queue starts
   * with a long run of tombstones.
   */
  async #read(range: AskedRange, asked: CheckedRequestOptions): Promise<RangeReading> {
    const isQuorumExplicit = mustBeMet(asked, 'r')
    const anyItem = itemKey(range.list, ZERO)
    const request = isQuorumExplicit ? asked : { ...asked, r: this.#reads.quorum(anyItem, asked.r) }
    const endsAtMs = this.#dependencies.clock.monotonicMs() + request.timeoutMs
    const items: RangeReading['items'][number][] = []
    let replied: RangeReading['replied'] | undefined
    let from: Reading['from'] = 'owners'
    const withTimeLeft = (): CheckedRequestOptions => ({
      ...request,
      timeoutMs: Math.max(Math.ceil(endsAtMs - this.#dependencies.clock.monotonicMs()), 1)
    })
    const first = boundsOf(range)
    let bounds = first
    const own = await this.#view.keysIn(range)
    const ownNames = inOrder(own.keys(), range)
    const page = (
      { r, n }: Pick<Reading, 'r' | 'n'>,
      next: Uint8Array | undefined
    ): RangeReading => {
      return { status: 'ok', from, items, next, isWhole: true, replied: replied ?? [], r, n }
    }
    /**
     * If the owners stop answering, return the items so far as a page. The next page resumes there.
     */
    const withoutQuorum = async (
      quorum: Pick<Reading, 'replied' | 'r' | 'n'> & Partial<Page<Item>>
    ): Promise<RangeReading> => {
      if (bounds !== first) return page(quorum, startOf(range, bounds))
      const untilMs = Math.max(endsAtMs, this.#dependencies.clock.monotonicMs() + localReadMs)
      const partialAnswers = (quorum.entries ?? []).flatMap(({ key, record }) =>
        isWhole(record) ? [{ key, record }] : []
      )
      if (!isQuorumExplicit)
        await Promise.all(
          partialAnswers.map(({ key, record }) => this.#view.applyPartialAnswer(key, record))
        )
      const kept = isQuorumExplicit
        ? undefined
        : await this.#view.range(range, { partialAnswers, untilMs })
      const { replied, r, n } = quorum
      return {
        status: kept === undefined ? 'quorum' : 'ok',
        from: 'kept',
        items,
        next: undefined,
        isWhole: false,
        replied,
        r,
        n,
        ...kept
      }
    }
    for (let scanned = 0, bytes = 0; ;) {
      // One extra item shows whether there is another page.
      const limit = Math.min(Math.max(range.limit + 1, scanned), rangeRowsMax)
      const canAsk = await this.#reads.canAsk(anyItem, request.r, isQuorumExplicit)
      const ownLeft = canAsk ? ownNames.filter(isWithin(bounds)) : []
      const ownItems = await Promise.all(
        ownLeft.slice(0, limit).map(name => this.#withHintedCopy(own.get(name) as Uint8Array))
      )
      const outcome = canAsk
        ? this.#reads.withQuorumChecked(
            anyItem,
            asked,
            await this.#pageWithValues(range, { ...bounds, limit }, withTimeLeft)
          )
        : undefined
      if (outcome?.status !== 'ok')
        return withoutQuorum(
          outcome ?? {
            replied: [],
            r: request.r,
            n: this.#dependencies.protocol.owners(anyItem).length
          }
        )
      const { entries, isEnd } = joined(range, outcome, {
        entries: ownItems,
        isEnd: ownLeft.length <= limit
      })
      replied = inBoth(replied, outcome.replied)
      if (this.#reads.sourceOf(anyItem) === 'kept') from = 'kept'
      const slice = new TimeSlice(this.#dependencies.clock)
      for (const [index, entry] of entries.entries()) {
        await slice.pauseIfOver()
        const { key } = entry
        const reading = await this.#reading(entry, outcome, withTimeLeft())
        if (isUnknown(reading)) return withoutQuorum(reading)
        bounds = beyond(range, bounds, key)
        replied = inBoth(replied, reading.replied)
        // A large item is read by itself, and may have come from this device.
        if (reading.from === 'kept') from = 'kept'
        if (!hasValue(reading.record)) continue
        bytes += valueBytes(reading.record)
        if (
          items.push({ key, record: reading.record }) < range.limit &&
          bytes < (range.bytesMax ?? Infinity)
        )
          continue
        const isLast = isEnd && !entries.slice(index + 1).some(later => this.#mayHaveValue(later))
        return page(outcome, isLast ? undefined : nextAfter(itemOf(key), range.reverse))
      }
      if (isEnd) return page(outcome, undefined)
      if (endsWithReply(range, items.length, entries.length < limit))
        return page(outcome, startOf(range, bounds))
      scanned += entries.length
    }
  }

  async #withHintedCopy(key: Uint8Array): Promise<OwnItem> {
    return { key, hintedCopy: await this.#reads.hintedCopy(key) }
  }

  #mayHaveValue({ key, record, hintedCopy = emptyRecord }: Item): boolean {
    return (
      !isWhole(record) || hasValue(this.#view.stored.shown(key, mergeRecords(record, hintedCopy)))
    )
  }

  /** A gateway that has missed writes lacks their values, and each would take a get of its own. */
  async #pageWithValues(
    range: CheckedRange,
    page: Bounds & Pick<RangeCall, 'limit'>,
    withTimeLeft: () => CheckedRequestOptions
  ): Promise<RangeOutcome> {
    const outcome = await this.#page(range, { ...page, takesDigests: true }, withTimeLeft())
    const lacking = outcome.entries.filter(({ record }) => !isWhole(record))
    return outcome.status === 'ok' && outcome.hadDigests && lacking.length > singleGetsMax
      ? this.#page(range, { ...page, takesDigests: false }, withTimeLeft())
      : outcome
  }

  async #page(
    range: CheckedRange,
    page: Bounds & Pick<RangeCall, 'limit' | 'takesDigests'>,
    request: CheckedRequestOptions
  ): Promise<RangeOutcome> {
    const { calls, protocol, options } = this.#dependencies
    const { r, sloppy, timeoutMs, signal } = request
    const call: RangeCall = {
      list: listPrefix(range.list),
      ...page,
      isBackwards: range.reverse,
      r,
      sloppy,
      timeoutMs
    }
    const outcome = await calls.run(
      {
        kind: 'range',
        signal,
        bytes: 0,
        timeoutMs,
        hasIdleTimeout: hasIdleTimeout(options, request)
      },
      (id, failed, leftMs) => protocol.read(id, { ...call, timeoutMs: leftMs }, failed)
    )
    return outcome as RangeOutcome
  }

  /** Values that did not fit into the page are read by themselves, unless this device has them. */
  async #reading(
    { key, record, hintedCopy, isHere }: Item,
    { replied, r, n }: RangeOutcome,
    request: CheckedRequestOptions
  ): Promise<Reading> {
    if (!isWhole(record))
      return this.#reads.read(key, request, (await this.#view.find(key))?.confirmed)
    const ownCopy = this.#reads.mayLack(key, { status: 'ok' })
      ? await this.#reads.lastCopy(key, record, hintedCopy)
      : hintedCopy
    return this.#reads.answered(
      key,
      { kind: 'get', status: 'ok', record, replied, r, n },
      { record, hintedCopy: ownCopy, isHere },
      mustBeMet(request, 'r')
    )
  }
}

const ZERO = Uint8Array.of(0)
/** If a page lacks more values than this, it is quicker to read the page again. */
const singleGetsMax = 2
/** Extra time for the local read when waiting for the owners used up the caller's timeout. */
const localReadMs = 500

/** `isFull` is true for a reply that was cut short by its bytes. */
function endsWithReply({ isOneReply }: AskedRange, items: number, isFull: boolean): boolean {
  return isOneReply === true && items > 0 && isFull
}

function inOrder(names: Iterable<string>, { reverse }: CheckedRange): readonly string[] {
  return reverse ? [...names].sort().reverse() : [...names].sort()
}

function isWithin({ from, before }: Bounds): (name: string) => boolean {
  const [first, end] = [from, before].map(bound =>
    bound === undefined ? undefined : toMapKey(bound)
  )
  return name => (first === undefined || name >= first) && (end === undefined || name < end)
}

/**
 * Merges a page from the owners with a local page, over the range that both cover. Items that only
 * the device knows have not reached the owners yet, or were deleted and reaped there.
 */
function joined(range: CheckedRange, fromOwners: Page<Item>, own: Page<OwnItem>): Page<Item> {
  const items = new Map(fromOwners.entries.map(entry => [toMapKey(entry.key), entry]))
  for (const item of own.entries)
    items.set(toMapKey(item.key), {
      record: emptyRecord,
      ...items.get(toMapKey(item.key)),
      ...item
    })
  const names = inOrder(items.keys(), range)
  const reach = ({ entries, isEnd }: Page<OwnItem | Item>): number =>
    isEnd ? names.length : names.indexOf(toMapKey(entries.at(-1)?.key ?? ZERO)) + 1
  return {
    entries: names
      .slice(0, Math.min(reach(fromOwners), reach(own)))
      .flatMap(name => items.get(name) ?? []),
    isEnd: fromOwners.isEnd && own.isEnd
  }
}

function boundsOf({ list, from, to }: CheckedRange): Bounds {
  return {
    from: from === undefined ? undefined : itemKey(list, from),
    before: to === undefined ? undefined : itemKey(list, to)
  }
}

/** The rest of a range after a key (in reverse: before it). */
function beyond({ reverse }: CheckedRange, bounds: Bounds, key: Uint8Array): Bounds {
  return reverse ? { ...bounds, before: key } : { ...bounds, from: concatBytes(key, ZERO) }
}

/** Where the remaining range begins (in reverse: ends). */
function startOf({ reverse }: CheckedRange, { from, before }: Bounds): Uint8Array {
  return itemOf((reverse ? before : from) as Uint8Array).slice()
}

function inBoth(before: readonly string[] | undefined, now: readonly string[]): readonly string[] {
  return before === undefined ? now : before.filter(peer => now.includes(peer))
}

/** True for an item whose separate read missed its quorum, so values may be missing. */
function isUnknown({ status }: Reading): boolean {
  return status !== 'ok' && status !== 'too-large'
}
