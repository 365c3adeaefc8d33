import { expect, onTestFinished, test } from 'vitest'
import { guestPass } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { rules } from './app.ts'

test('a guest pass counts while its invitation is open, and does not give its code away', async () => {
  const app = await testApp({ teams: rules })
  onTestFinished(() => app.stop())
  const { found, invite, withdraw, isGuestPass } = app.teams
  const team = await found('ada', 'Flat')
  const { id, code } = await invite(team, 'admin')
  const pass = guestPass(`https://app.example/#${code}`)
  expect([await isGuestPass(pass), pass.includes(code.slice(-32))]).toEqual([true, false])
  const madeUp = guestPass(`${team}~${'0'.repeat(32)}`)
  const borrowed = [team, id, madeUp.split('.')[2]].join('.')
  for (const bad of [null, guestPass('nonsense'), code, madeUp, borrowed])
    expect(await isGuestPass(bad)).toBe(false)
  await withdraw(team, id)
  expect(await isGuestPass(pass)).toBe(false)
})
