/**
 * Decides when an owner reads the *lockout requests* at the relays (`lockout-register.ts`). She reads
 * them only for a reason, so that an idle page makes no request. A member gives her that reason by the
 * *bell*, an entry in the group's own data. A viewer cannot write, so a group with viewers is polled.
 */
import type { Peer } from '../../../store/api/peer.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { cell, until, type Live } from '../../../store/support/live.ts'
import { pause } from '../../../store/support/pause.ts'
import { directoryList } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { collectRequests } from './lockout-register.ts'
import { groupWithId, isOwner, rosterOf } from '../records/membership.ts'
import { linkIdOf } from '../formats/roster.ts'

/** The least pause bounds the requests that a thief can cause by ringing. */
const readEveryMs = { min: 5000, max: 300_000 } as const
const bellText = 'a lockout waits'

/** Returns the bell's item in the directory, which lies among the entries of the current link. */
function bellOf({ invite }: KnownGroup): string {
  return `${linkIdOf(invite)} lockouts`
}

/** Each call is a new write, which an owner's open page notices. */
export async function ringBell(peer: Peer, group: KnownGroup): Promise<void> {
  await peer.update([directoryList, bellOf(group)], () => bellText, { until: 'saved here' })
}

/** `entries` are the directory's under the current link. */
export function mayHaveRequests(group: KnownGroup, entries: readonly RangeEntry[]): boolean {
  return hasViewers(group) || entries.some(({ texts }) => texts.includes(bellText))
}

function hasViewers(group: KnownGroup): boolean {
  const roster = rosterOf(group)
  return roster?.format === 2 && roster.people.some(({ role }) => role === 'viewer')
}

/**
 * Collects the requests while an owner's peer runs. It ends when `stopped` aborts, or when the group
 * has another link.
 */
export async function watchRequests(
  host: PeopleHost,
  started: KnownGroup,
  peer: Peer,
  stopped: AbortSignal
): Promise<void> {
  if (!isOwner(await groupWithId(host, started.id))) return
  const ended = new AbortController()
  const end = (): void => ended.abort()
  const rings = cell(0)
  stopped.addEventListener('abort', end)
  listen(peer, started, () => rings.set(rings.snapshot() + 1), ended.signal).catch(end)
  try {
    for (let answered = 0; !stopped.aborted && !ended.signal.aborted;) {
      const group = await groupWithId(host, started.id)
      if (group.invite.cluster !== started.invite.cluster) return
      const heard = rings.snapshot()
      if (heard > answered || hasViewers(group)) {
        // The device may be offline, which its peer reports. The next poll then tries again.
        answered = await collectRequests(host, group).then(
          () => heard,
          () => answered
        )
        await pause(host.environment, readEveryMs.min, ended.signal)
      }
      await nextRingOrPoll(host, rings, heard, ended.signal)
    }
  } finally {
    stopped.removeEventListener('abort', end)
    end()
  }
}

/** Calls `onRing` if the bell was rung under this link, and again at each further ring. */
async function listen(
  peer: Peer,
  group: KnownGroup,
  onRing: () => void,
  signal: AbortSignal
): Promise<void> {
  // A watch starts the peer's engine, which must not delay the page's stored rows.
  await until(peer.group({ progress: true }), ({ isKnown }) => isKnown, signal)
  const from = bellOf(group)
  for await (const { entries } of peer.watchRange(directoryList, { from, to: `${from}~`, signal }))
    if (entries.length > 0) onRing()
}

async function nextRingOrPoll(
  host: PeopleHost,
  rings: Live<number>,
  heard: number,
  signal: AbortSignal
): Promise<void> {
  const woken = new AbortController()
  await Promise.race([
    until(rings, count => count > heard, woken.signal),
    pause(host.environment, readEveryMs.max, AbortSignal.any([woken.signal, signal]))
  ])
  woken.abort()
}
