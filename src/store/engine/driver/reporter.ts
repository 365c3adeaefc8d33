/**
 * Turns the protocol's events into public events, metrics and log lines, and passes them on to the
 * parts of the store that follow them.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { isTransientClient, type MemberRecord } from '../../../dynamo/core/members/member-record.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { membersMax } from '../../../dynamo/core/limits.ts'
import type { ProtocolEvent } from '../../../dynamo/protocol/machine/effect.ts'
import type { Misconduct } from '../../../dynamo/protocol/machine/misconduct.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { MisconductReport, RingInfo } from '../../api/status.ts'
import type { Run } from './run.ts'

/** The callbacks of each watched key or list, by its `watchName`. */
export type Watchers = Map<string, Set<() => void>>

export function notifyWatchers(watchers: Watchers, name: string): void {
  for (const changed of watchers.get(name) ?? []) changed()
}

/** The events that `replica-reporter.ts` handles. */
export type ReplicaEvent = Extract<
  ProtocolEvent,
  {
    type:
      | 'key-changed'
      | 'key-dropped'
      | 'hint-stored'
      | 'hint-delivered'
      | 'hints-refused'
      | 'repair-sent'
      | 'key-kept'
      | 'key-discarded'
      | 'tombstone-reaped'
      | 'difference-found'
      | 'progress'
  }
>

/** Makes the details of events, as `members()`, `ring()` and `status()` show the same things. */
export interface Describer {
  member(peer: PeerId): MemberInfo | undefined
  ring(): RingInfo
  misconduct(report: Misconduct): MisconductReport
}

interface Subscribers {
  readonly watchers: Watchers
  /** A client has no replica. */
  readonly ofReplica: ((event: ReplicaEvent) => void) | undefined
  readonly describe: Describer
}

const unconfirmedLeaveWarning =
  'No member confirmed that this peer left: ' +
  'members that wait for it are blocked until it is evicted (dynamesh evict).'

export function reporter(
  { ringPeer, events, metrics, options, connectivity, tickets }: Omit<Run, 'seal'>,
  { watchers, ofReplica, describe }: Subscribers
): (event: ProtocolEvent) => void {
  // Bounded, because clients keep coming and going. At worst, a forgotten status is reported twice.
  const statuses = new RecentMap<PeerId, string>(membersMax)
  type MemberEvent = `member:${MemberRecord['status'] | 'suspect' | 'reachable'}`
  // Build the event only if it has a listener: there may be thousands of members.
  const emitMember = (name: MemberEvent, peer: PeerId): void => {
    const info =
      events.hears(name) || events.hears('members:changed') ? describe.member(peer) : undefined
    if (info === undefined) return
    events.emit(name, info)
    events.emit('members:changed', info)
  }
  const isClientOrTransient = (): boolean =>
    ringPeer.member === undefined ||
    (ringPeer.membership.record !== undefined && isTransientClient(ringPeer.membership.record))
  let hasLeft = false
  const memberChanged = (peer: PeerId): void => {
    const status = ringPeer.view.get(peer)?.status
    // This peer's own status turns to `left` before the others have heard of that. `member:left`
    // ends the call `leave()`, so for this peer it is emitted only at the protocol's event `left`.
    const isPremature = peer === ringPeer.self && status === 'left' && !hasLeft
    if (status === undefined || statuses.get(peer) === status || isPremature) return
    statuses.set(peer, status)
    emitMember(`member:${status}`, peer)
  }
  const rolledBack = (): void => {
    const message =
      'This storage is older than what others know of this peer (restored from a backup, ' +
      'or copied): it goes on under a new replica id.'
    options.logger.warn(message)
    events.emit('error', { code: 'ERR_STORE_ROLLED_BACK', message, outcome: 'none' })
  }
  return event => {
    switch (event.type) {
      case 'watched-changed':
        return notifyWatchers(watchers, event.name)
      case 'members-changed':
        connectivity.changed()
        return event.peers.forEach(memberChanged)
      case 'members-known':
        connectivity.changed()
        return events.emit('members:known', { members: ringPeer.view.size })
      case 'cluster-rebuilt':
        // The servers that had this device's writes are gone, so that counts as a restore from a
        // backup of time 0, which has none of those writes.
        connectivity.onRestore?.({ atMs: 0, backupAtMs: 0 })
        return options.logger.warn(
          'The servers that this device knew are gone, ' +
            'and it has joined the new cluster of that name.',
          {
            forgottenMembers: event.forgotten
          }
        )
      case 'revoked':
        return events.emit('peer:revoked', { peer: event.peer })
      case 'cut-off':
        // An operator has ended the tickets that this client got until `atMs`, so it fetches a new
        // one.
        return tickets?.cutOff(event.atMs)
      case 'ring-changed':
        connectivity.changed()
        metrics.count('ring.changed')
        return events.hears('ring:changed')
          ? events.emit('ring:changed', describe.ring())
          : undefined
      case 'reachability':
        connectivity.changed()
        return emitMember(event.reachable ? 'member:reachable' : 'member:suspect', event.peer)
      case 'reply-overdue':
        return metrics.count('reply.overdue')
      case 'storage-failed':
        options.logger.warn('the storage failed', { code: event.code })
        return event.code === 'ERR_QUOTA'
          ? events.emit('storage:full', {
              message: 'The storage is full: writes are refused until it has room.'
            })
          : undefined
      case 'row-damaged':
        metrics.count('storage.damaged-rows')
        options.logger.warn('a stored row was damaged')
        return events.emit('storage:corrupt', {
          message: 'A stored row was damaged: it is treated as lost and refilled from other owners.'
        })
      case 'misconduct':
        options.logger.warn('a member lies, or floods this peer', {
          ...describe.misconduct(event.report)
        })
        return events.emit('peer:misconduct', describe.misconduct(event.report))
      case 'rolled-back':
        return rolledBack()
      case 'indexed':
        return
      case 'left':
        hasLeft = true
        // `isHeard` is true if a member has stored that this peer has left. Without that, members
        // may go on waiting for this peer. No warning is needed if the ring is empty, or if this
        // peer is a client or is transient, because nobody waits for it then.
        if (!event.isHeard && ringPeer.ring().members.length > 0 && !isClientOrTransient())
          options.logger.warn(unconfirmedLeaveWarning)
        return memberChanged(ringPeer.self)
      case 'counted':
        return metrics.count(event.name)
      default:
        return ofReplica?.(event)
    }
  }
}
