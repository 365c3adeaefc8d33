import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction, refuse } from '../../../../src/entry/actions.ts'
import { text, type Peer } from '../../../../src/entry/nodejs.ts'
import { collectionsOf, defineModel, defineTeams } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { rules } from './app.ts'

test('testApp gives the failure of an action to onError', async () => {
  const error = new Error('The mail server is away.')
  const mail = defineAction({
    input: z.null(),
    decide: () => null,
    apply: () => Promise.reject(error)
  })
  const { promise: told, resolve: onError } = Promise.withResolvers<unknown>()
  const app = await testApp({ teams: rules, actions: () => ({ mail }), onError })
  onTestFinished(app.stop)

  await (await app.logIn('ada')).actions.send('mail', null)
  expect(await told).toMatchObject({ stage: 'apply', error })
})

test('an action finds the entries of a team that was founded offline, by a user who has lost another', async () => {
  const teams = defineTeams({ roles: { admin: { reports: 'write', members: 'manage' } } })
  const reports = (peer: Peer, team: string) => peer.collection('reports', { of: text() }).in(team)
  const actions = (peer: Peer) => ({
    submit: defineAction({
      input: z.string(),
      decide: async team => (await reports(peer, team).get('1')).value ?? refuse('No report.'),
      apply() {}
    })
  })
  const app = await testApp({ teams, actions })
  onTestFinished(app.stop)
  const ada = await app.logIn('ada')
  const choir = await ada.teams.found('The choir')
  await new Promise(resolve =>
    ada.teams.live().subscribe(state => state.teams.some(({ isNew }) => !isNew) && resolve(state))
  )
  await app.teams.add(choir, 'ben', 'admin')

  ada.peer.cutNetwork(true)
  await app.teams.remove(choir, 'ada')
  const ids: string[] = []
  for (const name of ['The trip', 'The fair']) {
    const team = await ada.teams.found(name)
    await reports(ada.peer, team).put('1', 'Taxi')
    ids.push(await ada.actions.send('submit', team))
  }
  await ada.peer.renewTicket()
  ada.peer.cutNetwork(false)
  for (const id of ids) expect(await ada.actions.answer(id)).toEqual({ refusal: undefined })
})

test('settled waits for a device that has just come back, and not for one that is offline', async () => {
  const model = defineModel({ collections: { notes: { of: text() } }, public: { notes: 'write' } })
  const notes = (peer: Peer) => collectionsOf(peer, model).everyone.notes
  const app = await testApp({ model })
  onTestFinished(app.stop)
  const { peer } = await app.logIn('ben')
  await notes(peer).get('1')
  peer.cutNetwork(true)
  await notes(peer).put('1', 'Milk')
  await app.settled()
  expect((await notes(app.peer).get('1')).value).toBeUndefined()

  peer.cutNetwork(false)
  await app.settled()
  expect(await peer.outbox()).toEqual([])
  expect((await notes(app.peer).get('1')).value).toBe('Milk')
})
