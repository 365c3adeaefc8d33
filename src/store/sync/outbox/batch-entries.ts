/**
 * Lets the writes of a batch into the outbox (`outbox.ts`), one entry for each key, and stores them
 * in one commit. None is sent before that. The entries are accepted from the start: the refusal of
 * one cannot take back the others, so it cannot be reported by rejecting the whole call.
 *
 * A large batch enters in several tasks, so that a page can draw between them. No commit begins
 * meanwhile, and the batch keeps the locks of its keys.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { inSteps, writesPerStep } from '../../engine/runtime/batch-steps.ts'
import { pause } from '../../support/pause.ts'
import type { Coalescing } from './coalescing.ts'
import type { OutboxEntry, Write } from './entry.ts'
import { Waiting } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'
import { tooManyUnsentSiblings } from './refusals.ts'

type Dependencies = Pick<Run, 'clock' | 'connectivity'>
type Steps = Pick<
  OutboxSteps,
  | 'callers'
  | 'deduplication'
  | 'enter'
  | 'entries'
  | 'hasTooManySiblings'
  | 'maker'
  | 'mustHaveCapacity'
  | 'rows'
  | 'show'
  | 'stopReason'
>

export class BatchEntries {
  /** While a large batch is entering or being shown, this resolves after its last step. */
  showing: Promise<unknown> | undefined
  /** The space in the outbox that is kept for the writes which have yet to enter. */
  readonly reserved = { writes: 0, bytes: 0 }
  readonly #dependencies: Dependencies
  readonly #steps: Steps
  readonly #coalescing: Coalescing

  constructor(dependencies: Dependencies, steps: Steps, coalescing: Coalescing) {
    this.#dependencies = dependencies
    this.#steps = steps
    this.#coalescing = coalescing
  }

  /**
   * `onOutcome` gets for each write what `Outbox.put` would return. The result is a promise if the
   * batch enters in several tasks.
   *
   * @throws `ERR_OUTBOX_FULL`, `ERR_TOO_MANY_SIBLINGS`; then nothing has entered
   */
  enter(
    writes: readonly Write[],
    options: CheckedRequestOptions,
    onOutcome: (outcome: Promise<PutOutcome>) => void
  ): Promise<void> | undefined {
    const steps = this.#steps
    const { clock, connectivity } = this.#dependencies
    const stopReason = steps.stopReason()
    if (stopReason !== undefined) throw stopReason
    const { rank, batch } = this.#ranksOf(writes)
    const entryOf = (write: Write): OutboxEntry => {
      const entry = steps.maker.entryOf(write)
      entry.batch = batch
      entry.rank = write.value === undefined && batch > 0 ? batch : rank
      // An entry that waits for other writes is not about to be sent. After a reload, the mark
      // would say that its wait is over.
      entry.isMarkedEarly = connectivity.isReaching && batch === 0 && !entry.isDependent
      return entry
    }
    const entries: OutboxEntry[] = []
    const enter = (entry: OutboxEntry, replaced: readonly OutboxEntry[]): void => {
      // All rows share one commit, so any entry can carry the call's deduplication record.
      if (options.call !== undefined && entries.length === 0)
        entry.callRecords = [steps.deduplication.recordOf(options.call)]
      const state = new Waiting(true)
      state.awaitsCommit = true
      steps.enter(entry, state, replaced)
      entries.push(entry)
      onOutcome(steps.callers.wait(entry, entry.request, options, false))
    }

    const { now, later } = this.#split(writes, batch)
    const first = now.map(entryOf)
    if (first.some(entry => steps.hasTooManySiblings(entry))) throw tooManyUnsentSiblings()
    const replaced = first.map((entry, at) => this.#coalescing.replacedBy(entry, now[at] as Write))
    steps.mustHaveCapacity(bytesOf(writes), replaced.flat(), writes.length)
    for (const [at, entry] of first.entries()) enter(entry, replaced[at] ?? [])
    if (writes.length <= writesPerStep) {
      steps.rows.updateTogether(entries)
      for (const entry of entries) steps.show(entry)
      return undefined
    }

    this.#reserve(later, 1)
    const enterRest = async (): Promise<void> => {
      await inSteps(clock, later, write => {
        this.#reserve([write], -1)
        enter(entryOf(write), [])
      })
      await pause(clock, 0)
      steps.rows.updateTogether(entries)
    }
    const entering = enterRest()
    steps.rows.holdUntil(entering)
    const shown = entering.then(() => inSteps(clock, entries, entry => steps.show(entry)))
    const showing = Promise.allSettled([this.showing, shown]).then(() => {
      if (this.showing === showing) this.showing = undefined
    })
    this.showing = showing
    return entering
  }

  /**
   * In a batch of both puts and deletes, the deletes get a later rank, so that they are sent after
   * the puts. That rank also identifies the batch. Any other batch needs no id, and has 0.
   */
  #ranksOf(writes: readonly Write[]): { rank: number; batch: number } {
    const { order } = this.#steps.entries.at.waiting
    const rank = order.rankFor(writes.map(({ key }) => ({ name: toMapKey(key) })))
    const deletes = writes.filter(({ value }) => value === undefined).length
    const hasPutsAndDeletes = deletes > 0 && deletes < writes.length
    return { rank, batch: hasPutsAndDeletes ? order.newRank() : 0 }
  }

  /**
   * Finds the writes that must enter now, because a refusal between two tasks would miss them. A
   * write that contains an unsent edit of its key is refused with that edit. The batch's deletes
   * are then refused too, or a move could lose its entry.
   */
  #split(writes: readonly Write[], batch: number): Record<'now' | 'later', readonly Write[]> {
    if (writes.length <= writesPerStep) return { now: writes, later: [] }
    const hasUnsent = ({ key }: Write): boolean =>
      this.#steps.entries.ofKey(key).some(({ stage }) => stage === 'waiting')
    const withUnsent = new Set(writes.filter(hasUnsent))
    const isNow = (write: Write): boolean =>
      withUnsent.has(write) || (withUnsent.size > 0 && batch > 0 && write.value === undefined)
    return { now: writes.filter(isNow), later: writes.filter(write => !isNow(write)) }
  }

  #reserve(writes: readonly Write[], sign: 1 | -1): void {
    this.reserved.writes += sign * writes.length
    this.reserved.bytes += sign * bytesOf(writes)
  }
}

function bytesOf(writes: readonly Write[]): number {
  return writes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}
