/**
 * The app of `dynamesh create --p2p`, with the packages of this checkout. React's development build
 * runs StrictMode's checks. `npm run long -- created-app` installs the app from the tarball.
 */
import { hash } from 'node:crypto'
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium, type Browser, type BrowserContext } from 'playwright'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell } from '../../setup/followed-page.ts'
import { tool } from '../../setup/installed.ts'
import { launchOptions } from '../../setup/launch.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { ListUser, phone, tellStory, type Stage } from '../../setup/groups/p2p-story.ts'
import { patienceMs } from '../../setup/patience.ts'
import { tellPhotoStory } from '../../setup/groups/photo-story.ts'
import { projectFolder } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { tellRolesStory } from '../../setup/groups/roles-story.ts'
import { until } from '../../setup/until.ts'
import { isPictureBlocked } from './picture-policy.ts'

const app = newFolder('p2p-starter')
cpSync(join(projectFolder, 'web/starter-p2p'), app, { recursive: true })
renameSync(join(app, 'tsconfig.json.template'), join(app, 'tsconfig.json'))
linkPackages(app)
afterAll(() => rmSync(app, { recursive: true, force: true }))

const [port = 0] = await freePorts('127.0.0.1', 1)
const url = `http://localhost:${port}/`
let browser: Browser

beforeAll(async () => {
  await new Shell(app, `${tool('vite')} build`, { NODE_ENV: 'development' }).succeeds()
  const server = new Shell(app, `exec ${tool('vite')} preview --host 127.0.0.1 --port ${port}`)
  await until(() => server.hasPrinted(String(port)))
  browser = await chromium.launch(launchOptions())
  return () => Promise.all([browser.close(), server.stop()])
}, 600_000)

async function newUser(address = url): Promise<ListUser> {
  const device = await browser.newContext(phone)
  onTestFinished(() => device.close())
  const page = await device.newPage()
  await page.goto(address)
  return new ListUser(page)
}

const installed = ({ page }: ListUser) =>
  page.waitForFunction(() => navigator.serviceWorker.controller?.state === 'activated')

const devices = new Map<string, BrowserContext>()
const open: Stage['open'] = async (name, isOffline) => {
  const device = devices.get(name) ?? (await browser.newContext(phone))
  devices.set(name, device)
  await device.setOffline(isOffline)
  const page = await device.newPage()
  return { page, [Symbol.asyncDispose]: () => page.close() }
}

test('friends who never meet share a list, remove one of them, and lose no edit', async () => {
  await tellStory({
    url,
    open,
    reached: async (screen, page) => {
      if (screen !== 'welcome') return
      await using other = await page.context().newPage()
      await other.goto(url)
      expect(await isPictureBlocked(other)).toBe(true)
    }
  })
}, 600_000)

test('a photo is shrunk and turned upright, and outlasts an undo and a removal', async () => {
  await tellPhotoStory({ url, open })
}, 600_000)

test('a family is invited, changes roles, hands over unsent edits, and locks a phone out', async () => {
  await tellRolesStory({ url, open })
}, 600_000)

