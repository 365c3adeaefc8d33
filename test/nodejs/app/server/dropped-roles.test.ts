/** A deploy cannot take a role away from its members unnoticed. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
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
