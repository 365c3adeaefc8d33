/** `dynamesh/groups` in real tabs, with a real relay. `p2p-starter.test.ts` has its React hooks. */
import { rmSync } from 'node:fs'
import type { BrowserContext, Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { Group } from '../../../src/entry/groups.ts'
import {
  counter,
  createInvite,
  createPeer,
  inviteLink,
  readOnlyInvite,
  replaceInvite,
  type Invite,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { until } from '../../setup/until.ts'

const mailboxes = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const site = await serveTabPage(new URL('device/page.ts', import.meta.url))
const browser = await startBrowser()
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(mailboxes, { recursive: true })
})

async function newTab(device?: BrowserContext): Promise<Page> {
  const context = device ?? (await browser.newContext())
  const page = await context.newPage()
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  onTestFinished(async () => {
    await context.close()
    expect(errors).toEqual([])
  })
  await page.goto(site.url)
  return page
}

/** The page runs no further code, not even for `pagehide`. Returns a new tab of its device. */
async function killed(page: Page): Promise<Page> {
  const session = await page.context().newCDPSession(page)
  await session.send('Emulation.setScriptExecutionDisabled', { value: true })
  await page.close()
  const next = await newTab(page.context())
  await until(() => next.evaluate(async () => (await navigator.locks.query()).held?.length === 0))
  return next
}

const newInvite = (): Invite => createInvite({ relays: relay.url })
const linkOf = (invite: Invite): string => inviteLink(site.url, invite)
const list = (page: Page) => page.evaluate(() => groupsTab.groups.list())
const create = (page: Page, relays = relay.url) =>
  page.evaluate(url => groupsTab.groups.create({ name: 'Rome', relays: url }), relays)
const join = async (page: Page, invite: Invite) =>
  (await page.evaluate(link => groupsTab.groups.join(link), linkOf(invite))) as Group
const open = (page: Page, { id }: Group) =>
  page.evaluateHandle(own => groupsTab.groups.open(own), id)
const sync = (page: Page) =>
  page.evaluate(async () => {
    groupsTab.started.length = 0
    const [unsynced] = await Promise.all([groupsTab.groups.sync(), groupsTab.groups.sync()])
    return { unsynced, started: groupsTab.started }
  })

async function likeOffline(page: Page, group: Group): ReturnType<typeof open> {
  const opened = await open(page, group)
  await opened.evaluate(peer => {
    peer.cutNetwork(true)
    return groupsTab.like(peer)
  })
  return opened
}

/** A friend's short visit. Returns the likes that she has found. */
async function visit(invite: Invite, { likes = false } = {}): Promise<number | undefined> {
  await using peer = await createPeer({ ...invite, storage: 'memory', mailbox: true })
  await until(() => peer.group().snapshot().mailbox === 'synced')
  const counters = peer.collection('likes', { of: counter() })
  const { value } = await counters.get('trip')
  if (likes) await counters.update('trip', (count = 0) => count + 1)
  await until(() => peer.group().snapshot().isInMailbox)
  return value
}

test('a founder is whole at once, an invited device waits, and all tabs have one list', async () => {
  const page = await newTab()
  const other = await newTab(page.context())
  await other.evaluate(() => void groupsTab.groups.live().subscribe(() => undefined))
  const shown = () => other.evaluate(() => groupsTab.groups.live().snapshot().groups)
  const own = await create(page)
  const invite = newInvite()
  const [invited, again] = await Promise.all([join(page, invite), join(other, invite)])
  expect(again).toEqual(invited)
  expect([own.isWaiting, invited.isWaiting]).toEqual([false, true])
  expect(await join(page, readOnlyInvite(invite))).toEqual(invited)
  expect(await page.evaluate(() => groupsTab.groups.join('#/trips/7'))).toBeUndefined()
  await expect.poll(shown).toEqual([invited, own])

  await open(page, invited)
  expect(await page.evaluate(() => groupsTab.persistRequests)).toBe(0)
  await visit(invite, { likes: true })
  // This device has written nothing, and may now have the last copy.
  await expect.poll(() => page.evaluate(() => groupsTab.persistRequests)).toBe(1)
  await likeOffline(page, own)
  await expect.poll(shown).toMatchObject([{ ...own, hasUnsentEdits: true }, { isWaiting: false }])
})

test('a group arrives although all its devices have joined by a link', async () => {
  const invite = newInvite()
  const [ada, ben] = [await newTab(), await newTab()]
  const opened = await open(ada, await join(ada, invite))
  await opened.evaluate(peer => groupsTab.like(peer))
  await opened.evaluate(peer => peer.sent({ shared: true }).then(() => peer.stop()))
  await open(ben, await join(ben, invite))
  await expect.poll(() => list(ben)).toMatchObject([{ isWaiting: false }])
})

