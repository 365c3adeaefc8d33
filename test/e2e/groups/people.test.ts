/** The option `people` in real tabs, with real relays. `simulated/groups/people` has its rules. */
import { rmSync } from 'node:fs'
import type { Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { Group } from '../../../src/entry/groups.ts'
import { createPeer, inviteLink, text, type Invite } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { until } from '../../setup/until.ts'

const folder = newFolder('mailboxes')
const relayIn = (name: string) =>
  startRelay({ port: 0, host: '127.0.0.1', mailboxes: `${folder}/${name}` })
const [relay, otherRelay] = [await relayIn('one'), await relayIn('other')]
const site = await serveTabPage(new URL('people/page.ts', import.meta.url))
const browser = await startBrowser()
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop(), otherRelay.stop()])
  rmSync(folder, { recursive: true })
})

async function deviceOf(name: string): Promise<Page> {
  const page = await browser.newPage()
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  onTestFinished(async () => {
    await page.close()
    expect(errors).toEqual([])
  })
  await page.goto(site.url)
  await page.evaluate(own => peopleTab.groups.people.setName(own), name)
  return page
}

const list = (page: Page) => page.evaluate(() => peopleTab.groups.list())
const latest = async (page: Page) => (await list(page))[0] as Group
const sync = (page: Page) => page.evaluate(() => peopleTab.groups.sync())
const create = (page: Page, name = 'Flat') =>
  page.evaluate(options => peopleTab.groups.create(options), { name, relays: relay.url })
const join = (page: Page, invite: Invite) =>
  page.evaluate(link => peopleTab.groups.join(link), inviteLink(site.url, invite))
const visit = async (page: Page, item?: string) =>
  page.evaluate(given => peopleTab.visit(given.id, given.item), { ...(await latest(page)), item })

async function member(name: string, invite: Invite, item?: string) {
  const page = await deviceOf(name)
  await join(page, invite)
  const { members } = await visit(page, item)
  return { page, id: members.find(({ isSelf }) => isSelf)?.id ?? '' }
}

async function change(page: Page, call: 'remove' | 'handOver' | 'moveToRelays', target: string) {
  const { id } = await latest(page)
  await page.evaluate(given => peopleTab.groups.people[given.call](given.id, given.target), {
    id,
    call,
    target
  })
}

async function link(first: Page, second: Page, answer = true) {
  const url = await first.evaluate(() => peopleTab.groups.people.deviceLink(location.href))
  return second.evaluate(
    given => peopleTab.groups.people.linkDevice(given.url, { confirm: () => given.answer }),
    { url, answer }
  )
}

test('after a removal an open page follows, and a first visit stores nothing of the old link', async () => {
  const ada = await deviceOf('Ada')
  const { invite } = await create(ada)
  await visit(ada, 'tea')
  const [ben, cy] = [await member('Ben', invite), await member('Cy', invite, 'milk')]
  const open = await ben.page.evaluateHandle(
    ({ id }) => peopleTab.synced(id),
    await latest(ben.page)
  )
  await cy.page.evaluateHandle(({ id }) => peopleTab.synced(id), await latest(cy.page))
  await until(() => open.evaluate(peer => peer.group().snapshot().online.length === 1))
  const tablet = await deviceOf('')
  await link(ben.page, tablet)
  await expect(change(ben.page, 'remove', cy.id)).rejects.toThrow(/owner/)

  await change(ada, 'remove', cy.id)
  await until(() => open.evaluate((peer, old) => peer.cluster !== old, invite.cluster))
  // Until Cy's own page has read the roster, it shares what it has with anybody at the old link.
  await until(async () => (await latest(cy.page)).isRemoved)
  await using modified = await createPeer({ ...invite, storage: 'memory', mailbox: true })
  const forged = modified.collection('items', { of: text() })
  await modified.refillMailbox()
  await forged.put('forged', 'forged')
  await until(() => modified.group().snapshot().isInMailbox)

  expect(await visit(tablet, 'secret')).toMatchObject({
    items: ['milk', 'secret', 'tea'],
    members: [
      { name: 'Ada', isOwner: true },
      { name: 'Ben', isSelf: true }
    ]
  })
  const removed = await tablet.evaluate(
    async ({ id, personId }) => {
      await using peer = await peopleTab.synced(id)
      const people = peopleTab.groups.people.of(peer)
      await new Promise(resolve => people.subscribe(known => known && resolve(known)))
      return people.snapshot()?.personOf(personId)
    },
    { id: (await latest(tablet)).id, personId: cy.id }
  )
  expect(removed).toMatchObject({ name: 'Cy', isMember: false })
  expect((await forged.entries()).entries.map(({ id }) => id)).toEqual(['forged'])
  await cy.page.reload()
  expect(await sync(cy.page)).toMatchObject([
    { problem: expect.stringContaining('no longer') as string }
  ])
  expect(await latest(cy.page)).toMatchObject({ isRemoved: true, isReadOnly: true, invite })
})

test('no link gives a member another roster, or leads him back to an old relay', async () => {
  const ada = await deviceOf('Ada')
  const { invite } = await create(ada)
  const ben = await member('Ben', invite, 'tea')
  const forged = { ...invite, roster: 'e'.repeat(64), relays: [otherRelay.url] }
  expect((await join(ben.page, forged))?.invite).toEqual(invite)

  await change(ada, 'moveToRelays', otherRelay.url)
  const moved = (await latest(ada)).invite
  expect(moved.relays).toEqual([otherRelay.url])
  await ben.page.evaluate(id => peopleTab.forgeSignatures(id), invite.roster)
  expect((await sync(ben.page))[0]?.problem).toContain('forged')
  await ben.page.reload()
  for (const opened of [moved, invite, forged])
    expect((await join(ben.page, opened))?.invite).toEqual(moved)
  await visit(ben.page, 'milk')
  expect((await visit(ada)).items).toEqual(['milk', 'tea'])
})

