/** The contexts of full replication: their limit, and their agreement with short contexts. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Actor, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { longContextActorsMax } from '../../../../src/dynamo/core/limits.ts'
import { truncated } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { isLong } from '../../../../src/dynamo/core/versions/long-contexts.ts'
import { lengthened } from '../../../../src/dynamo/core/versions/context-capacity.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { mergeRecords, type StoredRecord } from '../../../../src/dynamo/core/versions/record.ts'
import { vectorOf } from '../../../../src/dynamo/core/versions/version-vector.ts'

/** A key that each visit has overwritten. After `shared` visits, only those of `friend` have. */
function afterVisits(visits: number, friend = 1, shared = 0): StoredRecord {
  const actorOf = (visit: number) =>
    `${visit <= shared ? 'f' : friend}${String(visit).padStart(23, '0')}` as Actor
  const vector = vectorOf(
    Array.from({ length: visits }, (_, at) => [actorOf(at + 1), { counter: 1, stamp: at + 1 }])
  )
  const actor = actorOf(visits)
  const write = { dot: { actor, counter: 1 }, request: `${actor}00000000` as RequestId }
  const sibling = { ...write, wallTime: 0, clusterMs: 0, value: undefined, superseded: [] }
  return { context: { vector, loose: [] }, siblings: [sibling] }
}

const mergeAtFullReplica = (copy: StoredRecord, received: StoredRecord) =>
  mergeRecords(copy, lengthened(received, copy.context))

test.each([
  [longContextActorsMax, 1],
  [longContextActorsMax + 1, 2]
])('after %i visits, a copy of the first leaves %i siblings', (visits, siblings) => {
  const latest = mergeAtFullReplica(afterVisits(2), afterVisits(visits))
  expect(latest.context.vector.size).toBe(longContextActorsMax + 1)
  expect(isLong(latest.context)).toBe(true)
  expect(mergeRecords(latest, afterVisits(1)).siblings).toHaveLength(siblings)
})

test('a context is not marked before a merge would forget an actor', () => {
  expect(mergeAtFullReplica(afterVisits(2), afterVisits(65))).toEqual(afterVisits(65))
})

test('concurrent histories merge in any order, and have the hash of their short form', async () => {
  const visits = fc.integer({ min: 1, max: 90 })
  await fc.assert(
    fc.property(visits, fc.array(visits, { minLength: 2, maxLength: 5 }), (shared, lengths) => {
      const copies = lengths.map((length, at) => afterVisits(shared + length, at + 1, shared))
      const merged = copies.reduce(mergeAtFullReplica)
      expect(copies.reduceRight(mergeAtFullReplica)).toEqual(merged)
      expect(merged.siblings).toHaveLength(copies.length)
      const dots = merged.siblings.map(({ dot }) => dot)
      const short = { ...merged, context: truncated(merged.context, dots) }
      expect(isLong(short.context)).toBe(false)
      expect(recordHash(short)).toBe(recordHash(merged))
      expect(mergeAtFullReplica(merged, short)).toBe(merged)
    })
  )
})
