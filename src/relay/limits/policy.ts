/**
 * The options that a relay has both on Node.js and in a Cloudflare Worker: which origins a relay
 * serves, the limits of its connections and traffic, and the readers that validate such options.
 */
import { addressBytesMax, joinAddressesMax } from '../../dynamo/core/limits.ts'
import { OptionReader } from '../../store/support/option-reader.ts'

/**
 * Past a limit, a peer is refused and told why. An address is an IPv4 address, or an IPv6 /64. A
 * topic is the name under which the peers of one cluster find each other at the relay.
 */
export interface RelayLimits {
  /**
   * Connected peers in all. The same number also limits the WebSockets of mailboxes, and their long
   * polls. Each of the three is counted by itself. In a Worker the limit is for each topic and each
   * mailbox, and not for the whole relay.
   * @default 4096
   */
  readonly connectionsMax: number
  /**
   * Connected peers of one address. The same number also limits the address's requests under way,
   * its WebSockets for mailboxes, and its long polls. Each of the four is counted by itself, and a
   * roster's WebSocket counts as a long poll. A page that gets no WebSocket or long poll asks for
   * news instead: a viewer every few seconds, and a member every 30 seconds. In a Worker the limit
   * is for each topic and each mailbox.
   * @default 256
   */
  readonly addressConnectionsMax: number
  /**
   * Topics in all. The peers of a cluster find each other under one topic for each of its secrets.
   * A Worker has no such limit.
   * @default 4096
   */
  readonly topicsMax: number
  /**
   * Topics that the peers of one address are in. A Worker has no such limit.
   * @default 128
   */
  readonly addressTopicsMax: number
  /** Connected peers of one topic. @default 128 */
  readonly topicPeersMax: number
  /**
   * Bytes that all peers may send in an hour. It is a token bucket that holds one hour's bytes, and
   * the uploads and downloads of mailboxes count too. A connection counts as 64 KiB. A message
   * counts as 128 bytes more than it has, a request as 4 KiB more, and an append as 16 KiB more.
   * Approximate in a Worker.
   * @default 64 GiB
   */
  readonly hourlyBytesMax: number
  /**
   * Bytes that the peers of one address may send in an hour. Approximate in a Worker.
   * @default 4 GiB
   */
  readonly addressHourlyBytesMax: number
}

export interface RelayPolicy {
  readonly origins: readonly string[] | undefined
  readonly limits: RelayLimits
}

export const relayLimitDefaults: RelayLimits = {
  connectionsMax: 4096,
  addressConnectionsMax: 256,
  topicsMax: 4096,
  addressTopicsMax: 128,
  topicPeersMax: 128,
  hourlyBytesMax: 64 * 2 ** 30,
  addressHourlyBytesMax: 4 * 2 ** 30
}

/** Reads the option `origins`, in the spelling of a browser's `Origin` header. */
export function originsOption(reader: OptionReader): readonly string[] {
  return reader.texts('origins', [], joinAddressesMax).map(text => {
    // `scheme://host[:port]`, without a wildcard, user, path, query or fragment.
    const url = /^[a-z][a-z\d+.-]*:\/\/[^/*@?#]+\/?$/i.test(text) ? URL.parse(text) : null
    if (url !== null) return `${url.protocol}//${url.host}`
    reader.problem('ERR_OPTIONS', 'an origin has no path or wildcard, like https://lists.example')
    return text
  })
}

/**
 * Reads an object of limits, each a positive integer, and fills in the defaults. `what` names the
 * option in a message. Throws `ERR_OPTIONS`.
 */
export function limitsOption<Name extends string>(
  what: string,
  given: unknown,
  defaults: Readonly<Record<Name, number>>
): Record<Name, number> {
  const limits: Record<Name, number> = { ...defaults }
  const names = Object.keys(limits) as Name[]
  const reader = new OptionReader(what, given ?? {}, names)
  for (const name of names)
    limits[name] = reader.integer(name, limits[name], 1, Number.MAX_SAFE_INTEGER)
  reader.finish()
  return limits
}

/** Reads an optional callback. */
export function hookOption(
  reader: OptionReader,
  name: string
): ((argument: unknown) => unknown) | undefined {
  const value = reader.get(name)
  if (typeof value === 'function') return value as (argument: unknown) => unknown
  if (value !== undefined) reader.problem('ERR_OPTIONS', `${name} must be a function`)
  return undefined
}

/** Reads the option `path`, and removes a slash from its end. */
export function pathOption(reader: OptionReader): string {
  const path = reader.text('path', '/relay', addressBytesMax).replace(/\/$/, '')
  if (!/^(\/[\w.~-]+)*$/.test(path))
    reader.problem('ERR_OPTIONS', 'path must be a plain path, such as /relay')
  return path
}
