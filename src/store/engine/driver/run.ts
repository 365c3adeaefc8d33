/** The components of a started peer. Functions pick their dependencies from this type. */
import type { ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import { StoreError, type WriteOutcome } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Metrics } from '../../../dynamo/ports/metrics.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { MemberPeer } from '../../../dynamo/protocol/roles/member-peer.ts'
import type { TicketHolder } from '../access/ticket-holder.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import { readOnlyError } from '../input/read-only.ts'
import type { JoiningNetwork, Platform } from '../runtime/platform.ts'
import type { Calls } from './calls.ts'
import type { Connectivity } from './connectivity.ts'
import type { Driver } from './driver.ts'
import type { PeerEventEmitter } from './peer-events.ts'
import type { Protocol } from './protocol.ts'

/**
 * A peer while its storage is open. If the storage is lost, the peer opens it again, and that
 * begins a new run.
 */
export interface Run {
  readonly platform: Platform
  readonly clock: Clock
  readonly random: Random
  readonly options: CheckedPeerOptions
  /** The same in all runs of a peer. */
  readonly metrics: Metrics
  /** The same in all runs of a peer. */
  readonly events: PeerEventEmitter
  readonly storage: Storage
  readonly network: JoiningNetwork
  /**
   * The protocol's state machine. Only `engine/`, `cluster/`, `operations/`, `mailbox/`,
   * `local/unsent.ts` and `disk/earlier-releases/client-hints.ts` read it directly. All other code
   * goes through the facade `protocol` below, so that the state machine can change without it.
   */
  readonly ringPeer: RingPeer
  readonly protocol: Protocol
  readonly driver: Driver
  readonly calls: Calls
  readonly connectivity: Connectivity
  /**
   * Holds this peer's ticket. It exists only in a cluster with an *authority*, a key that signs the
   * peers' tickets.
   */
  readonly tickets: TicketHolder | undefined
  /**
   * True while the group's data is moved out of this storage, because the group has a new invite
   * link. The move would miss any write made meanwhile (`../disk/frozen-mark.ts`).
   */
  readonly isFrozen: boolean
  /** Authenticates the contexts that callers get, so that a caller cannot forge one. */
  readonly seal: ContextSeal
}

export interface MemberRun extends Run {
  readonly ringPeer: MemberPeer
}

/** False for a client, which cannot take copies. */
export function isMemberRun(run: Run): run is MemberRun {
  return run.ringPeer.member !== undefined && !run.protocol.isClient
}

/**
 * True for a peer with a read-only link, and for a frozen storage. Such a peer meets no member, and
 * writes nothing.
 */
export function isPassive({ options, isFrozen }: Pick<Run, 'options' | 'isFrozen'>): boolean {
  return options.isReadOnly || isFrozen
}

/** @throws `ERR_READ_ONLY` at a passive peer */
export function mustBeWritable({ options, isFrozen }: Run, outcome: WriteOutcome = 'none'): void {
  if (options.isReadOnly) throw readOnlyError()
  if (isFrozen)
    throw new StoreError('ERR_READ_ONLY', 'This link was replaced. Open the new link to edit.', {
      outcome
    })
}
