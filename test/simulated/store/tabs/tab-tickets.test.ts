/** Whose ticket the tabs of one device share, as time passes. */
import { expect, test } from 'vitest'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { SimulatedBrowser } from '../../../stories/browser/simulated-browser.ts'
import { SimulatedTab } from '../../../stories/browser/simulated-tab.ts'
import type { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import { guardedCluster, idOf, own } from '../../authority.ts'

test("the next leading tab keeps Ada's ticket until it is due", async () => {
  const cluster = await guardedCluster(1)
  let user = 'ada'
  const login = () => ({ ...own(user), lifetimeMs: 600_000 })
  const host = cluster.peer(cluster.admit(login, { durable: false, hasTabs: true }, idOf('tabs')))
  const browser = new SimulatedBrowser(host, host.run as PeerRun, prng('browser'))
  const first = new SimulatedTab(browser, prng('first'))
  await cluster.run(3000)
  user = 'ben'
  const second = new SimulatedTab(browser, prng('second'))
  await cluster.run(3000)
  const peer = await second.created
  const readAdas = async (afterMs: number): Promise<unknown> => {
    await cluster.run(afterMs)
    const read = peer.get('ada').then(
      () => 'allowed',
      (error: unknown) => (isStoreError(error) ? error.code : error)
    )
    await cluster.run(3000)
    return read
  }

  first.close('close')
  expect(await readAdas(60_000)).toBe('allowed')
  expect(await readAdas(300_000)).toBe('ERR_FORBIDDEN')
})
