/** The call `evict`. It refuses evictions that are clear mistakes: an unknown or ambiguous name, the peer itself, or a reachable member. */
import { StoreError } from '../../core/errors.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { memberNamed } from '../../core/members/member-name.ts'
import { isGone } from '../../core/members/member-record.ts'
import type { RingPeer } from '../../protocol/ring-peer.ts'
import { OptionReader } from '../input/option-reader.ts'
import { kindOf } from '../runtime/text.ts'
import type { Run } from '../engine/run.ts'
import type { EvictResult } from '../api/members.ts'
import { mustBeOperator } from './revoking.ts'

export async function evict({ calls, driver, ringPeer }: Run, peer: unknown, options: unknown): Promise<EvictResult> {
  mustBeOperator(ringPeer, 'evict')
  const { member, signal } = checkEviction(ringPeer, peer, options)
  const { peerId } = member
  if (isGone(member.status)) return { peerId, changed: false }
  await calls.run({ kind: 'other', signal, bytes: 0, timeoutMs: Number.POSITIVE_INFINITY }, (call, failed) =>
    driver.begin(
      () => ringPeer.membership.evict(peerId, () => ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'evict' } })),
      failed
    )
  )
  return { peerId, changed: true }
}

interface CheckedEviction {
  readonly member: MemberRecord
  readonly signal: AbortSignal | undefined
}

/**
 * The member that `name` means.
 *
 * @throws `ERR_OPTIONS`, `ERR_MEMBER_UNKNOWN`, `ERR_MEMBER_AMBIGUOUS`, `ERR_MEMBER_SELF`, `ERR_MEMBER_REACHABLE`
 */
function checkEviction(ringPeer: RingPeer, name: unknown, options: unknown): CheckedEviction {
  const reader = new OptionReader('evict options', options, ['force', 'signal'])
  const checked = { force: reader.boolean('force', false), signal: reader.signal('signal') }
  reader.finish()
  if (typeof name !== 'string') throw new StoreError('ERR_OPTIONS', `evict needs the peer id of a member, got ${kindOf(name)}.`)
  const member = memberNamed(ringPeer.view.all(), name)
  const { peerId } = member
  if (peerId === ringPeer.self)
    throw new StoreError('ERR_MEMBER_SELF', 'This is the peer that was asked: it cannot evict itself. It leaves for good by `leave`.', {
      details: { peerId }
    })
  if (!checked.force && !isGone(member.status) && ringPeer.isReachable(peerId))
    throw new StoreError(
      'ERR_MEMBER_REACHABLE',
      `${peerId} answers, so it is not gone: let it leave by itself. Evicted by force it would come back at once.`,
      { details: { peerId } }
    )
  return { member, signal: checked.signal }
}
