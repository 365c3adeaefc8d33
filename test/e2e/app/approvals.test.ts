/** Actions in a real Chromium, with back ends that are processes. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { Page } from 'playwright'
import { expect, onTestFinished, test } from 'vitest'
import { actionGrants } from '../../../src/entry/actions.ts'
import { authorityOf, counter, createKey, issueTicket, text } from '../../../src/entry/nodejs.ts'
import { startBrowser } from '../../setup/launch.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { eventually } from '../../setup/until.ts'

const shows = (page: Page, screen: string): Promise<void> =>
  eventually(async () => expect(await page.locator('output').textContent()).toBe(screen))

test('two users approve one expense offline, a back end is killed half way, and exactly one succeeds', async () => {
  const [cluster, key] = ['expenses', createKey()]
  const common = { cluster, authority: authorityOf(key) }
  const server = await startPeer({
    ...common,
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
    storage: await temporaryFolder(),
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  const [join = ''] = server.status().addresses
  const startBackEnd = (fate: string) => {
    const script = fileURLToPath(new URL('approvals/back-end.ts', import.meta.url))
    const env = { ...process.env, DYNAMESH_KEY: key }
    const child = spawn(process.execPath, [script, join, fate], { env, stdio: 'inherit' })
    endWithThisProcess(child)
    onTestFinished(() => void child.kill('SIGKILL'))
    return child
  }
  const killed = once(startBackEnd('doomed'), 'exit')
  const site = await serveTabPage(new URL('approvals/app.ts', import.meta.url))
  onTestFinished(() => site.close())
  const browser = await startBrowser()
  onTestFinished(() => browser.close())

  const pages = new Map<string, Page>()
  for (const user of ['ada', 'ben']) {
    const page = await (await browser.newContext()).newPage()
    await page.exposeFunction('ticketFor', (peerId: string) => {
      const grants = [{ prefix: 'approvers', read: true }, ...actionGrants(user, peerId)]
      return issueTicket(key, { cluster, peerId, grants })
    })
    const options = JSON.stringify({ ...common, storage: user, join })
    await page.goto(`${site.url}?${new URLSearchParams({ user, options }).toString()}`)
    for (const name of ['Go offline', 'Approve']) await page.getByRole('button', { name }).click()
    await shows(page, 'nobody, 1, waiting for the network')
    pages.set(user, page)
  }
  // A reload ends the cut.
  await Promise.all([...pages.values()].map(page => page.reload()))
  expect(await killed).toEqual([null, 'SIGKILL'])
  startBackEnd('lasting')

  const approver = async () =>
    (await server.collection('approvers', { of: text() }).get('taxi')).value
  await eventually(async () => expect(await approver()).toBeDefined())
  const winner = await approver()
  for (const [user, page] of pages)
    await shows(
      page,
      `${winner}, 0, ${user === winner ? 'on the server' : 'refused, It is approved already.'}`
    )
  expect((await server.collection('totals', { of: counter() }).get('paid')).value).toBe(20)
})
