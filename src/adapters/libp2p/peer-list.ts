/**
 * `dynamesh.json`, in which a web server says where its peers are: `{ "join": ["/dns4/edge.example/tcp/443/wss"] }`.
 *
 * An entry that is only `/p2p/12D3Koo…` means WebSockets at the host and port of the URL. An edge peer names itself like that. So it need
 * not know the name of its proxy, and tells strangers no inner address.
 */
import { memberAddressesMax, peerListBytesMax } from '../../core/limits.ts'
import type { Clock } from '../../ports/clock.ts'
import { checkAddress } from './addresses.ts'
import { isUrl } from './join-url.ts'

export const peerListPath = '/dynamesh.json'
const fetchTimeoutMs = 10_000

/** What an edge peer serves on its WebSocket port. */
export function ownPeerList(self: string, announce: readonly string[]): string {
  return JSON.stringify({ join: [...announce, `/p2p/${self}`] })
}

/** The usable addresses that the server at `site` names. Rejects with a plain reason if there are none. */
export async function fetchPeerList(site: string, signal: AbortSignal, clock: Clock): Promise<readonly string[]> {
  // Not `AbortSignal.timeout`: inside `AbortSignal.any`, Node.js 22.12 may collect it as garbage, and then it never fires.
  const late = new AbortController()
  const cancelTimeout = clock.schedule(fetchTimeoutMs, () => late.abort())
  return readPeerList(new URL(site.replace(/\/$/, '') + peerListPath), AbortSignal.any([signal, late.signal])).finally(cancelTimeout)
}

async function readPeerList(url: URL, signal: AbortSignal): Promise<readonly string[]> {
  const response = await fetch(url, { cache: 'no-store', signal }).catch((cause: unknown) => {
    throw new Error(`${url.href} does not answer, or may not be read from this origin.`, { cause })
  })
  const text = await boundedText(response)
  if (response.status === 403)
    throw new Error(`${url.href} answers with status 403. A peer without a secret does that for a request through a proxy.`)
  if (!response.ok) throw new Error(`${url.href} answers with status ${response.status}.`)
  const addresses = addressesIn(text, response.url)
  if (addresses.length === 0) throw new Error(`${url.href} is not a list of peers like {"join": ["/dns4/edge.example/tcp/443/wss"]}.`)
  return addresses
}

/** The usable addresses in a list that came from `url`. */
export function addressesIn(text: string, url: string): readonly string[] {
  return entriesOf(text)
    .map(entry => (entry.startsWith('/p2p/') ? webSocketAddress(new URL(url)) + entry : entry))
    .filter(address => !isUrl(address) && checkAddress(address) === undefined)
    .slice(0, memberAddressesMax)
}

/** The multiaddr for WebSockets to the host and port of a URL. */
export function webSocketAddress({ protocol, hostname, port }: URL): string {
  const host = hostname.startsWith('[') ? `ip6/${hostname.slice(1, -1)}` : `${/^[\d.]+$/.test(hostname) ? 'ip4' : 'dns'}/${hostname}`
  return protocol === 'https:' ? `/${host}/tcp/${port || 443}/wss` : `/${host}/tcp/${port || 80}/ws`
}

/** The body, or nothing if it is too long. */
async function boundedText({ body }: Response): Promise<string> {
  if (body === null) return ''
  const reader = body.getReader()
  const parts: BlobPart[] = []
  for (let bytes = 0; bytes <= peerListBytesMax;) {
    const { value } = await reader.read()
    if (value === undefined) return new Blob(parts).text()
    parts.push(value)
    bytes += value.length
  }
  await reader.cancel()
  return ''
}

function entriesOf(text: string): readonly string[] {
  try {
    const { join } = JSON.parse(text) as { readonly join?: unknown }
    return Array.isArray(join) ? join.filter(entry => typeof entry === 'string') : []
  } catch {
    return []
  }
}
