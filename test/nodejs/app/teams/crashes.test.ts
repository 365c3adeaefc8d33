/** A crash or a restore in the middle of a change leaves nobody a right that the members' list lacks. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { hashOf, newTeamId } from '../../../../src/app/model/ids.ts'
import { Memberships } from '../../../../src/app/members/memberships.ts'
import type { Change } from '../../../../src/app/members/team-state.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import {
  generationId,
  teamStateKey,
  teamListOf,
  userListOf
} from '../../../../src/app/members/stored.ts'
import { grantsKey } from '../../../../src/dynamo/core/members/grants.ts'
import type { Peer, TicketGrant } from '../../../../src/entry/server.ts'
import { serveTeams } from '../../../../src/entry/teams-server.ts'
import { ownId, teamsOf } from '../../../../src/entry/teams.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { grantOf } from '../../../../src/store/support/grant-input.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { nextEvent, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { backEnd as appBackEnd, listening } from '../server/app.ts'
import { notesOf, outcomeOf, rules, teamOf } from './app.ts'
import { deviceAt, serverOn } from './devices.ts'

const users = ['ada', 'ben', 'cara']
const rightsOfRole: Readonly<Record<string, readonly string[]>> = {
  admin: ['read', 'own', 'write', 'books'],
  editor: ['read', 'own', 'write'],
  member: ['read', 'own', 'books']
}
const changes: Readonly<Record<string, Change>> = {
  'a removal': { type: 'remove', user: 'ben' },
  'the removal of the founder': { type: 'remove', user: 'ada' },
  'a lower role for the founder': { type: 'set-role', user: 'ada', role: 'member' },
  'a role that gives and takes': { type: 'set-role', user: 'ben', role: 'editor' },
  'an addition': { type: 'add', users: ['cara'], role: 'editor' },
  'a delete': { type: 'delete' }
}

async function backEnd() {
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  const { server } = cluster
  const teams = serveTeams(server, rules, { renew: async () => {} })
  teams.stop()
  const make = async (memberships: Memberships, team: string, change: Change) => {
    const outcome = await memberships.agree(team, change, undefined, JSON.stringify([team, change]))
    if (outcome.refusal === undefined) await memberships.settle(team, outcome.users)
  }
  const sound = new Memberships(server, checkedRules(rules), async () => {})
  const found = async () => {
    const team = newTeamId('ada', generationIn(await teams.grantsOf('ada')))
    await make(sound, team, { type: 'found', name: 'Flat', user: 'ada' })
    await teams.add(team, 'ben', 'member')
    await teams.add(team, 'dan', 'admin')
    return team
  }
  const rightsIn = (grants: readonly TicketGrant[], team: string, user: string) => {
    const { list } = notesOf({ peer: server }, team)
    const may = (right: 'read' | 'write', key: readonly [string, string]) =>
      grantsKey(
        grants.map(grant => grantOf(grant)),
        right,
        keyBytes(key)
      )
    const rights = {
      read: may('read', [list, '1']),
      own: may('write', [list, ownId(user)]),
      write: may('write', [list, '1']),
      books: may('read', [list.replace('notes', 'books'), '1'])
    }
    return Object.entries(rights).flatMap(([right, has]) => (has ? right : []))
  }
  const shownRights = async (team: string, user: string) =>
    rightsOfRole[(await teams.members(team)).find(member => member.user === user)?.role ?? ''] ?? []
  return { server, teams, make, sound, found, rightsIn, shownRights }
}

function generationIn(grants: readonly TicketGrant[]): number {
  const founding = grants.map(({ prefix }) => /^@team:\w{19}(\w+)\\$/.exec(String(prefix))?.[1])
  return Number.parseInt(founding.find(Boolean) ?? '', 36)
}

/** A peer on which `beforeWrite` runs ahead of each write of a row. */
function watching(peer: Peer, beforeWrite: () => void): Peer {
  const watched = (list: Record<string, (...given: unknown[]) => unknown>): object => ({
    ...list,
    in: (group: string) => watched(list['in']?.(group) as never),
    update: async (...given: unknown[]) => (beforeWrite(), list['update']?.(...given))
  })
  return new Proxy(peer, {
    get: (target, name) => {
      const part: unknown = Reflect.get(target, name)
      const bound =
        typeof part === 'function'
          ? (part.bind(target) as (...given: unknown[]) => never)
          : undefined
      return name === 'collection'
        ? (...given: unknown[]) => watched(bound?.(...given) as never)
        : (bound ?? part)
    }
  })
}

