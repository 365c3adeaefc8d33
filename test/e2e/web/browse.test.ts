/** `dynamesh browse` on a cluster of one server, with a real tab. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Browser, Locator, Page } from 'playwright'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import {
  authorityOf,
  counter,
  createKey,
  createPeer,
  createSecret,
  issueTicket,
  record,
  text,
  type Peer
} from '../../../src/entry/nodejs.ts'
import type { PeerOptions } from '../../../src/entry/nodejs.ts'
import { editApart } from '../../setup/conflicts.ts'
import { startBrowser } from '../../setup/launch.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { long } from '../../setup/sample.ts'
import { buildPage, openTab } from './page-demo.ts'

const item = record({ title: text(), amount: counter() })
let browser: Browser

beforeAll(async () => {
  await buildPage()
  browser = await startBrowser()
})
afterAll(() => browser.close())

/**
 * Starts a server that lets peers in by `entry`, and the command with `secret` in the file of
 * `flag`.
 */
async function browse(
  entry: Partial<PeerOptions>,
  flag: string,
  secret: string
): Promise<{ server: Peer; command: RunningProgram; url: URL }> {
  const folder = await temporaryFolder()
  const server = await createPeer({
    cluster: 'shop',
    storage: join(folder, 'data'),
    listen: ['/ip4/127.0.0.1/tcp/0/ws'],
    ...entry
  })
  onTestFinished(() => server.stop())
  await server
    .collection('items', { of: item })
    .in('groceries')
    .put('milk', { title: 'Milk', amount: 2 })
  for (const value of ['eggs', '<b>jam</b>']) await server.put(['carts', 'ada'], null, value)
  await server.put('greeting', null, 'hello')
  await writeFile(join(folder, 'secret'), secret, { mode: 0o600 })
  const command = new RunningProgram([
    'browse',
    '--cluster',
    'shop',
    '--join',
    server.status().addresses[0] ?? '',
    flag,
    join(folder, 'secret')
  ])
  onTestFinished(async () => void (await command.stop()))
  const { url } = await command.event(({ event }) => event === 'ready')
  return { server, command, url: new URL(url as string) }
}

const panel = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true })
const open = (page: Page, from: string, name: string): Promise<void> =>
  panel(page, from).getByRole('button', { name }).click()

async function writeOffline(page: Page, server: Peer): Promise<void> {
  await open(page, 'Keys', 'greeting')
  await expect.poll(() => page.locator('#value').inputValue()).toBe('hello')
  await page.getByRole('switch', { name: 'Cut the network' }).click()
  await page.getByText('This tab is on its own.').waitFor()
  await page.locator('#value').fill('good morning')
  await page.getByRole('button', { name: 'Put, replacing 1 value' }).click()
  await panel(page, 'Outbox')
    .getByRole('button', { name: 'greeting waiting good morning' })
    .waitFor()
  await page.getByRole('switch', { name: 'Cut the network' }).click()
  await panel(page, 'Outbox').getByText('Empty.').waitFor()
  await expect.poll(async () => (await server.get('greeting')).texts).toEqual(['good morning'])
}

test('the page shows lists, entries as JSON, siblings and its outbox, and only the link gets the secret', async () => {
  const secret = createSecret()
  const { server, command, url } = await browse({ secret }, '--secret-file', secret)
  const { page, complaints } = await openTab(await browser.newContext(), url.href)
  expect(page.url()).toBe(`${url.origin}/?browse`)

  await open(page, 'Lists', 'items:groceries')
  await open(page, 'Items', 'milk')
  await page.getByRole('group', { name: 'Stored values' }).getByText('"title": "Milk"').waitFor()
  expect(await page.locator('#value').count()).toBe(0)
  await server
    .collection('items', { of: item })
    .in('groceries')
    .put('tea', { title: 'Tea', amount: 1 })
  await panel(page, 'Items').getByText('"title":"Tea"').waitFor()

  const apart = await createPeer({ cluster: 'shop', storage: 'memory', listen: [] })
  onTestFinished(() => apart.stop({ discard: true }))
  await apart.collection('items', { of: item }).put('milk', { title: 'Milk', amount: 3 })
  await server.put(
    ['items:groceries', 'milk'],
    null,
    (await apart.get(['items', 'milk'])).values[0] ?? ''
  )
  await page.getByRole('group', { name: 'Merged entry' }).getByText('"amount": 5').waitFor()
  expect(await page.getByRole('button', { name: 'Keep only' }).count()).toBe(0)

  const groceries = server.collection('items', { of: item }).in('groceries')
  await editApart(groceries, 'tea', { title: 'Green tea' }, { title: 'Black tea' })
  await open(page, 'Items', 'tea 2 siblings conflict')
  await page.getByRole('group', { name: 'Conflict' }).getByText('"Green tea"').waitFor()

  await open(page, 'Lists', 'carts')
  await open(page, 'Items', 'ada 2 siblings')
  await page.getByRole('group', { name: 'Stored values' }).getByText('<b>jam</b>').waitFor()
  await writeOffline(page, server)

  expect(server.members().filter(({ partitionsOwned }) => partitionsOwned > 0)).toHaveLength(1)
  expect(await page.evaluate(() => indexedDB.databases())).toEqual([])
  expect(await page.locator('#value').getAttribute('autocomplete')).toBe('off')
  expect(complaints).toEqual([])
  const statusOf = async (path: string, authorization: string): Promise<number> =>
    (await fetch(new URL(path, url), { headers: { authorization } })).status
  const pass = `Bearer ${url.hash.slice('#pass='.length)}`
  expect(await statusOf('/browse/cluster', '')).toBe(401)
  expect(await statusOf('/browse/lists', 'Bearer wrong')).toBe(401)
  expect(await statusOf('/dynamesh.json', pass)).toBe(404)
  expect(await statusOf('/browse/lists?after=!', pass)).toBe(400)
  expect(await command.stop()).toBe(0)
  expect(JSON.stringify([command.lines, command.notes])).not.toContain(secret)
})

test('with an authority, the page gets a ticket and never the key', long, async () => {
  const key = createKey()
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(key, { cluster: 'shop', peerId, role: 'replica' })
  const { server, url } = await browse({ authority: authorityOf(key), ticket }, '--key-file', key)
  const { page, complaints } = await openTab(await browser.newContext(), url.href)
  await open(page, 'Lists', 'items:groceries')
  await panel(page, 'Items').getByText('"title":"Milk"').waitFor()
  await writeOffline(page, server)
  const headers = { authorization: `Bearer ${url.hash.slice('#pass='.length)}` }
  const told = (await (await fetch(new URL('/browse/cluster', url), { headers })).json()) as object
  expect(Object.keys(told)).toEqual(['cluster', 'join', 'partitions', 'replicas', 'authority'])
  expect(complaints).toEqual([])
})
