/**
 * The implementation of `usePeer`, which shares one peer among the components of a page
 * (`page-peers.ts`), and `PeerProvider`, with which a test replaces that peer.
 */
import {
  createContext,
  createElement,
  useContext,
  useEffect,
  useState,
  type ReactNode
} from 'react'
import type { Peer } from '../../store/api/peer.ts'
import { useStopped } from './live-hooks.ts'
import { pagePeer, type CreatePeer, type NamedPeerOptions } from './page-peers.ts'

const ProvidedPeer = /* @__PURE__ */ createContext<Peer | undefined>(undefined)

/**
 * Makes every `usePeer` below it return `peer`, and start none. A test uses it to give an unchanged
 * app the device of one user. Whoever started the peer stops it.
 *
 * @example <PeerProvider peer={peer}><main /></PeerProvider>
 */
export function PeerProvider({
  peer,
  children
}: {
  readonly peer: Peer
  readonly children?: ReactNode
}): ReactNode {
  return createElement(ProvidedPeer, { value: peer }, children)
}

/**
 * The work of `usePeer`. `entry/react.ts` describes that hook, and says how a peer is started.
 *
 * @example const peer = usePeerFrom(createPeer, { cluster: 'family', storage: 'lists' })
 */
export function usePeerFrom(
  createPeer: CreatePeer,
  options: NamedPeerOptions | undefined
): Peer | undefined {
  const provided = useContext(ProvidedPeer)
  const own = usePagePeer(createPeer, provided === undefined ? options : undefined)
  const peer = options && (provided ?? own)
  // This renders the component again when the peer stops, because it may show `peer.status()`.
  useStopped(peer)
  return peer
}

function usePagePeer(
  createPeer: CreatePeer,
  options: NamedPeerOptions | undefined
): Peer | undefined {
  const name = JSON.stringify([options?.cluster, options?.storage])
  // A symbol that identifies this component among the users of the shared peer.
  const [component] = useState(Symbol)
  const [started, setStarted] = useState<{
    readonly name: string
    readonly peer?: Peer
    readonly error?: Error
  }>()
  // Only a change of the cluster or the storage makes the component take another peer.
  useEffect(() => {
    if (options === undefined) return undefined
    let isMounted = true
    const shared = pagePeer(name, createPeer)
    shared.use(component, options).then(
      peer => isMounted && setStarted({ name, peer }),
      (error: unknown) => isMounted && setStarted({ name, error: error as Error })
    )
    return () => {
      isMounted = false
      shared.release(component)
      // The component forgets the peer, which may have stopped by the time that it is needed again.
      setStarted(undefined)
    }
  }, [name])
  // After each render, the shared peer gets this component's latest options.
  useEffect(() =>
    options === undefined ? undefined : pagePeer(name, createPeer).rendered(component, options)
  )
  if (started?.name !== name) return undefined
  if (started.error !== undefined) throw started.error
  return started.peer
}
