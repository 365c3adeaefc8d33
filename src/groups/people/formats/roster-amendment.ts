/**
 * Merges the rosters of one invite link. A *roster* is the owners' signed list of a group's people
 * and invitations, and usually announces a new link (`roster.ts`).
 *
 * A new link makes every member move to it, which is needed to shut somebody out, but not to invite
 * Cy. So to invite her, Ada signs an *amendment*: a further roster for the same link. Only format 2
 * of the roster, which has roles and invitations, can be amended.
 *
 * An amendment only adds people, adds invitations, or ends invitations. So the rosters of one link
 * merge by union, like a grow-only set. If a relay loses Ada's amendment, and Ben then writes
 * another, a device that has seen both keeps both.
 */
import type { InvitationEntry, Roster, RosterTwo } from './roster.ts'

/** Adds what `other` has for the same link. Returns `kept` itself if that is nothing. */
export function withAmendments(kept: Roster, other: Roster): Roster {
  if (kept.format !== 2 || other.format !== 2 || kept.link !== other.link) return kept
  return withEntries(kept, other)
}

/** Adds the people and invitations that `kept` lacks, and the endings of its open invitations. */
export function withEntries(
  kept: RosterTwo,
  added: Pick<RosterTwo, 'people' | 'invitations'>
): RosterTwo {
  const people = missingIn(kept.people, added.people)
  const invitations = missingIn(kept.invitations, added.invitations)
  const withEnding = (entry: InvitationEntry): InvitationEntry => {
    const ending = entry.ending ?? added.invitations.find(({ id }) => id === entry.id)?.ending
    return ending === entry.ending ? entry : { ...entry, ending }
  }
  const known = kept.invitations.map(withEnding)
  const hasNewEnding = known.some((entry, index) => entry !== kept.invitations[index])
  if (people.length === 0 && invitations.length === 0 && !hasNewEnding) return kept
  return { ...kept, people: [...kept.people, ...people], invitations: [...known, ...invitations] }
}

function missingIn<Entry extends { readonly id: string }>(
  kept: readonly Entry[],
  others: readonly Entry[]
): readonly Entry[] {
  const ids = new Set(kept.map(({ id }) => id))
  return others.filter(({ id }) => !ids.has(id))
}
