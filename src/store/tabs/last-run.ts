/**
 * A row that lets the next page start before the peer's code has arrived: who the peer is, whom it knew, and the key that seals contexts.
 * It counts only for the same library version and options, which are then known to be good.
 */
import { sealWithKey, type ContextSeal } from '../../core/versions/context-seal.ts'
import type { Storage } from '../../ports/storage.ts'
import { metaKey } from '../../protocol/machine/storage-layout.ts'
import { textOf } from '../runtime/text.ts'
import type { Mirror } from './route.ts'

export const lastRunKey = metaKey('last-run')

export interface LastRun {
  readonly mirror: Mirror
  readonly seal: ContextSeal
}

export interface LastRunRow {
  readonly runName: string
  readonly mirror: Mirror
  readonly seal: readonly [tag: number, key: readonly number[]]
}

export async function readLastRun(storage: Pick<Storage, 'read'>, runName: string): Promise<LastRun | undefined> {
  const [bytes] = await storage.read([lastRunKey])
  const row = bytes && (JSON.parse(textOf(bytes) ?? '') as LastRunRow)
  if (row?.runName !== runName) return undefined
  return { mirror: row.mirror, seal: sealWithKey(row.mirror.status.cluster, row.seal[0], Uint8Array.from(row.seal[1])) }
}
