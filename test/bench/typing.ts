/**
 * `npm run bench -- typing [--rows 1000]`: the time from the call of `update` until React has drawn
 * the edit, in a leading and in a following tab whose server is 300 ms of round trip away. It also
 * counts the edits that missed the browser's next frame.
 */
import { parseArgs } from 'node:util'
import type { Page } from 'playwright'
import { rowId, startFarSite } from '../setup/typing/far-site.ts'

const { values } = parseArgs({ options: { rows: { type: 'string', default: '1000' } } })
const rows = Number(values.rows)
const letters = 'the quick brown fox jumps over the lazy dog, and then it does so again'

async function typeIn(page: Page, id: string): Promise<object> {
  await page.bringToFront()
  await page.getByLabel(id).focus()
  await page.evaluate(() => typing.log.splice(0))
  await page.keyboard.type(letters, { delay: 80 })
  await page.waitForFunction(
    count => typing.log.filter(({ what }) => what === 'answered').length === count,
    letters.length
  )
  const log = await page.evaluate(() => typing.log)
  const calls = log.filter(({ what }) => what === 'called')
  const timesUntil = (event: string): readonly number[] =>
    calls.map(
      call =>
        (log.find(({ what, detail }) => what === event && detail === call.detail)?.atMs ??
          Infinity) - call.atMs
    )
  const [drawnMs, frameMs] = [timesUntil('drawn'), timesUntil('frame')]
  return {
    edits: calls.length,
    'drawn ms, p50 / max': spread(drawnMs),
    'missed the next frame': drawnMs.filter((ms, index) => ms > (frameMs[index] ?? 0)).length,
    'answered ms, p50 / max': spread(timesUntil('answered'))
  }
}

function spread(timesMs: readonly number[]): string {
  const sorted = timesMs.toSorted((a, b) => a - b)
  return [sorted[sorted.length >> 1], sorted.at(-1)].map(ms => ms?.toFixed(1)).join(' / ')
}

const site = await startFarSite(rows, rows)
try {
  console.table({
    leader: await typeIn(site.tabs.leader, rowId(0)),
    follower: await typeIn(site.tabs.follower, rowId(1))
  })
} finally {
  await site.stop()
}
