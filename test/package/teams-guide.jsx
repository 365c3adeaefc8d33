/** What `frameworks-guides.test.ts` runs beside the component of the guide on teams. */
import { fireEvent, render, screen, within } from '@testing-library/react'
import { useTeams } from 'dynamesh/teams/react'
import { testApp } from 'dynamesh/testing'
import { renderToString } from 'react-dom/server'
import { afterAll, expect, test } from 'vitest'
import { rules } from './expense-model.js'
import { Teams } from './teams-page.jsx'

const app = await testApp({ teams: rules })
afterAll(app.stop)

test('two users share a team, and each sees only the buttons that work', async () => {
  const [ada, ben] = [await app.logIn('ada'), await app.logIn('ben')]
  const [hers, his] = [ada, ben].map(user => within(render(<Teams session={user} />).container))
  fireEvent.click(hers.getByText('New team'))
  fireEvent.click(await hers.findByText('Add'))
  fireEvent.click(hers.getByText('Invite'))
  await ben.teams.join((await hers.findByText(/#/)).textContent)

  fireEvent.click(await his.findByText('Add'))
  expect(within(await his.findByText(/by ada/)).queryByText('Delete')).toBeNull()
  expect(within(await his.findByText(/by ben/)).queryByText('Delete')).not.toBeNull()
  expect(his.queryByText('Invite')).toBeNull()

  fireEvent.click(await hers.findByText('Remove'))
  await expect.poll(() => screen.queryAllByText('Our flat').length).toBe(1)
  // The stop would fail the call of that button.
  await expect.poll(() => ada.actions.live().snapshot().waiting).toEqual([])
})

test('a server renders the teams that it is given', () => {
  const initial = { user: 'ben', teams: [{ id: 'flat', name: 'Flat', role: 'member' }] }
  function First() {
    const [{ name, can }] = useTeams(undefined, rules, { initial }).teams
    return `${name} ${can('edit', 'expenses', '1~ben')} ${can('edit', 'expenses', '1~ada')}`
  }
  expect(renderToString(<First />)).toBe('Flat true false')
})
