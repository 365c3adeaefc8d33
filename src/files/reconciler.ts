/**
 * Compares a device's metadata of its files (its *rows*) with what the server has. The server's
 * file routes are called the *handler*, and `catalog` is the client that asks them. A row stands
 * for an upload, for a copy that the server is to make, or for a delete. The row may be marked as
 * refused or as sent, but neither mark is final:
 *
 * - A new login may bring the permission (the *grant*) that a refused row lacked. The reconciler
 *   then clears the refusal.
 * - A server that was restored from a backup may have lost a sent file, a copy, or the tombstone of
 *   a delete. The reconciler then marks the row as unsent, and `sender.ts` sends it again.
 *
 * A restore loses the files that arrived last. So `findLost` goes back from the newest sent file,
 * and ends at the first file that the server still has. Two things could end that search too early:
 *
 * - Ada uploads a new file after the restore. The server has it, but lacks older ones. A search
 *   that began at her new file would end there. So the sender runs the search after each upload,
 *   and marks the new file as sent only afterwards.
 * - The answer to an upload was lost, so the file seems to have been sent at its retry. It may have
 *   arrived long before, and be in the backup although later files are not. So the search does not
 *   end at such a file (`Row.isUndated`).
 */
import { jitteredBackoffMs } from '../dynamo/core/backoff.ts'
import { pause } from '../store/support/pause.ts'
import { realEnvironment } from '../store/support/environment.ts'
import type { Deletions } from './deletions.ts'
import { diskError, isDelete, isUnsentCopyOf, recentMs, type Row } from './device.ts'
import type { RowCache } from './row-cache.ts'
import type { Catalog, FileState } from './remote.ts'

/** After so many failures, the reconciler waits for its next trigger. */
const attemptsMax = 8
const concurrentChecksMax = 6

export const backoff = { firstMs: 400, longestMs: 15_000 } as const

export interface ReconcilerDependencies {
  readonly rows: RowCache
  readonly catalog: Catalog
  readonly deletions: Deletions
  readonly closed: AbortSignal
}

type Finding = 'stored' | 'missing' | 'deleted' | 'no grant' | 'unknown'

export class Reconciler {
  readonly #dependencies: ReconcilerDependencies
  /**
   * The paths of sent files about which the handler would not answer for lack of a grant. They are
   * asked about again by name, because the next search may end at a newer file before it reaches
   * them.
   */
  readonly #uncheckedPaths = new Set<string>()
  #attemptsLeft = 0
  /** Is set while the retry loop runs. Aborting it ends the current backoff. */
  #backoff: AbortController | undefined

  constructor(dependencies: ReconcilerDependencies) {
    this.#dependencies = dependencies
    dependencies.closed.addEventListener('abort', () => this.#backoff?.abort())
  }

  /**
   * Starts a reconciliation, with retries. It is called when the files open, and for each new
   * connection or ticket.
   */
  readonly soon = (): void => {
    this.#attemptsLeft = attemptsMax
    if (this.#backoff === undefined) void this.#run()
    else this.#backoff.abort()
  }

  /** Reconciles once. Resolves to false if the handler could not be asked. */
  once(): Promise<boolean> {
    return Promise.all([
      this.#clearGrantedRefusals(),
      this.findLost().then(() => this.#retryUnchecked())
    ]).then(
      () => true,
      () => false
    )
  }

  /**
   * Makes the files that a restore has lost unsent again. Resolves to a `sentAt` for the next file,
   * which is later than the `sentAt` of every file so far.
   */
  async findLost(): Promise<number> {
    const recent = await this.#recentlySent()
    await this.#checkAll(recent, 1, 'stored')
    return Math.max(Date.now(), (recent[0]?.sentAt ?? 0) + 1)
  }

  /**
   * Checks every recent file, and does not stop at the first that the server has. This is for a
   * sign-out, which deletes the device's copies, and so must not rely on the order in which a
   * backup has copied the files.
   */
  async findAllLost(): Promise<void> {
    await this.#checkAll(await this.#recentlySent(), concurrentChecksMax)
  }

  /**
   * Asks again for the unchecked files. After a restore, a team's grant may come back only when
   * the team's creation has run again.
   */
  async #retryUnchecked(): Promise<void> {
    if (this.#uncheckedPaths.size === 0) return
    const rows = (await this.#recentlySent()).filter(({ path }) => this.#uncheckedPaths.has(path))
    await this.#checkAll(rows, 1)
  }

  async #run(): Promise<void> {
    const { closed } = this.#dependencies
    for (let failures = 1; this.#attemptsLeft > 0 && !closed.aborted; failures++) {
      this.#backoff = new AbortController()
      const { signal } = this.#backoff
      this.#attemptsLeft -= 1
      // An aborted signal means that `soon` was called during this attempt, so another must follow.
      if ((await this.once()) && !signal.aborted) break
      await pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
    }
    this.#backoff = undefined
  }

  /** The files that this device has sent lately and still has, newest first. */
  async #recentlySent(): Promise<readonly Row[]> {
    const sinceMs = Date.now() - recentMs
    return (await this.#dependencies.rows.current())
      .filter(({ isSent, sentAt = -Infinity }) => isSent && sentAt > sinceMs)
      .sort((a, b) => (b.sentAt ?? 0) - (a.sentAt ?? 0))
  }

  /** Asks for each row, and queues the missing ones again. The finding `stopAt` ends the search. */
  async #checkAll(recent: readonly Row[], concurrency: number, stopAt?: Finding): Promise<void> {
    // The concurrent workers share one iterator.
    const rows = recent.values()
    const withoutGrant = new Set<string>()
    const lostDeletes: Row[] = []
    const worker = async (): Promise<void> => {
      for (const row of rows) {
        const finding = await this.#classify(row, withoutGrant, () => this.#stateOf(row))
        if (finding === 'no grant') this.#uncheckedPaths.add(row.path)
        else this.#uncheckedPaths.delete(row.path)
        if (finding === stopAt && row.isUndated !== true) return
        if (finding === 'missing' && isDelete(row)) lostDeletes.push(row)
        else if (finding === 'missing') await this.#sendAgain(row)
      }
    }
    await Promise.all(Array.from({ length: concurrency }, worker))
    // Lost deletes are queued last. Say that Ada has moved a file, which is a copy and then a
    // delete of the source, and a restore has lost both. The sender holds a delete back only while
    // a copy of its file is marked as unsent. If the delete were queued before the copy, it could
    // remove the source before the copy is made again.
    for (const row of lostDeletes) await this.#sendAgain(row)
  }

  #sendAgain(sent: Row): Promise<void> {
    return this.#dependencies.rows.change(sent.path, row =>
      row.sentAt === sent.sentAt ? { ...row, isSent: false, usedAt: row.sentAt ?? 0 } : row
    )
  }

