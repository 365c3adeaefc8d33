/** The flags `--metrics-port` and `--metrics-host`, of a peer or a relay. */
import { usageError } from '../shell/invocation/arguments.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import { checkPort, hostAddress } from './listen.ts'

/**
 * Checks that the port is free. Call this before the peer joins: if the start failed afterwards,
 * the cluster would still list the peer as a member.
 */
export async function checkMetricsPort(invocation: Invocation): Promise<void> {
  const port = invocation.number('metrics-port')
  if (port !== undefined) await checkPort(metricsHost(invocation), port, '--metrics-port')
  else if (invocation.has('metrics-host'))
    throw usageError('--metrics-host needs --metrics-port PORT.')
}

export function metricsHost(invocation: Invocation): string {
  return hostAddress(invocation.text('metrics-host') ?? '127.0.0.1', '--metrics-host')
}
