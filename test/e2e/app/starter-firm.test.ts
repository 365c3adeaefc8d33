/** The starter's back end with the change of `web/examples/firm/README.md`. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import { followCode, Shell, stepsOf } from '../../setup/followed-page.ts'

const signUps = `
  import express from 'express'
  import { guestPass } from 'dynamesh/teams'
  import { startApp } from './server/app.ts'
  import { origin, port } from './server/settings.ts'

  const { mesh, routes } = await startApp()
  await new Promise(resolve => express().use(routes).listen(port, 'localhost', resolve))
  async function signUp(name, cookie = '') {
    const body = JSON.stringify({ name, email: name + '@firm.example', password: 'green tea' })
    const headers = { origin, cookie, 'content-type': 'application/json' }
    const answer = await fetch(origin + '/api/auth/sign-up/email', { method: 'POST', headers, body })
    const { user } = await answer.json()
    console.log(name, user ? (await mesh.teams.teamsOf(user.id)).map(({ id }) => id) : answer.status)
  }
  await signUp('eve')
  await signUp('ada')
  await signUp('ben', 'guest=' + guestPass((await mesh.teams.invite('firm', 'member')).code))
  await mesh.stop()
  process.exit()`

test('the boss gets the firm, a guest gets no team of his own, and a stranger no account', async () => {
  const { folder, url } = await BuiltStarter.copy()
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  followCode(
    folder,
    stepsOf('web/examples/firm/README.md').filter(({ language }) => language === 'diff')
  )
  writeFileSync(join(folder, 'sign-ups.js'), signUps)
  const variables = { PORT: new URL(url).port, INVITE_ONLY: 'ada@firm.example' }
  const output = await new Shell(folder, 'node sign-ups.js', variables).succeeds()
  expect(output.match(/^(eve|ada|ben) .*/gm)).toEqual(['eve 400', "ada [ 'firm' ]", 'ben []'])
})
