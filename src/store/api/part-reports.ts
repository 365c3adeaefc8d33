/**
 * Helpers for a device's *parts*. A part is a module that keeps unsent work of its own outside the
 * peer's outbox, as the upload queue of files does (`parts.ts`). It reports that work to the peer,
 * so that one status covers all of it, and words each refusal for an end user.
 */
import type { ErrorCode, StoreError } from '../../dynamo/core/errors.ts'
import type { PartWork } from './parts.ts'

export const noWork: PartWork = { state: 'on the server', unsent: 0, refused: 0, problems: [] }

const tooMany = 'There is no room for more.'
const tooManyWaiting = 'Too many changes wait for the network.'
const reasons: { readonly [Code in ErrorCode]?: string } = {
  ERR_FORBIDDEN: 'You do not have the permission.',
  ERR_LIST_FULL: tooMany,
  ERR_MAX_KEYS: tooMany,
  ERR_QUOTA: tooMany,
  ERR_HINTS_FULL: tooManyWaiting,
  ERR_OUTBOX_FULL: tooManyWaiting,
  ERR_VALUE_TOO_LARGE: 'It is too large.',
  ERR_TOO_MANY_SIBLINGS: 'Too many others have changed it at the same time.',
  ERR_NOT_FOUND: 'It has been deleted.',
  ERR_VALUE_MALFORMED: 'It is damaged.',
  ERR_IO: 'The storage of this device has failed.'
}

/** Words a refusal for an end user. `what` is a sentence such as `'A file was not uploaded.'` */
export function reasonFor(what: string, { code, details }: StoreError): string {
  if (code === 'ERR_REJECTED' && typeof details['reason'] === 'string')
    return `${what} ${details['reason']}`
  return `${what} ${reasons[code] ?? 'Something has gone wrong.'}`
}
