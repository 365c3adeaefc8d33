/**
 * `filesHandler`: the HTTP routes by which devices upload, download and delete files, behind an
 * application's login. They all have the path `user/group/id`: the user who has added the file, its
 * *group* (a name such as `board:42`), and a random id. A login's *grant* for a key prefix opens
 * the groups below that prefix. A large upload goes in parts by *tus*, an open protocol for
 * resumable uploads. `../README.md` lists the routes.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { endsInsideScope, grantsAdding, grantsKey } from '../../../dynamo/core/members/grants.ts'
import { utf8 } from '../../../store/support/text.ts'
import { failureOf, HttpError } from '../../http/failures.ts'
import { loggedIn, mustGrantKey, type Login } from '../../http/login.ts'
import type { HttpHandler } from '../../http/options.ts'
import { mustBeOwnSite } from '../../http/origins.ts'
import { answering, preflight, report } from '../../http/small-handler.ts'
import {
  checkedReference,
  groupOf,
  isDeletedError,
  isHash,
  isPath,
  isUserSegment,
  nameOf,
  safeType,
  segmentOfUser,
  userOf,
  type FileReference
} from '../../../files/reference.ts'
import type { FileState } from '../../../files/remote.ts'
import { tusHeaders } from '../handler-remote.ts'
import { Downloads, plainType } from './downloads.ts'
import type { AnnouncedFile } from './file-storage.ts'
import { filesSettingsOf, type FilesHandlerOptions } from './options.ts'
import {
  StoredFiles,
  type DeletedFiles,
  type FileListOptions,
  type FilePage,
  type FileGroupOptions
} from './stored-files.ts'
import { Uploads } from './uploads.ts'
import type { TeamQuotas, Trash } from './usage.ts'

/**
 * A function that answers a request, and never rejects. It also has methods for your own server
 * code, such as `delete` and `list`. Those methods check no login and no grant.
 */
export interface FilesHandler<Extra = void> {
  (request: Request, extra: Extra): Promise<Response>
  /**
   * Deletes a file for good, also one that is not uploaded yet. Its space is free at once.
   *
   * @example await handle.delete(photo)
   */
  delete(file: { readonly path: string }): Promise<void>
  /**
   * Deletes all files of a group. Take away its grants first, or devices upload more.
   *
   * @example const { files, bytes } = await handle.deleteGroup('board:42', { subgroups: true })
   */
  deleteGroup(this: void, group: string, options?: FileGroupOptions): Promise<DeletedFiles>
  /**
   * A page of the files of a group.
   *
   * @example const { files, next } = await handle.list('board:42', { limit: 100 })
   */
  list(group: string, options?: FileListOptions): Promise<FilePage>
  /**
   * Copies a file to a group. The copy belongs to the same user as the original, and is made even
   * if her quota is used up. Throws `ERR_NOT_FOUND` if the file is not uploaded yet, or is deleted.
   *
   * @example const shown = await handle.copy(photo, 'news')
   */
  copy(file: FileReference, group: string): Promise<FileReference>
  /**
   * Reads a whole file into memory, as for a mail. A user can store a reference to anybody's file,
   * so check such a reference with `isFileOf` first. Throws `ERR_NOT_FOUND` if the file is not
   * uploaded yet or is deleted, and `ERR_VALUE_MALFORMED` if its bytes do not match the reference.
   *
   * @example const attachment = await (await handle.get(photo)).arrayBuffer()
   */
  get(file: FileReference): Promise<Blob>
  /**
   * Answers a request of your own route with a file, as its URL would, but calls no `login`. So
   * check yourself who asks. If a user has stored the reference, also check it with `isFileOf`. It
   * never rejects: a file that is not uploaded yet gives 404, a deleted file 410, and an encrypted
   * file 400.
   *
   * @example const answer = await handle.serve(new Request('https://app.example/logo'), photo)
   */
  serve(request: Request, file: FileReference): Promise<Response>
}

/** What `serveUsers` and `serveTeams` need beside the public calls. */
export interface InnerFilesHandler extends FilesHandler {
  /** The paths of a user's files, including those that are half uploaded. */
  filesOf(user: string): Promise<readonly string[]>
  eraseDeleted(user: string): Promise<void>
  /** From now on, a device's delete only puts the file into `trash`, if that takes it. */
  useTrash(trash: Trash): void
  /** Stops counting a file that has got into the trash without a request to this handler. */
  noteTrashed(this: void, path: string): void
  /**
   * From now on, uploads are also checked against `teamQuotas`. Returns a function that lists the
   * bytes of a user's files by group, by which those quotas are recounted.
   */
  shareWith(
    this: void,
    teamQuotas: TeamQuotas
  ): (user: string) => Promise<ReadonlyMap<string, number>>
}

