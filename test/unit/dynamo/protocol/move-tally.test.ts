import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { MoveTally } from '../../../../src/dynamo/protocol/handoff/move-tally.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'

const other = 'other' as PeerId

describe('the handoff counters', () => {
  test('keep the last state of a change, until the next one begins', () => {
    const tally = new MoveTally({ io: new Io(0), hints: { waiting: () => [] } })
    tally.ringChanged()
    tally.planned('take', 1, 4)
    tally.moved('take', 1, 100)
    tally.finished('take', 1)
    tally.ringChanged()
    expect(tally.progress.take).toEqual({
      partitions: 1,
      partitionsDone: 1,
      bytes: 100,
      bytesDone: 100
    })
  })

  test('reset in both directions: copies received during a join are not counted during the leave', () => {
    const tally = new MoveTally({ io: new Io(0), hints: { waiting: () => [] } })
    tally.ringChanged()
    tally.planned('take', 1, 4)
    tally.moved('take', 1, 100)
    tally.finished('take', 1)
    tally.ringChanged()
    tally.planned('give', 2, 8, other)
    expect(tally.progress.take.partitions).toBe(0)
    expect(tally.progress.give).toEqual({
      partitions: 1,
      partitionsDone: 0,
      bytes: 0,
      bytesDone: 0
    })
  })

  test('keep counting if one direction is unfinished when the ring changes again', () => {
    const tally = new MoveTally({ io: new Io(0), hints: { waiting: () => [] } })
    tally.ringChanged()
    tally.planned('take', 1, 4)
    tally.planned('give', 2, 8, other)
    tally.finished('take', 1)
    tally.ringChanged()
    tally.planned('take', 3, 4)
    tally.planned('give', 2, 8, other)
    expect([tally.progress.take.partitionsDone, tally.progress.give.partitions]).toEqual([0, 1])
  })
})
