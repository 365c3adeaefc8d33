/**
 * Bootstraps an app that runs on several equal machines, and guards against split brain. A new
 * machine waits until it has copied the data. A returning one checks that the machines which answer
 * belong to its cluster.
 *
 * Machines reach each other through the app's own port, which opens only after this step. So a
 * machine that answers has the data, and two empty machines can never meet and found an empty
 * cluster.
 */
import { reservedKeys } from '../../../app/keys/reserved-keys.ts'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { syncFolder } from '../../../adapters/filesystem/make-folder.ts'
import { fetchPeerList } from '../../../adapters/libp2p/peer-list.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { accountsPrefix } from '../../../dynamo/core/members/grants.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import { keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { intactPages } from '../../../store/engine/disk/intact-rows.ts'
import { entryPeersOf } from '../../../store/engine/driver/connectivity.ts'
import { runOf } from '../../../store/peer/service/direct-link.ts'
import { readCheckpoint } from '../../../store/backup/checkpoint.ts'
import type { FolderSettings } from '../app-folder/folder.ts'
import { appNames } from '../app-folder/layout.ts'

interface MachineSettings extends FolderSettings {
  readonly folderWaitMs: number
  readonly logger: Logger
}

const waitsMs = { answer: 3000, retry: 500, connect: 10_000, poll: 50 } as const

/** Starts the peer of a machine without data, and resolves when it has copied the others' data. */
export async function startNewMachine(
  settings: MachineSettings,
  start: () => Promise<Peer>
): Promise<Peer> {
  const { folder, folderWaitMs, logger } = settings
  logger.warn(`${folder} has no data yet. The app starts once the other machines have sent theirs.`)
  // Until another machine answers, the folder stays empty, so that it can still be restored from
  // the backup.
  const endMs = performance.now() + folderWaitMs
  while ((await answeringPeers(settings)).length === 0) {
    if (performance.now() >= endMs) throw noMachineError(settings)
    await pause(waitsMs.retry)
  }
  // The marker file is there until the copy is complete. So after a crash, a folder with half of
  // the data is not taken for one that has it all.
  const markerFile = join(folder, appNames.joining)
  await writeFile(markerFile, '', { flush: true })
  await syncFolder(folder)
  const peer = await start().catch((error: unknown) => {
    throw isStoreError(error) && error.code === 'ERR_NOT_ADMITTED' ? refusedError(error) : error
  })
  try {
    await awaitBootstrap(peer, settings)
    await rm(markerFile)
    await syncFolder(folder)
    return peer
  } catch (error) {
    await peer.stop()
    throw error
  }
}

/**
 * Waits until the peer has copied the data. That may take any time. It fails only when no other
 * machine has been reachable for the whole timeout.
 */
async function awaitBootstrap(peer: Peer, settings: MachineSettings): Promise<void> {
  const timeoutMs = Math.max(settings.folderWaitMs, waitsMs.connect)
  let heardAtMs = performance.now()
  for (;;) {
    const isReaching = reachableMachines(peer).length > 0
    if (isReaching && peer.status().state === 'up') return
    if (isReaching) heardAtMs = performance.now()
    else if (performance.now() - heardAtMs > timeoutMs) throw noMachineError(settings)
    await pause(waitsMs.poll)
  }
}

/**
 * Checks that a machine with data belongs to the machines that answer, and returns the function
 * that connects it. Call it before the peer has dialled anybody, because two clusters with one name
 * and one key would merge when they meet. If nobody answers, the machine starts anyway, since after
 * a power cut one has to be the first.
 */
export async function checkReturningMachine(
  peer: Peer,
  settings: MachineSettings
): Promise<() => Promise<void>> {
  const answering = await answeringPeers(settings)
  if (answering.includes(peer.peerId)) throw copiedError(settings)
  const known = answering.filter(id => peer.members().some(({ peerId }) => peerId === id))
  // The exception to starting anyway: a blank store must not be the first of several machines.
  if (answering.length === 0 && settings.machines.length > 1 && (await isBlank(peer)))
    throw noMachineError(settings)
  if (answering.length === 0)
    settings.logger.warn(`${noAnswer(settings)} This machine starts with the data that it has.`)
  else if (known.length === 0) throw foreignError(settings)
  return async () => {
    peer.join(settings.machines)
    const endMs = performance.now() + waitsMs.connect
    while (!known.every(id => reachableMachines(peer).includes(id)) && performance.now() < endMs)
      await pause(waitsMs.poll)
  }
}

/**
 * True for a store that has met no other machine, has written no backup, and has no user's data.
 * Such a store must not be the first to start. It would serve empty lists, and the machines with
 * the data would then refuse to start, because they do not know it (`foreignError`).
 */
async function isBlank(peer: Peer): Promise<boolean> {
  const { storage } = runOf(peer)
  if (peer.members().some(({ self, durable }) => durable && !self)) return false
  // `noted` is the number of the last piece of the backup whose rows this store has.
  if ((await readCheckpoint(storage)).noted !== undefined) return false
  for await (const page of intactPages(storage, { prefix: prefixes.row }, () => {}))
    if (page.some(({ key }) => isUserData(toMapKey(keyOfRow(key))))) return false
  return true
}

/**
 * Returns true for a key with users' data. The other keys that begin with `@` are the library's
 * own, which it also writes in an empty app.
 */
const isUserData = (key: string): boolean =>
  !key.startsWith('@') ||
  key.startsWith(accountsPrefix) ||
  key.startsWith(`${reservedKeys.membersOfTeam}:`)

async function answeringPeers({ machines }: MachineSettings): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(waitsMs.answer)
  const lists = await Promise.allSettled(
    machines.map(url => fetchPeerList(url, signal, systemClock()))
  )
  return entryPeersOf(lists.flatMap(list => ('value' in list ? list.value.addresses : [])))
}

