/** The stored markers of named expiries, and what becomes of them beside writes of 0.10.0. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fromHex, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { writerOf, type Actor, type RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { seenByWriter } from '../../../../src/dynamo/core/versions/beginning.ts'
import { withExpiryMarkers } from '../../../../src/dynamo/core/versions/expiry-origins.ts'
import { hybridTime } from '../../../../src/dynamo/core/versions/hybrid-clock.ts'
import { withoutOverdue } from '../../../../src/dynamo/core/versions/overdue.ts'
import { seenByPut } from '../../../../src/dynamo/core/versions/put-beginning.ts'
import { markersOf, withoutUnreadOrigin } from '../../../../src/dynamo/core/versions/put-expiry.ts'
import { deltaOf } from '../../../../src/dynamo/core/versions/puts.ts'
import { decodeRecord } from '../../../../src/dynamo/core/versions/record-codec.ts'
import { recordExpiryMs } from '../../../../src/dynamo/core/versions/record-expiry.ts'
import { encodeRecord } from '../../../../src/dynamo/core/versions/record-writing.ts'
import {
  emptyRecord,
  mergeRecords,
  type Seen,
  type WholeRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { namesDelete } from '../../../../src/dynamo/core/versions/rewrites.ts'
import { sourcesOfRelease } from '../../../setup/release-sources.ts'

const wallMs = 1_700_000_000_000
const sunday = wallMs + 60_000
const monday = wallMs + 120_000

function newWrite(writer: string, expiresAtMs: number) {
  return {
    dot: { actor: writer.repeat(24) as Actor, counter: 1 },
    request: `${writer.repeat(16)}0000000${writer}12345678` as RequestId,
    wallTime: hybridTime(wallMs, []),
    clusterMs: 0,
    value: Uint8Array.of(1),
    expiresAtMs
  }
}

/** A client's write. `named` is 0 for never, and `undefined` if it names no expiry. */
function write(record: WholeRecord, writer: string, named?: number): WholeRecord {
  const made = newWrite(writer, named ?? recordExpiryMs(record) ?? 0)
  const { context, writes } = seenByPut(seenByWriter(withoutOverdue(record, wallMs), wallMs), {
    expiresAtMs: made.expiresAtMs,
    intent: named === undefined ? 'omitted' : 'named',
    isClient: true,
    writer: writerOf(made.request),
    wallMs
  })
  const markers = markersOf(writes, made.request, made.expiresAtMs)
  const seen = withoutUnreadOrigin({ context, writes: withExpiryMarkers(writes, markers) })
  return mergeRecords(record, deltaOf(record, seen, made))
}

const created = write(emptyRecord, '1')

test('a new entry without an expiry stores no marker', () => {
  expect(created.siblings[0]?.superseded).toEqual([])
})

test('a cut at a round time is not taken for a delete', () => {
  const { siblings } = write(created, 'a', 2 ** 41)
  const superseded = siblings.flatMap(each => each.superseded)
  expect(superseded.filter(({ request }) => request.endsWith('00000000'))).toHaveLength(1)
  expect(superseded.filter(namesDelete)).toEqual([])
})

test('markers of format 1 are written and read as they were', () => {
  // Ada has added an expiry, and Ben has edited the entry beside her.
  const stored =
    '0a300a24111111111111111111111111aaaaaaaaaaaaaaaaaaaaaaaabbbbbbbbbbbbbbbbbbbbbbbb12030101011a' +
    '0302020212cf010a100a0caaaaaaaaaaaaaaaaaaaaaaaa10011210aaaaaaaaaaaaaaaa0000000a12345678188080' +
    '80adf9e78b032201013a240a101111111111111111000000011234567812100a0c11111111111111111111111110' +
    '013a240a10626567756e2061740000018bcfe5680012100a0c00000000000000000000000210013a240a10657870' +
    '021234567918bcfe652600000012100a0c00000000000000000000000210013a240a1065787001ea49f63018bcfe' +
    '652604567212100a0c000000000000000000000002100140e0a499ffbc31127c0a100a0cbbbbbbbbbbbbbbbbbbbb' +
    'bbbb10011210bbbbbbbbbbbbbbbb0000000b1234567818808080adf9e78b032201013a240a101111111111111111' +
    '000000011234567812100a0c11111111111111111111111110013a240a106578700112345679fffffffffff45673' +
    '12100a0c0000000000000000000000021001'
  expect(recordExpiryMs(decodeRecord(fromHex(stored) as Uint8Array))).toBe(sunday)
  const merged = mergeRecords(write(created, 'a', sunday), write(created, 'b'))
  expect(toHex(encodeRecord(merged))).toBe(stored)
})

test('a merge of two namings does not yield to a cut of only one of them', () => {
  const [lifted, confirmed] = [write(created, 'a', 0), write(created, 'b', 0)]
  const merged = write(mergeRecords(lifted, confirmed), 'c')
  expect(recordExpiryMs(mergeRecords(merged, write(lifted, 'd', sunday)))).toBeUndefined()
  expect(recordExpiryMs(mergeRecords(merged, write(confirmed, 'd', sunday)))).toBeUndefined()
})

test('an edit takes the last of several shorter expiries', () => {
  const shortened = [3, 2, 1, 0].reduce(
    (record, more) => write(record, `${2 + more}`, sunday + more),
    created
  )
  expect(recordExpiryMs(mergeRecords(shortened, write(created, 'b')))).toBe(sunday)
})

test('a write of 0.10.0 keeps the longer life', async () => {
  const load = (name: string): Promise<object> =>
    import(join(sourcesOfRelease('827ddbd4'), 'dynamo/core/versions', `${name}.ts`))
  const old = {
    ...(await load('beginning')),
    ...(await load('put-beginning')),
    ...(await load('puts'))
  } as {
    seenByWriter: typeof seenByWriter
    seenByPut: (seen: Seen, wallMs: number, expiresAtMs: number) => Seen
    deltaOf: typeof deltaOf
  }
  for (const coordinate of [old.deltaOf, deltaOf])
    for (const before of [undefined, monday])
      for (const expiresAtMs of [0, monday]) {
        // The old page copies the markers of this edit.
        const base = write(write(created, '2', before), '3')
        const seen = old.seenByPut(old.seenByWriter(base, wallMs), wallMs, expiresAtMs)
        const ofOldPage = mergeRecords(base, coordinate(base, seen, newWrite('b', expiresAtMs)))
        const merged = mergeRecords(write(base, 'a', sunday), ofOldPage)
        expect(recordExpiryMs(merged) ?? 0).toBe(expiresAtMs)
        const shown = withoutOverdue(merged, sunday).siblings
        expect(shown.filter(({ value }) => value !== undefined)).toHaveLength(2)
      }
})