test('friends search a list, see who has changed an item, and restore one with its photo', async () => {
  const ada = await newUser()
  await ada.press('You and your devices')
  await ada.enter('Your name', 'Ada')
  await ada.createList('Groceries', 'Crème fraîche', 'Oat milk', 'Cream soda')
  const photo = { name: 'tub.png', mimeType: 'image/png', buffer: await ada.page.screenshot() }
  await ada.press('Edit Crème fraîche')
  await ada.page.locator('dialog input[type=file]').setInputFiles(photo)
  await ada.page.locator('.thumbnail img').waitFor()
  await ada.press('Edit Crème fraîche', 'More', 'Close', 'Edit Oat milk')
  await ada.enter('Title', 'Soy milk')
  await ada.press('Edit Soy milk')
  await ada.enter('Title', 'Rice drink')

  await ada.press('Search')
  await ada.page.keyboard.type('CRE')
  await ada.lists('Crème fraîche×2', 'Cream soda')
  await ada.page.keyboard.type(' fraic')
  await ada.sees('1 of 3 found')
  await ada.press('Edit Crème fraîche', 'Delete item')
  await ada.sees('0 of 2 found')
  await ada.press('End the search', 'Share')
  await ada.lists('Rice drink', 'Cream soda')

  const ben = await newUser(await ada.link('Can edit'))
  await ada.press('Close')
  await ben.press('Edit Rice drink', 'History')
  await ben.sees('Ada renamed “Soy milk” to “Rice drink”')
  await ben.press('Restore: renamed “Oat milk” to “Soy milk”')
  await ben.sees('You renamed “Rice drink” to “Oat milk”')
  await expect
    .poll(() => ben.page.getByText('unconfirmed').count(), { timeout: patienceMs })
    .toBe(0)
  await ben.press('Close', 'Close', 'Recent changes', 'Bin', 'Restore: deleted “Crème fraîche”')
  await ben.sees('The bin is empty')
  await ben.press('Close', 'Photos of Crème fraîche')
  await ben.page.getByAltText('Photo 1 of Crème fraîche').waitFor()
  await ada.lists('Crème fraîche×2', 'Oat milk', 'Cream soda')

  // An undo of the first photo would take Ben's photo too, so only his can be undone.
  await ben.page.locator('dialog input[type=file]').setInputFiles(photo)
  await ada.page.locator('.thumbnail .badge', { hasText: '2' }).waitFor()
  await ada.press('Recent changes')
  const attached = ada.page.getByRole('listitem').filter({ hasText: 'attached a photo' })
  await attached.nth(1).waitFor()
  await attached.first().getByRole('button', { name: 'Undo' }).waitFor()
  expect(await attached.getByRole('button').count()).toBe(1)
}, 600_000)

test("a member erases an item's history and empties the bin, by keyboard on a narrow screen", async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'PIN 4711', 'Soap', 'Tea')
  await ada.press('Edit PIN 4711')
  await ada.enter('Title', 'Door')
  await ada.press('Edit Soap', 'Delete item', 'Edit Tea', 'Delete item')
  await ada.press('Recent changes', 'Undo: deleted “Tea”')
  await ada.sees('You restored “Tea” from the bin')
  await ada.press('Undo: restored “Tea” from the bin')
  await expect.poll(() => ada.page.getByText('deleted “Tea”').count()).toBe(2)
  await expect
    .poll(() => ada.page.getByRole('button', { name: 'Undo: deleted “Tea”' }).count())
    .toBe(1)
  await ada.press('Close', 'Share')
  const viewer = await newUser(await ada.link('Can view'))
  await viewer.press('Recent changes', 'Bin')
  await viewer.sees('deleted “Soap”')
  expect(await viewer.page.getByRole('button', { name: 'Empty bin' }).count()).toBe(0)

  const { page } = ada
  await page.setViewportSize({ width: 320, height: 568 })
  const focused = page.locator('dialog :focus')
  const type = async (...keys: readonly string[]) => {
    for (const key of keys) await page.keyboard.press(key)
  }
  const erase = async (name: string, result: string) => {
    const button = page.getByRole('button', { name, exact: true })
    const question = page.getByRole('dialog', { name: `${name}?` })
    await button.press('Enter')
    await question.getByText('for everybody. There is no undo.').waitFor()
    const isTooWide = (dialog: Element) => dialog.scrollWidth > 320
    for (const each of await page.locator('dialog').all())
      expect(await each.evaluate(isTooWide)).toBe(false)
    // A second Enter only closes the question, as Escape does.
    for (const key of ['Enter', 'Escape']) {
      await type(key)
      await page.locator(`dialog[aria-label="${name}?"]`).waitFor({ state: 'detached' })
      expect(await focused.textContent()).toBe(name)
      await type('Enter')
      await question.waitFor()
    }
    await type('Tab', 'Enter')
    await ada.sees(result)
    await button.waitFor({ state: 'detached' })
    await focused.waitFor()
  }
  await ada.press('Close', 'Edit Door', 'History')
  await erase('Erase history', 'This item has no history')
  await ada.press('Close', 'Close', 'Recent changes', 'Bin')
  await erase('Empty bin', 'The bin is empty')
  await viewer.sees('The bin is empty')
  await viewer.press('Changes')
  await viewer.sees('Nothing has changed')
  await viewer.lists('Door')
}, 600_000)

