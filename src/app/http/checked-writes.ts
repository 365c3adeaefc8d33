/**
 * Validates writes that arrive over HTTP against the app's model. The handler writes through its
 * own trusted peer, whose writes no server validates. So it calls that peer's validator itself,
 * with the permissions (*grants*) of the login. The model's rules thus apply to a write over HTTP
 * as they do to a page's write.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { hasLabels } from '../../dynamo/core/members/grants.ts'
import type { EntryWrite } from '../../store/api/collections.ts'
import { validatorOf } from '../runtime/write-check.ts'
import type { Call } from './call.ts'

/**
 * Checks one write, and throws `ERR_REJECTED` or `ERR_DEFERRED` unless the validator accepts it.
 * `siblings` are the values that the write replaces. By default, they are those that `checkOf` has
 * read.
 */
export type Check = (write: Partial<EntryWrite>) => void

/**
 * Reads the entry, and returns the check for a write of it. An app without a model has no check,
 * and its writes need no further read.
 */
export async function checkOf(call: Call, key: Uint8Array): Promise<Check | undefined> {
  const { peer, login, target } = call
  const validator = validatorOf(peer)
  // A peer without a validator may belong to an app without a model, or it may lack the model that
  // the app has. The login tells which: grants that come from a model have *labels*, with the
  // user's name and roles. A write under such grants must not pass unchecked.
  if (validator === undefined && !hasLabels(login.grants)) return undefined
  if (validator === undefined)
    throw new StoreError(
      'ERR_DEFERRED',
      "The peer of this handler lacks the app's model, so it cannot check this write."
    )
  // The write is validated against the entry as it is now. With several servers, the entry may have
  // changed at another one, so two replicas are read and not only the local one.
  const r = peer.members().filter(({ durable }) => durable).length > 1 ? 2 : undefined
  const read = await call.withReadPermit(() =>
    peer.get(key, { r, timeoutMs: target.options.timeoutMs })
  )
  return ({ siblings = read.siblings, value, expiresAt }) => {
    const verdict = validator(login.grants, key, { siblings, value, expiresAt })
    if (verdict === undefined) return
    const code = verdict.status === 'rejected' ? 'ERR_REJECTED' : 'ERR_DEFERRED'
    throw new StoreError(code, verdict.reason, { details: { reason: verdict.reason } })
  }
}
