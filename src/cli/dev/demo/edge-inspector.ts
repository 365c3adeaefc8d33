/**
 * Runs `dynamesh/inspect` in each server (*edge*) of the demo. The page shows vector clocks, whose
 * entries are opaque ids. The inspector's `coordinators` map each such id to the peer that uses it,
 * so that the page can show a server's name instead. The inspector also reports the server's
 * pending hinted handoffs.
 *
 * A server may take a new id when it restarts, while clocks still have its earlier ones. So the map
 * is saved in a file.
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
