/**
 * Decides which edits a device's outbox may coalesce. The outbox normally combines the unsent edits
 * of an entry into one write, and the server checks only that write against the user's role. A role
 * can have a condition, the function `if`, which sees the entry before and after a write. Of a
 * role's limits, only `if` can allow two edits and yet forbid their combined effect.
 *
 * Say that Ben's role lets him create a report only as a draft, and change it only while it is a
 * draft. Offline, he makes three edits: he creates a draft, types its text, and submits it. Each
 * edit is allowed. But combined, they would create a report that is submitted already, and the
 * server would refuse that.
 *
 * So the edits are divided into steps. A *step* is a run of consecutive edits of one entry that may
 * be sent as one write. Ben's first two edits are one step, and submitting begins a second.
 *
 * When a step's write arrives, the server may hold the value from before the step, or any value
 * from within it: the device may have sent that value, or a restore may have brought it back. So an
 * edit continues a step only if `if` allows the change from each of those values to the new one.
 */
import { isSameData } from '../../store/support/same-data.ts'

/**
 * These limits bound the memory of the steps. An edit past them begins a new step, which is always
 * safe, because it only means that fewer edits are coalesced.
 */
const limits = { valuesMax: 256, bytesMax: 8 * 1024 * 1024, entriesMax: 4096 } as const

export interface StepEdit {
  /** The value that the edit replaces. It is missing if the page does not know that value. */
  readonly known: { readonly before: unknown } | undefined
  readonly after: unknown
  readonly bytes: number
  /** Whether the role may go from this value to `after` in one write. */
  readonly isAllowedFrom: (before: unknown) => boolean
}

/** The last step of each entry that one page has edited. */
export class EditSteps {
  readonly #values = new Map<string, unknown[]>()
  #bytes = 0

  /** Records an edit, and returns true if it begins a step. */
  begins(entry: string, { known, after, bytes, isAllowedFrom }: StepEdit): boolean {
    this.#bytes += bytes
    if (this.#bytes > limits.bytesMax || this.#values.size > limits.entriesMax) {
      this.#values.clear()
      this.#bytes = bytes
    }
    const values = this.#values.get(entry) ?? []
    // `last` holds the value that this edit replaces. If the page does not know that value, it is
    // taken to be the result of the page's previous edit. Without such an edit, `last` is empty.
    const last = known === undefined ? values.slice(-1) : [known.before]
    // `values` has the step's first value and each later one. The edit continues the step if it
    // replaces the step's last value, and `if` allows it from every value of the step. A step with
    // only one value began with an edit whose previous value was unknown. `if` cannot be asked
    // about that value, so that step cannot go on.
    const continues =
      values.length > 1 &&
      values.length < limits.valuesMax &&
      isSameData(values.at(-1), last[0]) &&
      values.every(before => isAllowedFrom(before))
    if (continues) values.push(after)
    else this.#values.set(entry, [...last, after])
    return !continues
  }
}
