/** Three simulated browsers with the option `mailbox`, and their relays. */
import type { ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import type { MailboxPort, RemoteMailbox } from '../../../src/dynamo/ports/mailbox.ts'
import type { LineQuality } from '../../stories/relay/relay-line.ts'
import { SimulatedRelay } from '../../stories/relay/simulated-relay.ts'
import { VisitingGroup } from './visiting-group.ts'

/** It was made for these tests, and guards nothing. */
export const secret = '8k8xf-b878w-en2nq-njvuw-hzpqi'

export function mailboxGroup(urls = ['https://relay.example'], clusterOptions?: ClusterOptions) {
  const group = new VisitingGroup(clusterOptions)
  group.stayMs = 5000
  const { cluster } = group
  const relays = urls.map(() => new SimulatedRelay(cluster.time))
  /** A test may change both between two visits. */
  const options = { secret, relays: urls, mailbox: true }
  const link = { tamper: (port: MailboxPort): Partial<MailboxPort> => port }
  /** By member. The others have a good line. */
  const lines = new Map<string, LineQuality>()
  const connect = (peer: string, url: string, id: string): RemoteMailbox => {
    const relay = relays[urls.indexOf(url)] as SimulatedRelay
    const port = relay.mailbox(id, lines.get(peer))
    const tampered = link.tamper(port)
    // A socket would go around the calls that a test has replaced.
    if (tampered === port) return port
    return { ...port, ...tampered, openSocket: listener => relay.refuseSocket(listener) }
  }
  const invite = (own = options) => group.invite({ mailboxes: { options: own, connect } })
  const [ada, ben, cy] = [invite(), invite(), invite()]
  const relay = relays[0] as SimulatedRelay
  return { group, cluster, relay, relays, options, link, lines, invite, ada, ben, cy }
}
