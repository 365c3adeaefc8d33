/** The decoder of backups: whole files, and blocks under a correct checksum. */
import { sha256 } from '../../../src/dynamo/core/bytes/hash.ts'
import { BackupWriter } from '../../../src/store/sync/device/backup-format.ts'
import { readBackup } from '../../../src/store/sync/device/backup-reader.ts'
import { written, type Target } from './fuzz.ts'
import { key, records } from './samples.ts'

const head = new BackupWriter().head({ cluster: 'shop', wallMs: 1e12, clusterMs: 5, copies: 1 })
const blocks = records.map(record =>
  new BackupWriter().block([{ key, record, kind: 'replica', isContinued: false }]).slice(4, -32)
)

function backupOf(block: Uint8Array): Uint8Array {
  return written(out => {
    out.raw(head)
    for (const body of [block, new Uint8Array()]) {
      const sum = sha256(Buffer.concat([out.view().subarray(-32), body]))
      out.uint32(body.length)
      out.raw(body)
      out.raw(sum)
    }
  })
}

async function blockOf(backup: Uint8Array): Promise<Uint8Array> {
  const read = []
  for await (const block of readBackup(backup)) read.push(block)
  const others = {
    revocations: read.flatMap(({ revocations }) => revocations),
    graves: read.flatMap(({ graves }) => graves)
  }
  const entries = read.flatMap(block => block.entries)
  return new BackupWriter().block(entries, others).subarray(4, -32)
}

export const targets: readonly Target[] = [
  { name: 'backup: file', form: 'sealed', seeds: blocks.map(backupOf), read: blockOf },
  { name: 'backup: block', seeds: blocks, read: bytes => blockOf(backupOf(bytes)) }
]
