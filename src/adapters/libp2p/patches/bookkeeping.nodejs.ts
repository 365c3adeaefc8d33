/**
 * Disables work that libp2p does for each connection, and that a server with a thousand tabs can do
 * without.
 */
import process from 'node:process'
import type { ComponentLogger, Logger, PeerStore } from '@libp2p/interface'
import type { ConnectionManager } from '@libp2p/interface-internal'
import { laneProtocols } from '../frame.ts'
import type { Transports } from '../transport-set.ts'

interface Components {
  readonly connectionManager: ConnectionManager
  readonly peerStore: PeerStore
}

export function lessBookkeeping(): NonNullable<Transports['settings']> {
  // libp2p logs only where DEBUG asks for it, but makes two dozen loggers for each connection.
  return {
    services: { flatConnections, unrecordedLanes },
    ...(!process.env['DEBUG'] && { logger: silentLogger })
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
