/** The code of `docs/guides/photos.md`, built by Vite, in real tabs. */
import { join } from 'node:path'
import { preview } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { Shell } from '../../setup/followed-page.ts'
import { tool } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { projectFolder } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { followPhotosGuide, saveTripPlanner } from '../../setup/groups/trip-planner.ts'

test("the guide's page shows a friend's receipt", long, async () => {
  const root = await temporaryFolder()
  const mailboxes = { storage: join(root, 'relay'), files: true }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  linkPackages(root)
  saveTripPlanner(root, relay.url, {
    imports: "import { Receipts } from './receipts.jsx'",
    markup: '<Receipts peer={peer} />',
    before: '</fieldset>'
  })
  followPhotosGuide(root, 'Adding a photo')
  await new Shell(root, `${tool('vite')} build`).succeeds()
  const site = await preview({ root, configFile: false, preview: { host: '127.0.0.1', port: 0 } })
  onTestFinished(() => site.close())
  await using browser = await startBrowser()
  const [ada, ben] = [await browser.newPage(), await browser.newPage()]
  await ada.goto(site.resolvedUrls?.local[0] ?? '')
  ada.on('dialog', dialog => void dialog.accept('Italy'))
  await ada.getByRole('button', { name: 'New trip' }).click()
  await ada
    .locator('[type=file]')
    .setInputFiles(join(projectFolder, 'web/starter-p2p/public/icon.png'))
  await ada.getByRole('button', { name: 'Share' }).click()
  await ben.goto(await ada.getByLabel('Link', { exact: true }).inputValue())
  const width = await ben
    .getByAltText('icon.png')
    .evaluate((image: HTMLImageElement) => image.decode().then(() => image.naturalWidth))
  expect(width).toBe(512)
})
