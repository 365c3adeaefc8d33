/** A deploy cannot take a role away from its members unnoticed. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { mustKeepRolesInUse } from '../../../../src/app/members/dropped-roles.ts'
import { startServer } from '../../../../src/entry/server.ts'
import type { TeamRules } from '../../../../src/entry/teams.ts'
import { errorOf, temporaryFolder } from '../../../setup/peers.ts'
import { cluster, smallRing } from './app.ts'

const manages = { tasks: 'write', members: 'manage' } as const

/** Returns a function that deploys the same app with other roles. */
async function deployer(isRestart: boolean) {
  const data = join(await temporaryFolder(), 'data')
  let running: { stop(): Promise<void> } | undefined
  onTestFinished(() => running?.stop())
  return async (roles: NonNullable<TeamRules['roles']>) => {
    if (isRestart) await running?.stop()
    const options = { cluster, data, startAnew: true, login: () => undefined, peer: smallRing }
    const mesh = await startServer({ ...options, teams: { roles } })
    running = mesh
    return mesh.teams
  }
}

test.each([
  ['a start', true],
  ['a hot reload', false]
])('%s that renames a role is refused until its members have another', async (_, isRestart) => {
  const deploy = await deployer(isRestart)
  const team = await (await deploy({ admin: manages, unused: {} })).found('ada', 'Flat')
  const rename = () => deploy({ owner: manages })
  for (const error of [await errorOf(rename), await errorOf(rename)])
    expect([error.code, error.message]).toEqual([
      'ERR_OPTIONS',
      expect.stringMatching(new RegExp(`"admin".*${team}.*teams\\.add`))
    ])
  await (await deploy({ owner: manages, admin: manages })).add(team, 'ada', 'owner')
  expect(await (await rename()).roleOf(team, 'ada')).toBe('owner')
})

test('a rollback starts, although a member has a role of the later deploy', async () => {
  const deploy = await deployer(true)
  const team = await (await deploy({ admin: manages })).found('ada', 'Flat')
  await (await deploy({ admin: manages, viewer: { tasks: 'read' } })).add(team, 'ben', 'viewer')
  expect(await (await deploy({ admin: manages })).roleOf(team, 'ben')).toBe('viewer')
})

test('the roles that 0.11.0 has stored as passed are not checked again', async () => {
  const data = join(await temporaryFolder(), 'data')
  const options = { cluster, data, startAnew: true, login: () => undefined, peer: smallRing }
  const mesh = await startServer({ ...options, teams: { roles: { admin: manages } } })
  onTestFinished(() => mesh.stop())
  await mesh.teams.found('ada', 'Flat')
  const rollBack = () =>
    mustKeepRolesInUse(mesh.peer, { roles: { owner: manages, guest: {} } }, expect.unreachable)
  await expect(rollBack()).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  const stored = String.raw`[1,[["frF9LC.myoh3rqfAF7M",1]],[[],[["+\"0jfcbivzubv3dldrtac\"",[[["frF9LC.myoh3rqfAF7M",1,0,"0"]],[]]]]]]`
  await mesh.peer.update(['@model-fields.1', 'roles'], () => stored)
  await expect(rollBack()).resolves.toBeUndefined()
})
