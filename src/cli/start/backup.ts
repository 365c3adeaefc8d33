/**
 * Starts the peer of `dynamesh start` together with its continuous backup. An empty server that
 * joins no other is first restored from that backup.
 */
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { backupSettingsOf } from '../../app/server/backup/options.ts'
import { createPeer } from '../../entry/nodejs.ts'
import { mustBeOnVolume } from '../../adapters/buckets/volume.ts'
import { restoreServer } from '../../platforms/nodejs/backup/restoring.ts'
import {
  recordBackupGap,
  startBackup,
  type BackedUpPeer,
  type BackupStart
} from '../../platforms/nodejs/backup/server-backup.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { endEarlierTickets } from '../../store/peer/operations/earlier-tickets.ts'
import { startsAnew } from '../../store/support/start-anew.ts'
import { isJoining } from '../access/cluster-options.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/** `prepare` gets the peer as soon as it listens. If the start fails, the peer is stopped. */
export async function startBackedUpPeer(
  invocation: Invocation,
  terminal: Terminal,
  options: PeerOptions & { readonly storage: string },
  prepare: (peer: Peer) => Promise<void>
): Promise<BackedUpPeer> {
  const { storage: data, logger } = options
  const variables = terminal.environment
  const backup = backupSettingsOf(invocation.text('backup'), { variables, data })
  const warn = (message: string): void => logger?.warn(message)
  // `waitMs` is how long to wait for another server to release its lease on the backup.
  const start = backup && { backup, waitMs: 0, warn }
  const isAlone = !isJoining(invocation, terminal)
  // Every store has the file `FORMAT`.
  const isNew = !existsSync(join(data, 'FORMAT')) || existsSync(markerIn(data))
  if (isNew && isAlone && start) await restoreUnreachable(start, options)
  // A server that joins others needs a volume too, since one deploy may replace them all.
  if (isNew && !start && options.weight !== 0 && !startsAnew(variables))
    await mustBeOnVolume(data, variables)

  const peer = await createPeer(options)
  try {
    await prepare(peer)
    if (start === undefined) {
      // If this server had a backup before, that backup will lack the commits of this run. The
      // server records that, so that a later restore can warn of the gap.
      await recordBackupGap(peer, warn, variables)
      return peer
    }
    // A store may also be empty because its earlier starts lacked the backup's variables.
    if (isAlone && !isNew) await restoreServer(start, peer)
    // A device's ticket (access token) from before a restore may grant access of which the
    // restored data knows nothing. So if this server was ever restored, it refuses such tickets,
    // at this start and at each later one. The same call makes the server tell each device of the
    // restore, in its handshake.
    endEarlierTickets(peer).catch(() => undefined)
    return Object.assign(peer, { backup: await startBackup(peer, start) })
  } catch (error) {
    await peer.stop()
    throw error
  }
}

/** This empty file exists until a restore has ended, so that the next start repeats a broken one. */
const markerIn = (data: string): string => join(data, 'restoring')

/**
 * Restores through a peer that listens nowhere. Open tabs reconnect as soon as the port is open, and
 * a store that is still empty would tell them that their keys do not exist.
 */
async function restoreUnreachable(
  start: BackupStart,
  options: PeerOptions & { readonly storage: string }
): Promise<void> {
  await using peer = await createPeer({ ...options, listen: [], announce: [] })
  await writeFile(markerIn(options.storage), '', { flush: true })
  await restoreServer(start, peer)
  await rm(markerIn(options.storage))
}
