/**
 * `npm run long -- starter-browsers [word]`: Ada uses the built starter in Chromium, and a guest
 * joins her list in another browser. `guest.ts` plays the guest. Linux.
 */
import assert from 'node:assert/strict'
import { EventEmitter, on } from 'node:events'
import { appendFileSync, cpSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { chromium } from 'playwright'
import { build, preview, type Plugin } from 'vite'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { ListUser, phone } from '../../setup/groups/p2p-story.ts'
import {
  background,
  firefox,
  privateWebKit,
  webKit,
  type Browser
} from '../../setup/plain-browsers.ts'
import { projectFolder } from '../../setup/project.ts'

const browsers = { Firefox: firefox, WebKitGTK: webKit, 'WebKitGTK, private': privateWebKit }
const storyMsMax = 300_000

const app = newFolder('starter-browsers')
process.on('exit', () => rmSync(app, { recursive: true, force: true, maxRetries: 5 }))
cpSync(join(projectFolder, 'web/starter-p2p'), app, { recursive: true })
renameSync(join(app, 'tsconfig.json.template'), join(app, 'tsconfig.json'))
linkPackages(app)
cpSync(new URL('guest.ts', import.meta.url), join(app, 'src/guest.ts'))
appendFileSync(join(app, 'src/main.tsx'), "import './guest.ts'\n")
process.chdir(app)
await build({ logLevel: 'error' })

const guests = new EventEmitter()
const reporting: Plugin = {
  name: 'reports',
  configurePreviewServer: ({ middlewares }) =>
    void middlewares.use('/report', (request, response) => {
      void text(request).then(body => response.end(() => guests.emit('report', body)))
    })
}
const [port = 0] = await freePorts('127.0.0.1', 1)
await preview({ plugins: [reporting], preview: { host: '127.0.0.1', port } })
const adasBrowser = await chromium.launch(launchOptions())

async function tellStory(browser: Browser): Promise<void> {
  await using device = await adasBrowser.newContext(phone)
  const ada = new ListUser(await device.newPage())
  await ada.page.goto(`http://localhost:${port}/`)
  await ada.createList('Dinner', 'Pizza')
  const photo = { name: 'pizza.png', mimeType: 'image/png', buffer: await ada.page.screenshot() }
  await ada.press('Edit Pizza')
  await ada.page.locator('dialog input[type=file]').setInputFiles(photo)
  await ada.page.locator('[aria-label="Photos of Pizza"] img').waitFor()
  await ada.page.reload()
  await ada.press('Share')
  const link = await ada.link('Can edit')
  await ada.press('Close')

  await using cysDevice = await adasBrowser.newContext(phone)
  const cy = new ListUser(await cysDevice.newPage())
  await cy.page.goto(link)
  await cy.press('Tell the others who you are')
  await cy.enter('Your name', 'Cy')
  await cy.sees('Cy (you)')

  const reports = on(guests, 'report', { signal: AbortSignal.timeout(storyMsMax) })
  const home = mkdtempSync(join(app, 'home-'))
  using _guest = background([...browser(home), link], app, { HOME: home, TMPDIR: home })
  assert.deepEqual((await reports.next()).value, ['reloaded'])
  await ada.page.locator('[aria-label="Photos of Salad"] img').waitFor()
  await ada.press('Members', 'Remove Cy', 'Remove')
  await cy.sees('no longer shared with you')
  await ada.page.reload()
  await ada.enter('Add an item', 'Tiramisu')
  assert.deepEqual((await reports.next()).value, ['followed'])
  await ada.lists('Pizza', 'Salad', 'Tiramisu', 'Coffee')
}

const words = process.argv.slice(2)
const chosen = Object.entries(browsers).filter(([name]) => words.every(word => name.includes(word)))
let failed = 0
for (const [name, browser] of chosen) {
  const result = await tellStory(browser).then(
    () => 'ok',
    (error: unknown) => `FAILED: ${String(error)}`
  )
  if (result !== 'ok') failed++
  console.log(`${name.padEnd(20)} ${result}`)
}
await adasBrowser.close()
console.log(`${chosen.length - failed} passed, ${failed} failed`)
process.exit(failed === 0 && chosen.length > 0 ? 0 : 1)
