/**
 * Decoders of what is on a disk. Where a checksum would refuse nearly every mutant, the content is
 * also fuzzed under a correct one.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import {
  decodeShutdownMarker,
  encodeShutdownMarker
} from '../../../src/adapters/filesystem/shutdown-marker.ts'
import { readLog, readRun, writeLog } from '../../../src/adapters/filesystem/salvage/level-log.ts'
import { readManifest } from '../../../src/adapters/filesystem/salvage/level-manifest.ts'
import { isTableSound, rescueTable } from '../../../src/adapters/filesystem/salvage/level-table.ts'
import { unpack, type Packed } from '../../../src/adapters/indexeddb/packed-rows.ts'
import { pack } from '../../../src/adapters/indexeddb/row-packing.ts'
import * as checksummed from '../../../src/adapters/rows/row-checksum.ts'
import { encodeRow as withChecksum } from '../../../src/adapters/rows/row-writing.ts'
import type { ReplicaId } from '../../../src/dynamo/core/identifiers.ts'
import {
  decodeNumber,
  decodeRow,
  encodeNumber
} from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { encodeRow } from '../../../src/dynamo/protocol/replica/value-row-writes.ts'
import { hintKey, parseHintKey } from '../../../src/dynamo/protocol/handoff/hint-keys.ts'
import { checkpointRow } from '../../../src/dynamo/protocol/membership/contact-checkpoint.ts'
import { mintingIdRow } from '../../../src/dynamo/protocol/membership/minting-id.ts'
import { graveTimesRow } from '../../../src/dynamo/protocol/replica/grave-keys.ts'
import type { MerkleHash } from '../../../src/dynamo/core/merkle/trie-sum.ts'
import { trailerCodec } from '../../../src/dynamo/protocol/feed/saved-tallies.ts'
import {
  encodeHash,
  hashOfRow,
  trailerOfRow
} from '../../../src/dynamo/protocol/partition/partition-sums.ts'
import {
  parseTombstoneKey,
  tombstoneKey
} from '../../../src/dynamo/protocol/replica/tombstone-index.ts'
import { rowCodec } from '../../../src/dynamo/protocol/wire/fields.ts'
import { parts } from '../../../src/dynamo/protocol/wire/messages.ts'
import { decodeVisitorState } from '../../../src/store/peer/service/visitor-state.ts'
import { decodeCached } from '../../../src/store/sync/local/cache-rows.ts'
import { encodeCached } from '../../../src/store/sync/local/cache-row-writing.ts'
import { parseDescription } from '../../../src/store/engine/disk/storage-state.ts'
import { newFolder } from '../../setup/folders.ts'
import type { Target } from './fuzz.ts'
import { key, records, replicaTicket, signer } from './samples.ts'

function rows<Row>(
  name: string,
  codec: { encode(row: Row): Uint8Array; decode(bytes: Uint8Array): Row | undefined },
  samples: readonly NoInfer<Row>[]
): Target {
  const read: Target['read'] = bytes => {
    const row = codec.decode(bytes)
    return row === undefined ? undefined : codec.encode(row)
  }
  return { name: `disk: ${name}`, seeds: samples.map(row => codec.encode(row)), read }
}

/** Lenient readers of JSON. */
function jsonRows(
  name: string,
  decode: (bytes: Uint8Array) => readonly unknown[],
  sample: readonly unknown[]
): Target {
  const encode = (row: readonly unknown[]): Uint8Array => Buffer.from(JSON.stringify(row))
  return { ...rows(name, { encode, decode }, [sample]), form: 'stable' }
}

/** The files of a small real database. */
async function levelFiles(): Promise<Record<'table' | 'log' | 'manifest', Buffer>> {
  const folder = newFolder('fuzz')
  // The second opening turns the first log into a table.
  for (const run of [1, 2]) {
    const level = new ClassicLevel<Uint8Array, Uint8Array>(folder, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      compression: false
    })
    for (const name of 'abcdef')
      await level.put(
        Buffer.from(`r${name}${run}`),
        withChecksum(Buffer.from(`${name}${run}`), key)
      )
    await level.close()
  }
  const file = (pattern: RegExp): Buffer =>
    readFileSync(join(folder, readdirSync(folder).find(name => pattern.test(name)) ?? ''))
  const files = { table: file(/\.ldb$/), log: file(/\.log$/), manifest: file(/^MANIFEST/) }
  rmSync(folder, { recursive: true })
  return files
}

const { table, log, manifest } = await levelFiles()
const partitions = new Set([0, 9, 30])
const { peerId } = signer
const packed: Packed = {
  rows: [
    ['a', withChecksum(key, key)],
    ['b', undefined],
    ['', replicaTicket]
  ],
  total: 77
}

