/**
 * A file's *reference*, which an entry holds in place of the file's bytes, and the paths under
 * which files are stored. A path is `USER/GROUP/ID`, in which the user and the group are escaped as
 * *segments*. A *group* is the unit of access, such as one board.
 */
import { fromHex, toHex, toMapKey } from '../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../dynamo/core/bytes/hash.ts'
import { StoreError } from '../dynamo/core/errors.ts'
import { keyBytesMax } from '../dynamo/core/limits.ts'
import { textOf, utf8 } from '../store/support/text.ts'

/**
 * What an entry holds in place of a file: plain JSON of about 200 bytes. Store it as one value,
 * such as in a register, so that a merge never mixes the fields of two references.
 */
export type FileReference = {
  /**
   * Names the user, the group and the file. For several files on one entry, use it as the key in a
   * `map` of registers. If Ada and Ben each add a photo at the same time, both then stay.
   */
  readonly path: string
  /** The size of the file in bytes, as it was added. */
  readonly size: number
  /**
   * The file's media type. Common types of images, sound and video, and plain text, are kept. Every
   * other type becomes `application/octet-stream`, because a file such as HTML or SVG could run
   * scripts in your origin.
   */
  readonly type: string
  /** The hash of the stored bytes. */
  readonly hash: string
  /** Only an encrypted file has it. Whoever has the reference can read the file. */
  readonly key?: string
}

const userBytesMax = 80
/** A group's name may be as long as a key, so that the name of any list can serve as a group. */
export const groupBytesMax: number = keyBytesMax
/** `USER/GROUP/ID`. A long group spans several folders, of which all but the last end in `_`. */
const PATH = /^[a-z\d_-]{1,240}\/(?:[a-z\d_-]{240}_\/){0,12}[a-z\d_-]{1,240}\/[\da-f]{32}$/
const SAFE_TYPE =
  /^(image\/(png|jpeg|gif|webp|avif|hei[cf])|(audio|video)\/(mp4|mpeg|ogg|webm|wav|aac|x-m4a|quicktime)|text\/plain)$/

/** Every file counts as at least this against a quota, so that their number is limited too. */
export const countedBytes = (bytes: number): number => Math.max(bytes, 64 * 1024)

/**
 * Replaces an unsafe media type, because a blob of HTML or SVG would run its scripts in the page's
 * origin.
 */
export function safeType(type: string): string {
  // A recorder gives `audio/webm;codecs=opus`.
  const [bare = ''] = type.split(';')
  return SAFE_TYPE.test(bare) ? bare : 'application/octet-stream'
}

export const isPath = (path: string): boolean => PATH.test(path)
/** The segments of a path, which `nameOf` turns into names. */
export const userOf = (path: string): string => path.split('/')[0] ?? ''
export const groupOf = (path: string): string => path.split('/').slice(1, -1).join('/')
/** Joins a long group's segment that `segmentOf` has split across folders. */
export const unfolded = (segment: string): string => segment.replaceAll('_/', '')
export const isHash = (text: unknown): text is string =>
  typeof text === 'string' && /^[\da-f]{64}$/.test(text)

/**
 * Escapes a name as a segment of a path: `board:42` becomes `board_3a42`. Capital letters are
 * escaped too, so even a file system that ignores case keeps two names apart. A segment that is too
 * long for a folder's name goes on in the next folder, after `_/`.
 */
export function segmentOf(name: unknown, what: string): string {
  const bytes = typeof name === 'string' && name.isWellFormed() ? [...utf8(name)] : []
  if (bytes.length === 0 || bytes.length > groupBytesMax)
    throw new StoreError('ERR_OPTIONS', `${what} must be a text of 1..${groupBytesMax} bytes.`)
  return String.fromCharCode(...bytes)
    .replace(/[^a-z\d-]/g, byte => `_${toHex(Uint8Array.of(byte.charCodeAt(0)))}`)
    .replace(/.{240}(?=.)/g, '$&_/')
}

/**
 * A user's name as a segment of a path. A long name would not fit a folder's name, so its hash
 * stands for it.
 */
export function segmentOfUser(user: string): string {
  const bytes = utf8(user)
  return bytes.length > userBytesMax ? `_h${toHex(sha256(bytes))}` : segmentOf(user, 'user')
}

export const isUserSegment = (segment: string): boolean =>
  /^_h[\da-f]{64}$/.test(segment) || nameOf(segment, userBytesMax) !== undefined

