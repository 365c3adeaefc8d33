/**
 * Where this tab is to join: from the server's `dynamesh.json`, or from an invite in the address,
 * `#cluster=NAME&join=ADDRESS&secret=SECRET`.
 *
 * An invite is checked whole before a peer is started, so that a truncated link joins nothing. It
 * is taken out of the address at once: a secret must not stay in the history, or on a screen that
 * is shared. Anybody can send a link, so an invite that differs from the server's configuration
 * needs the user's consent. The tab then remembers it across reloads.
 */
import { visibleText } from './plain-text.ts'

/** Why an invite was not followed, in words for the person who opened it. */
export class InvitationError extends Error {
  readonly code = 'ERR_INVITE'
}

export interface NamedPeer {
  readonly name: string
  readonly peerId: string
}

/** What a tab needs to become a peer. */
export interface Invitation {
  readonly cluster: string
  /** Lets this tab in; missing for a cluster that has none. */
  readonly secret?: string
  readonly join: readonly string[]
  /** Names of the servers, for people. */
  readonly peers: readonly NamedPeer[]
}

const joinMax = 16
const peersMax = 256

/** Reads the invite of an address fragment; `undefined` if it has none. */
export function parseInvite(fragment: string): Invitation | undefined {
  const fields = inviteFields(fragment)
  if (!fields.has('cluster') && !fields.has('join')) return undefined
  const cluster = fields.get('cluster') ?? ''
  const join = fields.getAll('join').slice(0, joinMax).map(withoutSentenceEnd)
  if (cluster === '')
    throw new InvitationError(
      'This invite link is cut short: it names no cluster. Ask for the whole link.'
    )
  if (join.length === 0)
    throw new InvitationError(
      'This invite link is cut short: it has no address to join by. Ask for the whole link.'
    )
  for (const address of join) checkAddress(address)
  // Links that this page makes end in an address. A cluster or a secret may really end in a dot, so
  // there nothing is taken off.
  const [, last] =
    /[#&](cluster|secret)=[^&]*(?:[.,;:!?)\]>"'\s]|%(?:20|22|3E))$/.exec(fragment) ?? []
  if (last !== undefined)
    throw new InvitationError(
      `This invite link ends in punctuation or a space, which may come from the sentence around it. Take that away, or add "&" after it if it is a part of the ${last}.`
    )
  return { cluster, join, peers: [], ...secretOf(fields.get('secret')) }
}

/**
 * Undoes what mail programs do to a link: they wrap it, and write `&` as HTML does. A browser shows
 * a pasted line break as `%20`.
 */
function inviteFields(fragment: string): URLSearchParams {
  const fields = fragment
    .replace(/^#|[\r\n]/g, '')
    .split(/&(?:amp;)?/)
    .map(field => {
      const unwrapped = field.replace(/\s|%(?:20|0D|0A|09)/gi, '')
      // An address has no spaces of its own; a cluster's name or a secret may.
      return unwrapped.startsWith('join=') ? unwrapped : field
    })
  return new URLSearchParams(fields.join('&'))
}

/**
 * An address ends in a peer id, so punctuation after it belongs to the sentence that the link stood
 * in.
 */
function withoutSentenceEnd(address: string): string {
  return address.replace(/(?<=[a-z\d])[^a-z\d]+$/i, '')
}

/** The invite as a link to this page. */
export function inviteLink(page: string, invitation: Invitation): string {
  const fields = new URLSearchParams([
    ['cluster', invitation.cluster],
    // Before the addresses, so that a link which lost its end does not join without it.
    ...(invitation.secret === undefined ? [] : [['secret', invitation.secret] as [string, string]]),
    ...invitation.join.map(address => ['join', address] as [string, string])
  ])
  return `${page.split('#')[0] ?? page}#${fields.toString()}`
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

function checkAddress(address: string): void {
  if (!address.startsWith('/'))
    throw new InvitationError(
      `This invite link is damaged: "${preview(address)}" is not an address that starts with "/".`
    )
  const peerId = address.split('/p2p/').at(-1) ?? ''
  const isWhole =
    address.includes('/p2p/') &&
    /^(12D3KooW[1-9A-HJ-NP-Za-km-z]{44}|Qm[1-9A-HJ-NP-Za-km-z]{44}|[a-z0-9]{50,128})$/.test(peerId)
  if (!isWhole)
    throw new InvitationError(
      `This invite link is cut short: the address "${preview(address)}" does not end in a whole peer id. Ask for the whole link.`
    )
}

function preview(address: string): string {
  return visibleText(address.length > 60 ? `${address.slice(0, 60)}…` : address)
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
