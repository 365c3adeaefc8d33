/**
 * Counts what a peer sends and receives during a rebalancing, and reports it. The counts are only
 * for display, as a progress bar of partitions and bytes (`machine/move-progress.ts`).
 *
 * There is one tally for each direction: `give` for what this peer sends, and `take` for what it
 * receives. A partition is first `planned`, its records are then `moved`, and at last it is
 * `finished`.
 */
import { Machine, Timer } from '../machine/io.ts'
import type { MoveCount, MoveProgress } from '../machine/move-progress.ts'
import type { HintedHandoff } from './hinted-handoff.ts'

const reportEveryMs = 250

class Tally {
  /**
   * The number of records in each unfinished partition, by `PARTITION/TARGET`. The target is the
   * peer that the partition is sent to, and is empty in the tally of `take`.
   */
  readonly left = new Map<string, number>()
  /** True when nothing was left at the last ring change. The next move is counted from zero. */
  isOver = false
  partitionsDone = 0
  /** The records of the finished partitions, including those that did not have to be sent. */
  recordsCompared = 0
  recordsMoved = 0
  bytesMoved = 0

  /**
   * Returns the progress. For the remaining partitions only the number of records is known. Their
   * bytes are estimated as that number times the average bytes that have been moved for a record so
   * far. `bytesUnderWay` were counted as moved, but still wait as hints, and so are not done.
   */
  count(bytesUnderWay: number): MoveCount {
    const { partitionsDone, bytesMoved } = this
    const recordsLeft = [...this.left.values()].reduce((sum, records) => sum + records, 0)
    const bytes =
      bytesMoved +
      Math.round((recordsLeft * bytesMoved) / Math.max(this.recordsCompared, this.recordsMoved, 1))
    return {
      partitions: partitionsDone + this.left.size,
      partitionsDone,
      bytes,
      bytesDone: Math.max(bytesMoved - bytesUnderWay, 0)
    }
  }
}

type Direction = keyof MoveProgress

export class MoveTally extends Machine<{ readonly hints: Pick<HintedHandoff, 'waiting'> }> {
  #tallies = { give: new Tally(), take: new Tally() }
  #reportedAtMs = Number.NEGATIVE_INFINITY
  readonly #report = new Timer(this.io, () => {
    this.#reportedAtMs = this.nowMs
    this.io.report({ type: 'progress', moves: this.progress })
  })

  get progress(): MoveProgress {
    const hintBytes = this.dependencies.hints.waiting().reduce((sum, { bytes }) => sum + bytes, 0)
    return { give: this.#tallies.give.count(hintBytes), take: this.#tallies.take.count(0) }
  }

  /** Forgets the remaining partitions, which the next pass of `transfer.ts` plans again. */
  ringChanged(): void {
    for (const tally of Object.values(this.#tallies)) {
      tally.isOver = tally.left.size === 0
      tally.left.clear()
    }
  }

  /** A partition with this many records has to move. `target` is set for the direction `give`. */
  planned(direction: Direction, partition: number, records: number, target = ''): void {
    // This partition may begin a new rebalancing, which must not inherit the counts of the last. If
    // both directions had ended, both start from zero. Otherwise only this direction does, if it
    // had ended.
    if (this.#tallies.give.isOver && this.#tallies.take.isOver)
      this.#tallies = { give: new Tally(), take: new Tally() }
    if (this.#tallies[direction].isOver) this.#tallies[direction] = new Tally()
    const { left } = this.#tallyToChange(direction)
    left.set(`${partition}/${target}`, Math.max(records, left.get(`${partition}/${target}`) ?? 0))
  }

  moved(direction: Direction, records: number, bytes: number): void {
    const tally = this.#tallyToChange(direction)
    tally.recordsMoved += records
    tally.bytesMoved += bytes
  }

  finished(direction: Direction, partition: number, target = ''): void {
    const records = this.#tallies[direction].left.get(`${partition}/${target}`)
    if (records === undefined) return
    const tally = this.#tallyToChange(direction)
    tally.left.delete(`${partition}/${target}`)
    tally.recordsCompared += records
    tally.partitionsDone += 1
  }

  /** Returns the tally of a direction that is about to change, and schedules a report. */
  #tallyToChange(direction: Direction): Tally {
    this.#report.by(Math.max(this.#reportedAtMs + reportEveryMs, this.nowMs))
    return this.#tallies[direction]
  }
}
