/**
 * Multipart uploads of S3. The bucket is asked which parts it has, so neither a device nor a server
 * has to remember an upload, and any server can resume it.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { s3CodeOf } from '../../../store/support/responses.ts'
import { isPath } from '../../../files/reference.ts'
import { s3PartBytes, type ExtendedStorage, type Multipart } from './file-storage.ts'
import { moveMs, unexpected, type S3Bucket } from '../../../adapters/buckets/s3-bucket.ts'
import { elementsOf, textElement, textOf, timeOf } from '../../../adapters/buckets/s3-xml.ts'

interface Upload {
  readonly path: string
  readonly uploadId: string
  readonly storedAt: number
}

/**
 * The most parts whose URLs are signed at a time. It is low enough that a device with 1 Mbit/s can
 * send them all before the URLs expire.
 */
const partsSignedMax = 16

export function s3Parts(
  bucket: S3Bucket
): Pick<ExtendedStorage, 'resume' | 'unfinished' | 'abandon'> {
  /**
   * Lists the unfinished uploads under a prefix, oldest first. The result is `undefined` if the
   * credentials or the server do not allow such a listing.
   */
  async function uploadsOf(prefix: string): Promise<Upload[] | undefined> {
    return (await bucket.uploads(prefix))
      ?.map(element => ({
        path: bucket.keyOf(element),
        uploadId: textOf(element, 'UploadId') ?? '',
        storedAt: timeOf(element, 'Initiated')
      }))
      .filter(({ path }) => isPath(path))
      .sort((a, b) => a.storedAt - b.storedAt)
  }

  async function abort({ path, uploadId }: Upload): Promise<void> {
    const answer = await bucket.send('DELETE', path, { query: { uploadId } })
    if (answer.status !== 204 && s3CodeOf(answer.text) !== 'NoSuchUpload') throw unexpected(answer)
  }

  async function begin(path: string): Promise<string> {
    const made = await bucket.document('POST', path, 'InitiateMultipartUploadResult', {
      query: { uploads: '' },
      headers: { 'content-type': 'application/octet-stream' }
    })
    return textOf(made, 'UploadId') ?? ''
  }

  /**
   * Finds or begins the file's upload, and returns signed URLs for the next parts that it lacks. If
   * it lacks none, the upload is completed. A part counts only if it has the expected size.
   */
  const signParts: Multipart['signParts'] = async ({ path, bytes }) => {
    const uploads = await uploadsOf(path)
    if (uploads === undefined) return 'not allowed'
    const query = { uploadId: uploads[0]?.uploadId ?? (await begin(path)) }
    const listed = await bucket.document('GET', path, 'ListPartsResult', { query })
    const uploaded = new Map(
      elementsOf(listed, 'Part').map(part => [textOf(part, 'PartNumber'), part])
    )
    const all = Array.from({ length: Math.ceil(bytes / s3PartBytes) }, (_, index) => {
      const partNumber = `${index + 1}`
      const offset = index * s3PartBytes
      const part = uploaded.get(partNumber)
      const size = Math.min(s3PartBytes, bytes - offset)
      const etag = part && textOf(part, 'Size') === `${size}` ? textOf(part, 'ETag') : undefined
      return { partNumber, offset, bytes: size, etag }
    })
    const missing = all.filter(({ etag }) => etag === undefined)
    if (missing.length === 0) {
      const parts = all.map(
        ({ partNumber, etag }) =>
          `<Part><PartNumber>${partNumber}</PartNumber>${textElement('ETag', etag ?? '')}</Part>`
      )
      const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
      await bucket.document('POST', path, 'CompleteMultipartUploadResult', {
        query,
        body,
        extraMs: moveMs
      })
      // Two servers may each have begun an upload of this file. The oldest has just been completed,
      // and the others are aborted.
      await Promise.all(uploads.slice(1).map(abort))
    }
    const signed = missing.slice(0, partsSignedMax).map(async ({ partNumber, offset, bytes }) => {
      const headers = { 'content-length': `${bytes}` }
      const url = await bucket.signedUrl('PUT', path, headers, { ...query, partNumber })
      return { url, offset, bytes }
    })
    // The offset is the number of bytes that S3 has.
    const offset = missing.reduce((rest, part) => rest - part.bytes, bytes)
    return { parts: await Promise.all(signed), offset }
  }

  return {
    resume: {
      signParts: file =>
        signParts(file).catch((error: unknown) => {
          if (!isStoreError(error) || error.details['s3Code'] !== 'AccessDenied') throw error
          return 'not allowed'
        })
    },
    async *unfinished(user) {
      const uploads = await uploadsOf(user === undefined ? '' : `${user}/`)
      // A listing of uploads does not tell their sizes, so they are given as 0.
      for (const { path, storedAt } of uploads ?? []) yield { path, bytes: 0, storedAt }
    },
    abandon: async path => void (await Promise.all(((await uploadsOf(path)) ?? []).map(abort)))
  }
}
