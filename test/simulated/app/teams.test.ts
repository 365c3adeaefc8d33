/** What few days reach of teams. */
import { expect, onTestFinished, test } from 'vitest'
import { aboutId, teamListOf } from '../../../src/app/members/stored.ts'
import { limitReserveBytesMin } from '../../../src/dynamo/core/limits.ts'
import { serveTeams } from '../../../src/entry/teams-server.ts'
import { lastRestore, markRestored } from '../../../src/store/support/restore-mark.ts'
import { ada } from '../../setup/dynamo/cast.ts'
import { inRealm, installRealms } from './day/realm.ts'
import { Scene } from './day/scene.ts'
import { rules } from './day/teams/model.ts'
import { limitOf } from './rules/storage-limit.ts'
import { guardedCluster } from '../authority.ts'

test('after a restore, a user logs in to a full server, and has her teams', async () => {
  const cluster = await guardedCluster(1)
  const prefixes = await cluster.ask(ada, async peer => {
    const teams = serveTeams(peer, rules, { renew: async () => undefined })
    try {
      await teams.found('ann', 'The office', { id: 'office' })
      await markRestored(peer)
      const { storage } = cluster.peer(ada)
      // The reserve is used up too.
      storage.limit = limitOf(storage, -limitReserveBytesMin)
      return (await teams.grantsOf('ann')).map(({ prefix }) => prefix)
    } finally {
      teams.stop()
    }
  })
  expect(prefixes).toEqual(['@teams-of:ann', '@team:office', 'notes:office', 'plans:office'])
})

test.each([
  [true, 1],
  [false, 0]
])('a restore with isEndOfStream %s leaves %i invitations', async (isEndOfStream, left) => {
  const cluster = await guardedCluster(1)
  const about = await cluster.ask(ada, async peer => {
    const teams = serveTeams(peer, rules, { renew: async () => undefined })
    onTestFinished(() => teams.stop())
    await teams.found('ann', 'The office', { id: 'office' })
    await teams.invite('office', 'member')
    await markRestored(peer, { isEndOfStream })
    await teams.rename('office', 'The firm')
    return teamListOf(peer, 'office').get(aboutId)
  })
  expect(about.value?.invitations).toHaveLength(left)
})

test("a back end's call that is cut off is finished, although nobody repeats it", async () => {
  const scene = new Scene(0, false)
  onTestFinished(installRealms())
  await inRealm(scene.realm, async () => {
    const { cluster } = scene.stage
    const [server = ada] = await scene.stage.addServers(1)
    await cluster.ask(server, async peer => {
      const renew = async (user: string): Promise<void> => {
        if (user === 'bob') throw new Error('killed')
      }
      const killed = serveTeams(peer, rules, { renew })
      await killed.found('ann', 'The office', { id: 'office' })
      await expect(killed.add('office', 'bob', 'member')).rejects.toThrow('killed')
      await expect(killed.remove('office', 'bob')).rejects.toThrow('killed')
      killed.stop()
    })
    const next = await cluster.ask(server, async peer =>
      serveTeams(peer, rules, { renew: async () => undefined })
    )
    const roleOfBob = () => cluster.ask(server, () => next.roleOf('office', 'bob'))
    expect(await roleOfBob()).toBe('member')
    await scene.pass(30_000)
    expect(await roleOfBob()).toBeUndefined()
    next.stop()
  })
})

test("deploys that restore the stream's end keep a user's right to found, and doubt no earlier team", async () => {
  const cluster = await guardedCluster(1)
  await cluster.ask(ada, async peer => {
    const teams = serveTeams(peer, rules, { renew: async () => undefined })
    onTestFinished(() => teams.stop())
    const before = await teams.grantsOf('ann')
    for (const backupAtMs of [1000, 5000])
      await markRestored(peer, { backupAtMs, isEndOfStream: true })
    expect(await teams.grantsOf('ann')).toEqual(before)
    expect(await lastRestore(peer)).toMatchObject({
      backupAtMs: 1000,
      lostSpansMs: [1000, expect.any(Number), 5000]
    })
    await markRestored(peer, { backupAtMs: 3000 })
    await markRestored(peer, { backupAtMs: 9000, isEndOfStream: true })
    expect(await teams.grantsOf('ann')).not.toEqual(before)
    expect(await lastRestore(peer)).toHaveProperty('lostSpansMs.4', 3000)
  })
})
