/**
 * Drains a device's durable queue of file uploads, copies and deletes (`file-queue.ts`), oldest
 * first and one at a time, with backoff. A lock lets only one tab send. The *remote* is the server
 * or relay that takes the files.
 *
 * A *row* is the stored metadata of one piece of work (`device.ts`):
 * - An upload has no `kind`, which means that the file's bytes are on this device.
 * - A copy asks the remote to copy a file, the *source*, whose path is in `from`. If the device has
 *   the bytes too, the row has no `kind`, and can fall back to an upload. Otherwise its `kind` is
 *   `'copy'`.
 * - A delete has the `kind` `'delete'`.
 *
 * A *restore* puts a server back to a backup, which loses what was sent since. The *reconciler*
 * (`reconciler.ts`) finds such losses, and marks their rows as unsent again. So an unsent row that
 * has a `sentAt` is being sent for the second time.
 */
import { jitteredBackoffMs } from '../dynamo/core/backoff.ts'
import { StoreError, type ErrorCode } from '../dynamo/core/errors.ts'
import { pause } from '../store/support/pause.ts'
import { realEnvironment } from '../store/support/environment.ts'
import { until } from '../store/support/live.ts'
import type { Cache } from './cache.ts'
import type { Deletions } from './deletions.ts'
import {
  diskError,
  isDelete,
  isUnsentCopyOf,
  type Device,
  type TabMessage,
  type Row
} from './device.ts'
import type { RowCache } from './row-cache.ts'
import { isDeletedError } from './reference.ts'
import { catalogOf, type FileState, type Remote, type UploadResult } from './remote.ts'
import { backoff, type Reconciler } from './reconciler.ts'
import type { FilesOptions } from './types.ts'

/**
 * The errors that a retry does not fix. An expired login is not among them, because it is renewed.
 */
const REFUSALS: readonly ErrorCode[] = [
  'ERR_FORBIDDEN',
  'ERR_VALUE_TOO_LARGE',
  'ERR_VALUE_MALFORMED',
  'ERR_QUOTA',
  'ERR_IO'
]
/**
 * An upload waits at most this long for the peer's writes, so files still arrive while the cluster
 * is down.
 */
const writesWaitMs = 30_000
/** After this many failures of the oldest file, the sender also tries the files behind it. */
const attemptsInARow = 3

export interface SenderDependencies {
  readonly device: Pick<Device, 'withSendLock'>
  readonly rows: RowCache
  readonly cache: Cache
  readonly remote: Remote
  /**
   * Is missing if the remote has no *catalog*, which is its metadata for each path and its calls to
   * copy and delete. An app's server has one, and a group's relay does not.
   */
  readonly reconciler: Reconciler | undefined
  readonly deletions: Deletions
  readonly peer: NonNullable<FilesOptions['peer']> | undefined
  readonly closed: AbortSignal
  readonly announce: (message: TabMessage) => void
}

export class Sender {
  readonly ended: Promise<void>
  readonly #dependencies: SenderDependencies
  #woken = new AbortController()
  #failures = 0
  #sending: { readonly row: Row; readonly discarded: AbortController } | undefined
  /** The last upload, and how many of its bytes the remote had at the start of that attempt. */
  #uploadProgress = { path: '', offset: 0 }

  constructor(dependencies: SenderDependencies) {
    this.#dependencies = dependencies
    dependencies.closed.addEventListener('abort', () => this.wake())
    this.ended = this.#run()
  }

  /** Ends the backoff, and aborts the request under way if its work was discarded or replaced. */
  wake(): void {
    this.#woken.abort()
    const { row, discarded } = this.#sending ?? {}
    if (row !== undefined && !isSameWork(row, this.#dependencies.rows.get(row.path)))
      discarded?.abort()
  }

  async #run(): Promise<void> {
    const { device, closed, announce } = this.#dependencies
    while (!closed.aborted) {
      this.#woken = new AbortController()
      const { signal } = this.#woken
      try {
        await device.withSendLock(
          stolen => this.#sendAll(AbortSignal.any([closed, stolen])),
          closed
        )
        if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve))
      } catch (error) {
        const { code, message } = diskError(error)
        announce({ kind: 'failed', reason: { code, message } })
        await pauseAfter(++this.#failures, signal)
      }
    }
  }

  async #sendAll(stopped: AbortSignal): Promise<void> {
    const { rows } = this.#dependencies
    const waiting = unsentOf(await rows.current()).filter(row => row.refusal === undefined)
    // The files are sent in order, so one that always fails would hold up the rest, as when a proxy
    // cuts off every upload of one large file. After `attemptsInARow` failures, the `catch` below
    // therefore goes on from the second file. After as many again it goes on from the third, and so
    // on, wrapping round at the end. Each attempt still begins with the oldest file, so that a
    // device that was merely offline keeps its order.
    const failedRounds = Math.floor(this.#failures / attemptsInARow)
    try {
      await this.#sendEach(waiting, stopped)
    } catch (error) {
      const others = waiting.slice(1)
      // `ERR_NOT_FOUND` means that a copy lacks its source. `#sendEach` throws that only after it
      // has tried all rows, so no file was held up.
      const hasTriedAll = diskError(error).code === 'ERR_NOT_FOUND'
      if (failedRounds > 0 && others.length > 0 && !hasTriedAll && !stopped.aborted)
        await this.#sendEach(others.slice((failedRounds - 1) % others.length), stopped)
      throw error
    }
  }

