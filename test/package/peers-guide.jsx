/** What `testing-guide.test.ts` runs beside the component of the guide on peers. */
import { fireEvent, render, within } from '@testing-library/react'
import { PeerProvider } from 'dynamesh/react'
import { testCluster } from 'dynamesh/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { App, notesOf } from './notes-app.jsx'

let cluster
beforeEach(async () => {
  cluster = await testCluster()
})
afterEach(() => cluster.stop())

async function openApp() {
  const peer = await cluster.device()
  const page = within(
    render(
      <PeerProvider peer={peer}>
        <App />
      </PeerProvider>
    ).container
  )
  const field = await page.findByLabelText('Note')
  const add = note => {
    fireEvent.change(field, { target: { value: note } })
    fireEvent.click(page.getByText('Add'))
  }
  return { peer, page, add }
}

test('what one user adds, the other sees', async () => {
  await notesOf(cluster.server).put('first', 'Buy milk')
  const [ada, ben] = [await openApp(), await openApp()]
  ada.add('Buy tea')
  await ben.page.findByText('Buy tea')
  expect(ben.page.getAllByRole('listitem')).toHaveLength(2)
})

test('a note that is added offline arrives later', async () => {
  const [ada, ben] = [await openApp(), await openApp()]
  ada.peer.cutNetwork(true)
  ada.add('Buy tea')
  await ada.page.findByText('waiting for the network')
  expect(ada.page.queryByText('Buy tea')).not.toBeNull()
  expect(await notesOf(cluster.server).keys()).toEqual([])

  ada.peer.cutNetwork(false)
  await ben.page.findByText('Buy tea')
  await ada.page.findByText('on the server')
})

test('a user who has lost the right to write is told', async () => {
  const ada = await openApp()
  ada.peer.cutNetwork(true)
  ada.add('Buy tea')
  await ada.page.findByText('waiting for the network')
  await cluster.setGrants(ada.peer, [{ prefix: 'notes', read: true }])

  ada.peer.cutNetwork(false)
  await ada.page.findByText('Not saved: ERR_FORBIDDEN')
  await expect.poll(() => ada.page.queryByText('Buy tea')).toBeNull()
})

test('an app with a peer of its own in memory lists a note that is added', async () => {
  const page = within(
    render(<App options={{ cluster: crypto.randomUUID(), storage: 'memory' }} />).container
  )
  // The first peer loads libp2p.
  const field = await page.findByLabelText('Note', {}, { timeout: 20_000 })
  fireEvent.change(field, { target: { value: 'Buy tea' } })
  fireEvent.click(page.getByText('Add'))
  expect((await page.findByRole('listitem')).textContent).toBe('Buy tea')
}, 30_000)
