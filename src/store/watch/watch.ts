/**
 * Watches a key or a range. Local changes are seen at once, and remote changes when an owner sends a notification. If no owner can, it is
 * polled once a second.
 *
 * A slow reader always gets the latest state: changes are coalesced while it is busy. Each read is merged into the state already shown, so
 * a stale replica cannot roll it back. Only a kept copy is replaced by the owners' answer, and state that no read has confirmed for so
 * long that a tombstone may have been reaped since.
 */
import { isStoreError } from '../../core/errors.ts'
import { equalContexts } from '../../core/versions/causal-context.ts'
import { emptyRecord, isDeleted, mergeRecords } from '../../core/versions/record.ts'
import type { Clock } from '../../ports/clock.ts'
import { hasAll } from '../../protocol/requests/quorum-read.ts'
import type { Reading } from '../requests/reads.ts'
import { pause, atMost, within } from '../runtime/wait.ts'

/** How often to check whether the key must be polled, and how often it is polled even though an owner sends notifications. */
export const watchPollMs = 1000
const watchCheckMs = 60_000
/** Delays before reading again after a notification: the owners that answer first may not have the change yet. */
const confirmMs = [100, 1000] as const
/** How long to wait for the first read before showing the local copy. */
const firstWaitMs = 100
/** Least time between two reads that changes cause. */
const changeEveryMs = 100
/** A read may take three times as long as the one before, within these bounds: a watch has no timeout option, and a link may be slow. */
const readTimeoutMs = { least: 4000, most: 300_000 } as const