/**
 * Returns the ids of the durable members that the peer reaches. Throws if the peer has stopped, or
 * is refused.
 */
function reachableMachines(peer: Peer): readonly string[] {
  const stopped = peer.stopped().snapshot()
  if (stopped !== undefined) throw stopped
  const { refusal } = peer.status()
  if (refusal !== undefined) throw refusedError(refusal)
  return peer
    .members()
    .filter(({ durable, reachability }) => durable && reachability === 'reachable')
    .map(({ peerId }) => peerId)
}

const noAnswer = ({ machines }: MachineSettings): string =>
  `No other machine answers at ${machines.join(', ')}. Check DYNAMESH_MACHINES and the firewall, ` +
  'and that the app there listens on that address, as with HOST=0.0.0.0.'

const noMachineError = (settings: MachineSettings): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${settings.folder} lacks the app's data. ${noAnswer(settings)} If the app is new, or all its ` +
      'machines are lost, first start one machine without DYNAMESH_MACHINES, until it has data.'
  )

const refusedError = ({ code, message }: Pick<StoreError, 'code' | 'message'>): StoreError =>
  new StoreError(
    code,
    'The other machines do not let this one in. Give all machines the same DYNAMESH_KEY and the ' +
      `same option cluster. The first machine has the key in the file "${appNames.key}" of its folder. ${message}`
  )

const emptyAdvice =
  'move the folder away and keep it, and this machine gets its data from the others'

const foreignError = ({ folder }: MachineSettings): StoreError =>
  new StoreError(
    'ERR_STORE_CLUSTER',
    `${folder} is of another cluster: it knows none of the machines that answer. Check ` +
      `DYNAMESH_MACHINES, and compare the data of both sides. If this folder has the right data, ` +
      `stop those machines, and start this one first. Only if they have it, ${emptyAdvice}.`
  )

const copiedError = ({ folder }: MachineSettings): StoreError =>
  new StoreError(
    'ERR_DUPLICATE_IDENTITY',
    `${folder} is a copy of the folder of a running machine. Each needs its own, so ${emptyAdvice}.`
  )
