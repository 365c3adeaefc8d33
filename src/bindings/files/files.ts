/**
 * The files of a device. A file is unsent until the storage has it, and only then joins the cache,
 * which drops the least recently used. No bytes are handed out unless they match the reference.
 */
import { StoreError } from '../../core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { cell, live, type Live } from '../../support/live.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { pause, realSurroundings } from '../../support/surroundings.ts'
import { noWork, until } from '../parts/work.ts'
import {
  closedError,
  diskError,
  type Device,
  type News,
  type OpenDevice,
  type Reason,
  type Row
} from './device.ts'
import { DownloadQueue } from './download-queue.ts'
import { workOfFiles } from './files-part.ts'
import { decrypt, encrypt, hashOf, randomHex, storedBytes } from './pieces.ts'
import {
  checkedReference,
  countedBytes,
  safeType,
  segmentOf,
  type FileReference
} from './reference.ts'
import { Remote } from './remote.ts'
import { Review } from './review.ts'
import { pauseAfter, Sender, unsentOf } from './sender.ts'
import type { Files, FilesOptions, FileView, Uploads } from './types.ts'

type Settings = FilesOptions & { readonly fileBytesMax: number; readonly cacheBytesMax: number }

const verifyMsMax = 2500

export async function openFilesOn(openDevice: OpenDevice, options: FilesOptions): Promise<Files> {
  const settings = settingsOf(options)
  let files: DeviceFiles | undefined
  try {
    const device = await openDevice(settings.storage, news => files?.hear(news))
    files = new DeviceFiles(device, settings, await device.rows())
    return files
  } catch (error) {
    throw diskError(error)
  }
}

function settingsOf(options: FilesOptions): Settings {
  const names = ['storage', 'url', 'user', 'peer', 'headers', 'fileBytesMax', 'cacheBytesMax']
  const reader = new OptionReader('openFiles options', options, names)
  for (const name of ['storage', 'url', 'user']) reader.text(name, '', 4096, reader.get(name) ?? '')
  if (reader.get('peer') !== undefined && reader.parts('peer', ['sync']) === undefined)
    reader.problem('ERR_OPTIONS', 'peer must be a peer')
  if (!['undefined', 'function'].includes(typeof reader.get('headers')))
    reader.problem('ERR_OPTIONS', 'headers must be a function')
  const fileBytesMax = reader.integer('fileBytesMax', 2 ** 30, 1, 2 ** 32 - 2 ** 20)
  const cacheBytesMax = reader.integer('cacheBytesMax', 2 ** 28, 0, Number.MAX_SAFE_INTEGER)
  reader.finish()
  segmentOf(options.user, 'user')
  return { ...options, fileBytesMax, cacheBytesMax }
}

class DeviceFiles implements Files {
  readonly #device: Device
  readonly #settings: Settings
  readonly #remote: Remote
  readonly #sender: Sender
  readonly #downloads = new DownloadQueue()
  readonly #closed = new AbortController()
  readonly #review: Review
  readonly #uploads = cell<Uploads>({ unsent: [], error: undefined })
  readonly #work = cell(noWork)
  /** The peer of which these files are a part. */
  readonly #peer: Peer | undefined
  #unsent: readonly Row[]
  /** What the sending tab has told last. */
  #attempt: News | undefined
  #adding = 0
  #isForgotten = false

  constructor(device: Device, settings: Settings, rows: readonly Row[]) {
    this.#device = device
    this.#settings = settings
    this.#remote = new Remote(settings, device.put)
    this.#unsent = unsentOf(rows)
    this.#show()
    const shared = { device, remote: this.#remote, closed: this.#closed.signal }
    this.#review = new Review({ ...shared, changed: () => this.#changed() })
    this.#sender = new Sender({
      ...shared,
      review: this.#review,
      peer: settings.peer,
      announce: news => this.#announce(news),
      trimCache: () => this.#trimCache(settings.cacheBytesMax)
    })
    const { peer } = settings
    this.#peer = peer !== undefined && 'addPart' in peer ? peer : undefined
    if (this.#peer !== undefined) this.#becomePartOf(this.#peer)
    this.#review.soon()
  }

