/**
 * The hooks for links, members and the sync state, in real tabs with a real relay.
 * `p2p-starter.test.ts` has them in an app, under StrictMode.
 */
import { rmSync } from 'node:fs'
import { chromium, type JSHandle, type Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { Group } from '../../../src/entry/groups.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { patienceMs } from '../../setup/patience.ts'
import { serveTabPage } from '../../setup/tab-page.ts'

const mailboxes = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const site = await serveTabPage(new URL('group-hooks/page.ts', import.meta.url))
// The pages of `startBrowser` cannot be set offline.
const browser = await chromium.launch(launchOptions())
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(mailboxes, { recursive: true })
})

async function newTab(address = site.url): Promise<Page> {
  const page = await browser.newPage()
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  onTestFinished(async () => {
    await page.close()
    expect(errors).toEqual([])
  })
  await page.goto(address)
  return page
}

type Rendered<Value> = JSHandle<{ current: Value }>

function eventually(read: () => Promise<unknown>) {
  return expect.poll(read, { timeout: patienceMs })
}

const shown = <Value>(hook: Rendered<Value>) =>
  eventually(() => hook.evaluate(({ current }) => current))
const run = (hook: Rendered<{ run: () => Promise<boolean> }>) =>
  hook.evaluate(({ current }) => current.run())
const groupsOf = (page: Page) => page.evaluate(() => hooksTab.groups.list())
const statusOf = (page: Page) =>
  page.evaluateHandle(() => hooksTab.renderInGroup(hooksTab.useGroupStatus))
const synced = async (page: Page) => shown(await statusOf(page)).toMatchObject({ word: 'synced' })

const write = (page: Page, id: string, note: string) =>
  page.evaluate(
    async ([item, value]) => {
      const [group] = (await hooksTab.groups.list()) as [Group]
      await hooksTab.notesOf(await hooksTab.groups.open(group.id)).update(item, () => value)
    },
    [id, note] as const
  )

async function owner() {
  const ada = await newTab()
  const { id, link } = await ada.evaluate(async relays => {
    const group = await hooksTab.groups.create({ name: 'Flat', relays })
    return { id: group.id, link: hooksTab.inviteLink(location.href, group.invite) }
  }, relay.url)
  await synced(ada)
  return { ada, id, link }
}

async function member(link: string): Promise<Page> {
  const page = await newTab()
  await page.evaluate(address => hooksTab.groups.join(address), link)
  await synced(page)
  return page
}

