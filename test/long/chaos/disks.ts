/**
 * Reads the records on the disks of stopped peers, and checks that replicas are equal byte for
 * byte.
 */
import { equalBytes, toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import { decodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { mergeRecords, type WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { toldWhole } from '../../../src/dynamo/core/versions/record-values.ts'
import { encodeRecord } from '../../../src/dynamo/core/versions/record-writing.ts'
import type { RingInfo } from '../../../src/entry/nodejs.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes
} from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { TestPeer } from '../../setup/test-peer.ts'
import { ownersOf } from './convergence.ts'

export interface Disks {
  /** What the owners of each key hold, merged where they differ. */
  readonly records: ReadonlyMap<string, WholeRecord>
  readonly differences: readonly string[]
}

/** Reads all disks and compares them. */
export async function readDisks(peers: readonly TestPeer[], ring: RingInfo): Promise<Disks> {
  const copies = new Map<string, { readonly peer: TestPeer; readonly record: WholeRecord }[]>()
  const differences: string[] = []
  for (const peer of peers) {
    for (const { key, value } of await peer.rows()) {
      if (key[0] === prefixes.hint[0])
        differences.push(`a hint is left on the disk of ${peer.name}`)
      if (key[0] !== prefixes.row[0]) continue
      const name = decodeUtf8(keyOfRow(key)) ?? toHex(keyOfRow(key))
      copies.set(name, [
        ...(copies.get(name) ?? []),
        { peer, record: toldWhole(decodeRow(value).record) }
      ])
    }
  }
  const records = new Map<string, WholeRecord>()
  for (const [key, held] of copies) {
    records.set(key, held.map(({ record }) => record).reduce(mergeRecords))
    const owners = ownersOf(ring, key)
    const isComplete =
      held.length === owners.length && held.every(({ peer }) => owners.includes(peer.peerId))
    const [first, ...others] = held.map(({ record }) => encodeRecord(record))
    const isEqual = first !== undefined && others.every(other => equalBytes(first, other))
    if (!isComplete || !isEqual)
      differences.push(
        `${key}: ${held.length} copies${isEqual ? '' : ' that differ'} for ${owners.length} owners`
      )
  }
  return { records, differences }
}
