/** The three files of the page "Start", run by its commands, in Chromium. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { startBrowser } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { poll } from '../../setup/poll.ts'

test('the app in three files shares a list between two browsers, and takes edits without its server', async () => {
  const folder = newFolder('three-files')
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const [port] = await freePorts('127.0.0.1', 1)
  const url = `http://localhost:${port}`
  linkPackages(folder)
  const steps = stepsOf('docs/start.md').filter(
    ({ heading }) => heading === 'An app in three files'
  )
  for (const { file, text } of steps)
    if (file !== '') writeFileSync(join(folder, file), text.replace('3000', String(port)))
  const commands = steps.find(({ language }) => language === 'sh')
  const server = new Shell(folder, commands?.text ?? 'false')
  onTestFinished(() => server.stop('SIGKILL'))
  await Promise.race([
    poll(
      'the server',
      () =>
        fetch(url).then(
          ({ ok }) => ok,
          () => false
        ),
      300_000
    ),
    server.ended.then(() => expect.fail(server.output))
  ])

  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const [first, second] = [await browser.newPage(), await browser.newPage()]
  const complaints: Error[] = []
  for (const page of [first, second]) {
    page.on('pageerror', error => complaints.push(error))
    await page.goto(url)
  }
  await first.getByRole('button', { name: 'New team' }).click()
  await first.getByLabel('New task').fill('Buy tea')
  await first.getByLabel('New task').press('Enter')
  await second.getByLabel('Buy tea').click()
  await first.getByRole('checkbox', { checked: true }).waitFor()

  await server.stop('SIGKILL')
  await first.getByLabel('Buy tea').click()
  await first.getByRole('checkbox', { checked: false }).waitFor()
  await first.getByText('waiting for the network').waitFor()
  expect(complaints).toEqual([])
}, 400_000)