test('useLinkOpening claims an invitation only after a yes, and tries again after an error', async () => {
  const { ada, id } = await owner()
  const { link } = await ada.evaluate(
    groupId => hooksTab.groups.people.invite(groupId, { name: 'Ben', page: location.href }),
    id
  )
  const opening = async () => {
    const page = await newTab(link)
    const hook = await page.evaluateHandle(() => {
      const { groups, render, useLinkOpening } = hooksTab
      const address = location.href
      return render(() =>
        useLinkOpening(groups, address, group => (location.hash = group ? 'joined' : 'declined'))
      )
    })
    await shown(hook).toMatchObject({ question: 'invitation' })
    const answer = (isAccepted: boolean) =>
      hook.evaluate(({ current }, given) => current.answer(given), isAccepted)
    return { page, hook, answer }
  }
  const preview = await opening()
  await preview.answer(false)
  await preview.page.waitForURL(/#declined$/)
  expect(await groupsOf(preview.page)).toEqual([])

  const ben = await opening()
  await ben.page.context().setOffline(true)
  await ben.answer(true)
  await shown(ben.hook).toMatchObject({ error: expect.any(Error) as Error })
  await ben.page.context().setOffline(false)
  await ben.answer(true)
  await ben.page.waitForURL(/#joined$/)
  expect(await groupsOf(ben.page)).toHaveLength(1)
})

test('usePageLink follows the address, and useBackgroundSync waits until the link is gone', async () => {
  const { ada, link } = await owner()
  const ben = await member(link)
  await ben.goto('about:blank')
  await write(ada, 'tea', 'Buy tea')
  await synced(ada)
  await ben.goto(link)
  const hook = await ben.evaluateHandle(() => {
    const { groups, render, useBackgroundSync, usePageLink } = hooksTab
    const sync = groups.sync.bind(groups)
    let syncs = 0
    groups.sync = () => {
      syncs += 1
      return sync()
    }
    return render(() => ({
      link: usePageLink(),
      unsynced: useBackgroundSync(groups, undefined).length,
      hasSynced: () => syncs > 0
    }))
  })
  expect(await hook.evaluate(({ current }) => [current.link, current.hasSynced()])).toEqual([
    link,
    false
  ])
  await ben.waitForURL(`${site.url}#link`)
  await ben.evaluate(() => (location.hash = '/'))
  await eventually(() => groupsOf(ben)).toMatchObject([{ hasNews: true }])
  await shown(hook).toMatchObject({ link: undefined, unsynced: 0 })
  await ben.context().setOffline(true)
  // The browser may announce that it is offline before its requests fail.
  await ben.evaluate(() => dispatchEvent(new Event('offline')))
  await shown(hook).toMatchObject({ unsynced: 1 })
})

const replacementOf = (page: Page) =>
  page.evaluateHandle(() =>
    hooksTab.renderInGroup((group, peer) => ({
      ...hooksTab.useLinkReplacement(hooksTab.groups, group, peer),
      ...hooksTab.useShareLinks(group, peer, location.href)
    }))
  )

test("useShareLinks follows an owner's useLinkReplacement, and a viewer's link is withdrawn", async () => {
  const { ada, link } = await owner()
  const adas = await replacementOf(ada)
  await shown(adas).toMatchObject({ effect: 'members follow', edit: link, isWithdrawn: false })
  const view = await adas.evaluate(({ current }) => current.view)
  const cy = await member(view)
  await shown(await replacementOf(cy)).toMatchObject({
    effect: 'splits off',
    edit: undefined,
    view
  })
  expect(await run(adas)).toBe(true)
  await shown(adas).not.toMatchObject({ edit: link })
  await cy.reload()
  await shown(await replacementOf(cy)).toMatchObject({ isWithdrawn: true })
})

test('useLinkReplacement warns if the old links of a group without an owner would stay', async () => {
  const page = await newTab()
  const link = await page.evaluate(async relays => {
    const address = hooksTab.inviteLink(location.href, hooksTab.createInvite({ relays }))
    await hooksTab.groups.join(address)
    return address
  }, relay.url)
  const hook = await replacementOf(page)
  await page.context().setOffline(true)
  expect(await run(hook)).toBe(false)
  await shown(hook).toMatchObject({ effect: 'cuts off', risk: 'old links stay', edit: link })
  expect(await run(hook)).toBe(true)
  await shown(hook).not.toMatchObject({ edit: link })
  await shown(hook).toMatchObject({ effect: 'cuts off', risk: undefined })
})

test('useRosterChange forces a call only after it has reported the risk', async () => {
  const page = await newTab()
  const changeThatFails = (details: { needsForce?: true }) =>
    page.evaluateHandle(given => {
      const { render, StoreError, useRosterChange } = hooksTab
      const error = new StoreError('ERR_MAILBOX', 'The mailbox is away.', { details: given })
      return render(() =>
        useRosterChange(({ force }) => (force ? Promise.resolve() : Promise.reject(error)))
      )
    }, details)
  const forcible = await changeThatFails({ needsForce: true })
  expect(await run(forcible)).toBe(false)
  await shown(forcible).toMatchObject({ risk: 'unread edits' })
  expect(await run(forcible)).toBe(true)
  const other = await changeThatFails({})
  await expect(run(other)).rejects.toThrow('The mailbox is away.')
  await expect(run(other)).rejects.toThrow('The mailbox is away.')
})

const forgettingOf = (page: Page) =>
  page.evaluateHandle(() =>
    hooksTab.renderInGroup(({ id }) => hooksTab.useForgetting(hooksTab.groups, id))
  )

test('useGroupStatus shows a stuck edit, and useForgetting warns an owner and an offline device', async () => {
  const { ada, link } = await owner()
  const ben = await member(link)
  await ada.reload()
  await synced(ada)
  const adas = await forgettingOf(ada)
  expect(await run(adas)).toBe(false)
  await shown(adas).toMatchObject({ risk: 'no owner' })

  await ada.goto('about:blank')
  await ben.context().setOffline(true)
  await write(ben, 'tea', 'Buy tea')
  await shown(await statusOf(ben)).toMatchObject({ tone: 'warning', hasStuckEdits: true })
  const bens = await forgettingOf(ben)
  expect(await run(bens)).toBe(false)
  await shown(bens).toMatchObject({ risk: 'offline' })
  expect(await run(bens)).toBe(true)
  expect(await groupsOf(ben)).toEqual([])
})

test('the browser asks before it closes a page, but only while an edit is not on the disk', async () => {
  const { ada } = await owner()
  const mayClose = () =>
    ada.evaluate(() => dispatchEvent(new Event('beforeunload', { cancelable: true })))
  await eventually(mayClose).toBe(true)
  const stalled = await ada.evaluateHandle(async () => {
    const [group] = (await hooksTab.groups.list()) as [Group]
    const notes = hooksTab.notesOf(await hooksTab.groups.open(group.id))
    const resume = await hooksTab.stallDisk()
    return { resume, written: notes.update('tea', () => 'Buy tea') }
  })
  await eventually(mayClose).toBe(false)
  await stalled.evaluate(({ resume, written }) => {
    resume()
    return written
  })
  await eventually(mayClose).toBe(true)
})

test("useSharedName gives a guest the founder's name, and cuts a long one", async () => {
  const { ada, link } = await owner()
  const ben = await member(link)
  for (const page of [ben, ada])
    await page.evaluate(() =>
      hooksTab.renderInGroup((group, peer) => {
        const options = { collection: hooksTab.notesOf(peer), lengthMax: 8, onError: reportError }
        hooksTab.useSharedName(hooksTab.groups, group, options)
      })
    )
  await eventually(() => groupsOf(ben)).toMatchObject([{ name: 'Flat' }])
  await write(ben, 'name', 'Our flat in Rome')
  await eventually(() => groupsOf(ada)).toMatchObject([{ name: 'Our flat' }])
})

async function guestIdAt(page: Page): Promise<string> {
  const guest = await page.evaluateHandle(() =>
    hooksTab.renderInGroup(
      (_group, peer) => hooksTab.usePeople(hooksTab.groups, peer)?.members[1]?.id ?? ''
    )
  )
  await shown(guest).not.toBe('')
  return guest.evaluate(({ current }) => current)
}

test('the peer of a removed person stops when she takes an invitation', async () => {
  const { ada, id, link } = await owner()
  const ben = await member(link)
  const peer = await ben.evaluateHandle(async () => {
    const [group] = (await hooksTab.groups.list()) as [Group]
    return hooksTab.groups.open(group.id)
  })
  const invitation = await ada.evaluate(
    async ([groupId, personId]) => {
      await hooksTab.groups.people.remove(groupId, personId)
      return hooksTab.groups.people.invite(groupId, { name: 'Ben', page: location.href })
    },
    [id, await guestIdAt(ada)] as const
  )
  await ben.evaluate(address => hooksTab.groups.join(address), invitation.link)
  await eventually(() => peer.evaluate(old => old.status().state)).toBe('stopped')
})

test('useUnsentEdits has the edit of a removed person until she discards it', async () => {
  const { ada, id, link } = await owner()
  const ben = await member(link)
  const unsent = await ben.evaluateHandle(() =>
    hooksTab.renderInGroup((group, peer) => {
      const { groups, notesOf, useUnsentEdits, valueOfEdit } = hooksTab
      const { edits, discard } = useUnsentEdits(groups, group, reportError) ?? {}
      return { notes: edits?.map(edit => valueOfEdit(notesOf(peer), edit)), discard }
    })
  )
  const benId = await guestIdAt(ada)
  await ada.goto('about:blank')
  await ben.context().setOffline(true)
  await write(ben, 'tea', 'Buy tea')
  await shown(unsent).toMatchObject({ notes: undefined })
  await ada.goto(site.url)
  await ada.evaluate(ids => hooksTab.groups.people.remove(...ids), [id, benId] as const)
  await ben.context().setOffline(false)
  await ben.evaluate(() => hooksTab.groups.sync())
  await shown(unsent).toMatchObject({ notes: ['Buy tea'] })
  const forgetting = await forgettingOf(ben)
  expect(await run(forgetting)).toBe(false)
  await shown(forgetting).toMatchObject({ risk: 'unsent edits' })
  await unsent.evaluate(({ current }) => current.discard?.())
  await shown(unsent).toMatchObject({ notes: undefined })
})
