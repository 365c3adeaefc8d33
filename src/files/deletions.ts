/**
 * Cache revalidation, by which a device learns of deleted files. Nobody notifies a device of a
 * delete, so whenever the device hands out a cached file, it asks the *catalog*, which is the
 * server's metadata of each path (`remote.ts`). The same answer tells whether the user may still
 * read the file (`lost-grants.ts`).
 */
import { RecentMap } from '../dynamo/core/containers/recent-map.ts'
import { isDelete, isDeleting, type TabMessage } from './device.ts'
import { DownloadQueue } from './download-queue.ts'
import type { RowCache } from './row-cache.ts'
import type { LostGrants } from './lost-grants.ts'
import { dropParts } from './spool.ts'

const pathsMax = 4096
/** The server is asked about one file at most this often, however often a page renders it. */
const checkEveryMs = 5000

export interface DeletionsDependencies {
  readonly rows: RowCache
  /**
   * Asks the catalog about a file, and drops the cached files that the user may no longer read. It
   * is `undefined` for a server without a catalog, and then no file is revalidated.
   */
  readonly lostGrants: LostGrants | undefined
  readonly closed: AbortSignal
  readonly announce: (message: TabMessage) => void
}

export class Deletions {
  readonly #dependencies: DeletionsDependencies
  readonly #deleted = new RecentMap<string, true>(pathsMax)
  readonly #checkedAt = new RecentMap<string, number>(pathsMax)
  readonly #pathsInCheck = new Set<string>()
  readonly #checks = new DownloadQueue(1)
  readonly #watchers = new Map<string, Set<() => void>>()

  constructor(dependencies: DeletionsDependencies) {
    this.#dependencies = dependencies
  }

  /** True if the file is deleted, also while this device's own delete waits to be sent. */
  has(path: string): boolean {
    return this.#deleted.get(path) ?? isDeleting(this.#dependencies.rows.get(path))
  }

  /**
   * Drops a file and its partial downloads from this device, because the server has said that the
   * file is deleted. A row that records this device's own delete stays.
   */
  async recordDelete(path: string): Promise<void> {
    const { rows, announce } = this.#dependencies
    announce({ kind: 'deleted', path })
    if (rows.get(path)) await rows.change(path, row => (isDelete(row) ? row : undefined))
    await dropParts(rows, path)
  }

  /** Handles the message that `recordDelete` announces to all tabs, this one included. */
  onDeleteMessage(path: string): void {
    this.#deleted.set(path, true)
    this.changed(path)
  }

  /**
   * Notifies the file's watchers that the result of `has` may have changed, or that its grant is
   * lost.
   */
  changed(path: string): void {
    for (const watcher of [...(this.#watchers.get(path) ?? [])]) watcher()
  }

  /** Calls `watcher` at each call of `changed` for this path, until `signal` aborts. */
  watch(path: string, watcher: () => void, signal: AbortSignal): void {
    const watchers = this.#watchers.get(path) ?? new Set()
    this.#watchers.set(path, watchers.add(watcher))
    signal.addEventListener('abort', () => {
      watchers.delete(watcher)
      if (watchers.size === 0) this.#watchers.delete(path)
    })
  }

  /**
   * Revalidates one file in the background. It skips a file whose latest change on this device is
   * unsent, since the server does not know of that change yet.
   */
  check(path: string): void {
    const { rows, lostGrants, closed } = this.#dependencies
    if (lostGrants === undefined) return
    const isDue = performance.now() - (this.#checkedAt.get(path) ?? -Infinity) >= checkEveryMs
    if (!isDue || rows.get(path)?.isSent === false || this.#pathsInCheck.has(path)) return
    const ask = async (): Promise<void> => {
      const { isDeleted } = await lostGrants.stateOf(path)
      this.#checkedAt.set(path, performance.now())
      if (isDeleted) await this.recordDelete(path)
    }
    this.#pathsInCheck.add(path)
    // A failed check is ignored, so an offline device shows its cached file.
    this.#checks
      .run(path, closed, ask)
      .finally(() => this.#pathsInCheck.delete(path))
      .catch(() => {})
  }

  /** Revalidates the files that are on the screen, because the device may have been offline. */
  checkWatched(): void {
    for (const path of this.#watchers.keys()) if (!this.has(path)) this.check(path)
  }
}
