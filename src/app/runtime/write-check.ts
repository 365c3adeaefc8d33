/** What a back end needs of its peer to check the writes of clients (`dynamo/core/write-check.ts`). */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import type { Grant } from '../../dynamo/core/members/grants.ts'
import { unknownDot } from '../../dynamo/core/versions/dot.ts'
import { emptyRecord, expiring, type Sibling } from '../../dynamo/core/versions/record.ts'
import type { Judge, Noter, Verdict } from '../../dynamo/core/write-check.ts'
import { verdictsSince } from '../../dynamo/protocol/wire/versions.ts'
import type { EntryWrite } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { linkOf, runOf } from '../../store/peer/service/direct-link.ts'

/** From now on, the peer asks `judge` before it coordinates the put of a client. */
export function checkWrites(peer: Peer, judge: Judge | undefined): void {
  runOf(peer).options.writeCheck.judge = judge
}

/** From now on, the peer stores the notes of `noter` with each write that it coordinates. */
export function noteWrites(peer: Peer, noter: Noter | undefined): void {
  runOf(peer).options.writeCheck.noter = noter
}

/** True if this server has ever been put back to a backup. */
export function wasRestored(peer: Peer): boolean {
  return runOf(peer).connectivity.ownRestore !== undefined
}

type OwnWrite = Pick<EntryWrite, 'value' | 'expiresAt'> & {
  readonly siblings: readonly SiblingInfo[]
}

/**
 * The peer's check, if it has one, for a write that it makes on behalf of somebody with these
 * grants. The write replaces all `siblings`.
 */
export function judgeOn(
  peer: Peer
):
  | ((grants: readonly Grant[], key: Uint8Array, write: OwnWrite) => Verdict | undefined)
  | undefined {
  const judge = linkOf(peer)?.options.writeCheck.judge
  if (judge === undefined) return undefined
  const siblingOf = (info: Partial<SiblingInfo>, counter: number): Sibling<Uint8Array> => ({
    dot: { actor: unknownDot.actor, counter },
    request: (info.requestId ?? '') as RequestId,
    wallTime: info.hybridTime ?? 0,
    clusterMs: 0,
    value: info.value,
    superseded: [],
    ...(Number.isFinite(info.expiresAt) && expiring(info.expiresAt ?? 0))
  })
  return (grants, key, { siblings, ...write }) => {
    const written = siblingOf(write, siblings.length)
    const before = { ...emptyRecord, siblings: siblings.map(siblingOf) }
    const after = { ...emptyRecord, siblings: [written] }
    const client = peer.peerId as PeerId
    return judge({ key, client, grants, before, after, written, ageMs: 0, mayLag: false })
  }
}

/** A server that is down still has the release with which it was last seen. */
const lastVersions = new WeakMap<Peer, ReadonlyMap<PeerId, number | undefined>>()

/**
 * False if a member that could coordinate a put may be of 0.5.0, which checks none. Only a connection
 * tells the version of a member. The log names each member that turns out to be older.
 */
export function areAllServersNew(peer: Peer): boolean {
  const { ringPeer, options } = runOf(peer)
  const { serving, next } = ringPeer.rings()
  const last = lastVersions.get(peer)
  const versions = new Map(
    [...serving.members, ...next.members]
      .filter(({ peerId }) => peerId !== ringPeer.self)
      .map(({ peerId }) => [peerId, ringPeer.wireVersions.get(peerId) ?? last?.get(peerId)])
  )
  lastVersions.set(peer, versions)
  for (const [server, version = verdictsSince] of versions)
    if (version < verdictsSince && version !== last?.get(server))
      options.logger.warn(
        'A server runs 0.5.0 or older, and cannot check the model. It refuses all pages, and pages ' +
          'of 0.5.0 wait, until you upgrade it.',
        { server }
      )
  return [...versions.values()].every((version = 0) => version >= verdictsSince)
}
