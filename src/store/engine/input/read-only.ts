/**
 * The secret of a read-only link is a read capability: the id of the group's mailbox and its read
 * key, in hexadecimal. The group's own secret cannot be computed from them.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'

export const readOnlyPrefix = 'view-'

export function isReadOnlySecret(secret = ''): boolean {
  return /^view-[\da-f]{128}$/.test(secret)
}

export function readOnlyError(): StoreError {
  return new StoreError(
    'ERR_READ_ONLY',
    'This link is read-only. To edit, ask for the full link, or ask an owner for another role.',
    {
      outcome: 'none'
    }
  )
}
