/**
 * Checks the option `iceServers` when a peer starts. WebRTC itself would reject a bad list only
 * later, when the peer dials another in the background, and the app would never see that error.
 */
import { iceServersMax } from '../../../dynamo/core/limits.ts'
import type { IceServer } from '../../../dynamo/ports/network.ts'
import type { OptionReader } from '../../support/option-reader.ts'

/**
 * A list of servers, or the app's function that returns one. What such a function returns cannot be
 * checked at the start, so it is checked after each call.
 */
export type IceServersOption = readonly IceServer[] | (() => unknown)

/**
 * Describes a valid list, for error messages. They state this rule and never quote the given list,
 * because it holds credentials.
 */
export const iceServersRule: string = `an array of at most ${iceServersMax} of { urls: 'stun:host' } or { urls: 'turn:host', username, credential }`

export function iceServersOption(reader: OptionReader): IceServersOption {
  const given = reader.get('iceServers') ?? []
  const servers =
    typeof given === 'function'
      ? (given as () => unknown)
      : reader.check('iceServers', () => iceServersIn(given))
  if (servers === undefined)
    reader.problem(
      'ERR_OPTIONS',
      `iceServers must be ${iceServersRule}, or a function that gives one`
    )
  return servers ?? []
}

/** A copy of `given`; `undefined` if it is no valid list. */
export function iceServersIn(given: unknown): readonly IceServer[] | undefined {
  const servers =
    Array.isArray(given) && given.length <= iceServersMax ? Array.from(given, iceServer) : undefined
  return servers?.every(server => server !== undefined) === true ? servers : undefined
}

function iceServer(given: unknown): IceServer | undefined {
  const {
    urls: named,
    username,
    credential
  } = (given ?? {}) as Partial<Record<keyof IceServer, unknown>>
  const urls: readonly unknown[] = [named].flat()
  if (urls.length === 0 || !urls.every(isIceUrl)) return undefined
  if (urls.every(url => url.startsWith('stun'))) return { urls }
  // A TURN server needs credentials.
  if (typeof username !== 'string' || typeof credential !== 'string') return undefined
  return username === '' || credential === '' ? undefined : { urls, username, credential }
}

/** Such as `stun:host:3478` or `turns:host:443?transport=tcp`, without a path or credentials. */
function isIceUrl(url: unknown): url is string {
  return (
    typeof url === 'string' &&
    /^(stuns?:[^\s/?@]+|turns?:[^\s/?@]+(\?transport=(udp|tcp))?)$/.test(url) &&
    URL.canParse(url.replace(':', '://'))
  )
}