test('a home screen runs only the peers with news or unsent edits, also after a kill', async () => {
  const first = await newTab()
  const [quiet, busy] = [newInvite(), newInvite()]
  await visit(quiet, { likes: true })
  await join(first, quiet)
  const viewed = await join(first, readOnlyInvite(busy))
  const edited = await create(first)
  expect(await sync(first)).toEqual({ unsynced: [], started: [quiet.cluster] })
  await likeOffline(first, edited)
  const page = await killed(first)
  expect((await list(page)).map(group => group.hasUnsentEdits)).toEqual([true, false, false])
  expect(await sync(page)).toEqual({ unsynced: [], started: [edited.invite.cluster] })
  expect(await visit(edited.invite)).toBe(1)

  await visit(busy, { likes: true })
  expect(await sync(page)).toEqual({ unsynced: [], started: [viewed.invite.cluster] })
  expect(await sync(page)).toEqual({ unsynced: [], started: [] })
  expect(await list(page)).toMatchObject([
    { hasNews: false, hasUnsentEdits: false },
    { hasNews: true, isWaiting: false, isReadOnly: true },
    { hasNews: true, isWaiting: false }
  ])
  await open(page, viewed)
  expect((await list(page))[0]).toMatchObject({ id: viewed.id, hasNews: false })
})

test('a home screen fills the mailbox of a new relay', long, async () => {
  const folder = newFolder('mailboxes')
  const next = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: folder })
  onTestFinished(() => next.stop().then(() => rmSync(folder, { recursive: true })))
  const page = await newTab()
  const invite = newInvite()
  await visit(invite, { likes: true })
  await join(page, invite)
  await sync(page)
  const moved = await join(page, { ...invite, relays: [next.url] })
  expect(await sync(page)).toEqual({ unsynced: [], started: [invite.cluster] })
  expect(await visit(moved.invite)).toBe(1)
  expect((await sync(page)).started).toEqual([])
})

test("a link with a stranger's relay is opened only if the user agrees", async () => {
  const page = await newTab()
  const asked: string[] = []
  page.on('dialog', dialog => {
    asked.push(dialog.message())
    void (asked.length === 1 ? dialog.dismiss() : dialog.accept())
  })
  // A join contacts no relay, and this name is reserved, so it never resolves.
  const relays = ['https://relay.invalid']
  expect(await join(page, { ...newInvite(), relays })).toBeUndefined()
  expect(await list(page)).toEqual([])
  for (const invite of [newInvite(), newInvite()]) await join(page, { ...invite, relays })
  expect(await list(page)).toHaveLength(2)
  expect(asked).toEqual([1, 2].map((): unknown => expect.stringContaining('relay.invalid')))
})

test('an app with a name shares no group and no data with its neighbour', async () => {
  const page = await newTab()
  const group = await create(page)
  await likeOffline(page, group)
  const found = await page.evaluate(async link => {
    const named = groupsTab.openGroups({ name: '/trips/' })
    const before = await named.list()
    const { id, hasUnsentEdits } = (await named.join(link)) as Group
    await named.forget(id)
    return { before, hasUnsentEdits }
  }, linkOf(group.invite))
  expect(found).toEqual({ before: [], hasUnsentEdits: false })
  expect(await list(page)).toEqual([{ ...group, hasUnsentEdits: true }])
})

test('an edit that a neighbour has sent to its own relay still goes to the relay of the app', async () => {
  const folder = newFolder('mailboxes')
  const other = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: folder })
  onTestFinished(() => other.stop().then(() => rmSync(folder, { recursive: true })))
  const first = await newTab()
  const invite = newInvite()
  await visit(invite, { likes: true })
  const group = await join(first, invite)
  await sync(first)
  await likeOffline(first, group)
  const page = await killed(first)
  await page.evaluate(relays => groupsTab.openGroups({ relays }).sync(), other.url)
  expect(await sync(page)).toEqual({ unsynced: [], started: [invite.cluster] })
  expect(await visit(invite)).toBe(2)
  expect((await sync(page)).started).toEqual([])
})

test('blockedRelays is refused if it would not block what it names', async () => {
  const page = await newTab()
  const openWith = (options: { relays?: string; blockedRelays: string }) =>
    page.evaluate(given => void groupsTab.openGroups(given), options)
  const { url } = relay
  await expect(openWith({ relays: url, blockedRelays: 'old:4310' })).rejects.toThrow('takes URLs')
  await expect(openWith({ relays: url, blockedRelays: url })).rejects.toThrow('other relays')
  await expect(openWith({ blockedRelays: url })).rejects.toThrow('needs the option relays')
})

