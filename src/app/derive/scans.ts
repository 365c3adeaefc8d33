/**
 * Schedules the full scans of a materialized view's lists, for `followed-lists.ts`. A scan compares
 * the view with what it should contain, and repairs it (`page-check.ts`). The lists take turns, a
 * page at a time, so a long list does not hold up the others.
 *
 * There are two kinds of scan. A *rebuild* expects wrong rows, and runs at full speed. A *scrub*
 * expects none, and is throttled. As soon as one scrub has to repair a row, all scrubs become
 * rebuilds.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { isOutage, type Lifetime } from './lifetime.ts'

export type ScanKind = 'rebuild' | 'scrub'

export interface ScanState {
  kind: ScanKind
  /** Where the next page begins, in base64url. */
  from?: string | undefined
  /**
   * True if a scan was requested after this pass had begun, so another pass follows it. If a
   * request restarted the pass instead, a team whose members keep changing would never have its
   * last page checked.
   */
  again?: boolean
}

export interface ScannedPage {
  readonly next: Uint8Array | undefined
  readonly hasRepaired: boolean
}

interface Scanner<List> {
  scanPage(list: List, from: Uint8Array | undefined): Promise<ScannedPage>
  finished(list: List): void
}

/**
 * After each page, a scrub rests nine times as long as the page took, so it takes a tenth of the
 * time.
 */
const restFactor = 9
const restMsMax = 5000
const afterFailureMs = 2000
const rebuildsAtOnce = 4

export class Scans<List> {
  readonly #lifetime: Lifetime
  readonly #scanner: Scanner<List>
  readonly #states = new Map<List, ScanState>()
  /**
   * The lists that wait for their next page. A list is in neither queue while a page of it is read.
   */
  readonly #queues = { rebuild: new Set<List>(), scrub: new Set<List>() }

  constructor(lifetime: Lifetime, scanner: Scanner<List>) {
    this.#lifetime = lifetime
    this.#scanner = scanner
    lifetime.spawn(() => this.#work('scrub'))
    for (let at = 0; at < rebuildsAtOnce; at++) lifetime.spawn(() => this.#work('rebuild'))
  }

  get size(): number {
    return this.#states.size
  }

  get hasScrubs(): boolean {
    return this.#queues.scrub.size > 0
  }

  stateOf(list: List): ScanState | undefined {
    return this.#states.get(list)
  }

  resume(list: List, state: ScanState): void {
    this.#states.set(list, state)
    this.#queues[state.kind].add(list)
    this.#lifetime.notify()
  }

  /** Requests a scan. Each entry of the list will be checked after this call. */
  request(list: List, kind: ScanKind): void {
    const state = this.#states.get(list)
    if (state === undefined) return this.resume(list, { kind })
    const hasBegun = state.from !== undefined || !this.#queues[state.kind].has(list)
    state.again = hasBegun
    if (kind === 'rebuild') this.#unthrottle(list, state)
  }

  /** Turns all scrubs into rebuilds. */
  unthrottleAll(): void {
    for (const [list, state] of this.#states) this.#unthrottle(list, state)
  }

  #unthrottle(list: List, state: ScanState): void {
    state.kind = 'rebuild'
    if (this.#queues.scrub.delete(list)) this.resume(list, state)
  }

  async #work(kind: ScanKind): Promise<void> {
    const lifetime = this.#lifetime
    const queue = this.#queues[kind]
    for (;;) {
      await lifetime.until(() => queue.size > 0)
      const [list] = queue
      if (list === undefined) continue
      queue.delete(list)
      const beganMs = lifetime.environment.monotonicMs()
      await this.#scanNextPage(list, this.#states.get(list) as ScanState)
      const tookMs = lifetime.environment.monotonicMs() - beganMs
      // Even a rebuild sleeps, for 0 ms, to give the event loop a turn. Reading from a storage in
      // memory would never give it one.
      await lifetime.sleep(kind === 'scrub' ? Math.min(tookMs * restFactor, restMsMax) : 0)
    }
  }

  async #scanNextPage(list: List, state: ScanState): Promise<void> {
    try {
      const from = state.from === undefined ? undefined : fromBase64Url(state.from)
      const { next, hasRepaired } = await this.#scanner.scanPage(list, from)
      if (hasRepaired && state.kind === 'scrub') this.unthrottleAll()
      state.from = next && toBase64Url(next)
    } catch (error) {
      if (!isOutage(error)) this.#lifetime.report(error)
      await this.#lifetime.sleep(afterFailureMs)
      return this.resume(list, state)
    }
    if (state.from !== undefined) return this.resume(list, state)
    if (state.again === true) return this.resume(list, { kind: state.kind })
    this.#states.delete(list)
    this.#scanner.finished(list)
    this.#lifetime.notify()
  }
}
