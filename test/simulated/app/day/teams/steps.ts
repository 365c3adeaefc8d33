/** What a user does in her teams, and with them. */
import { Doc } from 'yjs'
import { randomDigits } from '../../../../../src/app/model/ids.ts'
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import { ownId, type Team } from '../../../../../src/entry/teams.ts'
import { syncDoc, type SyncedDoc } from '../../../../../src/entry/yjs.ts'
import { isFile, noting, remove } from '../file-steps.ts'
import type { Work, WorkKind } from '../ledger.ts'
import { marked } from '../model.ts'
import type { Screen } from '../screen.ts'
import { begin, taken, type Step } from '../step.ts'
import {
  invitationEntriesIn,
  roles,
  users,
  type CollectionName,
  type rules,
  type Spot
} from './model.ts'
import type { Deed } from './rights.ts'

export type OwnTeam = Team<typeof rules>

/** An invitation, which its maker has sent to everybody. */
export interface Link {
  readonly team: string
  readonly id: string
  readonly code: string
  readonly madeAtMs: number
  isWithdrawn: boolean
}

/** The team that each page has open. */
const opened = new WeakMap<Screen, string>()

export const teamsIn = ({ teams }: Screen): readonly OwnTeam[] =>
  teams?.live().snapshot().teams ?? []

const inTeam =
  (step: (screen: Screen, team: OwnTeam) => Promise<void>): Step =>
  async screen => {
    const team = teamsIn(screen).find(({ id }) => id === opened.get(screen))
    if (team !== undefined) await step(screen, team)
  }

/** One user in four is shown the button although she is no admin. */
const asAdmin = (
  name: string,
  call: (screen: Screen, team: OwnTeam) => Promise<unknown> | undefined
): Step =>
  inTeam(async (screen, team) => {
    if (team.can('manage') || screen.page.device.world.scene.oneIn(4))
      await manage(screen, team, name, () => call(screen, team))
  })

const other = ({ page, account }: Screen): string =>
  page.device.world.scene.pick(users.filter(user => user !== account.user))

/** `ownId(user)` remembers its last time, which all simulated pages and days would share. */
export function newId({ page, account }: Screen): string {
  const number = `${page.device.world.ledger.all.length}`.padStart(9, '0')
  return ownId(account.user, `${number}-${randomDigits()}`)
}

export const teamSteps = {
  async 'open a team'(screen) {
    const teams = teamsIn(screen)
    if (teams.length > 0) opened.set(screen, screen.page.device.world.scene.pick(teams).id)
  },

  async found(screen) {
    const { page, teams } = screen
    const { scene } = page.device.world
    const team = await teams?.found('Our flat')
    if (team === undefined) return
    opened.set(screen, team)
    page.note(`has founded ${team}`)
    scene.count(`team call: found, ${page.device.link === 'up' ? 'online' : 'offline'}`)
  },

  async join(screen) {
    const { page, account, teams } = screen
    const { scene, rights, ledger, links } = page.device.world
    const link = links.findLast(({ team }) => rights.roleOf(team, account.user) === undefined)
    if (link === undefined || teams === undefined) return
    const [ways, wasWithdrawn] = [`${link.team} ${account.user}`, link.isWithdrawn]
    rights.waysIn.push(ways)
    page.note(`joins ${link.team}`)
    opened.set(screen, await teams.join(link.code))
    scene.count('team call: join')
    const isOnlyWay = rights.waysIn.filter(way => way === ways).length === 1
    if (wasWithdrawn && isOnlyWay && (scene.hasStream || ledger.restoredAtMs < link.madeAtMs))
      scene.found('NO-RIGHT', `${account.user} has joined ${link.team} by a withdrawn invitation`)
  },

  /** The other users open the link soon. */
  invite: asAdmin('invite', async ({ page, account }, team) => {
    const { scene, links, devices } = page.device.world
    const madeAtMs = scene.nowMs
    links.push({
      team: team.id,
      madeAtMs,
      isWithdrawn: false,
      ...(await team.invite(scene.pick(roles)))
    })
    for (const { screen } of devices.flatMap(({ pages }) => pages.slice(0, 1)))
      if (screen !== undefined && screen.account.user !== account.user)
        screen.page.after(
          scene.pick([0, 500, 3000]),
          () => scene.isEnding || screen.run(['join', 'note'])
        )
  }),

  withdraw: asAdmin('withdraw', ({ page }, team) => {
    const link = page.device.world.links.findLast(each => each.team === team.id)
    return link && team.withdraw(link.id).then(() => (link.isWithdrawn = true))
  }),

  'set a role': asAdmin('setRole', ({ page }, team) => {
    const { scene } = page.device.world
    return team.setRole(scene.pick(users), scene.pick(roles))
  }),

  'remove a member': asAdmin('remove', (screen, team) => team.remove(other(screen))),
  rename: asAdmin('rename', ({ page }, team) => team.rename(`Flat of ${page.name}`)),
  'delete the team': asAdmin('delete', (_screen, team) => team.delete()),

  leave: inTeam(async ({ page }, team) => {
    page.note(`leaves ${team.id}`)
    await team.leave()
    page.device.world.scene.count('team call: leave')
  }),

  note: inTeam((screen, team) => write(screen, team, 'notes', newId(screen))),
  plan: inTeam((screen, team) => write(screen, team, 'plans', 'week')),

  /** Edits a note of any author. */
  amend: inTeam(async (screen, team) => {
    const { entries } = invitationEntriesIn(screen.session.peer, 'notes', team.id).live().snapshot()
    if (entries.length > 0)
      await write(screen, team, 'notes', screen.page.device.world.scene.pick(entries).id)
  }),

  /** Each user has a text in each team, which admins edit too. */
  'type in a team': inTeam(async (screen, team) => {
    const { page, account } = screen
    const { scene } = page.device.world
    const author = scene.oneIn(3) ? other(screen) : account.user
    const id = ownId(author, 'text')
    if (!team.can('edit', 'notes', id)) return
    const { doc, synced } = openText(screen, team.id, id)
    await Promise.race([synced.loaded, page.wait(2000)])
    if (!synced.status.snapshot().isLoaded || page.screen !== screen || page.device.isLeaving)
      return
    const work = beginIn(screen, 'text', team, id)
    doc.getText().insert(doc.getText().length, work.token)
    await allowed(screen, 'write', { team: team.id, collection: 'notes', author }, () =>
      taken(screen, [work], synced.saved())
    )
  }),

  attach: inTeam(async (screen, team) => {
    if (!team.can('add', 'notes')) return
    const { peer, files } = screen.session
    const work = beginIn(screen, 'file', team)
    const blob = new Blob([Buffer.alloc(500, work.token)])
    const adding = files.add(invitationEntriesIn(peer, 'notes', team.id).list, blob)
    await taken(screen, [work], adding.then(noting(screen, work)))
  }),

  /** Deletes a file of any member, if the page has a button for that. */
  detach: inTeam(async (screen, team) => {
    const { scene, ledger } = screen.page.device.world
    const files = ledger.all
      .filter(isFile)
      .filter(file => file.team === team.id && !ledger.isAtRisk(file) && file.isGivenUp !== true)
      .filter(({ account }) => team.can('edit', 'notes', ownId(account.user, 'file')))
    if (files.length > 0) await remove(screen, scene.pick(files))
  })
} satisfies Record<string, Step>

