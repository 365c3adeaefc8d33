/** Read-only and replaced links in Chromium, with several tabs. */
import { rmSync } from 'node:fs'
import type { BrowserContext, Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import {
  createInvite,
  inviteLink,
  readOnlyInvite,
  replaceInvite,
  type Invite
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'

const mailboxes = newFolder('links')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const site = await serveTabPage(new URL('browsers-alone/react-app.ts', import.meta.url))
const browser = await startBrowser()
afterAll(async () => {
  await browser.close()
  site.close()
  await relay.stop()
  rmSync(mailboxes, { recursive: true })
})

/** What one of the oldest supported browsers lacks, and what iOS 16 lacks too. */
const missingInOldest = `URL.parse Promise.try Array.fromAsync RegExp.escape Error.isError
  Set.prototype.union Set.prototype.intersection Set.prototype.difference Set.prototype.isSubsetOf
  Uint8Array.fromHex Uint8Array.fromBase64 Uint8Array.prototype.toHex Uint8Array.prototype.toBase64
  Response.prototype.bytes Blob.prototype.bytes ReadableStream.prototype[Symbol.asyncIterator]
  ${'map filter some every find take drop flatMap reduce forEach toArray'.replaceAll(/\w+/g, 'Iterator.prototype.$&')}
  globalThis.Iterator globalThis.scheduler globalThis.requestIdleCallback`
const missingInTooOld = `${missingInOldest} URL.canParse Promise.withResolvers AbortSignal.any`

async function newProfile(missing = missingInOldest): Promise<BrowserContext> {
  const profile = await browser.newContext()
  onTestFinished(() => profile.close())
  await profile.addInitScript(missing.replaceAll(/\S+/g, 'delete $&;'))
  return profile
}

/** Without an invite, the app starts no peer. */
async function openTab(profile: BrowserContext, invite?: Invite): Promise<Page> {
  const page = await profile.newPage()
  page.setDefaultTimeout(120_000)
  await page.goto(invite ? inviteLink(`${site.url}?name=Ada&mailbox`, invite) : site.url)
  await page.waitForFunction('globalThis.dynamesh !== undefined')
  return page
}

const optionsOf = (invite: Invite): string =>
  JSON.stringify({ ...invite, storage: invite.cluster, mailbox: true })

const expectShown = (page: Page, expected: object): Promise<void> =>
  eventually(async () =>
    expect(JSON.parse(await page.getByRole('button').innerText())).toMatchObject(expected)
  )

test('a move goes on when the peer that leads the old group stops during its export', async () => {
  const old = createInvite({ relays: relay.url })
  const page = await openTab(await newProfile())
  const counts = await page.evaluate(`(async () => {
    const leader = await dynamesh.createPeer(${optionsOf(old)})
    const likesOf = peer => peer.collection('likes', { of: dynamesh.counter() })
    await likesOf(leader).update('soup', () => 3)
    for (const name of 'abcdefgh') await leader.put(name, null, name.repeat(500_000))
    const to = await dynamesh.createPeer(${optionsOf(replaceInvite(old))})
    // React stops the old peer soon after the link has changed. Here that is at the first chunk.
    const importWhole = to.import.bind(to)
    to.import = backup => importWhole((async function* () {
      for await (const chunk of backup) {
        await leader.stop()
        yield chunk
      }
    })())
    await dynamesh.moveGroup(${optionsOf(old)}, to)
    return [(await likesOf(to).get('soup')).value, (await to.get('h')).values.length]
  })()`)
  expect(counts).toEqual([3, 1])
})

test("a viewer's tabs show every edit that another tab made while its group was moved", async () => {
  const old = createInvite({ relays: relay.url })
  const next = replaceInvite(old)
  const [ada, vera] = [await newProfile(), await newProfile()]
  const leading = await openTab(vera, readOnlyInvite(next))
  await expectShown(leading, { mailbox: 'synced', firstSync: 'none' })
  const following = await openTab(vera, readOnlyInvite(next))

  const editor = await openTab(ada, old)
  await editor.getByRole('button').click()
  await expectShown(editor, { likes: 1, text: 'Ada', isInMailbox: true })
  const mover = await openTab(ada)
  await mover.evaluate(`dynamesh.createPeer(${optionsOf(next)}).then(peer => { window.to = peer })`)
  await editor.evaluate(
    `dynamesh.createPeer(${optionsOf(old)}).then(peer => { window.old = peer })`
  )
  const liking = editor.evaluate<readonly number[]>(`(async () => {
    const likes = old.collection('likes', { of: dynamesh.counter() })
    for (let count = 1; ; count++) {
      try {
        await likes.update('soup', likes => likes + 1)
      } catch ({ outcome }) {
        return outcome === 'indeterminate' ? [count, count + 1] : [count]
      }
    }
  })()`)
  await mover.evaluate(`dynamesh.moveGroup(${optionsOf(old)}, to)`)
  await editor.waitForFunction('old.stopped().snapshot() !== undefined')

  const moved = {
    likes: expect.toBeOneOf([...(await liking)]),
    text: 'Ada',
    online: 0,
    firstSync: 'complete'
  }
  for (const tab of [leading, following]) await expectShown(tab, moved)
  const [refusal] = await Promise.all([
    following.waitForEvent('pageerror'),
    following.getByRole('button').click()
  ])
  expect(refusal.message).toContain('This link is read-only')
  await leading.close()
  await relay.stop()
  await following.reload()
  await expectShown(following, { ...moved, mailbox: 'away' })
}, 400_000)

test('a browser that is too old reads a link, and is told why it cannot join', async () => {
  const profile = await newProfile(missingInTooOld)
  const thrown = profile.waitForEvent('weberror', { timeout: 0 })
  await openTab(profile, createInvite({ relays: relay.url }))
  expect((await thrown).error().message).toContain('This browser is too old')
})
