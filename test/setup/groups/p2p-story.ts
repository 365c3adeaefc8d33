/** Four friends use the app of `dynamesh create --p2p`. Their pages are never open at once. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import type { Page } from 'playwright'
import { patienceMs } from '../patience.ts'
import { poll } from '../poll.ts'
import { scanScreen } from '../scan-qr.ts'

export interface Stage {
  /** Where the built app is served. */
  readonly url: string
  /** Opens a blank page on this friend's device. */
  readonly open: (name: string, isOffline: boolean) => Promise<{ page: Page } & AsyncDisposable>
  /** Is called at each screen that is worth a picture. */
  readonly reached?: (screen: string, page: Page) => Promise<void>
}

export const phone = { viewport: { width: 375, height: 740 }, deviceScaleFactor: 2 }

export class ListUser {
  readonly page: Page

  constructor(page: Page) {
    this.page = page
    page.setDefaultTimeout(patienceMs)
  }

  async press(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.page.getByRole('button', { name, exact: true }).click()
  }

  async enter(name: string, text: string): Promise<void> {
    const field = this.page.getByRole('textbox', { name })
    await field.fill(text)
    await field.press('Enter')
  }

  follow(name: string): Promise<void> {
    return this.page.getByRole('link', { name }).click()
  }

  sees(text: string): Promise<void> {
    return this.page.getByText(text).filter({ visible: true }).waitFor()
  }

  lists(...expected: readonly string[]): Promise<void> {
    return untilEqual(() => this.page.locator('.items label').allTextContents(), expected)
  }

  /** The members and the invited people in the open dialog, in any order. */
  seesPeople(...expected: readonly string[]): Promise<void> {
    const names = this.page.locator('.people strong')
    return untilEqual(async () => (await names.allTextContents()).toSorted(), expected.toSorted())
  }

  async createList(name: string, ...titles: readonly string[]): Promise<void> {
    await this.press('New list')
    await this.enter('Name', name)
    for (const title of titles) await this.enter('Add an item', title)
    await this.lists(...titles)
    await this.sees('Up to date')
  }

  /** The link in the open dialog. */
  async link(right: 'Can edit' | 'Can view'): Promise<string> {
    await this.press(right)
    return this.page.getByRole('textbox', { name: 'Link' }).inputValue()
  }

  /** Returns the person's link, and leaves its dialog open. */
  async invite(name: string, role: 'Owner' | 'Member' | 'Viewer'): Promise<string> {
    await this.press('Invite', role)
    await this.enter('Their name', name)
    return this.page.getByRole('textbox', { name: 'Link' }).inputValue()
  }

  /** Returns the file's bytes, because a browser deletes its downloads when it closes. */
  async saveEdits(): Promise<Buffer> {
    const [download] = await Promise.all([
      this.page.waitForEvent('download'),
      this.press('Save as a file')
    ])
    return readFile(await download.path())
  }

  async openEdits(buffer: Buffer): Promise<void> {
    const [chooser] = await Promise.all([
      this.page.waitForEvent('filechooser'),
      this.press('List settings', 'Open somebody’s edits…')
    ])
    await chooser.setFiles({ name: 'list.edits', mimeType: 'application/octet-stream', buffer })
  }
}

async function untilEqual(
  shown: () => Promise<string[]>,
  expected: readonly string[]
): Promise<void> {
  const isRight = async (): Promise<boolean> => isDeepStrictEqual(await shown(), expected)
  await poll('the rows', isRight, patienceMs).catch(async () =>
    assert.deepEqual(await shown(), expected)
  )
}

export async function tellStory(stage: Stage): Promise<void> {
  const links = await invite(stage)
  await editOffline(stage)
  const next = await removeMember(stage)
  await followRemoval(stage, links.view, next.view)
  await comeBack(stage, next.device)
}

