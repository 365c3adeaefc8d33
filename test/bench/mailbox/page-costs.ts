/**
 * The CPU time of a page's main thread. One browser opens the same list in turns with and without
 * the option, and is the only member online.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createInvite } from '../../../src/entry/nodejs.ts'
import type { Relay } from '../../../src/entry/relay.ts'
import { poll } from '../../setup/poll.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { printMedians } from '../../setup/table.ts'
import { bareBrowser, type BareBrowser, type BareTab } from '../browser/bare-browser.ts'
import { atRest, spentOn } from '../pages/meter.ts'
import { counted } from './relay-counts.ts'

const editTitles = {
  first: 'the first edit of a visit, and the second after it',
  single: 'a later edit, and the second after it',
  burst: 'an edit in a burst of 200',
  idle: 'an idle second'
}
const visitTitles = {
  requests: 'requests',
  cpuMs: 'CPU time, ms',
  longestTaskMs: 'longest task, ms',
  longestWorkMs: 'the same without major garbage collections'
}

type EditCosts = Record<keyof typeof editTitles, number>
type StartCosts = Record<keyof typeof visitTitles, number>

export async function printPageCosts(
  relay: Relay,
  folder: string,
  items: number,
  rounds: number
): Promise<void> {
  const site = await serveTabPage(new URL('list-page.ts', import.meta.url))
  const browser = bareBrowser(join(folder, 'profile'))
  const invite = createInvite({ relays: relay.url })
  const hasAll = async (_tab: BareTab, keys: unknown): Promise<void> => assert.equal(keys, items)
  const visit = async (
    storage: string,
    mailbox: boolean,
    use: (tab: BareTab, keys: unknown) => Promise<unknown>
  ): Promise<StartCosts> => {
    const tab = await browser.open(site.url)
    await poll('the page', async () => (await tab.evaluate(`'listPage' in globalThis`)) === true)
    const before = counted(relay, 'requests_total')
    let keys: unknown
    const start = async (): Promise<void> => {
      keys = await tab.evaluate(
        `listPage.start(${JSON.stringify({ ...invite, storage, mailbox })})`
      )
    }
    const spent = await spentOn(browser, start, { tracesCollections: true })
    await atRest(tab)
    await use(tab, keys)
    await tab.evaluate('listPage.stop()')
    await tab.close()
    return { ...spent, requests: counted(relay, 'requests_total') - before }
  }
  try {
    await visit('ada', false, tab => tab.evaluate(`listPage.fill(${items})`))
    printMedians(`a visit with ${items} items`, visitTitles, [
      ['first upload', [await visit('ada', true, hasAll)]],
      ['first download', [await visit('ben', true, hasAll)]],
      ['no news', [await visit('ben', true, hasAll)]]
    ])
    const [plain, posted]: [EditCosts[], EditCosts[]] = [[], []]
    for (let round = 0; round < rounds; round++) {
      await visit('ada', false, async tab => plain.push(await editCosts(browser, tab)))
      // This uploads the edits of the visit before, so that the next starts as a usual visit does.
      await visit('ada', true, hasAll)
      await visit('ada', true, async tab => posted.push(await editCosts(browser, tab)))
    }
    printMedians('CPU time, ms', editTitles, [
      ['without a mailbox', plain],
      ['with one', posted]
    ])
  } finally {
    site.close()
    await browser.close()
  }
}

async function editCosts(browser: BareBrowser, tab: BareTab): Promise<EditCosts> {
  const msOfEach = async (count: number, pauseMs: number): Promise<number> =>
    (await spentOn(browser, () => tab.evaluate(`listPage.edit(${count}, ${pauseMs})`))).cpuMs /
    count
  return {
    first: await msOfEach(1, 1000),
    single: await msOfEach(20, 1000),
    burst: await msOfEach(200, 0),
    idle: (await spentOn(browser, () => sleep(4000))).cpuMs / 4
  }
}
