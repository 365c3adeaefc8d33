/**
 * `dynamesh/server`: the back end of an app, and all that `dynamesh` has under Node.js. With
 * `moduleResolution: 'bundler'`, as in Next.js, TypeScript gives `dynamesh` itself the types of a page.
 *
 * @packageDocumentation
 */
export * from './nodejs.ts'
import type { AnyServerOptions } from '../app/server/services.ts'
import { startServerOn } from '../app/server/start-server.ts'
import type { AppServer, ServerOptions } from '../app/server/types.ts'
import type { AppRules } from '../app/model/rules.ts'
import type { ServeUsersOptions, UserServer } from '../app/members/erasure-types.ts'
import { serveUsersOn } from '../app/erasure/user-server.ts'
import { failStart } from '../platforms/nodejs/app/failed-start.ts'
import { stopAtSignals } from '../platforms/nodejs/app/stop-signals.ts'
import { openAppStore } from '../platforms/nodejs/app/store.ts'
import { authorityOf, issueTicket } from '../platforms/nodejs/authority.ts'
import type { Peer } from '../store/api/peer.ts'
import { eraseEntryOn } from '../app/erasure/erase-entry.ts'
import { namesUnder } from '../store/peer/operations/stored-names.ts'

export { csvOf, type CsvOptions } from '../app/csv/write.ts'
export type { StartingJobs, StartJobOptions } from '../app/actions/job-starts.ts'
export type {
  BackgroundOptions,
  ChangedEntry,
  JobDefinition,
  Jobs,
  JobTools,
  RunningJob
} from '../app/jobs/types.ts'
export type { BackupOptions } from '../app/server/backup/options.ts'
export type { BackupStatus } from '../store/api/backup.ts'
export type { AppBackup, AppServer, ServerOptions } from '../app/server/types.ts'
export type { DerivedList } from '../app/derive/types.ts'
export type { TeamServer } from '../app/members/types.ts'
export type {
  EraseOptions,
  ErasingTools,
  Erasure,
  LeftTeam,
  ServeUsersOptions,
  UserServer
} from '../app/members/erasure-types.ts'

/**
 * Starts the whole back end of an app: the store in a folder, its key, sessions, teams, files,
 * actions and a health check. A further call for the same folder gives the same server, with the
 * new `login`, `model` or `teams`, `actions`, `jobs`, `onChange`, `derived`, `files` and `session`.
 * Actions and jobs that are running end under the old rules.
 *
 * @throws StoreError `ERR_OPTIONS` for bad options; `ERR_CONFIG` for a folder whose store or key is
 * missing, or that has another key; `ERR_STORE_LOCKED` while another process keeps the folder;
 * `ERR_IO` if it cannot be written
 *
 * @example const started = await startServer({ cluster: 'shop', data: 'data', login: () => ({ user: 'ada', grants: [] }) })
 */
export function startServer<
  Extra = void,
  const Rules extends AppRules | undefined = undefined,
  // An options object that several servers share may have a type without the app's rules. Its jobs
  // are then typed without rules too, so `JobRules` may be `undefined`.
  JobRules extends Rules | undefined = Rules
>(options: ServerOptions<Extra, Rules, JobRules>): Promise<AppServer<Extra, Rules>> {
  const host = {
    authorityOf,
    issueTicket,
    namesUnder,
    openStore: openAppStore,
    stopAtSignals
  }
  return startServerOn(host, options as unknown as AnyServerOptions).catch(failStart)
}

/**
 * Erases users, for a back end that mounts its own handlers, and answers `dynamesh erase`.
 * `startServer` does that by itself. Call `serveUsers` in each back end. Give `sessions.login` to
 * your other handlers in place of your own login, because `sessions.login` refuses an erased user.
 * Throws `ERR_OPTIONS`.
 *
 * @example const erasingUsers = serveUsers(peer, { sessions, files: handle, teams: teamServer })
 */
export function serveUsers(peer: Peer, options: ServeUsersOptions): UserServer {
  return serveUsersOn(namesUnder, peer, options)
}

/**
 * Deletes an entry together with its history, its shared text and its files, as a data protection
 * request demands. The entry may be deleted already. No hook is called for the erasure, or for the
 * entry's earlier changes that still wait, so remove its data from other services yourself. If
 * `eraseEntry` rejects, call it again. `peer` is that of the back end.
 *
 * From then on the servers refuse each edit of the erased entry, as from a device that was offline.
 * A new entry may have the same id. The files are those that its value, its conflicts and its history
 * name, unless they belong to another team or user, or another entry of the collection names them
 * too. Each server then compacts its store, and the call waits up to ten seconds for its own.
 *
 * As `collection`, pass the exact list that has the entry, with its scope, such as
 * `team.visits.in('2027-03')`. The call may take four seconds, because it waits for history records
 * that are still being written, and erases those too. The entry's rows in the lists of the option
 * `derived` go too, and a hook on such a list may still get the deleted row. If you call `derive`
 * yourself, erase each row as well. What an action, a hook or a job has copied into a plan or a
 * step's result can stay for 60 days.
 *
 * @throws `ERR_OPTIONS`, and the errors of a delete that needs a majority of the owners
 *
 * @example await eraseEntry(peer, items, 'milk')
 */
export function eraseEntry(
  peer: Peer,
  collection: { readonly list: string },
  id: string
): Promise<void> {
  return eraseEntryOn(namesUnder, peer, collection, id)
}
