/**
 * Computes the version and the ring weight of the membership record that a peer publishes when it
 * starts (`store/engine/driver/assembly.ts`). A *run* lasts from a peer's start to its stop. The
 * version is the pair of `incarnation` and `sequence`.
 *
 * A new device goes through a probation, called *settling* (`settling.ts`), and has *settled* once
 * that is over. Say that Ada opens the page for the first time, and closes it soon after. She
 * begins with weight 0, so she owns no partition, and her visit moves no data. She also has
 * incarnation 0, which keeps her out of the other peers' member lists meanwhile. Ben, who owned
 * data in his last run and has not been removed since, starts with his full weight.
 */
import { nextRun, storesData, type MemberRecord } from '../../core/members/member-record.ts'
import { isGone } from '../../core/members/member-status.ts'
import type { OwnMember } from './membership.ts'
import { hasProbation, type SettlingOptions } from './probation.ts'

/** `last` is the peer's stored record, and `hasOthers` is false for a peer that founds a cluster. */
export function startOfRun(
  last: MemberRecord | undefined,
  options: SettlingOptions & { readonly durable: boolean },
  hasOthers: boolean
): Pick<OwnMember, 'incarnation' | 'sequence' | 'weight'> {
  const { weight, durable } = options
  const { incarnation, sequence } = nextRun(last)
  const wasOwner = last !== undefined && storesData(last) && !isGone(last.status)
  const initialWeight = hasProbation(options) && hasOthers && !wasOwner ? 0 : weight
  // A device stays out of the member lists only until it has settled for the first time. A server,
  // or a device that has settled before, is listed even while its weight is 0. In a first run, the
  // peer has yet to settle if it has a probation at all. In a later run, the stored
  // record tells, because its incarnation stays 0 until the peer has settled.
  const hasNeverSettled = last === undefined ? hasProbation(options) : incarnation === 0
  const isUnlisted = initialWeight === 0 && !durable && hasNeverSettled
  return { incarnation: isUnlisted ? 0 : Math.max(incarnation, 1), sequence, weight: initialWeight }
}
