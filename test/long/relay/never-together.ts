/**
 * `npm run long -- never-together`: three Chromium profiles that are never open at once share the
 * guide's list through a mailbox, behind nginx and Caddy, at full speed and at 64 kbit/s.
 */
import assert from 'node:assert/strict'
import { chmodSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright'
import { createInvite, inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { serveFriendsPage, Visit } from '../../setup/groups/friends-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { manualProxies } from './manual-proxies.ts'
import { slowLink } from '../../setup/links/slow-link.ts'

/** Two photos exceed nginx's default limit for a body. On the slow link, they take 15 seconds. */
const photoBytes = { fast: 900_000, slow: 60_000 }
const oldTitles = Array.from({ length: 80 }, (_, at) => `item (${at})`)

const folder = folderUntilExit('apart')
// Under root, the workers of nginx are another user, and buffer large bodies in this folder.
chmodSync(folder, 0o711)
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
const proxies = await manualProxies(relay.url, folder)
const site = await serveFriendsPage(join(folder, 'site'), relay.url)
try {
  for (const [name, url] of Object.entries(proxies.urls)) {
    console.log(name)
    await story(url, photoBytes.fast)
    console.log(`${name} at 64 kbit/s`)
    const { port } = new URL(url)
    const link = await slowLink(Number(port), 64_000)
    await story(url.replace(port, String(link.port)), photoBytes.slow).finally(link.close)
  }
} finally {
  site.close()
  await Promise.all([proxies.stop(), relay.stop()])
}

async function story(relays: string, bytes: number): Promise<void> {
  const link = inviteLink(site.url, createInvite({ relays }))
  await visit('Ada', 'founds a list with two photos', link, async ada => {
    await ada.add('tea')
    await ada.page.evaluate(
      `Promise.all(${JSON.stringify(oldTitles)}.map(title => items.put(title, { title })))`
    )
    const photo = `Uint8Array.from({ length: ${bytes} }, () => Math.random() * 256)`
    // As siblings of one key, they travel in one request.
    await ada.page.evaluate(`Promise.all([1, 2].map(() => peer.put('photo', null, ${photo})))`)
    await ada.hasUploaded()
  })
  await visit('Ben', 'gets it, and edits', link, async ben => {
    await ben.lists('tea', ...oldTitles)
    await ben.remove('tea')
    await ben.add('jam')
    await ben.hasUploaded()
  })
  await visit('Cara', 'adds an item, and closes at once', link, cara => cara.add('figs'))
  await visit('Cara', 'returns', link, async cara => {
    await cara.lists('jam', 'figs', ...oldTitles)
    await cara.hasUploaded()
  })
  const hasAll = async (friend: Visit): Promise<void> => {
    await friend.lists('jam', 'figs', ...oldTitles)
    await friend.says('Mailbox: synced.')
    const sizes = `peer.get('photo').then(({ values }) => values.map(({ length }) => length))`
    assert.deepEqual(await friend.page.evaluate(sizes), [bytes, bytes])
  }
  await visit('Ada', 'has all edits', link, hasAll)
  rmSync(join(folder, 'Ben'), { recursive: true })
  await visit('Ben', 'has all again, after his storage was cleared', link, hasAll)
}

async function visit(
  name: string,
  what: string,
  link: string,
  act: (friend: Visit) => Promise<void>
): Promise<void> {
  const options = { ...launchOptions(), ignoreHTTPSErrors: true }
  await using profile = await chromium.launchPersistentContext(join(folder, name), options)
  const startMs = performance.now()
  const friend = await Visit.open(profile, link)
  await act(friend).catch(async (cause: unknown) => {
    const status = await friend.page.evaluate<string>(
      'JSON.stringify(window.peer?.status().mailboxes)'
    )
    throw new Error(`${name}'s mailboxes: ${status}`, { cause })
  })
  assert.deepEqual(friend.complaints, [])
  await friend.close()
  console.log(`  ${name} ${what}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`)
}
