/**
 * Decides when an owner's page reads the *lockout requests* at the relays. In such a request, a
 * member whose device was stolen asks to be listed under a new key (`lockout.ts`).
 *
 * The requests lie outside the group's data (`lockout-register.ts`), so reading them costs an HTTP
 * request, and an idle page should make none. Therefore Ada, after she has posted a request, also
 * writes a *marker* into the group's data. The marker replicates to Ben, the owner, like any edit,
 * and only then does his page read the requests. A viewer cannot write, so in a group with viewers
 * his page also polls.
 */
import type { Peer } from '../../../store/api/peer.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { cell, until, type Live } from '../../../store/support/live.ts'
import { pause } from '../../../store/support/pause.ts'
import { directoryList, writeDirectoryItem } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { collectRequests } from './lockout-register.ts'
import { groupWithId, rosterOf } from '../records/membership.ts'
import { linkIdOf } from '../formats/roster.ts'

/**
 * The time between two reads of the requests. Each write of the marker causes a read, and a stolen
 * device can write the marker too. So after a read the page pauses for `min`. `max` is the polling
 * interval.
 */
const readEveryMs = { min: 5000, max: 300_000 } as const
const markerText = 'a lockout waits'

/**
 * Returns the marker's item in the *directory*, the list that also has the group's people. The item
 * begins with the link's id, so the next link starts without a marker.
 */
function markerItemOf({ invite }: KnownGroup): string {
  return `${linkIdOf(invite)} lockouts`
}

/**
 * Tells the owners that a request waits. Each call is a new write, which their open pages notice.
 */
export async function writeRequestMarker(peer: Peer, group: KnownGroup): Promise<void> {
  await writeDirectoryItem(peer, markerItemOf(group), markerText)
}

/** True if a request may wait. `entries` are the directory's entries under the current link. */
export function mayHaveRequests(group: KnownGroup, entries: readonly RangeEntry[]): boolean {
  return hasViewers(group) || entries.some(({ texts }) => texts.includes(markerText))
}

function hasViewers(group: KnownGroup): boolean {
  return rosterOf(group)?.people.some(({ role }) => role === 'viewer') === true
}

/**
 * Collects the requests while an owner's peer runs. `started` is the group as it was when the peer
 * started. This ends when `stopped` aborts, or when the group has another link.
 */
export async function watchRequests(
  host: PeopleHost,
  started: KnownGroup,
  peer: Peer,
  stopped: AbortSignal
): Promise<void> {
  const ended = new AbortController()
  const end = (): void => ended.abort()
  // Counts the marker's writes. The loop below reads the requests while `handledCount` lags behind.
  const markerWrites = cell(0)
  stopped.addEventListener('abort', end)
  watchMarker(
    peer,
    started,
    () => markerWrites.set(markerWrites.snapshot() + 1),
    ended.signal
  ).catch(end)
  try {
    for (let handledCount = 0; !stopped.aborted && !ended.signal.aborted;) {
      const group = await groupWithId(host, started.id)
      if (group.invite.cluster !== started.invite.cluster) return
      const writeCount = markerWrites.snapshot()
      if (writeCount > handledCount || hasViewers(group)) {
        // The device may be offline, which its peer reports. The next poll then tries again.
        handledCount = await collectRequests(host, group).then(
          () => writeCount,
          () => handledCount
        )
        await pause(host.environment, readEveryMs.min, ended.signal)
      }
      await nextMarkerOrPoll(host, markerWrites, writeCount, ended.signal)
    }
  } finally {
    stopped.removeEventListener('abort', end)
    end()
  }
}

/** Calls `onWrite` if the marker exists under this link, and again whenever it is rewritten. */
async function watchMarker(
  peer: Peer,
  group: KnownGroup,
  onWrite: () => void,
  signal: AbortSignal
): Promise<void> {
  // A watch starts the peer's engine, which would compete with the page's first display of its
  // stored data. So the watch waits until the group's state is known.
  await until(peer.group(), ({ isKnown }) => isKnown, signal)
  const from = markerItemOf(group)
  for await (const { entries } of peer.watchRange(directoryList, { from, to: `${from}~`, signal }))
    if (entries.length > 0) onWrite()
}

async function nextMarkerOrPoll(
  host: PeopleHost,
  markerWrites: Live<number>,
  writeCount: number,
  signal: AbortSignal
): Promise<void> {
  const woken = new AbortController()
  await Promise.race([
    until(markerWrites, count => count > writeCount, woken.signal),
    pause(host.environment, readEveryMs.max, AbortSignal.any([woken.signal, signal]))
  ])
  woken.abort()
}
