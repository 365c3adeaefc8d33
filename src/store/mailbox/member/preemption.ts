/**
 * Lets small edits overtake a large upload to a group's mailbox. Suppose that Ada ticks an item
 * while her photo is on its way. Each upload (a *segment*) is a compare-and-swap on the mailbox's
 * state before it, so two cannot travel at once. The photo's upload is therefore cancelled, the
 * tick goes alone, and the photo starts again.
 *
 * A value that never stops changing would keep the photo back for ever. So the time that an upload
 * gets to finish doubles after every few cancellations (aging).
 *
 * An *entry* is the mailbox's data for one key, and its *place* identifies that key. An entry is
 * *dirty* if it has changed since it was last compared with the mailbox.
 */
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import { pause } from '../../support/pause.ts'
import { socketSegmentBytesMax } from '../../../relay-formats/frames.ts'
import { withChildSignal } from './child-signal.ts'
import type { Differences } from './differences.ts'
import type { Exchange } from './exchange.ts'
import type { EntryRef } from './local-entries.ts'

const grace = { firstMs: 1000, doublesAfter: 5 } as const
/**
 * At most this many changed entries may overtake an upload. More at once are an import, which is no
 * more urgent than the upload.
 */
const overtakingEntriesMax = 64

export class Preemption {
  /** The places of the edits that have cancelled an upload, and go next. */
  readonly overtaking: Set<string> = new Set()
  readonly #exchange: Exchange
  readonly #differences: Differences
  /**
   * The changes that were examined already, so that no large value is read again at each check. A
   * later change of the same entry has a new `EntryRef`, and is examined anew.
   */
  readonly #examined = new WeakSet<EntryRef>()
  #cancellations = 0

  constructor(exchange: Exchange, differences: Differences) {
    this.#exchange = exchange
    this.#differences = differences
  }

  /** Runs an append, and meanwhile watches for small edits that should cancel it. */
  during<Result>(append: () => Promise<Result>): Promise<Result> {
    return withChildSignal(this.#exchange.signal(), ({ signal }) => {
      // If the disk fails, the upload goes on, and the next round reports the failure.
      this.#watch(signal).catch(() => undefined)
      return append()
    })
  }

  /** Resets the aging. Call it when all waiting uploads are done, so that none can starve. */
  reset(): void {
    this.#cancellations = 0
  }

  async #watch(ended: AbortSignal): Promise<void> {
    const { client, run } = this.#exchange
    let waitMs = grace.firstMs * 2 ** Math.floor(this.#cancellations / grace.doublesAfter)
    for (; !ended.aborted; waitMs = grace.firstMs) {
      await pause(run.clock, waitMs, ended)
      const places = client.isUploadingLarge ? await this.#smallEdits() : []
      if (ended.aborted || places.length === 0) continue
      for (const place of places) this.overtaking.add(place)
      this.#cancellations += 1
      return client.cancelLargeUpload()
    }
  }

  /**
   * Returns the places of new, small edits. A delete never overtakes: it may be the second half of
   * a move, whose put is in the large upload. Others would then see the item in neither place.
   */
  async #smallEdits(): Promise<readonly string[]> {
    const { local, known } = this.#exchange
    const { dirty } = this.#differences
    if (dirty.size > overtakingEntriesMax) return []
    const contents = await known.contents()
    const places: string[] = []
    let bytes = 0
    await local.read(
      [...dirty.values()].filter(ref => !this.#examined.has(ref)),
      (entry, ref) => {
        this.#examined.add(ref)
        if (entry === undefined || isDeleted(entry.record)) return
        const isNew = entry.hash !== contents.live.get(entry.place)?.hash
        if (!isNew || bytes + entry.encoded.length > socketSegmentBytesMax) return
        bytes += entry.encoded.length
        places.push(entry.place)
      }
    )
    return places
  }
}
