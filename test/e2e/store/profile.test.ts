/** What somebody finds who searches the files of Chromium's profile. */
import { once } from 'node:events'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { chromium, type Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { filesHandler, folderStorage } from '../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../src/entry/http.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually, until } from '../../setup/until.ts'
import type { App } from './profile/page.ts'

declare const app: App

const texts = { home: 'Receipt of the household', own: 'Passport of Ada' }

/** Chromium may delete a file while it is being listed. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'latin1')
  } catch {
    return ''
  }
}

test(
  'files that two tabs have shown leave the profile with the grant, and at the sign-out',
  long,
  async () => {
    const folder = newFolder('profile')
    const profile = join(folder, 'profile')
    const found = (): string[] => {
      const contents = globSync(join(profile, '**')).map(textOf)
      return Object.values(texts).filter(text => contents.some(each => each.includes(text)))
    }
    const site = await serveTabPage(new URL('profile/page.ts', import.meta.url))
    let groups = Object.keys(texts)
    const handler = filesHandler({
      storage: folderStorage(join(folder, 'uploads')),
      origins: [new URL(site.url).origin],
      login: () => ({
        user: 'ada',
        grants: groups.map(prefix => ({ prefix, read: true, write: true }))
      })
    })
    const server = createServer(nodejsListener(handler))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const browser = await chromium.launchPersistentContext(profile, launchOptions())
    onTestFinished(async () => {
      await browser.close()
      site.close()
      server.close().closeAllConnections()
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
    })
    const openTab = async (): Promise<Page> => {
      const tab = await browser.newPage()
      await tab.goto(site.url)
      await tab.evaluate(given => app.open(given), url)
      return tab
    }

    const [first, second] = [await openTab(), await openTab()]
    for (const [group, text] of Object.entries(texts)) {
      const file = await first.evaluate(given => app.add(...given), [group, text] as const)
      for (const tab of [first, second])
        expect(await tab.evaluate(given => app.show(given), file)).toBe(text)
    }
    await until(() => first.evaluate(() => app.isSent()))
    expect(found()).toEqual([texts.home, texts.own])

    // A tab that starts asks for the grants.
    groups = ['own']
    await openTab()
    await eventually(() => expect(found()).toEqual([texts.own]), 250)

    await first.evaluate(() => app.signOut())
    await eventually(() => expect(found()).toEqual([]), 250)
    await browser.close()
    expect(found()).toEqual([])
  }
)
