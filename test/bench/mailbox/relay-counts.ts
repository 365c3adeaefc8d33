/** What the relay has counted, so that no figure rests on a member's own word. */
import type { Relay } from '../../../src/entry/relay.ts'

/** The sum of a metric over its labels. */
export function counted(relay: Relay, name: 'requests_total' | 'stored_bytes'): number {
  return relay
    .metrics()
    .split('\n')
    .filter(line => line.startsWith(`dynamesh_relay_mailbox_${name}`))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}
