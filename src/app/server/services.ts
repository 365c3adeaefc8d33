/**
 * The services of a back end that run the app's code: sessions, files, teams, users, actions and
 * jobs. A hot reload in development replaces them all.
 */
import type { Peer } from '../../store/api/peer.ts'
import { serveActions } from '../actions/calls.ts'
import type { ActionServer } from '../actions/types.ts'
import { withBackup, type UploadsBackup } from './backup/saved-uploads.ts'
import { segmentOf, unfolded } from '../../files/reference.ts'
import type { FileStorage } from '../files/server/file-storage.ts'
import { folderStorage } from '../files/server/folder-storage.ts'
import { filesHandler, type FilesHandler, type InnerFilesHandler } from '../files/server/handler.ts'
import type { HttpLogin } from '../http/options.ts'
import { startBackground, type Background } from '../jobs/background.ts'
import { declaredIn } from '../jobs/declarations.ts'
import { sessionHandlerOn, type SessionHandler, type Signer } from '../session/handler.ts'
import { filesPath, sessionPath } from '../session/mesh-paths.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { listOf } from '../model/ids.ts'
import { checkedRules, type AppRules } from '../model/rules.ts'
import { serveTeamsOn, type InnerTeamServer } from '../teams/team-server.ts'
import type { UserServer } from '../members/erasure-types.ts'
import { markDroppedFiles } from '../erasure/file-marks.ts'
import { FileTrash } from '../erasure/file-trash.ts'
import { serveUsersOn } from '../erasure/user-server.ts'
import { sparedInRehearsal } from './rehearsal.ts'
import type { ServerOptions } from './types.ts'

export type AnyServerOptions = ServerOptions<unknown, AppRules | undefined>

/** What the services need of their platform. */
export interface ServicesHost extends Signer {
  readonly namesUnder: NamesUnder
}

export interface Services {
  readonly sessions: SessionHandler<unknown>
  readonly files: FilesHandler<unknown>
  readonly trash: FileTrash | undefined
  readonly teams: InnerTeamServer | undefined
  readonly users: UserServer
  readonly actions: ActionServer | undefined
  readonly background: Background
  readonly origins: readonly string[]
  readonly paths: { readonly sessions: string; readonly files: string }
}

/**
 * Starts all services on `peer`. The promise `serving` resolves once this process serves a request.
 * That tells the app from a maintenance script, which starts the services too, but serves nothing.
 */
export function startServices(
  host: ServicesHost,
  {
    peer,
    key,
    uploads,
    backup
  }: {
    readonly peer: Peer
    readonly key: string
    readonly uploads: string
    readonly backup?: { readonly uploads: UploadsBackup | undefined } | undefined
  },
  options: AnyServerOptions,
  serving: Promise<void>
): Services {
  const { origins, onError, onErase, model, teams: declared = model } = options
  const work = declaredIn(options, declared)
  const paths = {
    sessions: options.session?.path ?? sessionPath,
    files: options.files?.path ?? filesPath
  }

  async function login(request: Request, extra: unknown): Promise<HttpLogin | undefined> {
    const who = await options.login(request, extra)
    if (!who) return undefined
    // A result of another shape is left to the checks of the handlers.
    if (typeof who.user !== 'string') return who as HttpLogin
    const { user, grants = [] } = who
    // The root route of sessions only says who is logged in, so it need not read the user's teams.
    if (new URL(request.url).pathname === paths.sessions) return { ...who, grants }
    const isTeamOfFile = teamsOfFile(request, paths.files)
    return { ...who, grants: (await teams?.grantsOf(user, grants, isTeamOfFile)) ?? grants }
  }

  const shared = { origins, onError }
  const sessions = sessionHandlerOn(host, {
    ...options.session,
    ...shared,
    path: paths.sessions,
    peer,
    key,
    login
  })
  const files = filesHandler({
    ...options.files,
    ...shared,
    // By default only its uploader may delete a file. With a model or teams (`declared`), a role
    // that may delete any entry may delete its photo too. A role whose limits restrict its deletes
    // may delete only its own files (`../members/grants.ts`).
    mayDelete: options.files?.mayDelete ?? (declared && 'writers'),
    path: paths.files,
    storage: storageOf(options, { peer, uploads, backup }),
    login: sessions.login
  })
  const teams =
    declared &&
    serveTeamsOn(host.namesUnder, peer, declared, { renew: sessions.renew, files, onError })
  const users = serveUsersOn(host.namesUnder, peer, { sessions, files, teams, onErase, onError })
  try {
    // The actions come last, so that none is running if an option above is refused.
    const appActions = options.actions?.(peer, teams as never)
    const definitions = teams === undefined ? appActions : { ...appActions, ...teams.actions }
    const actions = definitions && serveActions(peer, definitions, { onError })
    const background = startBackground(
      { peer, teams, namesUnder: host.namesUnder, onError, ...scriptGuards(options, serving) },
      work
    )
    const trash = startTrash(host, peer, files as InnerFilesHandler, options)
    return {
      sessions,
      files,
      trash,
      teams,
      users,
      actions,
      background,
      paths,
      origins: origins ?? []
    }
  } catch (error) {
    teams?.stop()
    users.stop()
    throw error
  }
}