/** The file that a request is about. */
interface Target {
  readonly path: string
  readonly group: string
  readonly query: URLSearchParams
}

/** A user can upload HTML with scripts, so a browser must never show an answer as a page. */
const SECURITY_HEADERS = {
  'cache-control': 'no-store',
  'content-disposition': 'attachment',
  'content-security-policy': "default-src 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
}
const METHODS = 'GET, HEAD, POST, PUT, PATCH, DELETE'
/** How long a shared cache may still show a public file that was deleted. */
const publicSeconds = 3600
/** Deletes are rate-limited, because each leaves a tombstone, which counts against no quota. */
const deletesMax = { count: 10_000, everyMs: 3_600_000, users: 4096 } as const

/**
 * Returns a function from `Request` to `Response` that takes and serves the files of `openFiles`.
 * Throws `ERR_OPTIONS`.
 *
 * @example const handle = filesHandler({ storage: folderStorage('uploads'), login: () => ({ user: 'ada', grants: [{ prefix: 'board:42', read: true, write: true }] }) })
 */
export function filesHandler<Extra = void>(
  options: FilesHandlerOptions<Extra>
): FilesHandler<Extra> {
  const settings = filesSettingsOf(options)
  const { storage, login } = options
  const files = new StoredFiles(storage, settings.userBytesMax)
  const uploads = new Uploads(files, settings.clientTimeoutMs, error => report(settings, error))
  const downloads = new Downloads(files, settings.clientTimeoutMs)
  const deletes = new RecentMap<string, { count: number; sinceMs: number }>(deletesMax.users)

  /** Routes a request: it shows a file, or deletes, reports, downloads or uploads one. */
  async function answer(request: Request, extra: Extra): Promise<Response> {
    const method = methodOf(request)
    const url = new URL(request.url)
    const isRead = method === 'GET' || method === 'HEAD'
    const askLogin = (): Promise<Login> => loggedIn(() => login(request, extra))
    // Only the URL of a file, as in an `<img>`, has `type`. All other requests are a device's
    // calls.
    if (isRead && url.searchParams.has('type'))
      return show(request, targetOf(url, settings.path), askLogin)
    mustBeOwnSite(request, settings.origins)
    const target = targetOf(url, settings.path)
    if (method === 'OPTIONS') return preflight(request, METHODS)
    if (!METHODS.split(', ').includes(method))
      throw new HttpError(405, 'ERR_USAGE', `This route takes ${METHODS}.`, { allow: METHODS })
    const whole = await askLogin()
    const caller = forGroup(whole, target.group)
    const { path, query } = target
    // With `upload` in the query, `DELETE` and `HEAD` are about an unfinished upload, not the file.
    const isAboutUpload = query.has('upload')
    if (method === 'DELETE' && !isAboutUpload) return remove(target, caller)
    const group = utf8(target.group)
    if (method === 'POST' && query.has('state')) {
      if (query.has('droppedFrom')) await trashDropped(target, caller)
      return Response.json(await stateOf(target, caller))
    }
    if (method === 'GET' || (method === 'HEAD' && !isAboutUpload)) {
      mustGrantKey(caller, group, 'read')
      return downloads.forDevice(request, path, caller.user, query.has('proxy'))
    }
    // An upload needs only the grant to add entries of one's own, or else the full right to write.
    if (!grantsAdding(caller.grants, group)) mustGrantKey(caller, group, 'write')
    if (!isCaller(caller, userOf(path)))
      throw new StoreError('ERR_FORBIDDEN', 'Another user has added this file.')
    return upload(request, method, target, whole)
  }

  /**
   * Answers whether a file is stored. The answer `isForbidden` makes a device drop its cached copy.
   * So the device names its user in the query, and gets that answer only if she is the one who is
   * logged in. Otherwise Ben's login in the same browser could make Ada's device drop files that
   * she may read.
   */
  async function stateOf({ path, group, query }: Target, caller: Login): Promise<FileState> {
    const key = utf8(group)
    const mayAdd = grantsAdding(caller.grants, key)
    const isOwn = isCaller(caller, userOf(path))
    const mayKeepCopy =
      grantsKey(caller.grants, 'read', key) || (mayAdd && isOwn) || settings.isPublic(group)
    const asksForOwnUser = isCaller(caller, query.get('user'))
    if (!mayKeepCopy && asksForOwnUser) {
      const state = isOwn ? await files.stateOfUpload(path) : { isStored: false }
      return { ...state, isForbidden: true }
    }
    if (!mayAdd) mustGrantKey(caller, key, 'read')
    return files.stateOf(path)
  }

  /**
   * Routes a request about an upload: `DELETE` abandons it, `PUT` brings the whole file, or with
   * `proxy` a request for S3. `HEAD` and `PATCH` belong to tus, and `POST` announces the file, or
   * copies it if the query has `from`.
   */
  async function upload(
    request: Request,
    method: string,
    { path, query }: Target,
    caller: Login
  ): Promise<Response> {
    if (method === 'DELETE')
      return uploads.abandon(path).then(() => new Response(null, { status: 204 }))
    const file = announced(path, query, settings.fileBytesMax)
    const from = query.get('from')
    const proxiedOffset = query.get('proxy')
    if (method === 'PUT' && proxiedOffset !== null)
      return uploads
        .proxy(file, proxiedOffset, request)
        .then(() => new Response(null, { status: 204 }))
    if (method === 'PUT') return Response.json(await uploads.put(file, request))
    if (method !== 'POST') return uploads.resume(file, request, method)
    if (from === null) return Response.json(await uploads.announce(file, query.has('upload')))
    const source = isPath(from) ? nameOf(groupOf(from)) : undefined
    if (source === undefined) throw new HttpError(400, 'ERR_USAGE', 'from is no path of a file.')
    // The device repeats a copy whose answer was lost. If that copy exists, the repetition
    // succeeds, even if the user may no longer read the source.
    const state = await files.stateOfUpload(path)
    if (state.isStored) return Response.json(state)
    if (!settings.isPublic(source)) mustGrantKey(forGroup(caller, source), utf8(source), 'read')
    return Response.json(await uploads.copy(file, from))
  }

  async function remove({ path, group }: Target, caller: Login): Promise<Response> {
    const { mayDelete } = settings
    const isOwn = isCaller(caller, userOf(path))
    // A grant may let a user write only entries of her own (`grantsAdding`). That is enough to
    // delete a file that she has added. Another user's file needs the full right to write.
    const key = utf8(group)
    const mayAdd = grantsAdding(caller.grants, key)
    const isGranted = isOwn ? mayAdd : grantsKey(caller.grants, 'write', key)
    const isAllowedByOption = mayDelete === 'writers' || (mayDelete === 'owner' && isOwn)
    if (isGranted && isAllowedByOption) {
      countDelete(caller.user)
      const { trash } = files.usage
      // Anybody can fetch a public file, so its delete must not wait.
      if (trash?.takes(path) === true && !settings.isPublic(group)) {
        await trash.add(path)
        files.usage.trashed(path)
        // `isStored: false` says that there is no tombstone. So the device forgets its delete, and
        // shows the file again if its entry comes back.
        return Response.json({ isStored: false, isDeleted: true, isInTrash: true })
      }
      await files.delete({ path })
      return Response.json({ isStored: true, isDeleted: true })
    }
    // A user may always take back a file that was never stored, such as one that was refused.
    if (isOwn && !(await storage.has(path)))
      return Response.json({ isStored: false, isDeleted: true })
    // The delete is refused. What remains is to choose the error that says why.
    if (!mayAdd) mustGrantKey(caller, key, 'write')
    if (!isGranted)
      throw new StoreError('ERR_FORBIDDEN', 'This user may delete only own files in that group.')
    const allowed = mayDelete === 'nobody' ? 'the server' : 'the user who added a file'
    throw new StoreError('ERR_FORBIDDEN', `Only ${allowed} may delete it. See mayDelete.`)
  }

  /**
   * Puts a file into the trash that an entry has dropped on its user's device, unseen by any server.
   * Without a trash, or without her right to add the file, it stays, and she need not hear of that.
   */
  async function trashDropped({ path, group, query }: Target, caller: Login): Promise<void> {
    if (!isCaller(caller, userOf(path)))
      throw new StoreError('ERR_FORBIDDEN', 'Another user has added this file.')
    const { trash } = files.usage
    if (trash === undefined || !grantsAdding(caller.grants, utf8(group))) return
    countDelete(caller.user)
    if (await trash.addDropped(path, query.get('droppedFrom') ?? '')) files.usage.trashed(path)
  }

  function countDelete(user: string): void {
    const last = deletes.get(user)
    const nowMs = performance.now()
    const isOver = last === undefined || nowMs - last.sinceMs > deletesMax.everyMs
    const period = isOver ? { count: 0, sinceMs: nowMs } : last
    deletes.set(user, period)
    if (++period.count > deletesMax.count)
      throw new HttpError(
        429,
        'ERR_OVERLOADED',
        `A user may delete ${deletesMax.count} files an hour.`
      )
  }

  /**
   * Answers a request for the URL of a file. The media type comes from the query, which anybody can
   * write, so only a harmless type is taken.
   */
  async function show(
    request: Request,
    { path, group, query }: Target,
    askLogin: () => Promise<Login>
  ): Promise<Response> {
    const isPublic = settings.isPublic(group)
    const isForOtherSite = isPublic || isEmbeddedBy(request, settings.origins)
    // Another site may link to a file, since it cannot read what the link opens.
    if (!isForOtherSite && request.headers.get('sec-fetch-dest') !== 'document')
      mustBeOwnSite(request, settings.origins)
    const caller = isPublic ? undefined : await askLogin()
    if (caller !== undefined) mustGrantKey(forGroup(caller, group), utf8(group), 'read')

    const caching = isPublic ? `public, max-age=${publicSeconds}` : privateCaching(request)
    const isListedOrigin = settings.origins.includes(request.headers.get('origin') ?? '')
    return downloads.serve(request, path, caller?.user, {
      ...headersToShow(safeType(query.get('type') ?? ''), caching),
      ...(isForOtherSite && { 'cross-origin-resource-policy': 'cross-origin' }),
      ...(isPublic && !isListedOrigin && { 'access-control-allow-origin': '*' }),
      ...(settings.origins.length > 0 && { vary: 'origin' })
    })
  }

  async function showToAnybody(request: Request, file: unknown): Promise<Response> {
    const { path, type, key } = checkedReference(file)
    if (key !== undefined)
      throw new HttpError(400, 'ERR_USAGE', 'An encrypted file cannot be served. Use files.get.')
    return downloads.serve(request, path, undefined, headersToShow(type, 'private, no-store'))
  }

  const answered = answering<Extra>(
    (request, extra) =>
      answer(request, extra).catch((error: unknown) => answerKnownError(request, error)),
    settings,
    SECURITY_HEADERS
  )
  const handle: HttpHandler<Extra> = async (request, extra) => {
    const response = await answered(request, extra)
    addResumptionHeaders(request, response.headers)
    return request.method === 'HEAD' ? new Response(null, response) : response
  }
  return Object.assign(handle, {
    delete: (file: unknown) => files.delete(file),
    deleteGroup: (group: unknown, given?: unknown) => files.deleteGroup(group, given),
    filesOf: (user: string) => files.pathsOf(user),
    eraseDeleted: (user: string) => files.eraseDeleted(user),
    useTrash: (trash: Trash) => void (files.usage.trash = trash),
    noteTrashed: (path: string) => queueMicrotask(() => files.usage.trashed(path)),
    shareWith: (teamQuotas: TeamQuotas) => {
      files.usage.teamQuotas = teamQuotas
      return (user: string) => files.usage.groupsOf(user)
    },
    list: (group: unknown, given?: unknown) => files.list(group, given),
    copy: (file: unknown, group: unknown) => files.copy(file, group),
    get: (file: unknown) => files.get(file),
    serve: answering<unknown>(
      (request, file) =>
        showToAnybody(request, file).catch((error: unknown) => deletedAnswer(error, 410)),
      settings,
      SECURITY_HEADERS
    )
  })
}