/** A key or a range, as a watch reads it. */
export interface WatchSubject<State, Change> {
  /** Reads it; `undefined` if its state is unknown. `shown` is the state that the reader has. */
  read(shown: State | undefined, options: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<State | undefined>
  /** Reads only the local copies. */
  kept(): Promise<State | undefined>
  /** The state to show next. It must take back nothing that was shown. */
  merged(shown: State, read: State): State
  /** Differs between states that the reader can tell apart. */
  version(state: State): string
  change(state: State): Change
}

export interface Sourced extends Pick<Reading, 'from'> {
  /** True when it has values that only an earlier read found. */
  readonly isUnconfirmed?: boolean
}

export interface WatchParts<State, Change> extends WatchSubject<State, Change> {
  readonly clock: Clock
  readonly signal: AbortSignal | undefined
  /** True while there is nobody to ask. */
  isCutOff(): boolean
  /** Number of absences long enough for tombstones to have been reaped. */
  absences(): number
  readonly tombstoneGraceMs: number
  /** Calls `changed` when this peer stored something new for the key; returns a function that unsubscribes. */
  subscribe(changed: () => void): () => void
  /** Subscribes to changes at an owner, unless already subscribed. */
  follow(): void
  /** True while an owner sends notifications. */
  isFollowed(): boolean
  /** True once the peer is stopped. */
  isStopped(): boolean
}

/** The key's state now and after every change. Ends when the signal aborts, the peer stops, or the reader returns. */
export function watchChanges<State extends Sourced, Change>(parts: WatchParts<State, Change>): AsyncIterableIterator<Change> {
  const news = new News()
  let hasReturned = false
  const changes = follow(parts, news, () => hasReturned || parts.signal?.aborted === true || parts.isStopped())
  return {
    next: () => changes.next(),
    return: () => {
      hasReturned = true
      news.tell()
      return changes.return(undefined)
    },
    [Symbol.asyncIterator]() {
      return this
    }
  }
}

async function* follow<State extends Sourced, Change>(
  parts: WatchParts<State, Change>,
  news: News,
  hasEnded: () => boolean
): AsyncGenerator<Change, undefined, undefined> {
  const tell = (): void => news.tell()
  const unsubscribe = parts.subscribe(tell)
  const aborted = (): void => {
    unsubscribe()
    tell()
  }
  parts.signal?.addEventListener('abort', aborted, { once: true })
  let shown: State | undefined
  /** The count of absences when `shown` was read, and the wall time at which it was last confirmed: monotonic time stops during sleep. */
  let absences = parts.absences()
  let confirmedMs = 0
  const isRecent = (): boolean =>
    absences === parts.absences() && Math.abs(parts.clock.wallMs() - confirmedMs) <= parts.tombstoneGraceMs / 2
  try {
    for await (const [reading, askedMs] of readings(parts, news, () => (isRecent() ? shown : undefined), hasEnded)) {
      if (hasEnded()) return undefined
      // The owners' answer replaces a kept copy.
      const isOutdated = !isRecent() || (shown?.from === 'kept' && reading?.from === 'owners')
      const next = shown === undefined || reading === undefined || isOutdated ? reading : parts.merged(shown, reading)
      if (next === undefined) continue
      absences = parts.absences()
      const isNews = shown?.from !== next.from || parts.version(shown) !== parts.version(next)
      shown = next
      if (isOutdated || next.isUnconfirmed !== true) confirmedMs = askedMs
      if (isNews) yield parts.change(next)
    }
    return undefined
  } finally {
    unsubscribe()
    parts.signal?.removeEventListener('abort', aborted)
  }
}

/** What is known of the key now, and after each change, with the wall time at which it was asked for. */
async function* readings<State extends Sourced>(
  parts: WatchParts<State, unknown>,
  news: News,
  shown: () => State | undefined,
  hasEnded: () => boolean
): AsyncGenerator<readonly [State | undefined, askedMs: number], void, undefined> {
  // What is shown must not grow too old to be merged.
  const checkMs = Math.min(watchCheckMs, parts.tombstoneGraceMs / 4)
  let askedMs = 0
  let timeoutMs: number = readTimeoutMs.least
  const read = async (): Promise<State | undefined> => {
    const startMs = parts.clock.monotonicMs()
    askedMs = parts.clock.wallMs()
    const found = await readOnce(() => parts.read(shown(), { timeoutMs, ...(parts.signal && { signal: parts.signal }) }))
    timeoutMs = Math.ceil(Math.min(Math.max(3 * (parts.clock.monotonicMs() - startMs), readTimeoutMs.least), readTimeoutMs.most))
    return found
  }
  let nextChangeMs = Number.NEGATIVE_INFINITY
  let reading = read()
  let pausesMs: number[] = [...confirmMs]
  const isLate = (await atMost(parts.clock, firstWaitMs, Promise.allSettled([reading]))) === undefined
  if (isLate) yield [await readOnce(() => parts.kept()), askedMs]
  while (!hasEnded()) {
    const found = await reading
    yield [found, askedMs]
    if (hasEnded()) return
    parts.follow()
    const readMs = parts.clock.monotonicMs()
    const pauseMs = pausesMs.shift()
    const absences = parts.absences()
    // While this peer is cut off, its kept copy changes only locally and needs no polling.
    const isToAsk = (): boolean => {
      if (parts.isCutOff()) return shown()?.from !== 'kept'
      if (absences !== parts.absences()) return true
      return found?.from !== 'owners' || pauseMs !== undefined || !parts.isFollowed() || parts.clock.monotonicMs() - readMs >= checkMs
    }
    await news.within(pauseMs ?? watchPollMs, parts.clock)
    while (!news.isThere && !isToAsk()) await news.within(watchPollMs, parts.clock)
    if (news.isThere && !hasEnded()) {
      const earlyMs = nextChangeMs - parts.clock.monotonicMs()
      if (earlyMs > 0) await pause(parts.clock, earlyMs)
      nextChangeMs = parts.clock.monotonicMs() + changeEveryMs
      pausesMs = [...confirmMs]
    }
    if (hasEnded()) return
    news.forget()
    reading = read()
  }
}

/** Merges a reading of a key into what was shown. */
export function mergedReading(shown: Reading, reading: Reading): Reading & Sourced {
  // A deleted key whose tombstone was reaped starts with a fresh history.
  const isAnew = isDeleted(shown.record) && equalContexts(reading.record.context, emptyRecord.context)
  const record = isAnew ? emptyRecord : mergeRecords(shown.record, reading.record)
  return { ...reading, record, isUnconfirmed: !hasAll(reading.record, record) }
}

export function versionOfReading({ record: { siblings } }: Reading): string {
  return siblings.map(({ dot }) => `${dot.actor}:${dot.counter}`).join()
}

/** A failed read counts as no change; the next may succeed. A missing grant ends the watch. */
async function readOnce<State>(read: () => Promise<State | undefined>): Promise<State | undefined> {
  try {
    return await read()
  } catch (error) {
    if (isStoreError(error) && error.code === 'ERR_FORBIDDEN') throw error
    return undefined
  }
}

/** A change flag that can be awaited. */
class News {
  isThere = false
  #wake: () => void = () => undefined

  tell(): void {
    this.isThere = true
    this.#wake()
  }

  forget(): void {
    this.isThere = false
  }

  /** Resolves when there is news, after `timeoutMs` at the latest. */
  async within(timeoutMs: number, clock: Clock): Promise<void> {
    if (this.isThere) return
    await within(clock, timeoutMs, done => (this.#wake = done))
  }
}
