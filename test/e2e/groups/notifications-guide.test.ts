/** The notices of `docs/guides/photos.md`, with the built package and `dynamesh relay --push`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { bundleSize } from '../../setup/bundle-size.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { testPushService } from '../../setup/relay/push-suite.ts'
import { long } from '../../setup/sample.ts'
import { followPhotosGuide, saveTripPlanner } from '../../setup/groups/trip-planner.ts'
import { until } from '../../setup/until.ts'
import { serveApp, startDevice, startWholeChromium } from './notifications/devices.ts'

const main = `
  import { inviteLink } from 'dynamesh'
  import { createRoot } from 'react-dom/client'
  import { addStop, NotifyMe } from './notices.jsx'
  import { groups } from './trip-data.js'

  const { id, invite } = await groups.join(location.href) ?? await groups.create()
  const peer = await groups.open(id)
  Object.assign(globalThis, { groups, id, add: item => addStop(peer, item), link: inviteLink(location.href, invite) })
  createRoot(document.body).render(<NotifyMe id={id} />)`

test(
  "the guide's switch subscribes, and a closed app shows the last of quick edits",
  long,
  async () => {
    const [root, service] = [await temporaryFolder(), await testPushService()]
    writeFileSync(join(root, 'service.pem'), service.certificate)
    const relay = await relayProcess(
      ['--mailboxes', join(root, 'relay'), '--files', '--push', '--push-service', service.host],
      { NODE_EXTRA_CA_CERTS: join(root, 'service.pem') }
    )
    onTestFinished(async () => void (await relay.program.stop()))
    linkPackages(root)
    saveTripPlanner(root, relay.url)
    followPhotosGuide(root, 'Adding a photo', 'Notifications')
    writeFileSync(join(root, 'main.jsx'), main)
    // Otherwise the JSX would call React's runtime for development.
    vi.stubEnv('NODE_ENV', 'production')
    onTestFinished(() => void vi.unstubAllEnvs())
    const site = await serveApp(join(root, 'main.jsx'), join(root, 'notices-worker.js'))
    const browser = await startWholeChromium()
    onTestFinished(() => browser.close().then(() => site.close()))

    const ada = await startDevice(browser, site.url, service)
    await ada.page.getByLabel('Notify me').waitFor()
    const ben = await startDevice(browser, await ada.page.evaluate<string>('link'), service)
    await ben.page.getByLabel('Notify me').click()
    await ben.page.waitForFunction(`groups.notifications.state(id).snapshot()?.status === 'on'`)
    expect(await ben.page.getByLabel('Notify me').isChecked()).toBe(true)
    await ben.page.close()
    for (const item of ['tea', 'milk', 'bread']) await ada.page.evaluate(`add('${item}')`)
    await until(async () => {
      const push = ben.endpoint?.pushes.shift()
      if (push !== undefined) await ben.deliver(push.text)
      return (await ben.shown()).some(({ body }) => body === 'bread')
    })
    expect(await ben.shown()).toEqual([{ title: 'New stop', body: 'bread' }])
  }
)

test("the service worker's part has under 3.6 kB with gzip", async () => {
  const size = await bundleSize('src/entry/groups-service-worker.ts', 'with dependencies')
  expect(size.all).toBeLessThan(3600)
})
