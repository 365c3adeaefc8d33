/**
 * `npm run long -- files [--weed PROGRAM | --minio PROGRAM] [--nginx] [--mbit N]
 * [--only photos,video,large,disk]`: photos that are taken offline arrive, a video plays, a large
 * file passes, and a full disk is told. With `--weed` or `--minio`, the storage is that S3 server,
 * and otherwise a folder. With `--mbit`, the large file takes a link of that speed. Without it,
 * processors set the pace.
 */
import assert from 'node:assert/strict'
import { fork, type ChildProcess } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { AwsClient } from 'aws4fetch'
import { chromium, type BrowserContext, type Page } from 'playwright'
import { s3Storage } from '../../../src/entry/files-server.ts'
import { openFiles, type FileReference } from '../../../src/entry/nodejs-files.ts'
import { createPeer, register } from '../../../src/entry/nodejs.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { DeviceLink } from '../../setup/links/device-link.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions, openProfile } from '../../setup/launch.ts'
import { startMinio } from '../../setup/buckets/minio.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { pollEvery } from '../../setup/poll.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { startNginx } from './nginx.ts'
import type { App } from './page.ts'
import { freePort, seaweedFor } from './seaweed.ts'
import { videoLives } from './video.ts'

declare const app: App

const { weed, minio, nginx, only, mbit } = parseArgs({
  options: {
    weed: { type: 'string' },
    minio: { type: 'string' },
    nginx: { type: 'boolean', default: false },
    install: { type: 'boolean' },
    mbit: { type: 'string' },
    only: { type: 'string', default: 'photos,video,large,disk' }
  }
}).values
ensurePrograms({
  ...(nginx && { nginx: 'nginx' }),
  ...(only.includes('video') && { ffmpeg: 'ffmpeg' })
})
const folder = newFolder('files')
const site = await serveTabPage(new URL('page.ts', import.meta.url))
const { origin, host } = new URL(site.url)
const s3 =
  weed === undefined
    ? minio === undefined
      ? undefined
      : (await startMinio(minio, folder)).options
    : await seaweedFor(origin, weed, folder)
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
const [port, secret, link] = [
  await freePort(),
  randomBytes(32).toString('base64url'),
  new DeviceLink()
]
const url = nginx
  ? await startNginx(folder, `http://127.0.0.1:${port}`)
  : `http://127.0.0.1:${port}`
const edge = await createPeer({
  cluster: 'work',
  secret,
  storage: join(folder, 'edge'),
  listen: ['/ip4/127.0.0.1/tcp/0/ws']
})
const jobs = edge.collection('jobs', {
  of: register<FileReference | null>(null)
})
const proxy = [`--proxy-server=${await link.open()}`, `--proxy-bypass-list=<-loopback>;${host}`]

async function startServer(): Promise<ChildProcess> {
  const child = fork(new URL('server.ts', import.meta.url), [
    JSON.stringify({ port, origin, folder, s3 })
  ])
  endWithThisProcess(child)
  await once(child, 'message')
  return child
}

async function startBrowser(profile: string, flags: readonly string[]) {
  const context = await chromium.launchPersistentContext(
    join(folder, profile),
    launchOptions(flags)
  )
  return { context, page: await openTab(context) }
}

async function openTab(context: BrowserContext, to = url): Promise<Page> {
  const page = await context.newPage()
  await page.goto(site.url)
  await page.evaluate(given => app.start(...given), [to, edge.status().addresses, secret] as const)
  return page
}

