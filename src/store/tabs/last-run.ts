/**
 * A row that lets the next page start before the peer's code has arrived: who the peer is, whom it knew, and the key that seals contexts.
 * It counts only for the same library version and options, which are then known to be good.
 */
import { sealWithKey, type ContextSeal } from '../../core/versions/context-seal.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { metaKey } from '../../protocol/machine/storage-layout.ts'
import { textOf, utf8 } from '../runtime/text.ts'
import type { Mirror } from './route.ts'

const key = metaKey('last-run')

export interface LastRun {
  readonly mirror: Mirror
  readonly seal: ContextSeal
}

interface Row {
  readonly runName: string
  readonly mirror: Mirror
  readonly seal: readonly [tag: number, key: readonly number[]]
}

export function lastRunRow(runName: string, running: Mirror, seal: ContextSeal): StorageOperation {
  const mirror: Mirror = {
    ...running,
    status: { ...running.status, state: 'isolated', addresses: [], connections: [], links: [], joinFailures: [], networkCut: false },
    members: running.members.map(member => (member.self ? member : { ...member, reachability: 'unknown', connection: undefined })),
    metrics: {},
    sync: 'waiting for the network'
  }
  const row: Row = { runName, mirror, seal: [seal.tag, [...seal.key]] }
  return { type: 'put', key, value: utf8(JSON.stringify(row)) }
}

export async function readLastRun(storage: Pick<Storage, 'read'>, runName: string): Promise<LastRun | undefined> {
  const [bytes] = await storage.read([key])
  const row = bytes && (JSON.parse(textOf(bytes) ?? '') as Row)
  if (row?.runName !== runName) return undefined
  return { mirror: row.mirror, seal: sealWithKey(row.mirror.status.cluster, row.seal[0], Uint8Array.from(row.seal[1])) }
}
