/**
 * The call `evict`. It refuses evictions that are clear mistakes: an unknown or ambiguous name, the
 * peer itself, or a reachable member.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { MemberRecord } from '../../../dynamo/core/members/member-record.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import { memberNamed } from '../../../dynamo/core/members/member-name.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { MemberRun } from '../driver/run.ts'
import type { EvictResult } from '../../api/members.ts'

export async function evict(
  { calls, driver, ringPeer }: MemberRun,
  name: string,
  isForced: boolean,
  signal: AbortSignal | undefined
): Promise<EvictResult> {
  const member = evictable(ringPeer, name, isForced)
  const { peerId } = member
  if (isGone(member.status)) return { peerId, changed: false }
  // The call has no timeout. The `settle` effect resolves it, once this peer's write of the
  // eviction has ended and the eviction has been sent.
  await calls.run(
    { kind: 'other', signal, bytes: 0, timeoutMs: Number.POSITIVE_INFINITY },
    (call, failed) =>
      driver.begin(
        () =>
          ringPeer.evictions.evict(peerId, () =>
            ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'evict' } })
          ),
        failed
      )
  )
  return { peerId, changed: true }
}

/**
 * The member that `name` means.
 *
 * @throws `ERR_MEMBER_UNKNOWN`, `ERR_MEMBER_AMBIGUOUS`, `ERR_MEMBER_SELF`, `ERR_MEMBER_REACHABLE`
 */
function evictable(ringPeer: RingPeer, name: string, isForced: boolean): MemberRecord {
  const member = memberNamed(ringPeer.view.all(), name)
  const { peerId } = member
  if (peerId === ringPeer.self)
    throw new StoreError(
      'ERR_MEMBER_SELF',
      'This is the peer that was asked: it cannot evict itself. It leaves for good by `leave`.',
      {
        details: { peerId }
      }
    )
  if (!isForced && !isGone(member.status) && ringPeer.isReachable(peerId))
    throw new StoreError(
      'ERR_MEMBER_REACHABLE',
      `${peerId} answers, so it is not gone: let it leave by itself. ` +
        'Evicted by force it would come back at once.',
      { details: { peerId } }
    )
  return member
}
