/** What open tabs notice when their group gets a new link. */
import { rmSync } from 'node:fs'
import type { BrowserContext, Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { until } from '../../setup/until.ts'

const storage = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: { storage, files: true } })
const site = await serveTabPage(new URL('new-link/page.ts', import.meta.url))
const browser = await startBrowser()
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(storage, { recursive: true })
})

async function newTab(device?: BrowserContext): Promise<Page> {
  const page = await (device ?? (await browser.newContext())).newPage()
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  onTestFinished(async () => {
    const warnings = await page.evaluate(() => linkTab.warnings)
    await page.close()
    expect(errors).toEqual([])
    // A round with the old mailbox may be under way when the roster arrives.
    expect(warnings.filter(warning => !warning.startsWith('a mailbox is'))).toEqual([])
  })
  await page.goto(site.url)
  return page
}

const open = (page: Page) => page.evaluateHandle(() => linkTab.open())
/** Leaves out the memory of the files, which appears whenever the first sweep runs. */
const databasesOf = async (page: Page) =>
  (await page.evaluate(() => indexedDB.databases()))
    .map(({ name }) => name ?? '')
    .filter(name => !name.startsWith('dynamesh-file-memory:'))
    .toSorted()

async function join(owner: Page): Promise<Page> {
  const invite = await owner.evaluate(async () => (await linkTab.groups.list())[0]?.invite)
  const page = await newTab()
  await page.evaluate(link => linkTab.groups.join(link), invite ? inviteLink(site.url, invite) : '')
  return page
}

/** Ada's group, which Ben has open in two tabs. */
async function flat() {
  const ada = await newTab()
  const { id } = await ada.evaluate(relays => linkTab.groups.create({ relays }), relay.url)
  await (
    await open(ada)
  ).evaluate(async screen => {
    await screen.sent()
    await screen.peer.stop()
  })
  const ben = await join(ada)
  const leader = await open(ben)
  await leader.evaluate(async screen => {
    await screen.notes.put('tea', 'green')
    await screen.costs.put('rent', { title: 'May' })
    await screen.gifts.put('ada', 'a kite')
    await screen.attach('meter')
    await screen.sent()
  })
  const tabs = [leader, await open(await newTab(ben.context()))] as const
  const replaceLink = () => ada.evaluate(own => linkTab.groups.replaceLink(own), id)
  return { ada, ben, tabs, replaceLink }
}

test('the peers of two tabs outlast two new links, and no storage is copied', async () => {
  const { ada, ben, tabs, replaceLink } = await flat()
  const [leader, follower] = tabs
  const databases = await databasesOf(ben)
  const read = await follower.evaluateHandle(async ({ peer }) => {
    await peer.put('plain', null, 'old')
    return peer.get('plain')
  })
  let cups = 0
  for (let move = 0; move < 2; move++) {
    const counting = tabs.map(tab => tab.evaluate(screen => screen.countThroughMove()))
    const { invite } = await replaceLink()
    for (const counted of await Promise.all(counting)) cups += counted
    for (const tab of tabs)
      expect(await tab.evaluate(({ peer }) => [peer.cluster, peer.stopped().snapshot()])).toEqual([
        invite.cluster,
        undefined
      ])
  }
  await follower.evaluate(async (screen, { context }) => {
    await screen.peer.put('plain', context, 'new')
    await screen.notes.put('jam', 'plum')
    await screen.gifts.put('cy', 'a ball')
    await screen.attach('door')
    await screen.sent()
  }, read)
  await until(() => leader.evaluate(({ shown }) => shown.at(-1) === 2))
  for (const tab of tabs) expect(await tab.evaluate(({ shown }) => shown)).not.toContain(0)
  expect(await databasesOf(ben)).toEqual(databases)

  const cy = await open(await join(ada))
  await until(() => cy.evaluate(async ({ photos }) => (await photos.keys()).length === 2))
  await cy.evaluate(screen => screen.sent())
  const seen = await cy.evaluate(async screen => ({
    cups: (await screen.cups.get('all')).value,
    plain: (await screen.peer.get('plain')).texts,
    rent: (await screen.costs.get('rent')).value,
    gifts: (await screen.gifts.entries()).entries.map(({ value }) => value),
    photos: [await screen.look('meter'), await screen.look('door')]
  }))
  expect(seen).toMatchObject({
    cups,
    plain: ['new'],
    rent: { title: 'May' },
    gifts: ['a kite', 'a ball'],
    photos: ['meter', 'door']
  })
  await until(() => leader.evaluate(({ members }) => members.snapshot()?.members.length === 3))
})
