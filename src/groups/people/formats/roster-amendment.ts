/**
 * Merges the rosters of one invite link. A *roster* is the owners' signed list of a group's people
 * and invitations, and usually announces a new link (`roster.ts`).
 *
 * A new link makes every member move to it, which is needed to shut somebody out, but not to invite
 * Cy. So to invite her, Ada signs an *amendment*: a further roster for the same link.
 *
 * An amendment only adds people, raises roles, adds invitations, or ends invitations. So the rosters
 * of one link merge like a grow-only set. If a relay loses Ada's amendment, and Ben then writes
 * another, a device that has seen both keeps both.
 */
import { roleRanks, type InvitationEntry, type PersonEntry, type Roster } from './roster.ts'

export type Entries = Pick<Roster, 'people' | 'invitations'>

/** Adds what `other` has for the same link. Returns `kept` itself if that is nothing. */
export function withAmendments(kept: Roster, other: Roster): Roster {
  return kept.link === other.link ? withEntries(kept, other) : kept
}

/** Adds the entries that `kept` lacks, the higher roles, and the endings of open invitations. */
export function withEntries(kept: Roster, added: Entries): Roster {
  const people = merged(kept.people, added.people, withHigherRole)
  const invitations = merged(kept.invitations, added.invitations, withEnding)
  const isUnchanged = people === kept.people && invitations === kept.invitations
  return isUnchanged ? kept : { ...kept, people, invitations }
}

function withHigherRole(kept: PersonEntry, other: PersonEntry): PersonEntry {
  return roleRanks[other.role] > roleRanks[kept.role] ? other : kept
}

function withEnding(kept: InvitationEntry, { ending }: InvitationEntry): InvitationEntry {
  return kept.ending === undefined && ending !== undefined ? { ...kept, ending } : kept
}

/** Merges two lists by id. Returns `kept` itself if `others` changes nothing. */
function merged<Entry extends { readonly id: string }>(
  kept: readonly Entry[],
  others: readonly Entry[],
  merge: (kept: Entry, other: Entry) => Entry
): readonly Entry[] {
  const byId = new Map(kept.map(entry => [entry.id, entry]))
  let isChanged = false
  for (const other of others) {
    const before = byId.get(other.id)
    const after = before === undefined ? other : merge(before, other)
    byId.set(other.id, after)
    isChanged ||= after !== before
  }
  return isChanged ? [...byId.values()] : kept
}
