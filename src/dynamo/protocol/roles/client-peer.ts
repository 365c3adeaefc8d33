/**
 * The client role: a peer that holds no replica and is in no membership view. It only makes
 * requests. So it needs no transfer when it joins or leaves, and no recovery after a long absence.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { scrub } from '../anti-entropy/scrub.ts'
import { spawn } from '../machine/task.ts'
import { otherMembers } from '../partition/routing.ts'
import { CommonPeer } from './common-peer.ts'

export class ClientPeer extends CommonPeer {
  readonly member: undefined = undefined

  start(): void {
    spawn(this.clocks.load())
    this.detector.start()
    spawn(this.absence.run())
    this.membership.start()
    this.revocations.start()
    this.cutoffs.start()
    spawn(scrub(this.io, this.damaged))
    this.damaged.found(this.damagedAtStart)
    this.io.report({ type: 'indexed' })
  }

  /**
   * Leaves the cluster. If this client knows members and reaches none of them, it stays `leaving`,
   * and `peerReachable` calls this again. A member waits in the same way.
   */
  leave(): void {
    if (this.status === 'left') return
    this.membership.setStatus('leaving')
    const members = otherMembers(this)
    if (members.length > 0 && !members.some(member => this.isReachable(member))) return
    // `isHeard` would say that a member has stored the departure. A client is in no view, so it
    // waits for no such acknowledgement.
    this.membership.setStatus('left', () => this.io.report({ type: 'left', isHeard: false }))
  }

  protected override peerReachable(peer: PeerId): void {
    super.peerReachable(peer)
    if (this.isLeaving()) this.leave()
  }

  /**
   * Handles a message from a sender that is not admitted as a member. Clients do not connect to
   * each other, so that sender has no valid ticket, and is disconnected.
   */
  protected fromClient(from: PeerId): undefined {
    this.gate.disconnect(from)
    this.io.count('refused.ERR_FORBIDDEN')
  }

  /** Refuses a message about stored copies. Members send those only to members. */
  protected serve(): void {
    this.io.count('refused.ERR_FORBIDDEN')
  }

  viewsAgreed(): void {
    if (this.status === 'joining') this.membership.setStatus('up')
  }

  rolledBack(): void {
    this.io.report({ type: 'rolled-back' })
  }
}
