/**
 * `Files` on one device. This class combines the durable upload queue (`file-queue.ts` and
 * `sender.ts`) with the read-through cache (`fetcher.ts` and `cache.ts`), and publishes their
 * state. A file is *unsent* until the remote has stored it, and only a sent file can be evicted.
 *
 * The *remote* is the server or relay that keeps the files. The device has a *row* of metadata for
 * each file, and for each request to copy or delete a file, which waits in the same queue as the
 * uploads. All tabs share the rows, and tell each other of changes (`#announce`, `receive`).
 *
 * An app's file server, the *handler*, also has a *catalog* (`remote.ts`), which tells whether a
 * file was deleted and who may read it. With a catalog, the device drops the files that its user
 * may no longer read (`lost-grants.ts`). It also sends again the files that the server has lost by
 * being restored from a backup (`reconciler.ts`).
 *
 * With the option `peer`, the files register as a *part* of that peer. The peer's sync state then
 * counts the unsent files, and its sign-out deletes the files.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import type { DevicePart } from '../store/api/parts.ts'
import type { Peer } from '../store/api/peer.ts'
import { hooksOf } from '../store/extension/hooks.ts'
import type { UploadQueue } from '../store/extension/policy.ts'
import { cell, until, type Live } from '../store/support/live.ts'
import { OptionReader } from '../store/support/option-reader.ts'
import { pause } from '../store/support/pause.ts'
import { realEnvironment } from '../store/support/environment.ts'
import { noWork } from '../store/api/part-reports.ts'
import { Cache } from './cache.ts'
import { Deletions } from './deletions.ts'
import {
  closedError,
  diskError,
  isDeleting,
  sourcesOf,
  type Device,
  type TabMessage,
  type OpenDevice,
  type Reason,
  type Row
} from './device.ts'
import { Fetcher } from './fetcher.ts'
import { failedView, isTransient, liveFile } from './file-view.ts'
import { workOfFiles } from './files-part.ts'
import { RowCache } from './row-cache.ts'
import { LostGrants } from './lost-grants.ts'
import { decrypt, inMemory } from './chunks.ts'
import { checkedReference, type FileReference } from './reference.ts'
import { catalogOf, type Remote } from './remote.ts'
import { Reconciler } from './reconciler.ts'
import { pauseAfter, Sender, unsentOf } from './sender.ts'
import type { Files, FilesOptions, FileView, UnsentFile, Uploads } from './types.ts'
import { UnseenDrops } from './unseen-drops.ts'
import { UploadOutcomes } from './upload-outcomes.ts'
import { problemOf, waitsForOthers, FileQueue, type PathOf } from './file-queue.ts'

export interface Settings extends Pick<FilesOptions, 'storage'> {
  readonly peer?: NonNullable<FilesOptions['peer']> | undefined
  readonly fileBytesMax: number
  readonly cacheBytesMax: number
}

/** Where the files go, and under which paths. */
export interface Destination {
  readonly remote: Remote
  readonly pathOf: PathOf
}

/** The public calls, and the further calls that a group's files need. */
export interface FileInternals extends Pick<FileQueue, 'enqueue'> {
  readonly files: Files
  /** Aborts when the files are closed or forgotten. */
  readonly closed: AbortSignal
  /** Gets a file's ciphertext, from this device or else from the remote. */
  encrypted(file: FileReference): Promise<Blob>
  /** Reads a file's ciphertext into memory, if this device has it. It is not verified. */
  onDevice(path: string): Promise<Blob | undefined>
  /** Makes a file unsent again, if this device has it. */
  sendAgain(path: string): Promise<void>
  /** True if any tab has added a file that is still unsent. */
  hasUnsentFiles(): Promise<boolean>
  /** Ends the sender's backoff. */
  wake(): void
}

/** How long a sign-out without a running peer waits to hear whether the server has lost files. */
const verifyMsMax = 2500

