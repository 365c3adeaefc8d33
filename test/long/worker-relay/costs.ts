/** Counts what the starter in Chromium uses of a Worker, and adds that up to a family's day. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrowserContext } from 'playwright'
import { folderUntilExit } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { ListUser } from '../../setup/groups/p2p-story.ts'
import { starterFor } from '../../setup/groups/served-starter.ts'
import type { Meters } from '../../setup/workerd/probed-worker.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'

/** workerd evicts an idle object after ten seconds, so each visit meets cold objects. */
const betweenVisitsMs = 11_000

/** In the units of Cloudflare's price list. */
const billed = (meters: Meters): Record<string, number> => ({
  'Worker requests': meters.workerRequests,
  'object requests': meters.objectRequests + meters.messages / 20,
  'rows read': meters.rowsRead,
  'rows written': meters.rowsWritten,
  'GB-s': (meters.awakeMs / 1000) * 0.128,
  wakes: meters.wakes
})

export async function costs(): Promise<void> {
  const folder = folderUntilExit('costs')
  const relay = await workerdRelay(folder)
  await using site = await starterFor(relay.url)
  await using browser = await startBrowser()
  const [ada, ben] = [await browser.newContext(), await browser.newContext()]
  const family = [ada, ben, await browser.newContext(), await browser.newContext()]
  const table: Record<string, Record<string, number>> = {}
  const day: Record<string, number> = {}
  const measure = async (
    what: string,
    timesADay: number,
    work: () => Promise<unknown>
  ): Promise<void> => {
    const before = billed(await relay.probe())
    await work()
    const used = Object.entries(billed(await relay.probe())).map(
      ([unit, sum]) => [unit, rounded(sum - (before[unit] ?? 0))] as const
    )
    table[`${timesADay} × ${what}`] = Object.fromEntries(used)
    for (const [unit, amount] of used) day[unit] = rounded((day[unit] ?? 0) + timesADay * amount)
  }

  const link = await visit(ada, site.url, async user => {
    await user.createList('Groceries', 'Tea')
    await user.press('Share')
    return user.link('Can edit')
  })
  for (const device of family) await visit(device, link, makeThreeEdits)
  await measure('four visits with three edits each', 3, async () => {
    for (const device of family) {
      await sleep(betweenVisitsMs)
      await visit(device, link, makeThreeEdits)
    }
  })
  await visit(ada, link, async user => {
    await user.sees('Up to date')
    await sleep(betweenVisitsMs)
    await measure('two idle minutes alone', 15, () => sleep(120_000))
    assert.equal((await relay.probe()).timers, 0)
    await measure('a second member joins her for a minute', 3, () =>
      visit(ben, link, () => sleep(60_000))
    )
  })
  await relay.kill()
  console.table({ ...table, "a family's day": day })
}

async function visit<Result>(
  device: BrowserContext,
  url: string,
  act: (user: ListUser) => Promise<Result>
): Promise<Result> {
  await using page = await device.newPage()
  await page.goto(url)
  return await act(new ListUser(page))
}

async function makeThreeEdits(user: ListUser): Promise<void> {
  await user.sees('Up to date')
  for (const item of ['Oat milk', 'Lemons', 'Bread']) {
    await user.enter('Add an item', item)
    // Quicker edits would share a segment.
    await sleep(1500)
    await user.sees('Up to date')
  }
}

const rounded = (amount: number): number => Number(amount.toFixed(3))
