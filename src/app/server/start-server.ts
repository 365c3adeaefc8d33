/**
 * Implements `startServer`, which keeps one server for each data folder in a process. Next.js loads
 * a module once for each route, and again after each edit, and each copy calls `startServer`. A
 * later call starts no second server. It only replaces the app's code in the running one (its
 * *rules*, such as the login, the model, the actions and the jobs), because the newest copy has the
 * newest code.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { mustKeepRolesInUse } from '../members/dropped-roles.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { keepPruning, moveUploads } from './files-bucket.ts'
import type { AnyServerOptions, ServicesHost } from './services.ts'
import { RunningServer, type Store } from './running-server.ts'
import { settingsOf, type Settings } from './settings.ts'

/** What a server needs of its platform. */
export interface Host extends ServicesHost {
  readonly openStore: (settings: Settings) => Promise<Store>
  readonly stopAtSignals: (app: RunningServer['app']) => void
}

/**
 * For each folder, a promise of its server, which resolves when the latest call of `startServer`
 * for that folder has ended. The map is global, because bundles may have several copies of this
 * file.
 */
type Servers = Map<string, Promise<RunningServer | undefined>>
const serversKey = Symbol.for('dynamesh.servers')

/** The public `startServer` calls this with its platform as `host`. */
export async function startServerOn(
  host: Host,
  given: AnyServerOptions
): Promise<RunningServer['app']> {
  const settings = settingsOf(given)
  const { folder, filesBucket: storage } = settings
  const options = storage ? { ...given, files: { ...given.files, storage } } : given
  const servers = ((globalThis as { [serversKey]?: Servers })[serversKey] ??= new Map() as Servers)
  // The calls for one folder run in turn, as a chain of promises. A call that fails leaves the
  // server from before it in the map.
  const before = servers.get(folder) ?? Promise.resolve(undefined)
  const starting = before.then(running => startOrUpdate(host, running, settings, options))
  servers.set(
    folder,
    starting.catch(() => before)
  )
  return (await starting).app
}

async function startOrUpdate(
  host: Host,
  running: RunningServer | undefined,
  settings: Settings,
  options: AnyServerOptions
): Promise<RunningServer> {
  const checkRoles = (peer: Peer): Promise<void> =>
    mustKeepRolesInUse(peer, options.model ?? options.teams, text => settings.logger.warn(text))
  if (running !== undefined && running.stopping === undefined) {
    const { cluster } = running.app.peer
    if (cluster !== settings.cluster)
      throw new StoreError(
        'ERR_STORE_CLUSTER',
        `This process runs the cluster ${JSON.stringify(cluster)} on ${settings.folder}. Use that name, or another folder.`
      )
    await checkRoles(running.app.peer)
    // The app may have been stopped during that check.
    if (running.stopping !== undefined) return startOrUpdate(host, running, settings, options)
    running.replaceRules(options)
    return running
  }
  await running?.stopping?.catch(() => undefined)
  const store = await host.openStore(settings)
  try {
    await checkRoles(store.peer)
    const { filesBucket, backup, logger } = settings
    // If the app stores its files in a bucket, the uploads that are still in the data folder move
    // there. With a backup, the bucket keeps deleted files for the backup's retention time, and
    // `keepPruning` removes the older ones in the background.
    if (filesBucket)
      await moveUploads(store.uploads, filesBucket, store.backup?.uploads, text =>
        logger.warn(text)
      )
    if (filesBucket && backup)
      void keepPruning(filesBucket, backup.retentionMs, abortOnStop(store.peer).signal, text =>
        logger.warn(text)
      )
    const server = new RunningServer(host, store, settings, options)
    await server.ready()
    host.stopAtSignals(server.app)
    return server
  } catch (error) {
    await store.close().catch(() => undefined)
    throw error
  }
}
