/** The option `files` in real tabs, with real relays. No two devices have their group open at once. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { chromium, type Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { FileReference } from '../../../src/entry/groups-files.ts'
import type { Group } from '../../../src/entry/groups.ts'
import { inviteLink, readOnlyInvite, type Invite } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { httpAlbum } from '../../../src/adapters/mailbox/http-album.ts'
import { nameOfPath } from '../../../src/groups/files/paths.ts'
import { eraseAlbum } from '../../../src/groups/files/album-sync.ts'
import { digestOfNames } from '../../../src/relay-formats/album.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { launchOptions } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { long } from '../../setup/sample.ts'
import { serveTabPage } from '../../setup/tab-page.ts'

const site = await serveTabPage(new URL('group-files/page.ts', import.meta.url))
const browser = await chromium.launch(launchOptions())
afterAll(async () => {
  site.close()
  await browser.close()
})
const never = new AbortController().signal

async function newRelay(files: boolean | { limits: object } = true) {
  const storage = await temporaryFolder()
  const start = (port: number) =>
    startRelay({ port, host: '127.0.0.1', mailboxes: { storage, files } })
  let relay = await start(0)
  onTestFinished(() => relay.stop())
  const { url } = relay
  return {
    url,
    storage,
    stop: () => relay.stop(),
    start: async () => void (relay = await start(Number(new URL(url).port))),
    async loseDisk() {
      await this.stop()
      rmSync(storage, { recursive: true })
      await this.start()
    }
  }
}

/** `transfers` has a `'POST'` for each part that it uploads, and a `'GET'` for each download. */
async function device(invite?: Invite, query = '') {
  const page = await browser.newPage()
  const errors: Error[] = []
  const transfers: string[] = []
  page.on('pageerror', error => errors.push(error))
  page.on('request', request => {
    if (/\/files\/.*\?(offset|from)=/.test(request.url())) transfers.push(request.method())
  })
  onTestFinished(async () => {
    await page.close()
    expect(errors).toEqual([])
  })
  await page.goto(`${site.url}${query}`)
  if (invite) await page.evaluate(link => filesTab.groups.join(link), inviteLink(site.url, invite))
  return Object.assign(page, { transfers })
}

async function founder(relays: string | string[], query = '') {
  const ada = await device(undefined, query)
  const { invite } = await ada.evaluate(options => filesTab.groups.create(options), { relays })
  return { ada, invite }
}

const groupOf = async (page: Page) =>
  (await page.evaluate(() => filesTab.groups.list()))[0] as Group
const sync = (page: Page) => page.evaluate(() => filesTab.groups.sync())
const send = (page: Page, name: string, size?: number) =>
  page.evaluate(given => filesTab.send(given.name, given.size), { name, size })
const lookAt = (page: Page, ...names: string[]) =>
  page.evaluate(filesNames => filesTab.lookAt(filesNames), names)
const albumAt = (url: string, { secret, cluster }: Invite) =>
  httpAlbum(url, mailboxKeys(secret, cluster))
const attachOffline = (page: Page, name: string) =>
  page.evaluate(async given => {
    await using peer = await filesTab.opened()
    peer.cutNetwork(true)
    return await filesTab.attach(peer, given)
  }, name)
/** Resolves when the device has told the relay what the group needs, and has put back what it can. */
const untilComplete = async (page: Page, url: string, paths: readonly string[]) => {
  await using peer = await page.evaluateHandle(() => filesTab.synced())
  const album = albumAt(url, (await groupOf(page)).invite)
  await expect
    .poll(async () => (await album.state(never)).digest)
    .toBe(digestOfNames(paths.map(nameOfPath)))
  await peer.evaluate(running => filesTab.uploaded(running).then(() => running.stop()))
}

test('a photo that is added offline reaches a friend and a viewer, who download it only to show it', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  await relay.stop()
  await attachOffline(ada, 'a receipt')
  await ada.reload()
  const { id, hasUnsentEdits } = await groupOf(ada)
  expect(hasUnsentEdits).toBe(true)
  await relay.start()
  expect(await sync(ada)).toEqual([])
  expect(await groupOf(ada)).toMatchObject({ hasUnsentEdits: false })

  const [ben, viewer] = [await device(invite), await device(readOnlyInvite(invite))]
  for (const page of [ben, viewer]) {
    await lookAt(page)
    expect(page.transfers).toEqual([])
    expect(await lookAt(page, 'a receipt')).toEqual(['whole'])
    expect(await lookAt(page, 'a receipt')).toEqual(['whole'])
    expect(page.transfers).toEqual(['GET'])
  }
  await expect(attachOffline(viewer, 'spam')).rejects.toThrow('read-only')
  const stored = readdirSync(relay.storage, { recursive: true, withFileTypes: true })
    .filter(file => file.isFile())
    .map(file => readFileSync(joinPath(file.parentPath, file.name)))
  expect(stored.some(bytes => bytes.length >= 40_000)).toBe(true)
  expect(stored.filter(bytes => bytes.includes('a receipt'))).toEqual([])

  await ada.evaluate(given => filesTab.groups.forget(given, { force: true }), id)
  const names = await ada.evaluate(async () =>
    (await indexedDB.databases()).map(({ name }) => name)
  )
  expect(names.filter(name => name?.includes(invite.cluster))).toEqual([])
})

