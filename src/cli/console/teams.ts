/**
 * The routes for an app's teams and their members in the *console*, the web page of `dynamesh
 * browse`. They read the same lists as the app's pages (`app/members/stored.ts`). Each team has a
 * list with an item for each member, and one more item, whose id is the constant `aboutId`, with
 * the team's name. Each user has a list of her teams. The value of such an item is called a *row*
 * here.
 */
import { isTeamId, userGroup } from '../../app/model/ids.ts'
import {
  aboutId,
  membershipsIn,
  teamListName,
  userListName,
  type AboutRow,
  type MemberRow
} from '../../app/members/stored.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import type { Entry } from '../../store/api/collections.ts'
import { utf8 } from '../../store/support/text.ts'
import { userBytesMax } from '../../store/support/user-name.ts'
import { currentItems, currentKeys } from '../data/entries/current-items.ts'
import type { Siblings } from '../data/entries/entry-format.ts'
import { listOfParts, partsOfList } from '../data/model/list-name.ts'
import { readableIn } from '../shell/report/item-lines.ts'
import type { Member, Team } from './questions.ts'
import { named, type Store } from './store.ts'

type Row = MemberRow & AboutRow

/**
 * Returns the teams whose lists of members are among `lists`. A deleted team has no name, and is
 * left out.
 */
export async function teamsAmong(
  { access }: Store,
  lists: readonly string[],
  signal: AbortSignal
): Promise<readonly Team[]> {
  const keys = lists
    .filter(list => list.startsWith(`${teamListName}:`))
    .map(list => itemKey(utf8(list), utf8(aboutId)))
  const teams: Team[] = []
  for await (const { key, siblings } of currentKeys(access, keys, { signal })) {
    const [, id = ''] = partsOfList(named(key).list ?? '')
    const name = rowOf(siblings)?.name
    if (typeof name === 'string') teams.push({ id, name })
  }
  return teams.sort((a, b) => a.name.localeCompare(b.name))
}

export async function membersOf(
  store: Store,
  team: string,
  signal: AbortSignal
): Promise<readonly Member[]> {
  const rows = isTeamId(team) ? await rowsOf(store, [teamListName, team], signal) : []
  return rows
    .flatMap(({ value: { user, role } }) => (user && role !== undefined ? { user, role } : []))
    .sort((a, b) => a.user.localeCompare(b.user))
}

/**
 * Returns the teams of the user `name`. An operator has typed that name, so it may be empty or too
 * long for a user. There are no teams then.
 */
export async function teamsOfUser(
  store: Store,
  name: string,
  signal: AbortSignal
): Promise<readonly Team[]> {
  if (name === '' || utf8(name).length > userBytesMax) return []
  const rows = await rowsOf(store, [userListName, userGroup(name)], signal)
  return membershipsIn(rows).map(({ id, name: title, role }) => ({ id, name: title, role }))
}

async function rowsOf(
  { access }: Store,
  list: readonly string[],
  signal: AbortSignal
): Promise<readonly Entry<Row>[]> {
  const rows: Entry<Row>[] = []
  for await (const { key, siblings } of currentItems(access, listOfParts(list), { signal })) {
    const value = rowOf(siblings)
    if (value !== undefined) rows.push({ id: named(key).id, value })
  }
  return rows
}

/**
 * Decodes a row. Each has a version number, and of concurrent values the highest version counts.
 */
function rowOf(siblings: Siblings): Row | undefined {
  const rows = readableIn(siblings).map(({ value }) => Object(value) as Row)
  return rows.sort((a, b) => b.version - a.version)[0]
}