describe('a back end that is killed at each step', () => {
  test.each(Object.entries(changes))('of %s leaves no right unshown', async (_, change) => {
    const { server, teams, make, found, rightsIn, shownRights } = await backEnd()
    let crashes = 0
    for (let hasEnded = false; !hasEnded; crashes++) {
      const team = await found()
      // A device fetches a new ticket only when it is told to.
      const tickets = new Map<string, readonly TicketGrant[]>()
      const renew = async (user: string) => void tickets.set(user, await teams.grantsOf(user))
      for (const user of users) await renew(user)
      let steps = 0
      const step = () => {
        if (steps++ >= crashes) throw new Error('killed')
      }
      const dying = new Memberships(
        watching(server, step),
        checkedRules(rules),
        async user => (step(), renew(user))
      )
      hasEnded = (await outcomeOf(make(dying, team, change))) === 'done'
      for (const user of users)
        for (const grants of [tickets.get(user) ?? [], await teams.grantsOf(user)])
          expect(await shownRights(team, user)).toEqual(
            expect.arrayContaining(rightsIn(grants, team, user))
          )

      await make(new Memberships(server, checkedRules(rules), renew), team, change)
      for (const user of users)
        expect(rightsIn(tickets.get(user) ?? [], team, user)).toEqual(await shownRights(team, user))
    }
    expect(crashes).toBeGreaterThan(3)
  })
})

describe('a backup that has each key from before or after', () => {
  test.each(Object.entries(changes))('%s gives no right unshown', async (_, change) => {
    const { server, teams, make, sound, found, rightsIn, shownRights } = await backEnd()
    const user = 'user' in change ? change.user : change.type === 'add' ? 'cara' : 'ada'
    for (let mix = 0; mix < 16; mix++) {
      const team = await found()
      const keys = [
        teamStateKey(team),
        [teamListOf(server, team).list, hashOf(user)],
        [userListOf(server, user).list, team],
        [userListOf(server, user).list, generationId]
      ] as const
      const before = await Promise.all(keys.map(key => server.get(key)))
      await make(sound, team, change)
      const isOld = (at: number) => Math.floor(mix / 2 ** at) % 2 === 1
      for (const [at, key] of keys.entries())
        if (isOld(at))
          await server.update(key, () => before[at]?.values[0], { expiresAt: Infinity })
      const shown = await shownRights(team, user)
      expect(shown).toEqual(
        expect.arrayContaining(rightsIn(await teams.grantsOf(user), team, user))
      )

      // The next change does not take back what the list of members has of this one.
      await outcomeOf(teams.rename(team, 'Renamed'))
      if (!isOld(1)) expect(await shownRights(team, user)).toEqual(shown)
    }
  })
})

test('a restored app ends the tickets from after its backup, and takes no generation back', async () => {
  const [{ mesh, data }, { server, url }] = [await serverOn(), await listening()]
  mesh.attach(server)
  const office = await mesh.teams.found('boss', 'Office')
  const file = join(await temporaryFolder(), 'app.tar.gz')
  expect(await runCommand(['backup', file, '--data', data])).toMatchObject({ code: 0 })

  await mesh.teams.add(office, 'ben', 'editor')
  const ben = await deviceAt(url, 'ben', true)
  await notesOf(ben, office).put('1', 'allowed')
  const ada = { teams: teamsOf(await deviceAt(url, 'ada'), rules) }
  const flat = await teamOf(ada, await ada.teams.found('Flat'))
  await flat.rename('Our flat')
  await mesh.teams.add(flat.id, 'ben', 'admin')
  await mesh.teams.remove(flat.id, 'ada')
  const generation = generationIn(await mesh.teams.grantsOf('ada'))
  expect(generation).toBeGreaterThan(0)
  await mesh.stop()
  await rm(data, { recursive: true })

  expect(await runCommand(['restore', file, '--data', data])).toMatchObject({ code: 0 })
  const { mesh: restored } = await serverOn(data)
  const refused = nextEvent(ben.peer, 'join:refused')
  restored.attach(server)
  expect(generationIn(await restored.teams.grantsOf('ada'))).toBeGreaterThan(generation)
  expect(await refused).toMatchObject({ code: 'ERR_NOT_ADMITTED' })
})

test('a start looks for the mark of a restore without a warning', async () => {
  expect((await appBackEnd({ startAnew: true })).warnings).toEqual([])
})

test('a removed member who keeps his ticket is locked out', async () => {
  const [{ mesh }, { server, url }] = [await serverOn(), await listening()]
  mesh.attach(server)
  const office = await mesh.teams.found('boss', 'Office')
  await mesh.teams.add(office, 'ben', 'editor')
  const ben = await deviceAt(url, 'ben', true)
  await notesOf(ben, office).put('1', 'allowed')
  const refused = nextEvent(ben.peer, 'join:refused')
  await mesh.teams.remove(office, 'ben')
  expect(await refused).toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  await notesOf(mesh, office).put('1', 'later')
  expect(await notesOf(ben, office).get('1')).toMatchObject({ value: 'allowed', from: 'kept' })
})
