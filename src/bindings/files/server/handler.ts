/**
 * The routes for files, behind an application's login. For the path `user/group/id`, `POST`
 * announces a file and says where its bytes go, `PUT` takes them, and `GET` gives them or their
 * URL.
 */
import { Counts } from '../../../core/containers/counts.ts'
import { StoreError } from '../../../core/errors.ts'
import { OptionReader } from '../../../support/option-reader.ts'
import { utf8 } from '../../../support/text.ts'
import { failureOf, Refusal } from '../../http/failures.ts'
import { loggedIn, mustGrantKey } from '../../http/login.ts'
import { settingsOf, type HttpHandler, type HttpOptions } from '../../http/options.ts'
import { mustBeOwnSite, sharingHeaders } from '../../http/origins.ts'
import { isHash, isPath, nameOf, segmentOf } from '../reference.ts'
import type { Permit } from '../remote.ts'
import type { Announced, FileStorage } from './file-storage.ts'
import { Usage } from './usage.ts'

/** The options of `filesHandler`. A grant for the key `board:42` opens the group `board:42`. */
export interface FilesHandlerOptions<Extra = void> extends Pick<
  HttpOptions<Extra>,
  'login' | 'path' | 'origins' | 'clientTimeoutMs' | 'onError'
> {
  /** The result of `folderStorage` or `s3Storage`. */
  readonly storage: FileStorage
  /** The most bytes of one file. @default 1 GiB */
  readonly fileBytesMax?: number | undefined
  /** The most bytes of all files of one user. A file counts as 64 KiB or more. @default 4 GiB */
  readonly userBytesMax?: number | undefined
}

/** Answers a request, and never rejects. */
export type FilesHandler<Extra = void> = HttpHandler<Extra> & {
  /** Deletes all files of a group. Take away its grants first, or devices upload more. */
  readonly deleteGroup: (group: string) => Promise<void>
}

/** Anybody who may write can store a page, so no answer may be shown as one. */
const ALWAYS = {
  'cache-control': 'no-store',
  'content-disposition': 'attachment',
  'content-security-policy': "default-src 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
}
const METHODS = 'GET, POST, PUT'
const uploadsOfUserMax = 8

/**
 * Returns a function from `Request` to `Response` that takes and serves the files of `openFiles`.
 * Throws `ERR_OPTIONS`.
 *
 * @example const handle = filesHandler({ storage: folderStorage('uploads'), login: () => ({ user: 'ada', grants: [{ prefix: 'board:42', read: true, write: true }] }) })
 */
