/**
 * The continuous backup of the files in an app's folder. A user's upload is sent to the bucket when
 * it arrives. Periodic scans of the folder find the app's *own* files, such as a SQLite database,
 * and uploads that came another way.
 *
 * A file's contents are stored as chunks (`file-chunks.ts`), and a row that names them goes into
 * the backup's log, its *stream* (`store/backup/stream.ts`). An upload's *receipt* in
 * `uploads/.arrived/` tells its device that the server has it.
 */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { lstat, realpath, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { streamWaitMs } from '../../../dynamo/core/limits.ts'
import { atMost } from '../../../store/support/wait.ts'
import { deleted, toJson, type Row } from '../../../store/backup/format.ts'
import { takeoverShares } from '../../../store/backup/lease.ts'
import type { BackupStream } from '../../../store/backup/stream.ts'
import type { StreamFiles } from '../../../store/backup/maintenance.ts'
import type { BackupSettings } from '../../../store/support/bucket.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import { forEachConcurrently, Semaphore } from '../../../store/support/semaphore.ts'
import { appNames, savedFilesIn } from '../app-folder/layout.ts'
import { keyedHash, sealedBucketOf } from './cipher.ts'
import { FileChunks, keyOfFile, type FileRow } from './file-chunks.ts'
import { logSuffixes } from './sqlite-snapshot.ts'
import { fileSnapshots } from './file-snapshots.ts'

/** `'files'` stands for the app's own files. The stream reports a problem under these names. */
type FileKind = 'files' | 'uploads'

interface TrackedFile {
  readonly row: FileRow
  /**
   * Only for the app's own files: a text that changes with each write to the file
   * (`fingerprintOf`), and the monotonic time at which the file was last copied.
   */
  readonly fingerprint?: string
  readonly copiedAtMs?: number
}

const uploadsPrefix = `${appNames.uploads}/`
const receiptsPrefix = `${uploadsPrefix}.arrived/`
const hourMs = 3_600_000
/**
 * The interval between scans of the app's own files, as a multiple of the backup's `delayMs`. By
 * default it is a minute.
 */
const delaysPerScan = 40
/**
 * A changed file is copied less often the larger it is, so that a busy database does not fill the
 * bucket. It waits one scan interval for each `bytesPerScan` of its size. By default, a database of
 * 10 MiB is thus copied every ten minutes.
 */
const bytesPerScan = 2 ** 20
/** How many of the app's own files are copied in one batch (`file-snapshots.ts`). */
const snapshotsPerBatch = 32
const transfersAtOnce = 8
/** A scan leaves half of the transfers free for the uploads that users wait for. */
const scanTransfersAtOnce = transfersAtOnce / 2
/**
 * `verify` lists the bucket's chunks less often the more there are. It lists once in five calls for
 * each page of 1,000 chunks. By default it is called once a minute, so one page is listed every
 * five minutes, and two pages every ten.
 */
const listing = { verificationsPerPage: 5, pageObjects: 1000 } as const
const isUpload = (name: string): boolean => name.startsWith(uploadsPrefix)

export class AppFiles implements StreamFiles {
  readonly #folder: string
  readonly #settings: BackupSettings
  readonly #stream: () => BackupStream
  readonly #tracked = new Map<string, TrackedFile>()
  /** The latest send of each upload that is under way, with the oldest upload first. */
  readonly #sending = new Map<string, { readonly done: Promise<void>; readonly sinceMs: number }>()
  readonly #transfers = new Semaphore(transfersAtOnce)
  /** Scans and pruning exclude each other. */
  readonly #scanMutex = new Mutex()
  readonly #stopped = new AbortController()
  #chunks: FileChunks | undefined
  /**
   * When the oldest upload arrived whose sending has failed. A scan without a failure clears it.
   */
  #failedSinceMs: number | undefined
  #uploadFailures = 0
  #skippedListings = 0

  constructor(folder: string, settings: BackupSettings, stream: () => BackupStream) {
    this.#folder = folder
    this.#settings = settings
    this.#stream = stream
  }

  /** When the oldest upload arrived that the bucket still lacks, or `Infinity` if there is none. */
  get unsentSinceMs(): number {
    const [oldest] = this.#sending.values()
    return Math.min(this.#failedSinceMs ?? Infinity, oldest?.sinceMs ?? Infinity)
  }

  /**
   * Sends the files that the bucket lacks, and returns the rows of all files. The stream calls it
   * when it writes a snapshot, which is a full copy of the server's data. `stream` is the number of
   * that stream. The first call starts the periodic scans.
   */
  async all(stream: number): Promise<Iterable<Row>> {
    const isFirst = this.#chunks === undefined
    const chunks = this.#chunks ?? new FileChunks(sealedBucketOf(this.#settings), stream)
    await chunks.list()
    this.#chunks = chunks
    if (isFirst) void this.#scanPeriodically()
    await this.#scanMutex.run(() => this.#scanOwnFiles({ isUrgent: false }))
    await this.#scanMutex.run(() => this.#scanUploads())
    return this.#rows()
  }

  /** It is lazy, so a snapshot has the files as of the time when it is written. */
  *#rows(): Iterable<Row> {
    for (const [name, { row }] of this.#tracked) yield [keyOfFile(name), toJson(row)]
  }

  get #fileRows(): readonly FileRow[] {
    return Array.from(this.#tracked.values(), ({ row }) => row)
  }

  /**
   * Deletes the chunks that no restore point needs. `oldestMs` is the time of the oldest restore
   * point, and `bucketNowMs` the present time by the bucket's clock.
   */
  async prune(oldestMs: number, bucketNowMs: number): Promise<void> {
    await this.#scanMutex.run(async () =>
      this.#chunks?.prune(this.#fileRows, oldestMs, bucketNowMs)
    )
  }

  /**
   * Resolves to false if the bucket has lost a chunk. A listing is costly, so most calls skip it
   * unless it is demanded.
   */
  async verify(isDemanded: boolean): Promise<boolean> {
    const chunks = this.#chunks
    if (chunks === undefined) return true
    const pages = Math.ceil(chunks.objects / listing.pageObjects)
    if (!isDemanded && ++this.#skippedListings < pages * listing.verificationsPerPage) return true
    const sent = this.#fileRows.filter(row => chunks.has(row))
    await chunks.list()
    this.#skippedListings = 0
    return sent.every(row => chunks.has(row))
  }

  noticeDamage(object: string): void {
    this.#chunks?.noticeDamage(object)
  }

  /** Sends the uploads at these paths, or records that they are deleted. Never rejects. */
  async changed(paths: readonly string[]): Promise<void> {
    const sending = paths.map(path => this.#sendUpload(uploadsPrefix + path).catch(() => undefined))
    // The wait is bounded, so a large upload may be acknowledged before the bucket has it. That is
    // acceptable, because its device keeps it in its cache, and sends it again if a restore lacks
    // it.
    await atMost(systemClock(), 2 * streamWaitMs, Promise.all(sending))
  }

  /** Like `changed`, but it also waits for the backup of the row that names the upload. */
  async saved(path: string): Promise<void> {
    await this.changed([path])
    await this.#stream().backedUp()
  }

  /** Sends the app's own files that have changed, whatever their size. Never rejects. */
  sendChangedOwn(): Promise<void> {
    return this.#tryScan('files', () => this.#scanOwnFiles({ isUrgent: true }))
  }

  async catchUp(): Promise<void> {
    await this.sendChangedOwn()
    await this.#tryScan('uploads', () => this.#scanUploads())
  }

  /**
   * Sends what is left, for a bounded time. On a host without a volume, whatever is not sent now is
   * lost.
   */
  async stop(): Promise<void> {
    const sending = [...this.#sending.values()].map(({ done }) => done)
    if (this.#failedSinceMs !== undefined)
      sending.push(this.#tryScan('uploads', () => this.#scanUploads()))
    const last = Promise.allSettled([...sending, this.sendChangedOwn()])
    if ((await atMost(systemClock(), 4 * streamWaitMs, last)) === undefined)
      this.#stream().problems.failed('files', 'It was still being sent when the server stopped.')
    this.#stopped.abort()
  }

  /**
   * True while the stream cannot send the pieces of its log (`segments`), or has a problem with the
   * `lease` that allows this server to write to the backup.
   */
  get #isBucketUnavailable(): boolean {
    const { problems } = this.#stream()
    return problems.has('segments') || problems.has('lease')
  }

  async #scanPeriodically(): Promise<void> {
    const { delayMs, takeoverMs } = this.#settings
    const { signal } = this.#stopped
    const retryMs = takeoverMs * takeoverShares.retry
    let ownScanAtMs = performance.now()
    let uploadScanAtMs = performance.now()
    let failures = 0
    while (await pause(retryMs, true, { signal, ref: false }).catch(() => false)) {
      if (this.#isBucketUnavailable) continue
      if (performance.now() - ownScanAtMs >= delaysPerScan * delayMs) {
        ownScanAtMs = performance.now()
        await this.#tryScan('files', () => this.#scanOwnFiles({ isUrgent: false }))
      }
      // Uploads are scanned hourly, or with exponential backoff while one has failed.
      const hasFailedUpload = this.#failedSinceMs !== undefined
      if (!hasFailedUpload) failures = 0
      const pauseMs = hasFailedUpload ? retryMs * (2 ** failures - 1) : hourMs
      if (performance.now() - uploadScanAtMs < Math.min(pauseMs, hourMs)) continue
      await this.#tryScan('uploads', () => this.#scanUploads())
      uploadScanAtMs = performance.now()
      failures += 1
    }
  }

  /** Runs a scan unless the bucket is away. A failure is reported, and not thrown. */
  async #tryScan(kind: FileKind, scan: () => Promise<void>): Promise<void> {
    if (this.#chunks === undefined || this.#isBucketUnavailable) return
    await this.#scanMutex.run(scan).catch((error: unknown) => this.#reportFailure(kind, error))
  }

  #reportFailure(kind: FileKind, error: unknown): void {
    if (!this.#stopped.signal.aborted && !this.#isBucketUnavailable)
      this.#stream().problems.failed(kind, error)
  }

  /**
   * Returns the names of the files of this kind in the folder, and of the tracked ones that have
   * gone. It throws if the disk is missing. Otherwise all files would seem to be gone, and the
   * backup would record them as deleted. For the same reason, it leaves out the names behind a link
   * that leads nowhere, and adds that link to `deadLinks`.
   */
  async #names(kind: FileKind, deadLinks: string[] = []): Promise<ReadonlySet<string>> {
    const isForUploads = kind === 'uploads'
    const names = new Set([...this.#tracked.keys()].filter(name => isUpload(name) === isForUploads))
    // `root` is the path whose absence shows that the disk is missing. For the app's own files it
    // is the *label*, the small file that marks the folder as an app's.
    const root = join(this.#folder, isForUploads ? appNames.uploads : appNames.label)
    // A link to a disk that is not mounted passes `lstat`, and makes `stat` throw.
    const mustExist = names.size > 0 || (await unlessMissing(lstat(root))) !== undefined
    if (mustExist) await stat(root)
    const found = isForUploads
      ? savedFilesIn(this.#folder, uploadsPrefix)
      : savedFilesIn(this.#folder, '', appNames.uploads, (path, why) => {
          if (why === 'deadLink') deadLinks.push(path)
        })
    for await (const name of found) names.add(name)
    for (const name of names)
      if (deadLinks.some(link => `${name}/`.startsWith(`${link}/`))) names.delete(name)
    return isForUploads ? names : names.add(appNames.label)
  }

  async #scanUploads(): Promise<void> {
    const failuresBefore = this.#uploadFailures
    await forEachConcurrently(await this.#names('uploads'), scanTransfersAtOnce, name =>
      this.#sendUpload(name).catch((error: unknown) => {
        // One file that cannot be read must not keep all others out.
        const isDiskError = (error as NodeJS.ErrnoException).syscall !== undefined
        if (!isDiskError) throw error
      })
    )
    if (failuresBefore !== this.#uploadFailures) return
    this.#failedSinceMs = undefined
    this.#stream().problems.succeeded('uploads')
  }

  /** Sends one upload, after any earlier send of the same name has ended. */
  #sendUpload(name: string): Promise<void> {
    const { done: before, sinceMs = performance.now() } = this.#sending.get(name) ?? {}
    const done: Promise<void> = Promise.allSettled([before])
      .then(() => this.#sendUploadNow(name))
      .catch((error: unknown) => {
        this.#uploadFailures++
        this.#failedSinceMs = Math.min(this.#failedSinceMs ?? sinceMs, sinceMs)
        this.#reportFailure('uploads', error)
        throw error
      })
      .finally(() => this.#sending.get(name)?.done === done && this.#sending.delete(name))
    this.#sending.set(name, { done, sinceMs })
    return done
  }

  async #sendUploadNow(name: string): Promise<void> {
    const file = join(this.#folder, name)
    const chunks = this.#chunks
    const { signal } = this.#stopped
    if (chunks === undefined) return
    signal.throwIfAborted()
    // An upload is sent before its receipt. With only the receipt, a restored server would tell the
    // device not to send the upload again.
    if (name.startsWith(receiptsPrefix))
      await this.#sendUpload(uploadsPrefix + name.slice(receiptsPrefix.length))
    const found = await unlessMissing(stat(file))
    if (found === undefined) return this.#track(name, undefined)
    // An upload never changes, so its id can be a hash of its path and size, and not of its bytes.
    // The ids of uploads begin with `u`, and those of the app's own files with `o`.
    const id = `u${keyedHash(this.#settings.secret, `${name} ${found.size}`)}`
    const row = { id, bytes: found.size, changedAtMs: Math.round(found.mtimeMs) }
    const send = async (): Promise<true> => {
      if (this.#isBucketUnavailable && !chunks.has(row))
        throw new StoreError('ERR_IO', 'The bucket is away.')
      return chunks.send(file, row, signal).then(() => true)
    }
    // A file that the bucket has already takes none of the transfers.
    const isStored = await unlessMissing(chunks.has(row) ? send() : this.#transfers.run(send))
    // `isStored` is `undefined` if the file was deleted during the send, and so records a delete.
    this.#track(name, isStored && { row })
  }

  async #scanOwnFiles({ isUrgent }: { readonly isUrgent: boolean }): Promise<void> {
    const deadLinks: string[] = []
    const names = await this.#names('files', deadLinks)
    const changed: (readonly [name: string, fingerprint: string])[] = []
    const logs = new Set<string>()
    // SQLite's logs, such as `app.db-wal`, are copied together with their database, so they are
    // skipped here. The database's name sorts before theirs.
    for (const name of [...names].sort()) {
      if (logs.has(name)) continue
      const fingerprint = await unlessMissing(fingerprintOf(join(this.#folder, name)))
      if (fingerprint === undefined) {
        this.#track(name, undefined)
        continue
      }
      for (const suffix of logSuffixes) logs.add(name + suffix)
      if (this.#isDue(name, fingerprint, isUrgent)) changed.push([name, fingerprint])
    }
    const failures = deadLinks.map(
      link => `The link ${link} leads nowhere: mount its disk, or delete it.`
    )
    while (changed.length > 0)
      failures.push(...(await this.#sendOwn(changed.splice(0, snapshotsPerBatch))))
    if (failures.length === 0) this.#stream().problems.succeeded('files')
    else this.#reportFailure('files', new StoreError('ERR_IO', failures.slice(0, 3).join(' ')))
  }

  /**
   * True if one of the app's own files must be sent now: the bucket lacks it, or it has changed.
   * Unless `isUrgent`, a large file that has changed waits for its interval (`bytesPerScan`).
   */
  #isDue(name: string, fingerprint: string, isUrgent: boolean): boolean {
    const tracked = this.#tracked.get(name)
    const rows = ['', ...logSuffixes].flatMap(suffix => this.#tracked.get(name + suffix)?.row ?? [])
    if (tracked === undefined || rows.some(row => this.#chunks?.has(row) !== true)) return true
    const bytes = rows.reduce((sum, row) => sum + row.bytes, 0)
    const intervalMs = Math.floor(bytes / bytesPerScan) * delaysPerScan * this.#settings.delayMs
    if (tracked.fingerprint === fingerprint) return false
    return isUrgent || performance.now() - (tracked.copiedAtMs ?? 0) >= intervalMs
  }

  /**
   * Makes a consistent copy of each of these own files, and sends it. Returns an error text for
   * each file that cannot be copied.
   */
  async #sendOwn(files: readonly (readonly [string, string])[]): Promise<readonly string[]> {
    const fingerprints = new Map(files)
    const failures: string[] = []
    for await (const { name, copy, logs, failure } of fileSnapshots(this.#folder, [
      ...fingerprints.keys()
    ])) {
      if (failure !== undefined) {
        failures.push(failure)
        continue
      }
      const row = await this.#sendCopy(copy)
      const sentLogs = new Map<string, TrackedFile>()
      for (const suffix of logs) sentLogs.set(suffix, { row: await this.#sendCopy(copy + suffix) })
      // The database and its logs are recorded without an `await` in between. So no restore point
      // has a database together with the log of another copy.
      this.#track(name, {
        row,
        fingerprint: fingerprints.get(name) ?? '',
        copiedAtMs: performance.now()
      })
      for (const suffix of logSuffixes) this.#track(name + suffix, sentLogs.get(suffix))
    }
    return failures
  }

  async #sendCopy(copy: string): Promise<FileRow> {
    const hash = createHash('sha256')
    for await (const part of createReadStream(copy)) hash.update(part as Buffer)
    const id = `o${keyedHash(this.#settings.secret, hash.digest('hex'))}`
    const row = { id, bytes: (await stat(copy)).size, changedAtMs: Date.now() }
    await this.#chunks?.send(copy, row, this.#stopped.signal)
    return row
  }

  /**
   * Records a file's new state, and logs a change in the stream. `undefined` means that the file is
   * deleted.
   */
  #track(name: string, tracked: TrackedFile | undefined): void {
    const before = this.#tracked.get(name)?.row
    if (before?.id !== tracked?.row.id) {
      if (before !== undefined) this.#chunks?.release(before)
      this.#stream().add([keyOfFile(name), tracked === undefined ? deleted : toJson(tracked.row)])
    }
    if (tracked === undefined) this.#tracked.delete(name)
    else this.#tracked.set(name, tracked)
  }
}

/** Returns a text that changes with each write to the file, or to its SQLite logs. */
async function fingerprintOf(link: string): Promise<string> {
  const file = await realpath(link)
  const found = [
    await stat(file),
    await unlessMissing(stat(`${file}-wal`)),
    await unlessMissing(stat(`${file}-journal`))
  ]
  return found.map(stats => [stats?.ino, stats?.size, stats?.mtimeMs].join()).join()
}
