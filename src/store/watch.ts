/**
 * Follows one key: what this peer stores is seen at once, and what others store as soon as an owner tells. Where none can, others are asked once a second.
 *
 * A slow reader loses no last state: while it is busy, changes are folded into the newest one. What was shown once is never taken
 * back by a replica that has not heard of it yet: each read is merged into what was shown before. Only what this peer kept, or has shown before a long
 * absence, gives way to what the owners say.
 */
import { equalContexts } from '../core/versions/causal-context.ts'
import { emptyRecord, isDeleted, mergeRecords, type WholeRecord } from '../core/versions/record.ts'
import type { Clock } from '../ports/clock.ts'
import type { WatchChange } from './api.ts'
import type { Reading } from './reads.ts'

/** How often it is looked whether others must be asked: nobody tells, or the way to them has changed; and how often they are asked although one tells. */
export const watchPollMs = 1000
const watchCheckMs = 60_000
/** Pauses after which the owners are asked again once one has told of a change: those that answer first may not have it yet. */
const confirmMs = [100, 1000] as const
/** Time after which a reader that has seen nothing yet is shown what this peer keeps. */
const firstPatienceMs = 100
/** A read may take three times as long as the one before, within these bounds: nobody names a time for a watch, and a link may be slow. */
const readTimeoutMs = { least: 4000, most: 300_000 } as const

export interface WatchParts {
  readonly clock: Clock
  readonly signal: AbortSignal | undefined
  /** What is known of the key, `undefined` when nothing is. Of what was `shown` before, values do not travel again. */
  read(shown: WholeRecord | undefined, timeoutMs: number): Promise<Reading | undefined>
  /** The same without asking others. */
  kept(): Promise<Reading | undefined>
  /** What was read as the reader sees it. */
  change(reading: Reading): WatchChange
  /** True while there is nobody to ask. */
  isCutOff(): boolean
  /** How often this peer was away for so long that deletes may have been forgotten since. */
  absences(): number
  /** Calls `changed` when this peer stored something new for the key; returns how to stop that. */
  subscribe(changed: () => void): () => void
  /** Has an owner tell of changes; nothing where one does already. */
  follow(): void
  /** True while it does. */
  isFollowed(): boolean
  /** True once the peer is stopped. */
  isStopped(): boolean
}

/** The key's state now and after every change. Ends when the signal aborts, the peer stops, or the reader returns. */
export function watchKey(parts: WatchParts): AsyncIterableIterator<WatchChange> {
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

async function* follow(parts: WatchParts, news: News, hasEnded: () => boolean): AsyncGenerator<WatchChange, undefined, undefined> {
  const tell = (): void => news.tell()
  const unsubscribe = parts.subscribe(tell)
  parts.signal?.addEventListener('abort', tell, { once: true })
  let shown: Reading | undefined
  let absences = parts.absences()
  try {
    for await (const reading of readings(parts, news, () => shown, hasEnded)) {
      if (hasEnded()) return undefined
      const isOutdated = absences !== parts.absences()
      const next = shown === undefined || reading === undefined || isOutdated ? reading : withNews(shown, reading)
      if (next === undefined) continue
      absences = parts.absences()
      if (shown !== undefined && !isNews(shown, next)) continue
      shown = next
      yield parts.change(next)
    }
    return undefined
  } finally {
    unsubscribe()
    parts.signal?.removeEventListener('abort', tell)
  }
}

/** What is known of the key now, and after each change. */
async function* readings(
  parts: WatchParts,
  news: News,
  shown: () => Reading | undefined,
  hasEnded: () => boolean
): AsyncGenerator<Reading | undefined, void, undefined> {
  let timeoutMs: number = readTimeoutMs.least
  const read = async (): Promise<Reading | undefined> => {
    const startMs = parts.clock.monotonicMs()
    const found = await readOnce(() => parts.read(shown()?.record, timeoutMs))
    timeoutMs = Math.ceil(Math.min(Math.max(3 * (parts.clock.monotonicMs() - startMs), readTimeoutMs.least), readTimeoutMs.most))
    return found
  }
  let reading = read()
  let pausesMs: number[] = [...confirmMs]
  if (await isLate(reading, parts.clock)) yield await readOnce(() => parts.kept())
  while (!hasEnded()) {
    yield await reading
    parts.follow()
    const readMs = parts.clock.monotonicMs()
    const pauseMs = pausesMs.shift()
    // What this peer keeps changes by its own doing alone.
    const isToAsk = (): boolean => {
      if (parts.isCutOff()) return shown()?.from !== 'kept'
      return shown()?.from === 'kept' || pauseMs !== undefined || !parts.isFollowed() || parts.clock.monotonicMs() - readMs >= watchCheckMs
    }
    await news.within(pauseMs ?? watchPollMs, parts.clock)
    while (!news.isThere && !isToAsk()) await news.within(watchPollMs, parts.clock)
    if (news.isThere) pausesMs = [...confirmMs]
    news.forget()
    reading = read()
  }
}

async function isLate(reading: Promise<unknown>, clock: Clock): Promise<boolean> {
  return new Promise(resolve => {
    const cancel = clock.schedule(firstPatienceMs, () => resolve(true))
    void reading.then(() => {
      cancel()
      resolve(false)
    })
  })
}

/** What the reader is to be shown after `reading`: what was kept gives way to what owners say, everything else is merged. */
function withNews(shown: Reading, reading: Reading): Reading {
  if (shown.from === 'kept' && reading.from === 'owners') return reading
  // A deleted key of which nothing is left anywhere starts anew.
  const isAnew = isDeleted(shown.record) && equalContexts(reading.record.context, emptyRecord.context)
  return { ...reading, record: isAnew ? emptyRecord : mergeRecords(shown.record, reading.record) }
}

/** Who says so is news, too: whoever shows it need not ask again. */
function isNews(shown: Reading, next: Reading): boolean {
  return shown.from !== next.from || dots(shown.record) !== dots(next.record)
}

function dots({ siblings }: WholeRecord): string {
  return siblings.map(({ dot }) => `${dot.actor}:${dot.counter}`).join()
}

/** One read; a failed one is nothing new, the next may succeed. */
async function readOnce(read: () => Promise<Reading | undefined>): Promise<Reading | undefined> {
  try {
    return await read()
  } catch {
    return undefined
  }
}

/** Whether something happened since it was last looked at, and waiting for it. */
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

  /** Resolves when there is news, after `patienceMs` at the latest. */
  async within(patienceMs: number, clock: Clock): Promise<void> {
    if (this.isThere) return
    await new Promise<void>(resolve => {
      const cancel = clock.schedule(patienceMs, resolve)
      this.#wake = () => {
        cancel()
        resolve()
      }
    })
  }
}
