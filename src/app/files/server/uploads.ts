/**
 * Receives the uploads of files. A storage is of one of two kinds:
 *
 * - A folder has `upload.write`. The bytes pass through this server, whole or in several requests
 *   by the core protocol of tus 1.0.
 * - S3 has `upload.sign`. The device sends the bytes to signed URLs, one for the whole file, or one
 *   for each part of a multipart upload. If it cannot reach them, this server proxies the requests.
 *
 * `storage.extended` has the calls that resume, copy and abandon uploads, and an app's own storage
 * may lack it. An upload holds a *reservation* of its bytes in the user's quota (`usage.ts`).
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { readBefore } from '../../http/body.ts'
import { HttpError } from '../../http/failures.ts'
import { mediaTypeOf } from '../../../store/support/responses.ts'
import { missingError, userOf } from '../../../files/reference.ts'
import { tusHeaders, type UploadPlan } from '../handler-remote.ts'
import { signedUrlMs } from '../../../adapters/buckets/s3-keys.ts'
import { s3PartBytes, type AnnouncedFile, type Appending } from './file-storage.ts'
import { putToBucket } from './proxied-upload.ts'
import type { StoredFiles } from './stored-files.ts'
import { wrapsUpload } from './wrapped-storage.ts'

const uploadsOfUserMax = 8
/** Between two of its requests, an upload keeps its reservation for so long. */
const reservationMs = 30_000
/**
 * Two special lifetimes of a reservation. With `whileRequestRuns`, it has no time limit during the
 * request that brings the bytes. With `expired`, it ends at once. The space of an expired
 * reservation goes to any other upload that needs it.
 */
const whileRequestRuns = Infinity
const expired = 0
/** The bytes of an unfinished upload are dropped when it has been idle for so long. */
const unfinishedMs = 7 * 86_400_000
const cleanEveryMs = 3_600_000

export class Uploads {
  readonly #files: StoredFiles
  readonly #idleTimeoutMs: number
  readonly #report: (error: unknown) => void
  /** The number of uploads and copies that are under way, by user. */
  readonly #running = new Counts<string>()
  #cleanedAt = -Infinity
  #hasReportedMultipart = false

  constructor(files: StoredFiles, idleTimeoutMs: number, report: (error: unknown) => void) {
    this.#files = files
    this.#idleTimeoutMs = idleTimeoutMs
    this.#report = report
  }

  /**
   * Tells a device where to send the bytes. `takesParts` is false for a device that can only send a
   * file in one request.
   */
  announce(file: AnnouncedFile, takesParts: boolean): Promise<UploadPlan> {
    return this.#unlessStored(file, () => this.#plan(file, takesParts))
  }

  async #plan(file: AnnouncedFile, takesParts: boolean): Promise<UploadPlan> {
    const { storage, usage } = this.#files
    const resume = takesParts ? storage.extended?.resume : undefined
    // A folder: this call only checks the quota. The request that brings the bytes reserves them.
    if (!('sign' in storage.upload)) {
      await usage.reserve(file)
      const isResumable = resume !== undefined && 'offsetOf' in resume
      return { isStored: false, ...(isResumable && { offset: await this.#offsetOf(file) }) }
    }
    // S3: the reservation lasts as long as the signed URLs are valid.
    await usage.reserve(file, signedUrlMs)
    // If the app has wrapped `upload.sign`, a multipart upload would bypass its wrapper.
    const isMultipart = file.bytes > s3PartBytes && !wrapsUpload(storage)
    if (resume !== undefined && 'signParts' in resume && isMultipart) {
      const signed = await resume.signParts(file)
      if (signed !== 'not allowed') {
        const hasAllParts = signed.parts.length === 0
        return hasAllParts ? this.#markStored(file) : { isStored: false, ...signed }
      }
      // An S3 key that may not use multipart uploads falls back to one URL for the whole file.
      this.#reportMultipartForbidden()
    }
    return { isStored: false, ...(await storage.upload.sign(file)) }
  }

  /**
   * Passes a request's body on to S3, as the whole file or as the part that begins at `offset`. The
   * server makes the plan anew, so the bytes meet the same checks as on the straight way, and no
   * device can name the URL that the server calls.
   */
  async proxy(file: AnnouncedFile, offset: string, request: Request): Promise<void> {
    const { usage } = this.#files
    await this.#unlessStored(file, async overtaken => {
      const plan = await this.#plan(file, true)
      if (plan.isStored) return plan
      const { url, headers, parts = [] } = plan
      const targets = url === undefined ? parts : [{ url, headers, offset: 0, bytes: file.bytes }]
      const target = targets.find(each => `${each.offset}` === offset)
      if (target === undefined)
        throw new HttpError(
          409,
          'ERR_CONFLICT',
          'The bucket needs no such part. Ask for a new plan.'
        )
      usage.setExpiry(file.path, whileRequestRuns)
      const body = chunksOf(request, this.#idleTimeoutMs, overtaken)
      await this.#withinConcurrencyLimit(file, () => putToBucket(target, body, overtaken)).finally(
        () => usage.setExpiry(file.path, signedUrlMs)
      )
      return plan
    })
  }

