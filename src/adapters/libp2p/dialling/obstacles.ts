/**
 * Diagnoses why a peer or a bootstrap address is not reached directly, for `dialler.ts`. The result
 * is an `Obstacle`: a reason such as `no-answer`, and a message for the user. It is computed when a
 * dial fails and then remembered, so reading it costs nothing.
 *
 * An address can fail in two ways. A *barrier* forbids the dial before it is tried, such as a
 * transport that is not supported. A *diagnosis* is what the platform finds out about a dial that
 * was tried and has failed.
 *
 * The *list of peers* is the file `dynamesh.json`, which a peer fetches from a URL to learn the
 * addresses behind it.
 */
import type { Connection } from '@libp2p/interface'
import { membersMax } from '../../../dynamo/core/limits.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { IceServer, Obstacle } from '../../../dynamo/ports/network.ts'
import { noUpgradeText } from '../../net/failure-texts.ts'
import { parseAddress, whyUnsupported, type ParsedAddress } from '../addresses.ts'
import { PeerListError, type PeerList } from '../peer-list.ts'
import type { TransportSet } from '../transport-set.ts'

/** How long the result of probing this device's network is used. */
const probeLastsMs = 60_000

const noAnswer: Obstacle = {
  reason: 'no-answer',
  message: 'It does not answer, and this peer cannot tell why.'
}

/**
 * Returns why none of a peer's addresses led to a connection. A barrier is the reason only if every
 * address has one. Say that Ada may not dial one of Ben's addresses, and gets no answer at his
 * other one. She is then told about the failed dial, because that address could have worked.
 */
export function dialObstacle(
  addresses: readonly string[],
  barrier: (address: ParsedAddress) => Obstacle | undefined,
  diagnosisOf?: (address: ParsedAddress) => Obstacle | undefined
): Obstacle {
  const parsed = addresses.flatMap(text => parseAddress(text) ?? [])
  const barriers = parsed.map(address => unsupported(address) ?? barrier(address))
  // Of several barriers, `not-https` is reported, or else the last one.
  const barred = barriers.find(obstacle => obstacle?.reason === 'not-https') ?? barriers.at(-1)
  if (barred !== undefined && !barriers.includes(undefined)) return barred
  const diagnoses = parsed
    .filter((_, index) => !barriers[index])
    .map(address => diagnosisOf?.(address))
  const diagnosed = combined(diagnoses)
  if (diagnosed !== undefined) return diagnosed
  return parsed.every(({ relay }) => relay !== undefined)
    ? {
        reason: 'no-relay',
        message:
          'No relay leads to it: it was closed or is offline, or its servers cannot be reached.'
      }
    : noAnswer
}

/**
 * Combines the diagnoses of the addresses that were dialled, into one message. `undefined` among
 * them stands for an address that has failed without a known cause. Say that the browser blocks one
 * transport, while another just gets no answer. The other could have worked, so the reason is
 * `no-answer`, and the message mentions the block too.
 */
function combined(diagnoses: readonly (Obstacle | undefined)[]): Obstacle | undefined {
  const known = diagnoses.filter(obstacle => obstacle !== undefined)
  const [first] = known
  if (first === undefined) return undefined
  const message = [...new Set(known.map(obstacle => obstacle.message))].join(' ')
  return known.length === diagnoses.length || first.reason === 'no-answer'
    ? { reason: first.reason, message }
    : { ...noAnswer, message: `${noAnswer.message} Another way to it is blocked. ${message}` }
}

function unsupported(address: ParsedAddress): Obstacle | undefined {
  const why = whyUnsupported(address)
  return why === undefined
    ? undefined
    : { reason: 'not-dialable', message: `Its address was not dialled: ${why}.` }
}

/** Turns the error of reading the list of peers at a URL into an obstacle. */
export function unreadList(error: unknown): Obstacle {
  return {
    reason: error instanceof PeerListError ? error.reason : 'no-answer',
    message: error instanceof Error ? error.message : String(error)
  }
}

/**
 * Explains why no address in a server's list of peers led to a connection. `dialled` is the
 * obstacle that the dials have found. A server that has just served the list is running, so if it
 * gives no answer, the fault lies on the way to it, such as in a proxy.
 */