test('two concurrent renames are both on both screens, until one person chooses', async () => {
  const ada = await newUser()
  await ada.press('You and your devices')
  await ada.enter('Your name', 'Ada')
  await ada.createList('Groceries', 'Milk')
  await ada.press('Share')
  const ben = await newUser(await ada.link('Can edit'))
  await ben.press('Tell the others who you are')
  await ben.enter('Your name', 'Ben')
  await ben.sees('Ben (you)')
  await ben.press('Close')
  await ben.lists('Milk')
  await ben.sees('Up to date')
  await installed(ben)
  const viewer = await newUser(await ada.link('Can view'))
  await ada.press('Close')

  // Going offline ends no open connection, so Ben opens the page again.
  const address = ben.page.url()
  await ben.page.goto('about:blank')
  await ben.page.context().setOffline(true)
  await ben.page.goto(address)
  await ben.press('Edit Milk')
  await ben.enter('Title', '<b>Oat</b> milk')
  await ben.lists('<b>Oat</b> milk')
  await ada.press('Edit Milk')
  await ada.enter('Title', 'Soy milk')
  await ada.lists('Soy milk')
  await ben.page.context().setOffline(false)

  const offers = ({ page }: ListUser) =>
    page.getByRole('region', { name: '1 to review' }).getByRole('listitem').allTextContents()
  for (const user of [ada, ben, viewer]) {
    await user.sees('Up to date · Edits to review')
    await expect
      .poll(() => offers(user), { timeout: patienceMs })
      .toEqual([
        expect.stringMatching(user === ada ? /^Soy milk Ada \(you\) · \w/ : /^Soy milk Ada · \w/),
        expect.stringMatching(/^<b>Oat<\/b> milk Ben/)
      ])
  }
  expect(await viewer.page.locator('.conflicts button').count()).toBe(0)
  await ada.page.getByRole('checkbox').click()
  await ben.sees('1 of 1 done')
  await ben.page.reload()
  await ben.page.getByRole('button', { name: 'Keep Soy milk' }).waitFor()

  await ada.press('Use instead <b>Oat</b> milk')
  for (const user of [ada, ben, viewer]) {
    await user.lists('<b>Oat</b> milk')
    await user.page.getByText('to review').first().waitFor({ state: 'detached' })
  }
  await ben.press('Recent changes')
  await ben.sees('Ada renamed “Soy milk” to “<b>Oat</b> milk”')
})

test('a message shows in a browser without popovers', async () => {
  const ada = await newUser()
  await ada.page.addInitScript('delete HTMLElement.prototype.showPopover')
  await ada.page.reload()
  await ada.createList('Flat', 'Pizza')
  const toast = ada.page.locator('#toast')
  expect(await toast.isVisible()).toBe(false)
  await ada.press('Edit Pizza')
  const bad = { name: 'bad.heic', mimeType: 'image/heic', buffer: Buffer.from('no picture') }
  await ada.page.locator('dialog input[type=file]').setInputFiles(bad)
  await toast.getByText('Not attached').waitFor()
  await toast.waitFor({ state: 'hidden' })
}, 600_000)

test('a picture that cannot be attached is named, and keeps no other from its item', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Pizza')
  const good = { name: 'good.png', mimeType: 'image/png', buffer: await ada.page.screenshot() }
  const bad = { name: 'bad.heic', mimeType: 'image/heic', buffer: Buffer.from('no picture') }
  const picker = ada.page.locator('dialog input[type=file]')
  await ada.press('Edit Pizza')
  await picker.setInputFiles([good, bad, good])
  await ada.page.locator('.thumbnail .badge', { hasText: '2' }).waitFor()
  expect(await ada.page.locator('#toast').textContent()).toMatch(/^Not attached: bad.heic. /)
  // Firefox with `privacy.resistFingerprinting` answers each read of a canvas with other pixels.
  await ada.page.evaluate(() => {
    OffscreenCanvasRenderingContext2D.prototype.getImageData = () =>
      new ImageData(Uint8ClampedArray.of(200, 31, 97, 255), 1)
  })
  await picker.setInputFiles(good)
  await ada.sees('fingerprinting')
  expect(await ada.page.locator('.thumbnail .badge').textContent()).toBe('2')
})

