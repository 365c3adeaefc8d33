/** What `frameworks-guides.test.ts` runs beside the files of the guides. */
import { fireEvent, render, screen } from '@testing-library/react'
import { PeerProvider } from 'dynamesh/react'
import { testCluster } from 'dynamesh/testing'
import { mount, unmount } from 'svelte'
import { afterAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { createApp } from 'vue'
import { NotSaved } from './not-saved.jsx'
import { task, Tasks } from './tasks.jsx'
import { Title } from './title.jsx'

const cluster = await testCluster()
const device = await cluster.device()
globalThis.device = device
const tasksOf = peer => peer.collection('tasks', { of: task })
const atServer = tasksOf(cluster.server)
const stored = async () => (await atServer.entries()).entries.map(({ value }) => value)

beforeEach(() => atServer.clear())
afterAll(() => cluster.stop())

function newElement() {
  const element = document.body.appendChild(document.createElement('div'))
  onTestFinished(() => element.remove())
  return element
}

async function expectWorkingList(title) {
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
  render(
    <PeerProvider peer={device}>
      <Tasks />
    </PeerProvider>
  )
  await expectWorkingList('Tea')
})

test('the list works in Svelte', async () => {
  const app = mount((await import('./Tasks.svelte')).default, { target: newElement() })
  onTestFinished(() => unmount(app))
  await expectWorkingList('Milk')
})

test('the list works in Vue', async () => {
  const app = createApp((await import('./Tasks.vue')).default)
  app.mount(newElement())
  onTestFinished(() => app.unmount())
  await expectWorkingList('Bread')
})

test('an entry drives a text field', async () => {
  await atServer.put('typed', { title: 'Te', done: false })
  render(<Title tasks={tasksOf(device)} id='typed' onError={console.error} />)
  const field = await screen.findByDisplayValue('Te')
  fireEvent.change(field, { target: { value: 'Tea' } })
  expect(field.value).toBe('Tea')
  await expect.poll(stored).toEqual([{ title: 'Tea', done: false }])
})

test('a refused write is listed until it is discarded', async () => {
  const ben = await cluster.device()
  render(<NotSaved peer={ben} />)
  ben.cutNetwork(true)
  await tasksOf(ben).put('late', { title: 'Tea', done: false })
  await cluster.setGrants(ben, [{ prefix: 'tasks', read: true }])
  ben.cutNetwork(false)
  fireEvent.click(await screen.findByText('Discard'))
  await expect.poll(() => screen.queryByRole('alert')).toBeNull()
})