async function photosArrive(): Promise<void> {
  for (let job = 0; job < 50; job++) await jobs.put(`job-${job}`, null)
  const before = await startBrowser('phone', proxy)
  await pollEvery(100, 'the list', () =>
    before.page.evaluate(async () => (await app.listed().catch(() => 0)) === 50)
  )
  link.cut(true)
  const hashes = new Map<string, string>()
  for (let photo = 0; photo < 100; photo++)
    hashes.set(
      `photo-${photo}`,
      await before.page.evaluate(id => app.addPhoto(id), `photo-${photo}`)
    )
  // A crash, straight after the last photo.
  const closed = before.context.waitForEvent('close')
  for (const id of await processesOf(before.context, 'browser')) process.kill(id, 'SIGKILL')
  await closed
  const { context, page: firstTab } = await startBrowser('phone', proxy)
  const page = await openTab(context)
  const unsentAtMost = (count: number) =>
    pollEvery(
      100,
      `${count} unsent files`,
      async () => (await page.evaluate(() => app.unsent())) <= count
    )
  assert.deepEqual(await page.evaluate(async () => [await app.listed(), app.unsent()]), [150, 100])
  console.log('Offline after a crash: 150 jobs are listed, and 100 photos are unsent.')

  link.cut(false)
  await unsentAtMost(99)
  assert.equal((await jobs.keys()).length, 150, 'the edits arrive first')
  for (const left of [85, 65, 45, 25]) {
    await unsentAtMost(left)
    if (left === 45) await firstTab.close()
    if (left === 65) {
      server.kill('SIGKILL')
      await once(server, 'exit')
      server = await startServer()
    } else for (const isCut of [true, false]) link.cut(isCut)
  }
  await unsentAtMost(0)
  link.cut(true)
  assert.equal(await page.evaluate(() => app.listed()), 150)
  await context.close()
  const reader = await openFiles({
    storage: join(folder, 'reader'),
    url,
    user: 'bob',
    cacheBytesMax: 0
  })
  for (const [id, hash] of hashes) {
    const blob = await reader.get((await jobs.get(id)).value as FileReference)
    assert.equal(
      createHash('sha256')
        .update(await blob.bytes())
        .digest('base64'),
      hash
    )
  }
  await reader.close()
  console.log(
    'The edits came first. After 3 cuts, a killed server and a closed tab, all photos are equal.'
  )
}

async function signedUrlsAreNarrow(storage: ReturnType<typeof s3Storage>): Promise<void> {
  assert('sign' in storage.upload)
  const path = `bob/other/${'a'.repeat(32)}`
  const { url, headers } = await storage.upload.sign({ path, bytes: 3, hash: '' })
  const put = async (body: string, more = {}) =>
    (await fetch(url, { method: 'PUT', body, headers: { ...headers, ...more } })).status
  const statuses = [
    await put('four'),
    await put('abc', { 'content-type': 'text/html' }),
    await put('abc'),
    await put('xyz')
  ]
  assert.deepEqual(statuses, [403, 403, 200, 412])
  assert.equal((await storage.sizes('ada')).size, 100)
  await storage.deleteGroup('board_3a1')
  assert.deepEqual([(await storage.sizes('ada')).size, await storage.has(path)], [0, true])
  console.log(
    'A signed URL takes no other size, type or second file. deleteGroup deletes one group.'
  )
}

function residentMb(pid: number | undefined): number {
  return Math.round(
    Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1000
  )
}

async function processesOf(context: BrowserContext, kind: string): Promise<number[]> {
  const session = await context.browser()?.newBrowserCDPSession()
  const { processInfo = [] } = (await session?.send('SystemInfo.getProcessInfo')) ?? {}
  return processInfo.filter(({ type }) => type === kind).map(({ id }) => id)
}

async function plainUrl(method: string): Promise<string> {
  if (s3 === undefined) return `${url}/plain`
  const client = new AwsClient({ ...s3, service: 's3', region: 'us-east-1' })
  return (await client.sign(`${s3.bucketUrl}/plain`, { method, aws: { signQuery: true } })).url
}

async function slowDown(page: Page, bytesPerSecond: number): Promise<void> {
  const session = await page.context().newCDPSession(page)
  await session.send('Network.enable', { maxTotalBufferSize: 1, maxResourceBufferSize: 1 })
  await session.send('Network.emulateNetworkConditions', {
    offline: false,
    latency: 0,
    downloadThroughput: bytesPerSecond,
    uploadThroughput: bytesPerSecond
  })
}

