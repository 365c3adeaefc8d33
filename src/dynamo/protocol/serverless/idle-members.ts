/**
 * Evicts the browsers that never came back, in a group whose members visit only briefly.
 *
 * `membership/evictions.ts` times an absence in memory, but a page is usually closed long before
 * `evictAfterMs` has passed. So this file does a mark and sweep across visits. A member's record
 * names its *run*, which changes at each of its starts. The *mark* stores the run of each absent
 * browser. The *sweep* runs at a later visit, once both `evictAfterMs` and the grace period of
 * tombstones have passed since the mark. It evicts the marked browsers whose run is still the same.
 * Had such a browser started meanwhile and met any member that this peer has met since, its record
 * here would show a newer run.
 *
 * An evicted full replica keeps its data, and is a member again when it returns.
 */
import { membersMax } from '../../core/limits.ts'
import { runOf, type MemberRecord } from '../../core/members/member-record.ts'
import { isGone } from '../../core/members/member-status.ts'
import type { Io } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import type { Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { Evictions } from '../membership/evictions.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Membership } from '../membership/membership.ts'
import { codecOf, list, part, peer, rowCodec, text, uint } from '../wire/fields.ts'

export const idleMembersKey: Uint8Array = metaKey('idle-members')

const idleMember = codecOf('an idle member', { peerId: peer(1), run: text(2, 64) })
/**
 * The stored mark: the run of each browser that was absent, and when the mark was made. `countedMs`
 * is the part of the cluster time that this peer has counted itself. A peer's cluster time can also
 * jump ahead to that of another member, and such jumps are left out.
 */
const idleMembersRow = rowCodec('the idle members', {
  countedMs: uint(1),
  members: list(part(2, 'IdleMember', idleMember), membersMax)
})

/**
 * The pause between two evictions. Each takes a signature and a new ring, so the page's event loop
 * gets a turn between them.
 */
const betweenEvictionsMs = 20

export interface IdleMembersDependencies {
  readonly io: Io
  readonly time: ClusterTime
  readonly membership: Pick<Membership, 'view' | 'record'>
  readonly detector: Pick<FailureDetector, 'isConnected'>
  readonly evictions: Pick<Evictions, 'evict' | 'afterMs'>
}

/**
 * Sweeps, and then marks. A sweep that a closed tab cuts short goes on at the next visit, because
 * the mark comes last.
 */
export function* evictIdleMembers(dependencies: IdleMembersDependencies): Task {
  const { io, time, membership, detector, evictions } = dependencies
  const rows = yield* io.read([idleMembersKey])
  if (rows === undefined) return
  const marked = idleMembersRow.decode(rows[0])
  const countedMs = time.counted(io.now)
  const idleMsMax = Math.max(time.graceMs, evictions.afterMs)
  if (marked !== undefined && countedMs - marked.countedMs < idleMsMax) return

  const isAbsentBrowser = (member: MemberRecord): boolean =>
    member !== membership.record &&
    !member.durable &&
    !isGone(member.status) &&
    !detector.isConnected(member.peerId)
  for (const { peerId, run } of marked?.members ?? []) {
    const member = membership.view.get(peerId)
    if (member === undefined || !isAbsentBrowser(member) || runOf(member) !== run) continue
    evictions.evict(peerId)
    yield* io.sleep(betweenEvictionsMs)
  }

  const members = membership.view
    .all()
    .filter(isAbsentBrowser)
    .map(member => ({ peerId: member.peerId, run: runOf(member) }))
  const value = idleMembersRow.encode({ countedMs, members })
  yield* io.write([{ type: 'put', key: idleMembersKey, value }])
}
