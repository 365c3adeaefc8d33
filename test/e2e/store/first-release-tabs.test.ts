/**
 * In the first release each tab had a database of its own. Now tabs share the first one, and the
 * writes in the others must not be lost.
 */
import { expect, onTestFinished, test } from 'vitest'
import { startBrowser } from '../../setup/launch.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import type { DatabaseDump } from '../../setup/releases/database-dump.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { Release } from '../../setup/releases/fixtures.ts'
import { loopback, serverLosses } from '../../setup/releases/servers.ts'
import { long } from '../../setup/sample.ts'
import { eventually } from '../../setup/until.ts'

test('what a second tab of the first release wrote alone reaches the server', long, async () => {
  const release = new Release('ab2b810')
  const { options, data } = release.expected.device
  const [browser, page] = await Promise.all([
    startBrowser(),
    serveDevicePage(await temporaryFolder())
  ])
  onTestFinished(async () => {
    page.close()
    await browser.close()
  })
  const [database] = release.json<readonly [DatabaseDump]>('device.json.gz')
  const device = await Device.open(browser, page)
  await device.call('loadDatabases', [{ ...database, name: `${database.name}~2` }])
  const server = await startPeer({ cluster: options.cluster, listen: loopback })
  await device.call('start', {
    ...options,
    join: server.status().addresses.filter(address => address.includes('/ws/'))
  })
  await eventually(async () => expect(await serverLosses(server, data)).toEqual([]), 1000)
})
