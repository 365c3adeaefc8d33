/** The own record with which a run begins. A new device begins with weight 0 (`settling.ts`). */
import { nextRun, type MemberRecord } from '../../core/members/member-record.ts'
import { isGone } from '../../core/members/member-status.ts'
import type { OwnMember } from './membership.ts'
import type { SettlingOptions } from './settling.ts'

/** `last` is the peer's stored record, and `hasOthers` is false for a peer that founds a cluster. */
export function startOfRun(
  last: MemberRecord | undefined,
  { weight, durable, settleMs }: SettlingOptions & { readonly durable: boolean },
  hasOthers: boolean
): Pick<OwnMember, 'incarnation' | 'sequence' | 'weight'> {
  const { incarnation, sequence } = nextRun(last)
  const wasOwner = last !== undefined && last.weight > 0 && !isGone(last.status)
  const first = settleMs > 0 && hasOthers && !wasOwner ? 0 : weight
  const isUnlisted =
    first === 0 && !durable && (last === undefined ? settleMs > 0 : incarnation === 0)
  return { incarnation: isUnlisted ? 0 : Math.max(incarnation, 1), sequence, weight: first }
}
