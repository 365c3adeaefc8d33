/**
 * `dynamesh/inspect`: what the calls of a peer hide. It reads each replica of a key by itself, and
 * opens contexts. The demo draws its vector clocks with it. No other entry loads this code.
 */
export {
  inspectPeer,
  type InspectOptions,
  type PeerInspector,
  type ReplicaInfo
} from '../store/peer/operations/peer-inspector.ts'