test('a long screenshot stays readable, and no animation is stopped silently', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Pizza')
  const attach = (name: string, buffer: Buffer) =>
    ada.page.locator('dialog input[type=file]').setInputFiles({ name, mimeType: 'image/*', buffer })
  const screenshot = async (width: number, height: number) => {
    const dataUrl = await ada.page.evaluate(
      size => Object.assign(document.createElement('canvas'), size).toDataURL(),
      { width, height }
    )
    return Buffer.from(dataUrl.slice(dataUrl.indexOf(',')), 'base64')
  }
  await ada.press('Edit Pizza')
  await attach('endless.png', await screenshot(200, 20_000))
  await ada.sees('too long')
  await attach('receipt.png', await screenshot(1080, 6000))
  await ada.press('Photos of Pizza')
  const receipt = await ada.page
    .getByAltText('Photo 1 of Pizza')
    .evaluate(async (image: HTMLImageElement) => {
      await image.decode()
      return [image.naturalWidth, Math.floor(image.clientHeight / image.clientWidth)]
    })
  expect(receipt).toEqual([1024, 5])

  const frame = '21f904000a0000002c0000000001000100000202440100'
  const gif = Buffer.from(`47494638396101000100800000000000ffffff${frame}${frame}3b`, 'hex')
  // The starter's security policy lets no script fetch a blob's URL.
  const blobs = await ada.page.evaluateHandle(() => {
    const shown = new Map<string, Blob>()
    const create = URL.createObjectURL.bind(URL)
    URL.createObjectURL = blob => {
      const address = create(blob)
      shown.set(address, blob as Blob)
      return address
    }
    return shown
  })
  await attach('wave.gif', gif)
  const bytes = await ada.page
    .getByAltText('Photo 2 of Pizza')
    .evaluate(
      async (image: HTMLImageElement, shown) => [...((await shown.get(image.src)?.bytes()) ?? [])],
      blobs
    )
  expect(bytes).toEqual([...gif])
  await ada.page.locator('dialog [aria-disabled=false]', { hasText: 'Choose' }).waitFor()
  const webp =
    'UklGRlIAAABXRUJQVlA4WAoAAAASAAAAAAAAAAAAQU5JTQYAAAD/////AABBTk1GJgAAAAAAAAAAAAAAAAAAAGQAAABWUDhMDQAAAC8AAAAQBxAREYiI/gcA'
  await attach('wave.webp', Buffer.from(webp, 'base64'))
  await ada.sees('wave.webp is attached as a still')
})

test('the switch for notifications asks only on a tap, and says what an iPhone needs', async () => {
  const ada = await newUser()
  // `notifications.test.ts` has the real permission and the pushes. This browser has no push service.
  await ada.page.addInitScript(() => {
    if (sessionStorage['isIphone']) return void Reflect.deleteProperty(globalThis, 'PushManager')
    const permission = () => (sessionStorage['wasAsked'] ? 'granted' : 'default')
    Object.defineProperty(Notification, 'permission', { get: permission })
    Notification.requestPermission = async () => {
      sessionStorage['wasAsked'] = navigator.userActivation.isActive ? 'in a tap' : 'by itself'
      return permission()
    }
    PushManager.prototype.getSubscription = async () => null
    PushManager.prototype.subscribe = () => Promise.reject(new Error('no service'))
  })
  await ada.page.reload()
  await ada.createList('Groceries', 'Tea')
  await ada.press('List settings')
  const wasAsked = () => ada.page.evaluate(() => sessionStorage.getItem('wasAsked'))
  const isOn = (checked: boolean) => ada.page.getByRole('switch', { checked, disabled: false })
  await isOn(false).waitFor()
  expect(await wasAsked()).toBe(null)
  await isOn(false).click()
  await isOn(true).click()
  await isOn(false).waitFor()
  expect(await wasAsked()).toBe('in a tap')
  await ada.page.evaluate(() => (sessionStorage['isIphone'] = 'yes'))
  await ada.page.reload()
  await ada.press('List settings')
  await ada.sees('Add to Home Screen')
})

