/**
 * The registry of one tab's *mirrors*, which are its copies of watched data (`mirror.ts`). All
 * readers of one *subject*, a range or a key, share a mirror, and each has its own decoded view of
 * it, a *projection*. There are two ways to read: a watch, which is an async iterator, and a *live
 * value*, which calls its listeners and also shows this tab's pending edits.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { isStoreError, type StoreError } from '../../../dynamo/core/errors.ts'
import { prefixBytesOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { abortable } from '../../engine/runtime/iterators.ts'
import type { EngineLink } from '../service/engine-link.ts'
import { PendingEdits } from './edits.ts'
import { Mirror } from './mirror.ts'
import { Projection, type Projected, type ProjectionEvents, type RowDecoder } from './projection.ts'
import { isSameSubject, nameIn, type Subject } from './subjects.ts'
import { outdatedRows } from '../../api/first-value.ts'
import type { Rendered } from '../../api/rendered.ts'
import { renderedSubject } from './rendered-subject.ts'

/**
 * How often a live value asks again after an error. Errors can pass: a lost storage reopens, and
 * the next ticket may have a grant that was missing.
 */
const retryMs = 1000
const changedListsMax = 1024

export interface LiveListener<Row, Fault> {
  show(projected: Projected<Row, Fault>): void
  fail(error: StoreError): void
}