/** Packed rows without their checksum, which is put in front for the decoder. */
const unsealedRows = {
  encode: (row: Packed): Uint8Array => pack(row).subarray(4),
  decode(bytes: Uint8Array): Packed | undefined {
    const sealed = Buffer.concat([Buffer.alloc(4), bytes])
    if (bytes.length >= 4)
      sealed.writeInt32BE(
        ~checksummed.crc32c(sealed.subarray(4, sealed.readUInt32BE(4)), 0xffff_ffff)
      )
    return unpack(sealed)
  }
}

export const targets: readonly Target[] = [
  rows(
    'replica row',
    { encode: encodeRow, decode: decodeRow },
    records.map((record, minted) => ({ epoch: 7, minted, record }))
  ),
  rows<NonNullable<ReturnType<typeof decodeCached>>>(
    'kept copy',
    {
      encode: ({ usedMs, record }) => encodeCached(usedMs, record) ?? new Uint8Array(),
      decode: decodeCached
    },
    records.map(record => ({ usedMs: 1e12, record }))
  ),
  rows('number', { encode: encodeNumber, decode: decodeNumber }, [0, 1, 2 ** 40]),
  rows('contact note', checkpointRow, [
    {
      timeMs: 9,
      countedMs: 8,
      knownMs: 7,
      confirmedMs: 6,
      isInDoubt: true,
      vouchers: [{ owner: peerId, partitions }]
    }
  ]),
  rows<readonly [MerkleHash, Uint8Array]>(
    'sum',
    {
      encode: ([sum, trailer]) => Buffer.concat([encodeHash(sum), trailer]),
      decode: row => {
        const sum = hashOfRow(row)
        return sum && [sum, trailerOfRow(row)]
      }
    },
    [[{ high: 1, low: 2, count: 3 }, new Uint8Array()]]
  ),
  rows('tallies', trailerCodec, [
    { tallies: [{ prefix: key, sum: 1, check: 2, items: 4, itemsWithValue: 3, room: 5 }] }
  ]),
  rows('closing note', { encode: encodeShutdownMarker, decode: decodeShutdownMarker }, [
    new Map([['000003.log', 77]])
  ]),
  jsonRows('cluster description', parseDescription, ['shop', 1024, 3]),
  jsonRows(
    'visitor',
    bytes => Object.values(decodeVisitorState(bytes) ?? {}).filter(part => part !== undefined),
    ['Ada', { x: 1 }]
  ),
  rows('times of graves', graveTimesRow, [{ beganMs: 7, forgottenMs: 1e9 }]),
  rows('minting id', mintingIdRow, [{ id: 'ab'.repeat(8) as ReplicaId, run: '1.2', wallMs: 1e12 }]),
  rows('revocation', rowCodec('a revocation', parts.Revocation), [
    {
      peer: peerId,
      atMs: 1e12,
      wasMember: true,
      issuer: peerId,
      signature: signer.sign(key),
      ticket: replicaTicket
    }
  ]),
  // A scan gives only keys with the right first letter.
  rows<NonNullable<ReturnType<typeof parseHintKey>>>(
    'key of a hint',
    {
      encode: hint => hintKey(hint.target, hint.key).subarray(1),
      decode: bytes => parseHintKey(Buffer.concat([Buffer.from('h'), bytes]))
    },
    [{ target: peerId, key }]
  ),
  rows<NonNullable<ReturnType<typeof parseTombstoneKey>>>(
    'key of a tombstone',
    {
      encode: row => tombstoneKey(row.atMs, row.key).subarray(1),
      decode: bytes => parseTombstoneKey(Buffer.concat([Buffer.from('d'), bytes]))
    },
    [{ atMs: 1e12, key }]
  ),
  {
    name: 'disk: checksum of a row',
    form: 'sealed',
    seeds: [withChecksum(key, replicaTicket)],
    read: bytes => checksummed.decodeRow(key, bytes)
  },
  rows('packed rows of IndexedDB', unsealedRows, [packed]),
  {
    name: 'disk: LevelDB log',
    form: 'stable',
    seeds: [log],
    read: bytes => writeLog(readLog(Buffer.from(bytes)).commits)
  },
  {
    name: 'disk: LevelDB manifest',
    form: 'stable',
    seeds: [Buffer.concat(readRun(manifest, 0).bodies)],
    read: bytes => readManifest(writeLog([Buffer.from(bytes)])) && bytes
  },
  {
    name: 'disk: LevelDB table',
    form: 'stable',
    seeds: [table],
    read: bytes => {
      rescueTable(Buffer.from(bytes))
      return isTableSound(Buffer.from(bytes)) ? bytes : undefined
    }
  }
]