/**
 * The login without the grants that end inside a scope of this group. A group is checked as a plain
 * key, but is named like a list, so Ada's grant must not cover the files of the user `ada/work`.
 */
function forGroup(login: Login, group: string): Login {
  const list = utf8(group)
  return { ...login, grants: login.grants.filter(grant => !endsInsideScope(list, grant)) }
}

/** Adds the headers of tus, and lets a page of another origin read where a transfer resumes. */
function addResumptionHeaders(request: Request, headers: Headers): void {
  const tusVersion = tusHeaders['tus-resumable']
  if (request.headers.has('tus-resumable')) headers.set('tus-resumable', tusVersion)
  if (request.method === 'OPTIONS') headers.set('tus-version', tusVersion)
  if (headers.has('access-control-expose-headers'))
    headers.append('access-control-expose-headers', 'content-range, upload-offset, upload-length')
}

function headersToShow(type: string, caching: string): Readonly<Record<string, string>> {
  return {
    'content-type': type === 'text/plain' ? 'text/plain; charset=utf-8' : type,
    'content-disposition': type === plainType ? 'attachment' : 'inline',
    'cache-control': `${caching}, no-transform`,
    // The player that a browser opens for a video loads it from the same URL.
    'content-security-policy': "default-src 'none'; media-src 'self'; sandbox allow-same-origin"
  }
}

