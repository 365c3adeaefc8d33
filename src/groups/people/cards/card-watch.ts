/** Watches the *directory*, the list in which each device has a *card* (`directory.ts`). */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { until } from '../../../store/support/live.ts'
import { pause } from '../../../store/support/pause.ts'
import { linkIdOf } from '../formats/roster.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { directoryList, itemsFrom } from './directory.ts'

/** Any member can change a card, so a page that answers each change must do so ever more slowly. */
export const answerBackoff = { firstMs: 500, longestMs: 300_000 } as const

/** Gives the entries whose items begin with `prefix`, now and after each change. */
export async function* watchItems(
  peer: Peer,
  prefix: string,
  signal: AbortSignal
): AsyncGenerator<readonly RangeEntry[]> {
  // A watch starts the peer's engine, which would compete with the page's first display of its
  // stored data. So the watch waits until the group's state is known.
  await until(peer.group(), ({ isKnown }) => isKnown, signal)
  if (signal.aborted) return
  for await (const { entries } of peer.watchRange(directoryList, { ...itemsFrom(prefix), signal }))
    yield entries
}

/**
 * Calls `announce` whenever this device's own cards change, so that it puts back a card that another
 * member has deleted or overwritten. This ends with the signal, or at another link.
 */
export async function watchOwnCards(
  { environment }: PeopleHost,
  { invite }: KnownGroup,
  peer: Peer,
  announce: () => Promise<void>,
  signal: AbortSignal
): Promise<void> {
  const changes = watchItems(peer, `${linkIdOf(invite)} ${peer.peerId} `, signal)
  for (let count = 1; !(await changes.next()).done; count++) {
    if (peer.cluster !== invite.cluster) return void (await changes.return(undefined))
    await announce()
    await pause(environment, backoffMs(count, answerBackoff), signal)
  }
}