test(
  'linked devices share their groups and labels, and one forgets only its own copy',
  long,
  async () => {
    const [phone, laptop] = [await deviceOf('Ada'), await deviceOf('')]
    const names = async (page: Page) => (await list(page)).map(({ name }) => name).toSorted()
    const flat = await create(phone)
    await create(laptop, 'Rome')
    expect(await link(phone, laptop, false)).toBe(false)
    expect(await names(laptop)).toEqual(['Rome'])
    await link(phone, laptop)
    await phone.evaluate(id => peopleTab.groups.rename(id, 'Home'), flat.id)
    for (const page of [phone, laptop]) {
      expect(await sync(page)).toEqual([])
      expect(await names(page)).toEqual(['Home', 'Rome'])
    }
    await phone.evaluate(id => peopleTab.groups.forget(id), flat.id)
    for (const page of [phone, laptop, phone]) await sync(page)
    expect([await names(phone), await names(laptop)]).toEqual([['Rome'], ['Home', 'Rome']])
  }
)

test(
  'a group from before the option keeps its data, and gets an owner by a new link',
  long,
  async () => {
    const ada = await deviceOf('Ada')
    const { id, invite } = await ada.evaluate(async relays => {
      const group = await peopleTab.withoutPeople.create({ relays })
      await using peer = await peopleTab.withoutPeople.open(group.id)
      await peopleTab.itemsOf(peer).put('tea', 'tea')
      return group
    }, relay.url)
    const ben = await member('Ben', invite, 'milk')
    await expect(change(ada, 'remove', ben.id)).rejects.toThrow(/no owner/)
    const owned = await ada.evaluate(own => peopleTab.groups.replaceLink(own), id)
    await expect(join(ben.page, owned.invite)).rejects.toThrow(/confirmReplacement/)
    await ben.page.evaluate(
      url => peopleTab.groups.join(url, { confirmReplacement: () => true }),
      inviteLink(site.url, owned.invite)
    )
    await visit(ben.page)
    expect((await visit(ada)).items).toEqual(['milk', 'tea'])
    await expect(ada.evaluate(own => peopleTab.groups.forget(own), id)).rejects.toThrow(
      /Hand the group over/
    )
    await change(ada, 'handOver', ben.id)
    await sync(ben.page)
    expect([await latest(ada), await latest(ben.page)]).toMatchObject([
      { isOwner: false },
      { isOwner: true, isWaiting: false }
    ])
  }
)

test("an owner's open page sees a member's lockout arrive, and grants it", long, async () => {
  const ada = await deviceOf('Ada')
  const { id, invite } = await create(ada)
  await visit(ada, 'tea')
  const phone = await member('Ben', invite)
  const tablet = await deviceOf('')
  await link(phone.page, tablet)
  const people = await ada.evaluateHandle(async groupId => {
    const live = peopleTab.groups.people.of(await peopleTab.synced(groupId))
    live.subscribe(() => undefined)
    return live
  }, id)
  const requests = () => people.evaluate(live => live.snapshot()?.lockouts ?? [])

  expect(await tablet.evaluate(() => peopleTab.groups.people.lockOut())).toEqual({ unlockable: [] })
  await tablet.reload()
  await until(async () => (await requests()).length > 0)
  const [request] = await requests()
  expect(request).toMatchObject({ personId: phone.id, code: (await latest(tablet)).lockoutCode })
  await ada.evaluate(given => peopleTab.groups.people.confirmLockout(given.id, given.lockoutId), {
    id,
    lockoutId: request?.id ?? ''
  })
  await visit(ada, 'later')
  await sync(tablet)
  expect((await visit(tablet)).items).toEqual(['later', 'tea'])
  expect(await latest(tablet)).not.toHaveProperty('lockoutCode')
  await sync(phone.page)
  expect((await latest(phone.page)).isRemoved).toBe(true)
})

test("a lockout runs one peer in somebody else's group, and one for each link of her own", async () => {
  const ada = await deviceOf('Ada')
  const { invite } = await create(ada)
  await visit(ada, 'tea')
  const { page: ben } = await member('Ben', invite)
  const joined = await latest(ben)
  const owned = await create(ben, 'Diary')
  await visit(ben, 'ink')
  await ben.reload()
  const startsIn = ({ id }: Group) =>
    ben.evaluate(given => peopleTab.startedGroups.filter(each => each === given).length, id)
  await ben.evaluate(() => peopleTab.groups.people.lockOut())
  expect([await startsIn(joined), await startsIn(owned)]).toEqual([1, 2])
  // While the request waits, a visit renews it with the page's own peer.
  await ben.evaluate(id => peopleTab.visit(id, 'milk'), joined.id)
  expect(await startsIn(joined)).toBe(2)
})

test("a viewer does not become a member by the group's link, until an owner decides so", async () => {
  const ada = await deviceOf('Ada')
  const { id, invite } = await create(ada)
  const ben = await member('Ben', invite, 'tea')
  const setRole = (role: 'viewer' | 'member') =>
    ada.evaluate(given => peopleTab.groups.people.setRole(given.id, given.person, given.role), {
      id,
      person: ben.id,
      role
    })
  await setRole('viewer')
  await sync(ben.page)
  await expect(join(ben.page, (await latest(ada)).invite)).rejects.toThrow('made you a viewer')
  expect(await latest(ben.page)).toMatchObject({ isReadOnly: true })
  await setRole('member')
  await sync(ben.page)
  expect(await latest(ben.page)).toMatchObject({ isReadOnly: false })
})
