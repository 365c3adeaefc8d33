/**
 * Keeps an edit safe from a reload while the edit waits for a read. The outbox (`outbox.ts`), the
 * device's queue of unsent writes, owns this class (`editing.md`, "Drafts").
 *
 * Say that Ada puts a value into a collection. The put replaces what the key's owners have, so the
 * peer reads the key first, and the answer is slow. If she reloaded now, her edit would be lost. So
 * the peer stores a *draft*: the same edit, made to the device's local copy. A draft is not sent.
 * When the answer comes, the real write, its *final form*, takes the draft's place. If the page
 * ends before that, the next start finds the draft, and sends it like any offline write.
 *
 * An edit must also not count twice. Say that the leading tab stores a draft for a call of Ada's
 * tab, and is then closed. The next leader finds the draft and sends it, and Ada's tab repeats its
 * unanswered call. So a draft is stored with `callRecords`, which name the calls that it stands for
 * (`taken-calls.ts`). The peer does not run a call again whose record has `isExecuted`.
 *
 * While the draft is open, its call is still under way and may yet fail, so that flag is not set.
 * It is set when the final form, or the draft itself, enters the outbox. A later run sends any
 * draft that it finds, so a call record that is loaded from the disk always has the flag.
 */
import type { TabCall } from '../../engine/input/options.ts'
import type { OutboxEntry, Write } from './entry.ts'
import { asDraft, Waiting } from './entry-state.ts'
import type { OutboxSteps } from './outbox-steps.ts'

type Steps = Pick<
  OutboxSteps,
  | 'deduplication'
  | 'entries'
  | 'maker'
  | 'mustHaveCapacity'
  | 'rows'
  | 'sender'
  | 'stopReason'
  | 'storeAndShow'
>

export class Drafts {
  readonly #steps: Steps
  /**
   * The open drafts, whose rows must stay on the disk. A draft leaves this set when it is dropped,
   * is replaced by its final form, or enters the outbox itself.
   */
  readonly #drafts = new Set<OutboxEntry>()

  constructor(steps: Steps) {
    this.#steps = steps
  }

  /**
   * Stores a write whose final form depends on an answer of the owners. It is not sent, and is not
   * in the local view: only the calling tab shows the edit meanwhile. The final form takes its
   * place. If the run ends before, the next one finds the draft as an ordinary entry.
   */
  store(write: Write, calls: readonly TabCall[]): OutboxEntry {
    const draft = this.#steps.maker.entryOf(write)
    this.#steps.mustHaveCapacity(draft.bytes)
    const stopReason = this.#steps.stopReason()
    if (stopReason !== undefined) throw stopReason
    // An entry is sent after those of lower ranks. A draft needs a rank too, in case it is sent.
    draft.rank = this.#steps.entries.at.waiting.order.rankFor([draft])
    draft.callRecords = calls.map(call =>
      this.#steps.deduplication.recordOf(call, write.key, write.request)
    )
    this.#steps.entries.move(draft, asDraft)
    this.#drafts.add(draft)
    this.#steps.rows.update(draft)
    return draft
  }

  /** Adds the records of these calls to a draft that was stored without them. */
  addCallRecords(draft: OutboxEntry, calls: readonly TabCall[]): void {
    const { deduplication, rows } = this.#steps
    const records = calls
      .filter(call => deduplication.own(call) === undefined)
      .map(call => deduplication.recordOf(call, draft.key, draft.request))
    draft.callRecords = [...draft.callRecords, ...records]
    rows.update(draft)
  }

  /** Deletes a draft whose edit the `later` draft contains. `later` takes over its call records. */
  absorb(draft: OutboxEntry, later: OutboxEntry): void {
    const records = draft.callRecords.filter(record => this.#steps.deduplication.has(record))
    later.callRecords = [...records, ...later.callRecords]
    later.takePositionOf(draft)
    draft.callRecords = []
    void this.drop(draft)
  }

  /**
   * Deletes a draft for good, and takes back the records of its calls that were not executed. Does
   * nothing if a write has taken the draft's place.
   */
  async drop(draft: OutboxEntry): Promise<void> {
    if (!this.#drafts.delete(draft)) return
    this.#steps.deduplication.rollBack(draft.callRecords.filter(({ isExecuted }) => !isExecuted))
    // The draft no longer needs its row (`needsRow`), so `save` deletes that row.
    await this.#steps.rows.save(draft)
  }

  /**
   * Sends the draft as it is, because its final form will never come. It becomes an ordinary entry.
   */
  enter(draft: OutboxEntry): void {
    if (this.#steps.stopReason() !== undefined || !this.#drafts.delete(draft)) return
    for (const record of draft.callRecords) record.isExecuted = true
    this.#steps.entries.move(draft, new Waiting(/* isAccepted */ true))
    this.#steps.storeAndShow(draft)
    this.#steps.sender.wake(draft.name, /* isUrgent */ false)
  }

  /** Call when the final form has entered the outbox. It takes the draft's row. */
  replace(draft: OutboxEntry, entry: OutboxEntry): void {
    entry.takePositionOf(draft)
    if (this.#drafts.delete(draft)) this.#steps.rows.replace(draft, entry)
  }

  needsRow(draft: OutboxEntry): boolean {
    return this.#drafts.has(draft)
  }
}
