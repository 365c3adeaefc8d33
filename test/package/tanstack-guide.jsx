/** What `testing-guide.test.ts` runs beside the component of the reference of TanStack DB. */
import { fireEvent, render, screen, waitFor } from '@testing-library/react'
import { testCluster } from 'dynamesh/testing'
import { StrictMode } from 'react'
import { expect, onTestFinished, test } from 'vitest'
import { boardsOf, cardsOf, MyCards } from './my-cards.jsx'

test('my cards come from all boards, and leave when they are done', async () => {
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  const addBoard = async (id, name, title) => {
    await boardsOf(cluster.server).put(id, { name })
    await cardsOf(cluster.server).in(id).put('1', { title, owner: 'ada', done: false })
    await cardsOf(cluster.server).in(id).put('2', { title: 'Rest', owner: 'ben', done: false })
  }
  const shown = () => screen.queryAllByRole('button').map(button => button.textContent)

  await addBoard('home', 'Home', 'Cook')
  render(
    <StrictMode>
      <MyCards peer={await cluster.device()} me='ada' />
    </StrictMode>
  )
  await addBoard('work', 'Work', 'Build')
  await waitFor(() => expect(shown()).toEqual(['Build on Work', 'Cook on Home']))

  fireEvent.click(screen.getByText('Cook on Home'))
  await waitFor(() => expect(shown()).toEqual(['Build on Work']))
  await waitFor(async () =>
    expect((await cardsOf(cluster.server).in('home').get('1')).value.done).toBe(true)
  )
})
