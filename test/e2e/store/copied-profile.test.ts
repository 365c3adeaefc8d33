/** A browser cannot tell that its profile is a copy. It learns that from the relay. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { BrowserContext, Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { openProfile } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { tcpProxy } from '../../setup/links/tcp-proxy.ts'

const idOf = (page: Page) => page.evaluate(() => relayPage.peer().peerId)
const add = (page: Page, item: string) =>
  page.evaluate(async name => void (await relayPage.peer().put(['list', name], null, '')), item)
const countOf = (page: Page) =>
  page.evaluate(async () => (await relayPage.peer().range('list')).entries.length)
const untilRegistered = (page: Page) =>
  page.waitForFunction(() => relayPage.peer().status().relays?.[0]?.connected)

/** Stops the page in the debugger. Returns a function that lets it go on. */
async function halt(page: Page): Promise<() => Promise<unknown>> {
  const session = await page.context().newCDPSession(page)
  await session.send('Debugger.enable')
  await session.send('Debugger.pause')
  return () => session.send('Debugger.disable')
}

async function group() {
  const [relay, folder] = [await startRelay({ port: 0 }), await temporaryFolder()]
  const link = await tcpProxy(Number(new URL(relay.url).port))
  const site = await serveTabPage(new URL('../../setup/relay/relay-page.ts', import.meta.url))
  onTestFinished(async () => {
    site.close()
    link.close()
    await relay.stop()
  })
  const options = { secret: createSecret(), relays: `http://127.0.0.1:${link.port}` }
  const launch = async (name: string): Promise<BrowserContext> => {
    const profile = await openProfile(join(folder, name))
    onTestFinished(() => profile.close())
    return profile
  }
  const visit = async (profile: BrowserContext): Promise<Page> => {
    const page = await profile.newPage()
    await page.goto(site.url)
    await page.evaluate(given => relayPage.start(given), options)
    await untilRegistered(page)
    return page
  }
  return { folder, link, launch, visit }
}

test('a profile and its copy meet, and all tabs go on under the new identity', async () => {
  const { folder, launch, visit } = await group()
  const first = await launch('old')
  await add(await visit(first), 'tea')
  await first.close()
  cpSync(join(folder, 'old'), join(folder, 'new'), { recursive: true })
  const old = await launch('old')
  const [leader, follower, sleeper] = [await visit(old), await visit(old), await visit(old)]
  await add(follower, 'milk')
  const wake = await halt(sleeper)
  const copy = await visit(await launch('new'))
  await add(copy, 'rice')
  for (const page of [leader, follower, copy]) await expect.poll(() => countOf(page)).toBe(3)
  const newId = await idOf(leader)
  expect(newId).not.toBe(await idOf(copy))

  await leader.close()
  await add(follower, 'salt')
  await wake()
  await add(sleeper, 'oats')
  await expect.poll(() => countOf(copy)).toBe(5)
  expect([await idOf(follower), await idOf(sleeper)]).toEqual([newId, newId])
})

test('neither a socket that lingers at the relay nor a takeover counts as a copy', async () => {
  const { link, launch, visit } = await group()
  const profile = await launch('only')
  const first = await visit(profile)
  const id = await idOf(first)
  link.silence()
  await first.close()
  const [leader, follower] = [await visit(profile), await visit(profile)]
  const wake = await halt(leader)
  await add(follower, 'tea')
  await untilRegistered(follower)
  await wake()
  await add(leader, 'milk')
  await Promise.all([leader.close(), follower.close()])
  const last = await visit(profile)
  expect([await countOf(last), await idOf(last)]).toEqual([2, id])
})
