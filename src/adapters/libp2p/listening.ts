/**
 * Binds the addresses of the option `listen`. If libp2p were given them all, it would fail to start
 * whenever a relay is down. So it starts with none, and this file binds them one by one afterwards.
 * An address that cannot be bound gives an error that names it. `/p2p-circuit`, which means
 * listening through relays, is left to `relay.ts`.
 */
import { multiaddr } from '@multiformats/multiaddr'
import { StoreError } from '../../dynamo/core/errors.ts'
import { shownAddress } from '../../dynamo/core/text/shown-address.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import { listenFailure } from '../net/failure-texts.ts'
import type { TransportManager } from './transport-set.ts'

/**
 * Listens on each address. `earlier` has the addresses of this peer's last run, whose ports are
 * tried first for an address with port 0. Relay reservations are made later, when a relay connects.
 */
export async function listenOnAll(
  manager: TransportManager,
  addresses: readonly string[],
  earlier: readonly string[],
  logger: Logger | undefined
): Promise<void> {
  for (const address of addresses.filter(text => text !== '/p2p-circuit')) {
    try {
      const parsed = multiaddr(address)
      const isSupported = manager.listenTransportForMultiaddr(parsed) !== undefined
      if (!isSupported && address.includes('/webrtc'))
        logger?.warn('not listening: WebRTC is not available here', { address })
      else if (isSupported)
        await listenOnEarlierPort(manager, address, earlier).catch(() => manager.listen([parsed]))
      else throw new StoreError('ERR_LISTEN', 'no transport listens on such an address')
    } catch (error) {
      if (error instanceof StoreError && error.code === 'ERR_CONFIG') throw error
      const shown = shownAddress(address)
      throw new StoreError('ERR_LISTEN', `Cannot listen on ${shown}: ${listenFailure(error)}.`, {
        cause: error,
        details: { address: shown }
      })
    }
  }
}

/**
 * For an address with port 0, which means any free port, listens on the last run's port. The other
 * members remember this peer by that port. If all members restarted on new ports, none could find
 * another. Rejects if no earlier port is known, or if it is taken.
 */
async function listenOnEarlierPort(
  manager: TransportManager,
  address: string,
  earlier: readonly string[]
): Promise<void> {
  // Splits an address such as `/ip4/0.0.0.0/tcp/0/ws` around its port 0.
  const [, host, transport = ''] =
    /^(.+\/(?:tcp|udp)\/)0(\/ws|\/webrtc-direct)?$/.exec(address) ?? []
  const ports = earlier.flatMap(known => {
    // A direct address, such as `/ip4/10.0.0.5/tcp/4001/ws/p2p/12D3…`. A relayed one does not
    // match.
    const [, port, knownTransport = ''] =
      /^\/ip[46]\/[^/]+\/(?:tcp|udp)\/(\d+)(\/ws|\/webrtc-direct)?(?:\/certhash\/[^/]+)?(?:\/p2p\/[^/]+)?$/.exec(
        known
      ) ?? []
    return port !== undefined && knownTransport === transport ? [port] : []
  })
  if (host === undefined || ports[0] === undefined)
    throw new StoreError('ERR_LISTEN', 'no port is known that this address had before')
  await manager.listen([multiaddr(`${host}${ports[0]}${transport}`)])
}
