/** The login route of the simulated app, which gives each peer its ticket. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { issuedTicket } from '../../../src/store/engine/access/issuing.ts'
import type { TicketGrant, TicketOptions } from '../../../src/store/api/access.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { PeerClock } from '../../../src/simulation/cluster/peer-clock.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'
import { simulatedSigner } from '../../../src/simulation/cluster/simulated-identity.ts'
import { lists, type List } from './app.ts'

/**
 * A `reader` may not write carts. A `visitor`, whose login has expired, may touch no list. For one
 * that is `signed out` the route fails.
 */
export type Login = 'user' | 'reader' | 'visitor' | 'signed out'

const authority = `12D3KooW${'key'.padStart(44, 'x')}` as PeerId

export function mayWrite(login: Login, list: List): boolean {
  return login === 'user' || (login === 'reader' && list !== 'carts')
}

export function grantsOf(login: Login): readonly TicketGrant[] {
  if (login === 'signed out') throw new Error('The login route does not answer.')
  return login === 'visitor'
    ? []
    : lists.map(list => ({ prefix: list, read: true, write: mayWrite(login, list) }))
}

/** The options with which a peer gets in. `terms` is asked for each ticket. */
export function entryBy(
  cluster: () => Cluster,
  terms: () => Partial<TicketOptions>
): NonNullable<PeerProfile['entry']> {
  return {
    authority,
    ticket: ({ peerId }) => {
      const { configuration, time } = cluster()
      const options = { cluster: configuration.cluster, peerId, ...terms() }
      return issuedTicket(
        simulatedSigner(authority),
        options,
        wallMsAt(time.nowMs, cluster()),
        () => true
      )
    }
  }
}

/** What a right wall clock shows at a moment of virtual time. */
export function wallMsAt(atMs: number, { time }: Cluster): number {
  return new PeerClock(time, atMs - time.nowMs).wallMs()
}