  /**
   * Sends rows in order, until one fails. A copy that lacks its source is skipped, and its error is
   * thrown at the end.
   */
  async #sendEach(waiting: readonly Row[], stopped: AbortSignal): Promise<void> {
    let missingSource: StoreError | undefined
    for (const row of waiting) {
      if (this.#isBlocked(row)) continue
      const result = await this.#send(row, stopped).catch(diskError)
      if (result instanceof StoreError) {
        const outcome = await this.#recordFailure(row, result)
        if (outcome === 'source missing') {
          missingSource = result
          continue
        }
      } else await this.#recordAnswer(row, result)
      this.#failures = 0
    }
    if (missingSource !== undefined) throw missingSource
  }

  /** A delete waits for the copies of its file, and a copy for this device's upload of its source. */
  #isBlocked(row: Row): boolean {
    const { rows } = this.#dependencies
    if (isDelete(row)) return rows.all().some(other => isUnsentCopyOf(row, other))
    const source = rows.get(row.from ?? '')
    const isUnsentUpload = source?.isSent === false && source.kind === undefined
    return isUnsentUpload && source.refusal === undefined
  }

  /**
   * Records a refusal, or that a copy lacks its source. Any other error is transient, and is thrown
   * again.
   */
  async #recordFailure(row: Row, error: StoreError): Promise<'refused' | 'source missing'> {
    const { code, message } = error
    if (REFUSALS.includes(code) || (row.from !== undefined && isDeletedError(error))) {
      await this.#change(row, { refusal: { code, message }, isWaiting: undefined })
      return 'refused'
    }
    if (code !== 'ERR_NOT_FOUND' || row.kind !== 'copy') throw error
    // The remote lacks the source. If that source was itself a copy, `earlierSources` lists the
    // files that it came from. They have the same bytes, so the next attempt copies one of them. If
    // none is left, the row is marked as waiting for another device to upload the source.
    const [from, ...earlierSources] = row.earlierSources ?? []
    if (from !== undefined) await this.#change(row, { from, earlierSources })
    else if (row.isWaiting !== true) await this.#change(row, { isWaiting: true })
    return 'source missing'
  }

  /**
   * Records the remote's answer. There is no answer if the work was discarded, or if another tab
   * has sent it.
   */
  async #recordAnswer(row: Row, state: UploadResult | undefined): Promise<void> {
    const { rows, cache, reconciler, deletions } = this.#dependencies
    if (state === undefined) return rows.reread(row.path)
    if (state.isDeleted && !isDelete(row)) return deletions.recordDelete(row.path)
    // The delete has freed space, so the files that the quota has refused are tried again.
    if (isDelete(row) && (state.isStored || state.isInTrash))
      for (const { path, refusal } of rows.all())
        if (refusal?.code === 'ERR_QUOTA')
          await rows.change(path, now => ({ ...now, refusal: undefined }))
    // The next two cases are deletes for which the server has stored no tombstone (`isStored` is
    // false). If the delete has a `sentAt`, the server did store a tombstone the first time, and a
    // restore has lost it. The server declines now because the user no longer has the grant.
    if (!state.isStored && !state.isInTrash && row.sentAt !== undefined) {
      const message = 'A restore has undone this delete, and the login has no grant to repeat it.'
      return this.#change(row, { refusal: { code: 'ERR_FORBIDDEN', message } })
    }
    // Otherwise the server never had the file, or keeps it in its trash. There is no tombstone that
    // a restore could lose, so the row is removed.
    if (!state.isStored)
      return rows.change(row.path, now => (isSameWork(row, now) ? undefined : now))
    const mayHaveArrivedEarlier = state.wasStored === true || this.#failures > 0
    // An earlier attempt may have stored the file, and only its answer was lost. `isUndated` then
    // tells the reconciler that the file may be older than its `sentAt`, and so may be in a backup
    // that lacks files with an earlier `sentAt`.
    const isUndated = mayHaveArrivedEarlier ? true : undefined
    // `findLost` looks for the files that a restore has lost. It goes back from the newest sent
    // file, and stops at the first that the server has. If this file already counted as sent, the
    // search would stop at it, and miss older files that are lost. So the search runs first. It
    // resolves to the `sentAt` for this file, which is later than that of every file sent so far.
    const sentAt = (await reconciler?.findLost()) ?? Date.now()
    await this.#change(row, { isSent: true, sentAt, isUndated, isWaiting: undefined })
    await cache.trim()
  }

  #change(row: Row, fields: Partial<Row>): Promise<void> {
    return this.#dependencies.rows.change(row.path, now =>
      isSameWork(row, now) ? { ...now, ...fields } : now
    )
  }

  async #send(listed: Row, stopped: AbortSignal): Promise<UploadResult | undefined> {
    const { rows, remote } = this.#dependencies
    const discarded = new AbortController()
    const ended = AbortSignal.any([stopped, discarded.signal])
    this.#sending = { row: listed, discarded }
    try {
      const found = await rows.read(listed.path)
      if (found === undefined || !isSameWork(listed, found.row) || found.row.isSent)
        return undefined
      const { row, blob } = found
      if (row.refusal !== undefined) return undefined
      if (isDelete(row)) {
        // The write that removes the file's reference from its entry should reach other users
        // before the file is gone.
        await this.#waitForPeerWrites(ended)
        return await catalogOf(remote).delete(row.path, ended)
      }
      const copied = row.from === undefined ? undefined : await this.#copy(row, ended)
      return copied ?? (await this.#upload(row, blob, ended))
    } catch (error) {
      if (!discarded.signal.aborted) throw error
      return undefined
    } finally {
      this.#sending = undefined
    }
  }

  /**
   * Asks the remote for a copy. Resolves to `undefined` if the remote cannot make it, and the
   * device can upload its own bytes instead.
   */
  async #copy(row: Row, ended: AbortSignal): Promise<FileState | undefined> {
    const hasBytes = row.kind === undefined
    try {
      const state = await catalogOf(this.#dependencies.remote).copy(row, ended)
      if (state.isStored) return state
    } catch (thrown) {
      const error = diskError(thrown)
      // If the source was deleted, the device must not bring it back by uploading its own bytes.
      // The exception is a copy that was sent before (`sentAt`), and that a restore has lost.
      const isErased = isDeletedError(error) && row.sentAt === undefined
      const isSourceUnavailable = ['ERR_NOT_FOUND', 'ERR_FORBIDDEN'].includes(error.code)
      if (!hasBytes || isErased || !isSourceUnavailable) throw error
    }
    if (hasBytes) return undefined
    throw new StoreError(
      'ERR_NOT_FOUND',
      'The handler has not made the copy, and this device lacks its bytes.'
    )
  }

  #upload(row: Row, blob: Blob, ended: AbortSignal): Promise<UploadResult> {
    const { remote, announce } = this.#dependencies
    const { path } = row
    const beforeSending = async (offset: number): Promise<void> => {
      const lastOffset = this.#uploadProgress.path === path ? this.#uploadProgress.offset : 0
      // On a link that keeps dropping, the backoff must not grow while the file gets further.
      if (offset > lastOffset) this.#failures = 0
      this.#uploadProgress = { path, offset }
      await mustBeReadable(row, blob)
      await this.#waitForPeerWrites(ended)
    }
    const onProgress = (sentBytes: number): void => announce({ kind: 'progress', path, sentBytes })
    return remote.upload(row, blob, { beforeSending, onProgress }, ended)
  }

  /**
   * Waits for the peer's unsent writes, because on a slow link one photo would hold up all edits.
   */
  async #waitForPeerWrites(ended: AbortSignal): Promise<void> {
    const { peer } = this.#dependencies
    if (peer === undefined) return
    const stopped = new AbortController()
    const signal = AbortSignal.any([stopped.signal, ended])
    await Promise.race([
      // An app's action may be waiting for this very file, and counts as an unsent write. So
      // actions are left out of this wait, or the file and the action would wait for each other.
      'sent' in peer
        ? peer.sent({ exceptActions: true, signal }).catch(() => undefined)
        : until(peer.sync(), state => state === 'on the server' || state === 'refused', signal),
      pause(realEnvironment, writesWaitMs, signal)
    ])
    stopped.abort()
  }
}

/**
 * Fails with `ERR_IO` if a blob's bytes are gone, as after a disk cleaner has deleted its file.
 * Without this check, the upload would look like a broken network for ever.
 */
async function mustBeReadable({ bytes }: Row, blob: Blob): Promise<void> {
  const last = await blob
    .slice(-1)
    .arrayBuffer()
    .catch(() => undefined)
  if (last === undefined || blob.size !== bytes)
    throw new StoreError('ERR_IO', 'The bytes are no longer on this device. Add the file again.')
}

/** False if the row was removed, or if a delete has replaced it under the same path. */
function isSameWork(row: Row, now: Row | undefined): boolean {
  return now !== undefined && isDelete(row) === isDelete(now)
}

/** The unsent rows, oldest first. */
export function unsentOf(rows: readonly Row[]): Row[] {
  return rows.filter(row => !row.isSent).sort((a, b) => a.usedAt - b.usedAt)
}

/** Backs off after a number of failures in a row, which begins at 1. */
export function pauseAfter(failures: number, signal: AbortSignal): Promise<void> {
  return pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
}
