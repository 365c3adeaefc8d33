/**
 * A stand-in for libp2p transports whose code is slow to load and that many peers never need, such
 * as WebRTC. It claims the addresses for which `isNeededFor` is true, and loads the real transports
 * at the first dial of one. It cannot listen.
 */
import { transportSymbol, type Transport } from '@libp2p/interface'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { TransportFactory } from './transport-set.ts'

export function transportOnDemand(
  isNeededFor: (address: string) => boolean,
  load: () => Promise<readonly TransportFactory[]>
): TransportFactory {
  return components => {
    let transports: readonly Transport[] | undefined
    return {
      [transportSymbol]: true,
      [Symbol.toStringTag]: 'dynamesh/on-demand',
      dialFilter: addresses => addresses.filter(address => isNeededFor(address.toString())),
      listenFilter: () => [],
      createListener: () => {
        throw new StoreError('ERR_LISTEN', 'This peer was not started with such an address.')
      },
      dial: async (address, options) => {
        if (transports === undefined) {
          const factories = await load()
          transports ??= factories.map(create => create(components))
        }
        const transport = transports.find(each => each.dialFilter([address]).length > 0)
        if (transport === undefined)
          throw new StoreError('ERR_CONFIG', 'WebRTC cannot dial this address here.')
        return transport.dial(address, options)
      }
    }
  }
}

/** True for an address that only WebRTC or a relay leads to. */
export function needsMemberTransport(address: string): boolean {
  return /\/(webrtc(-direct)?|p2p-circuit)(\/|$)/.test(address)
}