/** Opens the files of a device, and goes on sending those that are unsent. */
export async function openDeviceFiles(
  openDevice: OpenDevice,
  settings: Settings,
  destinationOf: (device: Device) => Destination
): Promise<FileInternals> {
  let files: DeviceFiles | undefined
  const earlyMessages: TabMessage[] = []
  try {
    const receive = (message: TabMessage): unknown =>
      files ? files.receive(message) : earlyMessages.push(message)
    const device = await openDevice(settings.storage, receive)
    files = new DeviceFiles(device, settings, destinationOf(device), await device.rows())
    // Another tab may have changed a row while this one read them.
    for (const message of earlyMessages) files.receive(message)
    return DeviceFiles.internalsOf(files)
  } catch (error) {
    throw diskError(error)
  }
}

const errorOf = ({ code, message }: Reason): StoreError => new StoreError(code, message)

function kindOfUnsent(row: Row): UnsentFile['kind'] {
  if (row.kind === 'delete') return 'delete'
  return row.from === undefined ? 'upload' : 'copy'
}

class DeviceFiles implements Files {
  readonly #device: Device
  readonly #settings: Settings
  readonly #rows: RowCache
  readonly #cache: Cache
  readonly #deletions: Deletions
  readonly #remote: Remote
  /** `#lostGrants` and `#reconciler` are `undefined` if the remote has no catalog. */
  readonly #lostGrants: LostGrants | undefined
  readonly #reconciler: Reconciler | undefined
  /** It needs a catalog and a peer. */
  readonly #unseenDrops: UnseenDrops | undefined
  readonly #fetcher: Fetcher
  readonly #queue: FileQueue
  readonly #sender: Sender
  readonly #closed = new AbortController()
  /** Aborts at a sign-out (`forget`), which tells the live views of files to stop showing them. */
  readonly #forgotten = new AbortController()
  readonly #uploads = cell<Uploads>({ unsent: [], error: undefined })
  readonly #work = cell(noWork)
  readonly #outcomes = new UploadOutcomes(() => this.#rows.all())
  /** The peer of which these files are a part. */
  readonly #peer: Peer | undefined
  /**
   * The public form of each unsent row. It is cached, so that an unchanged file keeps its object.
   */
  readonly #unsentFileOf = new WeakMap<Row, UnsentFile>()
  #unsent: readonly Row[]
  #isRefreshDue = false
  /** The progress or the failure that the sending tab has broadcast last. */
  #lastReport: TabMessage | undefined
  /** The number of calls of `add`, `copy` and `delete` that have not stored their row yet. */
  #enqueuingCalls = 0
  #isForgotten = false

