/**
 * Reads a roster as a relay, a keyring or a device's record has it (`roster.ts`).
 *
 * Format 1 has no roles: the group's one owner signs with her own key, and all others are members.
 * No new roster has that format, and the reader gives it the fields of format 2. The result keeps
 * `format: 1`, and readers ignore unknown fields. So it is still the same roster when an owner
 * sends it to a relay that has lost it.
 */
import {
  isFormatOne,
  listOf,
  objectOf,
  parsed,
  textUpTo,
  type Check
} from '../../../dynamo/core/json-shapes.ts'
import { isKey } from '../keys/person-key.ts'
import { isRoster, linkFields, peopleMax, type PersonEntry, type Roster } from './roster.ts'

export interface RosterOne extends Pick<Roster, 'link' | 'replaces' | 'owner' | 'relays'> {
  readonly format: 1
  readonly people: readonly Pick<PersonEntry, 'id' | 'sealed'>[]
}

export type StoredRoster = Roster | RosterOne

export const isRosterOne: Check<RosterOne> = objectOf<RosterOne>({
  format: isFormatOne,
  ...linkFields,
  people: listOf(objectOf({ id: isKey, sealed: textUpTo(1024) }), peopleMax)
})

const isStoredRoster = (value: unknown): value is StoredRoster =>
  isRoster(value) || isRosterOne(value)

export function parsedRoster(text: string | undefined): Roster | undefined {
  const stored = parsed(text, isStoredRoster)
  return stored && rosterFrom(stored)
}

export function rosterFrom(stored: StoredRoster): Roster {
  if (stored.format === 2) return stored
  const { link, replaces, owner, relays } = stored
  const people = stored.people.map(({ id, sealed }): PersonEntry => {
    return { id, sealed, role: id === owner ? 'owner' : 'member' }
  })
  return { format: 1, link, replaces, owner, relays, people, maker: owner, invitations: [] }
}
