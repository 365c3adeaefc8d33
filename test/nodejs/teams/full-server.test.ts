/** Removing a member while the server takes no new values. */
import { expect, test } from 'vitest'
import { actionsOf, operateActions } from '../../../src/entry/actions.ts'
import { teamsOf } from '../../../src/entry/teams.ts'
import { nextEvent } from '../../setup/peers.ts'
import { listening, smallRing } from '../server/app.ts'
import { notesOf, outcomeOf, rules, teamOf, when } from './app.ts'
import { deviceAt, serverOn } from './devices.ts'

/** Ada and Ben are the admins of a flat that Ben has founded. He never gives up a ticket. */
async function sharedFlat() {
  const logger = { debug() {}, info() {}, warn() {} }
  const peer = { ...smallRing, logger, storageBytesMax: 200_000 }
  const { mesh } = await serverOn(undefined, { peer, onError() {} })
  const { server, url } = await listening()
  mesh.attach(server)
  const [ada, ben] = [await deviceAt(url, 'ada'), await deviceAt(url, 'ben', true)]
  const bens = { teams: teamsOf(await deviceAt(url, 'ben'), rules) }
  const id = await bens.teams.found('Flat')
  await when(bens.teams.live(), ({ teams }) => teams[0]?.isNew === false)
  await mesh.teams.add(id, 'ada', 'admin')
  const team = await teamOf({ teams: teamsOf(ada, rules) }, id)
  await notesOf(ben, id).put('1', 'allowed')
  let written = 0
  const filling = notesOf(mesh, 'filling')
  const fillUp = async () => {
    for (const size of [20_000, 1000, 1])
      while ((await outcomeOf(filling.put(`${written++}`, 'x'.repeat(size)))) === 'done');
  }
  const members = async () => (await mesh.teams.members(id)).map(({ user }) => user)
  return { mesh, url, ada, ben, id, team, filling, fillUp, members }
}

test("a full server refuses an admin's removal aloud, and takes that of the back end", async () => {
  const { mesh, url, ben, id, team, filling, fillUp, members } = await sharedFlat()
  await fillUp()
  expect(await outcomeOf(team.remove('ben'))).toBe('ERR_QUOTA')
  expect(await members()).toEqual(['ada', 'ben'])

  const refused = nextEvent(ben.peer, 'join:refused')
  await mesh.teams.remove(id, 'ben')
  expect(await refused).toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  await when(team.members(), shown => shown.members.length === 1)
  const bensNext = await deviceAt(url, 'ben')
  expect(await outcomeOf(notesOf(bensNext, id).get('1'))).toBe('ERR_FORBIDDEN')
  expect(await mesh.teams.teamsOf('ben')).toEqual([])
  expect(await outcomeOf(filling.put('more', 'x'.repeat(1000)))).toBe('ERR_QUOTA')
})

test('a removal that a server has taken before it became full is shown as stuck', async () => {
  const { mesh, ada, team, filling, fillUp, members } = await sharedFlat()
  const operator = operateActions(mesh.peer)
  await operator.pause()
  const removing = team.remove('ben')
  const actions = actionsOf(ada.peer, 'ada').live()
  await when(actions, ({ waiting }) => waiting.length > 0)
  await when(ada.peer.sync(), state => state === 'on the server')
  await fillUp()
  await operator.resume()
  const { error } = await when(actions, ({ stuck }) => stuck)
  expect(error).toMatchObject({ code: 'ERR_ACTION_STUCK' })
  expect(await operator.stuck()).toMatchObject([
    { user: 'ada', error: expect.stringContaining('storageBytesMax') }
  ])

  await filling.clear()
  for (const { id } of await operator.stuck()) await operator.retry(id)
  await removing
  expect(await members()).toEqual(['ada'])
  await expect.poll(() => operator.stuck()).toEqual([])
})