test('the uploads of a group that has just opened have the photo of an earlier visit', async () => {
  const relay = await newRelay()
  const { ada } = await founder(relay.url)
  await relay.stop()
  const { path } = await attachOffline(ada, 'a receipt')
  await ada.reload()
  const { unsent } = await ada.evaluate(async () => {
    await using peer = await filesTab.opened()
    return filesTab.groups.files.of(peer).uploads().snapshot()
  })
  expect(unsent).toMatchObject([{ path }])
})

test('a file that a relay does not take stays unsent, and keeps its group from being forgotten', async () => {
  const relay = await newRelay(false)
  const { ada } = await founder(relay.url)
  await send(ada, 'tea')
  const { id, hasUnsentEdits } = await groupOf(ada)
  expect(hasUnsentEdits).toBe(true)
  expect(await sync(ada)).toEqual([{ id, problem: expect.stringContaining('--files') }])
  await expect(ada.evaluate(given => filesTab.groups.forget(given), id)).rejects.toThrow(
    'Nothing was deleted'
  )
  expect(await lookAt(ada, 'tea')).toEqual(['whole'])
})

test('a photo that the disk has failed to read once is sent in the next visit', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  await relay.stop()
  await attachOffline(ada, 'tea')
  await relay.start()
  const refusal = await ada.evaluate(async () => {
    // Safari fails like this when it has ended its storage process behind a hidden page.
    Blob.prototype.arrayBuffer = () => Promise.reject(new DOMException('', 'NotReadableError'))
    await using peer = await filesTab.synced()
    const uploads = filesTab.groups.files.of(peer).uploads()
    let code: string | undefined
    await filesTab.until(
      uploads,
      ({ unsent }) => (code ??= unsent[0]?.refusal?.code) !== undefined,
      new AbortController().signal
    )
    return code
  })
  expect(refusal).toBe('ERR_IO')
  await ada.reload()
  expect(await sync(ada)).toEqual([])
  expect(await lookAt(await device(invite), 'tea')).toEqual(['whole'])
})

test('an upload goes on in the next visit', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  await ada.route(/\?offset=[1-9]/, route => route.abort())
  const cut = ada.waitForRequest(/\?offset=[1-9]/)
  await ada.evaluate(async () => filesTab.attach(await filesTab.synced(), 'tea', 300_000))
  await cut
  await ada.reload()
  await ada.unrouteAll()
  const next = ada.waitForRequest(/\?offset=/)
  expect(await sync(ada)).toEqual([])
  expect((await next).url()).toMatch(/offset=[1-9]/)
  expect(await lookAt(await device(invite), 'tea')).toEqual(['whole'])
})

test('a member who has only seen a photo puts it back, and an altered photo is never shown', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  const seen = await send(ada, 'seen')
  await send(ada, 'unseen')
  const ben = await device(invite)
  await lookAt(ben, 'seen')
  await relay.loseDisk()
  await untilComplete(ben, relay.url, [seen.path])
  const cy = await device(invite)
  await cy.route(/\?from=0$/, async route => {
    const response = await route.fetch()
    const body = await response.body()
    await route.fulfill({
      response,
      body: route.request().url().includes('/files/') && response.ok() ? body.fill(0, 9, 99) : body
    })
  })
  expect(await lookAt(cy, 'seen')).toEqual(['ERR_VALUE_MALFORMED'])
  await cy.unrouteAll()
  expect(await lookAt(cy, 'seen', 'unseen')).toEqual(['whole', 'ERR_NOT_FOUND'])
})

