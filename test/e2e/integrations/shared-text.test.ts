/** CodeMirror with `useDoc` in a real Chromium: two users, their text and their cursors. */
import type { BrowserContext, Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { startBrowser } from '../../setup/launch.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'

/** The editor's text, with the others' cursors as `[name]`. */
function screenOf(page: Page): Promise<string> {
  return page.locator('.cm-content').evaluate(content => {
    const copy = content.cloneNode(true) as Element
    for (const caret of copy.querySelectorAll('.cm-ySelectionCaret'))
      caret.replaceWith(`[${caret.querySelector('.cm-ySelectionInfo')?.textContent}]`)
    return copy.textContent
  })
}

function shows(page: Page, screen: string): Promise<void> {
  return eventually(async () => expect(await screenOf(page)).toBe(screen))
}

function says(page: Page, state: string): Promise<void> {
  return eventually(async () => expect(await page.locator('output').textContent()).toBe(state))
}

test('two users type into one CodeMirror, see where the other is, and lose nothing offline or in a reload', async () => {
  const server = await startPeer({
    cluster: 'notes',
    storage: await temporaryFolder(),
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  const site = await serveTabPage(new URL('shared-text/app.ts', import.meta.url))
  onTestFinished(() => site.close())
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const errors: unknown[] = []
  const open = async (user: string, profile?: BrowserContext): Promise<Page> => {
    const page = await (profile ?? (await browser.newContext())).newPage()
    const options = JSON.stringify({
      cluster: 'notes',
      storage: 'notes',
      join: server.status().addresses
    })
    page.on('pageerror', error => errors.push(error))
    await page.goto(`${site.url}?${new URLSearchParams({ user, options }).toString()}`)
    await page.locator('.cm-content').click()
    return page
  }
  const [ada, ben] = await Promise.all([open('Ada'), open('Ben')])

  await ada.keyboard.type('Boil water.')
  await eventually(async () => expect(await screenOf(ben)).toContain('Boil water.[Ada]'))
  await ben.keyboard.press('Home')
  await Promise.all([ada.keyboard.type(' Add salt.'), ben.keyboard.type('Soup: ')])
  await shows(ada, 'Soup: [Ben]Boil water. Add salt.')
  await shows(ben, 'Soup: Boil water. Add salt.[Ada]')
  await ben.keyboard.press('Shift+Home')
  await eventually(async () =>
    expect(await ada.locator('.cm-ySelection').allTextContents()).toEqual(['Soup: '])
  )

  await ada.getByRole('button', { name: 'Go offline' }).click()
  await ada.locator('.cm-content').press('End')
  await ada.keyboard.type(' Stir.')
  await says(ada, 'waiting for the network')
  await ben.keyboard.type('Broth: ')
  await ada.reload()
  await shows(ada, 'Broth: [Ben]Boil water. Add salt. Stir.')
  await says(ada, 'on the server')

  await ben.getByRole('button', { name: 'Next note' }).click()
  await shows(ben, '')
  await shows(ada, 'Broth: Boil water. Add salt. Stir.')

  // This tab follows the one that runs Ada's peer.
  const otherTab = await open('Ada', ada.context())
  await otherTab.keyboard.press('End')
  await otherTab.keyboard.type(' Serve.')
  await shows(ada, 'Broth: Boil water. Add salt. Stir. Serve.[Ada]')
  await says(otherTab, 'on the server')

  // Ada's device has never seen the next note.
  await ada.getByRole('button', { name: 'Go offline' }).click()
  await ada.getByRole('button', { name: 'Next note' }).click()
  await shows(ada, '')
  await ada.locator('.cm-content').click()
  await ada.keyboard.type('Bread')
  await says(ada, 'waiting for the network')
  await otherTab.close()
  await ada.reload()
  await shows(ben, 'Bread')
  expect(errors).toEqual([])
})
