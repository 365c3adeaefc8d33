/**
 * The routes of `dynamesh browse` for a page that joins the cluster as a peer. They tell it how to
 * join, issue its *ticket* (a signed access token), and list the names of lists and keys.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { keyBytesMax } from '../../dynamo/core/limits.ts'
import { replicasOption } from '../../dynamo/core/ring/full-replication.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { storedNames } from '../../store/peer/operations/stored-names.ts'
import type { BrowseAnswer } from './bearer-token.ts'

/** The cluster that is browsed. */
export interface Browsed {
  /** The command's own peer, which has joined the cluster. */
  readonly peer: Peer
  /** The addresses that it has joined by. */
  readonly join: readonly string[]
  // The options by which a peer is admitted to the cluster. The page is given the same ones.
  readonly entry: Pick<PeerOptions, 'secret' | 'open' | 'authority'>
  /**
   * Issues a client's ticket for the page. It is `undefined` unless the cluster has an *authority*,
   * a key that signs tickets. That key stays in this process, and never reaches the page.
   */
  readonly ticketFor: ((peerId: string) => string) | undefined
}

export function peerPageAnswer(browsed: Browsed): BrowseAnswer {
  return ({ url = '' }, signal) => answer(browsed, new URL(url, 'http://localhost'), signal)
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
    return {
      cluster: peer.cluster,
      join: pageAddresses(browsed),
      partitions,
      replicas: replicasOption(replicas),
      ...entry
    }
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
