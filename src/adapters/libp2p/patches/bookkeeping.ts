/**
 * Disables work that libp2p does for each connection. It would slow down a server with a thousand
 * tabs, and the start of a page.
 */
import type { ComponentLogger, Logger, PeerStore } from '@libp2p/interface'
import type { ConnectionManager } from '@libp2p/interface-internal'
import { laneProtocols } from '../frame.ts'
import type { Transports } from '../transport-set.ts'

interface Components {
  readonly connectionManager: ConnectionManager
  readonly peerStore: PeerStore
}

/** libp2p logs only while it is debugged, but makes two dozen loggers for each connection. */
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

/** libp2p lists all connections whenever one opens, and copies that list once for each peer in it. */
function flatConnections({ connectionManager: manager }: Components): object {
  const ofPeer = manager.getConnections.bind(manager)
  manager.getConnections = peer =>
    peer === undefined ? [...manager.getConnectionsMap().values()].flat() : ofPeer(peer)
  return {}
}

/**
 * For each stream, libp2p takes a lock and rewrites the peer's record with the stream's protocol. It
 * ignores the result, and nothing looks a lane up there.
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
