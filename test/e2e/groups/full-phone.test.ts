/** Cached photos give way when Chromium's own quota refuses an edit or a new photo. */
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { openProfile } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { serveTabPage } from '../../setup/tab-page.ts'

const site = await serveTabPage(new URL('group-files/page.ts', import.meta.url))
afterAll(() => site.close())

test('the cache of a closed group gives way to an edit and a photo, and keeps what is unsent or kept', async () => {
  const mailboxes = { storage: await temporaryFolder(), files: true }
  const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
  onTestFinished(() => relay.stop())
  await using profile = await openProfile(await temporaryFolder())
  const page = await profile.newPage()
  await page.goto(site.url)
  const session = await page.context().newCDPSession(page)
  const origin = new URL(site.url).origin
  // Chromium remembers the free space for 30 seconds, so the quota is set before the first write.
  await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 12_000_000 })

  const trip = await page.evaluate(async relays => {
    const { id } = await filesTab.groups.create({ relays })
    await using peer = await filesTab.synced()
    await filesTab.groups.files.of(peer).keep(await filesTab.attach(peer, 'kept', 600_000))
    for (let number = 0; number < 14; number++)
      await filesTab.attach(peer, `seen ${number}`, 600_000)
    await filesTab.uploaded(peer)
    return id
  }, relay.url)
  await relay.stop()
  /** Without a relay, only the photos that are on the device can be seen. */
  const onDevice = () =>
    page.evaluate(async id => {
      await using peer = await filesTab.groups.open(id)
      const whole: string[] = []
      const seen = Array.from({ length: 14 }, (_, number) => `seen ${number}`)
      for (const name of ['kept', 'unsent', ...seen])
        if ((await filesTab.look(peer, name)) === 'whole') whole.push(name)
      return whole
    }, trip)

  const flat = await page.evaluate(
    async ({ id, relays }) => {
      await using old = await filesTab.groups.open(id)
      await filesTab.attach(old, 'unsent', 600_000)
      return (await filesTab.groups.create({ relays })).id
    },
    { id: trip, relays: relay.url }
  )
  await page.evaluate(async id => {
    await using peer = await filesTab.groups.open(id)
    // The bytes are random, because the browser compresses.
    for (let number = 0; number < 50; number++)
      await peer.put(`note ${number}`, undefined, crypto.getRandomValues(new Uint8Array(60_000)))
  }, flat)
  const afterEdits = await onDevice()
  expect(afterEdits).toEqual(expect.arrayContaining(['kept', 'unsent', 'seen 13']))
  expect(afterEdits).not.toContain('seen 0')

  const add = (bytes: number) =>
    page.evaluate(
      async ({ id, size }) => {
        await using peer = await filesTab.groups.open(id)
        return await filesTab.attach(peer, 'new', size).then(
          () => filesTab.look(peer, 'new'),
          (error: unknown) => (error as { code: string }).code
        )
      },
      { id: flat, size: bytes }
    )
  // Chromium may count a write twice while it checks the quota, so this photo leaves room for that.
  expect(await add(2_000_000)).toBe('whole')
  expect(await add(13_000_000)).toBe('ERR_QUOTA')
  expect(await onDevice()).toEqual(['kept', 'unsent'])
}, 180_000)
