/** Rings of Chromiums that meet at a real relay. `npm run long -- homes` puts them behind NATs. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { createInvite, inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { serveFriendsPage, Visit } from '../../setup/groups/friends-page.ts'
import { openProfile, startBrowser } from '../../setup/launch.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'

const mailboxes = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
afterAll(async () => {
  await relay.stop()
  rmSync(mailboxes, { recursive: true })
})

/** Serves the guide's page. Each name has a browser profile that outlasts its visits. */
async function guidePage(options: { readonly mailbox?: false } = {}) {
  const folder = newFolder('friends')
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const site = await serveFriendsPage(join(folder, 'site'), relay.url, options)
  onTestFinished(() => site.close())
  const visit = async (name: string, address: string): Promise<Visit> => {
    const profile = await openProfile(join(folder, name))
    onTestFinished(() => profile.close())
    return Visit.open(profile, address)
  }
  return { site, visit }
}

test("the guide's list reaches friends whose browsers are never open at once", async () => {
  const { site, visit } = await guidePage()
  const ada = await visit('ada', site.url)
  await ada.add('tea')
  await ada.hasUploaded()
  const link = await ada.link()
  await ada.add('milk')
  await ada.close()

  // Whether the milk has left in time is a race. If it has not, it leaves on her next visit.
  const ben = await visit('ben', link)
  await ben.says('Last synced: ')
  const follower = await Visit.open(ben.page.context(), link)
  await follower.remove('tea')
  await follower.add('jam')
  await follower.hasUploaded()
  await ben.close()

  // An installed page starts without the link, and an anchor is no link.
  const adaAgain = await visit('ada', site.url)
  await adaAgain.lists('milk', 'jam')
  await adaAgain.page.goto(`${site.url}#help`)
  await adaAgain.reload()
  await adaAgain.lists('milk', 'jam')
  await adaAgain.hasUploaded()

  const mover = await Visit.open(adaAgain.page.context(), link)
  await mover.lists('milk', 'jam')
  await mover.page.evaluate('peer.eraseMailbox()')
  for (const tab of [adaAgain, mover]) await tab.says('Mailbox: erased.')
  const newLink = await mover.replaceLink()
  await Promise.all([mover.page.waitForEvent('load'), mover.page.goto(newLink)])
  await mover.lists('milk', 'jam')
  await mover.hasUploaded()
  const visits = [ada, ben, follower, adaAgain, mover]
  expect(visits.flatMap(({ complaints }) => complaints)).toEqual([])
}, 400_000)

test('a first visit shows the list and takes edits before its engine has arrived', async () => {
  const { site, visit } = await guidePage()
  const ada = await visit('ada', site.url)
  await ada.add('tea')
  await ada.add('milk')
  await ada.hasUploaded()

  const ben = await visit('ben', 'about:blank')
  const releaseEngine = site.holdEngine()
  await ben.page.goto(await ada.link(), { waitUntil: 'commit' })
  await ben.lists('tea', 'milk')
  expect(await ben.page.evaluate('peer.status().state')).toBe('starting')
  await ben.page.evaluate(
    'void groups.live().subscribe(({ groups }) => (window.group = groups?.[0]))'
  )
  await ben.remove('tea')
  await ben.add('jam')
  await ben.page.waitForFunction('window.group?.hasUnsentEdits')
  const peerId: unknown = await ben.page.evaluate('peer.peerId')
  const mayLeave = `dispatchEvent(new Event('beforeunload', { cancelable: true }))`
  expect(await ben.page.evaluate(mayLeave)).toBe(false)
  releaseEngine()
  await ben.hasUploaded()
  await ben.page.waitForFunction(mayLeave)
  await ada.lists('milk', 'jam')
  expect(await ben.page.evaluate('peer.peerId')).toBe(peerId)
  expect(ben.complaints).toEqual([])
})

