/**
 * The page's side of `dynamesh browse`: its questions to the command, and the peer that it starts
 * with the answers.
 */
import { createPeer, type PeerOptions } from 'dynamesh'
import { passHeaders } from '../model/pass.ts'
import type { Started } from '../model/start-peer.ts'

export type NameKind = 'lists' | 'keys'

export interface NamesPage {
  readonly names: readonly (readonly number[])[]
  readonly next?: string
  /** False if some partition has no owner that answered. */
  readonly isWhole: boolean
}

export function askNames(
  kind: NameKind,
  after: string | undefined,
  signal: AbortSignal
): Promise<NamesPage> {
  return ask(after === undefined ? kind : `${kind}?after=${after}`, signal)
}

/**
 * Joins as a device that never becomes an owner, and that leaves none of the cluster's data in this
 * browser.
 */
export async function startVisitor(): Promise<Started> {
  const options = await ask<Omit<PeerOptions, 'storage'> & { readonly join: readonly string[] }>(
    'cluster',
    null
  )
  const ticket: PeerOptions['ticket'] = async ({ peerId, signal }) =>
    (await ask<{ ticket: string }>(`ticket?peerId=${peerId}`, signal)).ticket
  const peer = await createPeer({
    ...options,
    ticket: options.authority === undefined ? undefined : ticket,
    storage: 'memory',
    settleMs: Number.MAX_SAFE_INTEGER
  })
  return { peer, invitation: { cluster: options.cluster, join: options.join, peers: [] } }
}

async function ask<Answer>(route: string, signal: AbortSignal | null): Promise<Answer> {
  const headers = passHeaders()
  const response = await fetch(`./browse/${route}`, { headers, signal }).catch(() => undefined)
  const body: unknown = await response?.json().catch(() => undefined)
  if (response?.ok === true) return body as Answer
  const silence = {
    code: 'ERR_NETWORK',
    message: '`dynamesh browse` does not answer here. Run it, and open the link that it prints.'
  }
  throw Object.assign(new Error(), body ?? silence)
}
