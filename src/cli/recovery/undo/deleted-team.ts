/**
 * Plans the writes by which `dynamesh undo` restores a deleted team and its members from a backup.
 * Invitations do not come back.
 *
 * Memberships are stored as *rows*, which here are JSON items of the library's own lists. Each row
 * has a version, and the highest wins. The back ends keep the authoritative state of each team
 * (`app/members/team-state.ts`), and adopt rows that are newer than it. So the restored rows get a
 * version above that of the delete.
 */
import { hashOf, userGroup } from '../../../app/model/ids.ts'
import {
  aboutId,
  allTeamsListName,
  erasingListName,
  teamListName,
  userListName
} from '../../../app/members/stored.ts'
import { ordersList, type Order } from '../../../app/members/erasure-orders.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { KeyWrite } from '../../../platforms/nodejs/control/many-keys.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { Access } from '../../access/access.ts'
import { currentKeys, type Current } from '../../data/entries/current-items.ts'
import type { ErasedUsers } from '../../data/entries/erased-users.ts'
import { listOfParts } from '../../data/model/list-name.ts'
import { siblingsIn, type SavedData } from './saved-data.ts'
import { newestRowOf, teamRowOf } from '../../data/entries/team-rows.ts'

export interface ReturningTeam {
  readonly name: string
  readonly members: readonly { readonly user: string; readonly role: string }[]
  /**
   * The writes, in rounds that are made in order. The order matters twice:
   *
   * - The team's list comes before the users' lists. When Ada's page sees the team in her list, it
   *   fetches a new access token, which covers the team only if the team's list has her by then.
   * - The row with the team's name comes after all other rows. Until then the team counts as
   *   deleted, so an undo that was cut off starts over when it is run again.
   */
  readonly rounds: readonly (readonly KeyWrite[])[]
}

interface Sources {
  readonly access: Access
  readonly options: GetOptions
  readonly saved: SavedData
  readonly erased: ErasedUsers
}

/**
 * Plans the team's return. Resolves to `undefined` for a team that exists, or that the backup does
 * not have.
 */
export async function returningTeam(
  team: string,
  { access, options, saved, erased }: Sources
): Promise<ReturningTeam | undefined> {
  const read = async (keys: readonly Uint8Array[]): Promise<readonly Current[]> => {
    const all: Current[] = []
    // The reads use a strict quorum. A stale copy could make a living team look deleted, and the
    // undo would then readmit members who were removed since the backup.
    for await (const state of currentKeys(access, keys, { ...options, sloppy: false }))
      all.push(state)
    return all
  }
  // The row `aboutId` has the team's name, unless the team is deleted.
  const aboutRow = await read([keyBytes([listOfParts([teamListName, team]), aboutId])])
  if (aboutRow.some(({ siblings }) => newestRowOf(siblings)?.name !== undefined)) return undefined
  // A deleted team is in this list until a back end has finished erasing its data.
  const erasing = await read([keyBytes([erasingListName, team])])
  if (erasing.some(({ siblings }) => newestRowOf(siblings) !== undefined))
    throw new StoreError(
      'ERR_OVERLOADED',
      'The team was deleted, and a back end of the app has not finished erasing it. Nothing was changed.'
    )
  const rows = [...saved.records.values()]
    .filter(({ key }) => teamRowOf(key) !== undefined)
    .map(({ key, record }) => ({ key, ...newestRowOf(siblingsIn(record)) }))
  const name = rows.find(({ key }) => teamRowOf(key)?.[1] === aboutId)?.name
  if (name === undefined) return undefined
  const members = rows.flatMap(({ key, user, role }) =>
    user === undefined || role === undefined ? [] : { key, user, role }
  )
  const erasedMembers: string[] = []
  for (const { user } of members) if (await erased.has(user)) erasedMembers.push(user)
  if (erasedMembers.length > 0 && erasedMembers.length === members.length)
    throw new StoreError(
      'ERR_NOT_FOUND',
      'All members of this team are erased, so it stays deleted. Nothing was changed.'
    )
  // A member whose account has been erased comes back too, together with a request for a back end
  // to erase her again. Such a request is an *order* of the type `'sweep'`. Only a back end knows
  // the roles, and so who succeeds her if she was the admin. She stays locked out meanwhile.
  const orders = await read(
    erasedMembers.map(user => keyBytes([ordersList, `${hashOf(user)}:${team}`]))
  )
  const sweeps = orders.map(({ key, context }, index) => {
    const order: Order = { type: 'sweep', user: erasedMembers[index] as string, entries: false }
    return { key, context, value: utf8(JSON.stringify(order)) }
  })
  // A membership is stored in three places: the team's list, its user's list, and the list of all
  // teams.
  const inTeamList = await read(members.map(({ key }) => key))
  const inUserLists = await read(
    members.map(({ user }) => keyBytes([listOfParts([userListName, userGroup(user)]), team]))
  )
  const inAllTeams = await read([keyBytes([allTeamsListName, team])])
  const memberRoles = members.map(({ user, role }) => ({ user, role }))
  // The new version is above that of every row that it overwrites, and at least the present time.
  const version = [...aboutRow, ...inAllTeams, ...inTeamList, ...inUserLists].reduce(
    (highest, { siblings }) => Math.max(highest, (newestRowOf(siblings)?.version ?? 0) + 1),
    Date.now()
  )
  const overwrite = (
    current: readonly Current[],
    rowAt: (index: number) => object
  ): readonly KeyWrite[] =>
    current.map(({ key, context }, index) => ({
      key,
      context,
      value: utf8(JSON.stringify({ version, ...rowAt(index) }))
    }))
  return {
    name,
    members: memberRoles.filter(({ user }) => !erasedMembers.includes(user)),
    rounds: [
      overwrite(inTeamList, index => ({ user: members[index]?.user, role: members[index]?.role })),
      overwrite(inUserLists, index => ({ name, role: members[index]?.role, since: version })),
      overwrite(inAllTeams, () => ({ name, members: memberRoles })),
      overwrite(aboutRow, () => ({ name, invitations: [] })),
      sweeps
    ]
  }
}
