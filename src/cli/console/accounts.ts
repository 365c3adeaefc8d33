/**
 * Lets the *console*, the web page of `dynamesh browse`, look up the user accounts of
 * `dynamesh/better-auth`. The lists that store them have password hashes and tokens, so the console
 * does not show those lists. The operator can only search for one user.
 */
import { accountsPrefix } from '../../dynamo/core/members/grants.ts'
import { accountsStore, findAccount, type Account } from '../access/accounts-store.ts'
import type { Store } from './store.ts'

export const isOfAccounts = (list: string): boolean => list.startsWith(accountsPrefix)

/**
 * Finds the user with this email address or id. A cluster can have several named sets of accounts,
 * such as `main` and `development`. Their names are read from the names of their email indexes,
 * which are among `lists`.
 */
export async function accountAmong(
  { access }: Store,
  lists: readonly string[],
  typed: string
): Promise<Account | undefined> {
  const names = lists
    .filter(isOfAccounts)
    .flatMap(list => /:([\w-]+):user:by:email$/.exec(list)?.[1] ?? [])
  // The first match wins. `lists` is sorted by name, so going backwards searches `main`, the
  // default set, before `development`.
  for (const name of names.toReversed()) {
    const account = await findAccount(await accountsStore(access, name), typed)
    if (account !== undefined) return account
  }
  return undefined
}
