/**
 * Writes or deletes one row of a materialized view, if it differs from its computed value. It also
 * detects flapping, as when two versions of the app overwrite each other's rows during a deploy.
 * Then it backs off, and reports the conflict.
 *
 * A *row* is an entry of one of the view's output lists (its `target`), and is computed from an
 * input entry (its `source`). `reconciler.ts` computes the wanted value, and calls `repair`. Each
 * such computation is a *reconciliation*, and has a sequence number, `run`.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Resolution } from '../../store/api/conflicts.ts'
import { writingAs, type Author } from '../../store/extension/write-author.ts'
import { resolutionOption } from '../../store/support/resolution-option.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { digestOf } from './digest.ts'
import type { Target } from './followed-lists.ts'
import { hasCode, isOutage, type Lifetime } from './lifetime.ts'
import { Unreadable, type Reads } from './reads.ts'

export interface Row {
  readonly target: Target
  readonly id: string
  /** `undefined` if the row must not exist. */
  readonly wanted: unknown
  readonly source: { readonly list: string; readonly id: string }
  /** The number of the reconciliation that asks for it. */
  readonly run: number
  readonly author: () => Promise<Author | undefined>
}

/**
 * How a repair has ended. `'right'`: the row needs no further write. `'failed'`: an outage or a
 * backoff has put it off. `'refused'`: the write has met an error of another kind.
 */
export type Outcome = 'right' | 'created' | 'repaired' | 'failed' | 'refused'

/** The latest attempts to give a row one value. `wanted` and `accepted` are digests of values. */
interface Attempts {
  readonly wanted: string
  /**
   * The digest of a stored value that counts as right although it is not the wanted one. It is set
   * if the wanted value reads back differently (`#put`), or can never be written
   * (`#onWriteFailure`).
   */
  accepted?: string
  /** How often this value has been written in a short time. */
  count: number
  /** When the backoff after the last write ends, by the monotonic clock. */
  notBeforeMs: number
  run: number
  isRefused?: boolean
}

export const recentRowsMax = 16_384
/**
 * If a row needs this many writes of one value, somebody else must be overwriting it, and that is
 * reported.
 */
const flappingWrites = 4
/** A row that has stayed right for this long begins a new count of attempts. */
const steadyMs = 60_000
/** The errors that the row's own key or value causes, so that no later write of it can succeed. */
const permanentErrorCodes = /^ERR_(?:VALUE|KEY)_/
/**
 * Write options under which concurrent values of a row are settled by last-write-wins, and not kept
 * as conflicts. Two back ends may write a row at once, from different states of its source. The
 * losing value is then only out of date, and nothing for a user to review.
 */
const asComputed = {
  [resolutionOption]: { conflicts: [], isLastWriteWins: true } satisfies Resolution
}

export class RowWriter {
  writes = 0
  readonly #lifetime: Lifetime
  readonly #reads: Reads
  readonly #recentAttempts = new RecentMap<string, Attempts>(recentRowsMax)

  constructor(lifetime: Lifetime, reads: Reads) {
    this.#lifetime = lifetime
    this.#reads = reads
  }

  /** True if that reconciliation has left this value in the row. */
  hasWritten(run: number, target: Target, id: string, value: unknown): boolean {
    const attempts = this.#recentAttempts.get(target.key + id)
    return attempts?.run === run && (attempts.accepted ?? attempts.wanted) === digestOf(value)
  }

