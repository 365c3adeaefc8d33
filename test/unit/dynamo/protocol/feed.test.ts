/** The pure parts of a feed: packed pages, cursors, and the sums of a list. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes, equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { Actor } from '../../../../src/dynamo/core/identifiers.ts'
import { cursorStatesMax } from '../../../../src/dynamo/core/limits.ts'
import { itemKey, listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import {
  emptyRecord,
  maximalSiblings,
  type WholeRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../../src/dynamo/core/versions/puts.ts'
import {
  advanced,
  decodeCursor,
  encodeCursor,
  type Cursor
} from '../../../../src/dynamo/protocol/feed/cursor.ts'
import { checksumOf, stateHashOf } from '../../../../src/dynamo/protocol/feed/list-sums.ts'
import { unpack } from '../../../../src/dynamo/protocol/feed/packing.ts'
import { unpackItems } from '../../../../src/dynamo/protocol/feed/page-items.ts'
import { pack, packItems } from '../../../../src/dynamo/protocol/feed/page-packer.ts'
import { aRequest } from '../../../setup/dynamo/cast.ts'

const name = encodeUtf8('todos')
const [prefix, key] = [listPrefix(name), itemKey(name, encodeUtf8('tea'))]

function written(
  record: WholeRecord,
  counter: number,
  value: string | undefined,
  context = record.context
): WholeRecord {
  const dot = { actor: 'a'.repeat(24) as Actor, counter }
  return putSibling(record, context, {
    dot,
    request: aRequest(counter),
    wallTime: 1,
    value: value === undefined ? value : encodeUtf8(value)
  })
}

test('packed bytes unpack to themselves, and repeats make them smaller', async () => {
  const pieces = fc.array(fc.uint8Array({ maxLength: 12, max: 3 }), { minLength: 1, maxLength: 5 })
  const repeating = pieces
    .chain(some => fc.array(fc.constantFrom(...some), { maxLength: 60 }))
    .map(some => concatBytes(...some))
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array(), repeating), bytes =>
      equalBytes(unpack(pack(bytes), bytes.length), bytes)
    )
  )
  expect(pack(encodeUtf8('{"title":"tea"}'.repeat(100))).length).toBeLessThan(30)
})

test.each([
  ['more bytes than allowed', [101, 1, 1, 100, 1, 7]],
  ['a repeat from before the beginning', [6, 1, 1, 5, 2, 7]],
  ['a repeat beyond the end', [6, 1, 1, 6, 1, 7]],
  ['too few literal bytes', [7, 1, 1, 5, 1, 7]],
  ['more repeats than bytes', [6, 100, 1, 5, 1, 7]]
])('unpacking refuses %s', (_, bytes) => {
  expect(() => unpack(Uint8Array.from(bytes), 100)).toThrow(
    expect.objectContaining({ code: 'ERR_WIRE_MALFORMED' })
  )
})

test('a page leaves out the superseded writes of a lone sibling, and keeps those that decide what is shown', () => {
  const edited = written(written(emptyRecord, 1, 'old'), 2, 'new')
  const conflict = written(edited, 3, 'other', emptyContext)
  const [alone, both] = [edited, conflict].map(
    record => unpackItems(prefix, packItems(prefix, [{ key, record }]))[0]?.record ?? emptyRecord
  )
  expect(alone).toEqual({
    context: edited.context,
    siblings: [{ ...edited.siblings[0], superseded: [] }]
  })
  expect(both && maximalSiblings(both)).toEqual(maximalSiblings(conflict))
  expect([stateHashOf(key, alone), checksumOf(key, alone)]).toEqual([
    stateHashOf(key, edited),
    checksumOf(key, edited)
  ])
})

test('a tombstone counts for the sum of a list, and not for its check', () => {
  const deleted = written(written(emptyRecord, 1, 'tea'), 2, undefined)
  expect([stateHashOf(key, deleted) > 0, checksumOf(key, deleted)]).toEqual([true, 0])
})

test('a cursor keeps the newest state and ever older ones, and every damaged byte empties it', () => {
  let cursor: Cursor = []
  for (let sum = 1; sum <= 6000; sum++) cursor = advanced(cursor, { sum, atMs: 100 * sum })
  const ages = cursor.map(({ atMs }) => 600_000 - atMs)
  expect(ages).toHaveLength(cursorStatesMax)
  for (const [least, most] of [
    [0, 0],
    [100, 1000],
    [1000, 10_000],
    [10_000, 600_000]
  ] as const)
    expect(
      ages.some(age => age >= least && age <= most),
      `a state of ${least} to ${most} ms among ${ages.join()}`
    ).toBe(true)
  const bytes = encodeCursor(prefix, cursor)
  expect(decodeCursor(prefix, bytes)).toEqual(cursor)
  expect(decodeCursor(listPrefix(encodeUtf8('others')), bytes)).toEqual([])
  for (const [at, byte] of bytes.entries())
    expect(decodeCursor(prefix, bytes.with(at, byte ^ 1))).toEqual([])
})
