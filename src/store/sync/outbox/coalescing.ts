/**
 * Write coalescing: a new write replaces the unsent writes that it contains. A user who types
 * offline makes a thousand edits of one key. Each contains the one before it, so only the last is
 * stored and sent. The *outbox* (`outbox.ts`), the device's queue of unsent writes, asks this class
 * which of its *entries* a new write may replace.
 *
 * The exception is a *step*: an edit that the servers must validate by itself. Say that the app's
 * model allows "draft" to "submitted" and "submitted" to "approved". Offline, Ada submits a report
 * and then approves it. Coalesced, that would be one write from "draft" to "approved", which the
 * servers reject. So the page's own validation marks the second write with `isStep`. The entry
 * before it then gets `endsStep`, which means that no later write may replace it.
 *
 * `OutboxSteps` and `#steps` have nothing to do with such steps. They are the parts of the outbox
 * that this class uses.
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

  /**
   * Returns the earlier entries that the new `entry` of this write replaces: those that its writer
   * has seen, and that have never been sent. An entry that may have been sent stays, because the
   * owners may have stored it. To supersede it there, the new write must have its dot in its
   * context, and the acknowledgement of that entry brings the dot.
   */
  replacedBy(entry: OutboxEntry, write: Write): readonly OutboxEntry[] {
    const { entries, dependents } = this.#steps
    const seen = entries.of(entry.name).filter(other => entry.hasSeen(other))
    if (seen.length === 0) return seen
    for (const other of seen)
      if (!other.endsStep && this.#isStep(entry, write, other)) this.#endStep(other)
    // In a batch of puts and deletes (`batch > 0`), a delete is sent only if all the puts succeed.
    // So such a delete replaces no entry. If it were never sent, the replaced write would be lost
    // with it.
    if (entry.batch > 0 && entry.value === undefined) return []
    // A history has a line for each write, so "paid" and then "unpaid" must not become one.
    const isRecorded = [entry, ...seen].some(({ eventTag }) => eventTag !== undefined)
    if (isRecorded && this.#hasCapacityForStep(entry)) return []
    return seen
      .filter(
        other => other.stage === 'waiting' && other.isReplaceable && !other.mayBeStoredElsewhere
      )
      // A *dependent* write, such as an action, has rules of its own (`dependent-writes.ts`).
      .filter(other => !entry.isDependent || dependents.mayReplace(other, entry))
  }

  /**
   * True if the servers must validate `earlier` by itself, before they see the new write. That is
   * only ever so if they validate this device's writes by a model (`isChecked`).
   */
  #isStep(entry: OutboxEntry, { isStep }: Write, earlier: OutboxEntry): boolean {
    if (this.#dependencies.tickets?.isChecked !== true || entry.isDependent) return false
    // `earlier` is a delete. If Ada deletes an item and adds a new one under the same id, the
    // coalesced write would look like an edit of the old item. Her role may allow her to delete and
    // to add, but not to edit.
    if (earlier.value === undefined) return entry.value !== undefined && earlier.stage === 'waiting'
    // Edits under two schema versions stay apart too. If the servers reject a write, the device
    // applies just the user's `change` to the servers' value, and sends that (`rebasing.ts`). One
    // version may count euros and the next cents, so changes of two versions cannot be added up.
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
