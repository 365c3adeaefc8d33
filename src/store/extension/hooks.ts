/**
 * The hooks by which the layers above the store take part in one running peer (`README.md`).
 *
 * A *continuous backup* uploads a server's commits to a bucket, in batches that are called
 * *segments*. A server is *fenced* once another server has taken its backup over.
 */
import type { IslandMode } from '../../dynamo/core/members/island.ts'
import type { UserLimit } from '../../dynamo/core/members/user-limit.ts'
import type { CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import type { WriteCheck } from '../../dynamo/core/write-check.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import type { IndexRecords } from './index-records.ts'

/** A peer has one such object, and keeps it when it restarts after the loss of its storage. */
export interface PeerHooks extends WriteCheck, UserLimit {
  // The app sets these and the inherited fields, and the store reads them.

  /** `peer.stop()` and `peer.leave()` wait for these, so that work under way is not cut off. */
  readonly beforeStop: Set<BeforeStop>
  /**
   * The user who is logged in. The peer does not show rows that a server has rendered into the page
   * for another user.
   */
  user?: string

  // The store sets these, and the app reads them.

  /** True if this tab has opened the list, or its collection, as `encrypted`. A model adds its own. */
  isEncrypted?: (list: string) => boolean
  /** Is absent in a peer that tabs share, because its engine may run in another tab. */
  engine?: EngineView
  /**
   * Opens the key-value store in which the device keeps its indexes. Only a peer with a folder has
   * this hook, because a page opens that store by itself.
   */
  openIndexRecords?: () => IndexRecords
  /**
   * Is absent without a continuous backup. It resolves when all that the peer has committed is in
   * the backup, or at once while the bucket is unreachable. It never rejects, and it never resolves
   * on a server that another one has fenced.
   */
  awaitBackup?: (priority?: BackupPriority) => Promise<void>
  /**
   * Call before work whose steps each await the backup, one after the other. The backup usually
   * holds a segment back for a moment, so that later commits share its upload, which would delay
   * every such step. So until the returned function is called, a segment that somebody waits for is
   * uploaded without that delay.
   */
  beginBackupBacklog?: () => (() => void) | undefined
}

/**
 * `'foreground'` is for work that a user is waiting for. `'background'` work can wait a little
 * longer, until the next segment is uploaded anyway.
 */
export type BackupPriority = 'foreground' | 'background'

/** Returns `undefined` if there is nothing to wait for. The promise never rejects. */
export type BeforeStop = (options: {
  readonly timeoutMs: number
  readonly logger: Logger
}) => Promise<void> | undefined

/** What the app may know of an engine, beyond the peer's public calls. */
export interface EngineView {
  readonly logger: Logger
  /** True if this server has ever been restored from a backup. */
  wasRestored(): boolean
  islandMode(): IslandMode
  /**
   * True if the storage may soon take only the writes that can use its *reserve*, the space that a
   * full disk keeps for urgent writes.
   */
  isNearlyFull(): boolean
  /** The writes that the `context` of a read of `key` covers. */
  versionsIn(key: Uint8Array, context: Uint8Array): CausalContext
  /** Removes the bytes of deleted values from the disk. It rejects while the disk is nearly full. */
  compact(signal: AbortSignal): Promise<void>
}

/** A registered symbol, because an app's bundles may each have a copy of this file. */
export const hooksKey: unique symbol = Symbol.for('dynamesh.hooks.1')

export const newHooks = (): PeerHooks => ({ validator: undefined, beforeStop: new Set() })

/** Returns a peer's hooks. An app's test double of a peer has none, so it gets dummies. */
export function hooksOf(peer: object): PeerHooks {
  return (peer as { [hooksKey]?: PeerHooks })[hooksKey] ?? newHooks()
}

/**
 * Waits until the backup has this server's commits. Await it after a write of which no device keeps
 * a copy, such as the last invoice number. Otherwise, if the machine were lost, the restored server
 * could give out that number again. It does not wait if there is no backup, or while the bucket is
 * unreachable.
 */
export function backedUp(peer: object, priority?: BackupPriority): Promise<void> | undefined {
  return hooksOf(peer).awaitBackup?.(priority)
}

/** Whether this server is cut off from the majority, and goes on alone. */
export function islandModeOf(peer: object): IslandMode {
  return hooksOf(peer).engine?.islandMode() ?? { state: 'connected' }
}

/** Returns a function that removes the hook again. */
export function addBeforeStopHook(peer: object, hook: BeforeStop): () => void {
  const { beforeStop } = hooksOf(peer)
  beforeStop.add(hook)
  return () => void beforeStop.delete(hook)
}