export const teamErrands: readonly (readonly (keyof typeof teamSteps | 'submit')[])[] = [
  ['found', 'note', 'attach', 'invite'],
  ['found', 'plan', 'type in a team', 'invite'],
  ['found', 'invite', 'withdraw'],
  ['join', 'plan'],
  ['open a team', 'invite'],
  ['open a team', 'rename', 'withdraw'],
  ['open a team', 'set a role'],
  ['open a team', 'set a role', 'note'],
  ['open a team', 'remove a member'],
  ['open a team', 'note', 'leave'],
  ['open a team', 'attach', 'delete the team'],
  ['open a team', 'note', 'amend', 'submit'],
  ['open a team', 'amend', 'plan'],
  ['open a team', 'type in a team'],
  ['open a team', 'attach', 'note', 'detach']
]

function openText(
  { page, session: { peer } }: Screen,
  team: string,
  id: string
): { doc: Doc; synced: SyncedDoc } {
  const doc = new Doc()
  doc.clientID = page.device.world.scene.random.uint32()
  return { doc, synced: syncDoc(peer, [invitationEntriesIn(peer, 'notes', team).list, id], doc) }
}

/** A change that only an admin may make. `call` gives `undefined` if there is nothing to change. */
export async function manage(
  screen: Screen,
  team: OwnTeam,
  name: string,
  call: () => Promise<unknown> | undefined
): Promise<void> {
  const { page, account } = screen
  const { scene, rights } = page.device.world
  const [spot, askedAtMs] = [{ team: team.id, collection: '@team' }, scene.nowMs]
  const calling = call()
  if (calling === undefined) return
  page.note(`calls ${name} in ${team.id}`)
  await allowed(screen, 'manage', spot, () => calling)
  scene.count(`team call: ${name}`)
  rights.served(account.user, 'manage', spot, askedAtMs, `the members (${name})`)
}

export async function write(
  screen: Screen,
  team: OwnTeam,
  collection: CollectionName,
  id: string
): Promise<void> {
  if (!team.can('edit', collection, id)) return
  const { ledger } = screen.page.device.world
  const isNew =
    collection === 'notes' && ledger.all.every(({ place }) => place !== `${team.id}/${id}`)
  const work = beginIn(screen, 'write', team, id, collection)
  const entries = invitationEntriesIn(screen.session.peer, collection, team.id)
  await allowed(screen, 'write', { team: team.id, collection, author: id.split('~')[1] }, () =>
    taken(
      screen,
      [work],
      isNew ? entries.put(id, marked(work.token)()) : entries.update(id, marked(work.token))
    )
  )
}

function beginIn(
  screen: Screen,
  kind: WorkKind,
  { id: team }: OwnTeam,
  id?: string,
  collection: CollectionName = 'notes'
): Work {
  const { device } = screen.page
  device.world.scene.count(`team work: ${kind}, ${device.link === 'up' ? 'online' : 'offline'}`)
  return Object.assign(begin(screen, kind, id && `${team}/${id}`), { team, collection })
}

/** Makes a call for which the page has drawn a button. */
async function allowed(
  { page, account: { user } }: Screen,
  deed: Deed,
  spot: Spot,
  call: () => Promise<unknown>
): Promise<void> {
  const { scene, rights } = page.device.world
  const askedAtMs = scene.nowMs
  try {
    await call()
  } catch (error) {
    const isForbidden = isStoreError(error) && error.code === 'ERR_FORBIDDEN'
    if (isForbidden && rights.shows(user, deed, spot) && rights.isQuiet(user, askedAtMs))
      scene.found(
        'DENIED',
        `${page.name} may ${deed} in ${spot.team}, and is told: ${error.message}`
      )
    throw error
  }
}
