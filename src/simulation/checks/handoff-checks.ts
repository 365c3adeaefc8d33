/**
 * Checks that no simulated peer drops a *copy*, its record of one key, that others still need.
 * There are three rules:
 * - When a former owner asks its disk to drop a copy, every owner in its ring must have stored all
 *   of that copy.
 * - A peer that has left holds nothing that its successors lack.
 * - If a departure was acknowledged, another peer has recorded it on disk.
 *
 * An owner counts as having stored a copy even if it has dropped that copy since. Ben's server may
 * have got Ada's copy, and rightly passed it on after a further change of the ring.
 *
 * The rules have these exceptions:
 * - A run may damage the disk of one peer, which may then have lost what it acknowledged.
 * - A leaving peer does not wait for closed tabs: a durable owner with all the data hands off to
 *   them later.
 * - A fallback drops its copy in the batch that deletes its last hint for the key. It owed the copy
 *   only to the owners that its hints named. The write's coordinator sees to the other owners.
 * - A leaving peer may accept a write after it has handed off its data. That write's coordinator
 *   must get it to the owners, so a peer that has left may drop copies unchecked. If a write is
 *   lost that way, the checks at the end of the run find it.
 * - Reaped copies, and copies discarded after a long absence, are checked in `delete-checks.ts`.
 * - A peer that crashes before reporting a drop is not checked, because the reason for the drop is
 *   unknown.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { decodeMember } from '../../dynamo/core/members/member-record.ts'
import { isGone } from '../../dynamo/core/members/member-status.ts'
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { BatchOperation, ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import { partitionOfKey } from '../../dynamo/protocol/partition/routing.ts'
import { keyOfRow, prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import { memberKey } from '../../dynamo/protocol/membership/member-writer.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { AskedOperation } from '../cluster/simulated-storage.ts'
import { describeRecord, keyText } from '../cluster/trace.ts'
import { hasSeen } from './safety-checks.ts'
import { storedRow } from '../cluster/stored-copy.ts'

export interface HandoffChecksDependencies {
  readonly cluster: Cluster
  /** All that a peer ever held durably of a key. */
  everHeld(peer: PeerId, key: Uint8Array): CausalContext
  /** The peer whose disk took damage, if any did. */
  damaged(): PeerId | undefined
  found(problem: string): void
}

export class HandoffChecks {
  readonly #dependencies: HandoffChecksDependencies
  /**
   * The drops that would be violations, by `copyIdOf`. A drop is judged when the disk is asked for
   * it, but the disk is not told the reason. Only the peer's next event about the key says that.
   * `key-dropped` is a handoff, and confirms the violation. A reaping or a discard clears it.
   */
  readonly #suspected = new Map<string, string>()
  /** Peers that had others to give their copies to when they began to leave. */
  readonly #hasSuccessors = new Set<PeerId>()

  constructor(dependencies: HandoffChecksDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Checks drops when they are requested from the disk, against the ring that the peer has at that
   * moment.
   */
  asked(peer: PeerId, operation: AskedOperation): void {
    if (operation.kind !== 'write' || operation.batch.some(deletesHint)) return
    for (const { type, key } of operation.batch)
      if (type === 'delete' && key[0] === prefixes.row[0]) this.#dropRequested(peer, key)
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'key-discarded' || event.type === 'tombstone-reaped')
      this.#suspected.delete(copyIdOf(peer, event.key))
    else if (event.type === 'key-dropped') this.#dropped(peer, event.key)
    else if (event.type === 'members-changed' && event.peers.includes(peer))
      this.#ownStatusChanged(peer)
    else if (event.type === 'left') this.#left(peer, event.isHeard)
  }

  #dropRequested(peer: PeerId, storageKey: Uint8Array): void {
    const key = keyOfRow(storageKey)
    const name = copyIdOf(peer, key)
    this.#suspected.delete(name)
    const { storage, ringPeer } = this.#dependencies.cluster.peer(peer)
    if (ringPeer?.status === 'left') return
    const row = storage.get(storageKey)
    const reason =
      row === undefined ? undefined : this.#reasonToKeep(peer, key, storedRow(row).record)
    if (reason !== undefined)
      this.#suspected.set(name, `${peer} drops its copy of ${keyText(key)}, and ${reason}`)
  }

  #dropped(peer: PeerId, key: Uint8Array): void {
    const problem = this.#suspected.get(copyIdOf(peer, key))
    this.#suspected.delete(copyIdOf(peer, key))
    if (problem !== undefined) this.#dependencies.found(problem)
  }

  #ownStatusChanged(peer: PeerId): void {
    const ringPeer = this.#dependencies.cluster.peer(peer).ringPeer
    if (ringPeer?.status === 'joining') this.#hasSuccessors.delete(peer)
    else if (ringPeer?.status === 'leaving' && ringPeer.ring().members.length > 0)
      this.#hasSuccessors.add(peer)
  }

  /**
   * Checks a peer that has left. `isHeard` is its claim that another member has stored its
   * departure. The last member may leave with its data. Any other must hold nothing that the new
   * owners lack.
   */
  #left(peer: PeerId, isHeard: boolean): void {
    if (isHeard && this.#dependencies.damaged() === undefined && !this.#isRemembered(peer))
      this.#dependencies.found(`${peer} has left, and nobody would remember it`)
    if (!this.#hasSuccessors.has(peer)) return
    for (const row of this.#dependencies.cluster.peer(peer).storage.rows(prefixes.row)) {
      const key = keyOfRow(row.key)
      const reason = this.#reasonToKeep(peer, key, storedRow(row.value).record)
      if (reason !== undefined)
        this.#dependencies.found(`${peer} has left with a copy of ${keyText(key)}, and ${reason}`)
    }
  }

  #isRemembered(peer: PeerId): boolean {
    const { cluster } = this.#dependencies
    return cluster.peers.some(other => {
      const row = other === peer ? undefined : cluster.peer(other).storage.get(memberKey(peer))
      return row !== undefined && isGone(decodeMember(row).status)
    })
  }

  /** Why the peer must not drop this copy; `undefined` if it may. */
  #reasonToKeep(peer: PeerId, key: Uint8Array, record: StoredRecord): string | undefined {
    const { cluster, everHeld, damaged } = this.#dependencies
    const ring = cluster.peer(peer).ringPeer?.ring()
    const owners = ring?.owners(partitionOfKey(ring, key)) ?? []
    if (owners.length === 0) return 'nobody owns it'
    if (owners.includes(peer)) return 'it owns it'
    const hasAll = (owner: PeerId): boolean =>
      owner === damaged() || hasSeen(everHeld(owner, key), record)
    const isDurable = (owner: PeerId): boolean =>
      cluster.peer(peer).ringPeer?.isDurable(owner) === true
    // Ada's server leaves while Ben's tab, one of the new owners, is frozen. She need not wait for
    // that tab, as long as every durable owner has the copy, and there is at least one.
    const mayIgnoreTabs =
      cluster.peer(peer).ringPeer?.isLeaving() === true &&
      owners.some(owner => isDurable(owner) && hasAll(owner))
    const isRequired = (owner: PeerId): boolean => !mayIgnoreTabs || isDurable(owner)
    const lacking = owners.find(owner => !hasAll(owner) && isRequired(owner))
    return lacking === undefined
      ? undefined
      : `its owner ${lacking} never had all of ${describeRecord(record)}`
  }
}

function deletesHint({ type, key }: BatchOperation): boolean {
  return type === 'delete' && key[0] === prefixes.hint[0]
}

function copyIdOf(peer: PeerId, key: Uint8Array): string {
  return `${peer}/${toMapKey(key)}`
}