/**
 * The inverse of `segmentOf`. It is `undefined` for a segment that `segmentOf` gives for no name.
 */
export function nameOf(segment: string, bytesMax: number = groupBytesMax): string | undefined {
  // An escape such as `_3a` is hex already. Every other character is converted to hex.
  const bytes = fromHex(
    unfolded(segment).replace(/_(..)|./g, (all, hex?: string) => hex ?? toHex(utf8(all)))
  )
  const name = bytes !== undefined && bytes.length <= bytesMax ? textOf(bytes) : undefined
  return name && segmentOf(name, 'A name') === segment ? name : undefined
}

/** Validates a reference. It comes from another user's entry, so nothing in it is trusted. */
export function checkedReference(reference: unknown): FileReference {
  const { path, size, type, hash, key } = Object(reference) as Record<string, unknown>
  const isSize = typeof size === 'number' && Number.isSafeInteger(size) && size >= 0
  const isKey = key === undefined || isHash(key)
  if (typeof path !== 'string' || !isPath(path) || !isSize || !isHash(hash) || !isKey)
    throw noReference()
  return {
    path,
    size,
    hash,
    type: safeType(typeof type === 'string' ? type : ''),
    ...(key && { key })
  }
}

/** Searches a value at any depth for references: objects with a file's `path` and `hash`. */
export function* referencesIn(value: unknown): Iterable<Pick<FileReference, 'path' | 'hash'>> {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
  const { path, hash } = value as Record<string, unknown>
  if (typeof path === 'string' && isPath(path) && isHash(hash)) yield { ...value, path, hash }
  else for (const part of Object.values(value)) yield* referencesIn(part)
}

/**
 * The paths of the references in a stored value. The bytes are searched, since the reader may be
 * unable to decode them. A data type stores a reference as JSON within JSON, with escaped quotes.
 */
export const pathsInBytes = (value: Uint8Array): string[] =>
  Array.from(toMapKey(value).matchAll(/"path\\*":\\*"([\w/-]+)/g), ([, path = '']) => path).filter(
    isPath
  )

export function checkedPath(file: unknown): string {
  const { path } = Object(file) as { path?: unknown }
  if (typeof path !== 'string' || !isPath(path)) throw noReference()
  return path
}

function noReference(): StoreError {
  return new StoreError('ERR_VALUE_TYPE', 'This is no reference that files.add has returned.')
}

/**
 * Says whether a file was added to `group`, and by `user` if you name one. Whoever may write an entry
 * can put any reference into it, so ask before you delete or copy the file of another user's entry.
 *
 * @example if (isFileOf(photo, { group: 'board:42' })) await files.delete(photo)
 */
export function isFileOf(
  file: { readonly path: string },
  { group, user }: { readonly group: string; readonly user?: string | undefined }
): boolean {
  const wanted = segmentOf(group, 'group')
  const { path } = Object(file) as { path?: unknown }
  if (typeof path !== 'string' || !isPath(path) || groupOf(path) !== wanted) return false
  return user === undefined || userOf(path) === segmentOfUser(user)
}

export function mustFit(size: number, fileBytesMax: number): void {
  if (size > fileBytesMax)
    throw new StoreError(
      'ERR_VALUE_TOO_LARGE',
      `The file has ${size} bytes, and fileBytesMax is ${fileBytesMax}.`
    )
}

/** The error for an absent file, which says that it was deleted, or else is not uploaded yet. */
export function missingError(isDeleted: boolean): StoreError {
  return isDeleted
    ? new StoreError('ERR_NOT_FOUND', 'The file was deleted.', { details: { isDeleted } })
    : new StoreError('ERR_NOT_FOUND', 'The file is not uploaded yet.')
}

export const isDeletedError = ({ details }: StoreError): boolean => details['isDeleted'] === true

/**
 * The URL of a file for `<img>`, `<video>` or a link. `url` is where `filesHandler` is mounted.
 * Throws `ERR_USAGE` for an encrypted file, which only a device can open.
 *
 * @example const source = fileUrl('/files', photo)
 */
export function fileUrl(url: string, file: FileReference): string {
  const { path, type, key } = checkedReference(file)
  if (typeof url !== 'string')
    throw new StoreError('ERR_OPTIONS', "fileUrl needs the handler's URL first, such as '/files'.")
  if (key !== undefined)
    throw new StoreError('ERR_USAGE', 'An encrypted file has no URL. Use files.get or useFile.')
  return `${url.replace(/\/$/, '')}/${path}?type=${type}`
}