  constructor(
    device: Device,
    settings: Settings,
    { remote, pathOf }: Destination,
    stored: readonly Row[]
  ) {
    this.#device = device
    this.#settings = settings
    this.#unsent = unsentOf(stored)
    this.#publish()
    const rows = new RowCache(device, stored, (before, after) => this.#rowChanged(before, after))
    this.#rows = rows
    const cache = new Cache(rows, settings)
    this.#cache = cache
    const closed = this.#closed.signal
    const announce = (message: TabMessage): void => this.#announce(message)
    this.#remote = remote
    const { catalog } = remote
    const lostGrants = catalog && new LostGrants({ rows, catalog, closed, announce })
    this.#lostGrants = lostGrants
    const deletions = new Deletions({ rows, lostGrants, closed, announce })
    this.#deletions = deletions
    const shared = { ...settings, rows, cache, remote, deletions, closed, announce }
    const fetcher = new Fetcher(shared)
    this.#fetcher = fetcher
    const reconciler = catalog && new Reconciler({ ...shared, catalog })
    this.#reconciler = reconciler
    const isEncrypted = (list: string): boolean =>
      hooksOf(settings.peer ?? {}).isEncrypted?.(list) === true
    this.#queue = new FileQueue({ ...shared, fetcher, pathOf, isEncrypted })
    this.#sender = new Sender({ ...shared, device, reconciler, peer: settings.peer })
    const { peer } = settings
    this.#peer = peer !== undefined && 'addPart' in peer ? peer : undefined
    this.#unseenDrops =
      catalog && this.#peer && new UnseenDrops({ rows, catalog, closed, peer: this.#peer })
    if (this.#peer !== undefined) this.#becomePartOf(this.#peer)
    this.#reconciler?.soon()
    void lostGrants?.checkIfDue()
  }

  static internalsOf(files: DeviceFiles): FileInternals {
    const rows = files.#rows
    return {
      files,
      closed: files.#closed.signal,
      enqueue: (file, stored) => files.#enqueuing(() => files.#queue.enqueue(file, stored)),
      // `false` leaves the file free to be evicted from the cache.
      encrypted: file => files.#fetcher.obtain(file, false, files.#closed.signal),
      onDevice: path => rows.read(path).then(found => found && inMemory(found.blob)),
      sendAgain: async path => {
        if (rows.get(path)?.isSent === true)
          await rows.change(path, row => ({ ...row, isSent: false }))
      },
      hasUnsentFiles: () => rows.reread().then(() => unsentOf(rows.all()).length > 0),
      wake: () => files.#sender.wake()
    }
  }

  #becomePartOf(peer: Peer): void {
    const { signal } = this.#closed
    const part: DevicePart & UploadQueue = {
      kind: 'file',
      name: this.#settings.storage,
      work: this.#work,
      sent: ended => this.#untilSent(ended),
      verify: () => this.#refreshUnsent(),
      erase: isForced => this.#erase(isForced),
      pendingUploads: this.#outcomes.pendingUploads,
      refusedUploads: this.#outcomes.refusedUploads
    }
    signal.addEventListener('abort', peer.addPart(part))
    peer.addEventListener('ticket:renewed', () => this.#lostGrants?.invalidate(), { signal })
    for (const name of ['ticket:renewed', 'connection:opened'] as const)
      peer.addEventListener(name, this.#onReconnect, { signal })
  }

  /** The network or the login may be back, so all waiting work is tried at once. */
  readonly #onReconnect = (): void => {
    this.#reconciler?.soon()
    void this.#lostGrants?.checkIfDue()
    this.#deletions.checkWatched()
    this.#unseenDrops?.wake()
    this.#sender.wake()
  }

  add(group: string, blob: Blob, options?: Parameters<Files['add']>[2]): Promise<FileReference> {
    return this.#enqueuing(() => this.#queue.add(group, blob, options))
  }

  copy(file: FileReference, group: string): Promise<FileReference> {
    return this.#enqueuing(() => this.#queue.copy(file, group))
  }

  delete(file: { readonly path: string }): Promise<void> {
    return this.#enqueuing(() => this.#queue.delete(file))
  }

  url(file: FileReference): string {
    return catalogOf(this.#remote).publicUrl(file)
  }

  get(reference: FileReference, options?: { readonly signal?: AbortSignal }): Promise<Blob> {
    return this.#whileOpen(async () => {
      const reader = new OptionReader('get options', options, ['signal'])
      const file = checkedReference(reference)
      const signal = reader.signal('signal')
      reader.finish()
      // `false` leaves the file free to be evicted from the cache. `keep` passes `true`.
      const stored = await this.#fetcher.obtain(file, false, this.#untilClosed(signal))
      const blob = file.key === undefined ? stored : await decrypt(stored, file.key)
      if (this.#forgotten.signal.aborted) throw closedError()
      return blob.slice(0, blob.size, file.type)
    })
  }

  live(file: FileReference): Live<FileView> {
    const get = (signal: AbortSignal): Promise<Blob> => this.get(file, { signal })
    const ends = { closed: this.#closed.signal, forgotten: this.#forgotten.signal }
    return liveFile(file?.path, get, this.#deletions, ends)
  }

  keep(reference: FileReference, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.#whileOpen(async () => {
      const reader = new OptionReader('keep options', options, ['signal'])
      const file = checkedReference(reference)
      const signal = reader.signal('signal')
      reader.finish()
      const ended = this.#untilClosed(signal)
      for (let failures = 0; ; failures++) {
        try {
          return void (await this.#fetcher.obtain(file, true, ended))
        } catch (error) {
          // If the network is away, or the file is not uploaded yet, this tries again. Any other
          // error is thrown, unless the files were closed, which `#mustBeOpen` reports instead.
          if (isTransient(failedView(diskError(error)))) await pauseAfter(failures + 1, ended)
          else if (!this.#closed.signal.aborted) throw error
        }
        this.#mustBeOpen()
      }
    })
  }

  release(file: { readonly path: string }): Promise<void> {
    return this.#whileOpen(async () => {
      await this.#rows.change(file.path, row => ({ ...row, isKept: false }))
      await this.#cache.trim()
    })
  }

  uploads(): Live<Uploads> {
    return this.#uploads
  }

  retry(file: { readonly path: string }): Promise<void> {
    return this.#whileOpen(() => this.#queue.retry(file).then(() => this.#sender.wake()))
  }

  discard(file: { readonly path: string }): Promise<void> {
    return this.#whileOpen(() => this.#queue.discard(file))
  }

  async forget(options?: { readonly force?: boolean }): Promise<void> {
    // A program may call this after `peer.forget()`, which has deleted the files.
    if (this.#isForgotten) return
    this.#mustBeOpen()
    const isForced = options?.force === true
    // The app may sign out of the peer next, and the peer refuses that while it has unsent work.
    // The user would then stay signed in, but without her files. So `checkOnly` first asks whether
    // the peer would refuse, and throws if so.
    //
    // If no peer is running, `#findLostBriefly` looks for sent files that the server has lost.
    // Those count as unsent again, and make `#erase` refuse.
    if (!isForced) {
      const peer = this.#peer
      const isPeerRunning = peer !== undefined && peer.stopped().snapshot() === undefined
      await (isPeerRunning ? peer.forget({ checkOnly: true }) : this.#findLostBriefly())
    }
    await this.#erase(isForced)
  }

  /**
   * Brings the state of the unsent files up to date before a sign-out. It reads the rows again,
   * because another tab may have added a file. The message `'changed'` clears the last failure of
   * an upload, which may be out of date, and wakes the sender. Last it looks for sent files that
   * the server has lost in a restore, and reports the dropped files, whose notes the sign-out deletes.
   */
  async #refreshUnsent(): Promise<void> {
    await this.#rows.reread().catch(() => {})
    this.#announce({ kind: 'changed' })
    await Promise.all([this.#reconciler?.findAllLost(), this.#unseenDrops?.settle()])
  }

  /** Looks for lost files before a sign-out without a peer, with a timeout for a silent handler. */
  async #findLostBriefly(): Promise<void> {
    const timer = new AbortController()
    await Promise.race([
      this.#reconciler?.findAllLost().catch(() => {}),
      pause(realEnvironment, verifyMsMax, timer.signal)
    ])
    timer.abort()
  }

  async #erase(isForced: boolean): Promise<void> {
    if (this.#isForgotten) return
    await this.#whileOpen(async () => {
      await this.#rows.clear(rows => {
        const files = unsentOf(rows).length + this.#enqueuingCalls
        if (files > 0 && !isForced)
          throw new StoreError(
            'ERR_UNSENT_WRITES',
            `${files} uploads, copies or deletes of files are unsent. Let them arrive, or pass force: true.`,
            { details: { total: files, keys: files, files } }
          )
      })
      this.#announce({ kind: 'forgotten' })
      await this.#sender.ended
    })
  }

