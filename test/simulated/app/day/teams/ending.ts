/** The checks of teams when the day has come to rest. */
import { Doc } from 'yjs'
import { agree } from '../../../../../src/app/agree/agree.ts'
import type { TeamState } from '../../../../../src/app/members/team-state.ts'
import { teamStateKey } from '../../../../../src/app/members/stored.ts'
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import { isDeleted } from '../../../../../src/dynamo/core/versions/record.ts'
import type { Peer } from '../../../../../src/entry/public.ts'
import { ownId } from '../../../../../src/entry/teams.ts'
import { syncDoc } from '../../../../../src/entry/yjs.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes
} from '../../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { World } from '../device.ts'
import { tokensIn, type Work } from '../ledger.ts'
import { tokensInOrders } from '../orders/events.ts'
import type { Screen } from '../screen.ts'
import { collections, invitationEntriesIn, spotOfKey, users } from './model.ts'
import { newId, teamsIn, write } from './steps.ts'

/** Longer than a back end waits before it erases, or tries that again. */
const settlesWithinMs = 150_000

/** Waits until the back ends have done what they owe, and says what is left. */
export async function checkTeams(world: World): Promise<void> {
  const { scene, rights } = world
  let disagreement: string | undefined
  for (let waitedMs = 0; waitedMs < settlesWithinMs; waitedMs += 5000) {
    disagreement = await scene.until(disagreementIn(world))
    if ((disagreement ?? leftOfDeleted(world)) === undefined) break
    await scene.pass(5000)
  }
  if (disagreement !== undefined) scene.found('DISAGREE', disagreement)
  checkErased(world)
  for (const team of rights.teams) {
    const shown = users.flatMap(user => rights.roleOf(team, user) ?? [])
    if (shown.length > 0 && !shown.includes('admin')) scene.found('NO-ADMIN', `${team} has none`)
    scene.count(`team at the end: ${shown.length > 0 ? 'live' : 'deleted or rolled back'}`)
  }
}

export function checkErased(world: World): void {
  const left = leftOfDeleted(world)
  if (left !== undefined) world.scene.found('NOT-ERASED', left)
}

/** Why accepted work of a team may be missing. */
export function fateInTeam({ rights }: World, work: Work): string | undefined {
  const { team, kind, arrivedAtMs } = work
  if (team === undefined || arrivedAtMs === undefined) return undefined
  // If only the servers are restored, a deleted team is back without its files.
  if (kind === 'file' ? rights.deletedAtMs.has(team) : rights.isDeleted(team))
    return 'end: erased with its team'
  return undefined
}

/** Says how a page's teams differ from those of the lists, if they do. */
export function wrongTeams(screen: Screen): string | undefined {
  const { page, account } = screen
  const { rights } = page.device.world
  const drawn = teamsIn(screen).map(({ id, role }) => `${id} ${role}`)
  const shown = rights.teams.flatMap(team => {
    const role = rights.roleOf(team, account.user)
    return role === undefined ? [] : `${team} ${role}`
  })
  const isSame = drawn.toSorted().join() === shown.toSorted().join()
  return isSame ? undefined : `${page.name} shows [${drawn.join()}], the lists [${shown.join()}]`
}

/** In each team of a page, its user adds a note if there is a button for that. */
export function pressButtons(screen: Screen): void {
  const { page } = screen
  const [{ scene }, wrong] = [page.device.world, wrongTeams(screen)]
  if (wrong !== undefined) scene.found('DISAGREE', wrong)
  for (const team of teamsIn(screen)) {
    const writing = write(screen, team, 'notes', newId(screen)).catch((error: unknown) => {
      if (!isStoreError(error)) throw error
      scene.found('DENIED', `${page.name} may write in ${team.id}, and is told: ${error.message}`)
    })
    scene.watch(writing)
  }
}

/** The token of each piece of work in the teams, as often as it counts. */
export async function tokensInTeams(
  { scene, ledger }: World,
  peer: Peer
): Promise<readonly string[]> {
  const tokens = scene.hasRules ? [...(await tokensInOrders(peer))] : []
  for (const team of new Set(ledger.all.flatMap(work => work.team ?? []))) {
    for (const name of collections)
      for (const { value } of (await invitationEntriesIn(peer, name, team).entries()).entries)
        for (const [token, count] of Object.entries(value))
          tokens.push(...Array.from({ length: count }, () => token))
    for (const id of users.map(user => ownId(user, 'text'))) {
      if (ledger.all.every(({ place }) => place !== `${team}/${id}`)) continue
      const doc = new Doc()
      await syncDoc(peer, [invitationEntriesIn(peer, 'notes', team).list, id], doc).caughtUp()
      tokens.push(...tokensIn(Buffer.from(doc.getText().toJSON())))
    }
  }
  return tokens
}

async function disagreementIn({ servers, site, rights }: World): Promise<string | undefined> {
  const [peer, teams] = [servers.backEnd?.peer, site.teams]
  if (peer === undefined || teams === undefined) return 'no back end runs'
  const ofUsers = await Promise.all(users.map(user => teams.teamsOf(user)))
  const listed = ofUsers.flat().map(({ id }) => id)
  for (const team of new Set([...rights.teams, ...listed])) {
    const state = await agree<TeamState | undefined>(peer, teamStateKey(team), old => old)
    const { name, members, isDeleted: isGone = false } = state ?? {}
    const agreed = new Map(isGone ? [] : members)
    if (isGone !== rights.isDeleted(team))
      return `only one of the team state and the list has ${team} as deleted`
    for (const [at, user] of users.entries()) {
      const own = ofUsers[at]?.find(({ id }) => id === team)
      const [role, shown] = [agreed.get(user), rights.roleOf(team, user)]
      if (role !== shown || role !== own?.role)
        return `in ${team}, ${user} is ${role} by the team state, ${shown} by its list, and ${own?.role} by her own`
      if (own !== undefined && own.name !== name)
        return `${team} is called ${name}, and ${own.name} in the list of ${user}`
    }
  }
  return undefined
}

function leftOfDeleted({ servers, site, rights, ledger }: World): string | undefined {
  for (const [key, bytes] of servers.rows()) {
    const spot = key[0] === prefixes.row[0] ? spotOfKey(keyOfRow(key)) : undefined
    if (spot === undefined || spot.collection === '@team' || !rights.isDeleted(spot.team)) continue
    if (!isDeleted(decodeRow(bytes).record))
      return `a server has ${spot.collection} of the deleted team ${spot.team}`
  }
  // An operator who restores only the files gets all that their backup has.
  const file = ledger.all.find(
    work =>
      work.team !== undefined &&
      work.reference !== undefined &&
      rights.isDeleted(work.team) &&
      site.restoredAloneAtMs < (rights.deletedAtMs.get(work.team) ?? 0) &&
      site.has(work)
  )
  return file && `the storage has ${file.token} of the deleted team ${file.team}`
}
