/** The page of `docs/guides/search.md`, built by Vite, in a real tab. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { preview } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { Shell } from '../../setup/followed-page.ts'
import { tool } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'
import { long } from '../../setup/sample.ts'
import { eventually } from '../../setup/until.ts'

const main = `
  import { record, register } from 'dynamesh'
  import { openGroups } from 'dynamesh/groups'
  import { groupFiles } from 'dynamesh/groups/files'
  import { neededFilesOf } from 'dynamesh/indexes'
  import { createRoot } from 'react-dom/client'
  import { Latest } from './log-latest.jsx'
  import { logOf, Search } from './log-search.jsx'

  const photosOf = peer => peer.collection('photos', { of: record({ photo: register(null) }) })
  const needed = peer => neededFilesOf(photosOf(peer), entry => entry.photo)
  const groups = openGroups({ relays: 'http://localhost:4310', files: groupFiles({ needed }) })

  async function start() {
    const root = createRoot(document.querySelector('main'))
    const { id } = await groups.create()
    const page = log => <><Search groups={groups} id={id} /><Latest log={log} /></>
    root.render(page(undefined))
    const peer = await groups.open(id)
    const files = groups.files.of(peer)
    await photosOf(peer).put('a', { photo: await files.add(new Blob(['rash'])) })
    await logOf(peer).put('a', { at: 2, note: 'Fièvre', ml: { value: 5 } })
    await logOf(peer).put('b', { at: 1, note: 'Bath', ml: { value: 0 } })
    globalThis.backupText = async () => (await files.export()).backup.text()
    globalThis.photoName = (await photosOf(peer).get('a')).value.photo.path.split('/').slice(1).reverse().join('-')
    root.render(page(logOf(peer)))
  }
  start()`

test("the guide's page sorts and searches a log, and its backup has the photo", long, async () => {
  const root = await temporaryFolder()
  const mailboxes = { storage: join(root, 'relay'), files: true }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  linkPackages(root)
  for (const { file, text } of [
    ...readmeBlocks().filter(({ page }) => page === 'docs/guides/search.md'),
    { file: 'main.jsx', text: main },
    { file: 'index.html', text: '<main></main><script type="module" src="main.jsx"></script>' }
  ])
    writeFileSync(join(root, file), text.replace('http://localhost:4310', relay.url))
  await new Shell(root, `${tool('vite')} build`).succeeds()
  const site = await preview({ root, configFile: false, preview: { host: '127.0.0.1', port: 0 } })
  onTestFinished(() => site.close())
  await using browser = await startBrowser()
  const page = await browser.newPage()
  const untilRows = (list: string, ...rows: string[]) =>
    eventually(async () => expect(await page.locator(`${list} li`).allTextContents()).toEqual(rows))
  await page.goto(site.resolvedUrls?.local[0] ?? '')
  await untilRows('ol', 'Fièvre', 'Bath')
  await page.locator('input').fill('fiev')
  await untilRows('ul', 'Fièvre')
  expect(await page.evaluate('backupText()')).toContain(await page.evaluate('photoName'))
})
