/**
 * The *startup cache* is the peer's last state, from which a page answers until its peer runs
 * (`last-run.ts`). A first visit has no database to read it from. So this file makes up a startup
 * cache, which describes a peer that knows only itself.
 */
import type { PeerId, ReplicaId } from '../../../dynamo/core/identifiers.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { firstVisitSeal } from '../../mailbox/member/handover.ts'
import type { LastRun } from './last-run.ts'

export function firstRun(
  location: string,
  options: CheckedPeerOptions,
  peerId: PeerId,
  replicaId: ReplicaId
): LastRun {
  const { cluster, partitions, replicas, weight, durable, zone, tombstoneGraceMs } = options
  const self = { peerId, weight, durable, zone }
  return {
    // The *seal* is the key of the MAC that authenticates the contexts which this visit gives to
    // the app with its rows.
    seal: firstVisitSeal(options),
    // These grants say which keys the page may show until its peer runs. The empty prefix means
    // all.
    grants: [{ prefix: new Uint8Array(0), read: true, write: false }],
    tombstoneGraceMs,
    stateCopy: {
      peerId,
      replicaId,
      formerIds: [],
      status: { peerId, replicaId, ...startingStatus(location, options) },
      members: [
        {
          ...self,
          replicaId,
          self: true,
          status: 'up',
          reachability: 'reachable',
          incarnation: 0,
          addresses: [],
          connection: undefined,
          partitionsOwned: partitions
        }
      ],
      metrics: {},
      sync: 'saved here',
      hasRefused: false,
      clockLeadMs: 0,
      rings: { options: { cluster, partitions, replicas }, next: [self], serving: [self] }
    }
  }
}

function startingStatus(
  location: string,
  { cluster, firstCluster, relays, storageBytesMax }: CheckedPeerOptions
): Omit<PeerStatus, 'peerId' | 'replicaId'> {
  const nothingMoves = { partitions: 0, partitionsDone: 0, bytes: 0, bytesDone: 0 }
  return {
    cluster,
    ...(firstCluster !== '' && { firstCluster }),
    state: 'starting',
    startedEmpty: 'new',
    relays: relays.map(url => ({ url, connected: false, obstacle: undefined })),
    mailboxes: relays.map(url => ({ url, state: 'checking', bytes: 0, problem: undefined })),
    storage: { location, persistent: false, bytes: 0, bytesMax: storageBytesMax, recovered: 0 },
    members: 1,
    keys: 0,
    refusal: undefined,
    addresses: [],
    connections: [],
    links: [],
    joinFailures: [],
    hints: [],
    ringDigest: '',
    warnings: [],
    warningCodes: [],
    misconduct: [],
    moves: { give: nothingMoves, take: nothingMoves },
    backgroundRecordsPerSecond: 0,
    networkCut: false,
    settling: false
  }
}
