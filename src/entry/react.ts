/**
 * `dynamesh/react`: hooks over the live values of a peer. Each takes `undefined` while there is no
 * peer, as on a server.
 *
 * @packageDocumentation
 */
'use client'

export {
  type ReadOptions,
  type Synced,
  useEntries,
  useEntry,
  usePresence,
  useRefused,
  useStopped,
  useSyncState
} from '../bindings/react/live-hooks.ts'
export { PeerProvider, usePeer } from '../bindings/react/use-peer.ts'