test.each(['online', 'offline, and then a sync', 'offline, with an open page'])(
  'replaceLink without people ends the old link and keeps what only it had: %s',
  async way => {
    const relay = await newRelay()
    const { ada, invite } = await founder(relay.url, '?hasNoPeople')
    await send(ada, 'early')
    await send(await device(invite, '?hasNoPeople'), 'late')
    const { id } = await groupOf(ada)
    if (way !== 'online') await relay.stop()
    if (way.endsWith('open page')) await ada.evaluateHandle(() => filesTab.opened())
    const next = await ada.evaluate(own => filesTab.groups.replaceLink(own), id)
    if (way !== 'online') await relay.start()
    if (way.endsWith('sync')) {
      await ada.reload()
      expect(await sync(ada)).toEqual([])
    }
    const oldAlbum = albumAt(relay.url, invite)
    await expect.poll(() => oldAlbum.lastStatement(never)).toMatchObject({ isErased: true })
    const stranger = await device(undefined, '?hasNoPeople')
    for (const old of [invite, readOnlyInvite(invite)])
      await expect(
        stranger.evaluate(link => filesTab.groups.join(link), inviteLink(site.url, old))
      ).rejects.toThrow('no longer works')
    expect(await groupOf(stranger)).toBeUndefined()
    const friend = await device(next.invite, '?hasNoPeople')
    expect(await lookAt(friend, 'early', 'late')).toEqual(['whole', 'whole'])
  }
)

test('a member who splits off leaves the link of the others open', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  await send(ada, 'tea')
  const ben = await device(invite)
  await lookAt(ben, 'tea')
  await ben.evaluate(id => filesTab.groups.replaceLink(id), (await groupOf(ben)).id)
  expect(await lookAt(await device(invite), 'tea')).toEqual(['whole'])
})

test('photos outlast a removal with no second upload, and the removed person can neither read nor delete', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  const before = await send(ada, 'before')
  const [ben, cy] = [await device(invite), await device(invite)]
  const idOf = (page: Page) =>
    page.evaluate(async () => {
      await using peer = await filesTab.synced()
      const people = filesTab.groups.people.of(peer)
      await filesTab.until(
        people,
        all => all?.personOf(peer.peerId) !== undefined,
        AbortSignal.any([])
      )
      await filesTab.untilSent(peer)
      return people.snapshot()?.personOf(peer.peerId)?.id ?? ''
    })
  const [, removedId] = [await idOf(ben), await idOf(cy)]
  const offline = await attachOffline(ben, 'offline')
  const uploads = ada.transfers.length
  const { id } = await groupOf(ada)
  await ada.evaluate(given => filesTab.groups.people.remove(given.id, given.removedId), {
    id,
    removedId
  })
  const { invite: next } = await groupOf(ada)
  expect(await albumAt(relay.url, next).names(never)).toEqual([nameOfPath(before.path)])
  expect(ada.transfers).toHaveLength(uploads)
  expect(await albumAt(relay.url, invite).lastStatement(never)).toMatchObject({ isErased: true })

  const after = await send(ada, 'after')
  const withOldLink = albumAt(relay.url, invite)
  await eraseAlbum(withOldLink, 0, never)
  await expect(withOldLink.read(nameOfPath(after.path), 0, () => {}, never)).rejects.toMatchObject({
    code: 'ERR_NOT_FOUND'
  })
  const forged = httpAlbum(relay.url, {
    ...mailboxKeys(invite.secret, invite.cluster),
    id: mailboxKeys(next.secret, next.cluster).id
  })
  await expect(eraseAlbum(forged, 0, never)).rejects.toMatchObject({ details: { reason: 'proof' } })
  await expect(
    forged.putPart(`${'0'.repeat(32)}-1`, 0, new Uint8Array(1), never)
  ).rejects.toMatchObject({ details: { reason: 'proof' } })

  await untilComplete(ben, relay.url, [before.path, after.path, offline.path])
  expect(await lookAt(await device(next), 'before', 'after', 'offline')).toEqual([
    'whole',
    'whole',
    'whole'
  ])
})

test('deleting an entry makes room for a refused photo, and an undo still has its photo', async () => {
  const relay = await newRelay({ limits: { albumBytesMax: 100_000 } })
  const { ada, invite } = await founder(relay.url)
  const first = await send(ada, 'first', 60_000)
  const refusals = await ada.evaluate(async photo => {
    await using peer = await filesTab.synced()
    await filesTab.attach(peer, 'second', 60_000)
    const codes = await filesTab.uploaded(peer)
    await filesTab.photosOf(peer).delete('first')
    const uploads = filesTab.groups.files.of(peer).uploads()
    await filesTab.until(uploads, ({ unsent }) => unsent.length === 0, AbortSignal.any([]))
    await filesTab.photosOf(peer).put('first', photo)
    await filesTab.untilSent(peer)
    return codes
  }, first)
  expect(refusals).toEqual(['ERR_QUOTA'])
  expect(await lookAt(await device(invite), 'first', 'second')).toEqual(['whole', 'whole'])
})