export function listedObstacle(
  { webSocket, missesUpgrades }: PeerList,
  dialled: Obstacle
): Obstacle {
  if (webSocket === undefined || dialled.reason !== 'no-answer') return dialled
  if (missesUpgrades) return { reason: 'no-upgrade', message: noUpgradeText }
  if (dialled !== noAnswer) return dialled
  const url = webSocket.origin + webSocket.path
  return {
    reason: 'no-answer',
    message: `The list of peers came, but no WebSocket opens at ${url}. ${unknownCauseText}`
  }
}

export const unknownCauseText =
  "This peer cannot tell why. A WebSocket needs a proxy to pass it on. In a page it also needs the CSP to allow it, and in a local network the user's permission."

export function refusal(message: string): Obstacle {
  return { reason: 'refused', message: `The connection was refused. ${message}` }
}

/**
 * Returns the address without its peer id, as the key of a diagnosis. An address from a list of
 * peers is dialled without that id, because a load balancer may lead to any server.
 */
function withoutPeer({ text }: ParsedAddress): string {
  return text.replace(/\/p2p\/[^/]+$/, '')
}

export interface ObstaclesOptions {
  readonly clock: Clock
  readonly transports: TransportSet
  readonly iceServers?: () => Promise<readonly IceServer[]>
}

export class Obstacles {
  readonly #options: ObstaclesOptions
  readonly #known = new RecentMap<string, Obstacle>(membersMax)
  /** The platform's diagnosis of the last failed dial of each address. */
  readonly #diagnoses = new RecentMap<string, Obstacle | undefined>(membersMax)
  readonly #stopped = new AbortController()
  #probe: { readonly atMs: number; readonly result: Promise<Obstacle> } | undefined

  constructor(options: ObstaclesOptions) {
    this.#options = options
  }

  get(target: string): Obstacle | undefined {
    return this.#known.get(target)
  }

  set(target: string, obstacle: Obstacle | undefined): void {
    if (obstacle === undefined) this.#known.take(target)
    else this.#known.set(target, obstacle)
  }

  /** Asks the platform about a failed dial, and remembers its answer. */
  async diagnose(address: ParsedAddress, error: unknown): Promise<Obstacle | undefined> {
    const diagnosis = await this.#options.transports.diagnose?.(address, error)
    this.#diagnoses.set(withoutPeer(address), diagnosis)
    return diagnosis
  }

  diagnosisOf(address: ParsedAddress): Obstacle | undefined {
    return this.#diagnoses.get(withoutPeer(address))
  }

  /**
   * Explains why a list of peers could not be read. If the server has responded, the error itself
   * says what is wrong. If no response came, the error has a `cause`. The browser may then have
   * blocked the request, so the platform is asked for a diagnosis.
   */
  async ofUnreadList(server: ParsedAddress | undefined, error: unknown): Promise<Obstacle> {
    const isUnanswered = server !== undefined && error instanceof Error && error.cause !== undefined
    return (isUnanswered ? await this.diagnose(server, error) : undefined) ?? unreadList(error)
  }

  /**
   * Call this when a peer has got a better connection. It clears the peer's obstacle. If the new
   * connection goes through a TURN server, it records that as the obstacle instead.
   */
  async connected(peer: string, connection: Connection): Promise<void> {
    this.#known.take(peer)
    if ((await this.#options.transports.usesTurn(connection)) && connection.status === 'open')
      this.#known.set(peer, {
        reason: 'turn',
        message: 'WebRTC found no direct path, and uses a TURN server.'
      })
  }

  /** Records why WebRTC did not replace a relayed connection. */
  async staysRelayed(peer: string, offersWebRtc: boolean, isRelayed: () => boolean): Promise<void> {
    const obstacle: Obstacle = offersWebRtc
      ? await this.#probed()
      : { reason: 'no-webrtc', message: 'The other peer offers no WebRTC.' }
    if (isRelayed()) this.#known.set(peer, obstacle)
  }

  stop(): void {
    this.#stopped.abort()
  }

  // Asks the platform why WebRTC fails on this device's network. That opens a test connection to
  // the STUN and TURN servers, so the result is used for a minute.
  #probed(): Promise<Obstacle> {
    const { clock, transports, iceServers = async () => [] } = this.#options
    const atMs = clock.monotonicMs()
    if (this.#probe === undefined || atMs - this.#probe.atMs > probeLastsMs)
      this.#probe = {
        atMs,
        result: iceServers().then(servers => transports.iceObstacle(servers, this.#stopped.signal))
      }
    return this.#probe.result
  }
}
