/**
 * Erases the lists and files of deleted teams. The work is a list in the cluster, so it holds up no
 * user's actions, and any back end goes on with it after a crash.
 */
import { cutoffGraceMs } from '../../core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import { until } from '../../support/live.ts'
import { backoffMs, pause, realSurroundings } from '../../support/surroundings.ts'
import { utf8 } from '../../support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import { listOf, randomDigits } from './ids.ts'
import type { Memberships } from './memberships.ts'
import { erasingOf } from './stored.ts'
import type { ServeTeamsOptions } from './types.ts'

/** The lists, or the keys of one part, that a grant for `prefix` covers. The platform has it. */
export type NamesUnder = (
  peer: Peer,
  kind: 'lists' | 'keys',
  prefix: Uint8Array,
  signal: AbortSignal
) => AsyncIterable<Uint8Array>

export interface EraserParts extends Pick<ServeTeamsOptions, 'files'> {
  readonly memberships: Memberships
  readonly namesUnder: NamesUnder
  readonly onError: (error: unknown) => void
  readonly signal: AbortSignal
}

/** A member's ticket counts for a moment longer, and her last writes are then on their way. */
export const lastWritesMs: number = cutoffGraceMs + 1000
const backoff = { firstMs: 2000, longestMs: 300_000 }

/** Runs until the signal aborts, and never rejects. */
export async function eraseDeletedTeams(parts: EraserParts): Promise<void> {
  const { memberships, signal, onError } = parts
  const waiting = erasingOf(memberships.peer).live()
  signal.addEventListener(
    'abort',
    waiting.subscribe(() => undefined)
  )
  const attempt = (work: Promise<void>): Promise<boolean> =>
    work.then(
      () => true,
      (error: unknown) => {
        if (!signal.aborted) onError(error)
        return false
      }
    )
  for (let failures = 0; ;) {
    await until(waiting, ({ entries }) => entries.length > 0, signal)
    const teams = waiting.snapshot().entries.map(({ id }) => id)
    const closed: string[] = []
    for (const team of teams)
      if (!signal.aborted && (await attempt(close(memberships, team)))) closed.push(team)
    await pause(realSurroundings, lastWritesMs, signal)
    let erased = 0
    for (const team of closed) if (!signal.aborted && (await attempt(erase(parts, team)))) erased++
    if (signal.aborted) return
    failures = erased === teams.length ? 0 : failures + 1
    if (failures > 0)
      await pause(realSurroundings, backoffMs(realSurroundings, failures, backoff), signal)
  }
}

/** After a crash some members may be left, and after a restore the roster may lack the delete. */
async function close(memberships: Memberships, team: string): Promise<void> {
  const { refusal } = await memberships.agree(team, { type: 'delete' }, undefined, randomDigits())
  if (refusal === undefined) await memberships.settle(team, [])
}

async function erase(parts: EraserParts, team: string): Promise<void> {
  const { peer, rules } = parts.memberships
  for (const name of rules.teamCollections) await eraseGroup(peer, listOf(name, team), parts)
  await parts.memberships.forget(team)
  await erasingOf(peer).delete(team, null, { force: true })
}

/** Erases all that a grant for `group` covers: its list, its subgroups, shared text and files. */
export async function eraseGroup(
  peer: Peer,
  group: string,
  { namesUnder, files, signal }: Pick<EraserParts, 'namesUnder' | 'files' | 'signal'>
): Promise<void> {
  const options = { w: majorityOf(peer).write.w, signal }
  for await (const list of namesUnder(peer, 'lists', utf8(group), signal))
    await peer.deleteList(list, options)
  for await (const key of namesUnder(peer, 'keys', utf8(group), signal))
    await peer.delete(key, null, { ...options, force: true })
  await files?.deleteGroup(group, { subgroups: true })
}