test("without a mailbox, the guide's list outlives its founder, and moves to a new link", async () => {
  const { site, visit } = await guidePage({ mailbox: false })
  const ada = await visit('ada', site.url)
  await ada.add('tea')
  await ada.add('milk')
  await ada.says('Others online: 0. Some edits are only on this device.')
  const link = await ada.link()
  const ben = await visit('ben', link.slice(0, -1))
  await ben.says('This invite link is cut short')
  await ben.page.goto(link)
  await ada.says('Others online: 1. You have no unshared edits.')
  await ada.close()

  await ben.says('Others online: 0.')
  await ben.page.reload()
  await ben.lists('tea', 'milk')
  await ben.says('Last synced: ')
  await ben.remove('milk')
  const cara = await visit('cara', link)
  await cara.add('jam')
  for (const each of [ben, cara]) await each.lists('tea', 'jam')

  const newLink = await ben.replaceLink()
  await Promise.all([ben.page.waitForEvent('load'), ben.page.goto(newLink)])
  await ben.add('cake')
  await cara.says('Others online: 0.')
  await cara.lists('tea', 'jam')
  cara.page.once('dialog', question => void question.accept())
  await Promise.all([cara.page.waitForEvent('load'), cara.page.goto(newLink)])
  await cara.lists('tea', 'jam', 'cake')
  expect([ada, ben, cara].flatMap(({ complaints }) => complaints)).toEqual([])
}, 400_000)

test(
  'after a hundred reloads with edits, a friend returns to the right list',
  { ...long, timeout: 900_000 },
  async () => {
    const { site, visit } = await guidePage({ mailbox: false })
    const ada = await visit('ada', site.url)
    for (const title of ['tea', 'milk']) await ada.add(title)
    const link = await ada.link()
    const firstVisit = await visit('ben', link)
    await firstVisit.lists('tea', 'milk')
    await ada.says('Last synced: ')
    await firstVisit.close()

    const titles = ['milk']
    for (let reload = 1; reload <= 100; reload++) {
      await ada.reload()
      await ada.says('Last synced: ')
      // Each visit is one more writer of the entry that Ben still has in its first version.
      await ada.rename(reload === 1 ? 'tea' : `tea (${reload - 1})`, `tea (${reload})`)
      if (reload % 3 === 0) await ada.remove(titles.pop() ?? '')
      titles.push(`item (${reload})`)
      await ada.add(`item (${reload})`)
    }
    await ada.remove('tea (100)')
    await ada.reload()
    await ada.says('Others online: 0. Some edits are only on this device.')

    const ben = await visit('ben', link)
    for (const each of [ada, ben]) await each.says('Others online: 1. You have no unshared edits.')
    for (const each of [ada, ben]) await each.lists(...titles)
    expect([ada, ben].flatMap(({ complaints }) => complaints)).toEqual([])
  }
)

test('the React hooks show a collection, presence, shared text and the group', async () => {
  const site = await serveTabPage(new URL('browsers-alone/react-app.ts', import.meta.url))
  onTestFinished(() => site.close())
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const invite = createInvite({ relays: relay.url })
  const open = async (query: string): Promise<Page> => {
    const page = await browser.newPage()
    await page.goto(inviteLink(`${site.url}?${query}`, invite))
    return page
  }
  const expectShown = (page: Page, expected: object): Promise<void> =>
    eventually(async () =>
      expect(JSON.parse(await page.getByRole('button').innerText())).toMatchObject(expected)
    )

  const ada = await open('name=Ada')
  await ada.getByRole('button').click()
  await expectShown(ada, {
    online: 0,
    isShared: false,
    firstSync: 'none',
    visitors: ['Ada'],
    likes: 1,
    text: 'Ada'
  })

  const ben = await open('name=Ben')
  await expectShown(ben, { likes: 1, text: 'Ada' })
  await ben.getByRole('button').click()
  const together = { online: 1, isShared: true, visitors: ['Ada', 'Ben'], likes: 2, text: 'BenAda' }
  for (const page of [ada, ben]) await expectShown(page, together)

  await ada.close()
  await ben.reload()
  await ben.getByRole('button').click()
  await expectShown(ben, {
    online: 0,
    isShared: false,
    firstSync: 'complete',
    visitors: ['Ben'],
    likes: 3,
    text: 'BenBenAda'
  })

  // One page with the option uploads what the others have written without it.
  const cara = await open('name=Cara&mailbox')
  const uploaded = { mailbox: 'synced', isInMailbox: true, likes: 3, text: 'BenBenAda' }
  await expectShown(cara, uploaded)
  await Promise.all([ben.close(), cara.close()])
  await expectShown(await open('name=Dan&mailbox'), { ...uploaded, online: 0 })
}, 400_000)
