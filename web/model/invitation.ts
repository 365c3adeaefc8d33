/**
 * Where this tab is to join: from the server's `dynamesh.json`, or from an invite in the address,
 * `#cluster=NAME&join=ADDRESS&secret=SECRET`.
 *
 * An invite is checked whole before a peer is started, so that a truncated link joins nothing. It
 * is taken out of the address at once: a secret must not stay in the history, or on a screen that
 * is shared. Anybody can send a link, so an invite that differs from the server's configuration
 * needs the user's consent. The tab then remembers it across reloads.
 */
import { inviteLink, readNamedInvite, type NamedInvite } from 'dynamesh'

/** Why an invite was not followed, in words for the person who opened it. */
export class InvitationError extends Error {
  readonly code = 'ERR_INVITE'
}

export interface NamedPeer {
  readonly name: string
  readonly peerId: string
}

/** What a tab needs to become a peer. */
export interface Invitation extends NamedInvite {
  /** Names of the servers, for people. */
  readonly peers: readonly NamedPeer[]
}

const joinMax = 16
const peersMax = 256

/** Reads the invite of an address fragment; `undefined` if it has none. */
export function parseInvite(fragment: string): Invitation | undefined {
  const invite = readNamedInvite(fragment)
  return invite && { ...invite, peers: [] }
}

/** Reads `dynamesh.json`; a file of another shape gives `undefined`. */
export function parseServed(json: unknown): Invitation | undefined {
  if (typeof json !== 'object' || json === null) return undefined
  const { cluster, join, peers, secret } = json as {
    cluster?: unknown
    join?: unknown
    peers?: unknown
    secret?: unknown
  }
  if (typeof cluster !== 'string' || !Array.isArray(join)) return undefined
  const addresses = join.filter(address => typeof address === 'string').slice(0, joinMax)
  const named = Array.isArray(peers) ? peers.filter(isNamedPeer).slice(0, peersMax) : []
  return { cluster, join: addresses, peers: named, ...secretOf(secret) }
}

/**
 * How an invite differs from what the page's own server says, to end a sentence with; `undefined`
 * when it leads to the same.
 */
export function differenceOf(
  invite: Invitation,
  served: Invitation | undefined
): string | undefined {
  if (invite.cluster !== served?.cluster) return 'this page’s own server does not name that cluster'
  if (!invite.join.every(address => served.join.includes(address)))
    return 'it leads to addresses that this page’s own server does not name'
  if (invite.secret === served.secret) return undefined
  if (served.secret === undefined)
    return 'it has a secret that this page’s own server cannot confirm'
  return 'it lacks the secret that this page’s own server has for that cluster: the link may be mistyped or out of date'
}

/** Asks the person about an invite. */
export type Agrees = (invite: Invitation, difference: string) => Promise<boolean>

/**
 * The invitation that this page's address and server give. `agrees` asks the person about an invite
 * that leads elsewhere.
 *
 * @throws InvitationError when there is none, or the person does not agree
 */
export async function findInvitation(agrees: Agrees): Promise<Invitation> {
  const invite = takeInvite()
  const served = await fetchServed()
  const difference = invite === undefined ? undefined : differenceOf(invite, served)
  if (invite !== undefined && difference !== undefined) {
    if (!(await agrees(invite, difference)))
      throw new InvitationError('The invite was not followed. Nothing was joined.')
    sessionStorage.setItem(rememberedKey, inviteLink('', invite))
    return invite
  }
  const found = invite === undefined ? (remembered() ?? served) : served
  if (found !== undefined) return found
  throw new InvitationError(
    'This page was opened without a cluster to join. Run `npm start` and open the address it prints, or open an invite link.'
  )
}

/** Forgets an invite that this tab agreed to; the next start uses the server's configuration. */
export function forgetInvite(): void {
  sessionStorage.removeItem(rememberedKey)
}

/**
 * A browser does not load the page again for a link that is pasted into its tab: the secret would
 * stay in the address.
 */
export function followPastedInvites(): void {
  window.addEventListener('hashchange', () => {
    if (inviteField.test(location.hash)) location.reload()
  })
}

const inviteField = /[#&](cluster|join|secret)=/
const rememberedKey = 'dynamesh:invite'

function remembered(): Invitation | undefined {
  return parseInvite(sessionStorage.getItem(rememberedKey) ?? '')
}

function takeInvite(): Invitation | undefined {
  const fragment = location.hash
  if (inviteField.test(fragment))
    history.replaceState(history.state, '', location.pathname + location.search)
  return parseInvite(fragment)
}

function secretOf(secret: unknown): Pick<Invitation, 'secret'> {
  return typeof secret === 'string' && secret !== '' ? { secret } : {}
}

async function fetchServed(): Promise<Invitation | undefined> {
  try {
    const response = await fetch('./dynamesh.json', { cache: 'no-store' })
    return response.ok ? parseServed(await response.json()) : undefined
  } catch {
    return undefined
  }
}

function isNamedPeer(peer: unknown): peer is NamedPeer {
  return (
    typeof peer === 'object' &&
    peer !== null &&
    'name' in peer &&
    typeof peer.name === 'string' &&
    'peerId' in peer &&
    typeof peer.peerId === 'string'
  )
}
