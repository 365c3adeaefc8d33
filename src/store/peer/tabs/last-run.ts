/**
 * Reads the startup cache: one database row in which the peer's last run has left what a page needs
 * to start before the peer's code has loaded. `last-run-row.ts` writes the row. With it,
 * `createPeer` can resolve early, and the page can show its cached data (`early-reads.ts`).
 *
 * The row has the peer's id and status, the members that it knew, the key prefixes that its access
 * token may read, and the key that *seals* (authenticates) the contexts that reads give to the app.
 *
 * The row is valid only under the same `runName`, which stands for the library's version and the
 * options. A matching row proves that a peer has started with this version and these options
 * before. So `createPeer` need not wait for the code that validates the options.
 */
import type { Grant } from '../../../dynamo/core/members/grants.ts'
import { sealWithKey, type ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { lastRunKey } from '../../engine/disk/last-run-key.ts'
import { textOf } from '../../support/text.ts'
import type { PeerStateCopy } from './route.ts'

export interface LastRun {
  readonly stateCopy: PeerStateCopy
  readonly seal: ContextSeal
  readonly grants: readonly Grant[]
  readonly tombstoneGraceMs: number
  /**
   * Present only if the peer was a *full replica*, which stores every key of its cluster.
   * `isFounder` is the peer's option `founder`, which says that it began the cluster.
   * `isNewcomer` is true if the peer was still waiting for its group's data.
   */
  readonly fullReplica?: { readonly isFounder: boolean; readonly isNewcomer?: boolean } | undefined
}

export interface LastRunRow extends Pick<LastRun, 'fullReplica'> {
  readonly runName: string
  /** `LastRun.stateCopy`, under the name that it has in the stored row. */
  readonly mirror: PeerStateCopy
  readonly seal: readonly [tag: number, key: readonly number[]]
  /** The prefixes that the peer may read. @default all keys */
  readonly readable?: readonly (readonly number[])[]
  readonly tombstoneGraceMs: number
}

/** Returns `undefined` if there is no row, or if it was written under another `runName`. */
export async function readLastRun(
  storage: Pick<Storage, 'read'>,
  runName: string
): Promise<LastRun | undefined> {
  const [bytes] = await storage.read([lastRunKey])
  const row = bytes && (JSON.parse(textOf(bytes) ?? '') as LastRunRow)
  if (row?.runName !== runName) return undefined
  // `[[]]` is a list of one empty prefix, which stands for all keys.
  const grants = (row.readable ?? [[]]).map(prefix => ({
    prefix: Uint8Array.from(prefix),
    read: true,
    write: false
  }))
  return {
    stateCopy: row.mirror,
    grants,
    fullReplica: row.fullReplica,
    tombstoneGraceMs: row.tombstoneGraceMs,
    seal: sealWithKey(row.mirror.status.cluster, row.seal[0], Uint8Array.from(row.seal[1]))
  }
}
