/**
 * Tells the operator when requests show that the relay, or its proxy, is set up wrongly.
 *
 * The relay's limits count per client address. Behind a proxy, that address comes from the header
 * `X-Forwarded-For`, which is believed only from the proxies that the operator has named. If that
 * goes wrong, all users of the proxy share one limit. Each address in that header is a *hop*. The
 * limits take the last hop that is not a named proxy for the client.
 */
import type { IncomingMessage } from 'node:http'
import { noUpgradeText } from '../../adapters/net/failure-texts.ts'
import { isPrivateIp } from '../../adapters/net/ip-addresses.ts'
import { amongProxies, clientsBehind, type ClientOf } from '../../adapters/net/proxies.nodejs.ts'
import { headOf } from '../../adapters/net/request-head.nodejs.ts'
import { Multimap } from '../../dynamo/core/containers/multimap.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { refusalText, type RefusalReason } from '../limits/refusals.ts'
import { routeOf } from '../routes/mailboxes/url.ts'
import { hostOf } from './client-address.ts'
import type { RelaySettings } from './options.ts'

/** Anybody can send the headers that cause a warning, so each kind of warning is limited. */
const warningsOfKindMax = 4
const rememberedHopsMax = 64
const sharedLimits = 'so all its users share the limits of one address'
const proxyAdvice =
  'If that is your proxy or your own address, name it with --proxy (the option proxies).'

export class SetupWarnings {
  readonly #settings: RelaySettings
  readonly #clientOf: ClientOf
  readonly #isProxy: (address: string) => boolean
  /** The warnings that were given already, so that none is repeated. */
  readonly #messagesByKind = new Multimap<string>()
  /**
   * Detects a proxy that the operator has not named, such as a CDN in front of her own proxy.
   * `X-Forwarded-For` is then `Ada, CDN` for one request and `Ben, CDN` for the next, and the
   * limits take the CDN for the client of both. This map goes from that supposed client to the hop
   * before it in the latest request, here from the CDN to Ben. If that hop changes, the supposed
   * client is probably a proxy.
   */
  readonly #lastClientByHop = new RecentMap<string, string>(rememberedHopsMax)

  constructor(settings: RelaySettings) {
    this.#settings = settings
    this.#clientOf = clientsBehind(settings.proxies)
    this.#isProxy = amongProxies(settings.proxies)
  }

  /** Looks at a peer's WebSocket request for a proxy that hides its clients' addresses. */
  checkUpgrade({ socket, headers, rawHeaders }: IncomingMessage): void {
    const host = hostOf(socket)
    // `undefined` means that the request names no forwarded client. `isTrusted` says that the
    // header came from a named proxy. An untrusted header gets a warning only if it came from a
    // private address.
    const client = this.#clientOf(host, headOf('/', rawHeaders, Buffer.alloc(0)))
    if (client === undefined) {
      // An https page can only open an encrypted WebSocket. If this socket is not encrypted, a
      // proxy in between has ended the TLS connection.
      const isProxied = headers.origin?.startsWith('https:') === true && !('encrypted' in socket)
      if (isProxied && this.#isProxy(host))
        this.warn(
          'unnamed',
          `${host} sends no X-Forwarded-For. If it is a proxy, all its users share the limits of one address.`
        )
    } else if (client.isTrusted) this.#checkLastHop(client.address, client.claim)
    else if (isPrivateIp(host))
      this.warn(
        'untrusted',
        `The X-Forwarded-For of ${host} is not trusted, ${sharedLimits}. ${proxyAdvice}`
      )
  }

  /** Looks at a plain HTTP request on the relay's own port. */
  checkRequest({ url = '', headers }: IncomingMessage): void {
    if ('sec-websocket-key' in headers) this.warn('upgrade', noUpgradeText)
    if (this.#settings.mailboxes === undefined && routeOf(url) !== undefined)
      this.warn(
        'mailbox',
        'A peer has asked for a mailbox, but this relay keeps none, so edits travel only between members who are online together. Leave out --no-mailboxes (in a program, give the option mailboxes).'
      )
  }

  /** Warns if a peer was refused for a reason that the operator can change. */
  checkRefusal(reason: RefusalReason): void {
    const { limits } = this.#settings
    if (reason === 'origin')
      this.warn(
        reason,
        'A page was refused for its origin. If it is yours, add it with --origin (the option origins).'
      )
    else if (reason in limits)
      this.warn(reason, `A peer was refused: "${refusalText(reason, limits)}"`)
  }

  /**
   * Warns if one address forwards for several clients, and is not among the trusted proxies.
   * `namedClient` is the entry before `address` in `X-Forwarded-For`.
   */
  #checkLastHop(address: string, namedClient: string | undefined): void {
    if (namedClient === undefined) return
    const earlierClient = this.#lastClientByHop.get(address) ?? namedClient
    this.#lastClientByHop.set(address, namedClient)
    if (earlierClient !== namedClient)
      this.warn(
        'hop',
        `X-Forwarded-For names ${address} after several clients, ${sharedLimits}. ${proxyAdvice}`
      )
  }

  /** Passes a message to `onWarning`, unless it was given before or its kind has had too many. */
  warn(kind: string, message: string): void {
    const messages = this.#messagesByKind.get(kind)
    if (messages.has(message) || messages.size >= warningsOfKindMax) return
    this.#messagesByKind.add(kind, message)
    try {
      this.#settings.onWarning(message)
    } catch {
      // A broken log must not let a request end the process.
    }
  }
}
