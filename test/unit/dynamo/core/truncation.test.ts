/**
 * What forgotten actors cost. Every history is run with contexts that remember very few of them,
 * beside the model of true causal histories: nothing that is current is ever missing, at any
 * replica, and replicas that exchange what they have come to the same record and stay there.
 */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { contextActorsMax, siblingsMax } from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { contextSeal } from '../../../../src/dynamo/core/versions/context-token.ts'
import { sealContext } from '../../../../src/dynamo/core/versions/context-seal.ts'
import {
  emptyRecord,
  mergeRecords,
  seenOf,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { deltaOf } from '../../../../src/dynamo/core/versions/puts.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { long, sample } from '../../../setup/sample.ts'
import { operations, ReplicatedKey, requestId } from './causal-history-model.ts'

/** Replicas, and actors remembered. */
const sizes = fc.constantFrom([3, 1], [3, 2], [5, 1], [5, 2], [5, 3], [5, 5]) as fc.Arbitrary<
  readonly [number, number]
>

function lacking(key: ReplicatedKey, replica: number): readonly number[] {
  const held = new Set(key.held(replica))
  return key.expected(replica).filter(event => !held.has(event))
}

const hashes = (key: ReplicatedKey): readonly string[] =>
  key.copies.map(({ record }) => recordHash(record))

describe('a context that forgets actors', () => {
  test('never loses a value that nobody superseded, whatever arrives in which order', async () => {
    await fc.assert(
      fc.property(operations, sizes, (steps, [replicas, actorsMax]) => {
        const key = new ReplicatedKey({ replicas, actorsMax })
        for (const step of steps) {
          const replica = key.perform(step)
          if (lacking(key, replica).length > 0) expect(lacking(key, replica)).toEqual([])
        }
      }),
      { numRuns: sample(10_000) }
    )
  })

  test('lets replicas converge through any exchanges, and stay converged', async () => {
    const exchanges = fc.array(fc.tuple(fc.nat({ max: 99 }), fc.nat({ max: 99 })), {
      maxLength: 30
    })
    await fc.assert(
      fc.property(operations, sizes, exchanges, (steps, [replicas, actorsMax], order) => {
        const key = new ReplicatedKey({ replicas, actorsMax })
        for (const step of steps) key.perform(step)
        for (const [from, into] of order) key.merge(from, into)
        // Three all-to-all rounds: one for the stamps, one for the entries that the stamps keep,
        // one for the siblings.
        for (let round = 0; round < 3; round++) key.converge()
        expect(new Set(hashes(key)).size).toBe(1)
        const settled = hashes(key)
        key.converge()
        expect(hashes(key)).toEqual(settled)
      }),
      { numRuns: sample(5000) }
    )
  })
})

/** A write by an actor that has not written before, which has seen all of `record`. */
function writeOf(number: number, record: StoredRecord): StoredRecord {
  const dot = { actor: actorOf(number.toString(16).padStart(16, '0') as ReplicaId, 1), counter: 1 }
  return deltaOf(record, seenOf(record), {
    dot,
    request: requestId(number),
    wallTime: number,
    clusterMs: 1,
    value: undefined
  })
}

const writesOf = (record: StoredRecord): readonly number[] =>
  record.siblings.map(({ wallTime }) => wallTime)

describe('a key written by a new actor each time, each superseding the last', () => {
  test(
    `has one value after ${sample(100_000)} of them, and a context under 1.5 kB, though replicas miss half of the writes`,
    { ...long, timeout: 120_000 },
    () => {
      const random = prng(1)
      const copies: StoredRecord[] = [emptyRecord, emptyRecord, emptyRecord]
      let record: StoredRecord = emptyRecord
      for (let write = 1; write <= sample(100_000); write++) {
        // Each writer reads the replica of the writer before, and another one.
        const [before, coordinator] = [(write - 1) % 3, write % 3]
        record = mergeRecords(copies[before] ?? emptyRecord, copies[coordinator] ?? emptyRecord)
        if (write > 1 && writesOf(record).join() !== `${write - 1}`)
          expect(writesOf(record)).toEqual([write - 1])
        const delta = writeOf(write, record)
        for (const [index, copy] of copies.entries())
          if (index === coordinator || random.below(2) === 0)
            copies[index] = mergeRecords(copy, delta)
      }
      const token = sealContext(contextSeal('shop'), encodeUtf8('board'), seenOf(record))
      expect(token.length).toBeLessThan(1500)
    }
  )

  test.each([
    [contextActorsMax - 1, 'nothing', 0],
    [contextActorsMax, 'the value that it holds', 1]
  ])('gets back from a replica that missed %i writes: %s', (missed, _what, returned) => {
    const old = mergeRecords(emptyRecord, writeOf(1, emptyRecord))
    let record = old
    for (let write = 2; write <= missed + 1; write++)
      record = mergeRecords(record, writeOf(write, record))
    expect(writesOf(mergeRecords(record, old))).toEqual(
      returned === 0 ? [missed + 1] : [1, missed + 1]
    )
  })

  test('remembers all siblings that one put may supersede', () => {
    let record: StoredRecord = emptyRecord
    for (let write = 1; write <= siblingsMax; write++)
      record = mergeRecords(record, writeOf(write, emptyRecord))
    const merged = mergeRecords(record, writeOf(siblingsMax + 1, record))
    expect(writesOf(record)).toHaveLength(siblingsMax)
    expect(mergeRecords(merged, record)).toBe(merged)
  })
})
