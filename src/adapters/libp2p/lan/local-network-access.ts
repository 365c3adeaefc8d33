/**
 * Whether a browser lets a page reach the user's own network. Chromium asks the user (Local Network
 * Access), and then allows plain WebSockets from https too. Other browsers block those as mixed
 * content.
 *
 * A page cannot tell in advance which of these rules applies to it, so it always dials. When a dial
 * has failed, `diagnose` finds out whether the browser may be the cause.
 */
import type { Obstacle } from '../../../dynamo/ports/network.ts'
import { isLoopbackAddress, isPrivateAddress, type ParsedAddress } from '../addresses.ts'

export const notHttps: Obstacle = {
  reason: 'not-https',
  message:
    'This page is https, and the peer is not. Put a proxy with a certificate in front of it, and announce that address.'
}

const deniedText =
  "This page was denied the permission to reach the local network. Allow that in the browser's settings for this site."

/** True for a plain WebSocket from an https page to another machine. */
export function isMixedContent(address: ParsedAddress): boolean {
  // `/ws` is plain. `/tls/ws` and `/wss` are encrypted.
  const isPlain = /\/ws(\/|$)/.test(address.text) && !/\/tls\/|\/wss/.test(address.text)
  return isPlain && globalThis.location?.protocol === 'https:' && !isLoopbackAddress(address)
}

/** Explains a failed dial that the browser may have caused, or returns `undefined`. */
export async function diagnose(
  address: ParsedAddress,
  error: unknown
): Promise<Obstacle | undefined> {
  const name = error instanceof Error ? error.name : ''
  if (address.transport !== 'websocket' || address.relayed) return undefined
  const state = await permissionState(isLoopbackAddress(address) ? 'loopback' : 'local')
  // A page cannot see which IP address a host name resolves to. A local DNS server may resolve the
  // app's domain to a machine on the LAN.
  if (!isPrivateAddress(address)) {
    if (state !== 'denied' || !address.text.startsWith('/dns')) return undefined
    const message = `It does not answer, and its name may lead to a local address. ${deniedText}`
    return { reason: 'no-answer', message }
  }
  if (state === 'denied') return { reason: 'not-dialable', message: deniedText }
  if (!isMixedContent(address)) return undefined
  // This is a plain WebSocket from an https page. A browser that knows no such permission blocks it
  // as mixed content. If the user has granted the permission, the failure has another cause. The
  // remaining state is `'prompt'`, in which the user has yet to decide.
  if (state === undefined || name === 'SecurityError') return notHttps
  if (state === 'granted') return undefined
  return {
    reason: 'no-answer',
    message:
      'It does not answer, or the user has not yet given this page the permission to reach the local network.'
  }
}

/** `undefined` in a browser that has no such permission. */
async function permissionState(range: 'loopback' | 'local'): Promise<PermissionState | undefined> {
  for (const name of [`${range}-network`, 'local-network-access'])
    try {
      return (await navigator.permissions.query({ name: name as PermissionName })).state
    } catch {
      // This browser does not know the name. Earlier versions of Chromium know only the second.
    }
  return undefined
}
