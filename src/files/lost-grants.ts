/**
 * Evicts cached files after their access is revoked. Each file belongs to a *group*, such as one
 * board, and a *grant* lets a user read a group's files. A device drops the files of a group only
 * when the app's file handler answers with `isForbidden`, which says that the device's own user may
 * not read the file. A plain 403 is not enough: it may come from a proxy, or be meant for another
 * user who has logged in since. A *row* is the device's metadata of one file, and the *catalog* is
 * the client that asks the handler about a file.
 */
import { diskError, type TabMessage, type Row } from './device.ts'
import type { RowCache } from './row-cache.ts'
import { groupOf, userOf } from './reference.ts'
import type { Catalog, FileState } from './remote.ts'

export interface LostGrantsDependencies {
  readonly rows: RowCache
  readonly catalog: Catalog
  readonly closed: AbortSignal
  readonly announce: (message: TabMessage) => void
}

/**
 * True for a row that only caches bytes. A row that is not sent yet is the user's work, and stays.
 * So does the row of a delete, and that of a file which the user has copied without having its
 * bytes (`'copy'`). Those two cache nothing, and the device needs them to repeat the operation if
 * the server is restored from a backup. A note caches nothing either.
 */
const isDroppable = (row: Row): boolean =>
  row.isSent && (row.kind === undefined || row.kind === 'part')
/** The path of a row's file. The row of a download's part is named `PATH@OFFSET`. */
const fileOf = ({ path }: Row): string => path.split('@')[0] ?? path

export class LostGrants {
  readonly #dependencies: LostGrantsDependencies
  #isDue = true
  #isChecking = false

  constructor(dependencies: LostGrantsDependencies) {
    this.#dependencies = dependencies
  }

  /** Asks for the state of a file, and drops the files of its group if the grant is lost. */
  async stateOf(path: string): Promise<FileState> {
    const { rows, catalog, closed, announce } = this.#dependencies
    const state = await catalog.stateForUser(path, closed)
    if (state.isForbidden !== true) return state
    const ofGroup = (await rows.current()).filter(row => groupOf(row.path) === groupOf(path))
    // A page may still show this file although the cache has evicted it. There is no row to drop
    // then, but the page must be told.
    if (rows.get(path) === undefined) announce({ kind: 'forbidden', path })
    // Only a file that this device has uploaded has a `sentAt`. The others were downloaded, and are
    // dropped at once.
    for (const row of ofGroup.filter(row => row.sentAt === undefined)) await this.#drop(row)
    for (const row of ofGroup.filter(row => row.sentAt !== undefined && isDroppable(row))) {
      const rowState = row.path === path ? state : await catalog.stateForUser(row.path, closed)
      // A file that this device has uploaded is dropped only if the server still has it. If the
      // server was restored from a backup, this device may have the only copy.
      if (rowState.isForbidden === true && rowState.isStored) await this.#drop(row)
    }
    return state
  }

  /** Makes the next check due, because a new ticket may have other grants. */
  invalidate(): void {
    this.#isDue = true
  }

  /** Asks for the state of one file of each group, also of the groups that no page shows. */
  async checkIfDue(): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    try {
      while (this.#isDue) {
        this.#isDue = false
        const rows = (await this.#dependencies.rows.current()).filter(isDroppable)
        // A user who may only write to a group can still read her own files in it. So one file is
        // checked for each uploader in each group.
        const files = new Map(rows.map(row => [`${userOf(row.path)}/${groupOf(row.path)}`, row]))
        for (const row of files.values())
          if (this.#dependencies.rows.get(row.path))
            await this.stateOf(fileOf(row)).catch(throwUnlessRefused)
      }
    } catch {
      // Offline, the files stay as they are.
      this.#isDue = true
    }
    this.#isChecking = false
  }

  async #drop(row: Row): Promise<void> {
    if (!isDroppable(row)) return
    await this.#dependencies.rows.change(row.path, now => (isDroppable(now) ? undefined : now))
    this.#dependencies.announce({ kind: 'forbidden', path: row.path })
  }
}

/**
 * Ignores a plain 403, so that the check goes on with the next group. Say that the cache has Ada's
 * files, and Ben has logged in since. The server may refuse the request about one group because Ben
 * may not read it, and still answer for the next group.
 */
function throwUnlessRefused(error: unknown): void {
  if (diskError(error).code !== 'ERR_FORBIDDEN') throw error
}
