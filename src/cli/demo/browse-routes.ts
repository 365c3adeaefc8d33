/**
 * What the page asks of `dynamesh browse`: how to join the cluster, a ticket, and the names of
 * lists and keys.
 *
 * Other users of this machine can reach a port on loopback too. So each request must have the pass,
 * which is made for one run of the command. The page finds it after the `#` of its address, a part
 * that browsers do not send.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { fromBase64Url, toBase64Url } from '../../core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { keyBytesMax } from '../../core/limits.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { storedNames } from '../../store/operations/stored-names.ts'
import type { PageRoutes } from './page-server.ts'

/** The cluster that is browsed. */
export interface Browsed {
  /** The command's own peer, which has joined it. */
  readonly peer: Peer
  /** The addresses that it has joined by. */
  readonly join: readonly string[]
  readonly entry: Pick<PeerOptions, 'secret' | 'open' | 'authority'>
  /**
   * Issues a client's ticket, in a cluster with an authority. The key itself never reaches the
   * page.
   */
  readonly ticketFor: ((peerId: string) => string) | undefined
}

export function createPass(): string {
  return randomBytes(24).toString('base64url')
}

export function browseRoutes(browsed: Browsed, pass: string): PageRoutes {
  return async (request, response) => {
    if (!hasPass(request, pass))
      return send(response, 401, {
        code: 'ERR_NOT_ADMITTED',
        message: 'Open the whole link that `dynamesh browse` has printed.'
      })
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    try {
      send(
        response,
        200,
        await answer(browsed, new URL(request.url ?? '', 'http://localhost'), gone.signal)
      )
    } catch (error) {
      if (isStoreError(error))
        send(response, error.code === 'ERR_NOT_FOUND' ? 404 : 400, {
          code: error.code,
          message: error.message
        })
      else send(response, 500, { code: 'ERR_INTERNAL', message: 'The command could not answer.' })
    }
  }
}

/** The addresses by which a page can join. A page speaks WebSockets, and no TCP. */
export function pageAddresses({ peer, join }: Pick<Browsed, 'peer' | 'join'>): readonly string[] {
  const servers = peer.members().filter(({ durable, status }) => durable && status === 'up')
  const used = peer.status().connections.map(({ address }) => address)
  const all = new Set([...join, ...used, ...servers.flatMap(({ addresses }) => addresses)])
  return [...all]
    .filter(address => /^\/.*\/wss?(\/|$)/.test(address) && !address.includes('/p2p-circuit'))
    .slice(0, 16)
}

async function answer(
  browsed: Browsed,
  { pathname, searchParams }: URL,
  signal: AbortSignal
): Promise<object> {
  const { peer, entry, ticketFor } = browsed
  if (pathname === '/browse/cluster') {
    const { partitions, replicas } = peer.ring()
    return { cluster: peer.cluster, join: pageAddresses(browsed), partitions, replicas, ...entry }
  }
  if (pathname === '/browse/ticket' && ticketFor !== undefined)
    return { ticket: ticketFor(searchParams.get('peerId') ?? '') }
  if (pathname !== '/browse/lists' && pathname !== '/browse/keys')
    throw new StoreError('ERR_NOT_FOUND', 'There is no such route.')
  const kind = pathname === '/browse/lists' ? 'lists' : 'keys'
  const { names, next, isWhole } = await storedNames(
    peer,
    kind,
    cursorOf(searchParams.get('after')),
    signal
  )
  return {
    names: names.map(name => [...name]),
    next: next === undefined ? undefined : toBase64Url(next),
    isWhole
  }
}

function cursorOf(text: string | null): Uint8Array | undefined {
  if (text === null) return undefined
  const bytes = fromBase64Url(text)
  if (bytes === undefined || bytes.length > keyBytesMax)
    throw new StoreError('ERR_OPTIONS', '`after` is not the `next` of a page.')
  return bytes
}

function hasPass({ headers }: IncomingMessage, pass: string): boolean {
  const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()
  return timingSafeEqual(digestOf(headers.authorization ?? ''), digestOf(`Bearer ${pass}`))
}

function send(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, {
    'content-type': 'application/json; charset=utf-8',
    'cache-control': 'no-store'
  })
  response.end(JSON.stringify(body))
}
