/**
 * Handles incoming gossip. Each message is one signed member record (`membership.ts`). It is
 * checked against the rate limit, the known version and its signature, and merged into the view if
 * it is new. A client gets no gossip.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  checkMember,
  decodeMember,
  encodeMember,
  isTransientClient,
  type MemberRecord
} from '../../core/members/member-record.ts'
import { hasCapacityFor } from '../../core/members/membership-view.ts'
import { Machine } from '../machine/io.ts'
import { compareVersions } from './view-exchange.ts'
import { GossipBudget } from './gossip-budget.ts'
import type { Membership, MembershipOptions, MembershipDependencies } from './membership.ts'

interface GossipDependencies extends Pick<MembershipDependencies, 'io' | 'witness' | 'gate'> {
  readonly membership: Membership
  readonly recognition: { ignores(record: MemberRecord): boolean }
}

type GossipOptions = Pick<MembershipOptions, 'configuration' | 'verifier' | 'recordOf'>

export class Gossip extends Machine<GossipDependencies> {
  readonly #options: GossipOptions
  readonly #budget = new GossipBudget(this.dependencies)

  constructor(dependencies: GossipDependencies, options: GossipOptions) {
    super(dependencies)
    this.#options = options
  }

  /**
   * Validates and merges one gossiped record. The network forwards it only if the result is
   * `accept`.
   */
  receive(from: PeerId, bytes: Uint8Array): 'accept' | 'ignore' | 'reject' {
    if (!this.#budget.take(from)) return 'ignore'
    const { membership } = this.dependencies
    try {
      const record = (this.#options.recordOf ?? decodeMember)(bytes)
      // Three kinds of record are ignored, without blaming the sender: that of a transient client,
      // which no view lists; one for which this peer's view has no space; and that of an unknown
      // server, while this peer is a device that reaches none of its own servers. In the last case
      // the servers may have been wiped and rebuilt as another cluster, whose members must not be
      // mixed with the old ones (`recognition.ts`).
      if (
        isTransientClient(record) ||
        !hasCapacityFor(membership.view, record) ||
        this.dependencies.recognition.ignores(record)
      )
        return 'ignore'
      const known = membership.view.get(record.peerId)
      // Known and outdated records need no signature check. Outdated ones are counted, so that a
      // sender who keeps replaying them is reported.
      if (known === record || (known !== undefined && equalBytes(encodeMember(known), bytes)))
        return 'accept'
      if (compareVersions(record, known) < 0) this.#budget.outdated(from, record)
      // The gate is the access control. For example, it keeps a revoked peer out of the view.
      if (compareVersions(record, known) < 0 || !this.dependencies.gate.accepts(record))
        return 'ignore'
      checkMember(record, this.#options.configuration, this.#options.verifier, known)
      membership.merge([record])
      return 'accept'
    } catch (error) {
      if (!isStoreError(error)) throw error
      // An honest peer checks a record before it forwards it.
      if (error.code === 'ERR_MEMBER_RECORD_INVALID')
        this.dependencies.witness.accuse('forged-member', from, error.message)
      return error.code === 'ERR_NOT_ADMITTED' ? 'ignore' : 'reject'
    }
  }
}
