/** A model on several servers. */
import { expect, test } from 'vitest'
import { modelValidatorOf } from '../../../../src/app/validation/server-check.ts'
import { grantsFor } from '../../../../src/app/members/grants.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import * as today from '../../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../../src/entry/nodejs.ts'
import { checkWrites } from '../../../../src/app/runtime/write-check.ts'
import { addressOf, errorOf, startPeer } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { smallRing } from '../server/app.ts'
import { boiler, job, model, modelOf, outcomeOf, type Job } from './plumbers.ts'
import { cluster } from './real-app.ts'

const key = today.createKey()
const shared = { ...smallRing, cluster, authority: today.authorityOf(key) }
const asServer: PeerOptions = {
  ...shared,
  storage: 'memory',
  weight: 4,
  durable: true,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  ticket: ({ peerId }) => today.issueTicket(key, { cluster, peerId, role: 'operator' })
}
const jobsOf = (peer: Peer, of = job) => peer.collection('jobs', { of }).in('firm')
const edit = (peer: Peer, id: string, changed: Partial<Job>, options = {}) =>
  jobsOf(peer).update(id, old => ({ ...(old ?? boiler), ...changed }), options)

const deviceOf = (user: string, role: string, server: Peer, rules = model, before = role) =>
  startPeer({
    ...shared,
    listen: [],
    join: [addressOf(server)],
    ticket: ({ peerId }) => {
      const grants = grantsFor(checkedRules(rules), user, undefined, [['firm', role, before]])
      return today.issueTicket(key, { cluster, peerId, grants })
    }
  })

async function serversOf(count: number) {
  const servers: Peer[] = []
  while (servers.length < count)
    servers.push(
      await startPeer({ ...asServer, join: servers.slice(0, 1).map(first => addressOf(first)) })
    )
  await until(() =>
    servers.every(
      server => server.members().filter(({ status }) => status === 'up').length === count
    )
  )
  return servers as [Peer, ...Peer[]]
}

test('with four servers, each limit holds and no allowed edit is refused', async () => {
  const servers = await serversOf(4)
  for (const server of servers) checkWrites(server, modelValidatorOf(checkedRules(model)))
  const ada = await deviceOf('ada', 'boss', servers[0])
  for (const [at, server] of servers.entries()) {
    const [ben, id] = [await deviceOf('ben', 'technician', server), `${at}`]
    await edit(ada, id, { address: `Oak ${at}`, hours: 2 })
    expect(await outcomeOf(edit(ben, id, { notes: 'tap' }))).toBe('taken')
    expect(await outcomeOf(edit(ben, id, { hours: 3 }))).toBe('You may not change the field hours.')
    await edit(ada, id, { technician: 'cleo' })
    expect(await outcomeOf(edit(ben, id, { notes: 'pipe' }))).toBe('This is not your job.')
  }
})

test('a server without the model, or with an earlier revision, lets a write wait', async () => {
  const [server] = await serversOf(1)
  const ada = await deviceOf('ada', 'boss', server, modelOf(2))
  expect(await errorOf(() => edit(ada, '1', {}, { w: 2 }))).toMatchObject({
    code: 'ERR_DEFERRED',
    outcome: 'none',
    message: expect.stringMatching(/lacks the app's model.*--model/)
  })
  await edit(ada, '1', {})
  expect(await jobsOf(server).keys()).toEqual([])
  checkWrites(server, modelValidatorOf(checkedRules(model)))
  await until(async () => (await jobsOf(server).keys()).length === 1)
  const unknownStatus = () => outcomeOf(edit(ada, '1', { status: 'paused' }, { w: 2 }))
  expect(await unknownStatus()).toBe("The server's model is older than the app's.")
  checkWrites(server, modelValidatorOf(checkedRules(modelOf(2))))
  expect(await unknownStatus()).toMatch(/^The field status/)
})

test('while a role is being changed, a write that only one of the two allows waits', async () => {
  const [server] = await serversOf(1)
  checkWrites(server, modelValidatorOf(checkedRules(model)))
  await jobsOf(server).put('1', boiler)
  const ben = await deviceOf('ben', 'technician', server, model, 'dispatcher')
  expect(await errorOf(() => edit(ben, '1', { notes: 'tap' }, { w: 2 }))).toMatchObject({
    code: 'ERR_DEFERRED',
    details: { reason: 'Your role is being changed.' }
  })
  expect(await outcomeOf(edit(ben, '1', { hours: 3 }))).toBe('You may not change the field hours.')
  expect((await jobsOf(server).get('1')).value).toEqual(boiler)
})
