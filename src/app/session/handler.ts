/**
 * `sessionHandler`: the routes of a session, behind an application's login. `GET /` says who is
 * logged in, and `POST /tickets/PEER_ID` signs a *ticket*, an access token with that user's
 * *grants* (her permissions on key prefixes). An *island* is a server that is cut off from the
 * others, and serves its users alone.
 */
import { limitUserConnections } from './user-connections.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { islandGrantPrefix } from '../../dynamo/core/members/island.ts'
import type { TicketOptions } from '../../store/api/access.ts'
import type { Peer } from '../../store/api/peer.ts'
import { islandModeOf } from '../../store/extension/hooks.ts'
import { grantsOfSender, senderOf } from '../keys/action-keys.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { mustBeUser } from '../../store/support/user-name.ts'
import { HttpError } from '../http/failures.ts'
import { loggedIn, unavailable } from '../http/login.ts'
import { settingsOf, type HttpHandler, type HttpLogin, type HttpOptions } from '../http/options.ts'
import { mustBeOwnSite } from '../http/origins.ts'
import { answering, preflight } from '../http/small-handler.ts'
import { isSigningOut } from './signing-out-cookie.ts'
import { devicesOfUser, TicketedDevices } from './ticketed-devices.ts'
import { userHeader } from './user-header.ts'

/** The options of `sessionHandler`. */
export interface SessionHandlerOptions<Extra = void> extends Pick<
  HttpOptions<Extra>,
  'path' | 'origins' | 'onError'
> {
  /** The app server's own peer, with the role `operator`. */
  readonly peer: Peer
  /** The cluster's key, which signs the tickets. */
  readonly key: string
  /**
   * Your own login. It gives `{ user, grants }`, and may add the `limits` of the ticket. Any falsy
   * result means that nobody is logged in. The grants for the user's actions are added.
   */
  readonly login: HttpOptions<Extra>['login']
  /** How long a ticket lasts, and so how long it can outlast its login. @default ten minutes */
  readonly lifetimeMs?: number | undefined
  /**
   * How many devices of one user may get tickets within three hours, or three times a given `lifetimeMs`, up to 1,000. Set
   * it if many tills or screens share an account.
   * @default 1,000, of which this app server admits 100 at a time
   */
  readonly devicesMax?: number | undefined
}

/** Answers a request, and never rejects. */
export type SessionHandler<Extra = void> = HttpHandler<Extra> & {
  /**
   * Says who is logged in, for `renderedEntries` and for the option `login` of `filesHandler`. It
   * refuses a page that shows another user, and a user who has signed out offline.
   */
  readonly login: (request: Request, extra: Extra) => Promise<HttpLogin | undefined>
  /**
   * Ends the tickets of all devices of a user, which then fetch new ones. Call it after you have
   * changed the user's grants, or ended the user's login. If it rejects, call it again.
   */
  readonly renew: (user: string) => Promise<void>
}

/** What `serveUsers` needs beside the public calls. */
export type InnerSessionHandler<Extra> = SessionHandler<Extra> & {
  /**
   * From now on, a user for whom `isErased` holds counts as not logged in, whatever the app's
   * `login` says.
   */
  readonly keepOut: (isErased: (user: string) => Promise<boolean>) => void
}

/** What the handler needs of its platform. */
export interface Signer {
  readonly issueTicket: (key: string, options: TicketOptions) => string
  readonly authorityOf: (key: string) => string
}

const METHODS = 'GET, POST'
const hourMs = 3_600_000
/** A banned user is out after this time, also if the app never calls `renew`. */
const lifetimeMsDefault = 600_000
/**
 * If the user's grants change while her ticket is being signed, it is signed anew. One request
 * makes at most this many attempts.
 */
const attemptsMax = 3