test('a dialog writes only what the user has changed, and keeps the focus on the page', async () => {
  const ada = await newUser()
  const focused = () =>
    ada.page.evaluate(() => document.activeElement?.ariaLabel ?? document.activeElement?.tagName)
  await ada.createList('Groceries')
  await expect.poll(focused).toBe('H2')
  for (const title of ['Tea', 'Jam']) await ada.enter('Add an item', title)
  const other = new ListUser(await ada.page.context().newPage())
  await other.page.goto(ada.page.url())
  await ada.press('Edit Tea')
  await other.press('Edit Tea')
  await other.enter('Title', 'Decaf')
  await ada.lists('Decaf', 'Jam')
  await ada.press('More', 'Save')
  await expect.poll(focused).toBe('Edit Decaf')
  await ada.press('Edit Jam', 'Delete item')
  await other.lists('Decaf×2')
  expect(await focused()).toBe('Edit Decaf')
})

test('an owner finds the guest who made a change, and a removal keeps what she is typing', async () => {
  const ada = await newUser()
  await ada.createList('Groceries', 'Tea')
  await ada.press('Share')
  const guest = await newUser(await ada.link('Can edit'))
  await guest.enter('Add an item', 'Spam')
  await ada.press('Close')
  const field = ada.page.getByRole('textbox', { name: 'Add an item' })
  await field.fill('Jam')
  await ada.press('Recent changes')
  const author = await ada.page.getByText(/^Guest \w+$/).textContent()
  await ada.press('Close', 'Members', `Remove ${author}`, 'Remove')
  await ada.sees('(you)')
  await ada.press('Close')
  expect(await field.inputValue()).toBe('Jam')
  await field.press('Enter')
  await ada.lists('Tea', 'Spam', 'Jam')
})

test('a newcomer is joining until his card is sent, which needs no engine', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Tea')
  await ada.press('Share')
  const link = await ada.link('Can edit')
  const device = await browser.newContext({ ...phone, serviceWorkers: 'block' })
  onTestFinished(() => device.close())
  const ben = new ListUser(await device.newPage())
  const mayPost = Promise.withResolvers<void>()
  await ben.page.route(/browser-engine/, () => undefined)
  await ben.page.route(/\/mailboxes\//, async route => {
    if (route.request().method() === 'POST') await mayPost.promise
    await route.continue()
  })
  await ben.page.goto(link)
  await ben.lists('Tea')
  await ben.page.locator('output', { hasText: 'Joining…' }).waitFor()
  mayPost.resolve()
  await ben.page.locator('output', { hasText: 'Checking for changes…' }).waitFor()
  await ben.page.close()
  await ada.press('Replace the link…', 'Replace the link')
  await ada.sees('This is the new link')
  await ada.press('Close')
  await ada.enter('Add an item', 'Milk')
  const later = new ListUser(await device.newPage())
  await later.page.goto(ben.page.url())
  await later.lists('Tea', 'Milk')
  await later.sees('Up to date')
})

test('a removed member can edit no more, and her unsent edit arrives only by an owner', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Rent')
  await ada.press('Share')
  const cy = await newUser(await ada.link('Can edit'))
  await cy.sees('Up to date')
  await installed(cy)
  await ada.page.reload()
  await ada.press('Members')
  const remove = ada.page.getByRole('button', { name: /^Remove Guest/ })
  await remove.waitFor()
  const address = ada.page.url()
  await ada.page.goto('about:blank')
  await cy.page.context().setOffline(true)
  await cy.page.reload()
  await cy.enter('Add an item', 'Soap')
  await cy.lists('Rent', 'Soap')
  await cy.sees('Edits only on this device')
  await ada.page.goto(address)
  await ada.press('Members')
  await remove.click()
  await ada.press('Remove')
  await ada.sees('(you)')
  await cy.page.context().setOffline(false)
  await cy.sees('Your latest edits reached nobody')
  await cy.press('Recent changes')
  await cy.sees('added “Soap”')
  const controls = cy.page.locator('main input:enabled, [aria-label^=Edit], [aria-label^=Undo]')
  expect(await controls.count()).toBe(0)

  await cy.press('Close')
  const file = await cy.saveEdits()
  await ada.press('Close')
  await cy.page.goto(await ada.invite('Cy', 'Member'))
  await ada.press('Close')
  await cy.press('Join the list')
  await cy.enter('Add an item', 'Cake')
  await ada.lists('Rent', 'Cake')
  await cy.sees('Up to date')
  await ada.openEdits(file)
  await ada.press('Accept')
  for (const user of [ada, cy]) await user.lists('Rent', 'Soap', 'Cake')
  await ada.press('Recent changes')
  await ada.sees('You accepted an edit that added “Soap”')
}, 600_000)

