/**
 * Reads one page of a list, in order. It asks the owners for items until the page is full or the
 * range has ended, and merges in the items that only this device has. `range-scan.ts` holds the
 * progress. If the owners do not answer, the state of that scan decides the result:
 *
 * - `unstarted` (nothing is read yet): the page comes from the local view. A call with an explicit
 *   quorum fails instead.
 * - `partial` (some items are read): the items so far are the page, and the caller's next page
 *   resumes behind them.
 *
 * Invariant: the local view marks a span as complete only if the owners have answered for all of it.
 *
 * The *local view* is what this device shows: its cached copies and its own writes. A *hinted copy*
 * is a record that this peer has yet to hand to an owner. A record *is whole* if it came with all
 * its values, and not only with their sizes. The result's field `isWhole` is another matter: it is
 * false if the page may lack items.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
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
import { RangeScan, type Bounds, type RangeReading } from './range-scan.ts'
import type { Reading, Reads } from './reads.ts'
import { hasIdleTimeout } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import { forwards } from '../../engine/runtime/sorted-rows.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { isHistoryList } from '../../support/history-lists.ts'
import type { LocalView } from '../local/local-view.ts'
import { namesWithin } from '../local/span-sets.ts'
import { nextAfter, type Span } from '../local/spans.ts'
import { hasValue, itemOf } from '../local/stored-view.ts'

interface AskedRange extends CheckedRange {
  /**
   * Ends the page with the first reply that has reached its limit of bytes. If the connection then
   * breaks, only that one reply has to be read again.
   */
  readonly isOneReply?: boolean
}

/** An item that this device knows, and that the owners may lack. */
interface LocalItem {
  readonly key: Uint8Array
  readonly hintedCopy: WholeRecord | undefined
}

type Item = RangeOutcome['entries'][number] & Partial<LocalItem>

interface Page<Entry> {
  readonly entries: readonly Entry[]
  readonly isEnd: boolean
}

/** A read that too few owners have answered, with the items of those that did. */
type MissedQuorum = Pick<Reading, 'replied' | 'r' | 'n'> & Partial<Page<Item>>

type RangeDependencies = Pick<Run, 'protocol' | 'calls' | 'clock' | 'tickets' | 'options'>

export class Ranges {
  readonly #dependencies: RangeDependencies
  readonly #view: LocalView
  readonly #reads: Reads
  /** For each list that is being read in long pages: who has answered the last, and how soon. */
  readonly #quickest = new RecentMap<string, RangeCall['quickest']>(pagedListsMax)

  constructor(dependencies: RangeDependencies, view: LocalView, reads: Reads) {
    this.#view = view
    this.#dependencies = dependencies
    this.#reads = reads
  }

  async read(range: AskedRange, asked: CheckedRequestOptions): Promise<RangeReading> {
    this.#dependencies.tickets?.mustGrant('list', listPrefix(range.list))
    // `markComplete` tells the local view that it has every item from the range's start up to
    // `next`.
    const markComplete = this.#view.pages.begin(range)
    const { protocol } = this.#dependencies
    // `isPartlySynced` is true during a full replica's first download. It is taken before the scan,
    // because the download may end meanwhile, and the items that were read before that would still
    // have holes.
    const { isPartlySynced } = protocol
    const reading = await this.#scanUntilFull(range, asked)
    if (isPartlySynced || protocol.isOrphaned(range.list)) return { ...reading, isWhole: false }
    // A history reads a short range for each entry, and only from this device's replica. Marks would
    // cost each such read a commit, and tell nobody anything.
    if (reading.status === 'ok' && reading.from === 'owners' && !isHistoryList(range.list))
      markComplete(reading.next)
    return reading
  }

