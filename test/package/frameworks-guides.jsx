/** What `frameworks-guides.test.ts` runs beside the files of the guides. */
import { fireEvent, render, screen } from '@testing-library/react'
import { flag, record, text } from 'dynamesh'
import { collectionsOf, defineModel, teamsOf } from 'dynamesh/teams'
import { testApp, testCluster } from 'dynamesh/testing'
import { mount, unmount } from 'svelte'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { createApp } from 'vue'
import { model } from './model.js'
import { Review } from './review.jsx'
import { Tasks } from './tasks.jsx'
import { Title } from './title.jsx'

const task = { of: record({ title: text(), done: flag() }) }
const cluster = await testCluster()
globalThis.device = await cluster.device()
const ofCluster = cluster.server.collection('tasks', task)
const ofFamily = defineModel({ collections: { tasks: task }, private: { tasks: 'write' } })
const family = await testApp({ model: ofFamily })
const backEnd = await testApp({ model })
await backEnd.teams.found('ada', 'Our flat', { id: 'flat' })
const session = await backEnd.logIn('ada')
const [team] = session.teams.live().snapshot().teams
const ofTeam = collectionsOf(backEnd.peer, model).team('flat').tasks
const ofAda = collectionsOf(family.peer, ofFamily).user('ada').tasks
const valuesOf = async list => (await list.entries()).entries.map(({ value }) => value)

beforeEach(() => Promise.all([ofTeam.clear(), ofCluster.clear()]))
afterAll(() => Promise.all([backEnd.stop(), family.stop(), cluster.stop()]))

function newElement() {
  const element = document.body.appendChild(document.createElement('div'))
  onTestFinished(() => element.remove())
  return element
}

async function expectWorkingList(atServer, title) {
  const stored = () => valuesOf(atServer)
  await atServer.put('first', { title, done: false })
  fireEvent.click(await screen.findByLabelText(title))
  await expect.poll(stored).toEqual([{ title, done: true }])

  fireEvent.input(screen.getByLabelText('New task'), { target: { value: `${title} again` } })
  fireEvent.click(screen.getByText('Add'))
  await screen.findByLabelText(`${title} again`)
  await expect.poll(stored).toContainEqual({ title: `${title} again`, done: false })
  await screen.findByText('on the server')
}

test('the list works in React', async () => {
  render(<Tasks team={team} />)
  await expectWorkingList(ofTeam, 'Tea')
})

test("the list works with a user's private collection", async () => {
  render(<Tasks team={teamsOf(await family.logIn('ada'), ofFamily).mine} />)
  await expectWorkingList(ofAda, 'Rice')
})

test('a review offers two concurrent notes, and writes the chosen one', async () => {
  const notesOf = peer => peer.collection('notes', { of: text() })
  const devices = [await cluster.device(), await cluster.device()]
  for (const [at, device] of devices.entries()) {
    device.cutNetwork(true)
    await notesOf(device).put('gate', `Code ${at}`)
  }
  for (const device of devices) device.cutNetwork(false)
  render(<Review notes={notesOf(devices[0])} />)
  fireEvent.click(await screen.findByRole('button', { name: /Code 0/ }))
  const stored = async () => {
    const { value, conflicts } = await notesOf(cluster.server).get('gate')
    return [value, conflicts]
  }
  await expect.poll(stored).toEqual(['Code 0', undefined])
})

test('the list works in Svelte', async () => {
  const app = mount((await import('./Tasks.svelte')).default, { target: newElement() })
  onTestFinished(() => unmount(app))
  await expectWorkingList(ofCluster, 'Milk')
})

test('the list works in Vue', async () => {
  const app = createApp((await import('./Tasks.vue')).default)
  app.mount(newElement())
  onTestFinished(() => app.unmount())
  await expectWorkingList(ofCluster, 'Bread')
})

test('an entry drives a text field', async () => {
  await ofTeam.put('typed', { title: 'Te', done: false })
  render(<Title tasks={team.tasks} id='typed' onError={console.error} />)
  const field = await screen.findByDisplayValue('Te')
  fireEvent.change(field, { target: { value: 'Tea' } })
  expect(field.value).toBe('Tea')
  await expect.poll(() => valuesOf(ofTeam)).toEqual([{ title: 'Tea', done: false }])
})
