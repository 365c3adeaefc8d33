/**
 * Stands in for the feed while a list has only owners of wire version 1. They say that a list has
 * changed, and not how. So the list is read again, and compared with what the reader was given.
 * These pages have no cursor.
 */
import { concatBytes, toMapKey } from '../../core/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { feedItemsMax } from '../../core/limits.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import type { FollowedPage } from '../../protocol/feed/follower.ts'
import { checkOf, plus } from '../../protocol/feed/list-sums.ts'
import type { CallOutcome } from '../../protocol/machine/effect.ts'
import { watchName, type Watched } from '../../protocol/requests/watch-server.ts'
import type { KeyCopy } from '../../protocol/wire/messages.ts'
import type { Protocol } from '../engine/protocol.ts'
import type { Watchers } from '../engine/reporter.ts'
import type { Run } from '../engine/run.ts'
import type { FeedPage } from './feed-page.ts'

/**
 * Delays before reading again after a notice: the owners that answer first may not have the change
 * yet.
 */
const confirmMs = [100, 1000] as const
/** The pause between two reads without a lease, and with one. */
const rereadMs = { poll: 1000, check: 60_000 } as const
/** A feed has no timeout option, and a link may be slow. */
const timeoutMs = 30_000

type Item = FollowedPage['items'][number]
export type Page = FollowedPage & Pick<FeedPage, 'isNotice'>

export class Rereading {
  readonly #run: Run
  readonly #watched: Watched
  readonly #tell: () => void
  readonly #ended = new AbortController()
  /** What each item that the reader has adds to the check, by the item's key. */
  readonly #checks = new Map<string, { readonly key: Uint8Array; readonly check: number }>()
  /**
   * What the next read is: the start of a reset, a look at the state that `'now'` means, a search
   * for changes, or left to the reader.
   */
  #next: 'reset' | 'now' | 'changes' | 'notice'
  #pausesMs: number[] = [...confirmMs]
  #isDue = true
  #cancelPause: () => void = () => undefined