/**
 * A device sends `PATCH` as `PUT` with an override header, as tus allows, because the router of an
 * app may not pass `PATCH` requests on to this handler.
 */
function methodOf({ method, headers }: Request): string {
  const isPart = headers.get('x-http-method-override') === 'PATCH'
  return isPart && (method === 'PUT' || method === 'POST') ? 'PATCH' : method
}

function targetOf({ pathname, searchParams }: URL, mountedAt: string): Target {
  const path = pathname.slice(mountedAt.length + 1)
  const group = isPath(path) && isUserSegment(userOf(path)) ? nameOf(groupOf(path)) : undefined
  if (!pathname.startsWith(`${mountedAt}/`) || group === undefined)
    throw new HttpError(400, 'ERR_USAGE', 'This is no path of a file. Check the option path.')
  return { path, group, query: searchParams }
}

/** True if `segment`, the user's part of a file's path, stands for the user who is logged in. */
const isCaller = ({ user }: Login, segment: string | null): boolean =>
  user.isWellFormed() && segmentOfUser(user) === segment

/**
 * The `Cache-Control` of a private file. A browser must not store it, because its Back button shows
 * a stored answer without asking the server, even after a sign-out. A program that sends a token
 * has no such button, so its cache may keep the file if it asks the server again each time.
 */
