/**
 * Serves reads when a device opens a group for the first time, and has no database yet
 * (`first-visit.ts`). The records come from a *snapshot*: the group's data, downloaded from its
 * mailbox at a relay and held in memory.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import type { Snapshot } from '../../mailbox/member/snapshot.ts'
import { isHistoryList } from '../../support/history-lists.ts'
import { isIn, spanOf } from '../../sync/local/spans.ts'
import {
  StoredView,
  type Confirmed,
  type StoredLayers,
  type StoredRange,
  type StoredRows
} from '../../sync/local/stored-view.ts'

/** An empty storage, which stands in for the database that does not exist yet. */
export const noRows: StoredRows = {
  read: async keys => keys.map(() => undefined),
  async *scan() {
    yield* []
  }
}

export class SnapshotView extends StoredView {
  readonly #snapshot: Snapshot
  readonly #clock: StoredLayers['clock']

  constructor(layers: StoredLayers, snapshot: Snapshot) {
    super(layers)
    this.#snapshot = snapshot
    this.#clock = layers.clock
  }

  override async confirmed(key: Uint8Array): Promise<Confirmed | undefined> {
    return this.#named(toMapKey(key))
  }

  override async walk(
    range: Omit<CheckedRange, 'limit'>,
    visit: (item: Confirmed) => boolean
  ): Promise<void> {
    const span = spanOf(range)
    const slice = new TimeSlice(this.#clock)
    const names = [...this.#snapshot.records.keys()].filter(name => isIn(span, name)).sort()
    for (const name of range.reverse ? names.reverse() : names) {
      if (!visit(this.#named(name) as Confirmed)) return
      const paused = slice.pauseAfterRow()
      if (paused !== undefined) await paused
    }
  }

  override range(range: CheckedRange): Promise<StoredRange | undefined> {
    // `spans` are the ranges of keys that are known completely. If the snapshot has all of the
    // group's data, that is the whole list, and a missing item really does not exist.
    const isWhole = this.#snapshot.isWhole && !isHistoryList(range.list)
    const spans = isWhole ? [spanOf({ list: range.list })] : []
    return super.range(range, { spans })
  }

  #named(name: string): Confirmed | undefined {
    const record = this.#snapshot.records.get(name)
    // `learnedMs` is the time at which the device got the record, and 0 stands for unknown.
    return record && { key: fromMapKey(name), record, learnedMs: 0 }
  }
}
