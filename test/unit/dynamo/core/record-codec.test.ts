import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { Reader, Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import {
  readDot,
  writeContext,
  writeDot
} from '../../../../src/dynamo/core/versions/context-codec.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { counterMax, valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import {
  emptyRecord,
  nothingSuperseded,
  type Sibling,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { decodeRecord, readWholeRecord } from '../../../../src/dynamo/core/versions/record-codec.ts'
import { EncodedRecord, encodeRecord } from '../../../../src/dynamo/core/versions/record-writing.ts'
import { sizesOnly } from '../../../../src/dynamo/core/versions/record-excerpts.ts'
import { sample } from '../../../setup/sample.ts'
import { operations, ReplicatedKey, requestId } from './causal-history-model.ts'

const replica = '00000000000000aa' as ReplicaId
const actor = actorOf(replica, 1)

/** Records as histories leave them, with loose dots, tombstones and several siblings. */
const records: fc.Arbitrary<StoredRecord> = operations.map(steps => {
  const key = new ReplicatedKey()
  for (const step of steps) key.perform(step)
  return key.copies[0]?.record ?? emptyRecord
})

const sibling: Sibling = {
  dot: { actor, counter: 1 },
  request: requestId(7),
  wallTime: 99,
  clusterMs: 1,
  value: Uint8Array.of(1, 2),
  superseded: nothingSuperseded
}
const small: StoredRecord = {
  context: withDots(emptyContext, [sibling.dot, { actor, counter: 4 }]),
  siblings: [sibling]
}

/** A record with `count` siblings of one actor. */
function withSiblings(count: number): StoredRecord {
  const dots = Array.from({ length: count }, (_, index) => ({ actor, counter: index + 1 }))
  return {
    context: { vector: new Map([[actor, { counter: count, stamp: count }]]), loose: [] },
    siblings: dots.map(dot => Object.assign({}, sibling, { dot }))
  }
}

/**
 * Decodes what may be damaged: the record's bytes again, or the code of the error. Anything else
 * fails the test.
 */
function decoded(bytes: Uint8Array): Uint8Array | string {
  try {
    return encodeRecord(decodeRecord(bytes))
  } catch (error) {
    if (!isStoreError(error)) throw error
    return error.code
  }
}

/** True if the bytes are canonical or are refused with a wire error. */
function isStrict(bytes: Uint8Array): boolean {
  const result = decoded(bytes)
  return typeof result === 'string'
    ? /^ERR_(WIRE|CONTEXT)_/.test(result)
    : equalBytes(result, bytes)
}

/** Bytes of a record written by hand, so that its parts can be wrong. */
function written(body: (out: Writer) => void): Uint8Array {
  const out = new Writer()
  body(out)
  return out.finish()
}

describe('record bytes', () => {
  test('give the same record back', async () => {
    await fc.assert(
      fc.property(records, record => {
        expect(decodeRecord(encodeRecord(record))).toEqual(record)
      }),
      { numRuns: sample(500) }
    )
  })

  test('tell a tombstone from an empty value', () => {
    const values = [undefined, new Uint8Array()].map(
      value =>
        decodeRecord(encodeRecord({ ...small, siblings: [{ ...sibling, value }] })).siblings[0]
          ?.value
    )
    expect(values).toEqual([undefined, new Uint8Array()])
  })

  test('hold counters and times up to 2^53 - 1 and values up to the limit', () => {
    const dot = { actor, counter: counterMax }
    const extreme = {
      ...sibling,
      dot,
      wallTime: Number.MAX_SAFE_INTEGER,
      clusterMs: 1,
      value: new Uint8Array(valueBytesMax).fill(7)
    }
    const record = { context: withDots(emptyContext, [dot]), siblings: [extreme] }
    const again = decodeRecord(encodeRecord(record))
    expect(again.context).toEqual(record.context)
    expect(again.siblings[0]?.dot).toEqual(dot)
    expect(again.siblings[0]?.value?.length).toBe(valueBytesMax)
  })

  test('are read without copying values', () => {
    const bytes = encodeRecord(small)
    expect(decodeRecord(bytes).siblings[0]?.value).toMatchObject({ buffer: bytes.buffer })
  })

  test('cut at any byte are refused with a typed error', () => {
    const bytes = encodeRecord(small)
    for (let length = 0; length < bytes.length; length++) {
      expect(isStrict(bytes.subarray(0, length))).toBe(true)
    }
    expect(decoded(new Uint8Array())).toBe('ERR_WIRE_MALFORMED')
  })

  test('with a flipped bit are refused with a typed error or are the canonical form of another record', async () => {
    await fc.assert(
      fc.property(records, fc.nat(), fc.nat({ max: 7 }), (record, position, bit) => {
        const bytes = encodeRecord(record)
        const index = position % bytes.length
        bytes[index] = (bytes[index] as number) ^ (1 << bit)
        expect(isStrict(bytes)).toBe(true)
      }),
      { numRuns: sample(3000) }
    )
  })

  test('of any kind never lead to anything but a typed error or a canonical record', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), bytes => {
        expect(isStrict(bytes)).toBe(true)
      }),
      { numRuns: sample(2000) }
    )
  })
})

