/** The real code of release 0.9.0, in a group that uses roles or invitations. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { Role } from '../../../src/entry/groups-people.ts'
import type { Group } from '../../../src/entry/groups.ts'
import { inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { readText } from '../../setup/project.ts'
import { sourcesOfRelease } from '../../setup/release-sources.ts'
import { long } from '../../setup/sample.ts'
import { bundle, serveTabPage } from '../../setup/tab-page.ts'

const folder = newFolder('roles')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
writeFileSync(
  join(folder, 'page.ts'),
  readText('test/e2e/groups/people/page.ts').replaceAll(
    '../../../../src',
    sourcesOfRelease('717d55c')
  )
)
const released = await bundle(join(folder, 'page.ts'))
const site = await serveTabPage(new URL('people/page.ts', import.meta.url), released)
const browser = await startBrowser()
afterAll(async () => {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(folder, { recursive: true })
})

type Version = '0.9.0' | 'today'

/** Loads the page again in this version. The browser keeps what it has stored. */
async function load(page: Page, version: Version): Promise<Page> {
  await page.goto(version === 'today' ? site.url : `${site.url}other/`)
  expect(await page.evaluate(() => 'setRole' in peopleTab.groups.people)).toBe(version === 'today')
  return page
}

async function device(version: Version): Promise<Page> {
  const page = await browser.newPage()
  onTestFinished(() => page.close())
  return load(page, version)
}

const latest = async (page: Page) =>
  (await page.evaluate(() => peopleTab.groups.list()))[0] as Group
const sync = (page: Page) => page.evaluate(() => peopleTab.groups.sync())
const open = (page: Page, link: string) => page.evaluate(url => peopleTab.groups.join(url), link)
const visit = async (page: Page, item?: string) =>
  page.evaluate(given => peopleTab.visit(given.id, given.item), { ...(await latest(page)), item })

/** Opens the group, adds an item without waiting for a relay, and returns all items. */
const save = async (page: Page, item?: string) =>
  page.evaluate(
    async given => {
      await using peer = await peopleTab.groups.open(given.id)
      const items = peopleTab.itemsOf(peer)
      if (given.item !== undefined) await items.put(given.item, given.item)
      return await items.keys()
    },
    { ...(await latest(page)), item }
  )

const unsentAt = async (page: Page) =>
  page.evaluate(
    async ({ id }) => (await peopleTab.groups.people.unsentEdits(id)).edits.map(({ item }) => item),
    await latest(page)
  )

async function expectToAskForUpdate(page: Page): Promise<void> {
  expect(await sync(page)).toMatchObject([
    { problem: expect.stringContaining('Update the app') as string }
  ])
  expect((await latest(page)).isRemoved).toBe(false)
}

async function linkedTo(first: Page, version: Version): Promise<Page> {
  const second = await device(version)
  const link = await first.evaluate(() => peopleTab.groups.people.deviceLink(location.href))
  await second.evaluate(
    url => peopleTab.groups.people.linkDevice(url, { confirm: () => true }),
    link
  )
  await visit(second)
  return second
}

/** Ada, with today's page, owns a group that has tea. Ben is a member. */
async function flat(versionOfBen: Version) {
  const [ada, ben] = [await device('today'), await device(versionOfBen)]
  const group = await ada.evaluate(relays => peopleTab.groups.create({ relays }), relay.url)
  await visit(ada, 'tea')
  await open(ben, inviteLink(site.url, group.invite))
  const benId = (await visit(ben)).members.find(({ isSelf }) => isSelf)?.id ?? ''
  const ids = { id: group.id, benId }
  const setRole = (role: Role) =>
    ada.evaluate(given => peopleTab.groups.people.setRole(given.id, given.benId, given.role), {
      ...ids,
      role
    })
  const remove = () =>
    ada.evaluate(given => peopleTab.groups.people.remove(given.id, given.benId), ids)
  const invite = () =>
    ada.evaluate(
      async ({ id }) =>
        (await peopleTab.groups.people.invite(id, { name: 'Dee', page: location.href })).link,
      ids
    )
  return { ada, ben, setRole, remove, invite }
}

test.for(['setRole', 'invite'] as const)(
  'after %s, 0.9.0 asks for an update, and saves edits that arrive once it is updated',
  long,
  async call => {
    const { ada, ben, setRole, invite } = await flat('0.9.0')
    await (call === 'invite' ? invite() : setRole('owner'))
    await visit(ada, 'milk')
    expect(await save(ben, 'jam')).toEqual(['jam', 'tea'])
    await expectToAskForUpdate(await load(ben, '0.9.0'))
    expect(await save(ben, 'oil')).toEqual(['jam', 'oil', 'tea'])

    await visit(await load(ben, 'today'))
    for (const page of [ben, ada])
      expect((await visit(page)).items).toEqual(['jam', 'milk', 'oil', 'tea'])
    expect((await latest(ben)).isOwner).toBe(call === 'setRole')
  }
)

test(
  'what 0.9.0 has saved for a new viewer is listed as unsent after the update',
  long,
  async () => {
    const { ada, ben, setRole } = await flat('0.9.0')
    await setRole('viewer')
    await save(ben, 'jam')
    await expectToAskForUpdate(ben)
    await sync(await load(ben, 'today'))
    expect(await unsentAt(ben)).toEqual(['jam'])
    expect((await visit(ada)).items).toEqual(['tea'])
  }
)

