/**
 * The groups and the indexes that browsers have stored open with today's code. The page beside this
 * file tells the story of each fixture.
 */
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { createPeer, readInvite } from '../../../src/entry/nodejs.ts'
import { startBrowser } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import type { DatabaseDump } from '../../setup/releases/database-dump.ts'
import { Release } from '../../setup/releases/fixtures.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { putClockBack } from './earlier-clock.ts'
import { GroupBrowsers } from './group-browsers.ts'
import type { BrowserDump } from './group-page.ts'
import { libraryOptions, readLibrary } from './library.ts'

type Dumps = Readonly<Record<string, BrowserDump>>

const [browser, page] = await Promise.all([
  startBrowser(),
  serveTabPage(new URL('group-page.ts', import.meta.url))
])
afterAll(async () => {
  page.close()
  await browser.close()
})

const dumpOf = (dumps: Dumps, name: string): BrowserDump =>
  dumps[name] ?? expect.unreachable(`the fixture has no browser "${name}"`)

describe('the family of 0.10.0', () => {
  const release = new Release('827ddbd')
  const story = release.json<{
    readonly links: Readonly<Record<'first' | 'beforeLast' | 'last', string>>
    readonly invitations: Readonly<Record<'Gran' | 'Ivy' | 'Hal', { readonly link: string }>>
    readonly groups: Readonly<Record<string, readonly object[]>>
    readonly ben: { readonly peerId: string }
    readonly copyId: string
    readonly code: string
    readonly writtenAt: number
  }>('family.json')
  const dumps = release.json<Dumps>('family.json.gz')
  const site = 'https://family.example/app/?lang=de'
  const base64Of = (file: string): string => release.bytes(file).toString('base64')

  /** Each person has added another power of ten to the milk. */
  const shared = { jam: 1, milk: 111, tea: 1 }
  const withBen = { ...shared, bike: 1, milk: 1111 }
  const roles = {
    Ada: 'owner',
    'Always-on copy': 'member',
    Ben: 'owner',
    Dan: 'member',
    Eve: 'member',
    Fay: 'member',
    Gran: 'viewer'
  }
  const lines = [
    'Ada added cake',
    'Ada added milk',
    'Ada added jam',
    'Cyd added tea',
    'Ben edited milk',
    'Dan edited milk',
    'Ada deleted cake',
    'Ada added kite'
  ]

  function family() {
    const browsers = new GroupBrowsers(browser, page, story.writtenAt, 'http://127.0.0.1:25812')
    return {
      startRelay: () => browsers.startRelay(release, 'family.tar.gz', 'family/relay'),
      phoneOf: (name: string) => browsers.open('family', dumpOf(dumps, name)),
      newPhone: () => browsers.open('family')
    }
  }

  // The browsers are offline, so that no mailbox can hide a loss.
  test.for([
    ['ada', shared, []],
    ['ben', withBen, undefined],
    ['gran', shared, undefined],
    // Her tea has arrived, but her browser cannot know that.
    ['cyd', { cake: 1, milk: 10_111, pisa: 1, tea: 1 }, ['jam', 'milk', 'pisa', 'tea']],
    ['fay', shared, ['rome']],
    ['new-eve', shared, undefined]
  ] as const)(
    'offline, the browser of %s has its group, its entries and its unsent edits',
    async ([name, amounts, unsent]) => {
      const phone = await family().phoneOf(name)
      // The release let a removed person write on. Today her group is read-only.
      const changed = name === 'cyd' ? { isReadOnly: true } : {}
      const groups = story.groups[name]?.map((group): object => ({ ...group, ...changed })) ?? []
      expect(await phone('groups', site)).toMatchObject(groups)
      expect(await phone('amounts')).toEqual(amounts)
      if (unsent !== undefined) expect((await phone('unsentItems')).toSorted()).toEqual(unsent)
    }
  )

  test("offline, an owner's browser has the roles, the invitation, the lockout, the history and a photo", async () => {
    const ada = await family().phoneOf('ada')
    await expect.poll(() => ada('roles')).toEqual(roles)
    await expect.poll(() => ada('invitations')).toEqual(['Hal'])
    await expect.poll(() => ada('lines')).toEqual(lines)
    expect(await ada('bin')).toEqual(['cake'])
    expect(await ada('photoBytes', 'milk')).toBe(700)
  })

  test("the relay's folder lets an invited newcomer in, and gives a kept storage its next link", async () => {
    const { startRelay, phoneOf, newPhone } = family()
    await startRelay()
    const hal = await newPhone()
    expect(await hal('join', story.invitations.Gran.link)).toBe('used')
    expect(await hal('join', story.invitations.Ivy.link)).toBe('withdrawn')
    expect(await hal('join', story.invitations.Hal.link)).toBe('joined')
    await expect.poll(() => hal('amounts')).toEqual(shared)
    await expect.poll(() => hal('lines')).toEqual(lines)
    expect(await hal('photoBytes', 'milk')).toBe(700)

    const ben = await phoneOf('ben')
    expect(await ben('peerId')).toBe(story.ben.peerId)
    await expect.poll(() => ben('groups', site)).toMatchObject([{ link: story.links.last }])
    await expect.poll(() => hal('amounts')).toEqual(withBen)
    await expect.poll(() => hal('photoBytes', 'bike')).toBe(4000)
    expect(await ben('peerId')).toBe(story.ben.peerId)
  })

  test('an owner accepts a saved file of edits, and confirms a stored lockout', long, async () => {
    const { startRelay, phoneOf } = family()
    await startRelay()
    const ada = await phoneOf('ada')
    await ada('acceptEdits', base64Of('family-edits.gz'))
    const withCyd = { milk: 10_111, pisa: 1, tea: 1 }
    expect(await ada('amounts')).toEqual(withCyd)
    expect(await ada('photoBytes', 'pisa')).toBe(5000)

    await expect.poll(() => ada('lockoutCodes')).toEqual([story.code])
    await ada('confirmLockouts')
    const [lostPhone, newPhone] = [await phoneOf('eve'), await phoneOf('new-eve')]
    await expect.poll(() => newPhone('amounts')).toEqual(withCyd)
    await lostPhone('amounts')
    await expect.poll(() => lostPhone('groups', site)).toMatchObject([{ isRemoved: true }])
  })

  test('a backup brings its entries, its bin and its photos to a browser without a relay', async () => {
    const phone = await family().newPhone()
    await phone('join', story.links.last)
    await phone('importBackup', base64Of('family-backup.gz'))
    expect(await phone('amounts')).toEqual(shared)
    expect(await phone('photoBytes', 'milk')).toBe(700)
    await expect.poll(() => phone('bin')).toEqual(['cake'])
  })

  test('the folder of an always-on copy opens under the link that it has moved to', async () => {
    const copy = join(release.unpack('family.tar.gz', await temporaryFolder()), 'family', 'copy')
    const storage = join(copy, readInvite(story.links.first)?.cluster ?? '')
    const invite = readInvite(story.links.beforeLast) ?? expect.unreachable()
    await using peer = await createPeer({ ...invite, storage, relays: [], listen: [] })
    expect(peer.peerId).toBe(story.copyId)
    const { entries } = await peer.range('items')
    expect(entries.map(({ itemText }) => itemText)).toEqual(Object.keys(shared))
  })
})

