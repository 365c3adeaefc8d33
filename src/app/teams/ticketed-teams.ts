/**
 * A user's memberships, limited to those that the device's *ticket*, its signed access token,
 * grants. Say that Ben adds Ada to a team. Her device learns of that while it still has the old
 * ticket, so her writes to the team would be refused. So this file renews the ticket first, and
 * then shows the team or the new role.
 *
 * A team that Ada creates herself needs no renewal. Its id names her and her current *generation*,
 * a counter that is stored with her memberships (`../model/ids.ts`). Her ticket covers all team ids
 * of that generation in advance.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { LiveEntries } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { cell, type Live } from '../../store/support/live.ts'
import { generationOf } from '../model/ids.ts'
import type { CheckedRules } from '../model/rules.ts'
import {
  generationIn,
  membershipsIn,
  userListOf,
  type Membership,
  type TeamRow
} from '../members/stored.ts'

interface Rights {
  readonly generation: number
  readonly roles: ReadonlyMap<string, string>
}

export interface Ticketed {
  readonly memberships: readonly Membership[]
  readonly generation: number
  readonly isKnown: boolean
  readonly isRenewing: boolean
  readonly error: StoreError | undefined
}

/**
 * The list that stores the user's memberships and generation is watched even without a subscriber,
 * so that a device knows its generation when it is offline.
 */
export function ticketedTeams(peer: Peer, user: string, rules: CheckedRules): Live<Ticketed> {
  const rows = userListOf(peer, user).live()
  const unknown = { memberships: [], generation: 0, isKnown: false, isRenewing: false }
  const ticketed = cell<Ticketed>({ ...unknown, error: undefined })
  /**
   * The rights that the current ticket is taken to have, or `undefined` until the rows are known. A
   * peer fetches a ticket at its start, so the first rows count as granted.
   */
  let granted: Rights | undefined
  let isRenewing = false

  function update(): void {
    const { entries, isKnown, error } = rows.snapshot()
    const wanted = rightsIn(entries)
    if (isKnown) granted ??= wanted
    // The ticket is also renewed when the user has lost a right. A back end normally revokes her
    // tickets then, but a restore from a backup can take a right away and leave her ticket valid.
    const isTicketOutdated = isKnown && textOf(wanted) !== textOf(granted ?? wanted)
    if (isTicketOutdated && !isRenewing) void renew(wanted)
    const { generation, roles } = granted ?? wanted
    const memberships = membershipsIn(entries).flatMap(membership => {
      const isFounded = generationOf(membership.id, user) === generation
      const role = roles.get(membership.id) ?? (isFounded ? rules.founderRole : undefined)
      return role === undefined ? [] : [{ ...membership, role }]
    })
    ticketed.set({ memberships, generation, isKnown, isRenewing, error })
  }

  async function renew(wanted: Rights): Promise<void> {
    isRenewing = true
    // If the renewal fails, the peer tries again by itself. The new rights are shown from now on in
    // either case.
    await peer.renewTicket().catch(() => undefined)
    granted = wanted
    isRenewing = false
    update()
  }

  rows.subscribe(update)
  return ticketed
}

function rightsIn(entries: LiveEntries<TeamRow>['entries']): Rights {
  const roles = new Map(membershipsIn(entries).map(({ id, role }) => [id, role]))
  return { generation: generationIn(entries), roles }
}

const textOf = ({ generation, roles }: Rights): string => JSON.stringify([generation, [...roles]])