  #becomePartOf(peer: Peer): void {
    const { signal } = this.#closed
    const remove = peer.addPart({
      kind: 'file',
      name: this.#settings.storage,
      work: this.#work,
      sent: ended => this.#sent(ended),
      verify: () => this.#verify(),
      erase: isForced => this.#erase(isForced)
    })
    signal.addEventListener('abort', remove)
    for (const name of ['ticket:renewed', 'connection:opened'] as const)
      peer.addEventListener(name, this.#mayBeBack, { signal })
  }

  /** The network or the login may be back, so nothing waits for the end of its pause. */
  readonly #mayBeBack = (): void => {
    this.#review.soon()
    this.#sender.wake()
  }

  async add(
    group: string,
    blob: Blob,
    options?: { readonly encrypt?: boolean }
  ): Promise<FileReference> {
    this.#adding += 1
    this.#show()
    try {
      return await this.#add(group, blob, options)
    } finally {
      this.#adding -= 1
      this.#show()
    }
  }

  #add(group: string, blob: Blob, options: unknown): Promise<FileReference> {
    return this.#changing(async () => {
      const reader = new OptionReader('add options', options, ['encrypt'])
      const key = reader.boolean('encrypt', false) ? randomHex(32) : undefined
      reader.finish()
      if (typeof blob?.arrayBuffer !== 'function' || typeof blob.size !== 'number')
        throw new StoreError('ERR_VALUE_TYPE', 'A file must be a Blob or a File.')
      this.#mustFit(blob.size)
      const path = `${segmentOf(this.#settings.user, 'user')}/${segmentOf(group, 'group')}/${randomHex(16)}`
      const stored = key === undefined ? blob : await encrypt(blob, key)
      const hash = await hashOf(stored)
      await this.#store(
        { path, bytes: stored.size, hash, usedAt: Date.now(), isSent: false, isKept: false },
        stored
      )
      return { path, size: blob.size, type: safeType(blob.type), hash, ...(key && { key }) }
    })
  }

  get(given: FileReference, options?: { readonly signal?: AbortSignal }): Promise<Blob> {
    return this.#whileOpen(async () => {
      const reader = new OptionReader('get options', options, ['signal'])
      const [file, signal] = [checkedReference(given), reader.signal('signal')]
      reader.finish()
      const stored = await this.#obtain(file, false, signal)
      const blob = file.key === undefined ? stored : await decrypt(stored, file.key)
      return blob.slice(0, blob.size, file.type)
    })
  }

  live(file: FileReference): Live<FileView> {
    const follow = async (set: (view: FileView) => void, left: AbortSignal): Promise<void> => {
      const signal = AbortSignal.any([left, this.#closed.signal])
      for (let failures = 0; !left.aborted; failures++) {
        const view = await this.get(file, { signal }).then(
          (blob): FileView => ({ state: 'ready', blob }),
          (error: unknown) => failedView(diskError(error))
        )
        set(view)
        if (view.state === 'ready' || view.state === 'failed') return
        await pauseAfter(failures + 1, signal)
      }
    }
    return live<FileView>({ state: 'loading' }, (set, left) => void follow(set, left))
  }

  keep(given: FileReference, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.#whileOpen(async () => {
      const reader = new OptionReader('keep options', options, ['signal'])
      const [file, signal] = [checkedReference(given), reader.signal('signal')]
      reader.finish()
      const ended = AbortSignal.any([this.#closed.signal, ...(signal ? [signal] : [])])
      for (let failures = 0; ; failures++) {
        try {
          return void (await this.#obtain(file, true, signal))
        } catch (error) {
          if (failedView(diskError(error)).state !== 'failed') await pauseAfter(failures + 1, ended)
          else if (!this.#closed.signal.aborted) throw error
        }
        this.#mustBeOpen()
      }
    })
  }

  release(file: { readonly path: string }): Promise<void> {
    return this.#whileOpen(async () => {
      await this.#device.change(file.path, row => ({ ...row, isKept: false }))
      await this.#trimCache(this.#settings.cacheBytesMax)
    })
  }

  uploads(): Live<Uploads> {
    return this.#uploads
  }

  retry(file: { readonly path: string }): Promise<void> {
    return this.#changing(() =>
      this.#device.change(file.path, row => ({ ...row, refusal: undefined }))
    )
  }

  discard(file: { readonly path: string }): Promise<void> {
    return this.#changing(() => this.#device.change(file.path, () => undefined))
  }

  async forget(options?: { readonly force?: boolean }): Promise<void> {
    // A program may call this after `peer.forget()`, which has deleted the files.
    if (this.#isForgotten) return
    this.#mustBeOpen()
    const isForced = options?.force === true
    // A sign-out that the peer's work will stop must not begin by deleting the files.
    if (!isForced && this.#peer !== undefined && this.#peer.stopped().snapshot() === undefined)
      await this.#peer.forget({ checkOnly: true })
    else if (!isForced) await this.#verifyBriefly()
    await this.#erase(isForced)
  }

  /** Another tab may have added a file, and the last failure of an upload may be of long ago. */
  async #verify(): Promise<void> {
    await this.#changed()
    await this.#review.findAllLost()
  }

  /** Without a peer, nobody else bounds the wait for a handler that is silent. */
  async #verifyBriefly(): Promise<void> {
    const over = new AbortController()
    await Promise.race([
      this.#review.findAllLost().catch(() => {}),
      pause(realSurroundings, verifyMsMax, over.signal)
    ])
    over.abort()
  }

  async #erase(isForced: boolean): Promise<void> {
    if (this.#isForgotten) return
    await this.#whileOpen(async () => {
      await this.#device.clear(rows => {
        const files = unsentOf(rows).length + this.#adding
        if (files > 0 && !isForced)
          throw new StoreError(
            'ERR_UNSENT_WRITES',
            `Only this device has ${files} of its files. Let them upload, or pass force: true.`,
            { details: { total: files, keys: files, files } }
          )
      })
      this.#announce({ kind: 'forgotten' })
      await this.#sender.ended
    })
  }

  /** Resolves when the files that are unsent now have been sent, refused or discarded. */
  async #sent(signal: AbortSignal): Promise<void> {
    await this.#review.once()
    await this.#refresh()
    const awaited = new Set(this.#unsent.map(({ path }) => path))
    const isThrough = ({ unsent }: Uploads): boolean =>
      unsent.every(({ path, refusal }) => refusal !== undefined || !awaited.has(path))
    await until(this.#uploads, isThrough, AbortSignal.any([signal, this.#closed.signal]))
    if (!this.#isForgotten) this.#mustBeOpen()
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await this.#sender.ended
    this.#device.close()
  }

  hear(news: News): void {
    this.#attempt = news
    if (news.kind === 'forgotten') {
      this.#unsent = []
      this.#isForgotten = true
      void this.close()
    }
    if (news.kind === 'changed') {
      this.#sender.wake()
      // The sender reads the same rows, and tells of a failure.
      this.#refresh().catch(() => {})
    } else this.#show()
  }

  #announce(news: News): void {
    if (this.#closed.signal.aborted) return
    this.#device.tell(news)
    this.hear(news)
  }

  async #refresh(): Promise<void> {
    this.#unsent = unsentOf(await this.#device.rows())
    this.#show()
  }

  #show(): void {
    const attempt = this.#attempt
    const errorOf = ({ code, message }: Reason): StoreError => new StoreError(code, message)
    const unsent = this.#unsent.map(({ path, bytes, refusal }) => ({
      path,
      bytes,
      sentBytes: attempt?.kind === 'progress' && attempt.path === path ? attempt.sentBytes : 0,
      refusal: refusal && errorOf(refusal)
    }))
    const error = attempt?.kind === 'failed' ? errorOf(attempt.reason) : undefined
    this.#work.set(workOfFiles(this, { unsent, error }, this.#adding, this.#work.snapshot()))
    this.#uploads.set({ unsent, error })
  }

  /** The stored bytes of a file, from the device if they are whole there. */
  async #obtain(file: FileReference, isKept: boolean, signal?: AbortSignal): Promise<Blob> {
    const ended = AbortSignal.any([this.#closed.signal, ...(signal ? [signal] : [])])
    // While this call waits for its turn, another may download the same file.
    const inTurn = async (): Promise<Blob> =>
      (await this.#fromDevice(file, isKept)) ?? this.#fromStorage(file, isKept, ended)
    return (await this.#fromDevice(file, isKept)) ?? this.#downloads.run(file.path, ended, inTurn)
  }

  async #fromDevice(file: FileReference, isKept: boolean): Promise<Blob | undefined> {
    const found = await this.#device.read(file.path).catch(() => undefined)
    if (found === undefined || !(await matches(found.blob, file).catch(() => false)))
      return undefined
    const used = this.#device.change(file.path, row => ({
      ...row,
      isKept: isKept || row.isKept,
      ...(row.isSent && { usedAt: Date.now() })
    }))
    // Reading must work on a full disk. Only keeping needs a write.
    await (isKept ? used : used.catch(() => {}))
    return found.blob
  }

  async #fromStorage(file: FileReference, isKept: boolean, ended: AbortSignal): Promise<Blob> {
    this.#mustFit(file.size)
    const { blob, hash } = await this.#remote.download(file.path, storedBytes(file), ended)
    if (blob.size !== storedBytes(file) || hash !== file.hash)
      throw new StoreError(
        'ERR_VALUE_MALFORMED',
        'The stored file does not match its reference. Restore it from a backup.'
      )
    const cached = this.#cache(file, blob, isKept)
    await (isKept ? cached : cached.catch(() => {}))
    return blob
  }

  async #cache({ path, hash }: FileReference, blob: Blob, isKept: boolean): Promise<void> {
    const { cacheBytesMax } = this.#settings
    const row = { path, bytes: blob.size, hash, usedAt: Date.now(), isSent: true, isKept }
    await this.#device.change(path, damaged => {
      row.isKept ||= damaged.isKept
      return damaged.isSent ? undefined : damaged
    })
    if (!row.isKept && countedBytes(blob.size) > cacheBytesMax) return
    await this.#store(row, blob)
    await this.#trimCache(cacheBytesMax)
  }

  /** On a full disk, the cache makes room for a file that must stay. */
  async #store(row: Row, blob: Blob): Promise<void> {
    this.#mustBeOpen()
    try {
      await this.#device.add(row, blob)
    } catch (error) {
      if (diskError(error).code !== 'ERR_QUOTA' || (row.isSent && !row.isKept)) throw error
      await this.#trimCache(0)
      await this.#device.add(row, blob)
    }
  }

  async #trimCache(bytesMax: number): Promise<void> {
    const isCached = (row: Row): boolean => row.isSent && !row.isKept
    const cached = (await this.#device.rows()).filter(isCached).sort((a, b) => b.usedAt - a.usedAt)
    let total = 0
    for (const { path, bytes } of cached) {
      total += countedBytes(bytes)
      if (total > bytesMax)
        await this.#device.change(path, row => (isCached(row) ? undefined : row))
    }
  }

  #mustFit(size: number): void {
    const { fileBytesMax } = this.#settings
    if (size > fileBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `The file has ${size} bytes, and fileBytesMax is ${fileBytesMax}.`
      )
  }

  #mustBeOpen(): void {
    if (this.#closed.signal.aborted) throw closedError()
  }

  #changing<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#whileOpen(async () => {
      const result = await work()
      await this.#changed()
      return result
    })
  }

  async #changed(): Promise<void> {
    // The change is on the disk, so its call must not fail any more.
    await this.#refresh().catch(() => {})
    this.#announce({ kind: 'changed' })
  }

  async #whileOpen<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#mustBeOpen()
    return work().catch((error: unknown) => Promise.reject(diskError(error)))
  }
}

async function matches(blob: Blob, file: FileReference): Promise<boolean> {
  return blob.size === storedBytes(file) && (await hashOf(blob)) === file.hash
}

function failedView(error: StoreError): FileView {
  if (error.code === 'ERR_NOT_FOUND') return { state: 'not uploaded yet', error }
  const isPassing = error.code === 'ERR_NETWORK' || error.code === 'ERR_NOT_ADMITTED'
  return { state: isPassing ? 'waiting for the network' : 'failed', error }
}
