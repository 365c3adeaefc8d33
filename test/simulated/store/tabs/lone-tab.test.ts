/** A tab that leads no other tab has no periodic tick. */
import { expect, test, vi } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { SimulatedTab } from '../../../stories/browser/simulated-tab.ts'
import { lastRunKey } from '../../../../src/store/engine/disk/last-run-key.ts'
import { tickMs } from '../../../../src/store/peer/tabs/route.ts'
import { adding, twoTabs } from '../two-tabs.ts'

async function loneTab() {
  const cast = await twoTabs()
  cast.tabs.follower.tab.close('close')
  await cast.cluster.run(10_000)
  return cast
}

test('it ticks only while another tab follows it', async () => {
  const { cluster, host, openTab } = await loneTab()
  using timers = vi.spyOn(host, 'startTimer')
  const ticksOfMinute = async () => {
    timers.mockClear()
    await cluster.run(60_000)
    return timers.mock.calls.filter(([delayMs]) => delayMs === tickMs).length
  }
  // The peer has timers of that period too, so only the difference tells of the tabs.
  const alone = await ticksOfMinute()
  const { tab } = await openTab('second')
  // Both tabs begin to tick. Had the leader ticked already, there would be only 60 more.
  expect(await ticksOfMinute()).toBe(alone + 2 * 60)
  tab.close('crash')
  await cluster.run(120_000)
  expect(await ticksOfMinute()).toBe(alone)
})

test('it still stores a new ring for the next page', async () => {
  const { cluster, browser, tabs } = await loneTab()
  const newcomer = cluster.add()
  await cluster.run(10_000)
  const rows = browser.rowsFor(tabs.leader.tab).read([lastRunKey])
  await cluster.run(1000)
  expect(new TextDecoder().decode((await rows)[0])).toContain(newcomer)
})

test('it leads again after its lock was stolen by a tab that then crashed', async () => {
  const { cluster, tabs, browser } = await loneTab()
  const { tab, carts, shown } = tabs.leader
  tab.suspend('hangs')
  const thief = new SimulatedTab(browser, prng('thief'))
  expect(await cluster.runUntil(() => thief.isLeading)).toBe(true)
  await cluster.run(3000)
  tab.resume()
  thief.close('crash')
  await cluster.run(10_000)
  expect(tab.isLeading).toBe(true)
  const edited = carts.update('ours', adding('tea'))
  await cluster.run(3000)
  await edited
  expect(shown.at(-1)).toBe('milk,tea')
})
