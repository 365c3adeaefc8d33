/**
 * The transports of a browser tab: WebSockets to servers, WebRTC to other tabs, relays to find
 * them.
 *
 * This file implements `TransportSet`, through which the libp2p network uses its platform.
 * `nextTask` yields to the event loop, so that the page can draw between the steps of the start.
 */
import { connectionsMaxBrowser } from '../../dynamo/core/limits.ts'
import type { Obstacle } from '../../dynamo/ports/network.ts'
import { afterTurn } from '../system/after-turn.ts'
import { nextTask } from '../system/next-task.ts'
import { isPrivateAddress, type ParsedAddress } from './addresses.ts'
import type { EarlyDial } from './early-dial.ts'
import { diagnose, isMixedContent, notHttps } from './lan/local-network-access.ts'
import type * as MemberTransports from './member-transports.browser.ts'
import { needsMemberTransport, transportOnDemand } from './transport-on-demand.ts'
import type { TransportFactory, TransportSet } from './transport-set.ts'
import { lessBookkeeping } from './patches/bookkeeping.ts'
import { patchedWebSockets } from './patches/web-sockets.ts'

/**
 * `loadMembers` imports the code for WebRTC and relays. A member loads that code at its start. A
 * client loads it only when it has to dial a server that it cannot reach by a WebSocket.
 */
export function browserTransports(
  loadMembers: () => Promise<typeof MemberTransports>,
  early?: EarlyDial
): TransportSet {
  return {
    connectionsMax: connectionsMaxBrowser,
    // The interval is long, because each heartbeat wakes an idle tab twice.
    gossipHeartbeatMs: 5000,
    delaysWebSockets: globalThis.navigator?.userAgent?.includes('Firefox/'),
    early,
    barrier,
    diagnose,
    onResume,
    onOffline,
    // Probing for a change of network costs battery. It is needless in a hidden page, and where the
    // browser reports such changes itself.
    needsProbes: () =>
      globalThis.document?.visibilityState !== 'hidden' && networkInformation()?.type === undefined,
    isOffline: () => !navigator.onLine,
    afterTurn,
    nextTask,
    iceObstacle: async (servers, signal) => (await loadMembers()).iceObstacle(servers, signal),
    // This loads nothing new, because a page with a WebRTC connection has the members' code
    // already.
    usesTurn: async connection =>
      connection.remoteAddr.getComponents().some(({ name }) => name.startsWith('webrtc')) &&
      (await loadMembers()).usesTurn(connection),
    loadMesh: async options => {
      // The peer's protocol has just started in this task. The *mesh*, which is a member's gossip
      // and relaying, is built in the next task, so that the page can draw in between.
      await nextTask()
      return (await loadMembers()).createMesh(options)
    },
    load: async ({ role, iceServers, webSocketPaths }) => {
      // libp2p's start sorts by `localeCompare`. Its first call takes 20 ms, so it gets its own task.
      await nextTask().then(() => 'a'.localeCompare('b'))
      await nextTask()
      const others = async (): Promise<readonly TransportFactory[]> =>
        (await loadMembers()).memberTransports(iceServers)
      const factories = [
        patchedWebSockets(webSocketPaths, early),
        ...(role === 'member' ? await others() : [transportOnDemand(needsMemberTransport, others)])
      ]
      return { factories, settings: lessBookkeeping(isDebugged()) }
    }
  }
}

/** True if a developer has turned on libp2p's log. */
function isDebugged(): boolean {
  try {
    return Boolean(localStorage.getItem('debug'))
  } catch {
    // A worker has no localStorage, and a page may be forbidden to use it.
    return false
  }
}

/**
 * Returns why a page cannot or must not dial an address, or `undefined` if it may. A page cannot
 * open TCP connections, nor plain WebSockets from https to a public address.
 *
 * By announcing private addresses, another peer could make the page probe its user's network. So a
 * private address is dialled only if this page has itself joined the cluster by a private address
 * (`isLocal`).
 */
function barrier(address: ParsedAddress, isLocal: boolean): Obstacle | undefined {
  if (address.transport === 'tcp')
    return {
      reason: 'not-dialable',
      message: 'A page cannot dial TCP: the peer needs a WebSocket address.'
    }
  if (address.transport === 'webrtc-direct' && typeof RTCPeerConnection === 'undefined')
    return { reason: 'not-dialable', message: 'This browser has no WebRTC.' }
  if (isLocal && isPrivateAddress(address)) return undefined
  if (isMixedContent(address)) return notHttps
  if (!isPrivateAddress(address)) return undefined
  return {
    reason: 'not-dialable',
    message:
      'Its address is private, and this page did not join by a private one. Announce a public address.'
  }
}

type NetworkInformation = EventTarget & { readonly type?: string }

/**
 * Returns `navigator.connection`. Only some browsers have it, and fewer tell the type, such as
 * Chrome on Android.
 */
function networkInformation(): NetworkInformation | undefined {
  return (navigator as { connection?: NetworkInformation }).connection
}

/**
 * Calls `run` when the device is online again or on another kind of network, and when the page is
 * unfrozen or returns from the back/forward cache.
 */
function onResume(run: () => void): () => void {
  const names = ['online', 'pageshow', 'resume']
  // The listeners use the capture phase (`true`), because `resume` is fired at the document, and
  // does not bubble up to the window.
  for (const name of names) globalThis.addEventListener(name, run, true)
  // The event `change` also fires for each new estimate of the bandwidth, so the types are
  // compared.
  const connection = networkInformation()
  let type = connection?.type
  const changed = (): void => {
    if (connection?.type !== type) run()
    type = connection?.type
  }
  connection?.addEventListener('change', changed)
  return () => {
    connection?.removeEventListener('change', changed)
    for (const name of names) globalThis.removeEventListener(name, run, true)
  }
}

function onOffline(run: () => void): () => void {
  globalThis.addEventListener('offline', run)
  return () => globalThis.removeEventListener('offline', run)
}
