/**
 * `dynamesh start --backup`: starts a server's continuous backup. An empty server that joins no
 * other is first restored from that backup.
 */
import { backupSettingsOf } from '../../app/server/backup/options.ts'
import { restoreServer } from '../../platforms/nodejs/backup/restoring.ts'
import {
  recordBackupGap,
  startBackup,
  type ServerBackup
} from '../../platforms/nodejs/backup/server-backup.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { endEarlierTickets } from '../../store/peer/operations/earlier-tickets.ts'
import { isJoining } from '../access/cluster-options.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/**
 * Checks the backup's settings, before the peer starts. Returns a function that starts the backup
 * for the running peer. If that fails, the function stops the peer, and rejects.
 */
export function backingUp(
  invocation: Invocation,
  terminal: Terminal,
  data: string,
  { logger }: PeerOptions
): (peer: Peer) => Promise<ServerBackup | undefined> {
  const backup = backupSettingsOf(invocation.text('backup'), {
    variables: terminal.environment,
    data
  })
  return async peer => {
    const warn = (message: string): void => logger?.warn(message)
    try {
      if (backup === undefined) {
        // If this server had a backup before, that backup will lack the commits of this run. The
        // server records that, so that a later restore can warn of the gap.
        await recordBackupGap(peer, warn)
        return undefined
      }
      // `waitMs` is how long to wait for another server to release its lease on the backup.
      const start = { backup, waitMs: 0, warn }
      if (!isJoining(invocation, terminal)) await restoreServer(start, peer)
      // A device's ticket (access token) from before a restore may grant access of which the
      // restored data knows nothing. So if this server was ever restored, it refuses such tickets,
      // at this start and at each later one. The same call makes the server tell each device of the
      // restore, in its handshake.
      endEarlierTickets(peer).catch(() => undefined)
      return await startBackup(peer, start)
    } catch (error) {
      await peer.stop()
      throw error
    }
  }
}
