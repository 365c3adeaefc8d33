/**
 * Asks the owners for keys. Edits that begin together, as those of a batch do, share one quorum read
 * for each *page* of a list's items, because all items of a list have the same owners.
 *
 * A page is only a short cut. Each key for which it has no plain answer gets a read of its own, which
 * knows what to do about fallbacks, large values and missed quorums. A page does no read repair: the
 * write that follows an edit's read reaches every owner.
 */
import { compareBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { rangeRowsMax, siblingsMax } from '../../../dynamo/core/limits.ts'
import { listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import { emptyRecord, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { GetOutcome, RangeOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { GetCall } from '../../../dynamo/protocol/requests/get-coordinator.ts'
import type { RangeCall } from '../../../dynamo/protocol/requests/range-coordinator.ts'
import { hasIdleTimeout } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'

type Dependencies = Pick<Run, 'protocol' | 'calls' | 'clock' | 'metrics' | 'tickets' | 'options'>
type Untimed<Call> = Omit<Call, 'r' | 'sloppy' | 'timeoutMs'>

/**
 * Fewer items are read one by one. An owner serves only a few pages at a time, and a single get is
 * better at avoiding a slow owner.
 */
const pageItemsMin = 16

interface WaitingGet {
  readonly key: Uint8Array
  readonly item: Uint8Array
  readonly resolve: (outcome: GetOutcome | Promise<GetOutcome>) => void
}

interface Page {
  readonly list: Uint8Array
  readonly request: CheckedRequestOptions
  readonly gets: WaitingGet[]
}

export class PagedGets {
  readonly #dependencies: Dependencies
  /** The pages that still take further gets, by their list. */
  readonly #open = new Map<string, Page>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** `known` holds confirmed values that the caller has already; they are not transferred again. */
  alone(key: Uint8Array, request: CheckedRequestOptions, known?: WholeRecord): Promise<GetOutcome> {
    this.#dependencies.metrics.count('get.started')
    return this.#call('read', { key, known }, request) as Promise<GetOutcome>
  }

  /**
   * Like {@link alone}. The first get of a list leaves at once, since most edits come by themselves.
   * Those that follow it within a microtask share a page.
   */
  together(key: Uint8Array, request: CheckedRequestOptions): Promise<GetOutcome> {
    const [list, item] = partsOf(key) ?? []
    if (list === undefined || item === undefined) return this.alone(key, request)
    const isFirst = !this.#open.has(toMapKey(list))
    const { gets } = this.#pageFor(list, request)
    if (isFirst) return this.alone(key, request)
    return new Promise(resolve => gets.push({ key, item, resolve }))
  }

  #pageFor(list: Uint8Array, request: CheckedRequestOptions): Page {
    const name = toMapKey(list)
    const open = this.#open.get(name)
    if (open && open.gets.length < rangeRowsMax && this.#areAlike(open.request, request))
      return open
    const page = { list, request, gets: [] }
    this.#open.set(name, page)
    void Promise.resolve().then(() => {
      if (this.#open.get(name) === page) this.#open.delete(name)
      return this.#read(page)
    })
    return page
  }

  #areAlike(a: CheckedRequestOptions, b: CheckedRequestOptions): boolean {
    const { options } = this.#dependencies
    return (
      (['r', 'sloppy', 'timeoutMs', 'signal', 'retryOnOverload'] as const).every(
        name => a[name] === b[name]
      ) && hasIdleTimeout(options, a) === hasIdleTimeout(options, b)
    )
  }

  /** Answers each get of the page. It never rejects. */
  async #read({ list, request, gets }: Page): Promise<void> {
    const { clock, tickets } = this.#dependencies
    const prefix = listPrefix(list)
    // A grant may cover single items, and not their list.
    if (gets.length < pageItemsMin || tickets?.grants('list', prefix) === false)
      return gets.forEach(({ key, resolve }) => resolve(this.alone(key, request)))
    // The page gets half of the time, so that the single gets have some too.
    const [sinceMs, halfMs] = [clock.monotonicMs(), Math.ceil(request.timeoutMs / 2)]
    gets.sort((a, b) => compareBytes(a.item, b.item))
    const call: Untimed<RangeCall> = {
      list: prefix,
      items: gets.map(({ item }) => item),
      // A server of 0.10.0 does not get `items`, and answers with the range that they span.
      from: gets[0]?.key,
      before: Uint8Array.of(...(gets.at(-1) as WaitingGet).key, 0),
      limit: Math.min(gets.length + 1, rangeRowsMax),
      isBackwards: false,
      takesDigests: true
    }
    // If this call fails, as when it is aborted, each single get reports the cause.
    const page = await this.#call('range', call, { ...request, timeoutMs: halfMs }).catch(
      () => undefined
    )
    const outcomeOf = page?.kind === 'range' && page.status === 'ok' ? outcomesIn(page) : undefined
    const leftMs = Math.floor(request.timeoutMs - (clock.monotonicMs() - sinceMs))
    const rest = { ...request, timeoutMs: Math.max(leftMs, halfMs) }
    for (const { key, resolve } of gets) resolve(outcomeOf?.(key) ?? this.alone(key, rest))
  }

  #call(
    kind: 'read' | 'range',
    asked: Untimed<GetCall> | Untimed<RangeCall>,
    request: CheckedRequestOptions
  ): ReturnType<Run['calls']['run']> {
    const { calls, protocol, options } = this.#dependencies
    const { r, timeoutMs, sloppy, signal } = request
    return calls.run(
      {
        kind,
        signal,
        bytes: 0,
        timeoutMs,
        hasIdleTimeout: hasIdleTimeout(options, request),
        retryOnOverload: request.retryOnOverload ?? options.retryOnOverload
      },
      (call, failed, leftMs) =>
        protocol.read(call, { ...asked, r, sloppy, timeoutMs: leftMs }, failed)
    )
  }
}

/**
 * Returns what a page says of each key. It says nothing of a key behind the end of a reply that was
 * cut short, of a record that lacks values, or of one so crowded that an owner may have refused more.
 */
function outcomesIn(page: RangeOutcome): (key: Uint8Array) => GetOutcome | undefined {
  const { entries, isEnd, replied, r, n } = page
  const byName = new Map(entries.map(entry => [toMapKey(entry.key), entry]))
  const last = entries.at(-1)?.key
  return key => {
    const isReached = isEnd || (last !== undefined && compareBytes(key, last) <= 0)
    const { record = emptyRecord, isHere = false } = byName.get(toMapKey(key)) ?? {}
    if (!isReached || !isWhole(record) || record.siblings.length > siblingsMax) return undefined
    return { kind: 'get', status: 'ok', record, isHere, replied, r, n }
  }
}
