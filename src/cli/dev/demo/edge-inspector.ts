/** Runs in each server of the demo, so that the page can name it in clocks, and show its hints. */
import { readFile, writeFile } from 'node:fs/promises'
import type { Peer } from '../../../store/api/peer.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

/** The demo sets it for its servers. It names the file with the minting ids of earlier runs. */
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
