/** Puts a simulated server back to a backup, and starts it as `startServer` does after a restore. */
import { vi } from 'vitest'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Peer } from '../../../src/entry/public.ts'
import { endEarlierTickets } from '../../../src/store/peer/operations/earlier-tickets.ts'
import { markRestored } from '../../../src/store/support/restore-mark.ts'
import type { GuardedCluster } from '../authority.ts'

/** Returns the function that restores. The `devices` are closed then, and the test starts them again. */
export function backUp(
  cluster: GuardedCluster,
  server: PeerId
): (devices: readonly PeerId[], prepare?: (peer: Peer) => unknown) => Promise<void> {
  const { storage, clock } = cluster.peer(server)
  const [backup, backupAtMs] = [storage.snapshot(), clock.wallMs()]
  cluster.tellOfRefusals(server)
  return async (devices, prepare) => {
    for (const device of devices) await cluster.stop(device)
    cluster.crash(server)
    storage.restore(backup, 'files')
    await cluster.restart(server)
    const now = vi.spyOn(Date, 'now').mockImplementation(() => Math.floor(clock.wallMs()))
    await cluster
      .ask(server, async peer => {
        prepare?.(peer)
        await markRestored(peer, { backupAtMs })
        await endEarlierTickets(peer)
      })
      .finally(() => now.mockRestore())
    await cluster.run(1000)
  }
}
