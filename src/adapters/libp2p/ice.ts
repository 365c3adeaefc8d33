/**
 * Configures the STUN and TURN servers of WebRTC, and diagnoses a failed connection from the ICE
 * candidates that they give this device (RFC 8445).
 */
import type { IceServer, Obstacle } from '../../dynamo/ports/network.ts'

const gatherTimeoutMs = 5_000

/**
 * The result has `iceServers` even if that list is empty. If the field were missing, libp2p would
 * use its defaults, which are the STUN servers of four companies.
 */
export function rtcConfiguration(servers: readonly IceServer[]): RTCConfiguration {
  return { iceServers: servers.map(server => ({ ...server, urls: [server.urls].flat() })) }
}

/** The servers are asked for again for each connection, because the credentials of TURN expire. */
export function rtcOptions(servers: () => Promise<readonly IceServer[]>): {
  readonly rtcConfiguration: () => Promise<RTCConfiguration>
} {
  return { rtcConfiguration: async () => rtcConfiguration(await servers()) }
}

/** Why WebRTC fails, as far as a browser can tell. */
export async function iceObstacle(
  servers: readonly IceServer[],
  signal: AbortSignal
): Promise<Obstacle> {
  // Without servers, a probe would cost a connection and tell nothing.
  if (servers.length === 0 && typeof RTCPeerConnection === 'function')
    return diagnoseCandidates(servers, new Set())
  try {
    return diagnoseCandidates(servers, await candidateTypes(servers, signal))
  } catch {
    return { reason: 'no-webrtc', message: 'WebRTC is missing or switched off here.' }
  }
}

/**
 * Explains a failed connection by the `types` of the candidates that this device could gather. A
 * `srflx` candidate proves that a STUN server has answered, so UDP works. A `relay` candidate
 * proves that a TURN server has accepted this device.
 */
export function diagnoseCandidates(
  servers: readonly IceServer[],
  types: ReadonlySet<string>
): Obstacle {
  if (servers.length === 0)
    return {
      reason: 'no-stun',
      message: 'WebRTC found no path, and no STUN or TURN server is set. Set iceServers.'
    }
  if (types.has('relay'))
    return {
      reason: 'no-path',
      message: "WebRTC found no path, though TURN works here. Check the other peer's network."
    }
  if (servers.flatMap(({ urls }) => urls).some(url => url.startsWith('turn')))
    return {
      reason: 'turn-failed',
      message:
        'The TURN server does not answer, or refuses the credentials. Without UDP it needs ?transport=tcp.'
    }
  return types.has('srflx')
    ? {
        reason: 'no-path',
        message:
          'A NAT or firewall allows no direct path, and no TURN server is set. Add one to iceServers.'
      }
    : {
        reason: 'udp-blocked',
        message:
          'UDP is blocked (no STUN server answers), and no TURN server is set. Add one over TCP to iceServers.'
      }
}

async function candidateTypes(
  servers: readonly IceServer[],
  stopped: AbortSignal
): Promise<ReadonlySet<string>> {
  const probe = new RTCPeerConnection(rtcConfiguration(servers))
  const types = new Set<string>()
  const { promise: gathered, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  const timer = setTimeout(end, gatherTimeoutMs)
  stopped.addEventListener('abort', end)
  probe.onicecandidate = ({ candidate }) =>
    candidate === null ? end() : types.add(candidate.type ?? '')
  try {
    probe.createDataChannel('probe')
    await probe.setLocalDescription()
    await gathered
    return types
  } finally {
    clearTimeout(timer)
    stopped.removeEventListener('abort', end)
    probe.close()
  }
}
