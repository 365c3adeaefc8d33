/** Keys, records and rows to measure with, and the processor's clock. */
import { emptyContext } from '../../../src/dynamo/core/versions/causal-context.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { actorOf, type ReplicaId, type RequestId } from '../../../src/dynamo/core/identifiers.ts'
import { emptyRecord, type StoredRecord } from '../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../src/dynamo/core/versions/puts.ts'
import type { LocalRow } from '../../../src/dynamo/protocol/machine/storage-layout.ts'

export const partitions = 1024

export function keyOf(index: number): Uint8Array {
  return encodeUtf8(`key-${index}`)
}

/** The record of a key that was written `counter` times by one replica. */
export function recordOf(index: number, counter: number): StoredRecord {
  const actor = actorOf('0011223344556677' as ReplicaId, index + 1)
  return putSibling(emptyRecord, emptyContext, {
    dot: { actor, counter },
    request: '00'.repeat(16) as RequestId,
    wallTime: 1,
    clusterMs: 1,
    value: new Uint8Array(100)
  })
}

export function rowOf(index: number, counter: number): LocalRow {
  return { epoch: index + 1, minted: counter, record: recordOf(index, counter) }
}

/** CPU time of this process in microseconds. Other processes affect it less than elapsed time. */
export function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}
