/**
 * Counts for how many days each mailbox has been idle, so that `catalog.ts` can expire the unused
 * ones. The counts are stored together in one object of the bucket.
 *
 * The counts are not computed from timestamps. Whenever the relay sees that the date has changed,
 * it adds one day, however far the date has moved. If its clock jumps a year ahead, or it is down
 * for a year, each mailbox ages by a single day. So neither can expire a mailbox that is in use.
 *
 * A count is kept under the *stamp* of the mailbox's newest object, which is that object's unique
 * id. When Ada appends, her mailbox gets a new stamp, which has no idle days. So her append counts
 * as a use even if the relay crashes before it saves the counts. Losing the counts only delays the
 * expiry.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import type { Bucket } from '../../store/support/bucket.ts'

const path = 'mailboxes/idle-days'
const dayMs = 86_400_000

export class IdleDays {
  readonly #bucket: Bucket
  #byStamp = new Map<string, number>()
  /** The date of the latest `advance`, in days since 1970. */
  #date: number | undefined
  #isSaved = true

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  async load(): Promise<void> {
    const text = new TextDecoder().decode(await this.#bucket.read(path))
    const [, date] = /^date (\d+)$/m.exec(text) ?? []
    if (date !== undefined) this.#date = Number(date)
    for (const [, stamp = '', days] of text.matchAll(/^([\da-f]{20}) (\d+)$/gm))
      this.#byStamp.set(stamp, Number(days))
  }

  of(stamp: string): number {
    return this.#byStamp.get(stamp) ?? 0
  }

  reset(stamp: string): void {
    if (this.#byStamp.delete(stamp)) this.#isSaved = false
  }

  /**
   * `stamps` has the current stamp of each mailbox. If the date has changed, this adds a day to
   * their counts, and forgets the counts of all other stamps.
   */
  advance(wallMs: number, stamps: readonly string[]): void {
    const date = Math.floor(wallMs / dayMs)
    if (date === this.#date) return
    if (this.#date !== undefined)
      this.#byStamp = new Map(stamps.map(stamp => [stamp, this.of(stamp) + 1]))
    this.#date = date
    this.#isSaved = false
  }

  async save(): Promise<void> {
    if (this.#isSaved) return
    const lines = Array.from(this.#byStamp, ([stamp, days]) => `${stamp} ${days}\n`)
    this.#isSaved = true
    try {
      await this.#bucket.replace(path, encodeUtf8(`date ${this.#date}\n${lines.join('')}`))
    } catch (error) {
      this.#isSaved = false
      throw error
    }
  }
}