  /**
   * Clears the refusals whose grant has come. A refusal stays listed while the handler is asked, so
   * that it does not flicker. A refused delete is left alone while a copy of its file is unsent,
   * because probing it would delete the source of that copy.
   */
  async #clearGrantedRefusals(): Promise<void> {
    const { rows } = this.#dependencies
    const all = await rows.current()
    const withoutGrant = new Set<string>()
    for (const refused of all) {
      // A row for a server-side copy has no bytes on the device. Release 0.3.0 took it for a
      // file whose bytes are lost, and has stored that mistaken refusal.
      const isMistaken = refused.kind === 'copy' && refused.refusal?.code === 'ERR_IO'
      if (refused.refusal?.code !== 'ERR_FORBIDDEN' && !isMistaken) continue
      if (isDelete(refused) && all.some(row => isUnsentCopyOf(refused, row))) continue
      const finding = await this.#probeRefused(refused, withoutGrant)
      if (finding !== 'no grant' && finding !== 'deleted')
        await rows.change(refused.path, row => ({ ...row, refusal: undefined }))
    }
  }

  /** Finds out whether the server would still refuse a row. */
  #probeRefused(row: Row, withoutGrant: Set<string>): Promise<Finding> {
    const { catalog, closed } = this.#dependencies
    // A row without a `kind` is an upload.
    if (row.kind === undefined)
      return this.#classify(row, withoutGrant, () => catalog.stateOfOwn(row, closed))
    // For a delete or a copy, the grant for the file's folder is not enough. So the only way to
    // find out is to try it, and a refusal says nothing about other rows.
    return this.#classify(row, new Set(), () =>
      isDelete(row) ? catalog.delete(row.path, closed) : catalog.copy(row, closed)
    )
  }

  /** Asks for a sent row. For a delete, `isStored` means that the server has its tombstone. */
  async #stateOf(row: Row): Promise<FileState> {
    const { catalog, closed } = this.#dependencies
    // `stateOfOwn` rejects if the server would refuse the upload, as when a restore has lost the
    // file's team too. `stateForUser` is asked then. If the file is missing, it is uploaded again
    // and refused, so that the user learns of the loss.
    if (!isDelete(row))
      return catalog.stateOfOwn(row, closed).catch((error: unknown) => {
        if (diskError(error).code !== 'ERR_FORBIDDEN') throw error
        return catalog.stateForUser(row.path, closed)
      })
    return { isStored: (await catalog.state(row.path, closed)).isDeleted === true }
  }

  /**
   * Makes one request, and classifies its answer. A grant covers all files of one folder, which the
   * code calls their `group`. So after one refusal the folder is added to `withoutGrant`, and its
   * other files are not asked about.
   */
  async #classify(
    row: Row,
    withoutGrant: Set<string>,
    request: () => Promise<FileState>
  ): Promise<Finding> {
    const group = row.path.slice(0, row.path.lastIndexOf('/'))
    if (withoutGrant.has(group)) return 'no grant'
    try {
      const { isStored, isDeleted } = await request()
      if (isDeleted !== true || isDelete(row)) return isStored ? 'stored' : 'missing'
      await this.#dependencies.deletions.recordDelete(row.path)
      return 'deleted'
    } catch (error) {
      const { code } = diskError(error)
      // The handler checks the user's quota, and looks for a copy's source, only if it lacks the
      // file. So either error shows that the file is missing.
      if (code === 'ERR_QUOTA' || code === 'ERR_NOT_FOUND') return 'missing'
      if (code === 'ERR_VALUE_TOO_LARGE' || code === 'ERR_VALUE_MALFORMED') return 'unknown'
      if (code !== 'ERR_FORBIDDEN') throw error
      withoutGrant.add(group)
      return 'no grant'
    }
  }
}
