/**
 * Finds a group's newest *roster*, the owner's signed announcement of its current invite link
 * (`../formats/roster.ts`), without moving the device.
 *
 * A member unseals each new link and moves to it (`roster-sync.ts`). Cy, who was removed, gets no
 * link, but may still need the newest roster: to check an invitation back into the group, for
 * example. Each roster names the key that signs the next one, and the relays that store it. So this
 * file walks that chain of signatures, starting from the owner whom her last link names.
 */
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { fromAnyRelay } from '../formats/register.ts'
import { withAmendments } from '../formats/roster-amendment.ts'
import { rosterRegisters } from './roster-log.ts'
import { historyMax, linkIdOf, type Roster } from '../formats/roster.ts'

export interface SignedRoster {
  readonly roster: Roster
  /** The key in whose register the roster was found. */
  readonly signer: string
}

/** Resolves to `undefined` if no roster replaces the device's link. Rejects if no relay answers. */
export async function newestRoster(
  host: PeopleHost,
  group: KnownGroup
): Promise<SignedRoster | undefined> {
  let newest: SignedRoster | undefined
  for (let step = 0; step < historyMax; step++) {
    const signer = newest?.roster.owner ?? group.invite.roster
    if (signer === undefined) break
    const { relays } = newest?.roster ?? group.invite
    const readings = await fromAnyRelay(
      host.environment,
      rosterRegisters(host, group, { signer, relays }).map(register => register.read([]))
    )
    const rosters = readings.flatMap(({ document }) => document ?? [])
    const next = latestAfter(newest?.roster.link ?? linkIdOf(group.invite), rosters)
    // This is the end of the chain. Its register may still have additions to the newest roster.
    if (next === undefined)
      return newest && { ...newest, roster: rosters.reduce(withAmendments, newest.roster) }
    newest = { roster: next, signer }
  }
  return newest
}

/**
 * Returns the latest of the rosters that replace a link, which is the one with the longest history.
 * Later additions to that roster, its *amendments*, are merged in.
 */
export function latestAfter(link: string, rosters: readonly Roster[]): Roster | undefined {
  const [latest] = rosters
    .filter(({ replaces }) => replaces.includes(link))
    .sort((a, b) => b.replaces.length - a.replaces.length)
  return latest && rosters.reduce(withAmendments, latest)
}