/** Times are printed and not checked, because they depend on what else the machine does. */
async function largeFilePasses(): Promise<void> {
  const large = join(folder, 'large')
  for (let part = 0; part < 50; part++) appendFileSync(large, randomBytes(10_000_000))
  // In this profile Playwright gets no copy of the traffic, which would cost time and memory.
  const context = await openProfile(join(folder, 'desk'))
  const page = await openTab(context)
  await page.setInputFiles('input', large)
  if (mbit !== undefined) await slowDown(page, Number(mbit) * 125_000)
  const watched = {
    server: [server.pid],
    page: await processesOf(context, 'renderer'),
    browser: await processesOf(context, 'browser')
  }
  const memory = () =>
    Object.values(watched).map(ids => ids.reduce<number>((sum, id) => sum + residentMb(id), 0))
  const plainUrls = [await plainUrl('PUT'), await plainUrl('GET')] as const
  const own = () => page.evaluate(() => app.largeSeconds())
  // Memory is watched before the rival has taken any.
  const samples = [memory()]
  const timer = setInterval(() => samples.push(memory()), 100)
  const rounds = [await own()]
  clearInterval(timer)
  for (const [index, name] of Object.keys(watched).entries()) {
    const [first = 0, ...later] = samples.map(each => each[index] ?? 0)
    console.log(`MB of the ${name}: ${first} before, ${Math.max(...later)} at most`)
    assert(Math.max(...later) < first + 250, `the ${name} holds half the file`)
  }
  const plain: { upload: number; get: number }[] = []
  for (let round = 0; round < 3; round++) {
    plain.push(await page.evaluate(to => app.plainSeconds(...to), plainUrls))
    if (round < 2) rounds.push(await own())
  }
  console.log('500 MB, seconds:', { files: rounds, fetch: plain })
  for (const way of ['upload', 'get'] as const) {
    const [median, rival] = [rounds, plain].map(
      all => all.map(each => each[way]).toSorted((a, b) => a - b)[1]
    )
    console.log(`${way}: ${((rival ?? 0) / (median ?? 0)).toFixed(2)} of the rate of a plain fetch`)
  }
  await context.close()
  const script = fork(new URL('nodejs-memory.ts', import.meta.url), [url, folder, large])
  endWithThisProcess(script)
  assert.deepEqual(await once(script, 'exit'), [0, null])
}

/** A private window has no disk, and Chromium would there keep only the original's path. */
async function chosenFileIsCopied(): Promise<void> {
  const original = join(folder, 'original')
  const choose = async (page: Page): Promise<FileReference> => {
    writeFileSync(original, randomBytes(3_000_000))
    await page.setInputFiles('input', original)
    const file = (await page.evaluate(() => app.addChosen())) as FileReference
    for (const spoil of [() => writeFileSync(original, 'edited'), () => rmSync(original)]) {
      spoil()
      assert.equal(await page.evaluate(given => app.sizeOf(given), file), 3_000_000)
    }
    return file
  }
  link.cut(true)
  const before = await startBrowser('camera', proxy)
  const file = await choose(before.page)
  await before.context.close()
  const { context, page } = await startBrowser('camera', proxy)
  assert.equal(await page.evaluate(given => app.sizeOf(given), file), 3_000_000)
  console.log('A chosen file is read offline after its original is changed and deleted.')

  for (const blob of globSync(join(folder, 'camera/Default/IndexedDB/*.blob/**'), {
    withFileTypes: true
  }))
    if (blob.isFile()) rmSync(join(blob.parentPath, blob.name))
  link.cut(false)
  await pollEvery(
    100,
    'the loss to be told',
    async () => (await page.evaluate(() => app.refusal())) === 'ERR_IO'
  )
  await context.close()
  console.log("An unsent file that is deleted from the browser's profile is told as ERR_IO.")

  link.cut(true)
  const browser = await chromium.launch(launchOptions(proxy))
  await choose(await openTab(await browser.newContext()))
  await browser.close()
  console.log('A chosen file outlasts its original in a private window too.')
}

async function fullDiskIsTold(): Promise<void> {
  const context = await chromium.launchPersistentContext(join(folder, 'full'), launchOptions())
  // Chromium remembers the free space, so the quota is set before a database is opened.
  const session = await context.newCDPSession(await context.newPage())
  await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 10_000_000 })
  const page = await openTab(context)
  const add = async (bytes: number): Promise<unknown> => {
    await page.setInputFiles('input', {
      name: 'scan',
      mimeType: 'image/png',
      buffer: randomBytes(bytes)
    })
    return page.evaluate(() => app.addChosen())
  }
  assert.equal(await add(12_000_000), 'ERR_QUOTA')
  assert.equal(typeof (await add(1000)), 'object')
  await context.close()
  console.log('On a full disk, add throws ERR_QUOTA, and a smaller file is still taken.')
}

let server = await startServer()
if (only.includes('photos')) await photosArrive()
if (only.includes('photos') && s3) await signedUrlsAreNarrow(s3Storage(s3))
if (only.includes('video')) {
  const context = await chromium.launchPersistentContext(join(folder, 'cinema'), launchOptions())
  await videoLives({
    folder,
    url,
    hasS3: s3 !== undefined,
    context,
    openTab: to => openTab(context, to)
  })
}
if (only.includes('large')) await largeFilePasses()
if (only.includes('disk')) await chosenFileIsCopied().then(fullDiskIsTold)
await edge.stop()
process.exit(0)
