/**
 * `npm run long -- next-js [FOLDER]`: follows `web/examples/next-js/README.md` in Chromium, under `next dev`
 * and `next start`. It installs Next.js from the npm registry, and uses loopback only. A folder keeps
 * the installed app for the next run.
 */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import { chromium, type BrowserContext, type Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { servedPhoto, uploadSource, wholePhoto } from '../../setup/app/photo-trip.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'

/** A further route and a further page, which the guide does not have. */
const ownFiles = {
  'app/peer/route.ts': `import { mesh } from '@/lib/mesh'
    import { collectionsOf } from 'dynamesh/teams'
    import { model } from '@/lib/model'
    export async function GET() {
      const { peer } = await mesh()
      const { entries } = await collectionsOf(peer, model).everyone.stars.entries()
      return Response.json({ members: peer.members().length, stars: entries.map(star => star.value) })
    }`,
  'app/photo/page.jsx': `'use client'
    import { useSession } from 'dynamesh/session/react'
    import { useState } from 'react'
    export default function Page() {
      const [{ session }, [path, setPath]] = [useSession(), useState()]
      if (path) return <output>{path}</output>
      return session && <button onClick={() => (${uploadSource})(session).then(setPath)}>Upload</button>
    }`
}
/** Notes each `apply`, and holds it up until SIGUSR2 if there is a file `hold`. */
const heldApply = `const fs = process.getBuiltinModule('node:fs')
  fs.appendFileSync('applied', 'begun ')
  if (fs.existsSync('hold')) await new Promise(resolve => process.once('SIGUSR2', resolve))
  await update(`

const quiet = { NEXT_TELEMETRY_DISABLED: '1' }
const steps = stepsOf('web/examples/next-js/README.md')
const [keptFolder] = process.argv.slice(2)
const folder = keptFolder ?? newFolder('next')
if (keptFolder === undefined) process.on('exit', () => rmSync(folder, { recursive: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130))
const app = join(folder, 'chores')
const at = (path: string): string => join(app, path)
const [port = 0] = await freePorts('127.0.0.1', 1)
const url = `http://127.0.0.1:${port}/`
const complaints: string[] = []
let server: Shell | undefined

await install()
await using browser = await chromium.launch(launchOptions())
try {
  await underDev(await browser.newContext())
  await step('next build starts nothing, and compiles without a warning', async () => {
    // An open folder would have a new log of the store, or its socket.
    const before = await shell('find data -printf "%p %T@\n"')
    assert.doesNotMatch(await shell('npx next build'), /warning|dynamesh:/i)
    assert.equal(await shell('find data -printf "%p %T@\n"'), before)
    assert.equal(await shell('grep -rl data/key .next --include=*.nft.json || true'), '')
  })
  await underStart(await browser.newContext())
} catch (error) {
  console.error(server?.output, complaints)
  throw error
} finally {
  await server?.stop('SIGKILL')
}

async function install(): Promise<void> {
  if (existsSync(app))
    cpSync(join(projectFolder, 'dist'), at('node_modules/dynamesh/dist'), { recursive: true })
  else {
    const pack = `npm pack --silent --ignore-scripts ${projectFolder}; mv dynamesh-*.tgz dynamesh.tgz`
    const commands = steps.filter(({ language }) => language === 'sh').map(({ text }) => text)
    const script = [pack, ...commands].join('\n').replace('/path/to', folder)
    await new Shell(folder, script, quiet).succeeds()
  }
  for (const left of ['data', '.next', 'hold', 'applied'])
    rmSync(at(left), { recursive: true, force: true })
  const printed = steps.map(({ file, text }) => [file, text] as const)
  for (const [file, text] of [...printed, ...Object.entries(ownFiles)]) {
    if (file === '') continue
    mkdirSync(dirname(at(file)), { recursive: true })
    writeFileSync(at(file), text)
  }
}

async function underDev(context: BrowserContext): Promise<void> {
  await start('dev')
  const page = await firstVisit('next dev', context, 'Tea')

  await step('next dev: an edited rule decides the next action', async () => {
    let reason = 'Finish the chore first.'
    await add(page, 'Jam')
    for (const next of ['Not yet.', 'Still not.']) {
      await praise(page, 'Jam')
      await press(page, reason)
      // Next.js fetches the server components of an open page again after an edit.
      const refreshed = page.waitForResponse(answer => answer.url().includes('_rsc'))
      edit(reason, (reason = next))
      await refreshed
      // Playwright may never tell the end of that answer, but this one has a known end.
      await htmlFor('ada')
    }
    await praise(page, 'Jam')
    await press(page, reason)
    assert.deepEqual(await peerState(), { members: 1, stars: [1] })
  })
  await context.close()
  await server?.stop()
  edit('await update(', heldApply)
}

async function underStart(context: BrowserContext): Promise<void> {
  await start('start')
  const page = await firstVisit('next start', context, 'Cake')

  await step('SIGTERM ends next start under an open tab, after the running action', async () => {
    await page.evaluate(async () => void (await navigator.serviceWorker.ready))
    writeFileSync(at('hold'), '')
    await praise(page, 'Cake')
    await poll('the action', () => readFileSync(at('applied'), 'utf8') === 'begun begun ')
    const stopping = server?.stop('SIGTERM')
    await poll('the closed port', () => fetch(`${url}offline`).then(() => false, Boolean))
    rmSync(at('hold'))
    await Promise.all([stopping, server?.stop('SIGUSR2')])
    assert.equal(await server?.ended, 143)
    await row(page, 'Cake').getByText('★★').waitFor()
  })

  await step('the open tab comes back by itself, and the action has run once', async () => {
    await add(page, 'Milk')
    await start('start')
    await poll('the edit', async () => (await htmlFor('ada')).includes('Milk'))
    assert.deepEqual((await peerState()).stars.toSorted(), [1, 2])
    assert.equal(readFileSync(at('applied'), 'utf8'), 'begun begun ')
  })

  await step('the page reloads without a server, and behind a proxy that says 502', async () => {
    await page.reload()
    await row(page, 'Cake').getByText('★★').waitFor()
    await server?.stop('SIGTERM')
    await page.reload()
    await add(page, 'Bread')
    await poll('the disk', () =>
      page.evaluate(() => dispatchEvent(new Event('beforeunload', { cancelable: true })))
    )
    const proxy = createServer((_, answer) => answer.writeHead(502).end()).listen(port, '127.0.0.1')
    await page.reload()
    for (const title of ['Milk', 'Bread']) await row(page, title).waitFor()
    proxy.close().closeAllConnections()
    await start('start')
    await poll('the edit', async () => (await htmlFor('ada')).includes('Bread'))
  })

  await step("no cache has the user's rows, and the next visitor sees none", async () => {
    await page.reload()
    await press(page, 'Sign out')
    await poll('the end of the login', async () => (await context.cookies()).length === 0)
    await server?.stop('SIGTERM')
    assert.doesNotMatch((await (await page.reload())?.text()) ?? 'Bread', /Bread/)
    const kept = await page.evaluate(keptTexts)
    assert.ok(kept.length > 3 && !kept.some(text => text.includes('Bread')))
    assert.equal(await row(page, 'Bread').count(), 0)
    assert.deepEqual(complaints, [])
  })
}

async function firstVisit(name: string, context: BrowserContext, title: string): Promise<Page> {
  context.setDefaultTimeout(360_000)
  context.on('weberror', error => complaints.push(error.error().message))
  context.on('console', line => {
    if (/hydrat/i.test(line.text())) complaints.push(line.text())
  })
  const page = await context.newPage()
  await step(`${name}: a user logs in, edits, and sends an action`, async () => {
    await page.goto(url)
    await page.getByRole('link', { name: 'Log in' }).click()
    await add(page, title)
    await press(page, title)
    await praise(page, title)
    await row(page, title).getByText('★').waitFor()
  })
  await step(`${name}: the HTML has the rows, for the user alone`, async () => {
    assert.match(await htmlFor('ada'), new RegExp(`${title}</button>`))
    assert.doesNotMatch(await htmlFor(''), new RegExp(title))
    await page.reload()
    await page.locator('fieldset:enabled').waitFor()
    assert.deepEqual([(await peerState()).members, complaints], [1, []])
  })
  await step(`${name}: a photo of 12 MB goes up and comes down`, async () => {
    const other = await context.newPage()
    await other.goto(`${url}photo`)
    await press(other, 'Upload')
    const path = await other.locator('output').innerText()
    assert.deepEqual(await other.evaluate(servedPhoto, path), wholePhoto)
    await other.close()
  })
  return page
}

async function step(title: string, run: () => Promise<void>): Promise<void> {
  await run()
  console.log(`ok: ${title}`)
}

function shell(script: string): Promise<string> {
  return new Shell(app, script, quiet).succeeds()
}

async function start(command: 'dev' | 'start'): Promise<void> {
  const line = `exec node_modules/.bin/next ${command} -H 127.0.0.1 -p ${port}`
  const started = (server = new Shell(app, line, quiet))
  await poll('Next.js', () => started.hasPrinted('Ready'))
}

function edit(old: string, text: string): void {
  const parts = readFileSync(at('lib/mesh.ts'), 'utf8').split(old)
  assert.equal(parts.length, 2)
  writeFileSync(at('lib/mesh.ts'), parts.join(text))
}

async function htmlFor(user: string): Promise<string> {
  const answer = await fetch(url, { headers: { cookie: `user=${user}` } })
  assert.match(answer.headers.get('cache-control') ?? '', /no-store|no-cache/)
  return answer.text()
}

async function peerState(): Promise<{ members: number; stars: number[] }> {
  return (await (await fetch(`${url}peer`)).json()) as { members: number; stars: number[] }
}

function row(page: Page, title: string) {
  return page.getByRole('paragraph').filter({ hasText: title })
}

function press(page: Page, name: string): Promise<void> {
  return page.getByRole('button', { name }).click()
}

function praise(page: Page, title: string): Promise<void> {
  return row(page, title).getByText('Praise').click()
}

async function add(page: Page, title: string): Promise<void> {
  await page.getByLabel('New chore').fill(title)
  await page.keyboard.press('Enter')
  await row(page, title).waitFor()
}

/** Runs in the page. */
async function keptTexts(): Promise<string[]> {
  const texts: string[] = []
  for (const name of await caches.keys())
    for (const answer of await (await caches.open(name)).matchAll()) texts.push(await answer.text())
  return texts
}