const isDownload = ({ href }: URL) => /\/files\/.*\?from=/.test(href)
const sweep = (page: Page) => page.evaluate(() => filesTab.sweep())
const remove = (page: Page, name: string) => page.evaluate(given => filesTab.remove(given), name)
const missingWithout = (page: Page, relay: string) =>
  page.evaluate(given => filesTab.missingWithout(given), relay)
/** Checks which files the relay has not marked for deletion. */
const expectUnmarked = async (url: string, invite: Invite, ...files: { path: string }[]) =>
  expect((await albumAt(url, invite).state(never)).digest).toBe(
    digestOfNames(files.map(({ path }) => nameOfPath(path)))
  )

test('an old version keeps the photos of a newer collection, also under a new link, and frees a deleted one', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url, '?isOld')
  const ben = await device(invite)
  await sweep(ada)
  const [soup, cake] = [await send(ben, 'soup'), await send(ben, 'cake')]
  await sweep(ada)
  await expectUnmarked(relay.url, invite, soup, cake)
  await remove(ada, 'cake')
  await sweep(ada)
  await expectUnmarked(relay.url, invite, soup)
  const next = await ada.evaluate(id => filesTab.groups.replaceLink(id), (await groupOf(ada)).id)
  await expectUnmarked(relay.url, next.invite, soup)
})

const waysToFindFiles = [
  { way: 'a scan', query: '' },
  { way: 'an index', query: '&hasIndex' }
]

test('with an index, a visit without news reads no entry to look for photos', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url, '?hasIndex')
  await ada.evaluate(async () => {
    await using peer = await filesTab.synced()
    await peer.batch(batch => {
      for (let at = 0; at < 300; at++) batch.put(filesTab.photosOf(peer), `feed ${at}`, null)
    })
  })
  const [tea, cake] = [await send(ada, 'tea'), await send(ada, 'cake')]
  const entriesReadInVisit = async () => {
    await ada.reload()
    await sweep(ada)
    return ada.evaluate(() => filesTab.entriesRead())
  }
  await entriesReadInVisit()
  // A visit can end before its last changes are stored in the index, so a few may be read again.
  expect(await entriesReadInVisit()).toBeLessThan(10)
  await expectUnmarked(relay.url, invite, tea, cake)

  const ben = await device(invite)
  const soup = await send(ben, 'soup')
  await remove(ben, 'cake')
  expect(await entriesReadInVisit()).toBeLessThan(10)
  await expectUnmarked(relay.url, invite, tea, soup)
})

test.for(['', '&key=old'])(
  'a photo in the bin stays, and makes no later visit search all values (%s)',
  async query => {
    const relay = await newRelay()
    const { ada, invite } = await founder(relay.url, `?hasIndex&hasHistory${query}`)
    const [tea, cake] = [await send(ada, 'tea'), await send(ada, 'cake')]
    await remove(ada, 'cake')
    await sweep(ada)
    await ada.reload()
    await sweep(ada)
    // The one search is that of `checkSwitchOff`, with which this test waits for a sweep.
    expect(await ada.evaluate(() => filesTab.searches())).toBe(1)
    await expectUnmarked(relay.url, invite, tea, cake)
  }
)

test.for(waysToFindFiles)(
  "a cached old page keeps the encrypted photos that its own device's newer page has named, by $way",
  async ({ query }) => {
    const relay = await newRelay()
    const { ada, invite } = await founder(relay.url, `?key=old${query}`)
    const [tea, cake] = [await send(ada, 'tea'), await send(ada, 'cake')]
    await sweep(ada)
    await ada.goto(`${site.url}?isOld`)
    await sweep(ada)
    await expectUnmarked(relay.url, invite, tea, cake)
    await ada.goto(`${site.url}?key=old${query}`)
    await remove(ada, 'cake')
    await sweep(ada)
    await expectUnmarked(relay.url, invite, tea)
  }
)

test.for(waysToFindFiles)(
  'a device that lacks a key releases nothing, and a newcomer revives nothing, by $way',
  async ({ query }) => {
    const relay = await newRelay()
    const { ada, invite } = await founder(relay.url, `?key=old${query}`)
    const [tea, cake] = [await send(ada, 'tea'), await send(ada, 'cake')]
    await sweep(ada)
    await remove(ada, 'cake')
    await sweep(ada)
    await expectUnmarked(relay.url, invite, tea)
    const ben = await device(invite, `?key=newer&key=old${query}`)
    await sweep(ben)
    await expectUnmarked(relay.url, invite, tea)
    // Ben's write encrypts the entry with the newer key, after Ada's `needed` has named its photo.
    await ben.evaluate(async photo => {
      await using peer = await filesTab.synced()
      await filesTab.photosOf(peer).put('tea', photo)
      await filesTab.untilSent(peer)
    }, tea)
    await sweep(ada)
    await expectUnmarked(relay.url, invite, tea)
    expect(await albumAt(relay.url, invite).names(never)).toContain(nameOfPath(cake.path))
  }
)