  /** Stores `file` as a copy of the stored file at the path `from`. */
  copy(file: AnnouncedFile, from: string): Promise<UploadPlan> {
    return this.#unlessStored(file, async () => {
      const files = this.#files
      if ((await files.sizeOf(from)) !== file.bytes)
        throw new HttpError(
          422,
          'ERR_VALUE_MALFORMED',
          'The file has another size than its reference.'
        )
      await files.usage.reserve(file, whileRequestRuns)
      await this.#withinConcurrencyLimit(file, () => files.copyBytes(from, file)).catch(
        (error: unknown) => this.#expireReservationAndThrow(file, error)
      )
      return this.#markStored(file)
    })
  }

  /** Takes a whole file from one request. For S3 it answers with a signed URL instead. */
  put(file: AnnouncedFile, request: Request): Promise<UploadPlan> {
    const { storage, usage } = this.#files
    const upload = storage.upload
    if ('sign' in upload) return this.announce(file, false)
    return this.#unlessStored(file, async overtaken => {
      await usage.reserve(file, whileRequestRuns)
      const body = chunksOf(request, this.#idleTimeoutMs, overtaken)
      await this.#withinConcurrencyLimit(file, () => upload.write(file, body)).catch(
        (error: unknown) => this.#expireReservationAndThrow(file, error)
      )
      // An earlier attempt by tus may have left the beginning of the file.
      await storage.extended?.abandon(file.path)
      return this.#markStored(file)
    })
  }

  /**
   * Answers the two requests of tus: `HEAD` asks how many bytes have arrived, and `PATCH` appends
   * its body to them.
   */
  async resume(file: AnnouncedFile, request: Request, method: string): Promise<Response> {
    const { usage } = this.#files
    const requestOffset = method === 'PATCH' ? offsetIn(request) : undefined
    // A file that is stored has no `offset`, and is reported as having arrived in full.
    const { isDeleted, offset = file.bytes } = await this.#unlessStored(file, async overtaken => {
      const storedOffset = await this.#offsetOf(file)
      if (requestOffset === undefined) return { isStored: false, offset: storedOffset }
      if (requestOffset !== storedOffset)
        throw new HttpError(409, 'ERR_CONFLICT', `The upload goes on at the byte ${storedOffset}.`)
      await usage.reserve(file, whileRequestRuns)
      const body = chunksOf(request, this.#idleTimeoutMs, overtaken)
      const reached = await this.#withinConcurrencyLimit(file, () =>
        this.#append(file, storedOffset, body)
      )
        // Between requests, an upload keeps its reservation only if some of its bytes have arrived.
        // If this request fails, only the bytes of earlier requests (`storedOffset`) are known to
        // be there. If it succeeds, the next line decides again, and counts its bytes too
        // (`reached`).
        .finally(() => usage.setExpiry(file.path, storedOffset > 0 ? reservationMs : expired))
      if (reached > 0) usage.setExpiry(file.path, reservationMs)
      return reached === file.bytes ? this.#markStored(file) : { isStored: false, offset: reached }
    })
    if (isDeleted) throw missingError(true)
    const headers = { 'upload-offset': `${offset}`, 'upload-length': `${file.bytes}` }
    return new Response(null, { status: 204, headers })
  }

  /** The device has given the upload up. */
  abandon(path: string): Promise<void> {
    const files = this.#files
    return files.mutex.run(path, async () => {
      await files.storage.extended?.abandon(path)
      if (await files.storage.has(path)) files.usage.stored(path)
      else files.usage.release(path)
    })
  }

  /**
   * Appends a body, and resolves to the offset that is reached. If the app has wrapped
   * `upload.write`, the completed file goes through that wrapper, which may scan or refuse it.
   */
  #append(file: AnnouncedFile, offset: number, body: AsyncIterable<Uint8Array>): Promise<number> {
    const { upload } = this.#files.storage
    return 'write' in upload && wrapsUpload({ upload })
      ? this.#appending.append(file, offset, body, whole => upload.write(file, whole))
      : this.#appending.append(file, offset, body)
  }

  /** The storage's calls for tus. Only a folder has them, so this throws for S3. */
  get #appending(): Appending {
    const { resume } = this.#files.extended
    if ('append' in resume) return resume
    throw new HttpError(400, 'ERR_USAGE', 'The bytes go to the URLs that POST names.')
  }

  /**
   * The offset at which an upload resumes. If more bytes have arrived than the file has, they were
   * announced as another file, and are dropped.
   */
  async #offsetOf({ path, bytes }: AnnouncedFile): Promise<number> {
    const offset = await this.#appending.offsetOf(path)
    if (offset <= bytes) return offset
    await this.#files.extended.abandon(path)
    return 0
  }

  /**
   * Runs `work` under the file's mutex, unless the file is stored or deleted already. The signal
   * `overtaken` aborts when a newer request for the same file arrives, so that a device's retry
   * need not wait for its own stalled request.
   */
  #unlessStored(
    { path }: AnnouncedFile,
    work: (overtaken: AbortSignal) => Promise<UploadPlan>
  ): Promise<UploadPlan> {
    this.#cleanIfDue()
    const files = this.#files
    return files.mutex.run(path, async overtaken => {
      const state = await files.stateOfUpload(path)
      if (state.isStored && !state.isDeleted) files.usage.stored(path)
      return state.isStored ? state : work(overtaken)
    })
  }

  /**
   * Counts the file in the quota, and reads its state again, because another server may have
   * deleted the file while it arrived.
   */
  #markStored({ path }: AnnouncedFile): Promise<UploadPlan> {
    this.#files.usage.stored(path)
    return this.#files.stateOfUpload(path)
  }

  /** Lets the reservation of a failed upload expire, and throws the error again. */
  #expireReservationAndThrow({ path }: AnnouncedFile, error: unknown): never {
    this.#files.usage.setExpiry(path, expired)
    throw error
  }

  /** Runs `work` as one of the user's concurrent uploads, or refuses it if she has too many. */
  async #withinConcurrencyLimit<Result>(
    { path }: AnnouncedFile,
    work: () => Promise<Result>
  ): Promise<Result> {
    const user = userOf(path)
    if ((this.#running.get(user) ?? 0) >= uploadsOfUserMax)
      throw new HttpError(
        429,
        'ERR_OVERLOADED',
        `A user may send ${uploadsOfUserMax} files at once.`
      )
    this.#running.add(user, 1)
    return work().finally(() => this.#running.add(user, -1))
  }

  /** Tells the app, once, that its S3 key lacks the permissions for multipart uploads. */
  #reportMultipartForbidden(): void {
    if (this.#hasReportedMultipart) return
    this.#hasReportedMultipart = true
    const message =
      'S3 does not list multipart uploads, so a large upload that breaks off begins again. ' +
      'Allow the key ListBucketMultipartUploads, ListMultipartUploadParts and AbortMultipartUpload.'
    this.#report(new StoreError('ERR_IO', message))
  }

  /**
   * Drops the bytes of uploads that were never finished, at most once an hour. Incoming uploads
   * trigger this, so that the handler has no timer that an app would have to stop.
   */
  #cleanIfDue(): void {
    const { extended } = this.#files.storage
    if (extended === undefined || performance.now() - this.#cleanedAt < cleanEveryMs) return
    this.#cleanedAt = performance.now()
    const clean = async (): Promise<void> => {
      for await (const { path, storedAt } of extended.unfinished())
        if (Date.now() - storedAt > unfinishedMs) await extended.abandon(path)
    }
    // A failure is ignored here. The upload that has triggered this clean-up uses the same storage,
    // so it meets the same fault, and reports it.
    clean().catch(() => {})
  }
}

/** Checks the headers of a tus `PATCH`, and returns the offset at which its body begins. */
function offsetIn(request: Request): number {
  const { headers } = request
  if (headers.get('tus-resumable') !== tusHeaders['tus-resumable'])
    throw new HttpError(412, 'ERR_USAGE', 'A part needs Tus-Resumable: 1.0.0.', {
      'tus-version': tusHeaders['tus-resumable']
    })
  if (mediaTypeOf(request) !== tusHeaders['content-type'])
    throw new HttpError(415, 'ERR_USAGE', `A part has the type ${tusHeaders['content-type']}.`)
  const offset = headers.get('upload-offset') ?? ''
  if (!/^\d{1,15}$/.test(offset))
    throw new HttpError(400, 'ERR_USAGE', 'A part needs Upload-Offset.')
  return Number(offset)
}

/**
 * Yields the chunks of a request's body as they arrive. It ends early if the client breaks off or
 * falls silent, or if a newer request has overtaken this one. The storage then notices that bytes
 * are missing. Any other error is passed on, such as that of a body parser or of a framework's
 * limit on bodies.
 */
async function* chunksOf(
  { body, bodyUsed, signal }: Request,
  idleTimeoutMs: number,
  overtaken: AbortSignal
): AsyncGenerator<Uint8Array> {
  if (bodyUsed) throw readBefore()
  if (body === null) return
  const unlessBrokenOff = (error: unknown): undefined => {
    if (signal.aborted || Reflect.get(Object(error), 'code') === 'ECONNRESET') return undefined
    throw error
  }
  const reader = body.getReader()
  const giveUp = (): void => void reader.cancel().catch(() => {})
  overtaken.addEventListener('abort', giveUp)
  try {
    while (!overtaken.aborted) {
      const timer = setTimeout(giveUp, idleTimeoutMs)
      const part = await reader
        .read()
        .catch(unlessBrokenOff)
        .finally(() => clearTimeout(timer))
      if (part?.value === undefined) return
      yield part.value
    }
  } finally {
    giveUp()
  }
}
