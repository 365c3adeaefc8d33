import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { partBytesMaxDefault } from '../../../../src/dynamo/core/limits.ts'
import { formatDot } from '../../../../src/dynamo/core/versions/dot.ts'
import {
  emptyRecord,
  mergeRecords,
  type Sibling,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { missingParts } from '../../../../src/dynamo/core/versions/record-parts.ts'
import { mergeHeld } from '../../../../src/dynamo/core/versions/held-records.ts'
import { isWhole } from '../../../../src/dynamo/core/versions/record-values.ts'
import { sample } from '../../../setup/sample.ts'
import { operations, ReplicatedKey, type Operation } from './causal-history-model.ts'

/** Parts of one byte: one for each sibling. */
const smallest = 1
const everything = Number.POSITIVE_INFINITY

/** What several replicas know together, and what another one knows. */
function recordsAfter(steps: readonly Operation[]): readonly [StoredRecord, StoredRecord] {
  const key = new ReplicatedKey({ replicas: 5 })
  for (const step of steps) key.perform(step)
  const [first = emptyRecord, second = emptyRecord, ...others] = key.copies.map(
    ({ record }) => record
  )
  return [others.reduce<StoredRecord>(mergeRecords, first), second]
}

const wholeAndOther = operations.map(recordsAfter)

/** A replica that gets parts, and takes those that it can. */
function received(copy: StoredRecord, records: readonly StoredRecord[]): StoredRecord {
  return records.reduce((held, record) => mergeHeld(held, record) ?? held, copy)
}

/**
 * Equals `held` if that already contains both records. `held` may know more: a part names the
 * writes that its siblings superseded, which the whole record may not.
 */
function withAll(other: StoredRecord, whole: StoredRecord, held: StoredRecord): StoredRecord {
  return mergeRecords(mergeRecords(other, whole), held)
}

describe('a record in parts', () => {
  test('is complete at a replica that receives its missing parts in order', async () => {
    await fc.assert(
      fc.property(wholeAndOther, ([whole, other]) => {
        const parts = missingParts(whole, other, smallest, everything).map(({ record }) => record)
        const held = received(other, parts)
        expect(recordHash(held)).toBe(recordHash(withAll(other, whole, held)))
        expect(isWhole(held)).toBe(true)
        expect(missingParts(whole, held, smallest)).toEqual([])
      }),
      { numRuns: sample(3000) }
    )
  })

  test('drops no sibling before its successor arrives, even if parts are reordered, duplicated or lost', async () => {
    await fc.assert(
      fc.property(
        wholeAndOther,
        fc.iterator(fc.nat(), { minLength: Infinity }),
        ([whole, other], chance) => {
          const parts = missingParts(whole, other, smallest, everything).map(({ record }) => record)
          const arrived = [...parts, ...parts].filter(() => (chance.next().value as number) % 3 > 0)
          const held = received(
            other,
            arrived.toSorted(() => ((chance.next().value as number) % 3) - 1)
          )
          expect(isWhole(held)).toBe(true)
          const names = (sibling: Sibling): readonly string[] =>
            [sibling, ...sibling.superseded].map(({ dot }) => formatDot(dot))
          const known = new Set(held.siblings.flatMap(names))
          const isAll = recordHash(held) === recordHash(mergeRecords(other, whole))
          for (const { dot } of other.siblings) if (!isAll) expect(known).toContain(formatDot(dot))
        }
      ),
      { numRuns: sample(3000) }
    )
  })

  test('is one part while it is small', async () => {
    await fc.assert(
      fc.property(wholeAndOther, ([whole]) => {
        const parts = missingParts(whole, emptyRecord, partBytesMaxDefault)
        expect(parts).toEqual(whole === emptyRecord ? [] : [{ record: whole, hasValues: true }])
      })
    )
  })

  test('comes in a bounded number of rounds that each bring one part', async () => {
    await fc.assert(
      fc.property(wholeAndOther, ([whole, other]) => {
        let held = other
        for (let round = 0; round <= whole.siblings.length; round++) {
          const parts = missingParts(whole, held, smallest, 0)
          expect(parts.filter(({ hasValues }) => hasValues).length).toBeLessThanOrEqual(1)
          held = received(
            held,
            parts.map(({ record }) => record)
          )
        }
        expect(recordHash(held)).toBe(recordHash(withAll(other, whole, held)))
      }),
      { numRuns: sample(2000) }
    )
  })
})
