/**
 * A server's libp2p circuit relay, patched so that reservations never expire. A *reservation* is a
 * peer's slot at the relay, which lets others dial that peer through it. A peer keeps its slot
 * while it is connected. The slots of disconnected peers are freed when the relay is full.
 *
 * libp2p's own reservations expire after two hours unless they are renewed, which causes three
 * faults:
 * - A reservation is not freed when its peer disconnects, so closed tabs fill all slots.
 * - A renewal starts a timer that later renewals fail to cancel. That timer ends every relayed
 *   connection after about four hours.
 * - A device compares the time of expiry with its own clock. If that clock is two hours ahead, each
 *   new reservation seems to have expired already, so the device gets none.
 */
import { circuitRelayServer } from '@libp2p/circuit-relay-v2'
import type { PeerId } from '@libp2p/interface'
import { relayGrantsMax } from '../../dynamo/core/limits.ts'
import { requiredPart } from './patches/private-parts.ts'
import { requiredMemberParts } from './patches/member-parts.ts'

/** Connections that one peer may have relayed for it; libp2p's 32 are fewer than a tab may have. */
const relayedStreamsMax = 256
/**
 * The time of expiry that devices are told, in seconds: the year 2200, which no wrong clock
 * reaches.
 */
const neverSeconds = Date.UTC(2200, 0, 1) / 1000

type RelayComponents = Parameters<ReturnType<typeof circuitRelayServer>>[0]

/** The part of libp2p's relay that keeps the reservations. */
interface ReservationStore {
  readonly reservations: Map<PeerId, { readonly addr: unknown; readonly signal: AbortSignal }>
  reserve(
    peer: PeerId,
    addr: unknown
  ): { readonly status: 'OK' | 'RESERVATION_REFUSED'; readonly expire?: number }
}

export function relayServer(components: RelayComponents): unknown {
  const server = circuitRelayServer({ maxInboundHopStreams: relayedStreamsMax })(components)
  const { reservationStore } = requiredPart<{ readonly reservationStore: unknown }>(
    requiredMemberParts.relayServer,
    server
  )
  const store = requiredPart<ReservationStore>(
    requiredMemberParts.relayReservations,
    reservationStore
  )
  const { reservations } = store
  store.reserve = (peer, addr) => {
    // Only when all slots are taken are those of disconnected peers freed.
    const isFull = reservations.size >= relayGrantsMax
    for (const [holder] of isFull ? [...reservations.entries()] : [])
      if (components.connectionManager.getConnections(holder).length === 0)
        reservations.delete(holder)
    if (reservations.size >= relayGrantsMax && !reservations.has(peer))
      return { status: 'RESERVATION_REFUSED' }
    // libp2p ends a peer's relayed connections when this signal aborts. They end anyway when either
    // side disconnects, so this is a signal that never aborts.
    reservations.set(peer, { addr, signal: AbortSignal.any([]) })
    return { status: 'OK', expire: neverSeconds }
  }
  return server
}
