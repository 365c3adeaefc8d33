/** The author of the app of `dynamesh create --p2p` changes its relay, as the app's README says. */
import { randomBytes } from 'node:crypto'
import { cpSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { Shell } from '../../setup/followed-page.ts'
import { tool } from '../../setup/installed.ts'
import { launchOptions } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { ListUser, phone } from '../../setup/groups/p2p-story.ts'
import { starterFor } from '../../setup/groups/served-starter.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { projectFolder } from '../../setup/project.ts'
import { until } from '../../setup/until.ts'

async function newRelay(files: boolean) {
  const mailboxes = { storage: await temporaryFolder(), files }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  return relay
}

test('a full list says to empty the bin, and then syncs again', async () => {
  const mailboxes = { storage: await temporaryFolder(), limits: { mailboxBytesMax: 16_384 } }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  await using starter = await starterFor(relay.url)
  await using browser = await chromium.launch(launchOptions())
  const ada = new ListUser(await browser.newPage(phone))
  await ada.page.goto(starter.url)
  await ada.createList('Flat', 'Pizza')
  const titles = Array.from({ length: 12 }, () => randomBytes(100).toString('hex'))
  for (const title of titles) await ada.enter('Add an item', title)
  await ada.sees('empty the bin')
  for (const title of titles) await ada.press(`Edit ${title}`, 'Delete item')
  await ada.press('Recent changes', 'Bin', 'Empty bin', 'Erase for everybody')
  await ada.sees('The bin is empty')
  await ada.press('Close')
  await ada.sees('Up to date')
}, 600_000)

test('the console says whether the old relay may go, and no photo goes with it', async () => {
  const app = await temporaryFolder()
  cpSync(join(projectFolder, 'web/starter-p2p'), app, { recursive: true })
  renameSync(join(app, 'tsconfig.json.template'), join(app, 'tsconfig.json'))
  linkPackages(app)
  const build = (relays: Record<string, string>) =>
    new Shell(app, `${tool('vite')} build`, relays).succeeds()
  const [old, withoutFiles, next] = [
    await newRelay(true),
    await newRelay(false),
    await newRelay(true)
  ]
  await build({ VITE_RELAY: old.url })
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const server = new Shell(app, `exec ${tool('vite')} preview --host 127.0.0.1 --port ${port}`)
  onTestFinished(() => server.stop())
  await until(() => server.hasPrinted(String(port)))
  await using browser = await chromium.launch(launchOptions())
  // Without a service worker, a reload shows the latest build at once.
  const newUser = async () =>
    new ListUser(await browser.newPage({ ...phone, serviceWorkers: 'block' }))

  const ada = await newUser()
  await ada.page.goto(`http://localhost:${port}/`)
  await ada.createList('Flat', 'Pizza')
  const photo = { name: 'pizza.png', mimeType: 'image/png', buffer: await ada.page.screenshot() }
  await ada.press('Edit Pizza')
  await ada.page.locator('dialog input[type=file]').setInputFiles(photo)
  await ada.page.locator('.thumbnail img').waitFor()
  await ada.page.reload()
  await ada.press('Share')
  const link = await ada.link('Can edit')
  const newcomerSeesPhoto = async (): Promise<void> => {
    await using page = (await newUser()).page
    await page.goto(link)
    await page.locator('.thumbnail img').waitFor()
  }
  await newcomerSeesPhoto()

  const verdictWith = async (relay: string): Promise<string> => {
    await build({ VITE_RELAY: relay, VITE_OLD_RELAY: old.url })
    const verdict = ada.page.waitForEvent('console', line =>
      /^(Keep|This list can)/.test(line.text())
    )
    await ada.page.reload()
    return (await verdict).text()
  }
  expect(await verdictWith(withoutFiles.url)).toMatch(/^Keep http\S+ running\. Files /)
  expect(await verdictWith(next.url)).toBe(`This list can do without ${old.url}.`)

  await Promise.all([ada.page.close(), old.stop(), build({ VITE_RELAY: next.url })])
  await newcomerSeesPhoto()
}, 600_000)
