import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { covers, emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { Actor } from '../../../../src/dynamo/core/identifiers.ts'
import { compareDots } from '../../../../src/dynamo/core/versions/dot.ts'
import { supersededWritesMax } from '../../../../src/dynamo/core/limits.ts'
import {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  mergeRecords,
  type Sibling,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { recordExpiryMs } from '../../../../src/dynamo/core/versions/record-expiry.ts'
import { writeOf, compareRecords } from '../../../../src/dynamo/core/versions/order.ts'
import { deltaOf, putSibling } from '../../../../src/dynamo/core/versions/puts.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { withValues } from '../../../../src/dynamo/core/versions/record-values.ts'
import { encodeRecord } from '../../../../src/dynamo/core/versions/record-writing.ts'
import { sample } from '../../../setup/sample.ts'
import {
  type Operation,
  type SystemOptions,
  operations,
  ReplicatedKey,
  requestId
} from './causal-history-model.ts'

/** Runs a history, comparing every replica that a step touches with the model. */
function followsModel(steps: readonly Operation[], options: SystemOptions = {}): void {
  const key = new ReplicatedKey(options)
  for (const step of steps) expectModel(key, key.perform(step))
  key.converge()
  for (const replica of key.copies.keys()) expectModel(key, replica)
  expect(new Set(key.copies.map(({ record }) => recordHash(record))).size).toBe(1)
}

function expectModel(key: ReplicatedKey, replica: number): void {
  // Plain comparison first: `expect` on every step of every run would take most of the time.
  if (key.held(replica).join() !== key.expected(replica).join())
    expect(key.held(replica)).toEqual(key.expected(replica))
  if (key.shown(replica).join() !== key.expectedShown(replica).join())
    expect(key.shown(replica)).toEqual(key.expectedShown(replica))
}

function recordsAfter(steps: readonly Operation[], replicas = 3): readonly StoredRecord[] {
  const key = new ReplicatedKey({ replicas })
  for (const step of steps) key.perform(step)
  return key.copies.map(({ record }) => record)
}

const threeRecords: fc.Arbitrary<readonly StoredRecord[]> = operations.map(steps =>
  recordsAfter(steps)
)
const bytesOf = (record: StoredRecord): string => toHex(encodeRecord(record))

describe('records against the model of true causal histories', () => {
  test('siblings are the maximal events of the true history, whatever is interleaved', async () => {
    await fc.assert(
      fc.property(operations, steps => followsModel(steps)),
      { numRuns: sample(10_000) }
    )
  })

  test('the same holds on a single replica and on six', async () => {
    await fc.assert(
      fc.property(operations, fc.constantFrom(1, 2, 6), (steps, replicas) =>
        followsModel(steps, { replicas })
      ),
      { numRuns: sample(2500) }
    )
  })

  test('the model catches an actor that goes on numbering after its copy was lost', async () => {
    const reused = fc.assert(
      fc.property(operations, steps => followsModel(steps, { reusesEpochs: true })),
      { numRuns: sample(8000) }
    )
    await expect(reused).rejects.toThrow('Property failed')
  })
})

describe('merging', () => {
  test('is commutative, associative and idempotent', async () => {
    await fc.assert(
      fc.property(threeRecords, ([a = emptyRecord, b = emptyRecord, c = emptyRecord]) => {
        expect(bytesOf(mergeRecords(a, b))).toBe(bytesOf(mergeRecords(b, a)))
        expect(bytesOf(mergeRecords(mergeRecords(a, b), c))).toBe(
          bytesOf(mergeRecords(a, mergeRecords(b, c)))
        )
        expect(mergeRecords(a, a)).toBe(a)
        expect(mergeRecords(mergeRecords(a, b), b)).toEqual(mergeRecords(a, b))
      }),
      { numRuns: sample(1000) }
    )
  })

  test('returns the same object if one record already contains the other', async () => {
    await fc.assert(
      fc.property(threeRecords, ([a = emptyRecord, b = emptyRecord]) => {
        const both = mergeRecords(a, b)
        expect(mergeRecords(both, a)).toBe(both)
        expect(mergeRecords(emptyRecord, both)).toBe(
          compareRecords(emptyRecord, both) === 'equal' ? emptyRecord : both
        )
      }),
      { numRuns: sample(500) }
    )
  })

  test('comparison, hash and merge agree', async () => {
    await fc.assert(
      fc.property(threeRecords, ([a = emptyRecord, b = emptyRecord]) => {
        const both = bytesOf(mergeRecords(a, b))
        const [isA, isB] = [both === bytesOf(a), both === bytesOf(b)]
        expect(compareRecords(a, b)).toBe(
          isA && isB ? 'equal' : isA ? 'newer' : isB ? 'older' : 'concurrent'
        )
        expect(recordHash(a) === recordHash(b)).toBe(isA && isB)
      }),
      { numRuns: sample(1000) }
    )
  })

  test('keeps siblings sorted and inside the context', async () => {
    await fc.assert(
      fc.property(threeRecords, records => {
        for (const { context, siblings } of records) {
          expect(siblings.every(({ dot }) => covers(context, dot))).toBe(true)
          expect([...siblings].sort((a, b) => compareDots(a.dot, b.dot))).toEqual(siblings)
        }
      }),
      { numRuns: sample(500) }
    )
  })
})

describe('writing', () => {
  test('two clients that interleave 100 writes, each with the context of its own last write, leave exactly 2 siblings', () => {
    const key = new ReplicatedKey()
    const contexts = [0, 0]
    for (let write = 0; write < 100; write++)
      contexts[write % 2] = key.put(0, contexts[write % 2] as number)
    expect(key.held(0)).toEqual([98, 99])
  })

  test('so do two clients that write through different replicas which exchange what they have now and then', () => {
    const key = new ReplicatedKey()
    const contexts = [0, 0]
    for (let write = 0; write < 100; write++) {
      contexts[write % 2] = key.put(write, contexts[write % 2] as number)
      if (write % 7 === 0) key.merge(write, write + 1)
    }
    key.converge()
    expect(key.held(0)).toEqual([98, 99])
  })

  test('a client that reads and writes back never has a sibling', () => {
    const key = new ReplicatedKey()
    for (let write = 0; write < 50; write++) {
      key.put(write, key.get(write))
      key.merge(write, write + 1)
      expect(key.held(write + 1)).toEqual([write])
    }
  })

  test('a context got from a put does not cover what the writer never saw', () => {
    const key = new ReplicatedKey()
    const mine = key.put(0, 0)
    key.put(0, 0)
    key.put(0, mine)
    expect(key.held(0)).toEqual([1, 2])
  })

  test('a replica that lost its copy and is written to again loses nothing', () => {
    const key = new ReplicatedKey()
    key.put(0, 0)
    key.merge(0, 1)
    key.lose(0)
    key.put(0, 0)
    key.converge()
    expect(key.held(0)).toEqual([0, 1])
  })

  test('a replica that lost its copy loses writes if it continues as the same actor', () => {
    const key = new ReplicatedKey({ reusesEpochs: true })
    key.put(0, 0)
    key.merge(0, 1)
    key.lose(0)
    key.put(0, 0)
    key.converge()
    expect(key.held(0)).toHaveLength(1)
  })

  test('a write coordinated twice is shown once, under its lowest dot, and is superseded as one', () => {
    const key = new ReplicatedKey()
    key.put(1, 0)
    const readBeforeRetry = key.get(1)
    key.retry(0, 0)
    key.merge(0, 1)
    expect(key.held(1)).toEqual([0, 1])
    const [shown, ...others] = maximalSiblings(recordOf(key, 1))
    expect(others).toEqual([])
    expect(shown?.dot).toEqual(recordOf(key, 1).siblings[0]?.dot)
    key.put(1, readBeforeRetry)
    expect(key.held(1)).toEqual([2])
  })

  test('a write that saw one dot of a twice-coordinated write covers all its dots, so that every replica drops the same ones', () => {
    const key = new ReplicatedKey()
    key.put(1, 0)
    const { context } = recordOf(key, 1)
    key.retry(0, 0)
    key.merge(0, 1)
    const dot = { actor: '9'.repeat(24) as Actor, counter: 1 }
    const { context: seen } = deltaOf(
      recordOf(key, 1),
      { context, writes: [] },
      {
        dot,
        request: requestId(9),
        wallTime: 0,
        clusterMs: 1,
        value: undefined
      }
    )
    expect(recordOf(key, 1).siblings.map(({ dot }) => covers(context, dot))).toEqual(
      expect.arrayContaining([true, false])
    )
    expect(recordOf(key, 1).siblings.every(({ dot }) => covers(seen, dot))).toBe(true)
  })

  test('a superseded request is still found at every replica that has the superseding write', () => {
    const key = new ReplicatedKey()
    const context = key.put(0, 0)
    const dot = writeOf(recordOf(key, 0), requestId(0))?.dot
    expect(dot).toEqual(recordOf(key, 0).siblings[0]?.dot)
    key.put(0, context)
    key.merge(0, 1)
    expect(writeOf(recordOf(key, 1), requestId(0))).toMatchObject({ dot, current: { wallTime: 1 } })
    expect(writeOf(recordOf(key, 1), requestId(7))).toBeUndefined()
  })

  test(`a sibling names the latest ${supersededWritesMax} requests before it, each once`, () => {
    const key = new ReplicatedKey()
    for (let write = 0; write <= supersededWritesMax + 5; write++) key.put(0, key.get(0))
    const named = recordOf(key, 0).siblings[0]?.superseded.map(({ request }) => request)
    expect(named).toEqual(
      Array.from({ length: supersededWritesMax }, (_, age) =>
        requestId(supersededWritesMax + 4 - age)
      )
    )
  })

  test('a write that was coordinated again after it was superseded is not shown, and is dropped by the next put', () => {
    const key = new ReplicatedKey()
    const second = key.put(0, key.put(0, 0))
    key.retry(0, 1)
    key.merge(1, 0)
    expect(key.held(0)).toEqual([1, 2])
    expect(maximalSiblings(recordOf(key, 0)).map(({ request }) => request)).toEqual([requestId(1)])
    key.put(0, second)
    expect(key.held(0)).toEqual([3])
  })

  test('requests that name each other, which only a retry with a newer context can cause, stay visible', () => {
    const key = new ReplicatedKey()
    key.put(0, 0)
    key.put(0, 0)
    const { context, siblings } = recordOf(key, 0)
    const [a, b] = siblings as [Sibling, Sibling]
    const each = [
      { ...a, superseded: [b] },
      { ...b, superseded: [a] }
    ]
    expect(maximalSiblings({ context, siblings: each })).toHaveLength(2)
  })

  test('a dot that was minted before is refused as a broken invariant', () => {
    const key = new ReplicatedKey({ reusesEpochs: true })
    key.put(0, 0)
    const [sibling] = recordOf(key, 0).siblings
    expect(() => putSibling(recordOf(key, 0), emptyContext, sibling as Sibling)).toThrow(
      expect.objectContaining({ code: 'ERR_INTERNAL' })
    )
  })
})

describe('deletes', () => {
  test('a record is deleted when all its siblings are tombstones', () => {
    const key = new ReplicatedKey()
    expect(isDeleted(recordOf(key, 0))).toBe(false)
    const context = key.put(0, 0)
    key.put(0, context, true)
    expect(isDeleted(recordOf(key, 0))).toBe(true)
    key.put(0, 0)
    expect(isDeleted(recordOf(key, 0))).toBe(false)
  })

  test('a delete wins over the value that it saw and becomes a sibling of one that it did not', () => {
    const key = new ReplicatedKey()
    const context = key.put(0, 0)
    key.merge(0, 1)
    key.put(1, context)
    key.put(0, context, true)
    key.converge()
    expect(key.held(0)).toEqual([1, 2])
  })
})

describe('the record hash', () => {
  test('has 16 hexadecimal digits and needs only the sizes of values', () => {
    const key = new ReplicatedKey()
    key.put(0, 0)
    const record = recordOf(key, 0)
    const other = {
      ...record,
      siblings: record.siblings.map(sibling => ({
        ...sibling,
        value: sibling.value && { length: sibling.value.length },
        wallTime: 7,
        clusterMs: 1
      }))
    }
    expect(recordHash(record)).toMatch(/^[0-9a-f]{16}$/)
    expect(recordHash(other)).toBe(recordHash(record))
  })
})

test('a record expires with its shown values, whatever the second dot of a superseded write says', () => {
  const write = (number: number) => ({
    dot: { actor: `${number}`.repeat(24) as Actor, counter: 1 },
    wallTime: 1,
    clusterMs: 0,
    value: { length: 1 }
  })
  const [first, second] = [1, 2].map(number =>
    putSibling(emptyRecord, emptyContext, { ...write(number), request: requestId(1) })
  ) as [StoredRecord, StoredRecord]
  const later = putSibling(first, first.context, {
    ...write(3),
    request: requestId(2),
    expiresAtMs: 5000
  })
  const merged = mergeRecords(later, second)
  expect([merged.siblings.length, recordExpiryMs(merged)]).toEqual([2, 5000])
})

test('a record that takes its values from a copy without superseded writes keeps its own list of them', () => {
  const key = new ReplicatedKey()
  key.put(0, 0)
  const { context, siblings } = recordOf(key, 0)
  const superseded = [
    { request: requestId(9), dot: { actor: '9'.repeat(24) as Actor, counter: 1 } }
  ]
  const value = Uint8Array.of(7)
  const digest = {
    context,
    siblings: siblings.map(sibling => ({ ...sibling, value: { length: 1 }, superseded }))
  }
  const fromFeed = siblings.map(sibling => ({ ...sibling, value, superseded: [] }))
  expect(withValues(digest, fromFeed).siblings).toMatchObject([{ value, superseded }])
})

function recordOf(key: ReplicatedKey, replica: number): StoredRecord {
  return key.copies[replica]?.record ?? emptyRecord
}
