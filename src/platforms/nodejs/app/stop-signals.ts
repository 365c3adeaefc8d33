/**
 * Stops an app's servers at `SIGTERM` and `SIGINT`, if the app does not listen for that signal.
 * Node.js would end the process at once, so each deploy would cut running jobs off, and keep the
 * last writes from the backup.
 */
import { constants } from 'node:os'
import process from 'node:process'
import type { Peer } from '../../../store/api/peer.ts'

interface Server {
  readonly peer: Peer
  stop(): Promise<void>
}

const signals = ['SIGTERM', 'SIGINT'] as const
/**
 * The set is global, because bundles may have several copies of this file. Each copy would take the
 * listener of another for the app's.
 */
const serversKey = Symbol.for('dynamesh.servers to stop')

export function stopAtSignals(server: Server): void {
  const shared = globalThis as { [serversKey]?: Set<Server> }
  const servers = shared[serversKey] ?? new Set()
  if (shared[serversKey] === undefined)
    // The listener comes first, and is removed before it runs. So it sees the app's `once`
    // listeners, and a library that ends the process only as the sole listener still does that.
    for (const signal of signals)
      process.prependOnceListener(signal, () => {
        if (process.listenerCount(signal) === 0) void stopAndEnd(servers, signal)
      })
  shared[serversKey] = servers.add(server)
  server.peer.stopped().subscribe(reason => {
    // The backup goes on after the peer has stopped, and `stop` waits for it.
    if (reason !== undefined)
      void Promise.allSettled([server.stop()]).then(() => servers.delete(server))
  })
}

async function stopAndEnd(servers: Set<Server>, signal: (typeof signals)[number]): Promise<void> {
  const stops = await Promise.allSettled([...servers].map(server => server.stop()))
  if (stops.some(({ status }) => status === 'rejected')) process.exit(1)
  process.kill(process.pid, signal)
  // The first process of a container is not ended by a signal that it does not handle.
  process.exit(128 + constants.signals[signal])
}
