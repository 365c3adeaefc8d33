/** Tries the roles and the action with real peers, whose disks and network are in memory. */
import { collectionsOf, ownId } from 'dynamesh/teams'
import { testApp } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import { model } from '../model.ts'
import { defineActions } from './rules.ts'

const slow = { timeout: 30_000 }
const tea = { team: 'flat', id: 'buy-tea' }

async function startFlat() {
  const app = await testApp({ model, actions: defineActions })
  onTestFinished(() => app.stop())
  await app.teams.found('ada', 'Our flat', { id: 'flat' })
  await app.teams.add('flat', 'ben', 'member')
  async function logIn(user: string) {
    const device = await app.logIn(user)
    return { ...device, ...collectionsOf(device.peer, model).team('flat') }
  }
  return { app, logIn, ada: await logIn('ada'), ben: await logIn('ben') }
}

test('a helper ticks a task off, and may not rename it', slow, async () => {
  const { app, logIn, ada } = await startFlat()
  await ada.tasks.put(tea.id, { title: 'Buy tea', done: false, photo: null })
  await app.teams.add('flat', 'cara', 'helper')
  const { tasks } = await logIn('cara')
  await tasks.update(tea.id, old => old && { ...old, done: true })

  const renamed = tasks.update(tea.id, old => old && { ...old, title: 'Buy cake' })
  await expect(renamed).rejects.toThrow('You may not change the field title.')
})

test('Ada cannot take a task that Ben took while she was offline', slow, async () => {
  const { ada, ben } = await startFlat()
  ada.peer.cutNetwork(true)
  const late = await ada.actions.send('take', tea)
  await ben.actions.answer(await ben.actions.send('take', tea))
  ada.peer.cutNetwork(false)

  expect((await ada.actions.answer(late)).refusal?.reason).toBe('That task is taken already.')
  expect((await ada.takers.get(tea.id)).value).toBe('ben')
})

test("not even an admin can change Ben's comment", slow, async () => {
  const { ada, ben } = await startFlat()
  const id = ownId('ben')
  await ben.comments.put(id, { task: tea.id, text: 'Green, please' })

  const forged = ada.comments.put(id, { task: tea.id, text: 'Black, please' })
  await expect(forged).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a stranger takes no task, and reads no name', slow, async () => {
  const eve = await (await startFlat()).logIn('eve')
  const { refusal } = await eve.actions.answer(await eve.actions.send('take', tea))

  expect(refusal?.reason).toBe('You may not take this task.')
  await expect(eve.names.entries()).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})