  /** Resolves when the files that are unsent now have been sent, refused or discarded. */
  async #untilSent(signal: AbortSignal): Promise<void> {
    await this.#reconciler?.once()
    await this.#rows.reread()
    // The remote can copy a file only once it has the original. If the original has not arrived
    // after a minute, the copy counts as a problem, and this call does not wait for it. No row
    // changes at that moment, so the state is published here, to show the problem first.
    this.#publish()
    const awaited = new Set(this.#unsent.map(({ path }) => path))
    const isSettled = (): boolean =>
      this.#unsent.every(row => !awaited.has(row.path) || waitsForOthers(row, this.#unsent))
    await until(this.#uploads, isSettled, AbortSignal.any([signal, this.#closed.signal]))
    if (!this.#isForgotten) this.#mustBeOpen()
  }

  async close(): Promise<void> {
    this.#closed.abort()
    // After a sign-out, the files must leave the screen. If the sign-out was in another tab, the
    // peer may hear of it first, and close this object before that tab's message `'forgotten'`
    // arrives.
    if (this.#isForgotten || this.#peer?.stopped().snapshot()?.details['isForgotten'] === true)
      this.#forgotten.abort()
    await Promise.all([this.#sender.ended, this.#fetcher.ended(), this.#unseenDrops?.stored()])
    this.#device.close()
  }

  /** Handles a message of another tab, or one that this tab has announced itself. */
  receive(message: TabMessage): void {
    if (message.kind === 'deleted') return this.#deletions.onDeleteMessage(message.path)
    if (message.kind === 'forbidden') return this.#deletions.changed(message.path)
    // A failed read is ignored here, because the sender reads the same rows and reports the
    // failure.
    if (message.kind === 'row') return void this.#rows.reread(message.path).catch(() => {})
    this.#lastReport = message
    if (message.kind === 'forgotten') {
      this.#unsent = []
      this.#isForgotten = true
      void this.close()
    }
    if (message.kind === 'changed') {
      this.#rows.reread().catch(() => {})
      void this.#lostGrants?.checkIfDue()
      this.#sender.wake()
    }
    this.#publish()
  }

  #announce(message: TabMessage): void {
    if (this.#closed.signal.aborted) return
    this.#device.broadcast(message)
    this.receive(message)
  }

  /** Updates the list of unsent files and wakes the sender, if a changed row is or was unsent. */
  #rowChanged(before: Row | undefined, after: Row | undefined): void {
    const { path } = (after ?? before) as Row
    this.#outcomes.rowChanged(before, after)
    if (isDeleting(before) !== isDeleting(after)) this.#deletions.changed(path)
    const isOrWasUnsent = before?.isSent === false || after?.isSent === false
    if (isOrWasUnsent || after?.kind === 'note') this.#unseenDrops?.wake()
    if (this.#isRefreshDue || !isOrWasUnsent) return
    // Many rows can change at once, so the list is rebuilt once, in a microtask.
    this.#isRefreshDue = true
    queueMicrotask(() => {
      this.#isRefreshDue = false
      if (this.#isForgotten) return
      this.#unsent = unsentOf(this.#rows.all())
      if (this.#lastReport?.kind === 'failed') this.#lastReport = undefined
      this.#publish()
      this.#sender.wake()
    })
  }

  /**
   * Publishes the unsent files twice: one by one in `uploads()`, and as counts for the peer's sync
   * state.
   */
  #publish(): void {
    const report = this.#lastReport
    const unsent = this.#unsent.map(row => this.#describe(row, report))
    const error = report?.kind === 'failed' ? errorOf(report.reason) : undefined
    // A move is a copy and then a delete of the original. That delete waits for the copy, and is
    // counted as *held* while the copy has a problem, such as a refusal.
    const sources = new Set(this.#unsent.flatMap(row => (problemOf(row) ? sourcesOf(row) : [])))
    const held = this.#unsent.filter(row => isDeleting(row) && sources.has(row.path)).length
    const counts = { adding: this.#enqueuingCalls, held }
    this.#work.set(workOfFiles(this, { unsent, error }, counts, this.#work.snapshot()))
    this.#uploads.set({ unsent, error })
  }

  /** The public form of an unsent row, with the progress of its upload if `report` has any. */
  #describe(row: Row, report: TabMessage | undefined): UnsentFile {
    const { path, bytes } = row
    const refusal = problemOf(row)
    const kind = kindOfUnsent(row)
    // A copy that waits becomes a problem with time, while its row stays the same.
    if (this.#unsentFileOf.get(row)?.refusal?.code !== refusal?.code) this.#unsentFileOf.delete(row)
    const file = this.#unsentFileOf.get(row) ?? {
      kind,
      path,
      bytes,
      sentBytes: 0,
      refusal: refusal && errorOf(refusal)
    }
    this.#unsentFileOf.set(row, file)
    const hasProgress = report?.kind === 'progress' && report.path === path
    if (!hasProgress || kind === 'delete' || refusal) return file
    return { ...file, sentBytes: report.sentBytes }
  }

  /** Runs a call that queues work. The work counts as unsent from the start of that call. */
  async #enqueuing<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#enqueuingCalls += 1
    this.#publish()
    try {
      return await this.#whileOpen(work)
    } finally {
      this.#enqueuingCalls -= 1
      this.#publish()
    }
  }

  #untilClosed(signal: AbortSignal | undefined): AbortSignal {
    return AbortSignal.any([this.#closed.signal, ...(signal ? [signal] : [])])
  }

  #mustBeOpen(): void {
    if (this.#closed.signal.aborted) throw closedError()
  }

  async #whileOpen<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#mustBeOpen()
    return work().catch((error: unknown) => Promise.reject(diskError(error)))
  }
}
