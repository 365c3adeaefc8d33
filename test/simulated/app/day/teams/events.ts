/** What happens to teams beside the errands of their users. */
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import type { TeamServer } from '../../../../../src/entry/teams-server.ts'
import type { World } from '../device.ts'
import { faults, type Fault } from '../faults.ts'
import { roles, users, type rules } from './model.ts'
import { manage, teamsIn } from './steps.ts'

type Calls = TeamServer<typeof rules>

export async function foundOffice({ scene, site, rights }: World): Promise<void> {
  const teams = site.teams as Calls
  rights.waysIn.push(...users.map(user => `office ${user}`))
  await scene.until(teams.found('ann', 'The office', { id: 'office' }))
  await scene.until(teams.add('office', ['bob', 'joann'], scene.pick(['admin', 'member'])))
}

/** The back end changes a team, as after a payment. If it is killed, nobody calls again. */
export function changeByBackEnd({ scene, site, rights }: World): void {
  const live = rights.teams.filter(team => !rights.isDeleted(team))
  const [team, user, role] = [scene.pick(live), scene.pick(users), scene.pick(roles)]
  const calls = {
    add: (teams: Calls) => teams.add(team, user, role),
    'add all': (teams: Calls) => teams.add(team, users, scene.pick(['admin', 'admin', role])),
    remove: (teams: Calls) => teams.remove(team, user),
    delete: (teams: Calls) => teams.delete(team)
  }
  const name = scene.pick([
    'add',
    'add',
    'add all',
    'add all',
    'remove',
    'remove',
    'delete'
  ] as const)
  if (site.teams === undefined || live.length === 0) return
  scene.note('', `the back end calls ${name} in ${team}, for ${user} and ${role}`)
  if (name.startsWith('add')) rights.waysIn.push(...users.map(each => `${team} ${each}`))
  const calling = calls[name](site.teams).then(
    () => scene.count(`team call of the back end: ${name}`),
    (error: unknown) => {
      if (!isStoreError(error)) throw error
      scene.note('', `${name} in ${team} fails with ${error.code}`)
      scene.count(`failed call of the back end: ${error.code}`)
    }
  )
  scene.watch(calling)
}

/** It happens when the servers have stored some of the writes of the next change. */
export const inChange =
  (name: string, fault: Fault): Fault =>
  (world, device, later) => {
    const { scene, rights } = world
    if (rights.onStep !== undefined) return false
    let left = scene.random.below(6 * world.servers.count)
    rights.onStep = () => {
      if (left-- > 0) return
      rights.onStep = undefined
      scene.after(0, () => {
        if (!scene.isEnding && fault(world, device, later)) scene.count(`in a change: ${name}`)
      })
    }
    // Under rules, Joann must not become an admin.
    if (scene.oneIn(2) && !scene.hasRules) changeByBackEnd(world)
    return true
  }

export const teamFaults = {
  'kill in the next change': inChange('a back end is killed', ({ scene, servers }) => {
    if (servers.isChanging) return false
    scene.note('', 'the back end is killed')
    scene.watch(servers.deploy(0, 'kill'))
    return true
  }),
  'deploy in the next change': inChange('a deploy', faults.deploy),
  'backup in the next change': inChange('a backup', faults['servers and files restored']),

  'admins remove each other'({ scene, devices }) {
    const screens = devices.flatMap(({ runningPages }) => runningPages.flatMap(p => p.screen ?? []))
    const admins = screens.flatMap(screen =>
      teamsIn(screen).flatMap(team => (team.can('manage') ? { screen, team } : []))
    )
    const pairs = admins.flatMap(a =>
      admins.flatMap(b =>
        a.team.id === b.team.id && a.screen.account.user < b.screen.account.user ? [[a, b]] : []
      )
    )
    if (pairs.length === 0) return false
    const pair = scene.pick(pairs)
    for (const { screen, team } of pair) {
      const user = screen.account.user === 'ann' ? 'bob' : 'ann'
      const remove = (): Promise<void> =>
        manage(screen, team, 'remove', () => team.remove(user)).catch((error: unknown) => {
          if (!isStoreError(error)) throw error
        })
      screen.page.input(() => screen.page.device.isLeaving || scene.watch(remove()))
    }
    return true
  }
} satisfies Record<string, Fault>
