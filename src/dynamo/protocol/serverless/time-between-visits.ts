/**
 * Adds the time between two visits to the cluster time (`membership/cluster-time.ts`). A *visit* is
 * a time in which a full replica runs, as while its page is open. The wall time from one visit to
 * the next is a *pause*.
 *
 * Tombstones are kept for a *grace period* of cluster time, which passes only while members are in
 * contact. Friends who meet for a minute each day would need four years to fill a grace period of
 * one day. So a full replica also counts the time that its wall clock has gone on since its last
 * visit.
 *
 * That clock may be wrong, so one pause counts for a quarter of the grace period at most. A
 * tombstone that is reaped early loses nothing, because its grave stays.
 */
import type { Io } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import type { Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { rowCodec, uint } from '../wire/fields.ts'

export const lastVisitKey: Uint8Array = metaKey('last-visit')

const lastVisitRow = rowCodec('the last visit', {
  wallMs: uint(1),
  timeMs: uint(2),
  countedMs: uint(3)
})

export function* countTimeSinceLastVisit(io: Io, time: ClusterTime): Task {
  const rows = yield* io.read([lastVisitKey])
  if (rows === undefined) return
  const last = lastVisitRow.decode(rows[0])
  const wallMs = Math.max(Math.floor(io.now.wallMs), 0)
  if (last !== undefined) {
    const pauseMs = Math.min(Math.max(wallMs - last.wallMs, 0), time.graceMs / 4)
    // Ada and Ben both come back after a night. Ada counts the pause, and Ben adopts her cluster
    // time. If he then added the pause to his present time, it would count twice. So he adds it to
    // the time of his last visit, and `advanceTo` changes only what is behind that.
    //
    // `countedMs`, the part of the cluster time that this peer has counted itself and not adopted,
    // advances in the same way.
    time.advanceTo(io.now, last.timeMs + pauseMs, last.countedMs + pauseMs)
  }
  const visit = { wallMs, timeMs: time.at(io.now), countedMs: time.counted(io.now) }
  yield* io.write([{ type: 'put', key: lastVisitKey, value: lastVisitRow.encode(visit) }])
}
