import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  type CausalContext,
  covers,
  emptyContext,
  equalContexts,
  joinContexts,
  nextStamp,
  truncated,
  withDots
} from '../../../../src/dynamo/core/versions/causal-context.ts'
import { descends } from '../../../../src/dynamo/core/versions/order.ts'
import { withDot, mayFollow } from '../../../../src/dynamo/core/versions/coordinated-puts.ts'
import { compareDots, formatDot, type Dot } from '../../../../src/dynamo/core/versions/dot.ts'
import type { Actor, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { counterMax } from '../../../../src/dynamo/core/limits.ts'
import { sample } from '../../../setup/sample.ts'

const actors: readonly Actor[] = [1, 2, 3].map(epoch =>
  actorOf('00000000000000aa' as ReplicaId, epoch)
)
const [a, b] = actors as [Actor, Actor, Actor]
const dot = (actor: Actor, counter: number): Dot => ({ actor, counter })

const dots: fc.Arbitrary<readonly Dot[]> = fc.array(
  fc.record({ actor: fc.constantFrom(...actors), counter: fc.integer({ min: 1, max: 7 }) }),
  { maxLength: 20 }
)
const everyDot: readonly Dot[] = actors.flatMap(actor =>
  Array.from({ length: 9 }, (_, index) => dot(actor, index + 1))
)

/** What a context covers, as a plain set. */
const covered = (context: CausalContext): readonly string[] =>
  everyDot.filter(each => covers(context, each)).map(formatDot)
const union = (...sets: readonly (readonly Dot[])[]): readonly string[] =>
  everyDot.filter(each => sets.flat().some(held => compareDots(held, each) === 0)).map(formatDot)

describe('a causal context', () => {
  test('is a set of dots: it covers what was put in and nothing else, in whatever order', async () => {
    await fc.assert(
      fc.property(dots, held => {
        expect(covered(withDots(emptyContext, held))).toEqual(union(held))
        expect(withDots(emptyContext, held.toReversed())).toEqual(withDots(emptyContext, held))
      })
    )
  })

  test('joins like sets', async () => {
    await fc.assert(
      fc.property(dots, dots, (left, right) => {
        const [x, y] = [withDots(emptyContext, left, 1), withDots(emptyContext, right, 1)]
        expect(covered(joinContexts(x, y))).toEqual(union(left, right))
        expect(joinContexts(x, y)).toEqual(joinContexts(y, x))
        expect(joinContexts(x, y)).toEqual(withDots(x, right, 1))
      })
    )
  })

  test('descends from another exactly when it covers all of it, and equals it exactly when both do', async () => {
    await fc.assert(
      fc.property(dots, dots, (left, right) => {
        const [x, y] = [withDots(emptyContext, left, 1), withDots(emptyContext, right, 1)]
        expect(descends(x, y)).toBe(covered(y).every(each => covered(x).includes(each)))
        expect(descends(joinContexts(x, y), x)).toBe(true)
        expect(equalContexts(x, y)).toBe(covered(x).join() === covered(y).join())
      }),
      { numRuns: sample(500) }
    )
  })

  test('has a canonical form: it is sorted, and loose dots come after a gap', async () => {
    await fc.assert(
      fc.property(dots, held => {
        const { vector, loose } = withDots(emptyContext, held)
        expect(
          loose.every(({ actor, counter }) => counter > (vector.get(actor)?.counter ?? 0) + 1)
        ).toBe(true)
        expect(loose.toSorted(compareDots)).toEqual(loose)
        expect([...vector.keys()].toSorted()).toEqual([...vector.keys()])
      })
    )
  })

  test('folds loose dots in when the gap closes', () => {
    const gap = withDots(emptyContext, [dot(a, 1), dot(a, 3), dot(a, 4)])
    expect(gap.loose).toEqual([dot(a, 3), dot(a, 4)])
    expect(withDot(gap, dot(a, 2), 9)).toEqual({
      vector: new Map([[a, { counter: 4, stamp: 9 }]]),
      loose: []
    })
  })

  test('is returned itself when a join adds nothing', () => {
    const small = withDots(emptyContext, [dot(a, 1)])
    const large = withDots(small, [dot(b, 1), dot(b, 5)])
    expect(joinContexts(small, large)).toBe(large)
    expect(joinContexts(large, small)).toBe(large)
    expect(withDot(large, dot(b, 5), 1)).toBe(large)
  })
})

describe('the next dot of an actor', () => {
  const held = withDots(emptyContext, [dot(a, 1), dot(a, 2), dot(b, 8)])

  test("must follow the actor's entry in the copy's own context", () => {
    expect(mayFollow(dot(a, 3), held, emptyContext)).toBe(true)
    expect(mayFollow(dot(a, 1), emptyContext, held)).toBe(false)
  })

  test.each([
    ['the entry was forgotten', emptyContext, emptyContext],
    ['the entry is forged', withDot(held, dot(a, 3)), emptyContext],
    [
      'the entry is at the end of its range',
      { vector: new Map([[a, { counter: counterMax, stamp: 1 }]]), loose: [] },
      emptyContext
    ],
    ['the writer claims to have seen it', held, withDot(emptyContext, dot(a, 3))]
  ])('needs a new actor when %s', (_, copy, seen) => {
    expect(mayFollow(dot(a, 3), copy, seen)).toBe(false)
  })
})

describe('a stamp', () => {
  test('is greater than all stamps that the writer and the copy know', () => {
    expect(nextStamp(emptyContext)).toBe(1)
    expect(
      nextStamp(withDot(emptyContext, dot(a, 1), 7), withDot(emptyContext, dot(b, 1), 4))
    ).toBe(8)
  })

  test('saturates at its maximum', () => {
    expect(nextStamp(withDot(emptyContext, dot(a, 1), counterMax))).toBe(counterMax)
  })
})

describe('a truncated context', () => {
  const [first, second, third] = actors.map(actor => dot(actor, 1)) as [Dot, Dot, Dot]
  const context = withDot(
    withDot(withDots(emptyContext, [first, dot(a, 2), dot(a, 3)], 1), second, 2),
    third,
    3
  )

  test('remembers the actors with the highest stamps', () => {
    expect([...truncated(context, [], 2).vector.keys()]).toEqual([second.actor, third.actor])
    expect(truncated(context, [], 3)).toBe(context)
  })

  test('covers only the current dots of the other actors', () => {
    expect(covered(truncated(context, [dot(a, 2)], 2))).toEqual(union([dot(a, 2), second, third]))
  })

  test('forgets loose dots with the lowest counters first', () => {
    const loose = withDots(emptyContext, [dot(a, 1), dot(a, 3), dot(a, 9), dot(b, 5), dot(b, 7)])
    expect(truncated(loose, [], 3, 2).loose).toEqual([dot(a, 9), dot(b, 7)])
    expect(truncated(loose, [dot(a, 3)], 3, 2).loose).toEqual([dot(a, 3), dot(a, 9), dot(b, 7)])
    expect(truncated(loose, [], 3, 4)).toBe(loose)
  })

  test('is the same in whatever order contexts are joined and truncated', async () => {
    const vectors = fc.uniqueArray(
      fc.record({ actor: fc.nat({ max: 9 }), counter: fc.integer({ min: 1, max: 3 }) }),
      {
        selector: ({ actor }) => actor
      }
    )
    // An actor's stamp rises with its counter.
    const contextOf = (
      entries: readonly { readonly actor: number; readonly counter: number }[]
    ): CausalContext =>
      entries.reduce(
        (made, { actor, counter }) =>
          joinContexts(made, {
            vector: new Map([
              [
                actorOf('00000000000000aa' as ReplicaId, actor),
                { counter, stamp: ((actor * 7) % 10) + counter * 3 }
              ]
            ]),
            loose: []
          }),
        emptyContext
      )
    await fc.assert(
      fc.property(vectors, vectors, vectors, (first, second, third) => {
        const [x, y, z] = [contextOf(first), contextOf(second), contextOf(third)]
        const join = (left: CausalContext, right: CausalContext): CausalContext =>
          truncated(joinContexts(left, right), [], 3)
        const all = truncated(joinContexts(joinContexts(x, y), z), [], 3)
        expect(join(join(x, y), z)).toEqual(all)
        expect(join(x, join(z, y))).toEqual(all)
        expect(join(all, y)).toEqual(all)
      }),
      { numRuns: sample(1000) }
    )
  })
})
