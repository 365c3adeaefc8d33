/**
 * Write coalescing: a new write replaces the unsent writes that it contains. A user who types
 * offline makes a thousand edits of one key. Each contains the one before it, so only the last is
 * stored and sent.
 *
 * The exception is a *step*: a write that the servers must validate by itself. A model may allow
 * "draft" to "submitted" and "submitted" to "approved", but not both changes in one write.
 */
import { outboxBytesMax, outboxWritesMax, unsentStepsMax } from '../../../dynamo/core/limits.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { OutboxEntry, Write } from './entry.ts'
import type { OutboxSteps } from './outbox-steps.ts'

type Dependencies = Pick<Run, 'tickets'>
type Steps = Pick<OutboxSteps, 'dependents' | 'entries' | 'rows'>

export class Coalescing {
  readonly #dependencies: Dependencies
  readonly #steps: Steps

  constructor(dependencies: Dependencies, steps: Steps) {
    this.#dependencies = dependencies
    this.#steps = steps
  }

  /** The entries whose place the new entry of this write takes. */
  replacedBy(entry: OutboxEntry, write: Write): readonly OutboxEntry[] {
    const { entries, dependents } = this.#steps
    const seen = entries.of(entry.name).filter(other => entry.hasSeen(other))
    for (const other of seen)
      if (!other.endsStep && this.#isStep(entry, write, other)) this.#endStep(other)
    // The delete of a batch may never be sent, because one of the batch's puts may be refused. So
    // it replaces no entry, which would be lost with it.
    if (entry.batch > 0 && entry.value === undefined) return []
    return seen
      .filter(
        other => other.stage === 'waiting' && other.isReplaceable && !other.mayBeStoredElsewhere
      )
      .filter(other => !entry.isDependent || dependents.mayReplace(other, entry))
  }

  /** True if the servers must validate `earlier` by itself first, as the page did. */
  #isStep(entry: OutboxEntry, { isStep }: Write, earlier: OutboxEntry): boolean {
    if (this.#dependencies.tickets?.isChecked !== true || entry.isDependent) return false
    // Coalesced, a delete and a new add would look like an edit of the old entry. The user's role
    // may allow the first two, and no edit.
    if (earlier.value === undefined) return entry.value !== undefined && earlier.stage === 'waiting'
    // Edits under two schema versions stay apart too. Their changes may have different units, so
    // after a rejection each is applied to the server's value by itself (`rebasing.ts`).
    const versions = [entry, earlier].flatMap(({ change }) => change?.version ?? [])
    return (isStep === true || new Set(versions).size > 1) && this.#hasCapacityForStep(entry)
  }

  /**
   * Returns false past the limits on steps. A write is then coalesced all the same, which is better
   * than refusing it.
   */
  #hasCapacityForStep({ name }: OutboxEntry): boolean {
    const { entries } = this.#steps
    const { size, bytes } = entries.at.waiting
    const isHalfFull = size > outboxWritesMax / 2 || bytes > outboxBytesMax / 2
    return !isHalfFull && entries.of(name).length < unsentStepsMax
  }

  #endStep(entry: OutboxEntry): void {
    entry.endsStep = true
    this.#steps.rows.update(entry)
  }
}