test('newcomers at an emptied mailbox release nothing, unless one of them asks for it', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  const tea = await send(ada, 'tea')
  await relay.stop()
  rmSync(joinPath(relay.storage, 'mailboxes'), { recursive: true })
  await relay.start()
  const [cy, dee] = [await device(invite), await device(invite)]
  const meet = async (page: Page) => {
    const peer = await page.evaluateHandle(() => filesTab.opened())
    await peer.evaluate(running =>
      filesTab.until(
        running.group(),
        ({ firstSync }) => firstSync === 'complete',
        AbortSignal.any([])
      )
    )
  }
  await Promise.all([meet(cy), meet(dee)])
  await sweep(cy)
  await sweep(cy)
  await expectUnmarked(relay.url, invite, tea)
  await cy.evaluate(async () => filesTab.groups.files.of(await filesTab.synced()).freeUnneeded())
  await expectUnmarked(relay.url, invite)
})

test("photos follow the app's option to a second relay, by one device alone", async () => {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url)
  await send(ada, 'tea')
  const both = `?relay=${old.url}&relay=${next.url}`
  const [ben, cy] = [await device(invite, both), await device(invite, both)]
  await ben.route(isDownload, route => route.abort())
  expect(await missingWithout(ben, old.url)).toEqual(['files 1'])
  expect(await sync(ben)).toHaveLength(1)
  await ben.unroute(isDownload)
  expect(await sync(ben)).toEqual([])
  expect(await missingWithout(cy, old.url)).toEqual([])
  expect(cy.transfers).toEqual([])
  await old.stop()
  expect(await lookAt(await device(invite, `?relay=${next.url}`), 'tea')).toEqual(['whole'])
})

test('an old relay that cannot be asked may not go, since it may have entries that no other has', async () => {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url)
  await send(ada, 'tea')
  const ben = await device(invite, `?relay=${old.url}&relay=${next.url}`)
  await expect.poll(() => missingWithout(ben, old.url), { timeout: 60_000 }).toEqual([])
  await send(ada, 'cake')
  await old.stop()
  expect(await missingWithout(ben, old.url)).toEqual(['entries undefined'])
})

/** Ben has synced at `old`, where Ada has then left a photo. His app now names only `next`. */
async function afterReplacingRelay() {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url)
  await send(ada, 'tea')
  const ben = await device(invite, `?relay=${old.url}`)
  expect(await sync(ben)).toEqual([])
  await send(ada, 'cake')
  const askedAtOld: string[] = []
  const warnings: string[] = []
  const deploy = async (query = '') => {
    await ben.goto(`${site.url}?relay=${next.url}${query}`)
    ben.on('request', request => {
      if (request.url().startsWith(`${old.url}/`)) askedAtOld.push(request.method())
    })
    ben.on('console', line => line.type() === 'warning' && warnings.push(line.text()))
  }
  return { old, next, ada, ben, invite, askedAtOld, warnings, deploy }
}

test('edits and photos follow an app that replaces its relay, which gets nothing more', async () => {
  const { old, next, ada, ben, invite, warnings, deploy } = await afterReplacingRelay()
  await deploy()
  await ben.route(isDownload, route => route.abort())
  expect(await missingWithout(ben, old.url)).toEqual(['files 2'])
  await ben.unroute(isDownload)
  warnings.length = 0
  expect(await sync(ben)).toEqual([])
  expect((await groupOf(ben)).invite.relays).toEqual([next.url])
  // Ada's page is still the old build.
  await send(ada, 'jam')
  expect(await sync(ben)).toEqual([])
  await send(ben, 'milk')
  expect(await albumAt(old.url, invite).names(never)).toHaveLength(3)
  await using peer = await ada.evaluateHandle(() => filesTab.synced())
  expect(await peer.evaluate(own => filesTab.photosOf(own).get('milk'))).not.toHaveProperty(
    'value.path'
  )
  await peer.evaluate(own => own.stop())
  expect(await missingWithout(ben, old.url)).toEqual([])
  expect(warnings).toEqual([])
  await old.stop()
  const cy = await device(invite, `?relay=${next.url}`)
  expect(await lookAt(cy, 'tea', 'cake', 'jam')).toEqual(['whole', 'whole', 'whole'])
})