test('a member who goes on without the owner cuts nobody off', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Tea')
  await ada.press('Share')
  const link = await ada.link('Can edit')
  const widthOf = async (name: string) =>
    (await ada.page.getByRole('button', { name }).boundingBox())?.width ?? NaN
  expect(await widthOf('Replace the link…')).toBeLessThan(await widthOf('Can edit'))
  await ada.press('Close')
  const ben = await newUser(link)
  await ben.sees('Up to date')
  await ben.press('Share', 'Owner gone?', 'Make it my own list')
  await ben.sees('This is the new link')
  await ada.enter('Add an item', 'Milk')
  await ada.lists('Tea', 'Milk')
  await ada.sees('Up to date')
  await ada.page.close()
  await (await newUser(link)).lists('Tea', 'Milk')
})

test('the first screen speaks of iPhones only on an iPhone', async () => {
  const ada = await newUser()
  await ada.sees('Lists for you')
  expect(await ada.page.getByText('iPhone').count()).toBe(0)
  const userAgent = 'Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X)'
  await using iphone = await browser.newPage({ ...phone, userAgent })
  await iphone.goto(url)
  await new ListUser(iphone).sees('On an iPhone')
})

test('a backup file has no link, undoes no later delete, and gives an empty phone a new list', async () => {
  const ada = await newUser()
  await ada.press('You and your devices')
  await ada.enter('Your name', 'Ada')
  await ada.createList('Groceries', 'Milk', 'Tea')
  const photo = { name: 'tea.png', mimeType: 'image/png', buffer: await ada.page.screenshot() }
  await ada.press('Edit Tea')
  await ada.page.locator('dialog input[type=file]').setInputFiles(photo)
  await ada.page.locator('.thumbnail img').waitFor()
  await ada.press('Share')
  const link = await ada.link('Can edit')
  const save = async (user: ListUser): Promise<string> => {
    const [download] = await Promise.all([
      user.page.waitForEvent('download'),
      user.press('List settings', 'Save a backup', 'Close')
    ])
    return download.path()
  }
  await ada.press('Close')
  const file = await save(ada)
  expect(readFileSync(file).includes(new URL(link).hash)).toBe(false)
  expect(readFileSync(file, 'latin1')).not.toMatch(/group-[\da-f]{32}/)
  expect(readFileSync(file).includes('"Ada"')).toBe(true)
  await ada.press('Edit Milk', 'Delete item', 'List settings')
  await ada.page.locator('dialog [type=file]').first().setInputFiles(file)
  await ada.sees('The backup is restored')
  await ada.enter('Add an item', 'Jam')
  await ada.lists('Tea', 'Jam')
  await ada.page.goto(`${url}#/`)
  await ada.sees('New list')
  await ada.page.locator('[type=file]').setInputFiles(file)
  await ada.lists('Tea', 'Jam')

  const next = await newUser()
  await installed(next)
  await next.page.context().setOffline(true)
  await next.page.locator('[type=file]').setInputFiles(join(app, 'public/icon.png'))
  await next.sees('not the backup of a list')
  // The starter of 0.10.0 put the link before the same bytes.
  const buffer = Buffer.concat([Buffer.from(`${link}\n`), readFileSync(file)])
  const oldFile = { name: 'old.backup', mimeType: 'application/octet-stream', buffer }
  await next.page.locator('[type=file]').setInputFiles(oldFile)
  await next.sees('restored as a new list')
  await next.lists('Milk', 'Tea')
  await next.page.getByRole('heading', { name: 'Groceries' }).waitFor()
  await next.page.context().setOffline(false)
  await next.sees('Up to date')
  expect(readFileSync(await save(next)).includes('"Ada"')).toBe(false)

  await next.press('Share')
  const ben = await newUser(await next.link('Can edit'))
  await ben.lists('Milk', 'Tea')
  await ben.page.locator('.thumbnail img').waitFor()
  await ben.sees('Up to date')
  // Ben has only the thumbnail.
  await ben.page.context().setOffline(true)
  await ben.press('List settings', 'Save a backup')
  await ben.sees('No backup was saved')
  const [partial] = await Promise.all([
    ben.page.waitForEvent('download'),
    ben.press('Save without those photos')
  ])
  expect(partial.suggestedFilename()).toContain('photos missing')
})

