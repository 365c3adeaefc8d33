/**
 * What `dynamesh start` adds to its peer for operators: the metrics port, and the calls of the
 * control socket.
 *
 * The *control socket* is the local socket by which other commands on this machine reach the peer.
 * `ringTools` has the calls that it serves beyond the peer's own methods.
 */
import type { ControlledPeer } from '../../platforms/nodejs/control/controlled-peer.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import { printableJson } from '../../store/support/escape.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { metricsHost } from './metrics-flags.ts'

/**
 * Returns `peer` with the calls of the control socket added to it. With `--metrics-port`, it also
 * serves metrics until `signal` aborts. `data` is the peer's data folder, whose disk space is among
 * the metrics.
 */
export async function operate(
  peer: Peer,
  data: string,
  invocation: Invocation,
  terminal: Terminal,
  signal: AbortSignal
): Promise<ControlledPeer> {
  // Imported late, so that printing the help does not load the store.
  const [{ ringTools }, { metricsServer }] = await Promise.all([
    import('../../platforms/nodejs/control/ring-tools.ts'),
    import('./metrics-server.ts')
  ])
  const port = invocation.number('metrics-port')
  const metrics =
    port === undefined ? undefined : await metricsServer(peer, data, metricsHost(invocation), port)
  if (metrics !== undefined) {
    signal.addEventListener('abort', () => metrics.close())
    if (invocation.switch('json'))
      await terminal.print(printableJson({ event: 'metrics', url: metrics.url })).catch(() => {})
    else if (!invocation.switch('quiet')) terminal.note(`metrics at ${metrics.url}`)
  }
  return Object.assign(peer, ringTools(peer), metrics?.calls)
}