test.for([
  ['plain', 'trip without people'],
  ['owned', 'trip with people']
] as const)(
  'the %s trip of 0.10.0 has kept its storage at a new link, and sends its edits',
  async ([name, app]) => {
    const release = new Release('827ddbd')
    type Trip = { readonly peerId: string; readonly groups: readonly [{ readonly link: string }] }
    const story = release.json<Record<typeof name, Trip> & { writtenAt: number }>('trips.json')
    const dump = dumpOf(release.json('trips.json.gz'), name)
    const { peerId, groups } = story[name]
    const paid = { bike: 0, rent: 111, tea: 0 }
    const browsers = new GroupBrowsers(browser, page, story.writtenAt, 'http://127.0.0.1:25813')
    expect(await (await browsers.open(app, dump))('look')).toEqual({ peerId, paid })

    await browsers.startRelay(release, 'trips.tar.gz', 'trips/relay')
    const [member, newcomer] = [await browsers.open(app, dump), await browsers.open(app)]
    await member('visit')
    await newcomer('join', groups[0].link)
    expect(await newcomer('visit')).toMatchObject({ paid })
  }
)

describe('the indexes of 0.10.0', () => {
  const release = new Release('827ddbd')
  const { writtenAt } = release.json<{ readonly writtenAt: number }>('library.json')

  function expectAsScan(found: Awaited<ReturnType<typeof readLibrary>>): void {
    expect(found).toMatchObject({ entries: 2999, conflicts: ['0100', '0200'] })
    expect(found.indexed).toEqual(found.scanned)
  }

  test('in a folder are built again, and answer as a scan does', async () => {
    // An index that nobody uses is deleted after 30 days.
    putClockBack(writtenAt + 60_000)
    const storage = join(release.unpack('library.tar.gz', await temporaryFolder()), 'library')
    await using peer = await createPeer({ ...libraryOptions, storage })
    expectAsScan(await readLibrary(peer))
  })

  test('in a browser are built again, and answer as a scan does', long, async () => {
    const databases = release.json<readonly DatabaseDump[]>('library.json.gz')
    const browsers = new GroupBrowsers(browser, page, writtenAt)
    const phone = await browsers.open('library', { databases, items: {} })
    expectAsScan(await phone('read'))
  })
})

