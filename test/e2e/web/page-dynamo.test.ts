/**
 * What the demo page shows of Dynamo: clocks, replicas, hints and Merkle trees. And how it starts
 * early, or without servers. `npm run long -- phone` has `--lan`.
 */
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Browser, BrowserContext, Locator, Page } from 'playwright'
import { preview } from 'vite'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { formatDot } from '../../../src/entry/core.ts'
import { filesystemStorage } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { decodeRow, rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { projectFolder } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { eventually } from '../../setup/until.ts'
import { buildPage, openTab } from './page-demo.ts'
import { makeSiblings, nameOf, openKey, patient, put, setCut, valuesAre } from './page-steps.ts'

let browser: Browser
let folder: string

beforeAll(async () => {
  await buildPage()
  browser = await startBrowser()
  folder = newFolder('page')
})

afterAll(async () => {
  await browser?.close()
  await rm(folder, { recursive: true, force: true })
})

async function newDevice(): Promise<BrowserContext> {
  const context = await browser.newContext({
    viewport: { width: 375, height: 740 },
    reducedMotion: 'reduce'
  })
  context.setDefaultTimeout(patient.timeout)
  return context
}

const widthOf = (page: Page) => page.evaluate(() => document.documentElement.scrollWidth)
const nextContext = (page: Page) => page.getByRole('group', { name: 'Context of the next put' })
const entryOf = (part: Locator, name: string) =>
  part.locator('.clock-entry', { hasText: `${name}:` })
const rowOf = (page: Page, name: string) =>
  page.locator('.replica').filter({ has: page.locator('.replica-name', { hasText: name }) })

/** The entries of a clock as `actor:counter`: the actor from the tooltip, the counter as shown. */
function dotsIn(part: Locator): Promise<readonly string[]> {
  return part
    .locator('.clock-entry')
    .evaluateAll(entries =>
      entries.map(
        entry => `${entry.getAttribute('title')?.split(':')[0]}:${entry.textContent.split(': ')[1]}`
      )
    )
}

describe('a demo with one server', () => {
  let demo: RunningProgram
  let ada: Page
  let ben: Page

  afterAll(async () => {
    for (const context of browser.contexts()) await context.close()
    await demo?.stop()
  })

  /** A key as the server's disk has it. */
  async function storedRecord(key: string) {
    const storage = filesystemStorage(join(folder, 'edge-1'))
    await storage.open()
    const [row] = await storage.read([rowKey(new TextEncoder().encode(key))])
    await storage.close()
    const { context, siblings } = decodeRow(row ?? expect.unreachable(`no row of ${key}`)).record
    return {
      siblings,
      clock: [...context.vector].map(([actor, { counter }]) => formatDot({ actor, counter }))
    }
  }

  test('lets a tab that opens early wait for the server, and join it', async () => {
    // The server's process waits until the test opens this gate.
    const gate = join(folder, 'gate.mjs')
    await writeFile(
      gate,
      `import { once } from 'node:events'
      import { existsSync, watch } from 'node:fs'
      const watcher = watch(import.meta.dirname)
      while (process.argv.includes('start') && !existsSync(import.meta.filename + '.open'))
        await once(watcher, 'change')
      watcher.close()`
    )
    const [port] = await freePorts('127.0.0.1', 1)
    const url = `http://localhost:${port}`
    demo = new RunningProgram(
      ['demo', '--peers', '1', '--data', folder, '--port', String(port)],
      undefined,
      { nodeFlags: ['--import', pathToFileURL(gate).href] }
    )
    await eventually(() => fetch(url))
    ada = (await openTab(await newDevice(), url, 'Waiting for the servers')).page
    expect(await ada.evaluate(() => indexedDB.databases())).toEqual([])
    await writeFile(`${gate}.open`, '')
    await ada.getByText('Up, 2 members').waitFor()
    await ada.locator('.members').getByText('edge-1').waitFor()
    ben = (await openTab(await newDevice(), url)).page
    for (const page of [ada, ben]) await page.getByText('Up, 3 members').waitFor()
  })

  test('shows what each replica holds, and the hints for an absent owner until they are delivered', async () => {
    for (const page of [ada, ben]) await openKey(page, 'hinted')
    expect(await ada.locator('.replica').count()).toBe(0)
    await ada.getByText('What each replica holds').press('Enter')
    await rowOf(ada, 'edge-1').getByText('no copy').waitFor()
    const absent = await nameOf(ben)
    await setCut([ben], true)
    await rowOf(ada, absent).getByText('does not answer').waitFor()
    await put(ada, 'tea')
    await rowOf(ada, 'edge-1').getByText('tea').waitFor()
    await rowOf(ada, 'edge-1').locator('.replica-hint').getByText(absent).waitFor()
    await setCut([ben], false)
    await rowOf(ada, absent).getByText('tea').waitFor()
    await expect.poll(() => ada.locator('.replica-hint').count()).toBe(0)
    await expect.poll(() => ada.getByText('up to date').count()).toBe(3)
  })

  test('shows the clocks of the stored record, before and after a merge', async () => {
    const [adaName, benName] = [await nameOf(ada), await nameOf(ben)]
    const sibling = (text: string) => ada.locator('.sibling', { hasText: text })
    const conflict = async (key: string): Promise<void> => {
      for (const page of [ada, ben]) await openKey(page, key)
      await put(ada, 'coffee')
      for (const page of [ada, ben]) await valuesAre(page, 'coffee')
      await makeSiblings([ada, 'figs'], [ben, 'rice'])
      await expect.poll(() => ada.getByText('up to date').count()).toBe(3)
      for (const text of ['figs', 'rice']) await rowOf(ada, 'edge-1').getByText(text).waitFor()
    }
    await conflict('open')
    for (const name of [adaName, 'edge-1']) await entryOf(sibling('figs'), name).waitFor()
    for (const name of [benName, 'edge-1']) await entryOf(sibling('rice'), name).waitFor()
    const [first, second] = await ada.locator('.sibling .is-own-write').allTextContents()
    expect(await ada.locator('.clock-sentence').innerText()).toBe(
      `Neither supersedes the other: only A has seen ${first}, and only B has seen ${second}.`
    )
    expect(await widthOf(ada)).toBe(375)
    const shown = { figs: await dotsIn(sibling('figs')), rice: await dotsIn(sibling('rice')) }
    const context = await dotsIn(nextContext(ada))

    await conflict('merged')
    await ada.getByRole('button', { name: 'Put the merge' }).press('Enter')
    await ben.getByText('so this value supersedes both siblings').waitFor()
    await ada.getByText('so this value supersedes both siblings').waitFor()
    // A reload gives Ben a new actor. His earlier one keeps its name.
    await ben.reload()
    await openKey(ben, 'merged')
    for (const name of [adaName, benName, 'edge-1'])
      await entryOf(ben.locator('.sibling'), name).waitFor()
    const merged = await dotsIn(ben.locator('.sibling'))

    await demo.stop()
    const stored = await storedRecord('open')
    expect(context).toEqual(stored.clock)
    expect(shown).toEqual(
      Object.fromEntries(
        stored.siblings.map(({ value, dot, superseded }) => [
          new TextDecoder().decode(value as Uint8Array),
          [dot, ...superseded.map(write => write.dot)].map(formatDot).sort()
        ])
      )
    )
    expect(merged).toEqual((await storedRecord('merged')).clock)
  })
})

test('with --serverless, an edit waits at the relay, and browsers also meet there', async () => {
  const demo = new RunningProgram(['demo', '--serverless', '--data', folder, '--port', '0'])
  onTestFinished(async () => void (await demo.stop()))
  const { url, peers } = await demo.event(({ event }) => event === 'ready')
  expect(peers).toEqual([])
  await using first = await newDevice()
  await using second = await newDevice()
  const ada = await openTab(first, String(url))
  await ada.page.getByText('Up, nobody else yet').waitFor()
  await put(ada.page, 'tea')
  await ada.page.getByText(/edits wait at the relay\. It holds [1-9]/).waitFor()
  await ada.page.getByText('at the relay, encrypted').waitFor()
  await ada.page.close()
  const ben = await openTab(second, String(url))
  await valuesAre(ben.page, 'tea')
  await openTab(first, String(url))
  await ben.page.getByText('Nobody else is online').waitFor({ state: 'detached' })
  expect([...ada.complaints, ...ben.complaints]).toEqual([])
})

describe('on a static host', () => {
  /** Serves the built page below a path, with `config` as its `dynamesh.json`. */
  async function host(config?: object): Promise<string> {
    const root = await mkdtemp(join(folder, 'site-'))
    await cp(join(projectFolder, 'dist/web'), join(root, 'dist/demo'), { recursive: true })
    if (config !== undefined)
      await writeFile(join(root, 'dist/demo/dynamesh.json'), JSON.stringify(config))
    const site = await preview({
      root,
      configFile: false,
      appType: 'mpa',
      preview: { host: '127.0.0.1', port: 0 }
    })
    onTestFinished(() => site.close())
    return `${site.resolvedUrls?.local[0]}demo/`
  }

  test('a visitor names a relay, invites a friend, and finds her group again', async () => {
    const relay = await startRelay({ port: 0 })
    onTestFinished(() => relay.stop())
    const url = await host()
    await using first = await newDevice()
    await using second = await newDevice()
    await first.grantPermissions(['clipboard-read', 'clipboard-write'])
    const { page: ada } = await openTab(first, url, 'Start a group of browsers')
    const field = ada.getByLabel('URL of the relay')
    await field.fill('no URL')
    await field.press('Enter')
    await ada.getByRole('alert').getByText('Give a URL like').waitFor()
    await field.fill(relay.url)
    await field.press('Enter')
    await put(ada, 'tea')
    await ada.getByRole('button', { name: 'Copy invite link' }).click()
    await ada.getByText('Invite link copied.').waitFor()
    const link = await ada.evaluate(() => navigator.clipboard.readText())
    const { page: ben } = await openTab(second, link, 'Join this group of browsers?')
    await ben.getByRole('button', { name: 'Join this group' }).press('Enter')
    await valuesAre(ben, 'tea')
    await ada.close()
    await put(ben, 'figs')
    await valuesAre((await openTab(first, url)).page, 'figs')
  })

  test('dynamesh.json names the relay, and the page says when that is gone', long, async () => {
    const relay = await startRelay({ port: 0 })
    onTestFinished(() => relay.stop())
    await using device = await newDevice()
    const url = await host({ relays: [relay.url] })
    const { page } = await openTab(device, url)
    await openTab(device, url)
    await page.getByText('Up, 2 members').waitFor()
    await relay.stop()
    await page.getByText('The relay cannot be reached').waitFor()
  })

  test('the simulator draws a Merkle exchange, by keyboard and on a phone', async () => {
    await using device = await newDevice()
    const { page, complaints } = await openTab(device, `${await host()}?seed=1&story=5`, 'cart:42')
    for (const name of [/miss a write/, /Compare Merkle trees/])
      await page.getByRole('button', { name }).press('Enter')
    const panel = page.getByRole('region', { name: 'Merkle exchange' })
    await panel.getByRole('group', { name: 'Sent by' }).getByText('cart:42').waitFor()
    const trees = await panel.getByRole('img', { name: 'Merkle tree of' }).all()
    const nodesOf = (kind: string) =>
      Promise.all(trees.map(tree => tree.locator(`.merkle-${kind} title`).allTextContents()))
    const [ours = [], theirs = []] = await nodesOf('differs')
    // They are the root, one branch and one leaf.
    expect(ours.filter(node => !theirs.includes(node))).toHaveLength(3)
    const [same, alsoSame] = await nodesOf('same')
    expect(same).toEqual(alsoSame)
    const spared = panel.getByRole('group', { name: 'Not sent' })
    await spared.getByText(/\d+ more/).press('Enter')
    const count = await spared.locator('code:visible').count()
    expect(await spared.innerText()).toContain(`Not sent: ${count} keys`)
    expect(ours[0]).toContain(`Keys: ${count + 1}.`)
    expect([await widthOf(page), complaints]).toEqual([375, []])
  })
})
