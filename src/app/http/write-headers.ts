/**
 * Refuses an HTTP write whose headers ask for more than storing its body, such as a condition, a
 * range or a compression. Ignoring such a header would spoil the value.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { HttpError } from './failures.ts'
import { isJsonPatch } from './merge-patch.ts'

const mergePatchType = 'application/merge-patch+json'
/**
 * The media types that name no kind of patch, and so are taken as a merge patch. By default curl
 * and Python send the type of a form, and `fetch` that of plain text.
 */
const plainTypes = [
  '',
  'application/json',
  'application/x-www-form-urlencoded',
  'text/plain',
  'application/octet-stream'
]

/** Names the patches that a route takes (RFC 5789, section 3.1). */
export const acceptPatch: Readonly<Record<string, string>> = { 'accept-patch': mergePatchType }

export function mustBePlainWrite({ headers, method }: Request): void {
  // The store has no conditional writes. A client may use a condition as a lock, as in "create this
  // key only if it is new". If the condition were ignored, every client would believe that it had
  // got the lock.
  const condition = ['If-Match', 'If-None-Match', 'If-Unmodified-Since'].find(name =>
    headers.has(name)
  )
  const advice =
    'To replace only what you have read of a key, send the Dynamesh-Context of that read.'
  if (condition !== undefined)
    throw new StoreError(
      'ERR_USAGE',
      `Writes take no condition such as ${condition}, so nothing was written. ${advice}`
    )
  // A body with this header is only a part of the value, and would replace all of it (RFC 9110,
  // section 14.5).
  if (headers.has('content-range'))
    throw new StoreError(
      'ERR_USAGE',
      'A value is written whole, so nothing was written. Send all of it, without Content-Range.'
    )
  if (method === 'DELETE') return
  if (!/^(identity)?$/i.test(headers.get('content-encoding') ?? ''))
    throw new HttpError(
      415,
      'ERR_USAGE',
      'A body is stored as it is sent. Send it without Content-Encoding.',
      {
        'accept-encoding': 'identity'
      }
    )
  // With `Transfer-Encoding: gzip, chunked`, Node.js joins the chunks but does not decompress them,
  // so compressed bytes would be stored. RFC 9112, section 6.1, asks for 501 here.
  if (!/^(chunked|identity)?$/i.test(headers.get('transfer-encoding') ?? ''))
    throw new HttpError(
      501,
      'ERR_USAGE',
      'A body is stored as it is sent. Send it with no other Transfer-Encoding than chunked.'
    )
}

/** Refuses the PUT of an entry whose body is declared as a patch. */
export function mustBeWholeValue(request: Request): void {
  if (/[/.-]patch\+json$/.test(mediaTypeOf(request)))
    throw new HttpError(
      415,
      'ERR_USAGE',
      'A PUT states the whole value, and this body is a patch. Send a merge patch with PATCH.',
      acceptPatch
    )
}

export function mustBeMergePatch(request: Request): void {
  if (![mergePatchType, ...plainTypes].includes(mediaTypeOf(request))) throw otherPatch()
}

/** Refuses a body that is declared as something other than plain JSON. */
export function mustBePlainJson(request: Request): void {
  if (!plainTypes.includes(mediaTypeOf(request)))
    throw new HttpError(415, 'ERR_USAGE', 'Send the body as application/json. Nothing was written.')
}

/**
 * Refuses a body that looks like a JSON Patch: applied as a merge patch, its steps would replace
 * the entry. A client that really wants to store such an array says so, by sending the media type
 * of a merge patch.
 */
export function mustNotBeJsonPatch(request: Request, patch: unknown): void {
  if (mediaTypeOf(request) !== mergePatchType && isJsonPatch(patch)) throw otherPatch()
}

function otherPatch(): HttpError {
  const advice = `Send the fields that change, like {"done":true}, as ${mergePatchType}.`
  return new HttpError(
    415,
    'ERR_USAGE',
    `A PATCH takes only a JSON Merge Patch, so nothing was written. ${advice}`,
    acceptPatch
  )
}

function mediaTypeOf({ headers }: Request): string {
  return (headers.get('content-type')?.split(';', 1)[0] ?? '').trim().toLowerCase()
}