function storageOf(
  { files }: AnyServerOptions,
  { peer, uploads, backup }: Omit<Parameters<typeof startServices>[1], 'key'>
): FileStorage {
  const given = files?.storage
  if (given === undefined) return withBackup(folderStorage(uploads), backup?.uploads)
  // An app that writes its backup is no rehearsal.
  return backup === undefined ? sparedInRehearsal(given, peer) : given
}

/** Only a model says which entries can refer to a file, so an app without one has no trash. */
function startTrash(
  { namesUnder }: ServicesHost,
  peer: Peer,
  files: InnerFilesHandler,
  { model, files: { mayDelete } = {}, onError = printFailedSweep }: AnyServerOptions
): FileTrash | undefined {
  const collections = model && checkedRules(model).model?.collections
  markDroppedFiles(peer, collections, mayDelete === 'nobody' ? undefined : files.noteTrashed)
  if (collections === undefined) return undefined
  const trash = new FileTrash({ peer, namesUnder, collections, files, mayDelete })
  files.useTrash(trash)
  const report = (failure: unknown): void =>
    void (async () => onError(failure))().catch(printFailedSweep)
  void trash.keepSweeping(report)
  return trash
}

function printFailedSweep(error: unknown): void {
  // oxlint-disable-next-line no-console -- Nobody else would learn that deleted files are still there.
  console.error('dynamesh: sweeping deleted files has failed, and is tried again:', error)
}

/**
 * Without the option `jobs` or `onChange`, this process may be a maintenance script. A script must
 * not make the app's stored cron schedules or hooks count as removed, just because it declares none.
 * So that happens only once the process has served a request, which proves it to be the app.
 */
function scriptGuards({ jobs, onChange }: AnyServerOptions, serving: Promise<void>) {
  return {
    provenApp: jobs === undefined ? serving : undefined,
    provenHookless: onChange === undefined ? serving : undefined
  }
}

/**
 * For a request for a file, returns a test of whether its URL names a given team. The login then
 * reads the user's rights in those teams alone, and not in all her teams for each photo. Returns
 * `undefined` for any other request.
 */
function teamsOfFile({ url }: Request, filesAt: string): ((team: string) => boolean) | undefined {
  if (!new URL(url).pathname.startsWith(`${filesAt}/`)) return undefined
  // A request to copy a file has the source's path in its query, with the slashes escaped. They are
  // unescaped, so that the source's team is found too.
  const path = unfolded(url.replaceAll(/%2f/gi, '/'))
  // A team's files have its id, in this encoding, in the group segment of their paths.
  return team => path.includes(segmentOf(listOf('', team), 'group'))
}
