/**
 * `dynamesh/react`: hooks over the live values of a peer. Each takes `undefined` while there is no
 * peer, as on a server.
 *
 * @packageDocumentation
 */
'use client'

import type { CreatePeer, NamedPeerOptions } from '../integrations/react/page-peers.ts'
import { usePeerFrom } from '../integrations/react/use-peer.ts'
import type { Peer } from '../store/api/peer.ts'

export {
  type ReadOptions,
  type Synced,
  useActions,
  useEntries,
  useEntry,
  useGroup,
  usePresence,
  useRefused,
  useStopped,
  useSyncState
} from '../integrations/react/live-hooks.ts'
export { useHasConflicts } from '../integrations/react/use-has-conflicts.ts'
export { useEdits } from '../integrations/react/use-rendered.ts'
export { PeerProvider } from '../integrations/react/use-peer.ts'

/** It is imported only when a peer starts, so that the hooks load no network code on a server. */
const createPeer: CreatePeer = async options =>
  (await import('./browser-split.ts')).createPeer(options)

/**
 * The page's peer for this cluster and storage; `undefined` until it has started, and on a server.
 * A failed start goes to the error boundary.
 *
 * Components that name the same cluster and storage share one peer. It starts with the options of
 * the first call, but tickets are fetched with the `ticket` function of the latest render. A peer
 * that no component uses any more fetches no ticket, and stops once it has sent its writes. It
 * waits ten seconds at most, and any writes that remain are sent when that storage is next opened.
 *
 * When the peer stops, the component renders again with the stopped peer. After `peer.forget()` has
 * deleted the device's data, no new peer starts while any component still uses the old one.
 * Otherwise a component that mounts later, such as a dialog, would download the data again. So
 * unmount those components, or pass `undefined`, until the next login.
 *
 * @example const peer = usePeer({ cluster: 'family', storage: 'lists', join, secret })
 */
export function usePeer(options: NamedPeerOptions | undefined): Peer | undefined {
  return usePeerFrom(createPeer, options)
}
