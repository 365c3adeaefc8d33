/** Each checker is shown a violation that it must detect. */
import { describe, expect, test } from 'vitest'
import { emptyContext } from '../../../src/dynamo/core/versions/causal-context.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import type { Actor, PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { emptyRecord, type WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../src/dynamo/core/versions/puts.ts'
import { withDot } from '../../../src/dynamo/core/versions/coordinated-puts.ts'
import { rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { CausalHistory } from '../../../src/simulation/checks/causal-history.ts'
import type { PutAnswer } from '../../../src/simulation/cluster/client-call.ts'
import { SafetyChecks } from '../../../src/simulation/checks/safety-checks.ts'

const actor = 'a'.repeat(24) as Actor
const peer = 'ada' as PeerId
const request = (number: number): RequestId => number.toString(16).padStart(32, '0') as RequestId

/** A record of writes that did not see each other: `[counter, request, value]`. */
function record(...writes: readonly (readonly [number, number, string])[]): WholeRecord {
  return writes.reduce(
    (made, [counter, number, value]) =>
      putSibling(made, emptyContext, {
        dot: { actor, counter },
        request: request(number),
        wallTime: 1,
        clusterMs: 1,
        value: encodeUtf8(value)
      }),
    emptyRecord
  )
}

function acknowledgement(acknowledged: readonly PeerId[], w: number): PutAnswer {
  const dot = { actor, counter: 1 }
  return {
    kind: 'put',
    status: 'ok',
    reason: undefined,
    mayHaveHappened: true,
    isOverload: false,
    isAlone: false,
    dot,
    stamp: 1,
    wallTime: 0,
    coordinator: peer,
    acknowledged,
    hinted: [],
    durable: true,
    siblings: 1,
    request: request(1),
    w,
    n: 3,
    context: { ...withDot(emptyContext, dot), context: withDot(emptyContext, dot), writes: [] }
  }
}

function setUp(): { readonly history: CausalHistory; readonly checks: SafetyChecks } {
  const history = new CausalHistory()
  return { history, checks: new SafetyChecks(history) }
}

describe('the safety checks', () => {
  test('find an acknowledged write that is missing', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'k', 'one', new Set()).state = 'acknowledged'
    history.begin(request(2), 'k', 'two', new Set()).state = 'acknowledged'
    checks.finalState('k', record([1, 2, 'two']))
    expect(checks.problems).toEqual([expect.stringContaining('LOST: k = one')])
  })

  test('accept a missing write that a later writer had seen, directly or transitively', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'k', 'one', new Set()).state = 'acknowledged'
    history.begin(request(2), 'k', 'two', history.pastOf([request(1)])).state = 'acknowledged'
    history.begin(request(3), 'k', 'three', history.pastOf([request(2)]))
    checks.finalState('k', record([1, 3, 'three']))
    expect(checks.problems).toEqual([])
  })

  test('find a false sibling', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'k', 'one', new Set())
    history.begin(request(2), 'k', 'two', history.pastOf([request(1)]))
    checks.shown('k', record([1, 1, 'one'], [2, 2, 'two']))
    expect(checks.problems).toEqual([expect.stringContaining('a false sibling: one')])
  })

  test.each([
    { dots: 2, others: 4, markers: 4, problems: 0 },
    { dots: 2, others: 3, markers: 4, problems: 1 },
    { dots: 2, others: 4, markers: 3, problems: 1 },
    { dots: 1, others: 4, markers: 4, problems: 1 }
  ])(
    'find $problems false siblings of $dots dots, if a context had $others other values and $markers markers',
    ({ dots, others, markers, problems }) => {
      const { history, checks } = setUp()
      const concurrent = Array.from({ length: others }, (_, index) => request(10 + index))
      for (const each of concurrent) history.begin(each, 'k', 'concurrent', new Set())
      history.begin(request(1), 'k', 'one', new Set())
      history.begin(request(2), 'k', 'two', history.pastOf([request(1), ...concurrent]), markers)
      for (let counter = 1; counter <= dots; counter++)
        checks.sawRecord(encodeUtf8('k'), record([counter, 1, 'one']))
      checks.shown('k', record([1, 1, 'one'], [3, 2, 'two']))
      expect(checks.problems).toHaveLength(problems)
    }
  )

  test('find a value that was never written, was written to another key, or was reported as not written', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'other', 'one', new Set())
    history.begin(request(2), 'k', 'two', new Set()).state = 'refused'
    checks.shown('k', record([1, 1, 'one'], [2, 2, 'two'], [3, 3, 'three']))
    expect(checks.problems).toHaveLength(3)
  })

  test('find a dot that was minted twice', () => {
    const { checks } = setUp()
    checks.sawRecord(encodeUtf8('k'), record([1, 1, 'one']))
    checks.sawRecord(encodeUtf8('k'), record([1, 2, 'two']))
    expect(checks.problems).toEqual([expect.stringContaining('was minted twice')])
  })

  test('find an acknowledgement of a peer that holds nothing durably', () => {
    const { checks } = setUp()
    checks.acknowledged('k', acknowledgement([peer], 1), 1)
    expect(checks.problems).toEqual([expect.stringContaining('never held it durably')])
  })

  test('accept an acknowledgement of a peer that held it durably', () => {
    const { checks } = setUp()
    checks.becameDurable(peer, [
      {
        type: 'put',
        key: rowKey(encodeUtf8('k')),
        value: encodeRow({ epoch: 1, minted: 1, record: record([1, 1, 'one']) })
      }
    ])
    checks.acknowledged('k', acknowledgement([peer], 1), 1)
    expect(checks.problems).toEqual([])
  })

  test('find too few acknowledgements, or two from the same peer', () => {
    const { checks } = setUp()
    checks.becameDurable(peer, [
      {
        type: 'put',
        key: rowKey(encodeUtf8('k')),
        value: encodeRow({ epoch: 1, minted: 1, record: record([1, 1, 'one']) })
      }
    ])
    checks.acknowledged('k', acknowledgement([peer], 2), 2)
    checks.acknowledged('k', acknowledgement([peer, peer], 2), 2)
    expect(checks.problems.some(problem => problem.includes('instead of 2 peers'))).toBe(true)
    expect(checks.problems.some(problem => problem.includes('counts a peer twice'))).toBe(true)
  })
  test('find a request that its replica wrote again', () => {
    const { checks } = setUp()
    const twice = record([1, 1, 'one'], [2, 1, 'one'])
    for (const stored of [record([1, 1, 'one']), twice])
      checks.becameDurable(peer, [
        {
          type: 'put',
          key: rowKey(encodeUtf8('k')),
          value: encodeRow({ epoch: 1, minted: 1, record: stored })
        }
      ])
    expect(checks.problems).toEqual([
      expect.stringContaining('a second time, though it has its first')
    ])
  })

  test('let a disk that was rolled back get the second dot of a request from others', () => {
    const { checks } = setUp()
    checks.sawRecord(encodeUtf8('k'), record([2, 1, 'one']))
    const twice = record([1, 1, 'one'], [2, 1, 'one'])
    checks.sawRecord(encodeUtf8('k'), record([1, 1, 'one']))
    checks.becameDurable(peer, [
      {
        type: 'put',
        key: rowKey(encodeUtf8('k')),
        value: encodeRow({ epoch: 1, minted: 1, record: twice })
      }
    ])
    expect(checks.problems).toEqual([])
  })
})