test('a sync starts no peer for a dropped relay whose mailbox has nothing new', async () => {
  const page = await newTab()
  const group = await create(page)
  await (await likeOffline(page, group)).evaluate(peer => peer.stop())
  await sync(page)
  const next = await startRelay({ port: 0, mailboxes: await temporaryFolder() })
  onTestFinished(() => next.stop())
  const startedBySync = await page.evaluate(
    async ({ relays, id }) => {
      const groups = groupsTab.watchedGroups({ relays })
      await groups.sync()
      // The dropped relay has no mailbox at all for the new link.
      await groups.replaceLink(id)
      await groups.sync()
      groupsTab.started.length = 0
      await groups.sync()
      return groupsTab.started
    },
    { relays: next.url, id: group.id }
  )
  expect(startedBySync).toEqual([])
})

test('a home screen leaves a group to a tab that answers, and takes it from a suspended one', async () => {
  const suspended = await newTab()
  const group = await create(suspended)
  await likeOffline(suspended, group)
  const page = await newTab(suspended.context())
  expect(await sync(page)).toEqual({ unsynced: [], started: [] })
  const session = await suspended.context().newCDPSession(suspended)
  await session.send('Debugger.enable')
  await Promise.all([
    new Promise(resolve => session.once('Debugger.paused', resolve)),
    session.send('Debugger.pause')
  ])
  expect((await sync(page)).unsynced).toEqual([])
  expect(await visit(group.invite)).toBe(1)
})

test('a page that returns from the back/forward cache reads the changes that it has missed', async () => {
  const home = await newTab()
  await create(home)
  await home.evaluate(() => void groupsTab.groups.live().subscribe(() => undefined))
  const shown = () => home.evaluate(() => groupsTab.groups.live().snapshot().groups?.length)
  await expect.poll(shown).toBe(1)
  const other = await newTab(home.context())
  // WebKit drops these messages. Chromium would evict the page from its cache instead.
  await other.evaluate(() => void (BroadcastChannel.prototype.postMessage = () => undefined))
  await create(other)
  await home.evaluate(() => dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true })))
  await expect.poll(shown).toBe(2)
})

test('a known link opens its group although no record can be written', async () => {
  const page = await newTab()
  const group = await create(page)
  await page.evaluate(() => {
    const put = Reflect.get(IDBObjectStore.prototype, 'put')
    IDBObjectStore.prototype.put = function (...input) {
      if (this.name === 'groups') throw new DOMException('full', 'QuotaExceededError')
      return put.apply(this, input)
    }
  })
  await expect(create(page)).rejects.toThrow('dynamesh-groups')
  const opened = await open(page, await join(page, group.invite))
  expect(await opened.evaluate(peer => peer.cluster)).toBe(group.invite.cluster)
})

test('a member who gets both forms of a new link has the group once', long, async () => {
  const page = await newTab()
  const { id, invite } = await create(page)
  const next = replaceInvite(invite)
  await join(page, readOnlyInvite(next))
  await page.evaluate(
    link => groupsTab.groups.join(link, { confirmReplacement: () => true }),
    linkOf(next)
  )
  expect(await list(page)).toMatchObject([{ id, invite: next }])
})

test('the option founder is stored, and tells of no sync', async () => {
  const page = await newTab()
  const progressWith = (options: PeerOptions) =>
    page.evaluate(async given => {
      const peer = await groupsTab.createPeer(given)
      await groupsTab.like(peer)
      const { firstSync, syncedAt } = peer.group().snapshot()
      await peer.stop()
      return [firstSync, syncedAt]
    }, options)
  // A mailbox would give the founder a real sync, sooner or later.
  const options = { ...newInvite(), storage: 'trip', mailbox: false }
  expect(await progressWith({ ...options, founder: true })).toEqual(['complete', undefined])
  expect(await progressWith(options)).toEqual(['complete', undefined])
})

test('joining takes over the data of a page that called createPeer itself', async () => {
  const page = await newTab()
  const invite = newInvite()
  await page.evaluate(async given => {
    const peer = await groupsTab.createPeer({ ...given, storage: given.cluster, mailbox: false })
    await groupsTab.like(peer)
    await peer.stop()
  }, invite)
  const { id, hasUnsentEdits } = await join(page, invite)
  expect(hasUnsentEdits).toBe(true)
  await page.evaluate(own => groupsTab.groups.forget(own), id)
  expect(await list(page)).toEqual([])
  expect(await visit(invite)).toBe(1)
})