describe('bytes that are not a record', () => {
  const siblingBody = (counter: number) => (out: Writer) => {
    out.message(1, nested => writeDot(nested, { actor, counter }))
    out.hex(2, sibling.request)
  }
  const contextBody = (counter: number) => (out: Writer) =>
    writeContext(out, { vector: new Map([[actor, { counter, stamp: 1 }]]), loose: [] })
  const lists =
    (actors: string, counters: readonly number[], stamps: readonly number[]) => (out: Writer) => {
      if (actors !== '') out.hex(1, actors)
      out.bytes(2, Uint8Array.from(counters))
      out.bytes(3, Uint8Array.from(stamps))
    }
  const loose =
    (counter: number, of = actor) =>
    (out: Writer) =>
      out.message(4, nested => writeDot(nested, { actor: of, counter }))
  const context = (...entries: readonly ((out: Writer) => void)[]) =>
    written(out => out.message(1, nested => entries.forEach(write => write(nested))))

  test.each([
    ['no context', written(out => out.message(2, siblingBody(1)))],
    [
      'two contexts',
      written(out => (out.message(1, contextBody(1)), out.message(1, contextBody(1))))
    ],
    [
      'siblings out of order',
      written(
        out => (
          out.message(1, contextBody(2)),
          out.message(2, siblingBody(2)),
          out.message(2, siblingBody(1))
        )
      )
    ],
    [
      'a sibling twice',
      written(
        out => (
          out.message(1, contextBody(2)),
          out.message(2, siblingBody(1)),
          out.message(2, siblingBody(1))
        )
      )
    ],
    [
      'a sibling outside its context',
      written(out => (out.message(1, contextBody(1)), out.message(2, siblingBody(2))))
    ],
    [
      'a sibling without a dot',
      written(
        out => (
          out.message(1, contextBody(1)),
          out.message(2, nested => nested.hex(2, sibling.request))
        )
      )
    ],
    [
      'a sibling without a request',
      written(
        out => (
          out.message(1, contextBody(1)),
          out.message(2, nested =>
            nested.message(1, inner => writeDot(inner, { actor, counter: 1 }))
          )
        )
      )
    ],
    [
      'a dot without a counter',
      context(lists(actor, [1], [1]), out => out.message(4, nested => nested.hex(1, actor)))
    ],
    [
      'a dot without an actor',
      context(lists(actor, [1], [1]), out => out.message(4, nested => nested.uint(2, 1)))
    ],
    ['an actor of another length', context(lists(actor.slice(2), [1], [1]))],
    ['counters without actors', context(lists('', [1], [1]))],
    ['an actor without a counter', context(lists(actor + actorOf(replica, 2), [1], [1, 1]))],
    ['an actor without a stamp', context(lists(actor + actorOf(replica, 2), [1, 1], [1]))],
    ['an actor twice', context(lists(actor + actor, [1, 2], [1, 2]))],
    ['actors out of order', context(lists(actorOf(replica, 2) + actor, [1, 1], [1, 1]))],
    ['a loose dot that the vector covers', context(lists(actor, [3], [1]), loose(2))],
    ['a loose dot that continues the vector', context(lists(actor, [3], [1]), loose(4))],
    [
      'a loose dot whose actor is not in the vector',
      context(lists(actor, [3], [1]), loose(5, actorOf(replica, 2)))
    ],
    ['loose dots out of order', context(lists(actor, [0], [1]), loose(5), loose(4))],
    ['an unknown field', written(out => (out.message(1, contextBody(1)), out.uint(9, 1)))]
  ])('%s is malformed', (_, bytes) => {
    expect(decoded(bytes)).toBe('ERR_WIRE_MALFORMED')
  })
})

describe('limits of records', () => {
  test('siblings of any number of actors round-trip', () => {
    const dots = Array.from({ length: 80_000 }, (_, index) => ({
      actor: actorOf(replica, index),
      counter: 1
    }))
    const record = {
      context: withDots(emptyContext, dots),
      siblings: dots.map(dot => Object.assign({}, sibling, { dot }))
    }
    expect(recordHash(decodeRecord(encodeRecord(record)))).toBe(recordHash(record))
  })

  test('thousands of siblings and actors round-trip', () => {
    expect(decodeRecord(encodeRecord(withSiblings(5000))).siblings).toHaveLength(5000)
    const actors = Array.from(
      { length: 60_000 },
      (_, index) => [actorOf(replica, index), { counter: 1, stamp: index }] as const
    )
    const context = { vector: new Map(actors), loose: [] }
    expect(decodeRecord(encodeRecord({ context, siblings: [] })).context.vector.size).toBe(60_000)
  })

  test('a value stored elsewhere is encoded as its size, and is an error where a whole record is required', () => {
    const bytes = encodeRecord(sizesOnly(small))
    expect(decodeRecord(bytes)).toEqual(sizesOnly(small))
    expect(() => readWholeRecord(new Reader(bytes))).toThrow(
      expect.objectContaining({ code: 'ERR_WIRE_MALFORMED' })
    )
  })

  test('a value over the limit is neither written nor read', () => {
    const value = new Uint8Array(valueBytesMax + 1)
    expect(() => encodeRecord({ ...small, siblings: [{ ...sibling, value }] })).toThrow(
      expect.objectContaining({ code: 'ERR_VALUE_TOO_LARGE' })
    )
    const out = new Writer()
    out.message(1, nested => writeContext(nested, small.context))
    out.message(2, nested => {
      nested.message(1, inner => writeDot(inner, sibling.dot))
      nested.hex(2, sibling.request)
      nested.bytes(4, value)
    })
    expect(decoded(out.finish())).toBe('ERR_WIRE_MALFORMED')
  })
})

describe('dots', () => {
  test('round-trip through the codec', () => {
    const out = new Writer()
    writeDot(out, sibling.dot)
    expect(readDot(new Reader(out.view()))).toEqual(sibling.dot)
  })
})

test('a record that stays encoded is written and read like the decoded one', async () => {
  await fc.assert(
    fc.property(records, record => {
      const bytes = encodeRecord(record)
      const encoded = new EncodedRecord(bytes)
      expect(encodeRecord(encoded)).toEqual(bytes)
      expect({ context: encoded.context, siblings: encoded.siblings }).toEqual(decodeRecord(bytes))
    })
  )
})
