/**
 * Runs `dynamesh/inspect` in each server (*edge*) of the demo. The page shows vector clocks, whose
 * entries are opaque ids. The inspector tells the page which of those ids are this server's, so
 * that it can show the server's name instead, and also reports the server's pending hinted
 * handoffs. The ids are saved in a file, because clocks still have those of earlier runs.
 */
import { readFile, writeFile } from 'node:fs/promises'
import type { Peer } from '../../../store/api/peer.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

/**
 * The environment variable that the demo sets for its servers. It names the file with the ids that
 * earlier runs have used in vector clocks.
 */
export const inspectorVariable = 'DYNAMESH_DEMO_COORDINATORS'

export async function inspectInDemo(peer: Peer, { environment }: Terminal): Promise<void> {
  const file = environment[inspectorVariable]
  if (file === undefined) return
  const { inspectPeer } = await import('../../../entry/inspect.ts')
  // If the file cannot be read or written, old clocks show an id in place of this server's name.
  const saved = await readFile(file, 'utf8').catch(() => undefined)
  const coordinators = inspectPeer(peer, { saved }).coordinators.snapshot()
  await writeFile(file, JSON.stringify(coordinators)).catch(() => undefined)
}
