/**
 * Queries the parts of all tabs during one sign-out (`forget.ts`). A *part* is a component that
 * keeps unsent work outside the outbox, such as the queue of file uploads (`../../api/parts.ts`).
 *
 * Each tab is represented by the function that asks it. A sign-out calls `verify`, which has each
 * part check that the server still has its recent work. It then calls `count` until the work is
 * sent or its time is up, and then `erase`.
 */
import { assert, isStoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { CallerGone } from '../../engine/runtime/caller-gone.ts'
import { atMost } from '../../support/wait.ts'
import type { AskParts, PartCount } from './tab-parts.ts'

/**
 * A tab that takes longer than this to answer is assumed to have unsent work, and so blocks the
 * sign-out.
 */
const answerMsMax = 2000

export class AllParts {
  /** The latest counts. A part that several tabs share is there once. */
  counts: readonly PartCount[] = []
  /** True if no tab's `verify` was still running when these counts were taken. */
  isVerified = false
  readonly #tabs: ReadonlySet<AskParts>
  readonly #clock: Clock
  /**
   * The tabs that were asked for a count and have not answered yet. A tab that hangs stays here, so
   * it is not asked again, and `erase` does not wait for it.
   */
  readonly #unresponsive = new Set<AskParts>()
  readonly #verifying = new Set<AskParts>()

  constructor(tabs: ReadonlySet<AskParts>, clock: Clock) {
    this.#tabs = tabs
    this.#clock = clock
  }

  /** True if no part has work that could still be sent now. */
  get isIdle(): boolean {
    return this.counts.every(
      ({ unsent, state }) => unsent === 0 || state === 'waiting for the network'
    )
  }

  verify(): void {
    for (const ask of this.#tabs) {
      const over = (): boolean => this.#verifying.delete(ask)
      this.#verifying.add(ask)
      void ask('verify').then(over, over)
    }
  }

  async count(): Promise<void> {
    this.isVerified = this.#verifying.size === 0
    const answers = await Promise.all([...this.#tabs].map(ask => this.#countOf(ask)))
    const byName = new Map<unknown, PartCount>()
    // A part with a `name` is shared by the tabs, and each of them reports it. One tab may not have
    // heard of another's latest work yet, so the highest count is taken. A part without a name
    // belongs to one tab, and counts by itself.
    for (const count of answers.flat().toSorted((a, b) => pendingCountOf(a) - pendingCountOf(b)))
      byName.set(count.name === undefined ? count : `${count.kind} ${count.name}`, count)
    this.counts = [...byName.values()]
  }

  async erase(isForced: boolean): Promise<void> {
    const hasWork = this.counts.some(count => pendingCountOf(count) > 0)
    assert(isForced || !hasWork, 'a sign-out deletes unsent work only by force')
    for (const ask of this.#tabs) {
      if (this.#unresponsive.has(ask)) continue
      await ask(isForced ? 'erase by force' : 'erase').catch((error: unknown) => {
        // Two failures are ignored: the tab is gone, or the request was aborted, which happens if
        // the tab has no parts any more or has to connect again.
        const isAborted = isStoreError(error) && error.code === 'ERR_ABORTED'
        if (!(error instanceof CallerGone) && !isAborted) throw error
      })
    }
  }

  async #countOf(ask: AskParts): Promise<readonly PartCount[]> {
    if (this.#unresponsive.has(ask)) return [silentTab]
    this.#unresponsive.add(ask)
    const answer = ask('count')
      .catch(() => (this.#tabs.has(ask) ? [silentTab] : []))
      .finally(() => this.#unresponsive.delete(ask))
    return (await atMost(this.#clock, answerMsMax, answer)) ?? [silentTab]
  }
}

/** The count for a tab that does not answer. It is taken to have unsent work. */
const silentTab: PartCount = {
  kind: 'silentTab',
  name: '',
  key: undefined,
  state: 'waiting for the network',
  unsent: 1,
  refused: 0
}

export function pendingCountOf({ unsent, refused }: PartCount): number {
  return unsent + refused
}
