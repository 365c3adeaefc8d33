/**
 * Starts the peer inside an app's server process. It restores the data folder if necessary, opens
 * it, starts the continuous backup, and joins the other machines. The peer has the role `operator`,
 * and the command line reaches it through a control socket in that folder.
 *
 * An app server that only joins other servers has no store (`stores` is false). Its peer runs in
 * memory, and it tunnels its devices' WebSockets to a server that has a store.
 */
import { createReadStream } from 'node:fs'
import { chmod, rm } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { performance as loop } from 'node:perf_hooks'
import process from 'node:process'
import type { Duplex } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { filesystemError } from '../../../adapters/filesystem/filesystem-error.ts'
import { syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { giveWayToConnections } from '../../../adapters/filesystem/waiting-connections.ts'
import type { HandedSockets } from '../../../adapters/libp2p/admission/handed-sockets.nodejs.ts'
import { loadTransports, nodejsTransports } from '../../../adapters/libp2p/transports.nodejs.ts'
import { pausedBy, pauseKey } from '../../../app/keys/action-keys.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { PeerOptions } from '../../../store/api/options.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'
import { endEarlierTickets } from '../../../store/peer/operations/earlier-tickets.ts'
import {
  allowIslandMode,
  refuseClientsIfExpired,
  type IslandState
} from '../../../store/peer/operations/island-mode.ts'
import { Monitor } from '../../../store/peer/operations/monitor.ts'
import { loadReunion } from '../../../store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../store/peer/peer.ts'
import { startPeer } from '../../../store/peer/service/start.ts'
import type { BackupSettings } from '../../../store/support/bucket.ts'
import type { Live } from '../../../store/support/live.ts'
import { markRestored } from '../../../store/support/restore-mark.ts'
import { issueTicket } from '../authority.ts'
import { ringTools } from '../control/ring-tools.ts'
import { controlServer } from '../control/server.ts'
import { platformWith } from '../platform-parts.ts'
import { restoreFolder, importUnpacked } from '../backup/restoring.ts'
import { recordBackupGap, startBackup, type ServerBackup } from '../backup/server-backup.ts'
import {
  needsRestore,
  openAppFolder,
  type AppFolder,
  type FolderSettings
} from '../app-folder/folder.ts'
import { appNames } from '../app-folder/layout.ts'
import { mustBeOnVolume } from '../../../adapters/buckets/volume.ts'
import { checkReturningMachine, startNewMachine } from './machines.ts'
import { ReturningTabs } from './returning-tabs.ts'
import { passWebSocket, requestForPeer } from './web-sockets.ts'

export interface StoreSettings extends FolderSettings {
  readonly proxies: readonly string[]
  readonly folderWaitMs: number
  readonly islandMs: number | undefined
  readonly backup: BackupSettings | undefined
  readonly declinesBackup: boolean
  readonly logger: Logger
  readonly peer: Partial<PeerOptions>
}

export interface AppStore extends Pick<
  AppFolder,
  'key' | 'authority' | 'keyMadeAtMs' | 'takesAllDevices' | 'hasUnconfirmedSecrets'
> {
  readonly peer: Peer
  readonly uploads: string
  readonly backup: ServerBackup | undefined
  readonly island: Live<IslandState> | undefined
  isHealthy(): boolean
  isReady(): boolean
  /** How long a reconnecting tab must wait, or 0 (`returning-tabs.ts`). */
  tabWaitMs(): number
  /** Makes bulk writes of the command line wait while the app's backlog is long. */
  paceImportsBy(backlog: () => number): void
  passWebSocket(request: IncomingMessage, socket: Duplex, head: Buffer): void
  close(): Promise<void>
}

/**
 * The peer's *inner* listener. Devices connect to the app's own HTTP port, and the app hands their
 * WebSockets to this listener. Its own port therefore carries no traffic. It is needed all the
 * same, because libp2p accepts sockets, and relays for members, only while it has a listener.
 */
const innerListener = {
  listen: '/ip4/127.0.0.1/tcp/0/ws',
  form: /^\/ip4\/127\.0\.0\.1\/tcp\/\d+\/ws\//
}
const lockedRetryMs = 200
/**
 * For this long after a start, the storage pauses its scans and commits while new connections wait
 * to be accepted. Otherwise a health check could wait for seconds behind the reconnecting tabs. All
 * tabs have reconnected by the end of this time.
 */
const givingWayMs = 120_000

export function openAppStore(settings: StoreSettings): Promise<AppStore> {
  return open(settings).catch((error: unknown) => {
    throw filesystemError(error, 'open', settings.folder)
  })
}

async function open(settings: StoreSettings): Promise<AppStore> {
  const { folder, logger, islandMs } = settings
  let handedSockets: HandedSockets | undefined
  const platform = platformWith({
    transports: {
      ...nodejsTransports,
      load: needs => loadTransports(needs, sockets => (handedSockets = sockets))
    },
    // The inner listener's address is not published. It is a loopback address, which a device would
    // dial on its own machine.
    published: addresses => addresses.filter(address => !innerListener.form.test(address))
  })
  const backupStart = settings.backup && {
    backup: settings.backup,
    waitMs: settings.folderWaitMs,
    warn: (message: string) => logger.warn(message)
  }
  if (await needsRestore(settings)) {
    if (backupStart) await restoreFolder(backupStart, settings)
    else if (!settings.startAnew) await mustBeOnVolume(folder, process.env)
  }
  // Each attempt looks at the folder again, since the process before it may have changed it.
  const [opened, peer] = await retryWhileLocked(settings, () =>
    openFolderAndPeer(settings, platform)
  )
  const { key, authority, stores, restored } = opened
  let backup: ServerBackup | undefined
  // `backup.stop()` also stops the peer, so only one of the two is called.
  const stop = (): Promise<void> => (backup ?? peer).stop()
  try {
    if (islandMs !== undefined) await refuseClientsIfExpired(peer, islandMs)
    // These folders hold the peer's key, and all users' data and names, so only their owner may
    // read them.
    for (const name of [appNames.store, appNames.uploads])
      await chmod(join(folder, name), 0o700).catch(() => undefined)
    if (restored !== undefined) await importRestored(peer, restored, settings)

    // One of several machines that comes back with its own data is checked before it connects.
    const isReturning = settings.machines.length > 0 && !opened.isNewMachine
    const connect = isReturning ? await checkReturningMachine(peer, settings) : undefined
    await opened.writeLabel()
    if (backupStart && stores) backup = await startBackup(peer, backupStart, folder)
    else
      await recordBackupGap(
        peer,
        message => logger.warn(message),
        process.env,
        settings.declinesBackup
      )
    // Once a returning machine connects, the others send it writes at once. It cannot take them
    // until the app has given this peer its model, which happens after this function. So it
    // connects as late as possible, to keep the wait of those writes short.
    await connect?.()
    const island = islandMs === undefined ? undefined : await allowIslandMode(peer, islandMs)
    // After a restore, the tickets that were issued before it are invalidated. That takes a read of
    // the restore's record. Only a server that is alone waits for it, since that server needs no
    // other peer's answer.
    const earlierTicketsEnded = endEarlierTickets(peer).catch(() => undefined)
    const isOnlyServer = stores && peer.members().every(({ self, durable }) => self || !durable)
    if (isOnlyServer) await earlierTicketsEnded

    // The peer is ready. What follows serves the command line and the HTTP server.
    const controlled = Object.assign(peer, ringTools(peer), { backup })
    const control = await controlServer(controlled, folder)
    const tabs = new ReturningTabs(platform.clock, () => ({
      handshakes: handedSockets?.pendingConnections ?? 0,
      // Bun and Deno may not know the idle time.
      idleMs: loop.nodeTiming?.idleTime || loop.now()
    }))
    const stopGivingWay = giveWayToConnections()
    setTimeout(stopGivingWay, givingWayMs).unref()
    const monitor = new Monitor(peer)
    return {
      peer,
      key,
      authority,
      keyMadeAtMs: opened.keyMadeAtMs,
      takesAllDevices: opened.takesAllDevices,
      hasUnconfirmedSecrets: opened.hasUnconfirmedSecrets,
      uploads: join(folder, appNames.uploads),
      backup,
      island,
      isHealthy: () => monitor.health().healthy,
      isReady: () => monitor.health().ready,
      tabWaitMs: () => tabs.nextWaitMs(),
      paceImportsBy: backlog => void Object.assign(controlled, { backlog }),
      passWebSocket: (request, socket, head) =>
        stores && handedSockets
          ? handedSockets.take(requestForPeer(request), socket, head)
          : void passWebSocket(request, socket, head, gatewaysOf(peer)),
      close: () => control.close(() => (stores ? stop() : leave(peer)))
    }
  } catch (error) {
    await stop().catch(() => undefined)
    throw error
  }
}

async function openFolderAndPeer(
  settings: StoreSettings,
  platform: ReturnType<typeof platformWith>
): Promise<readonly [AppFolder, Peer]> {
  const opened = await openAppFolder(settings)
  if (opened.isKeyNew && !settings.startAnew) logFirstStart(settings)
  const start = async (): Promise<Peer> =>
    new PublicPeer(await startPeer(platform, peerOptions(settings, opened)), loadReunion)
  const peer = await (opened.isNewMachine ? startNewMachine(settings, start) : start())
  return [opened, peer]
}

/**
 * Records in the log when the folder was empty, because a lost volume looks like a first start. It
 * is a warning, since the default logger prints nothing else.
 */
function logFirstStart({ folder, backup, logger }: StoreSettings): void {
  const aboutBackup = backup
    ? `Its backup begins in ${backup.bucket.location}, which had none.`
    : 'Keep this folder, and back it up.'
  logger.warn(`First start: ${folder} now has an empty store and a new key. ${aboutBackup}`)
}

function peerOptions(
  settings: StoreSettings,
  { key, authority, stores, isNewMachine }: AppFolder
): PeerOptions {
  const { cluster, peer, logger } = settings
  // An app server without a store listens on all interfaces. It cannot count on dialling the first
  // app server, which publishes no address, so that server must be able to dial it.
  const role = stores
    ? {
        storage: join(settings.folder, appNames.store),
        // A listener with port 0 first tries the ports of the last run. The inner listener comes
        // last, so that it takes no other's port.
        listen: [...(peer.listen ?? []), innerListener.listen]
      }
    : { storage: 'memory', weight: 0, listen: peer.listen ?? ['/ip4/0.0.0.0/tcp/0'] }
  return {
    ...peer,
    ...role,
    cluster,
    logger,
    join: isNewMachine ? [...settings.join, ...settings.machines] : settings.join,
    proxies: ['127.0.0.1', '::1', ...settings.proxies],
    authority: [authority, ...settings.earlierAuthorities],
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
  }
}

/**
 * Retries while the folder is locked: a deploy starts the new process before the old one has ended.
 */
async function retryWhileLocked<Started>(
  settings: StoreSettings,
  start: () => Promise<Started>
): Promise<Started> {
  const { folder, folderWaitMs, logger } = settings
  const endMs = performance.now() + folderWaitMs
  for (let attempt = 0; ; attempt++) {
    try {
      return await start()
    } catch (cause) {
      if (!isStoreError(cause) || cause.code !== 'ERR_STORE_LOCKED') throw cause
      if (performance.now() >= endMs) throw inUseError(folder, cause)
    }
    if (attempt === 0) logger.warn(`Another process uses ${folder}. Waiting until it has ended.`)
    await pause(lockedRetryMs)
  }
}

const inUseError = (folder: string, cause: StoreError): StoreError =>
  new StoreError(
    'ERR_STORE_LOCKED',
    `Another process still uses ${folder}. One process runs on a folder, so stop the other one, ` +
      'and give a process manager such as PM2 a single instance. A second app server needs a ' +
      'folder of its own, and DYNAMESH_MACHINES or DYNAMESH_JOIN.',
    { cause, details: { location: folder } }
  )

/**
 * Imports the store that a restore has left in the folder, before any device is served. The file is
 * deleted last, so the next start repeats an import that was cut off.
 */
async function importRestored(peer: Peer, file: string, settings: StoreSettings): Promise<void> {
  if (!(await importUnpacked(peer, settings))) await importFile(peer, file, settings)
  else if (settings.backup === undefined) await pauseRehearsal(peer, settings)
  await rm(file)
  await syncFolder(settings.folder)
  await rm(join(settings.folder, appNames.origin), { force: true })
}

/**
 * A folder from the continuous backup that starts without that backup is a rehearsal, or a look at
 * old data. The real app still runs, so this copy must not send its due mails a second time, or
 * delete the files in its bucket (`app/server/rehearsal.ts`).
 */
async function pauseRehearsal(peer: Peer, { folder, logger }: StoreSettings): Promise<void> {
  await peer.update(pauseKey, () => pausedBy.rehearsal)
  logger.warn(
    'This restored copy runs without its backup, so its actions, jobs and hooks are paused, and ' +
      'it deletes no file outside its folder. ' +
      `If it is to be the real app, run "dynamesh actions resume --data ${folder}".`
  )
}

async function importFile(peer: Peer, file: string, settings: StoreSettings): Promise<void> {
  // If this server joins others, those have gone on since the backup. An old backup must not bring
  // back what they have deleted, so its stale copies are skipped.
  const stale = settings.join.length > 0 ? 'skip' : 'restore'
  const { skipped } = await peer.import(createReadStream(file), { stale })
  if (skipped > 0 && !peer.members().some(({ self, durable }) => durable && !self))
    throw noServersError(file)
  if (skipped > 0)
    settings.logger.warn(
      `The backup is old, so the data come from the servers in DYNAMESH_JOIN, and ${skipped} of its ` +
        'copies are left out. If those servers have lost their data too, restore their backups.'
    )
  await markRestored(peer, { backupAtMs: await madeAtMs(file) })
}

async function madeAtMs(file: string): Promise<number | undefined> {
  for await (const { head } of readBackup(createReadStream(file))) return head.wallMs
  return undefined
}

const noServersError = (file: string): StoreError =>
  new StoreError(
    'ERR_BACKUP_STALE',
    `${file} is old, so the data should come from the servers in DYNAMESH_JOIN, but none of them ` +
      'answers. Start them. If they are lost too, start once without DYNAMESH_JOIN, which takes ' +
      'in the whole backup.'
  )

/**
 * Returns the addresses of the servers to which a device's WebSocket can be passed, which are those
 * that store data. The list begins at a random server, to spread the connections.
 */
function gatewaysOf(peer: Peer): readonly string[] {
  const servers = peer
    .members()
    .filter(({ durable, reachability }) => durable && reachability === 'reachable')
  const first = Math.floor(Math.random() * servers.length)
  return [...servers.slice(first), ...servers.slice(0, first)].flatMap(server => server.addresses)
}

/**
 * A peer without a store has a new identity at each start, so it leaves the cluster when it stops.
 * If that fails, the servers evict it later.
 */
const leave = (peer: Peer): Promise<void> =>
  peer.leave({ signal: AbortSignal.timeout(5000) }).catch(() => peer.stop())