test('an invitation leaves the address while the page asks, and outlasts a reload', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Tea')
  const link = await ada.invite('Ben', 'Member')
  const ben = await newUser(link)
  await ben.sees('The invitation works only once')
  await ben.page.waitForURL(`${url}#link`)
  await ben.page.goto(link)
  await ben.page.waitForURL(`${url}#link`)
  await ben.page.reload()
  await ben.page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  await ben.press('Copy')
  await ben.sees('Copied')
  expect(await ben.page.evaluate(() => navigator.clipboard.readText())).toBe(link)
  await ben.press('Join the list')
  await ben.lists('Tea')
})

test("the lists are not in the store that the host's apps without a name share", async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Tea')
  const names = (await ada.page.evaluate(() => indexedDB.databases())).map(({ name }) => name)
  expect(names).toContainEqual(expect.stringMatching(/^dynamesh-groups-[\da-f]{16}$/))
  expect(names).not.toContain('dynamesh-groups')
})

test('a newcomer saves no backup before the list has arrived', async () => {
  const ada = await newUser()
  await ada.createList('Flat', 'Tea')
  await ada.press('Share')
  const link = await ada.link('Can edit')
  const ben = await newUser()
  await installed(ben)
  await ben.page.context().setOffline(true)
  await ben.page.goto(link)
  await ben.press('List settings', 'Save a backup')
  await ben.sees('No backup was saved, because the list has not arrived')
})

test('the service worker hides no other page, and refills a cache that was emptied', async () => {
  const ada = await newUser()
  await installed(ada)
  await ada.page.goto(`${url}relay/health`)
  await ada.sees('dynamesh relay')
  await ada.page.evaluate(scope => caches.delete(scope), url)
  await ada.page.goto(url)
  await until(() =>
    ada.page.evaluate(() => caches.match('index.html', { ignoreSearch: true }).then(Boolean))
  )
  await ada.page.context().setOffline(true)
  await ada.page.reload()
  await ada.press('New list')
  await ada.enter('Name', 'Rome')
  await ada.sees('Not connected')
})

test('a new version is offered once all its files are uploaded, and not before', async () => {
  const ada = await newUser()
  await installed(ada)
  const worker = join(app, 'dist/sw.js')
  const released = readFileSync(worker, 'utf8')
  onTestFinished(() => writeFileSync(worker, released))
  // The next version has another title, and one more file. Until that is there, Vite sends the page.
  const added = { url: 'added', integrity: `sha256-${hash('sha256', 'new', 'base64')}` }
  const next = released.replaceAll('"revision":"', '$&next').replace('<title>', '$&next ')
  writeFileSync(worker, next.replace('[{"', `[${JSON.stringify(added)},{"`))
  const update = () =>
    ada.page.evaluate(async () => {
      const registration = await navigator.serviceWorker.ready
      await registration.update()
      const { installing } = registration
      if (installing)
        await new Promise(resolve => installing.addEventListener('statechange', resolve))
      return registration.waiting !== null
    })
  expect(await update()).toBe(false)
  writeFileSync(join(app, 'dist/added'), 'new')
  await until(update)
  await ada.press('Update')
  await ada.page.waitForFunction(() => document.title === 'next my-app')
})

test('its own tests pass', long, async () => {
  expect(await new Shell(app, `${tool('vitest')} run`).succeeds()).toContain('3 passed')
})
