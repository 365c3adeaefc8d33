/**
 * The calls of S3 that `s3Storage` makes, for one bucket `files` in memory. It checks no signature.
 * The same tests run against MinIO and SeaweedFS where they are installed, which keeps this one
 * honest. It lists as SeaweedFS does, which asks more of a caller than S3.
 */
import { createHash, randomUUID } from 'node:crypto'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'

interface Stored {
  readonly bytes: Buffer
  readonly at: string
}
interface Upload {
  readonly key: string
  readonly at: string
  readonly parts: Map<number, Stored>
}
type Answer = readonly [status: number, body?: string | Buffer, headers?: Record<string, string>]

const pageKeys = 3
const partBytesMin = 5 * 2 ** 20
const tag = (name: string, ...inner: readonly (string | number | boolean)[]): string =>
  `<${name}>${inner.join('')}</${name}>`
const error = (status: number, code: string): Answer => [status, tag('Error', tag('Code', code))]
const stored = (bytes: Buffer): Stored => ({ bytes, at: new Date().toISOString() })
const etagOf = ({ bytes }: Stored): string => `"${createHash('md5').update(bytes).digest('hex')}"`

/** The keys in `archived` are listed and cannot be read, until they are written again. */
export function smallS3(archived: Set<string> = new Set()): RequestListener {
  const [objects, uploads] = [new Map<string, Stored>(), new Map<string, Upload>()]

  function list(query: URLSearchParams): Answer {
    const [prefix, after] = [
      query.get('prefix') ?? '',
      query.get('continuation-token') ?? query.get('start-after') ?? ''
    ]
    const nameOf = (key: string): string => {
      const slash = query.has('delimiter') ? key.indexOf('/', prefix.length) : -1
      return slash < 0 ? key : key.slice(0, slash + 1)
    }
    const keys = [...objects.keys()].filter(key => key.startsWith(prefix))
    // A folder is sorted by its name without the slash, and a start must lie within the prefix.
    const rank = (name: string): string => name.replace(/\/$/, '').replaceAll('/', '\0')
    const names = [...new Set(keys.map(nameOf))]
      .filter(name => after === '' || (after.startsWith(prefix) && rank(name) > rank(after)))
      .sort((a, b) => (rank(a) < rank(b) ? -1 : 1))
    const page = names.slice(0, Math.min(Number(query.get('max-keys') ?? pageKeys), pageKeys))
    const elements = page.map(name => {
      const object = objects.get(name)
      if (object === undefined) return tag('CommonPrefixes', tag('Prefix', name))
      const { bytes, at } = object
      const storageClass = tag('StorageClass', archived.has(name) ? 'GLACIER' : 'STANDARD')
      return tag(
        'Contents',
        tag('Key', name),
        tag('LastModified', at),
        tag('Size', bytes.length),
        storageClass
      )
    })
    const isCut = page.length < names.length
    const next = isCut ? tag('NextContinuationToken', page.at(-1) ?? '') : ''
    return [200, tag('ListBucketResult', tag('IsTruncated', isCut), next, ...elements)]
  }

  function listUploads(prefix: string): Answer {
    const elements = [...uploads]
      .filter(([, { key }]) => key.startsWith(prefix))
      .map(([id, { key, at }]) =>
        tag('Upload', tag('Key', key), tag('UploadId', id), tag('Initiated', at))
      )
    return [200, tag('ListMultipartUploadsResult', tag('IsTruncated', false), ...elements)]
  }

  function multipart(method: string, id: string, query: URLSearchParams, body: Buffer): Answer {
    const upload = uploads.get(id)
    if (upload === undefined) return error(404, 'NoSuchUpload')
    const parts = [...upload.parts].sort(([a], [b]) => a - b)
    if (method === 'PUT') {
      upload.parts.set(Number(query.get('partNumber')), stored(body))
      return [200]
    }
    if (method === 'GET') {
      const elements = parts.map(([number, part]) =>
        tag(
          'Part',
          tag('PartNumber', number),
          tag('ETag', etagOf(part).replaceAll('"', '&quot;')),
          tag('Size', part.bytes.length)
        )
      )
      return [200, tag('ListPartsResult', tag('IsTruncated', false), ...elements)]
    }
    if (method === 'POST') {
      if (parts.some(([, part]) => !body.includes(etagOf(part).slice(1, -1))))
        return error(400, 'InvalidPart')
      if (parts.slice(0, -1).some(([, { bytes }]) => bytes.length < partBytesMin))
        return error(400, 'EntityTooSmall')
      objects.set(upload.key, stored(Buffer.concat(parts.map(([, { bytes }]) => bytes))))
    }
    uploads.delete(id)
    return method === 'POST' ? [200, tag('CompleteMultipartUploadResult')] : [204]
  }

  function get(key: string, query: URLSearchParams, range = ''): Answer {
    const object = objects.get(key)
    if (object === undefined) return error(404, 'NoSuchKey')
    if (archived.has(key)) return error(403, 'InvalidObjectState')
    const { length } = object.bytes
    const type = query.get('response-content-type') ?? 'application/octet-stream'
    const headers = { 'content-type': type, etag: etagOf(object) }
    const [, first, last] = /^bytes=(\d+)-(\d*)$/.exec(range) ?? []
    if (first === undefined) return [200, object.bytes, headers]
    if (Number(first) >= length) return error(416, 'InvalidRange')
    const end = Math.min(last ? Number(last) + 1 : length, length)
    const part = object.bytes.subarray(Number(first), end)
    return [206, part, { ...headers, 'content-range': `bytes ${first}-${end - 1}/${length}` }]
  }

  function ofBucket(query: URLSearchParams, body: Buffer): Answer {
    if (query.has('delete')) {
      for (const [, name = ''] of String(body).matchAll(/<Key>(.*?)<\/Key>/g)) objects.delete(name)
      return [200, tag('DeleteResult')]
    }
    return query.has('uploads') ? listUploads(query.get('prefix') ?? '') : list(query)
  }

  function answer({ url = '', method = '', headers }: IncomingMessage, body: Buffer): Answer {
    const { pathname, searchParams: query } = new URL(url, 'http://s3')
    const [, bucket, key = ''] = /^\/([^/]*)\/?(.*)$/.exec(decodeURIComponent(pathname)) ?? []
    if (bucket !== 'files') return error(404, 'NoSuchBucket')
    if (key === '') return ofBucket(query, body)
    const id = query.get('uploadId')
    if (id !== null) return multipart(method, id, query, body)
    if (query.has('uploads')) {
      const made = randomUUID()
      uploads.set(made, { key, at: new Date().toISOString(), parts: new Map() })
      return [200, tag('InitiateMultipartUploadResult', tag('UploadId', made))]
    }
    if (method === 'DELETE') return (objects.delete(key), [204])
    if (method !== 'PUT') return get(key, query, headers.range)
    if (headers['if-none-match'] === '*' && objects.has(key))
      return error(412, 'PreconditionFailed')
    const source = headers['x-amz-copy-source']
    const bytes = source
      ? objects.get(decodeURIComponent(String(source)).replace(/^\/?files\//, ''))?.bytes
      : body
    if (bytes === undefined) return error(404, 'NoSuchKey')
    objects.set(key, stored(bytes))
    archived.delete(key)
    return [200, source ? tag('CopyObjectResult') : '', { etag: etagOf(stored(bytes)) }]
  }

  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [status, body = '', headers] = answer(request, Buffer.concat(await request.toArray()))
    const usual = { 'content-type': 'application/xml', 'content-length': Buffer.byteLength(body) }
    response.writeHead(status, { ...usual, ...headers }).end(body)
  }
  return (request, response) => void serve(request, response).catch(() => response.destroy())
}
