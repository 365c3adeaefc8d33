/**
 * Finds a group's newest *roster*, the owner's signed announcement of its current invite link
 * (`../formats/roster.ts`), without moving the device to that link.
 *
 * A member decrypts each new link and moves to it (`roster-sync.ts`). Cy, who was removed, gets no
 * link, but may still need the newest roster: to check an invitation back into the group, for
 * example.
 *
 * Rosters are stored at relays, in a *register* that belongs to the key which signs them. Each
 * roster names the key that signs the next one, and the relays that store it. Cy's last link names
 * such a key too, in `invite.roster`. So this file starts at that key's register, and follows the
 * chain from one roster to the next.
 */
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { fromAnyRelay } from '../formats/register.ts'
import { withAmendments } from '../formats/roster-amendment.ts'
import type { RegisterReadings } from './missed-removal.ts'
import { rosterRegisters } from './roster-log.ts'
import { historyMax, linkIdOf, type Roster } from '../formats/roster.ts'

export interface SignedRoster {
  readonly roster: Roster
  /** The key in whose register the roster was found. */
  readonly signer: string
  /** The registers that lead to the roster. */
  readonly chain: readonly RegisterReadings[]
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
    // `read([])` says that this device has seen nothing of the register yet.
    const readings = await fromAnyRelay(
      host.environment,
      rosterRegisters(host, group, { signer, relays }).map(async register => ({
        register,
        ...(await register.read([]))
      }))
    )
    const rosters = readings.flatMap(({ document }) => document ?? [])
    const next = latestAfter(newest?.roster.link ?? linkIdOf(group.invite), rosters)
    // This is the end of the chain. Its register may still have additions to the newest roster.
    if (next === undefined)
      return newest && { ...newest, roster: rosters.reduce(withAmendments, newest.roster) }
    newest = { roster: next, signer, chain: [...(newest?.chain ?? []), { signer, readings }] }
  }
  return newest
}

/**
 * Returns the latest of the rosters that replace `link`. Each roster lists the group's earlier
 * links in `replaces`, so the latest has the longest list. Later additions to that roster, its
 * *amendments*, are merged in.
 */
export function latestAfter(link: string, rosters: readonly Roster[]): Roster | undefined {
  const [latest] = rosters
    .filter(({ replaces }) => replaces.includes(link))
    .sort((a, b) => b.replaces.length - a.replaces.length)
  return latest && rosters.reduce(withAmendments, latest)
}