describe('the flats of 0.9.0', () => {
  const release = new Release('717d55c')
  const { relay, writtenAt } = release.json<{ relay: string; writtenAt: number }>('flats.json')
  const dumps = release.json<Dumps>('flats.json.gz')

  async function phonesOf(...names: readonly string[]) {
    const browsers = new GroupBrowsers(browser, page, writtenAt, relay)
    await browsers.startRelay(release, 'flats.tar.gz', 'relay')
    return Promise.all(names.map(name => browsers.open('flat', dumpOf(dumps, name))))
  }

  async function flat(name: string) {
    const [owner, member] = await phonesOf(`${name}: owner`, `${name}: member`)
    return { owner: owner ?? expect.unreachable(), member: member ?? expect.unreachable() }
  }

  async function expectToArrive(name: string, items: readonly string[]) {
    const { owner, member } = await flat(name)
    await expect.poll(() => member('visit')).toEqual(items)
    await expect.poll(() => owner('visit')).toEqual(items)
    return member('group')
  }

  test('a member follows a roster of format 1 to the new link, with his unsent edit', async () => {
    expect(await expectToArrive('new link', ['jam', 'tea'])).toMatchObject({ isRemoved: false })
  })

  test('an edit arrives that 0.9.0 saved while it could not read the roster', long, async () => {
    const group = await expectToArrive('second owner', ['jam', 'milk', 'tea'])
    expect(group.isOwner).toBe(true)
  })

  test('an edit arrives that 0.9.0 saved for an invited guest', long, async () => {
    expect(await expectToArrive('guest', ['jam', 'tea'])).toMatchObject({ isRemoved: false })
  })

  test.for(['viewer', 'linked viewer', 'invited again'])(
    'in the flat "%s", an edit that 0.9.0 saved without the right to write is listed as unsent',
    long,
    async name => {
      const { owner, member } = await flat(name)
      await member('syncGroups')
      await member('visit')
      expect(await member('unsentItems')).toEqual(['jam'])
      expect(await owner('visit')).toEqual(['tea'])
    }
  )

  test('a move that 0.9.0 left half done is finished, and orphans no database', async () => {
    const [phone = expect.unreachable()] = await phonesOf('half-done move')
    expect(await phone('visit')).toEqual(['tea'])
    await phone('forget')
    await expect.poll(() => phone('groupDatabases')).toEqual([])
  })
})
