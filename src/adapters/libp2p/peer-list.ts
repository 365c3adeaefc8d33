/**
 * Writes and fetches the *peer list* `dynamesh.json`, in which a web server says where its peers
 * are: `{ "join": ["/dns4/edge.example/tcp/443/wss"] }`.
 *
 * An entry that is only `/p2p/12D3Koo…` means WebSockets at the host, port and path of the list's
 * URL. A server names itself like that. So it need not know the name of its proxy, and tells
 * unauthenticated clients no internal address.
 */
import { memberAddressesMax, peerListBytesMax } from '../../dynamo/core/limits.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Obstacle } from '../../dynamo/ports/network.ts'
import { checkAddress } from './addresses.ts'
import { isUrl } from './join-url.ts'

export const peerListPath = '/dynamesh.json'
const fetchTimeoutMs = 10_000

export interface PeerList {
  readonly addresses: readonly string[]
  /**
   * Where the server that served the list takes WebSockets; `undefined` if the list only names
   * other addresses.
   */
  readonly webSocket: { readonly origin: string; readonly path: string } | undefined
  /**
   * True if the server has lately got a request for a WebSocket without an Upgrade header, as from
   * a misconfigured proxy. A page cannot see by itself why its WebSocket failed.
   */
  readonly missesUpgrades: boolean
  /**
   * Present while many devices reconnect. A device that can wait should ask again after this time.
   */
  readonly waitMs?: number
}

/** A list could not be read, for this reason. */
export class PeerListError extends Error implements Obstacle {
  readonly reason: Obstacle['reason']

  constructor(reason: Obstacle['reason'], message: string, cause?: unknown) {
    super(message, { cause })
    this.reason = reason
  }
}

/** Returns the list that a server serves on its WebSocket port. */
export function ownPeerList(
  self: string,
  announce: readonly string[],
  missesUpgrades: boolean
): string {
  return JSON.stringify({
    join: [...announce, `/p2p/${self}`],
    ...(missesUpgrades && { missesUpgrades })
  })
}

/**
 * The list of the server at `site`. Rejects with a {@link PeerListError} if it has no usable
 * address.
 */
export async function fetchPeerList(
  site: string,
  signal: AbortSignal,
  clock: Clock
): Promise<PeerList> {
  const timeout = new AbortController()
  const cancelTimeout = clock.schedule(fetchTimeoutMs, () => timeout.abort())
  return readPeerList(
    new URL(site.replace(/\/$/, '') + peerListPath),
    AbortSignal.any([signal, timeout.signal])
  ).finally(cancelTimeout)
}

async function readPeerList(url: URL, signal: AbortSignal): Promise<PeerList> {
  const response = await fetch(url, { cache: 'no-store', signal }).catch((cause: unknown) => {
    throw unanswered(url, cause)
  })
  const text = await boundedText(response).catch((cause: unknown) => {
    throw unanswered(url, cause)
  })
  const statusText = `${url.href} answers with status ${response.status}.`
  const checkPath =
    'Check the path, and that the proxy passes it on to the WebSocket port of a peer.'
  if (response.status === 403)
    throw new PeerListError(
      'no-answer',
      `${statusText} A peer without a secret does that for a request through a proxy.`
    )
  if (response.status === 404) throw new PeerListError('wrong-path', `${statusText} ${checkPath}`)
  if (!response.ok) throw new PeerListError('no-answer', statusText)
  const addresses = addressesIn(text, response.url)
  if (addresses.length === 0)
    throw new PeerListError(
      'wrong-path',
      `${url.href} is not a list of peers like {"join": ["/dns4/edge.example/tcp/443/wss"]}. ${checkPath}`
    )
  const { origin, pathname } = new URL('.', response.url.replace(/^http/, 'ws'))
  const { entries, ...hints } = contentOf(text)
  return {
    addresses,
    ...hints,
    webSocket: entries.some(isOwnEntry) ? { origin, path: pathname } : undefined
  }
}

/**
 * Makes the error for a request that got no answer. Under Node.js, `cause` tells whether a bad
 * certificate was the reason. A page cannot find that out, so its message points to the console.
 */
export function unanswered(url: URL, cause: unknown): PeerListError {
  const code = String(
    (cause as { readonly cause?: { readonly code?: unknown } } | undefined)?.cause?.code
  )
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return new PeerListError(
      'bad-certificate',
      `The certificate of ${url.host} is not accepted (${code}).`,
      cause
    )
  const inPage =
    'document' in globalThis
      ? " The browser's console tells whether its certificate or the page's CSP is in the way."
      : ''
  return new PeerListError(
    'no-answer',
    `${url.href} does not answer, or may not be read from this origin.${inPage}`,
    cause
  )
}

function isOwnEntry(entry: string): boolean {
  return entry.startsWith('/p2p/')
}

/** The usable addresses in a list that came from `url`. */
export function addressesIn(text: string, url: string): readonly string[] {
  return contentOf(text)
    .entries.map(entry => (isOwnEntry(entry) ? webSocketAddress(new URL(url)) + entry : entry))
    .filter(address => !isUrl(address) && checkAddress(address) === undefined)
    .slice(0, memberAddressesMax)
}

/** The multiaddr for WebSockets to the host and port of a URL. */
export function webSocketAddress({ protocol, hostname, port }: URL): string {
  const host = hostname.startsWith('[')
    ? `ip6/${hostname.slice(1, -1)}`
    : `${/^[\d.]+$/.test(hostname) ? 'ip4' : 'dns'}/${hostname}`
  return protocol === 'https:' ? `/${host}/tcp/${port || 443}/wss` : `/${host}/tcp/${port || 80}/ws`
}

/** Reads the body as text. A body of more than `peerListBytesMax` gives the empty text. */
export async function boundedText({ body }: Response): Promise<string> {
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

function contentOf(
  text: string
): Pick<PeerList, 'missesUpgrades' | 'waitMs'> & { readonly entries: readonly string[] } {
  try {
    const { join, missesUpgrades, waitMs } = JSON.parse(text) as Readonly<Record<string, unknown>>
    return {
      entries: Array.isArray(join) ? join.filter(entry => typeof entry === 'string') : [],
      missesUpgrades: missesUpgrades === true,
      ...(typeof waitMs === 'number' && waitMs > 0 && { waitMs })
    }
  } catch {
    return { entries: [], missesUpgrades: false }
  }
}
