/**
 * What a device and a relay say to each other about a mailbox's *album*, which is the set of its
 * encrypted files. `relay/albums/README.md` has the routes.
 */
import { toHex } from '../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../dynamo/core/bytes/codec.ts'
import { sha256, type HashFunction } from '../dynamo/core/bytes/hash.ts'
import { StoreError } from '../dynamo/core/errors.ts'
import { signRequest, verifyRequest, type RequestKeys } from './signed-request.ts'

/** Each answer of the routes of an album has this header, with `filesVersion`. */
export const filesHeader = 'dynamesh-files'
export const filesVersion = 1

/** A file's hash is the SHA-256 of the joined SHA-256 of each piece of this size. */
export const hashedChunkBytes: number = 2 ** 20
/** The size limit for the payload of one request of an upload. */
export const partBytesMax: number = 2 ** 20
/**
 * The size limit for the payload of a statement. It has room for the names of `neededFilesMax`
 * files.
 */
export const statementBytesMax: number = 2 ** 20
export const neededFilesMax = 16_384
export const earlierAlbumsMax = 16

/** In a *statement*, a member lists the files that her group needs. */
export interface Statement {
  /**
   * The album's version that the member has seen. The relay takes the statement only if the album
   * still has this version (compare-and-swap).
   */
  readonly version: string
  /**
   * The time on the member's clock. The relay keeps it for other readers, and never relies on it.
   */
  readonly wallMs: number
  readonly needed: readonly string[]
  /** The ids of the group's earlier mailboxes, from whose albums the relay takes what it lacks. */
  readonly from: readonly string[]
  /**
   * True if the group's link was replaced. The relay then deletes all files, after its grace period
   * (`graceDays`).
   */
  readonly isErased?: true
}

/** The answer to `GET /mailboxes/ID/files`. */
export interface AlbumState {
  /** The version changes with each accepted statement. It is empty before the first statement. */
  readonly version: string
  /** `digestOfNames` of the stored files that are not *marked* for deletion as no longer needed. */
  readonly digest: string
  /**
   * True if a file has been marked for `graceDays`. The next statement deletes that file, unless it
   * lists the file as needed.
   */
  readonly isDue: boolean
  readonly fileBytesMax: number
  readonly graceDays: number
}

export interface StatementAnswer {
  /** The needed files that the relay has nowhere. */
  readonly missing: readonly string[]
  /** True if the relay has done only part of the work. The member repeats with the new version. */
  readonly isUnfinished?: true
}

/** The answer to a part, and to `GET /mailboxes/ID/files/NAME?upload`. */
export interface UploadState {
  readonly isStored: boolean
  /** Where the next part begins. */
  readonly offset: number
}

/** The status for each reason that only albums have. The reasons of mailboxes apply too. */
export const albumStatuses = {
  off: 404,
  missing: 404,
  version: 409,
  'no-mailbox': 409,
  fileBytesMax: 413,
  hash: 422,
  albumBytesMax: 507,
  addressStoredBytesMax: 507,
  storedBytesMax: 507
} as const

export type AlbumRefusal = keyof typeof albumStatuses

/** What a signed request does: make a statement, or upload a part of a file at an offset. */
export type Action = 'statement' | `part ${string} ${number}`

export const partAction = (name: string, offset: number): Action => `part ${name} ${offset}`

const hashDigits = 32

/** `hash` is in hexadecimal, and `bytes` is the size of the stored, encrypted file. */
export const fileName = (hash: string, bytes: number): string =>
  `${hash.slice(0, hashDigits)}-${bytes}`

export const bytesOfName = (name: string): number => Number(name.slice(hashDigits + 1))

/** An empty file has a name too. Its upload is one part without bytes. */
export const isFileName = (text: string): boolean => /^[\da-f]{32}-(?:0|[1-9]\d{0,14})$/.test(text)

export function digestOfNames(names: Iterable<string>): string {
  return toHex(sha256(encodeUtf8([...names].sort().join(',')))).slice(0, hashDigits)
}

const label = `dynamesh files ${filesVersion}`

/** The payload, followed by its signature. Throws `ERR_READ_ONLY` for the keys of a viewer. */
export function signedBody(keys: RequestKeys, action: Action, payload: Uint8Array): Uint8Array {
  if (keys.signingKey === undefined)
    throw new StoreError(
      'ERR_READ_ONLY',
      'A read-only link cannot add or delete files. Ask a member for the full link.'
    )
  return signRequest({ label, id: keys.id, action }, payload, keys.signingKey)
}

/** Returns the payload, or `undefined` unless the mailbox's key has signed it for this action. */
export function verifiedPayload(
  id: string,
  action: Action,
  body: Uint8Array,
  hash: HashFunction = sha256
): Uint8Array | undefined {
  return verifyRequest({ label, id, action }, body, hash)
}

export const encodeStatement = (statement: Statement): Uint8Array =>
  encodeUtf8(JSON.stringify(statement))

/** Returns `undefined` for a payload that is not a statement. Unknown fields are ignored. */
export function decodeStatement(payload: Uint8Array): Statement | undefined {
  const { version, wallMs, needed, from, isErased } = fieldsOf(payload)
  if (typeof version !== 'string' || typeof wallMs !== 'number') return undefined
  if (!isListOf(needed, neededFilesMax, isFileName)) return undefined
  if (!isListOf(from, earlierAlbumsMax, id => /^[\da-f]{64}$/.test(id))) return undefined
  return { version, wallMs, needed, from, ...(isErased === true && { isErased }) }
}

function fieldsOf(payload: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(new TextDecoder().decode(payload)) as object) }
  } catch {
    return {}
  }
}

function isListOf(
  value: unknown,
  lengthMax: number,
  isValid: (text: string) => boolean
): value is readonly string[] {
  return (
    Array.isArray(value) &&
    value.length <= lengthMax &&
    value.every(each => typeof each === 'string' && isValid(each))
  )
}
