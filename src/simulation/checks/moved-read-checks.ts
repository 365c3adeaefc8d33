/**
 * Checks that a ring change makes no read miss an acknowledged write. Ada's put is acknowledged by W
 * owners. A server then joins, and the key begins to move to it. Ben's get must still show her value,
 * if R + W > N and R owners of both the old and the new ring have answered him.
 *
 * The check applies only in runs without other faults. It leaves out requests through a peer that
 * has met no member yet, and writes held by fallbacks, which reach the owners later.
 */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { AskedCall, GetAnswer, PutAnswer } from '../cluster/client-call.ts'
import type { CausalHistory } from './causal-history.ts'

interface AcknowledgedWrite {
  readonly request: RequestId
  readonly atMs: number
  readonly w: number
  readonly n: number
}

export class MovedReadChecks {
  readonly #cluster: Cluster
  readonly #history: CausalHistory
  readonly #found: (problem: string) => void
  readonly #acknowledged = new Map<string, AcknowledgedWrite[]>()
  /** When each peer reported `members-known`, that is, first learned the cluster's members. */
  readonly #membersKnownAtMs = new Map<PeerId, number>()

  /** `found` is called with each problem. */
  constructor(cluster: Cluster, history: CausalHistory, found: (problem: string) => void) {
    this.#cluster = cluster
    this.#history = history
    this.#found = found
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'members-known') this.#membersKnownAtMs.set(peer, this.#cluster.time.nowMs)
  }

  /** Call when a caller's put has ended. */
  wrote(
    { key, askedAtMs, quorum }: AskedCall,
    { status, coordinator, acknowledged, request, n }: PutAnswer
  ): void {
    if (status !== 'ok' || coordinator === undefined || !this.#knowsOthers(coordinator, askedAtMs))
      return
    // `ownersInRings` gives the key's owners as one list for each ring that the peer uses. A peer
    // that has acknowledged and is in none of those lists is a fallback.
    const owners = this.#cluster.ownersInRings(key, coordinator).flat()
    if (!acknowledged.every(peer => owners.includes(peer))) return
    const write = { request, atMs: this.#cluster.time.nowMs, w: Math.min(quorum, n), n }
    this.#acknowledged.set(key, [...(this.#acknowledged.get(key) ?? []), write])
  }

  /** Call when a caller's get has ended. */
  got(
    { peer, key, askedAtMs }: AskedCall,
    { status, replied, r, n }: GetAnswer,
    record: StoredRecord | undefined
  ): void {
    if (status !== 'ok' || record === undefined || !this.#knowsOthers(peer, askedAtMs)) return
    const hasQuorumOf = (owners: readonly PeerId[]): boolean =>
      replied.filter(replier => owners.includes(replier)).length >= Math.min(r, owners.length)
    if (!this.#cluster.ownersInRings(key, peer).every(hasQuorumOf)) return
    // The writes that the read has returned, and all that those have superseded.
    const shown = this.#history.pastOf(record.siblings.map(({ request }) => request))
    const mustBeShown = (write: AcknowledgedWrite): boolean =>
      write.atMs < askedAtMs && write.n === n && write.w + r > n
    for (const write of this.#acknowledged.get(key) ?? [])
      if (mustBeShown(write) && !shown.has(write.request))
        this.#found(
          `MOVED: a read of ${key} at ${peer} by ${replied.join()} does not know of ${this.#history.get(write.request)?.value ?? 'a delete'} (${write.request}), which was acknowledged with w=${write.w} of ${n} owners`
        )
  }

  /**
   * True if the peer knew the cluster's members at `atMs`. A peer reports `members-known` only
   * after it has exchanged views with another member, which a peer that founds a cluster alone has
   * not. So without such a report, it is enough that the peer is up.
   */
  #knowsOthers(peer: PeerId, atMs: number): boolean {
    const knownAtMs = this.#membersKnownAtMs.get(peer)
    return knownAtMs === undefined
      ? this.#cluster.peer(peer).ringPeer?.status === 'up'
      : knownAtMs <= atMs
  }
}