test('a group with an edit that cannot be sent is forgotten only by force, and in all tabs', async () => {
  const bare = await startRelay({ port: 0, host: '127.0.0.1' })
  onTestFinished(() => bare.stop())
  const page = await newTab()
  const group = await create(page, bare.url)
  const unsynced = [{ id: group.id, problem: expect.stringContaining('keeps no mailboxes') }]
  expect(await sync(page)).toEqual({ unsynced, started: [] })
  const other = await open(await newTab(page.context()), group)
  await other.evaluate(peer => groupsTab.like(peer))
  const forget = (force: boolean) =>
    page.evaluate(([id, options]) => groupsTab.groups.forget(id, options), [
      group.id,
      { force }
    ] as const)
  await expect(forget(false)).rejects.toThrow('only on this device')
  expect(await other.evaluate(peer => groupsTab.likes(peer))).toBe(1)
  await forget(true)
  await until(() => other.evaluate(peer => peer.stopped().snapshot()?.code))
  await expect
    .poll(() => page.evaluate(() => indexedDB.databases()))
    .toEqual([{ name: 'dynamesh-groups', version: 1 }])
  await expect(open(page, group)).rejects.toThrow('no group with that id')
})

test('a new link moves data only when confirmed, and a move that was killed is finished', async () => {
  const first = await newTab()
  const group = await create(first)
  await likeOffline(first, group)
  const second = await killed(first)
  const next = replaceInvite(group.invite)
  await expect(join(second, next)).rejects.toThrow('needs confirmReplacement')
  const declined = await second.evaluate(link => {
    const { groups } = groupsTab
    return groups.join(link, { confirmReplacement: () => groups.sync().then(() => false) })
  }, linkOf(next))
  expect(declined).toBeUndefined()
  expect(await list(second)).toEqual([{ ...group, hasUnsentEdits: true }])

  await second.evaluate(
    ([link, cluster]) => {
      groupsTab.hangingCluster = cluster
      void groupsTab.groups.join(link, { confirmReplacement: () => true })
    },
    [linkOf(next), next.cluster] as const
  )
  await until(() => second.evaluate(() => groupsTab.started.includes(groupsTab.hangingCluster)))
  const page = await killed(second)
  expect(await list(page)).toMatchObject([{ id: group.id, invite: next, hasUnsentEdits: true }])
  expect((await sync(page)).unsynced).toEqual([])
  expect([await visit(next), await visit(group.invite)]).toEqual([1, undefined])
  expect(await join(page, group.invite)).toMatchObject({ invite: next, hasUnsentEdits: false })
})

test('a successor that nobody has confirmed does not take the place of the real link', async () => {
  const page = await newTab()
  const real = newInvite()
  const madeUp = await join(page, replaceInvite(real))
  const joined = await join(page, real)
  expect(linkOf(joined.invite)).toBe(linkOf(real))
  expect(joined.id).not.toBe(madeUp.id)
  expect(await join(page, readOnlyInvite(real))).toMatchObject({ id: joined.id })
})

test('edits under an old link that was opened after the new one can still move', async () => {
  const page = await newTab()
  const old = newInvite()
  const next = replaceInvite(old)
  await visit(next, { likes: true })
  const known = await join(page, next)
  const edited = await join(page, old)
  const opened = await likeOffline(page, edited)
  const answer = (isTrusted: boolean) =>
    page.evaluate(
      ([link, given]) => groupsTab.groups.join(link, { confirmReplacement: () => given }),
      [linkOf(next), isTrusted] as const
    )
  expect([await join(page, next), await answer(false)]).toEqual([known, known])
  await answer(true)
  expect(await list(page)).toMatchObject([{ id: edited.id, invite: next }])
  // The peer has followed the link, still offline, and `sync` leaves an open group to its peer.
  await expect.poll(() => opened.evaluate(peer => peer.cluster)).toBe(next.cluster)
  await opened.evaluate(peer => peer.stop())
  expect((await sync(page)).unsynced).toEqual([])
  expect(await visit(next)).toBe(2)
})

test('a group that is open while the site is cleared is remembered again', long, async () => {
  const page = await newTab()
  const group = await create(page)
  const opened = await open(page, group)
  await opened.evaluate(peer => groupsTab.like(peer))
  await until(() => opened.evaluate(peer => peer.group().snapshot().isInMailbox))
  const session = await page.context().newCDPSession(page)
  const { origin } = new URL(site.url)
  await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' })
  await expect.poll(() => opened.evaluate(peer => groupsTab.likes(peer))).toBe(1)
  await expect.poll(() => list(page)).toMatchObject([{ id: group.id, invite: group.invite }])
})