function privateCaching({ headers }: Request): string {
  const isBrowser = headers.has('sec-fetch-mode') || headers.has('cookie')
  return headers.has('authorization') && !isBrowser ? 'private, no-cache' : 'private, no-store'
}

function announced(path: string, query: URLSearchParams, bytesMax: number): AnnouncedFile {
  const bytes = query.get('bytes') ?? ''
  const hash = query.get('hash')
  if (!/^\d{1,15}$/.test(bytes) || !isHash(hash))
    throw new HttpError(400, 'ERR_USAGE', 'An upload needs bytes and hash in its query.')
  if (Number(bytes) > bytesMax)
    throw new StoreError('ERR_VALUE_TOO_LARGE', `A file may have at most ${bytesMax} bytes.`)
  return { path, bytes: Number(bytes), hash }
}

/**
 * True if a page of one of `origins` embeds the file. An `<img>` sends no `Origin`, so this goes by
 * the `Referer`, which no page can set to another site.
 */
function isEmbeddedBy({ headers }: Request, origins: readonly string[]): boolean {
  return origins.includes(URL.parse(headers.get('referer') ?? '')?.origin ?? '')
}

/**
 * Answers two errors: that of a deleted file, and that of a body which a framework has refused. Any
 * other error is thrown again.
 */
function answerKnownError({ url }: Request, thrown: unknown): Response {
  // SvelteKit breaks off a body of over 512 kB. The answer is a 413 without a body, which a device
  // reads as the size limit of a proxy, so it sends smaller parts.
  if (!isStoreError(thrown) && Reflect.get(Object(thrown), 'status') === 413)
    return new Response(null, { status: 413 })
  // The URL of a file has a `type`, and tells browsers and caches by 410 that it is gone for good.
  // A device's own request has none, and reads `isDeleted` in the body of a 404.
  return deletedAnswer(thrown, new URL(url).searchParams.has('type') ? 410 : 404)
}

function deletedAnswer(thrown: unknown, status: number): Response {
  if (!isStoreError(thrown) || !isDeletedError(thrown)) throw thrown
  return Response.json({ error: failureOf(thrown, false).error, isDeleted: true }, { status })
}
