/** Tries the roles and the action with real peers, whose disks and network are in memory. */
import { ownId } from 'dynamesh/teams'
import { testApp } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import { commentsOf, namesOf, rules, takersOf } from '../model.ts'
import { defineActions } from './rules.ts'

const slow = { timeout: 30_000 }
const tea = { team: 'flat', id: 'buy-tea' }

async function startFlat() {
  const app = await testApp({ teams: rules, actions: defineActions })
  onTestFinished(() => app.stop())
  await app.teams.found('ada', 'Our flat', { id: 'flat' })
  await app.teams.add('flat', 'ben', 'member')
  return { app, ada: await app.logIn('ada'), ben: await app.logIn('ben') }
}

test('Ada cannot take a task that Ben took while she was offline', slow, async () => {
  const { ada, ben } = await startFlat()
  ada.peer.cutNetwork(true)
  const late = await ada.actions.send('take', tea)
  await ben.actions.answer(await ben.actions.send('take', tea))
  ada.peer.cutNetwork(false)

  expect((await ada.actions.answer(late)).refusal?.reason).toBe('That task is taken already.')
  expect((await takersOf(ada.peer, 'flat').get(tea.id)).value).toBe('ben')
})

test("not even an admin can change Ben's comment", slow, async () => {
  const { ada, ben } = await startFlat()
  const id = ownId('ben')
  await commentsOf(ben.peer, 'flat').put(id, { task: tea.id, text: 'Green, please' })

  const forged = commentsOf(ada.peer, 'flat').put(id, { task: tea.id, text: 'Black, please' })
  await expect(forged).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a stranger takes no task, and reads no name', slow, async () => {
  const eve = await (await startFlat()).app.logIn('eve')
  const { refusal } = await eve.actions.answer(await eve.actions.send('take', tea))

  expect(refusal?.reason).toBe('You may not take this task.')
  await expect(namesOf(eve.peer, 'flat').entries()).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})