test("edits and photos at a link's relay follow an app that first names its own", async () => {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url)
  const ben = await device(invite)
  await send(ben, 'tea')
  // Ada never comes back, so only Ben can fetch her last edit.
  await send(ada, 'cake')
  await ben.goto(`${site.url}?relay=${next.url}`)
  expect(await sync(ben)).toEqual([])
  expect(await missingWithout(ben, old.url)).toEqual([])
  await old.stop()
  const cy = await device(invite, `?relay=${next.url}`)
  expect(await lookAt(cy, 'tea', 'cake')).toEqual(['whole', 'whole'])
})

test('a dropped relay that is silent holds nothing up, and is given up after 90 days', async () => {
  const { old, next, ben, askedAtOld, warnings, deploy } = await afterReplacingRelay()
  await old.stop()
  await ben.route(`${old.url}/**`, () => undefined)
  await deploy()
  const statusAfterEdit = () =>
    ben.evaluate(async () => {
      await using peer = await filesTab.synced()
      await filesTab.attach(peer, 'milk')
      await peer.sent()
      await filesTab.uploaded(peer)
      const { mailboxes, droppedMailboxes } = peer.status()
      return { mailboxes, dropped: droppedMailboxes?.map(({ url }) => url) }
    })
  expect(await statusAfterEdit()).toMatchObject({
    mailboxes: [{ url: next.url, state: 'synced' }],
    dropped: [old.url]
  })
  expect(await sync(ben)).toEqual([])
  expect(warnings.filter(line => !line.startsWith('WebSocket'))).toEqual([])

  await ben.clock.setSystemTime(Date.now() + 91 * 86_400_000)
  await ben.reload()
  askedAtOld.length = 0
  await lookAt(ben)
  expect(askedAtOld).toEqual([])
})

test('a dropped relay in blockedRelays is asked nothing', async () => {
  const { old, ben, askedAtOld, deploy } = await afterReplacingRelay()
  await deploy(`&blocked=${old.url}`)
  expect(await sync(ben)).toEqual([])
  expect(await lookAt(ben, 'tea')).toEqual(['ERR_NOT_FOUND'])
  expect(askedAtOld).toEqual([])
})

test('a member learns of a new link that was announced only at the dropped relay', async () => {
  const { old, ada, ben, deploy } = await afterReplacingRelay()
  expect(await sync(ada)).toEqual([])
  const { id } = await groupOf(ada)
  const { invite } = await ada.evaluate(own => filesTab.groups.replaceLink(own), id)
  await deploy()
  expect(await sync(ben)).toEqual([])
  expect((await groupOf(ben)).invite.cluster).toBe(invite.cluster)
  await old.stop()
  expect(await lookAt(ben, 'tea', 'cake')).toEqual(['whole', 'whole'])
})

test('a move to another relay says which photos and members are still at the old one', async () => {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url)
  await ada.evaluate(page => filesTab.groups.people.deviceLink(page), site.url)
  const ben = await device(invite)
  await send(ben, 'tea')
  await ada.route(isDownload, route => route.abort())
  await ada.evaluate(given => filesTab.groups.people.moveToRelays(given.id, given.url), {
    id: (await groupOf(ada)).id,
    url: next.url
  })
  expect(await sync(ada)).toHaveLength(1)
  expect(await missingWithout(ada, old.url)).toEqual(['files 1', 'members 1'])
  await ada.unroute(isDownload)
  expect(await sync(ada)).toEqual([])
  expect(await missingWithout(ada, old.url)).toEqual(['members 1'])
  expect(await sync(ben)).toEqual([])
  expect(await missingWithout(ada, old.url)).toEqual([])
  await old.stop()
  expect(await lookAt(ada, 'tea')).toEqual(['whole'])
})

test('a backup has the photos that its maker has never seen, and restores them at an emptied relay', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  await send(ada, 'tea')
  const saved = await save(await device(invite))
  expect(saved.missing).toEqual([])
  await relay.loseDisk()
  const phone = await device(invite)
  await expect(restore(phone, saved.bytes.subarray(0, 20_000))).rejects.toThrow('cut short')
  await expect(restore(phone, saved.bytes.slice().fill(0, 100, 200))).rejects.toThrow('damaged')
  await restore(phone, saved.bytes)
  expect(await sync(phone)).toEqual([])
  expect(await lookAt(await device(invite), 'tea')).toEqual(['whole'])
})

const save = (page: Page, allowIncomplete = false) =>
  page.evaluate(given => filesTab.save(given), allowIncomplete)
const restore = (page: Page, bytes: Uint8Array) =>
  page.evaluate(given => filesTab.restore(given), bytes)
const lookAtFiles = (page: Page, files: Record<string, FileReference>) =>
  page.evaluate(given => filesTab.lookAtFiles(given), files)

