/**
 * `dynameshAdapter`: the database adapter with which Better Auth keeps its users and sessions in
 * the store. It builds on the tables of `tables.ts`, and `README.md` has the design. While a server
 * is cut off from the others (an *island*), reads go to its own replica.
 */
import type { BetterAuthOptions } from 'better-auth'
import { createAdapterFactory, type DBAdapter } from 'better-auth/adapters'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { backedUp, islandModeOf } from '../../store/extension/hooks.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { mustHaveDurableOwners } from '../../app/agree/paxos.ts'
import { accountErasersOf } from '../../app/erasure/account-erasers.ts'
import { callsOf } from './adapter-calls.ts'
import { schemaOf } from './declared-schema.ts'
import { abandonedAfterMs } from './intents.ts'
import { Queries } from './queries.ts'
import { SignOuts } from './sign-outs.ts'
import { checkedName, defaultName, listOf } from './store.ts'
import { addSafeLogins } from './strict-passwords.ts'
import { Tables } from './tables.ts'
import { mustBeSupported, runningVersion } from './version.ts'
import type { Where } from './where.ts'

/** What the adapter needs of a back end. The result of `startServer` has both. */
export interface AccountsServer {
  /** The app server's own peer. */
  readonly peer: Peer
  /** Called with the user's id when one of her logins has ended, so that its open pages stop too. */
  readonly renew?: ((user: string) => Promise<void>) | undefined
}

/** The options of `dynameshAdapter`. */
export interface AccountsOptions {
  /** Names a separate set of accounts in the same store, such as those of development. @default 'main' */
  readonly name?: string | undefined
}

const config = {
  adapterId: 'dynamesh',
  supportsBooleans: false,
  supportsDates: false,
  supportsNumericIds: false
}

/**
 * Makes the option `database` of Better Auth, which then keeps its users, logins and tokens in the
 * store. Every app server has them, and so has the backup. There are no migrations to run. It needs
 * `better-auth` 1.7.30 or a later 1.x. An option such as `{ name: 'development' }` opens a second,
 * separate set of accounts.
 *
 * `users.erase` and `dynamesh erase` delete the account whose id is the erased user, with its
 * passwords and logins. Better Auth's hooks do not run for that.
 *
 * A password reset, by a link, a code or an admin, ends the user's other links and codes and all
 * her logins, also one that is under way, unless `revokeSessionsOnPasswordReset` is `false`. It
 * leaves passkeys, linked providers and the links in a `secondaryStorage` as they are.
 * `revokeOtherSessions` ends all other logins, and not only the first hundred. A sign-out fails
 * while its session cannot be read.
 *
 * A transaction that fails is rolled back, but a login that it has ended stays ended, and a token
 * that it has used stays used. A transaction is not isolated: other requests see its rows
 * meanwhile. If a crash or an outage cuts it off, or it has changed over 10,000 rows, its first
 * rows stay. A new user with her first password or provider is atomic even then.
 *
 * Ids are texts and cannot change, so `generateId: 'serial'` and `generateId: false` are refused.
 * `onDelete` may be `'cascade'` or `'set null'`, and any other is refused. `required` is not
 * enforced. A row has at most 256 KiB.
 *
 * @throws StoreError `ERR_OPTIONS`
 * @example const database = dynameshAdapter(mesh)
 */
export function dynameshAdapter(
  server: AccountsServer,
  options?: AccountsOptions
): (authOptions: BetterAuthOptions) => DBAdapter {
  const { peer, renew } = Object(server) as Partial<AccountsServer>
  if (typeof peer?.range !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      'dynameshAdapter takes the awaited result of startServer, or { peer }.'
    )
  const reader = new OptionReader('dynameshAdapter options', options, ['name'])
  const name = reader.text('name', defaultName, 256)
  reader.finish()
  const store = { peer, environment: realEnvironment, name: checkedName(name) }

  return authOptions => {
    mustBeSupported(runningVersion())
    // Ada resets her password because her laptop was stolen. By Better Auth's own default, the
    // thief would stay logged in. It reads this option only later, so the adapter can set it.
    if (authOptions.emailAndPassword?.sendResetPassword !== undefined)
      authOptions.emailAndPassword.revokeSessionsOnPasswordReset ??= true
    addSafeLogins(authOptions)
    const schema = schemaOf(authOptions)
    const userField = authOptions.session?.fields?.userId ?? 'userId'
    const tables = new Tables(store, schema, (table, row) =>
      table === 'session' ? renew?.(String(row[userField])) : undefined
    )
    // This bypasses Better Auth's `deleteUser`, whose hooks may themselves wait for the erasure.
    accountErasersOf(peer).set(name, user => tables.eraseUser(user))
    // A server that is cut off reads through `local`, which asks only its own replica. It cannot
    // remove a session, so it queues its sign-outs until it is connected again. The last argument
    // of `Queries` says whether its queries form a transaction.
    const local = new Queries(new Tables({ ...store, isLocal: true }, schema), schema, false)
    const signOuts = new SignOuts(store, id => tables.remove('session', id, []))
    // Sign-outs may still be queued, if the machine has restarted during an outage.
    void signOuts.drain()
    const signOutLater = async (where: Where): Promise<void> => {
      const session = await local.first('session', where)
      if (session !== undefined) await signOuts.add(session.id)
    }
    // Before a row changes, an *intent record* is stored, which says what must be cleaned up after
    // that change, such as old index entries. If the process crashes halfway, the record stays.
    // `beforeWrite` starts such leftover clean-ups, at most once in `abandonedAfterMs`.
    let nextRecoveryMs = 0
    const beforeWrite = (table: string): void => {
      // Better Auth may not have published its version yet when the adapter was opened.
      mustBeSupported(runningVersion())
      mustHaveDurableOwners(peer, [listOf(store, table), 'any'])
      if (Date.now() < nextRecoveryMs) return
      nextRecoveryMs = Date.now() + abandonedAfterMs
      // After a failure the intent records stay, so the next recovery tries again.
      tables.finishAbandoned().catch(() => undefined)
    }
    const adapterOn = (queries: Queries): DBAdapter => {
      // A transaction waits for the backup once, at its end.
      const awaitBackup = (): Promise<void> | undefined =>
        queries.isTransaction ? undefined : backedUp(peer)
      const reader = (): Queries =>
        islandModeOf(peer).state === 'island' && !queries.isTransaction ? local : queries
      const adapter = callsOf({ tables, queries, reader, beforeWrite, awaitBackup, signOutLater })
      return createAdapterFactory({ config: { ...config, transaction }, adapter })(authOptions)
    }
    const transaction: DBAdapter['transaction'] = async work => {
      const queries = new Queries(tables, schema, true)
      try {
        const result = await work(adapterOn(queries))
        await queries.end(true)
        await backedUp(peer)
        return result
      } finally {
        // This rolls the transaction back, unless `end(true)` above has committed it.
        await queries.end(false)
      }
    }
    return adapterOn(new Queries(tables, schema, false))
  }
}