  /** `tell` is called when {@link pages} has work to do. */
  constructor(
    run: Run,
    watchers: Watchers,
    prefix: Uint8Array,
    first: 'reset' | 'now' | 'notice',
    tell: () => void
  ) {
    this.#run = run
    this.#watched = { key: prefix, isList: true }
    this.#tell = tell
    this.#next = first
    const name = watchName(this.#watched)
    const noticed = (): void => {
      this.#pausesMs = [...confirmMs]
      this.#due()
    }
    const others = watchers.get(name) ?? new Set()
    watchers.set(name, others.add(noticed))
    run.protocol.follow(this.#watched)
    this.#ended.signal.addEventListener('abort', () => {
      this.#cancelPause()
      if (!others.delete(noticed) || others.size > 0) return
      watchers.delete(name)
      run.protocol.unfollow(this.#watched)
    })
  }

  end(): void {
    this.#ended.abort()
  }

  /** Reads the list if that is due. `undefined` says that the owners did not answer. */
  async *pages(): AsyncGenerator<Page | undefined, void, undefined> {
    if (!this.#isDue) return
    this.#isDue = false
    this.#cancelPause()
    const isRead =
      this.#run.connectivity.isOnline && (yield* this.#next === 'notice' ? notice() : this.#read())
    if (!isRead) yield undefined
    const readMs = this.#run.clock.monotonicMs()
    const pause = (ms: number, isDue: () => boolean): void => {
      if (!this.#ended.signal.aborted)
        this.#cancelPause = this.#run.clock.schedule(ms, () =>
          isDue() ? this.#due() : pause(ms, isDue)
        )
    }
    const soonMs = isRead ? this.#pausesMs.shift() : rereadMs.poll
    const isStale = (): boolean =>
      !this.#run.protocol.isFollowed(this.#watched) ||
      this.#run.clock.monotonicMs() - readMs >= rereadMs.check
    pause(soonMs ?? rereadMs.poll, () => soonMs !== undefined || isStale())
  }

  #due(): void {
    this.#isDue = true
    this.#tell()
  }

  async *#read(): AsyncGenerator<Page, boolean, undefined> {
    const kind = this.#next
    const gone = new Map(this.#checks)
    const page = {
      cursor: [],
      isPartial: kind === 'reset',
      isCurrent: kind === 'changes',
      check: undefined,
      owner: undefined
    }
    if (kind !== 'changes') this.#checks.clear()
    for (let from: Uint8Array | undefined, reset = kind === 'reset'; ; reset = false) {
      const range = {
        list: this.#watched.key,
        from,
        before: undefined,
        limit: feedItemsMax,
        isBackwards: false,
        isDigest: kind !== 'reset'
      }
      const found = await this.#ask(range)
      if (found?.kind !== 'range' || found.status !== 'ok') return false
      for (const { key } of found.entries) gone.delete(toMapKey(key))
      const changed = await this.#changedAmong(found.entries)
      if (changed === undefined) return false
      const last = found.isEnd ? undefined : found.entries.at(-1)?.key
      if (last === undefined && kind === 'changes')
        for (const { key } of gone.values()) changed.push({ key, record: emptyRecord })
      for (const { key, record } of changed) this.#note(key, checkOf(key, record))
      if (last === undefined) {
        this.#next = 'changes'
        const check = [...this.#checks.values()].reduce((sum, item) => plus(sum, item.check), 0)
        yield { ...page, items: changed, reset, isPartial: false, isCurrent: true, check }
        return true
      }
      if (reset || changed.length > 0) yield { ...page, items: changed, reset }
      from = concatBytes(last, Uint8Array.of(0))
    }
  }

  /**
   * The items that the reader must be given, with their values; `undefined` if the owners did not
   * answer.
   */
  async #changedAmong(entries: readonly KeyCopy[]): Promise<Item[] | undefined> {
    const changed: Item[] = []
    for (const { key, record } of entries) {
      if (checkOf(key, record) === (this.#checks.get(toMapKey(key))?.check ?? 0)) continue
      if (this.#next === 'now') this.#note(key, checkOf(key, record))
      else {
        const whole = isWhole(record) ? record : await this.#get(key)
        if (whole === undefined) return undefined
        changed.push({ key, record: whole })
      }
    }
    return changed
  }

  #note(key: Uint8Array, check: number): void {
    if (check === 0) this.#checks.delete(toMapKey(key))
    // A copy, because the key is a view of a whole message.
    else this.#checks.set(toMapKey(key), { key: key.slice(), check })
  }

  async #get(key: Uint8Array): Promise<WholeRecord | undefined> {
    const found = await this.#ask({ key })
    return found?.kind === 'get' && (found.status === 'ok' || found.status === 'too-large')
      ? found.record
      : undefined
  }

  /** A read that fails is made again later. */
  async #ask(subject: Subject<Parameters<Protocol['read']>[1]>): Promise<CallOutcome | undefined> {
    const { calls, protocol, options } = this.#run
    const r = Math.max(
      Math.min(
        options.r,
        protocol.countedOwners(concatBytes(this.#watched.key, Uint8Array.of(0))).length
      ),
      1
    )
    try {
      return await calls.run(
        {
          kind: 'key' in subject ? 'read' : 'range',
          signal: this.#ended.signal,
          bytes: 0,
          timeoutMs
        },
        (call, failed, leftMs) =>
          protocol.read(call, { ...subject, r, sloppy: true, timeoutMs: leftMs }, failed)
      )
    } catch (error) {
      if (!isStoreError(error)) throw error
      return undefined
    }
  }
}

function* notice(): Generator<Page, boolean, undefined> {
  yield {
    items: [],
    cursor: [],
    reset: false,
    isPartial: false,
    isCurrent: true,
    check: undefined,
    owner: undefined,
    isNotice: true
  }
  return true
}

/** What a read asks for, without its quorum and its time. */
type Subject<Call> = Call extends unknown ? Omit<Call, 'r' | 'sloppy' | 'timeoutMs'> : never
