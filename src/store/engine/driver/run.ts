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
 * A peer on an open storage. A peer that loses its storage begins a new run when it has reopened
 * it.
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
   * The protocol's own state. Only `engine/`, `cluster/`, `operations/`, `mailbox/`,
   * `local/unsent.ts` and `disk/earlier-releases/client-hints.ts` read it; all others ask `protocol`.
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
  /** True while the storage's data moves to a new invite link (`../disk/frozen-mark.ts`). */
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
