/** A restore takes the edits of two users, of whom the second may not make those of the first. */
import { expect, test } from 'vitest'
import { judgeOf } from '../../../src/bindings/model/server-check.ts'
import { checkedRules } from '../../../src/bindings/teams/rules.ts'
import type { PeerId } from '../../../src/core/identifiers.ts'
import { record, text, type Peer } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { checkWrites } from '../../../src/store/operations/write-check.ts'
import { ada as server } from '../../setup/cast.ts'
import { guardedCluster } from './authority.ts'

const job = record({ address: text(), notes: text() })
const model = defineModel({
  collections: { jobs: { of: job } },
  roles: {
    boss: { jobs: 'write', members: 'manage' },
    technician: { jobs: { edit: ['notes'] } }
  }
})
const jobs = (peer: Peer) => peer.collection('jobs', { of: job }).in('firm')

test("a device keeps the spare copy of an edit that a limited role's edit has superseded", async () => {
  const cluster = await guardedCluster(1)
  const judge = judgeOf(checkedRules(model))
  const check = () => cluster.ask(server, async peer => checkWrites(peer, judge))
  const deviceOf = (user: string, role: string) =>
    cluster.client({
      grants: [
        { prefix: `@teams-of:${user}`, read: true, label: `1/${user}` },
        { prefix: '@team:firm', read: true, label: role },
        { prefix: 'jobs:firm', read: true, write: true }
      ]
    })
  const read = async (at: PeerId) => (await cluster.ask(at, peer => jobs(peer).get('1'))).value
  await check()
  const [ada, ben] = [await deviceOf('ada', 'boss'), await deviceOf('ben', 'technician')]
  const { storage } = cluster.peer(server)
  const backup = storage.snapshot()
  await cluster.ask(ada, peer => jobs(peer).put('1', { address: 'Elm 1', notes: '' }))
  await cluster.ask(ben, peer => jobs(peer).update('1', old => old && { ...old, notes: 'tap' }))
  expect(await read(ada)).toEqual({ address: 'Elm 1', notes: 'tap' })
  await cluster.run(60_000)

  for (const device of [ada, ben]) await cluster.stop(device)
  cluster.crash(server)
  storage.restore(backup)
  await cluster.restart(server)
  await check()
  for (const device of [ada, ben]) {
    await cluster.restart(device)
    await cluster.run(5000)
    await read(device)
    await cluster.run(30_000)
  }
  expect(await read(server)).toEqual({ address: 'Elm 1', notes: 'tap' })
})