describe('the safety checks of the true history', () => {
  test('find a read that misses a write that one of the replying peers had acknowledged', () => {
    const { history, checks } = setUp()
    const write = history.begin(request(1), 'k', 'one', new Set())
    Object.assign(write, { state: 'acknowledged', acknowledgedBy: new Map([[peer, 5]]) })
    checks.shown('k', emptyRecord, [peer], 4)
    checks.shown('k', emptyRecord, ['ben' as PeerId], 6)
    checks.shown('k', record([1, 1, 'one']), [peer], 6)
    expect(checks.problems).toEqual([])
    checks.shown('k', emptyRecord, [peer], 6)
    expect(checks.problems).toEqual([
      expect.stringContaining('STALE: a read of k does not know of k = one')
    ])
  })

  test('accept a reply that lacks a copy that its peer has since handed off', () => {
    const { history, checks } = setUp()
    const write = history.begin(request(1), 'k', 'one', new Set())
    Object.assign(write, { state: 'acknowledged', acknowledgedBy: new Map([[peer, 5]]) })
    checks.becameDurable(peer, [{ type: 'delete', key: rowKey(encodeUtf8('k')) }])
    checks.shown('k', emptyRecord, [peer], 6)
    expect(checks.problems).toEqual([])
  })

  test('find a final state with a value that an acknowledged write had superseded', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'k', 'one', new Set())
    history.begin(request(2), 'k', undefined, new Set([request(1)])).state = 'acknowledged'
    checks.finalState('k', record([1, 1, 'one']))
    expect(checks.problems.toSorted()).toEqual([
      expect.stringContaining('LOST: k = deleted'),
      expect.stringContaining('k ends with a false sibling: one')
    ])
  })

  test('accept that a reaped delete is missing, but not that its value is back', () => {
    const { history, checks } = setUp()
    history.begin(request(1), 'k', 'one', new Set()).state = 'acknowledged'
    history.begin(request(2), 'k', undefined, new Set([request(1)])).state = 'acknowledged'
    checks.reaped(record([2, 2, 'any']))
    checks.finalState('k', emptyRecord)
    expect(checks.problems).toEqual([])
    checks.finalState('k', record([1, 1, 'one']))
    expect(checks.problems).toEqual([expect.stringContaining('RESURRECTED: k ends with one')])
  })

  test('accept a read that shows neither a reaped delete nor the values that it had seen', () => {
    const { history, checks } = setUp()
    const writes = [
      history.begin(request(1), 'k', 'one', new Set()),
      history.begin(request(2), 'k', undefined, new Set([request(1)])),
      history.begin(request(3), 'k', 'three', new Set())
    ]
    for (const write of writes)
      Object.assign(write, { state: 'acknowledged', acknowledgedBy: new Map([[peer, 1]]) })
    checks.reaped(record([2, 2, 'any']))
    checks.shown('k', record([3, 3, 'three']), [peer], 2)
    expect(checks.problems).toEqual([])
    checks.shown('k', emptyRecord, [peer], 2)
    expect(checks.problems).toEqual([
      expect.stringContaining('STALE: a read of k does not know of k = three')
    ])
  })

  test('find a peer that reports a durable copy before it has one', () => {
    const { checks } = setUp()
    const copy = record([1, 1, 'one'])
    const ask = {
      type: 'replicate',
      isConditional: false,
      more: [],
      id: 7,
      key: encodeUtf8('k'),
      record: copy,
      hintFor: [],
      isOwn: false,
      timeoutMs: 0
    } as const
    checks.sent('ben' as PeerId, peer, ask)
    checks.sent(peer, 'ben' as PeerId, {
      type: 'replicated',
      alone: [],
      more: [],
      id: 7,
      status: 'ok'
    })
    expect(checks.problems).toEqual([expect.stringContaining('holds k durably before it does')])
    checks.becameDurable(peer, [
      {
        type: 'put',
        key: rowKey(encodeUtf8('k')),
        value: encodeRow({ epoch: 1, minted: 1, record: copy })
      }
    ])
    checks.sent(peer, 'ben' as PeerId, {
      type: 'replicated',
      alone: [],
      more: [],
      id: 7,
      status: 'ok'
    })
    expect(checks.problems).toHaveLength(1)
  })
})
