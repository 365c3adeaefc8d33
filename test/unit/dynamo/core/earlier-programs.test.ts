/** `dynamesh/core` as programs of commit ab2b810 used it. */
/* oxlint-disable typescript/no-deprecated -- what is deprecated must still work */
import { expect, test } from 'vitest'
import { heldSiblingsMax } from '../../../../src/dynamo/core/limits.ts'
import * as core from '../../../../src/entry/core.ts'

const {
  actorOf,
  emptyContext,
  emptyRecord,
  limits,
  maximalSiblings,
  mergeRecords,
  nextDot,
  putSibling,
  withDot
} = core
const [ada, ben] = ['a', 'b'].map(digit => actorOf(digit.repeat(16) as core.ReplicaId, 1)) as [
  core.Actor,
  core.Actor
]

function written(
  record: core.StoredRecord,
  seen: core.CausalContext,
  actor: core.Actor,
  text: string
): core.StoredRecord {
  const dot = nextDot(actor, record.context, seen)
  const request = `${actor}${dot.counter}`.padEnd(32, '0') as core.RequestId
  return putSibling(record, seen, {
    dot,
    request,
    wallTime: 0,
    value: new TextEncoder().encode(text)
  })
}

const textsOf = (record: core.StoredRecord): readonly string[] =>
  maximalSiblings(record).map(({ value }: core.Sibling) => new TextDecoder().decode(value))

test('a program keeps records of its own with nextDot and putSibling', () => {
  const both = mergeRecords(
    written(emptyRecord, emptyContext, ada, 'milk'),
    written(emptyRecord, emptyContext, ben, 'eggs')
  )
  expect(textsOf(both)).toEqual(['milk', 'eggs'])
  const merged = written(both, both.context, ada, 'milk eggs')
  expect(textsOf(mergeRecords(both, merged))).toEqual(['milk eggs'])
  expect(merged.siblings).toMatchObject([{ dot: { actor: ada, counter: 2 }, clusterMs: 0 }])
})

test('nextDot goes past the loose dots of every context, and refuses to count beyond the limit', () => {
  const loose = withDot(emptyContext, { actor: ada, counter: 7 })
  expect(
    [nextDot(ada), nextDot(ada, emptyContext, loose), nextDot(ben, loose)].map(
      ({ counter }) => counter
    )
  ).toEqual([1, 8, 1])
  expect(() => nextDot(ada, withDot(loose, { actor: ada, counter: limits.counterMax }))).toThrow(
    /no further write/
  )
})

test('limits has 112 numbers, and those that still bound something have the present value', () => {
  expect(Object.values(limits).filter(value => value > 0)).toHaveLength(112)
  expect(limits).toMatchObject({
    valueBytesMax: core.valueBytesMax,
    recordSiblingsMax: heldSiblingsMax
  })
})