test(
  '0.9.0 neither takes an invitation nor uses it up, and saves edits for its guest',
  long,
  async () => {
    const { ada, invite } = await flat('today')
    const [link, dee] = [await invite(), await device('0.9.0')]
    expect(await open(dee, link)).toBeUndefined()
    expect(await latest(dee)).toBeUndefined()
    await open(await load(dee, 'today'), link)
    expect((await visit(dee)).items).toEqual(['tea'])

    // A cached page of 0.9.0 now finds what the newer page has stored.
    expect(await save(await load(dee, '0.9.0'), 'jam')).toEqual(['jam', 'tea'])
    await expectToAskForUpdate(dee)
    await visit(await load(dee, 'today'))
    expect((await visit(ada)).items).toEqual(['jam', 'tea'])
  }
)

test(
  '0.9.0 takes no edit, and loses none, where a newer page has followed the link',
  long,
  async () => {
    const { ada, ben, setRole } = await flat('today')
    await setRole('owner')
    await visit(ben)
    await ben.evaluate(() => void (globalThis.fetch = () => Promise.reject(new Error('offline'))))
    await save(ben, 'jam')
    expect((await latest(ben)).hasUnsentEdits).toBe(true)
    await expect(save(await load(ben, '0.9.0'), 'oil')).rejects.toThrow('keptByNewerRelease')
    expect(await sync(ben)).toHaveLength(1)
    await visit(await load(ben, 'today'))
    expect((await visit(ada)).items).toEqual(['jam', 'tea'])
  }
)

test("0.9.0 shares an owner's keyring with a newer page, and both stay owners", long, async () => {
  const { ada, ben, setRole, invite, remove } = await flat('today')
  const tablet = await linkedTo(ada, '0.9.0')
  await setRole('owner')
  const link = await invite()
  await save(tablet, 'jam')
  await sync(ada)
  await expectToAskForUpdate(tablet)
  expect((await latest(tablet)).invite).toEqual((await latest(ada)).invite)
  expect(await save(tablet, 'oil')).toEqual(['jam', 'oil', 'tea'])
  await tablet.evaluate(({ id }) => peopleTab.groups.rename(id, 'Home'), await latest(tablet))
  await expectToAskForUpdate(tablet)
  await sync(ada)
  expect(await latest(ada)).toMatchObject({ name: 'Home', isOwner: true })
  expect((await visit(ben)).items).toEqual(['tea'])
  await remove()

  await visit(await load(tablet, 'today'))
  expect((await latest(tablet)).isOwner).toBe(true)
  const dee = await device('today')
  await open(dee, link)
  expect((await visit(dee)).items).toEqual(['jam', 'oil', 'tea'])
})

test("0.9.0 keeps its edits when a keyring brings it a viewer's link", long, async () => {
  const { ada, ben, setRole } = await flat('today')
  const tablet = await linkedTo(ben, '0.9.0')
  await setRole('viewer')
  await save(tablet, 'jam')
  for (const page of [ben, ben, tablet, tablet]) await sync(page)
  expect((await latest(tablet)).isReadOnly).toBe(true)
  await expect(save(tablet)).rejects.toThrow('read-only')
  await sync(await load(tablet, 'today'))
  expect(await unsentAt(tablet)).toEqual(['jam'])
  expect((await visit(ada)).items).toEqual(['tea'])
})

test(
  '0.9.0 brings no edit along when a keyring says that its person is invited again',
  long,
  async () => {
    const { ada, ben, remove, invite } = await flat('today')
    const tablet = await linkedTo(ben, '0.9.0')
    await remove()
    await save(tablet, 'jam')
    await open(ben, await invite())
    await visit(ben)
    for (const page of [ben, tablet, tablet]) await sync(page)
    await save(tablet)
    // The keyring that it cannot read does not stop its other groups.
    const other = await tablet.evaluate(relays => peopleTab.groups.create({ relays }), relay.url)
    expect((await visit(tablet, 'oil')).items).toEqual(['oil'])
    await tablet.evaluate(({ id }) => peopleTab.groups.forget(id, { force: true }), other)
    await sync(await load(tablet, 'today'))
    await visit(tablet)
    expect((await visit(ada)).items).toEqual(['tea'])
    expect(await unsentAt(tablet)).toEqual(['jam'])
  }
)

test(
  '0.9.0 refuses the device link of a new keyring, and loses no edit by a lockout',
  long,
  async () => {
    const { ada } = await flat('today')
    const tablet = await linkedTo(ada, '0.9.0')
    await ada.evaluate(() => peopleTab.groups.people.lockOut())
    await save(tablet, 'jam')
    const link = await ada.evaluate(() => peopleTab.groups.people.deviceLink(location.href))
    const linkTablet = () =>
      tablet.evaluate(url => peopleTab.groups.people.linkDevice(url, { confirm: () => true }), link)
    await expect(linkTablet()).rejects.toThrow('Update the app')
    await load(tablet, 'today')
    expect(await linkTablet()).toBe(true)
    await visit(tablet)
    expect((await visit(ada)).items).toEqual(['jam', 'tea'])
  }
)