/** Only the history refers to these photos: one is in the bin, and an edit has removed the other. */
async function pastPhotos(page: Page) {
  const photos = { tea: await send(page, 'tea'), cake: await send(page, 'cake') }
  await remove(page, 'cake')
  await page.evaluate(async () => {
    await using peer = await filesTab.synced()
    await filesTab.photosOf(peer).put('tea', null)
    await filesTab.untilSent(peer)
  })
  return photos
}

test.for([
  { writer: '?hasHistory', saver: '?hasHistory' },
  { writer: '?hasHistory&key=old', saver: '?hasHistory&key=old' },
  // This page cannot decrypt the records.
  { writer: '?hasHistory&key=old', saver: '?key=old' }
])('a backup has the photos of the history, also after a new link (%o)', async queries => {
  const relay = await newRelay()
  const { ada } = await founder(relay.url, queries.writer)
  const photos = await pastPhotos(ada)
  const { id } = await groupOf(ada)
  const { invite } = await ada.evaluate(given => filesTab.groups.replaceLink(given), id)
  const { bytes, missing } = await save(await device(invite, queries.saver))
  expect(missing).toEqual([])
  await relay.loseDisk()
  const phone = await device(invite, queries.saver)
  await restore(phone, bytes)
  expect(await sync(phone)).toEqual([])
  expect(await lookAtFiles(await device(invite), photos)).toEqual(['whole', 'whole'])
})

test("the history's photos follow a move to another relay, and are put back at an emptied one", async () => {
  const [old, next] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder(old.url, '?hasHistory')
  const photos = await pastPhotos(ada)
  const ben = await device(invite, `?hasHistory&relay=${old.url}`)
  expect(await sync(ben)).toEqual([])
  await ben.goto(`${site.url}?hasHistory&relay=${next.url}`)
  expect(await missingWithout(ben, old.url)).toEqual([])
  await sweep(ada)
  await old.loseDisk()
  await sweep(ada)
  await expectUnmarked(old.url, invite, photos.tea, photos.cake)
  await old.stop()
  expect((await save(ben)).missing).toEqual([])
})

test('a backup names the photos of the history that it lacks, and fails only if it cannot ask for them', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url, '?hasHistory')
  const paths = Object.values(await pastPhotos(ada)).map(({ path }) => path)
  const ben = await device(invite, '?hasHistory')
  await sweep(ben)
  await relay.stop()
  expect((await save(ada)).missing).toEqual([])
  await expect(save(ben)).rejects.toThrow('No backup was made')
  expect(new Set((await save(ben, true)).missing)).toEqual(new Set(paths.map(path => ({ path }))))
  await relay.loseDisk()
  await sweep(ben)
  const gone = paths.map(path => ({ path, isGone: true }))
  expect(new Set((await save(ben)).missing)).toEqual(new Set(gone))
})

test.for(['', '&key=old'])('an erased past frees its photos at once (%s)', async query => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url, `?hasHistory${query}`)
  const [tea, cake] = [await send(ada, 'tea'), await send(ada, 'cake')]
  await sweep(ada)
  await remove(ada, 'cake')
  await sweep(ada)
  await expectUnmarked(relay.url, invite, tea, cake)
  await ada.evaluate(async () => {
    await using peer = await filesTab.synced()
    await filesTab.groups.history.keep(filesTab.photosOf(peer)).history.emptyBin()
  })
  await ada.reload()
  await sweep(ada)
  await expectUnmarked(relay.url, invite, tea)
  expect(Buffer.from((await save(ada)).bytes).includes(nameOfPath(cake.path))).toBe(false)
})

test(
  'an owner carries the photos to another relay, also those that she has never seen',
  long,
  async () => {
    const [relay, other] = [await newRelay(), await newRelay()]
    const { ada, invite } = await founder(relay.url)
    await send(ada, 'hers')
    await send(await device(invite), 'his')
    const { id } = await groupOf(ada)
    await ada.evaluate(given => filesTab.groups.people.moveToRelays(given.id, given.url), {
      id,
      url: other.url
    })
    expect(await sync(ada)).toEqual([])
    await relay.stop()
    const newcomer = await device((await groupOf(ada)).invite)
    expect(await lookAt(newcomer, 'hers', 'his')).toEqual(['whole', 'whole'])
  }
)

test(
  'an entry with a bad reference stops no backup, and keeps no photo from following a new link',
  long,
  async () => {
    const relay = await newRelay()
    const { ada } = await founder(relay.url)
    const { path } = await send(ada, 'tea')
    await ada.evaluate(async () => {
      await using peer = await filesTab.synced()
      await filesTab.photosOf(peer).put('bad', 'no reference' as never)
      await filesTab.groups.files.of(peer).export()
    })
    const { invite } = await ada.evaluate(
      id => filesTab.groups.replaceLink(id),
      (await groupOf(ada)).id
    )
    expect((await albumAt(relay.url, invite).state(never)).digest).toBe(
      digestOfNames([nameOfPath(path)])
    )
  }
)