export function sessionHandlerOn<Extra>(
  { issueTicket, authorityOf }: Signer,
  options: SessionHandlerOptions<Extra>
): SessionHandler<Extra> {
  const shared = ['login', 'path', 'origins', 'onError']
  const names = [...shared, 'peer', 'key', 'lifetimeMs', 'devicesMax']
  const reader = new OptionReader('sessionHandler options', options, names)
  const givenMs = reader.integer('lifetimeMs', undefined, 1000, 30 * 24 * hourMs)
  const lifetimeMs = givenMs ?? lifetimeMsDefault
  const devicesMax = reader.integer('devicesMax', undefined, 1, devicesOfUser.most)
  if (reader.parts('peer', ['expireTickets']) === undefined)
    reader.problem('ERR_OPTIONS', 'peer must be the peer of the app server')
  reader.finish()
  const settings = settingsOf(Object.fromEntries(shared.map(name => [name, reader.get(name)])))
  const { peer, key } = options
  const authority = authorityOf(key)
  // A device is recorded once in each period, so a longer period than its tickets last saves writes.
  const devices = new TicketedDevices(peer, givenMs ?? hourMs, devicesMax ?? devicesOfUser.most)
  limitUserConnections(peer, devicesMax ?? devicesOfUser.connected)

  let isErased: ((user: string) => Promise<boolean>) | undefined

  const login = (request: Request, extra: Extra): Promise<HttpLogin | undefined> =>
    askLogin(request, extra).catch(unavailable)

  /**
   * Calls the app's `login`. Its user counts as not logged in if she is erased, or if the page
   * shows another user, whom it names in a header.
   */
  async function askLogin(request: Request, extra: Extra): Promise<HttpLogin | undefined> {
    const mode = islandModeOf(peer)
    // An island cannot hear of users who have lost their access, so it admits users only for a
    // limited time. After that its mode is `'expired'`.
    if (mode.state === 'expired')
      throw new HttpError(
        503,
        'ERR_READ_QUORUM',
        `${expiryReasons[mode.cause]} Your work stays on this device.`
      )
    const identity = await options.login(request, extra)
    const pageUser = request.headers.get(userHeader)
    if (!identity) return undefined
    // If the app's `login` gives a `user` that is no string, the checks below cannot run. The
    // result is passed on as it is, and `checkedLogin` rejects it as malformed.
    if (typeof identity.user !== 'string') return identity
    const isOtherUser = pageUser !== null && pageUser !== encoded(identity.user)
    return isOtherUser || (await isErased?.(identity.user)) === true ? undefined : identity
  }

  /** Like `login`, but throws if nobody is logged in, or if the result is malformed. */
  async function checkedLogin(request: Request, extra: Extra): Promise<HttpLogin> {
    const asking = login(request, extra)
    mustBeUser((await loggedIn(() => asking)).user)
    return (await asking) as HttpLogin
  }

  /** Signs a ticket for one device, and records the device, so that `renew` can end that ticket. */
  async function ticketFor(request: Request, extra: Extra, peerId: string): Promise<string> {
    if (!request.headers.has(userHeader))
      throw new HttpError(
        400,
        'ERR_USAGE',
        `A request for a ticket needs the header ${userHeader}.`
      )
    let identity = await checkedLogin(request, extra)
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { user, limits } = identity
      const grants = [...identity.grants, ...grantsOfSender(senderOf(user, peerId))]
      const { id: island } = islandModeOf(peer)
      // An island marks its tickets with a grant that has its id, which makes them valid only
      // there.
      if (island !== undefined) grants.push({ prefix: islandGrantPrefix(island), read: true })
      const signedRights = rightsTextOf(identity, island)
      const terms = { cluster: peer.cluster, peerId, grants, limits }
      // Signing comes first, because it checks the peer id, and a malformed one must not be
      // recorded.
      let ticket = issueTicket(key, { ...terms, lifetimeMs })
      // If the device cannot be recorded, other servers could not end its ticket, so it gets a
      // short one.
      const allowedMs = await devices.add(user, peerId)
      if (allowedMs < lifetimeMs) ticket = issueTicket(key, { ...terms, lifetimeMs: allowedMs })
      // The login is asked again because of a race. Say that Ada's grants have been read above, and
      // the app then takes one away and calls `renew`, before her device is recorded. That `renew`
      // does not end this ticket, which still has the old grant. So the ticket is handed out only
      // if her grants are still the same.
      identity = await checkedLogin(request, extra)
      if (rightsTextOf(identity, islandModeOf(peer).id) === signedRights) return ticket
    }
    throw new StoreError('ERR_OVERLOADED', 'The login function gives other grants at each call.')
  }

  async function answer(request: Request, extra: Extra): Promise<Response> {
    mustBeOwnSite(request, settings.origins)
    const { pathname } = new URL(request.url)
    const route = pathname.startsWith(settings.path) ? pathname.slice(settings.path.length) : '?'
    // The root, with or without its slash, or `/tickets/PEER_ID`.
    const [isRoute, peerId] = /^(?:\/?|\/tickets\/(\w+))$/.exec(route) ?? []
    if (isRoute === undefined)
      throw new HttpError(404, 'ERR_USAGE', 'This is no route of a session. Check the option path.')
    if (request.method === 'OPTIONS') return preflight(request, METHODS)
    const allow = peerId === undefined ? 'GET' : 'POST'
    if (request.method !== allow)
      throw new HttpError(405, 'ERR_USAGE', `This route takes ${allow}.`, { allow })
    return Response.json(
      peerId === undefined
        ? { user: (await checkedLogin(request, extra)).user, authority }
        : { ticket: await ticketFor(request, extra, peerId) }
    )
  }

  return Object.assign(answering(answer, settings, { 'cache-control': 'no-store' }), {
    login: async (request: Request, extra: Extra): Promise<HttpLogin | undefined> => {
      const identity = await login(request, extra)
      // If Ada signs out offline, her login's cookie stays valid until a page can tell the server.
      // A second cookie marks that pending sign-out, and she then counts as logged out.
      const isGone =
        typeof identity?.user === 'string' &&
        isSigningOut(request, { cluster: peer.cluster, authority }, identity.user)
      return isGone ? undefined : identity
    },
    keepOut: (given: typeof isErased): void => void (isErased = given),
    renew: async (user: string): Promise<void> => {
      // `senderOf` is called only for its check: it throws if `user` is no valid user name.
      senderOf(user, peer.peerId)
      await devices.endTickets(user)
    }
  })
}

const encoded = (user: string): string => encodeURIComponent(user.toWellFormed())

/** All that a ticket's rights depend on, as a text that can be compared. */
const rightsTextOf = ({ grants, limits }: HttpLogin, island: unknown): string =>
  JSON.stringify([grants, limits, island])

const expiryReasons = {
  age: 'This server has been cut off for too long to know who has access.',
  clock:
    'This server is cut off, and its clock has gone back. It admits nobody until its clock is set.',
  disk: 'This server is cut off, and admits nobody while its disk takes no write.'
} as const
