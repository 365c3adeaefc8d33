/** The parts of the outbox that need no running peer. */
import { expect, test, vi } from 'vitest'
import { memoryStorage } from '../../../src/adapters/memory/memory-storage.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { logOf } from '../../../src/dynamo/core/log-name.ts'
import type { RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { itemKey } from '../../../src/dynamo/core/ring/two-part-key.ts'
import { nothingSeen } from '../../../src/dynamo/core/versions/record.ts'
import { Entries } from '../../../src/store/sync/outbox/entries.ts'
import { OutboxEntry } from '../../../src/store/sync/outbox/entry.ts'
import { decodeEntry, entryKey } from '../../../src/store/sync/outbox/entry-row.ts'
import { Refused, Waiting } from '../../../src/store/sync/outbox/entry-state.ts'
import { Invariants } from '../../../src/store/sync/outbox/invariants.ts'
import { OutboxRows } from '../../../src/store/sync/outbox/outbox-rows.ts'
import { DeduplicationTable } from '../../../src/store/sync/outbox/taken-calls.ts'
import { scopesOf } from '../../../src/store/sync/outbox/sync-scopes.ts'

function entryOf(number: number, key: Uint8Array): OutboxEntry {
  const request = 'a'.repeat(32) as RequestId
  const write = { key, seen: nothingSeen, value: key, request, isUpdate: false, expiresAtMs: 0 }
  return new OutboxEntry(number, write, 1)
}

test('the oldest undelivered entry of a list or a document is found by its scope, at its stage', () => {
  const [list, item] = [encodeUtf8('boards'), encodeUtf8('1')]
  const document = itemKey(list, encodeUtf8('plan'))
  const [edit, later] = [
    entryOf(1, itemKey(logOf(document), item)),
    entryOf(2, itemKey(list, item))
  ]
  const entries = new Entries(() => false)
  for (const entry of [entryOf(0, itemKey(item, item)), edit, later])
    entries.move(entry, new Waiting(true))
  const oldest = (stage: 'waiting' | 'refused') =>
    [{ key: document }, { list }].map(
      scope => entries.at[stage].oldestIn(scopesOf(scope)[0])?.number
    )
  expect(oldest('waiting')).toEqual([1, 1])
  entries.move(edit, new Refused('forbidden', new Waiting(true)))
  expect([...oldest('waiting'), ...oldest('refused')]).toEqual([undefined, 2, 1, 1])
  entries.remove(later)
  expect(oldest('waiting')).toEqual([undefined, undefined])
})

test('an entry that replaces its own replacement keeps its row', async () => {
  const storage = memoryStorage()
  await storage.open()
  const clock = { wallMs: () => 1, monotonicMs: () => 1, schedule: () => () => undefined }
  const rows = new OutboxRows({
    storage,
    clock,
    deduplication: new DeduplicationTable(storage, clock),
    invariants: new Invariants(vi.fn<() => void>()),
    needsRow: () => true,
    written: () => undefined,
    freeSpace: () => []
  })
  const [first, retry] = [entryOf(1, encodeUtf8('k')), entryOf(2, encodeUtf8('k'))]
  await rows.save(first)
  rows.replace(first, retry)
  rows.replace(retry, first)
  first.mayBeStoredElsewhere = true
  const written = vi.spyOn(storage, 'write')
  await rows.save(first)
  expect(written.mock.calls).toMatchObject([[[{ type: 'put', key: entryKey(first) }]]])
})

test('a refused row of 0.11.0 says which actions rely on its write', () => {
  const key = Uint8Array.from(Buffer.from('6f000000000001', 'hex'))
  const value = Uint8Array.from(
    Buffer.from(
      '0a046361727412020a001a037465612210aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa38808c86e6ad34480458016802700378fb8c86e6ad348001c88f86e6ad34',
      'hex'
    )
  )
  expect(decodeEntry({ key, value })).toMatchObject({
    stage: 'refused',
    rank: 2,
    batch: 3,
    madeAfter: 1_799_000_000_123,
    refusedAfter: 1_799_000_000_456
  })
})
