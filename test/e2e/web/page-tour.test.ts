/**
 * The demo's tour on real servers, by its own buttons. With `SCREENSHOTS=FOLDER`, each step is saved
 * there as a laptop and a phone show it.
 */
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startBrowser } from '../../setup/launch.ts'
import { buildPage, openTab, startDemo, type DemoRun } from './page-demo.ts'
import { patient } from './page-steps.ts'

const laptop = { width: 1366, height: 768 }
const phone = { width: 375, height: 740 }

let browser: Browser
let demo: DemoRun
let ada: Page
let stepsSeen = 0

beforeAll(async () => {
  await buildPage()
  browser = await startBrowser()
  demo = await startDemo()
  const context = await browser.newContext({ viewport: laptop, reducedMotion: 'reduce' })
  context.setDefaultTimeout(patient.timeout)
  ada = (await openTab(context, demo.url)).page
})

afterAll(async () => {
  await browser?.close()
  await demo?.stop()
})

const buttonOf = (page: Page, hasText: string | RegExp) =>
  page.locator('.guide-now .button', { hasText })
const replicaAt = (hasText: string) =>
  ada.locator('.replica').filter({ has: ada.locator('.replica-name', { hasText }) })

/** Presses the button of a step, which must be in view on both screens without scrolling. */
async function press(label: string): Promise<void> {
  const button = buttonOf(ada, label)
  const folder = process.env['SCREENSHOTS']
  const step = String(++stepsSeen).padStart(2, '0')
  await button.waitFor()
  for (const screen of [phone, laptop]) {
    await ada.setViewportSize(screen)
    const bottom = await button.evaluate(each => each.getBoundingClientRect().bottom + scrollY)
    expect(bottom, label).toBeLessThan(screen.height)
    expect(await ada.evaluate(() => document.documentElement.scrollWidth)).toBe(screen.width)
    if (folder === undefined) continue
    const path = join(folder, `demo-${screen.width}-${step}.png`)
    await ada.screenshot({ path, fullPage: screen === phone })
  }
  await button.click()
}

test('two tabs make siblings and merge them, and an offline put becomes durable', async () => {
  await press('Write the cart')
  const opened = ada.context().waitForEvent('page')
  await press('Open another tab')
  const ben = await opened
  await buttonOf(ben, 'Cut all my tabs').waitFor()
  await press('Cut all my tabs')
  // Ada reconnects before Ben has written, so there are no siblings, and she needs another try.
  await buttonOf(ada, 'Add a gift').click()
  await buttonOf(ada, 'Reconnect all my tabs').click()
  await ben.locator('.sibling', { hasText: 'a gift for' }).waitFor()
  await ada.getByRole('button', { name: 'cut the tabs again' }).click()
  await press('Add a gift')
  await buttonOf(ben, 'Add a gift').click()
  for (const page of [ada, ben]) await page.getByText('Not yet: no durable peer').waitFor()
  await press('Reconnect all my tabs')
  for (const page of [ada, ben]) await page.getByText('it has reached a server since').waitFor()
  await press('Merge the carts')
  await ben.getByText('so this value supersedes both siblings').waitFor()
})

test('a fallback holds the hint for a stopped server, and a read repairs that server', async () => {
  await press('Let a server fail')
  const server = (await buttonOf(ada, 'Stop').innerText()).replace('Stop ', '')
  await replicaAt(server).getByText('no copy').waitFor()
  await ada.getByLabel('Value, one line per item').fill('jam')
  await ada.getByRole('button', { name: 'Put', exact: true }).click()
  await replicaAt(server).getByText('jam').waitFor()
  await press(`Stop ${server}`)
  await ada.locator('.walk-stop.is-skipped').getByText(server).waitFor()
  await replicaAt(server).getByText('does not answer').waitFor()
  await press('Write tea')
  await replicaAt('fallback').locator('.replica-hint').getByText(server).first().waitFor()
  // The server stays down during a reload, so the tour has to go on where it was.
  await ada.reload()
  await replicaAt('fallback').locator('.replica-hint').getByText(server).first().waitFor()
  await press(`Start ${server}`)
  await replicaAt(server).getByText('jam, tea').waitFor()
  await expect.poll(() => ada.locator('.replica-hint').count(), patient).toBe(0)
  await press('add honey')
  await replicaAt('owner').getByText('only copy in reach').waitFor()
  await press('and read')
  // On a busy machine anti-entropy can overtake the read. The page says so, and offers another try.
  while ((await buttonOf(ada, /another hint|simulator/).innerText()).includes('another hint')) {
    await press('another hint')
    await press('and read')
  }
  await replicaAt(server).getByText('jam, tea, honey').waitFor()
  await expect.poll(() => ada.getByText('up to date').count(), patient).toBe(3)
  await press('simulator')
  await ada.waitForURL(/seed=1/)
})

test('only the link of the demo stops a server, and never the last one', async () => {
  const { secret } = (await (await fetch(`${demo.url}/dynamesh.json`)).json()) as { secret: string }
  const proving = (given: string) => ({
    authorization: `Bearer ${createHash('sha256').update(`dynamesh demo ${given}`).digest('hex')}`
  })
  const ask = async (path: string, headers: Record<string, string>, method = 'POST') =>
    (await fetch(`${demo.url}/servers/${path}`, { method, headers })).status
  const proof = proving(secret)
  for (const headers of [{}, proving('another'), { ...proof, origin: 'https://other.example' }])
    expect(await ask('edge-1/stop', headers)).toBe(403)
  expect(await ask('edge-1/stop', proof, 'GET')).toBe(405)
  expect(await ask('edge-4/stop', proof)).toBe(404)

  await ada.goto(demo.url)
  for (const name of ['edge-2', 'edge-3']) {
    await ada.getByRole('button', { name: `stop the server ${name}` }).click()
    await ada.getByRole('button', { name: `start the server ${name}` }).waitFor()
  }
  await ada.getByRole('button', { name: 'stop the server edge-1' }).click()
  await ada.getByText('edge-1 is the last running server').waitFor()
  const twice = [ask('edge-2/start', proof), ask('edge-2/start', proof)]
  expect(await Promise.all(twice)).toEqual([200, 200])
  await ada.getByRole('button', { name: 'stop the server edge-2' }).waitFor()
})

test('a restart of the tour starts the stopped servers, and returns to the first cart', async () => {
  await ada.getByRole('button', { name: 'start the server edge-3' }).waitFor()
  await ada.getByRole('button', { name: 'Skip to a failing server' }).click()
  await ada.getByRole('button', { name: 'Restart the tour' }).click()
  await ada.getByRole('heading', { name: 'cart:42' }).waitFor()
  await ada.getByRole('button', { name: 'stop the server edge-3' }).waitFor()
  await ada.reload()
  await ada.getByRole('heading', { name: 'Try this' }).waitFor()
})