  async repair(row: Row): Promise<Outcome> {
    await row.target.feed.opened()
    const stored = await this.#reads.value(row.target.list, row.id)
    if (!(stored instanceof Unreadable) && isSameValue(stored, row.wanted)) {
      this.#forgetOtherValue(row)
      return 'right'
    }
    const attempts = this.#attemptsFor(row)
    if (attempts.accepted !== undefined && attempts.accepted === digestOf(stored)) return 'right'
    // Two versions of the app's `rows` function overwrite each other during a deploy. So the first
    // two writes of a value go at once, and later ones back off.
    const nowMs = this.#lifetime.environment.monotonicMs()
    const isBackingOff = attempts.count > 1 && nowMs < attempts.notBeforeMs
    if (isBackingOff) return 'failed'
    const author = await row.author()
    this.#lifetime.signal.throwIfAborted()
    this.writes += 1
    return writingAs(author, () =>
      this.#write(row, stored, attempts).catch((error: unknown) =>
        this.#onWriteFailure(row, attempts, error)
      )
    )
  }

  /**
   * Call when a row has the wanted value already, as when another back end has written it. If this
   * writer's last attempts were at a different value, they are forgotten. Otherwise a later return
   * to that value would count as flapping.
   */
  #forgetOtherValue({ target, id, wanted }: Row): void {
    const known = this.#recentAttempts.get(target.key + id)
    if (known !== undefined && known.wanted !== digestOf(wanted))
      this.#recentAttempts.take(target.key + id)
  }

  #attemptsFor({ target, id, wanted: value, run }: Row): Attempts {
    const nowMs = this.#lifetime.environment.monotonicMs()
    const wanted = digestOf(value)
    const known = this.#recentAttempts.get(target.key + id)
    const attempts = known?.wanted === wanted ? known : { wanted, count: 0, notBeforeMs: 0, run }
    // After a quiet time the count falls back to 1, which ends the backoff. At 0 the next write
    // would count as a first attempt, and `#put` would not check whether it reads back differently.
    if (nowMs > attempts.notBeforeMs + steadyMs) attempts.count = Math.min(attempts.count, 1)
    attempts.run = run
    this.#recentAttempts.set(target.key + id, attempts)
    return attempts
  }

  async #write(row: Row, stored: unknown, attempts: Attempts): Promise<Outcome> {
    const lifetime = this.#lifetime
    if (row.wanted === undefined || stored instanceof Unreadable) await this.#delete(row)
    let isNew = false
    if (row.wanted !== undefined) {
      const replaced = await this.#put(row, attempts)
      isNew = replaced === undefined
    }
    attempts.count += 1
    attempts.isRefused = false
    attempts.notBeforeMs =
      lifetime.environment.monotonicMs() + lifetime.retryDelayMs(attempts.count)
    if (attempts.count === flappingWrites) lifetime.report(flappingError(row.target.list.list))
    return isNew ? 'created' : 'repaired'
  }

  /**
   * Writes the row, and resolves to the replaced value. A row may read back differently from how it
   * was written, such as a set whose elements the app gave in another order. It would then look
   * wrong, and be written again for ever. So from the second attempt on it is read back. If the
   * write has left it as it was, that value is `accepted` as right.
   */
  async #put(row: Row, attempts: Attempts): Promise<unknown> {
    const { target, id, wanted } = row
    let before: unknown
    const replace = (old: unknown): unknown => {
      before = old
      return wanted
    }
    const { dot } = await target.list.update(id, replace, { r: this.#reads.quorum, ...asComputed })
    const isFirstAttempt = attempts.count === 0
    if (isFirstAttempt) return before
    const after = await this.#reads.value(target.list, id)
    const { siblings } = await this.#reads.record([target.list.list, id])
    // If another writer has come in between, the value says nothing about this write.
    const hasOnlyThisWrite = siblings.length > 0 && siblings.every(sibling => sibling.dot === dot)
    if (!hasOnlyThisWrite) return before
    if (after instanceof Unreadable) throw after.error
    const hadNoEffect = !isSameValue(after, wanted) && isSameValue(after, before)
    if (hadNoEffect) {
      this.#report(row, new StoreError('ERR_CONFLICT', 'It reads back differently, and stays so.'))
      attempts.accepted = digestOf(after)
    }
    return before
  }

  async #delete({ target, id }: Row): Promise<void> {
    const key = [target.list.list, id] as const
    const { values, context } = await this.#reads.record(key)
    if (values.length > 0) await this.#lifetime.peer.delete(key, context)
  }

  /**
   * Handles a failed write. After a refusal the old row is deleted, because it may show what its
   * source no longer has.
   */
  async #onWriteFailure(row: Row, attempts: Attempts, error: unknown): Promise<Outcome> {
    if (isOutage(error) || this.#lifetime.signal.aborted) return 'failed'
    if (attempts.isRefused !== true) this.#report(row, error)
    attempts.isRefused = true
    if (row.wanted === undefined) return 'refused'
    // A row with an invalid key cannot exist, so that error of the delete also means it is gone.
    const isGone = await this.#delete(row).then(
      () => true,
      (cause: unknown) => hasCode(cause, /^ERR_KEY_/)
    )
    // If no write of this value can succeed, the absence of the row counts as right from now on.
    const maySucceedLater = isStoreError(error) && !permanentErrorCodes.test(error.code)
    if (!isGone || maySucceedLater) return 'refused'
    attempts.accepted = digestOf(undefined)
    return 'right'
  }

  #report({ target, source }: Row, cause: unknown): void {
    const { list } = target.list
    const message =
      `The source ${JSON.stringify(source.id)} of ${JSON.stringify(source.list)} has a row that ` +
      `${JSON.stringify(list)} does not take: ${cause instanceof Error ? cause.message : String(cause)}`
    const known = isStoreError(cause) ? cause : undefined
    const details = { ...known?.details, source, list }
    this.#lifetime.report(
      new StoreError(known?.code ?? 'ERR_VALUE_NOT_SERIALIZABLE', message, { details, cause })
    )
  }
}

function flappingError(list: string): StoreError {
  return new StoreError(
    'ERR_CONFLICT',
    `A row of ${JSON.stringify(list)} is still wrong after several writes. Unless the servers ` +
      'are away, another version of rows writes it too.'
  )
}
