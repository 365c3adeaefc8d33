/**
 * Reads a group's newest roster for a device that cannot follow the rosters link by link, because
 * one of them has no link for it. Each roster names the key that signs the next one, so the chain of
 * signatures is as trustworthy as the link at which the device stands.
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
    if (next === undefined)
      return newest && { ...newest, roster: rosters.reduce(withAmendments, newest.roster) }
    newest = { roster: next, signer }
  }
  return newest
}

/** Of the rosters that replace a link, the one with the longest history is the latest. */
export function latestAfter(link: string, rosters: readonly Roster[]): Roster | undefined {
  const [latest] = rosters
    .filter(({ replaces }) => replaces.includes(link))
    .sort((a, b) => b.replaces.length - a.replaces.length)
  return latest && rosters.reduce(withAmendments, latest)
}
