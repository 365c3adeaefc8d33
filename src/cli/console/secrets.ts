/**
 * The lists and keys that the *console*, the web page of `dynamesh browse`, never opens. Whoever
 * read them could log in as one of the app's users: accounts have password hashes and tokens, and
 * the input of a background job may have a link with a secret token.
 */
import { reservedKeys } from '../../app/keys/reserved-keys.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isOfAccounts } from './accounts.ts'

/** The lists with the inputs of jobs, and the keys with the results of their steps. */
const prefixesOfJobs = [`${reservedKeys.jobs}:1:queue-`, `${reservedKeys.actions}:step:@job:`]

/** `name` is that of a list, or of a plain key. */
export function hasSecrets(name: string): boolean {
  return isOfAccounts(name) || prefixesOfJobs.some(prefix => name.startsWith(prefix))
}

export function mustHaveNoSecrets(name: string | undefined): void {
  if (name === undefined || !hasSecrets(name)) return
  throw new StoreError(
    'ERR_FORBIDDEN',
    isOfAccounts(name)
      ? 'The lists of accounts have password hashes and tokens, so the console does not open them. Search for an address instead.'
      : 'A job may have a secret link, so the console does not open it. Those that keep failing are under "Stuck actions".'
  )
}
