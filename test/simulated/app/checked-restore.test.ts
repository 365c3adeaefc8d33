/** A restore takes the edits of two users, of whom the second may not make those of the first. */
import { expect, test } from 'vitest'
import { modelValidatorOf } from '../../../src/app/validation/server-check.ts'
import { checkedRules } from '../../../src/app/model/rules.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { record, text, type Peer } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { checkWrites } from '../../../src/app/runtime/write-check.ts'
import { ada as server } from '../../setup/dynamo/cast.ts'
import { guardedCluster } from '../authority.ts'
import { backUp } from '../store/restored-server.ts'

const job = record({ address: text(), notes: text() })
const model = defineModel({
  collections: { jobs: { of: job } },
  roles: {
    boss: { jobs: 'write', members: 'manage' },
    technician: { jobs: { edit: ['notes'] } }
  }
})
const jobs = (peer: Peer) => peer.collection('jobs', { of: job }).in('firm')

async function firm() {
  const cluster = await guardedCluster(1)
  const validator = modelValidatorOf(checkedRules(model))
  const check = () => cluster.ask(server, async peer => checkWrites(peer, validator))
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
  return { cluster, validator, check, read, ada, ben }
}

test("a device keeps the spare copy of an edit that a limited role's edit has superseded", async () => {
  const { cluster, check, read, ada, ben } = await firm()
  const { storage } = cluster.peer(server)
  const backup = storage.snapshot()
  await cluster.ask(ada, peer => jobs(peer).put('1', { address: 'Elm 1', notes: '' }))
  await cluster.run(15_000)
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

test.each([1, 12])(
  "a limited role's %i edits are listed until the edit below them is back, and then go by themselves",
  async edits => {
    const { cluster, validator, read, ada, ben } = await firm()
    const listed = async () =>
      (await cluster.ask(ben, peer => peer.outbox())).map(({ state }) => state)
    const restore = backUp(cluster, server)
    await cluster.ask(ada, peer => jobs(peer).put('1', { address: 'Elm 1', notes: '' }))
    for (let at = 1; at <= edits; at++)
      await cluster.ask(ben, peer =>
        jobs(peer).update('1', old => old && { ...old, notes: `tap ${at}` })
      )
    await restore([ada, ben], peer => checkWrites(peer, validator))

    await cluster.restart(ben)
    await cluster.run(120_000)
    expect(await listed()).toEqual(['refused'])
    await cluster.restart(ben)
    await cluster.run(5000)
    await cluster.restart(ada)
    await cluster.run(60_000)
    expect(await listed()).toEqual([])
    expect(await read(server)).toEqual({ address: 'Elm 1', notes: `tap ${edits}` })
  }
)

test.each([1, 12])(
  'a device that has missed its acknowledgement keeps its spare copy under %i later edits',
  async edits => {
    const { cluster, validator, read, ada, ben } = await firm()
    const restore = backUp(cluster, server)
    cluster.withholds = ({ message }) => message.type === 'put-result'
    await cluster.ask(ada, peer => jobs(peer).put('1', { address: 'Elm 1', notes: '' }))
    cluster.crash(ada)
    cluster.withholds = () => false
    for (let at = 1; at <= edits; at++)
      await cluster.ask(ben, peer =>
        jobs(peer).update('1', old => old && { ...old, notes: `tap ${at}` })
      )
    const whole = { address: 'Elm 1', notes: `tap ${edits}` }
    await cluster.restart(ada)
    await cluster.run(60_000)
    expect(await read(ada)).toEqual(whole)

    await restore([ada, ben], peer => checkWrites(peer, validator))
    for (const device of [ada, ben]) await cluster.restart(device)
    await cluster.run(60_000)
    expect(await read(server)).toEqual(whole)
  }
)