async function invite(stage: Stage): Promise<{ readonly view: string }> {
  const links = await visit(stage, 'ada', stage.url, async ada => {
    await ada.sees('Lists for you')
    await stage.reached?.('welcome', ada.page)
    await ada.press('You and your devices')
    await ada.enter('Your name', 'Ada')
    await ada.createList('Weekend in Rome', 'Passports')
    await ada.follow('All lists')
    await ada.createList('Groceries', 'Oat milk', 'Lemons', 'Bread')
    await ada.press('Share')
    const [view, edit] = [await ada.link('Can view'), await ada.link('Can edit')]
    assert.equal(await scanCode(ada), edit)
    await stage.reached?.('share', ada.page)
    return { view, edit }
  })
  await visit(stage, 'ben', links.edit, async ben => {
    await ben.lists('Oat milk', 'Lemons', 'Bread')
    assert.match(ben.page.url(), /#\/lists\/\w+$/)
    await ben.press('Tell the others who you are')
    await ben.enter('Your name', 'Ben')
    await ben.sees('Ben (you)')
    await ben.press('Close')
    await ben.page.goto(`${stage.url}#help`)
    await ben.page.getByRole('checkbox', { name: 'Oat milk' }).click()
    await ben.press('Edit Lemons', 'More', 'Close')
    await ben.lists('Oat milk', 'Lemons×2', 'Bread')
    await ben.sees('Up to date')
    await stage.reached?.('list', ben.page)
    await ben.page.waitForFunction(() => navigator.serviceWorker.controller?.state === 'activated')
  })
  await visit(stage, 'cara', links.view.slice(0, -1), async cara => {
    await cara.sees('cut short')
    await cara.follow('All lists')
    await cara.press('Join')
    await cara.enter('Paste its link', links.view)
    await cara.lists('Oat milk', 'Lemons×2', 'Bread')
    await cara.sees('View only')
    await cara.sees('Up to date')
    assert.equal(await cara.page.locator('main input:enabled').count(), 0)
    await stage.reached?.('viewer', cara.page)
  })
  await visit(stage, 'dan', links.edit, async dan => {
    await dan.press('Tell the others who you are')
    await dan.enter('Your name', 'Dan')
    await dan.sees('Dan (you)')
    await dan.press('Close', 'Edit Oat milk', 'Delete item')
    await dan.enter('Add an item', 'Crisps')
    await dan.lists('Lemons×2', 'Bread', 'Crisps')
    await dan.sees('Up to date')
  })
  return links
}

function editOffline(stage: Stage): Promise<void> {
  const edit = async (ben: ListUser): Promise<void> => {
    await ben.follow('Groceries')
    await ben.press('Edit Lemons', 'More')
    await stage.reached?.('edit', ben.page)
    await ben.press('Close', 'Edit Bread', 'Delete item')
    await ben.enter('Add an item', 'Coffee')
    await ben.sees('Not connected · Edits only on this device')
    const hasWarned = async (): Promise<boolean> =>
      (await ben.page.consoleMessages()).some(line => line.text().includes('mailbox is away'))
    await poll('the reason in the console', hasWarned, patienceMs)
    await stage.reached?.('offline', ben.page)
    await ben.press('List settings', 'Remove from this device…', 'Remove')
    await ben.sees('would be lost')
  }
  return visit(stage, 'ben', stage.url, edit, { isOffline: true })
}

const finalItems = ['Oat milk', 'Lemons×4', 'Crisps', 'Coffee']

/** Ada undoes Dan's delete, and goes on without him. */
function removeMember(stage: Stage): Promise<{ readonly view: string; readonly device: string }> {
  return visit(stage, 'ada', stage.url, async ada => {
    await ada.sees('Updated')
    await stage.reached?.('home', ada.page)
    await ada.follow('Groceries')
    await ada.press('Edit Lemons', 'More', 'Close', 'Recent changes')
    await ada.sees('Dan deleted “Oat milk”')
    await stage.reached?.('recent', ada.page)
    await ada.press('Undo: deleted “Oat milk”', 'Close', 'Members')
    await ada.sees('Ada (you)')
    await stage.reached?.('members', ada.page)
    await ada.press('Remove Dan')
    await stage.reached?.('remove', ada.page)
    await ada.press('Remove')
    await ada.seesPeople('Ada (you)', 'Ben')
    await ada.press('Close', 'Share', 'Replace the link…', 'Replace the link')
    await ada.sees('This is the new link')
    await ada.sees('Up to date')
    const view = await ada.link('Can view')
    assert.equal(await scanCode(ada), view)
    await ada.press('Close')
    await ada.follow('All lists')
    await ada.press('You and your devices', 'Link a device')
    const device = await scanCode(ada)
    await stage.reached?.('link-device', ada.page)
    return { view, device }
  })
}

/** Ben does nothing for it. Cara only views, so she needs the new link. */
async function followRemoval(stage: Stage, oldLink: string, newLink: string): Promise<void> {
  await visit(stage, 'dan', stage.url, async dan => {
    await dan.follow('No longer shared with you')
    await dan.lists('Lemons×2', 'Bread', 'Crisps')
    assert.equal(await dan.page.locator('main input:enabled').count(), 0)
    await stage.reached?.('removed', dan.page)
  })
  await visit(stage, 'ben', stage.url, async ben => {
    await ben.follow('Groceries')
    await ben.lists(...finalItems)
    await ben.page.getByTitle('Added by Dan').waitFor()
    await ben.sees('Up to date')
  })
  await visit(stage, 'cara', oldLink, async cara => {
    await cara.sees('Link withdrawn')
    await cara.lists('Oat milk', 'Lemons×2', 'Bread')
    await cara.press('Share')
    await cara.sees('has gone on without you')
    await cara.page.goto(newLink)
    await cara.sees('A new link for “Groceries”')
    await stage.reached?.('new-link', cara.page)
    await cara.press('Switch to the new link')
    await cara.lists(...finalItems)
    await cara.press('List settings', 'Remove from this device…', 'Remove')
    await cara.sees('Lists for you')
  })
}

async function scanCode({ page }: ListUser): Promise<string> {
  const code = page.getByAltText('QR code')
  await code.evaluate((image: HTMLImageElement) => image.decode())
  return (await scanScreen(code)) ?? ''
}

/** Ada's browser is emptied, and her saved link brings back both lists and her rights. */
function comeBack(stage: Stage, link: string): Promise<void> {
  return visit(stage, 'ada', 'about:blank', async ada => {
    const session = await ada.page.context().newCDPSession(ada.page)
    const { origin } = new URL(stage.url)
    await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' })
    await ada.page.goto(stage.url)
    await ada.sees('Lists for you')
    await ada.page.goto(link)
    await ada.sees('Link this device?')
    await stage.reached?.('link-question', ada.page)
    await ada.press('Yes, it is my link')
    await ada.follow('Weekend in Rome')
    await ada.lists('Passports')
    await ada.sees('Up to date')
    await ada.follow('All lists')
    await ada.follow('Groceries')
    await ada.lists(...finalItems)
    await ada.press('Members', 'Hand the list over…', 'Make owner Ben', 'Make owner')
    await ada.page.getByRole('listitem').filter({ hasText: 'BenOwner' }).waitFor()
    await ada.sees('Up to date')

    await ada.page.goto('about:blank')
    await ada.page.goto(stage.url)
    const loaded = (): Promise<string> =>
      ada.page.evaluate(() =>
        performance
          .getEntriesByType('resource')
          .map(({ name }) => name)
          .join()
      )
    await poll(
      'the check for news',
      async () => (await loaded()).includes('/mailboxes/'),
      patienceMs
    )
    assert.doesNotMatch(await loaded(), /browser-engine/)
    await ada.follow('Groceries')
    await ada.sees('Up to date')
    assert.match(await loaded(), /browser-engine/)
  })
}

export async function visit<Result>(
  { open }: Stage,
  name: string,
  address: string,
  act: (user: ListUser) => Promise<Result>,
  { isOffline = false } = {}
): Promise<Result> {
  await using opened = await open(name, isOffline)
  const { page } = opened
  const complaints: string[] = []
  page.on('pageerror', error => complaints.push(error.message))
  page.on('console', line => {
    if (line.type() === 'error' && !/net::ERR_|status of 40[49]/.test(line.text()))
      complaints.push(line.text())
  })
  await page.goto(address)
  const result = await act(new ListUser(page)).catch(async (cause: unknown) => {
    throw new Error(`${name} sees: ${await page.innerText('body')}\n${complaints.join('\n')}`, {
      cause
    })
  })
  assert.deepEqual([await page.textContent('#toast'), ...complaints], [''])
  return result
}
