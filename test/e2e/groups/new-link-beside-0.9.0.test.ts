/** A cached page of release 0.9.0 and a page of today, in one browser, when a group gets a new link. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright'
import { afterAll, expect, test } from 'vitest'
import type * as GroupsEntry from '../../../src/entry/groups.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { entriesOfRelease } from '../../setup/release-sources.ts'
import { bundle, serveTabPage } from '../../setup/tab-page.ts'

const storage = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: { storage, files: true } })
const site = await serveTabPage(new URL('new-link/page.ts', import.meta.url))
const released = await bundle(join(entriesOfRelease('717d55c'), 'groups.ts'))
const browser = await startBrowser()
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(storage, { recursive: true })
})

async function releasedGroups(page: Page) {
  await page.goto(site.url)
  const url = await page.evaluate(
    code => URL.createObjectURL(new Blob([code], { type: 'text/javascript' })),
    released
  )
  await page.evaluate(`import('${url}').then(entry => void (globalThis.released = entry))`)
  return page.evaluateHandle(() =>
    (Reflect.get(globalThis, 'released') as typeof GroupsEntry).openGroups()
  )
}

test('0.9.0 neither opens nor forgets a group that has kept its storage, and orphans nothing', async () => {
  const device = await browser.newContext()
  const [old, page] = [await releasedGroups(await device.newPage()), await device.newPage()]
  const id = await old.evaluate(async (groups, relays) => {
    const group = await groups.create({ relays })
    await using peer = await groups.open(group.id)
    await peer.put('tea', null, 'green')
    return group.id
  }, relay.url)
  await page.goto(site.url)
  await page.evaluate(own => linkTab.groups.replaceLink(own), id)

  await expect(old.evaluate((groups, own) => groups.open(own), id)).rejects.toThrow(
    'keptByNewerRelease'
  )
  await expect(
    old.evaluate((groups, own) => groups.forget(own, { force: true }), id)
  ).rejects.toThrow('keptByNewerRelease')
  // It can still move the record on, and today's page finishes that move.
  await expect(old.evaluate((groups, own) => groups.replaceLink(own), id)).rejects.toThrow(
    'keptByNewerRelease'
  )
  const texts = await page.evaluate(async own => {
    await using peer = await linkTab.groups.open(own)
    return (await peer.get('tea')).texts
  }, id)
  expect(texts).toEqual(['green'])
  await page.evaluate(own => linkTab.groups.forget(own, { force: true }), id)
  const groupDatabases = () =>
    page.evaluate(async () =>
      (await indexedDB.databases()).filter(({ name }) => name?.startsWith('dynamesh:'))
    )
  await expect.poll(groupDatabases).toEqual([])
})