export class Mirrors {
  readonly edits = new PendingEdits((key, whole) => this.#mirrorsOf(key, whole))
  readonly #engineLink: EngineLink
  /**
   * The mirrors, by the key prefix of their subjects: that of a list, or the whole of a single key.
   */
  readonly #mirrors = new Map<string, readonly Mirror[]>()
  readonly #subjectsOfRendered = new WeakMap<Rendered, Subject>()
  /**
   * For each list, the time on the servers' clock at which a live value has last shown a change.
   */
  readonly #changedAtMs = new RecentMap<string, number>(changedListsMax)

  constructor(engineLink: EngineLink) {
    this.#engineLink = engineLink
  }

  /** Call when a live value of this list has shown a change. `addRendered` uses the time. */
  recordChange(list: string): void {
    this.#changedAtMs.set(list, this.#engineLink.clock.wallMs() - this.#engineLink.clockLeadMs)
  }

  /**
   * Call before a live value begins with `rendered`: rows that a server has read and rendered into
   * the page. They are marked as outdated if this tab has shown a change of the list since the
   * server read them. Say that a router fetches the rows ahead of Ada's click, and she renames a
   * task meanwhile. Showing those rows would bring the old name back.
   */
  addRendered(rendered: Rendered): void {
    const isOlder = rendered.readAt < (this.#changedAtMs.get(rendered.list) ?? 0)
    // Rows that already have a subject are left as they are: a live value has begun with them.
    if (isOlder && !this.#subjectsOfRendered.has(rendered)) outdatedRows.add(rendered)
  }

  /**
   * Returns a subject that first shows these server-rendered rows. All live values that begin with
   * the same rows share that subject, and so one mirror.
   */
  withRendered(plain: Subject, rendered: Rendered, isDataType: boolean): Subject {
    const subject =
      this.#subjectsOfRendered.get(rendered) ??
      renderedSubject(this.#engineLink, plain, rendered, isDataType)
    this.#subjectsOfRendered.set(rendered, subject)
    return subject
  }

  /**
   * Yields the latest state whenever it differs from the one before. It begins at the first `next`.
   */
  watch<Row, Fault, Result>(
    subject: Subject,
    decoder: Omit<RowDecoder<Row, Fault>, 'showsEdits'>,
    signal: AbortSignal | undefined,
    resultOf: (projected: Projected<Row, Fault>) => Result
  ): AsyncIterableIterator<Result> {
    return abortable(signal, aborted =>
      this.#changes(subject, { ...decoder, showsEdits: false }, aborted, resultOf)
    )
  }

  /** Shows the state with this tab's edits on top until the signal aborts, also after errors. */
  follow<Row, Fault>(
    subject: Subject,
    decoder: Omit<RowDecoder<Row, Fault>, 'showsEdits'>,
    signal: AbortSignal,
    listener: LiveListener<Row, Fault>
  ): void {
    // `stop` closes the projection, or cancels the retry after the projection has ended.
    let stop: () => void
    const begin = (): void => {
      const changed = (): void => listener.show(projection.snapshot())
      const ended = (error: unknown): void => {
        stop = this.#engineLink.clock.schedule(retryMs, begin)
        if (error !== undefined) listener.fail(error as StoreError)
      }
      const projection = this.#open(subject, { ...decoder, showsEdits: true }, { changed, ended })
      stop = () => projection.close()
      projection.refresh()
    }
    signal.addEventListener('abort', () => stop())
    begin()
  }

  /**
   * The loop behind `watch`. It yields a snapshot whenever one is ready and new, and otherwise
   * sleeps until `wake` is called: by a change, by the end of a catch-up, or by the stream's end.
   */
  async *#changes<Row, Fault, Result>(
    subject: Subject,
    decoder: RowDecoder<Row, Fault>,
    aborted: AbortSignal,
    resultOf: (projected: Projected<Row, Fault>) => Result
  ): AsyncGenerator<Result, undefined, undefined> {
    if (aborted.aborted) return
    let wake = (): void => undefined
    const end: { isReached: boolean; error?: unknown } = { isReached: false }
    let shown: Projected<Row, Fault> | undefined
    const isShared = this.#find(subject) !== undefined
    let isCatchingUp = false
    const ended = (error?: unknown): void => {
      end.isReached = true
      end.error ??= error
      projection.close()
      wake()
    }
    const projection = this.#open(subject, decoder, { changed: () => wake(), ended })
    const onAbort = (): void => ended()
    aborted.addEventListener('abort', onAbort)
    projection.refresh()
    // To *catch up* is to wait until the mirror has every write that has been answered by now.
    const catchUp = (): void => {
      isCatchingUp = true
      void projection.caughtUp().then(() => {
        isCatchingUp = false
        wake()
      })
    }
    // A caller may await a put and then begin a watch, which must show that put. A mirror that
    // other readers have begun may not have the put yet, so it catches up first.
    if (isShared) catchUp()
    // The first result waits while the mirror has only the first pages of a download
    // (`isFirstLoad`). It also waits while a shared mirror is still loading the further items that
    // this watch's limit asks for (`isGrowing`).
    const hasFirstState = (): boolean =>
      projection.snapshot().isKnown &&
      !projection.isFirstLoad &&
      !(isShared && projection.isGrowing)
    const isReady = (): boolean =>
      !isCatchingUp && !projection.isBusy && (shown !== undefined || hasFirstState())
    try {
      while (!end.isReached) {
        if (isReady() && projection.snapshot() !== shown) {
          shown = projection.snapshot()
          yield resultOf(shown)
          // If the state has changed while the reader was busy with that result, more changes may
          // be on their way. The mirror catches up first, so that a slow reader gets the latest
          // state, and not one that is about to be replaced.
          if (!aborted.aborted && projection.snapshot() !== shown) catchUp()
        } else await new Promise<void>(resolve => (wake = resolve))
      }
      if (end.error !== undefined && !isClosed(end.error)) throw end.error as Error
    } finally {
      aborted.removeEventListener('abort', onAbort)
      projection.close()
    }
  }

  #open<Row, Fault>(
    subject: Subject,
    decoder: RowDecoder<Row, Fault>,
    events: ProjectionEvents
  ): Projection<Row, Fault> {
    const mirror = this.#find(subject) ?? this.#createMirror(subject)
    const projection = new Projection(
      { mirror, edits: this.edits, clock: this.#engineLink.clock },
      decoder,
      events
    )
    mirror.add(projection)
    return projection
  }

  #find(subject: Subject): Mirror | undefined {
    return this.#mirrors.get(subject.prefix)?.find(mirror => isSameSubject(mirror.subject, subject))
  }

  #createMirror(subject: Subject): Mirror {
    const { prefix } = subject
    const others = (): readonly Mirror[] =>
      this.#mirrors.get(prefix)?.filter(each => each !== mirror) ?? []
    const mirror: Mirror = new Mirror(this.#engineLink, subject, {
      itemReceived: (key, item) => this.edits.onItem(mirror, key, item),
      ended: () => {
        if (others().length > 0) this.#mirrors.set(prefix, others())
        else this.#mirrors.delete(prefix)
      }
    })
    this.#mirrors.set(prefix, [...others(), mirror])
    this.edits.onNewMirror(mirror)
    return mirror
  }

  /**
   * The mirrors in whose range a key lies, each with the key's *name* in that mirror, which is the
   * key without the mirror's prefix. The mirrors of the key's list come before those of the single
   * key, because they hear of a change first.
   */
  #mirrorsOf(key: Uint8Array, whole = toMapKey(key)): readonly (readonly [Mirror, name: string])[] {
    const ofList = this.#mirrors.get(whole.slice(0, prefixBytesOf(key))) ?? []
    const ofKey = this.#mirrors.get(whole)
    // A batch asks for 10,000 keys in one step, and `flatMap` takes several times as long.
    const found: [Mirror, string][] = []
    for (const mirror of ofKey ? ofList.concat(ofKey) : ofList) {
      const name = nameIn(mirror.subject, whole)
      if (name !== undefined) found.push([mirror, name])
    }
    return found
  }
}

function isClosed(error: unknown): boolean {
  return isStoreError(error) && error.code === 'ERR_CLOSED'
}