export function filesHandler<Extra = void>(
  options: FilesHandlerOptions<Extra>
): FilesHandler<Extra> {
  const shared = ['login', 'path', 'origins', 'clientTimeoutMs', 'onError']
  const reader = new OptionReader('filesHandler options', options, [
    ...shared,
    'storage',
    'fileBytesMax',
    'userBytesMax'
  ])
  const fileBytesMax = reader.integer('fileBytesMax', 2 ** 30, 1, 2 ** 32)
  const userBytesMax = reader.integer('userBytesMax', 2 ** 32, 1, Number.MAX_SAFE_INTEGER)
  if (reader.parts('storage', ['has', 'read']) === undefined)
    reader.problem('ERR_OPTIONS', 'storage must come from folderStorage or s3Storage')
  reader.finish()
  const settings = settingsOf(Object.fromEntries(shared.map(name => [name, reader.get(name)])))
  const { storage, login } = options
  const [usage, uploads] = [new Usage(storage, userBytesMax), new Counts<string>()]

  async function answer(request: Request, extra: Extra): Promise<Response> {
    mustBeOwnSite(request, settings.origins)
    const { pathname, searchParams } = new URL(request.url)
    const path = pathname.slice(settings.path.length + 1)
    const [user, group] = isPath(path) ? path.split('/', 2).map(nameOf) : []
    if (!pathname.startsWith(`${settings.path}/`) || user === undefined || group === undefined)
      throw new Refusal(400, 'ERR_USAGE', 'This is no path of a file. Check the option path.')
    if (request.method === 'OPTIONS') return preflight(request)
    if (!METHODS.split(', ').includes(request.method))
      throw new Refusal(405, 'ERR_USAGE', `This route takes ${METHODS}.`, { allow: METHODS })
    const who = await loggedIn(() => login(request, extra))
    mustGrantKey(who, utf8(group), request.method === 'GET' ? 'read' : 'write')
    if (request.method === 'GET') return download(await storage.read(path))
    if (who.user !== user)
      throw new StoreError('ERR_FORBIDDEN', 'Another user has added this file.')
    return upload(request, segmentOf(user, 'user'), announced(path, searchParams, fileBytesMax))
  }

  async function upload(request: Request, user: string, file: Announced): Promise<Response> {
    if (await storage.has(file.path)) return permit({ isStored: true })
    await usage.reserve(user, file)
    const way = storage.upload
    if ('sign' in way) return permit({ isStored: false, ...(await way.sign(file)) })
    if (request.method === 'POST') return permit({ isStored: false })
    if ((uploads.get(user) ?? 0) >= uploadsOfUserMax)
      throw new Refusal(429, 'ERR_OVERLOADED', `A user may send ${uploadsOfUserMax} files at once.`)
    uploads.add(user, 1)
    await way
      .write(file, partsOf(request, settings.clientTimeoutMs))
      .finally(() => uploads.add(user, -1))
    return permit({ isStored: true })
  }

  const handle: HttpHandler<Extra> = async (request, extra) => {
    const response = await answer(request, extra).catch((thrown: unknown) => {
      const { status, headers, error } = failureOf(thrown, false)
      // The client gets its answer even if `onError` throws.
      if (status === 500)
        Promise.resolve(thrown)
          .then(settings.onError)
          .catch(() => {})
      return Response.json({ error }, { status, headers })
    })
    for (const [name, value] of Object.entries({
      ...ALWAYS,
      ...sharingHeaders(request, settings.origins)
    }))
      response.headers.set(name, value)
    return response
  }
  return Object.assign(handle, {
    deleteGroup: async (group: string) =>
      storage.deleteGroup(segmentOf(group, 'group')).finally(() => usage.reset())
  })
}

const permit = (fields: Permit): Response => Response.json(fields)

function announced(path: string, query: URLSearchParams, bytesMax: number): Announced {
  const [bytes, hash] = [query.get('bytes') ?? '', query.get('hash')]
  if (!/^\d{1,15}$/.test(bytes) || !isHash(hash))
    throw new Refusal(400, 'ERR_USAGE', 'An upload needs bytes and hash in its query.')
  if (Number(bytes) > bytesMax)
    throw new StoreError('ERR_VALUE_TOO_LARGE', `A file may have at most ${bytesMax} bytes.`)
  return { path, bytes: Number(bytes), hash }
}

function download(found: ReadableStream<Uint8Array> | URL | undefined): Response {
  if (found === undefined)
    throw new StoreError('ERR_NOT_FOUND', 'The file is not uploaded yet, or was deleted.')
  // After a redirect, a browser would send the cookies' mode and the app's headers on to S3.
  if (found instanceof URL) return Response.json({ url: found.href })
  return new Response(found, { headers: { 'content-type': 'application/octet-stream' } })
}

function preflight({ headers }: Request): Response {
  return new Response(null, {
    status: 204,
    headers: {
      'access-control-allow-methods': METHODS,
      'access-control-allow-headers': headers.get('access-control-request-headers') ?? ''
    }
  })
}

/** The body. It ends early if the client breaks off or falls silent, which the storage notices. */
async function* partsOf({ body }: Request, silenceMs: number): AsyncGenerator<Uint8Array> {
  if (body === null) return
  const reader = body.getReader()
  const giveUp = (): void => void reader.cancel().catch(() => {})
  try {
    for (;;) {
      const timer = setTimeout(giveUp, silenceMs)
      const part = await reader.read().catch(() => undefined)
      clearTimeout(timer)
      if (part?.value === undefined) return
      yield part.value
    }
  } finally {
    giveUp()
  }
}