test('a photo goes to each relay, and one that is away gets it later', long, async () => {
  const [one, other] = [await newRelay(), await newRelay()]
  const { ada, invite } = await founder([one.url, other.url])
  await one.stop()
  const { path } = await send(ada, 'tea')
  const ben = await device(invite)
  expect(await lookAt(ben, 'tea')).toEqual(['whole'])
  await one.start()
  await untilComplete(ben, one.url, [path])
})

test('dynamesh start --files follows a new link, and restores the photos of an emptied relay', async () => {
  const relay = await newRelay()
  const { ada, invite } = await founder(relay.url)
  const { path } = await send(ada, 'tea')
  const folder = await temporaryFolder()
  const [link, data] = [joinPath(folder, 'link'), joinPath(folder, 'data')]
  writeFileSync(link, inviteLink(site.url, invite), { mode: 0o600 })
  const copy = new RunningProgram(['start', '--invite-file', link, '--data', data, '--files'])
  onTestFinished(async () => void (await copy.stop()))
  await expect.poll(() => readdirSync(joinPath(data, 'group-files'))).toContain(nameOfPath(path))
  const { invite: next } = await ada.evaluate(
    id => filesTab.groups.replaceLink(id),
    (await groupOf(ada)).id
  )
  const later = await send(ada, 'jam')
  await expect
    .poll(() => readdirSync(joinPath(data, 'group-files')))
    .toContain(nameOfPath(later.path))
  await relay.loseDisk()
  await expect.poll(() => albumAt(relay.url, next).names(never)).toHaveLength(2)
  expect(await lookAt(await device(next), 'tea', 'jam')).toEqual(['whole', 'whole'])
})

test.for(['unsent', 'sent'])(
  'the unsent photo of a new viewer is set aside, and reaches the group through the owner (its entry is %s)',
  async entry => {
    const { ada, invite } = await founder((await newRelay()).url)
    await send(ada, 'receipt')
    const ben = await device(invite)
    await lookAt(ben, 'receipt')
    await sync(ben)
    await ben
      .context()
      .route(entry === 'sent' ? /\/mailboxes\/\w+\/files/ : '**/mailboxes/**', route =>
        route.abort()
      )
    await attachOffline(ben, 'late')
    if (entry === 'sent') {
      await ben.evaluate(() => filesTab.synced().then(peer => peer.stop()))
      await ben.goto('about:blank')
    }
    await ada.evaluate(
      async ({ id }) => {
        await using peer = await filesTab.synced()
        const people = filesTab.groups.people.of(peer)
        await filesTab.until(
          people,
          known => known?.members.length === 2,
          new AbortController().signal
        )
        await filesTab.groups.people.setRole(id, people.snapshot()?.members[1]?.id ?? '', 'viewer')
      },
      await groupOf(ada)
    )
    await ben.context().unrouteAll()
    await ben.goto(ada.url())
    await sync(ben)
    await ben.reload()
    const viewed = await groupOf(ben)
    expect(viewed).toMatchObject({ isReadOnly: true, hasUnsentEdits: true })
    const forget = () => ben.evaluate(({ id }) => filesTab.groups.forget(id), viewed)
    await expect(forget()).rejects.toThrow(/never got some edits/)
    const bytes = await ben.evaluate(async ({ id }) => {
      const { file } = await filesTab.groups.people.unsentEdits(id)
      return [...new Uint8Array(await file.arrayBuffer())]
    }, viewed)
    const preview = await ada.evaluate(
      async given => {
        const file = new Blob([Uint8Array.from(given.bytes)])
        const edits = await filesTab.groups.people.readEdits(given.id, file)
        await filesTab.groups.people.acceptEdits(given.id, file)
        return edits.map(({ list, item }) => `${list} ${item}`)
      },
      { id: (await groupOf(ada)).id, bytes }
    )
    expect(preview).toEqual(['photos late'])
    expect(await sync(ada)).toEqual([])
    expect(await lookAt(ben, 'late', 'receipt')).toEqual(['whole', 'whole'])
    const left = await ben.evaluate(
      async ({ id }) => (await filesTab.groups.people.unsentEdits(id)).edits,
      viewed
    )
    expect(left).toEqual([])
    expect(await groupOf(ben)).toMatchObject({ hasUnsentEdits: false })
    await forget()
  }
)
