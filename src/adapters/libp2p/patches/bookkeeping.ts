/**
 * Disables work that libp2p does for each connection. That work would slow down a server with a
 * thousand tabs, and the start of a page.
 */
import type { ComponentLogger, Logger, PeerStore } from '@libp2p/interface'
import type { ConnectionManager } from '@libp2p/interface-internal'
import { laneProtocols } from '../frame.ts'
import type { Transports } from '../transport-set.ts'

interface Components {
  readonly connectionManager: ConnectionManager
  readonly peerStore: PeerStore
}

/**
 * Returns the settings of the libp2p node that save this work. The two `services` only patch the
 * components that libp2p passes to them, and return an empty object. libp2p also makes two dozen
 * loggers for each connection, so unless it is being debugged, one silent logger stands in for them
 * all.
 */
export function lessBookkeeping(isDebugged: boolean): NonNullable<Transports['settings']> {
  return {
    services: { flatConnections, unrecordedLanes },
    ...(!isDebugged && { logger: silentLogger })
  }
}

const silent: Logger = Object.assign(() => {}, {
  enabled: false,
  error: () => {},
  trace: () => {},
  newScope: () => silent
})
export const silentLogger: ComponentLogger = { forComponent: () => silent }

/**
 * Lists all connections in linear time. libp2p lists them whenever a connection opens, and its own
 * code takes quadratic time, because it copies the list once for each peer.
 */
function flatConnections({ connectionManager: manager }: Components): object {
  const ofPeer = manager.getConnections.bind(manager)
  manager.getConnections = peer =>
    peer === undefined ? [...manager.getConnectionsMap().values()].flat() : ofPeer(peer)
  return {}
}

/**
 * Skips the peer store's update for the streams of our own protocols, the *lanes*. For each stream,
 * libp2p would take a lock and add its protocol to the peer's record, where nothing looks it up.
 */
function unrecordedLanes({ peerStore }: Components): object {
  const merge = peerStore.merge.bind(peerStore)
  const lanes: readonly string[] = Object.values(laneProtocols)
  peerStore.merge = async (id, data, options) => {
    const { protocols = [], ...rest } = data
    return Object.keys(rest).length === 0 && lanes.includes(protocols.join())
      ? { id, protocols, addresses: [], metadata: new Map(), tags: new Map() }
      : merge(id, data, options)
  }
  return {}
}
