/** Tells whether a WebRTC connection goes through a TURN server. */
import type { Connection } from '@libp2p/interface'
import { optionalPart } from '../patches/private-parts.ts'
import { optionalMemberParts } from '../patches/member-parts.ts'

/**
 * The fields of WebRTC's statistics that name the path in use. That path is a pair of ICE
 * candidates, one for each end. A candidate of the type `'relay'` is an address at a TURN server.
 */
interface PathStats {
  readonly selectedCandidatePairId?: string
  /** Firefox sets this on the pair in use. Other browsers name it in `selectedCandidatePairId`. */
  readonly selected?: boolean
  readonly localCandidateId?: string
  readonly remoteCandidateId?: string
  readonly candidateType?: string
}

/** True when either end of a WebRTC connection sends through a TURN server. */
export async function usesTurn(connection: Connection): Promise<boolean> {
  const carrier = optionalPart<{ readonly maConn: unknown }>(
    optionalMemberParts.connection,
    connection
  )?.maConn
  const webRtc = optionalPart<{ readonly peerConnection: RTCPeerConnection }>(
    optionalMemberParts.webRtcConnection,
    carrier
  )
  const report = await webRtc?.peerConnection.getStats().catch(() => undefined)
  const stats = new Map<string | undefined, PathStats>(report)
  return [...stats.values()]
    .map(entry => (entry.selected === true ? entry : stats.get(entry.selectedCandidatePairId)))
    .flatMap(pair => [pair?.localCandidateId, pair?.remoteCandidateId])
    .some(id => stats.get(id)?.candidateType === 'relay')
}