  /**
   * Reads the page, and skips deleted items. Once many items were skipped, each request asks for as
   * many as have been scanned so far. That saves round trips, because a list used as a queue starts
   * with a long run of tombstones.
   */
  async #scanUntilFull(range: AskedRange, asked: CheckedRequestOptions): Promise<RangeReading> {
    const isQuorumExplicit = mustBeMet(asked, 'r')
    const anyItem = itemKey(range.list, placeholderItem)
    const request = isQuorumExplicit ? asked : { ...asked, r: this.#reads.quorum(anyItem, asked.r) }
    const endsAtMs = this.#dependencies.clock.monotonicMs() + request.timeoutMs
    const withTimeLeft = (): CheckedRequestOptions => ({
      ...request,
      timeoutMs: Math.max(Math.ceil(endsAtMs - this.#dependencies.clock.monotonicMs()), 1)
    })
    const scan = new RangeScan(range)
    const localNames = await this.#view.namesIn(range)
    // The result if too few owners answer, as the opening comment lists it.
    const withoutQuorum = (missed: MissedQuorum): Promise<RangeReading> => {
      if (scan.state === 'partial') return Promise.resolve(scan.partialPage(missed))
      if (isQuorumExplicit) return Promise.resolve(failedReading(missed))
      return this.#readLocally(range, missed, endsAtMs)
    }
    // Each round asks the owners for one page, merges the local items of the same span into it, and
    // adds the items to the scan until that is full.
    for (let scanned = 0; ;) {
      // One extra item shows whether there is another page.
      const limit = Math.min(Math.max(range.limit + 1, scanned), rangeRowsMax)
      const canAsk = await this.#reads.canAsk(anyItem, request.r, isQuorumExplicit)
      const localNamesLeft = canAsk ? namesWithin(localNames, spanOfBounds(scan.remaining)) : []
      const localItems = await Promise.all(
        firstOf(localNamesLeft, limit, range).map(name => this.#withHintedCopy(fromMapKey(name)))
      )
      if (!canAsk) {
        const n = this.#dependencies.protocol.owners(anyItem).length
        return withoutQuorum({ replied: [], r: request.r, n })
      }
      const local = { entries: localItems, isEnd: localNamesLeft.length <= limit }
      const ask = (count: number): Promise<RangeOutcome> =>
        this.#pageWithValues(range, { ...scan.remaining, limit: count }, withTimeLeft)
      // An owner's reply is also limited in bytes, so an earlier round may have filled only a part
      // of the page. If no deleted item has been skipped so far, this round asks only for the items
      // that are still `needed`, including the extra one. If one of those proves to be deleted, the
      // answer may not show whether the range goes on. The request is then repeated with the full
      // `limit`.
      const needed = scanned === scan.items.length ? range.limit + 1 - scanned : limit
      let answer = await ask(Math.min(needed, limit))
      if (needed < limit && this.#hasDeletedItem(range, answer, local)) answer = await ask(limit)
      const outcome = this.#reads.withQuorumChecked(anyItem, asked, answer)
      if (outcome.status !== 'ok') return withoutQuorum(outcome)
      const { entries, isEnd } = mergePages(range, outcome, local)
      scan.addSource(this.#reads.sourceOf(anyItem), outcome.replied)
      const slice = new TimeSlice(this.#dependencies.clock)
      for (const [index, entry] of entries.entries()) {
        const { key, record } = entry
        const paused = slice.pauseAfterRow(valueBytes(record))
        if (paused !== undefined) await paused
        const read = this.#readingOfItem(entry, outcome, anyItem, request, withTimeLeft)
        const reading = read instanceof Promise ? await read : read
        if (isUnknown(reading)) return withoutQuorum(reading)
        scan.advance(key, reading)
        if (scan.state !== 'full') continue
        const isLast = isEnd && !entries.slice(index + 1).some(later => this.#mayHaveValue(later))
        return scan.page(outcome, isLast ? undefined : nextAfter(itemOf(key), range.reverse))
      }
      if (isEnd) return scan.page(outcome, undefined)
      // The range goes on, so a reply with fewer items than its limit was cut short by its bytes.
      const isReplyFull = entries.length < limit
      if (range.isOneReply === true && scan.items.length > 0 && isReplyFull)
        return scan.partialPage(outcome)
      scanned += entries.length
    }
  }

  /** Answers from the local view, which also gets the items of those owners that did answer. */
  async #readLocally(
    range: CheckedRange,
    missed: MissedQuorum,
    endsAtMs: number
  ): Promise<RangeReading> {
    const untilMs = Math.max(endsAtMs, this.#dependencies.clock.monotonicMs() + localReadMs)
    const partialAnswers = (missed.entries ?? []).flatMap(({ key, record }) =>
      isWhole(record) ? [{ key, record }] : []
    )
    await Promise.all(
      partialAnswers.map(({ key, record }) => this.#view.applyPartialAnswer(key, record))
    )
    const cached = await this.#view.range(range, { partialAnswers, untilMs })
    const failed = failedReading(missed)
    return cached === undefined ? failed : { ...failed, status: 'ok', ...cached }
  }

  async #withHintedCopy(key: Uint8Array): Promise<LocalItem> {
    return { key, hintedCopy: await this.#reads.hintedCopy(key) }
  }

  #mayHaveValue({ key, record, hintedCopy = emptyRecord }: Item): boolean {
    return (
      !isWhole(record) || hasValue(this.#view.stored.shown(key, mergeRecords(record, hintedCopy)))
    )
  }

  #hasDeletedItem(range: CheckedRange, answer: RangeOutcome, local: Page<LocalItem>): boolean {
    if (answer.status !== 'ok') return false
    return mergePages(range, answer, local).entries.some(item => !this.#mayHaveValue(item))
  }

  /**
   * Reads a page with its values. At first only one owner sends values, and the others send
   * digests. If that owner has missed writes, the values of those writes are missing, and each
   * would take a get of its own. So such a page is read again in full.
   */
  async #pageWithValues(
    range: CheckedRange,
    page: Bounds & Pick<RangeCall, 'limit'>,
    withTimeLeft: () => CheckedRequestOptions
  ): Promise<RangeOutcome> {
    const outcome = await this.#askForPage(range, { ...page, takesDigests: true }, withTimeLeft())
    const lacking = outcome.entries.filter(({ record }) => !isWhole(record))
    return outcome.status === 'ok' && outcome.hadDigests && lacking.length > singleGetsMax
      ? this.#askForPage(range, { ...page, takesDigests: false }, withTimeLeft())
      : outcome
  }

  async #askForPage(
    range: CheckedRange,
    page: Bounds & Pick<RangeCall, 'limit' | 'takesDigests'>,
    request: CheckedRequestOptions
  ): Promise<RangeOutcome> {
    const { calls, protocol, options, clock } = this.#dependencies
    const listName = toMapKey(range.list)
    const quickest = this.#quickest.take(listName)
    const isFirstPage = (range.reverse ? page.before : page.from) === undefined
    const startMs = clock.monotonicMs()
    const { r, sloppy, timeoutMs, signal } = request
    const call: RangeCall = {
      list: listPrefix(range.list),
      ...page,
      isBackwards: range.reverse,
      r,
      sloppy,
      timeoutMs,
      quickest: isFirstPage ? undefined : quickest
    }
    const outcome = (await calls.run(
      {
        kind: 'range',
        signal,
        bytes: 0,
        timeoutMs,
        hasIdleTimeout: hasIdleTimeout(options, request),
        retryOnOverload: request.retryOnOverload ?? options.retryOnOverload
      },
      (id, failed, leftMs) => protocol.read(id, { ...call, timeoutMs: leftMs }, failed)
    )) as RangeOutcome
    // A short reply amid long ones only fills a page up, and says nothing of the next one's time.
    const waitMs =
      outcome.entries.length >= longPageItems
        ? 2 * (clock.monotonicMs() - startMs) + spareWaitMs
        : call.quickest?.waitMs
    if (outcome.status === 'ok' && !outcome.isEnd && waitMs !== undefined)
      this.#quickest.set(listName, { peers: outcome.replied, waitMs })
    return outcome
  }

  /**
   * Values that did not fit into the page are read by themselves, unless this device has them. The
   * usual item needs no further read, and gets no promise.
   */
  #readingOfItem(
    { key, record, hintedCopy, isHere }: Item,
    { replied, r, n }: RangeOutcome,
    anyItem: Uint8Array,
    request: CheckedRequestOptions,
    withTimeLeft: () => CheckedRequestOptions
  ): Reading | Promise<Reading> {
    if (!isWhole(record))
      return this.#view
        .find(key)
        .then(known => this.#reads.read(key, withTimeLeft(), known?.confirmed))
    const answered = (ownCopy: WholeRecord | undefined): Reading =>
      this.#reads.answered(
        key,
        { kind: 'get', status: 'ok', record, replied, r, n },
        { record, hintedCopy: ownCopy, isHere },
        mustBeMet(request, 'r'),
        // All items of a list have the same owners, and those of `anyItem` are cached.
        this.#reads.sourceOf(anyItem)
      )
    return this.#reads.mayLack(key, { status: 'ok' })
      ? this.#reads.lastCopy(key, record, hintedCopy).then(answered)
      : answered(hintedCopy)
  }
}

/** A made-up item, whose key stands for its list when the owners are looked up. */
const placeholderItem = Uint8Array.of(0)
/** If a page lacks more values than this, it is quicker to read the page again. */
const singleGetsMax = 2
/** A shorter page costs so little that the next one is asked of all owners at once. */
const longPageItems = 100
/** The most lists for which the quickest owners are remembered. */
const pagedListsMax = 64
/** The quickest owners get twice the time of their last page, and this much more. */
const spareWaitMs = 20
/** Extra time for the local read when waiting for the owners used up the caller's timeout. */
const localReadMs = 500

function failedReading({ replied, r, n }: MissedQuorum): RangeReading {
  return {
    status: 'quorum',
    from: 'kept',
    items: [],
    next: undefined,
    isWhole: false,
    replied,
    r,
    n
  }
}

function inOrder(names: Iterable<string>, { reverse }: CheckedRange): readonly string[] {
  return reverse ? [...names].sort().reverse() : [...names].sort()
}

/** The first `count` of some ascending names, in the order of the range. */
function firstOf(names: readonly string[], count: number, { reverse }: CheckedRange): string[] {
  return reverse ? names.slice(-count).reverse() : names.slice(0, count)
}

function spanOfBounds({ from, before }: Bounds): Span {
  return {
    from: from === undefined ? forwards.start : toMapKey(from),
    before: before === undefined ? forwards.end : toMapKey(before)
  }
}

/**
 * Merges a page from the owners with a local page, over the range that both cover. Items that only
 * the device knows have not reached the owners yet, or were deleted and reaped there.
 */
function mergePages(
  range: CheckedRange,
  fromOwners: Page<Item>,
  local: Page<LocalItem>
): Page<Item> {
  if (local.entries.length === 0) return fromOwners
  const items = new Map(fromOwners.entries.map(entry => [toMapKey(entry.key), entry]))
  for (const { key, hintedCopy } of local.entries) {
    const name = toMapKey(key)
    const { record = emptyRecord, isHere = false } = items.get(name) ?? {}
    items.set(name, { key, record, isHere, hintedCopy })
  }
  const names = inOrder(items.keys(), range)
  // The *reach* of a page is how many of the names it covers. Beyond that, it may lack items.
  const reach = ({ entries, isEnd }: Page<LocalItem | Item>): number =>
    isEnd ? names.length : names.indexOf(toMapKey(entries.at(-1)?.key ?? placeholderItem)) + 1
  return {
    entries: names
      .slice(0, Math.min(reach(fromOwners), reach(local)))
      .map(name => items.get(name) as Item),
    isEnd: fromOwners.isEnd && local.isEnd
  }
}

/** True for an item whose separate read missed its quorum, so values may be missing. */
function isUnknown({ status }: Reading): boolean {
  return status !== 'ok' && status !== 'too-large'
}
