/**
 * `npm run long -- production [caddy | nginx]`: follows `docs/going-to-production.md` with the
 * page's own commands and files, a real proxy with TLS, MinIO and Chromium. For Linux, as root.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmodSync, globSync, mkdtempSync, rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { chromium, type BrowserContextOptions } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { launchOptions } from '../../setup/launch.ts'
import { installedMinio, startMinio } from '../../setup/minio.ts'
import { poll } from '../../setup/scrape.ts'
import type { ProxyName } from './machines.ts'
import { MediaWindow, photoBytes } from './media-window.ts'
import { Operator, servers, web } from './operator.ts'

ensurePrograms({ caddy: 'caddy', nginx: 'nginx', openssl: 'openssl' })
const minioProgram =
  installedMinio ?? assert.fail('Put minio on the PATH. conda-forge has it as minio-server.')
const [httpsPort = 0, appPort = 0] = await freePorts(web, 2)
const url = `https://tasks.example:${httpsPort}/`
const word = process.argv.slice(2).find(each => !each.startsWith('--'))
const proxies = (['caddy', 'nginx'] as const).filter(name => name === (word ?? name))
assert.notEqual(proxies.length, 0, 'the proxies are caddy and nginx')

const browser = await chromium.launch(
  launchOptions([
    '--host-resolver-rules=MAP tasks.example 127.0.0.1',
    '--no-proxy-server',
    // A service worker does not follow the setting of its context.
    '--ignore-certificate-errors'
  ])
)
try {
  for (const proxy of proxies) await goThrough(proxy)
  console.log(`\n${proxies.length} passed, 0 failed`)
} finally {
  await browser.close()
}

async function goThrough(proxy: ProxyName): Promise<void> {
  console.log(`\n${proxy}`)
  const folder = mkdtempSync(join(tmpdir(), 'dynamesh-production-'))
  chmodSync(folder, 0o755)
  const minio = await startMinio(minioProgram, folder)
  const operator = new Operator({ folder, proxy, httpsPort, appPort, s3: minio.options })
  try {
    await operator.install()
    const [ada, ben] = [await logIn(operator, 'ada'), await logIn(operator, 'ben')]
    await share(ada, ben)
    await rowsAreRendered(operator)
    await onlyPasswordsLogIn(ada)
    await policyAllowsNoMore(ada, minio.options.bucketUrl)
    await deployVoiceNotes(operator, ada, ben)
    await backUpOnABadNight(operator, ada, ben)
    // His device would send his files again, and so hide a hole in the backup.
    await leave(ben)
    await restore(operator, ada)
    await moveToS3(operator, ada)
    await leave(ada)
    console.log('  no page has thrown, and the security policy has blocked nothing else of the app')
  } catch (error) {
    for (const [name, { output }] of operator.machines.units)
      console.log(`${name}:\n${output.slice(-3000)}`)
    for (const page of browser.contexts().flatMap(context => context.pages()))
      console.log(`${page.url()}:\n${await page.innerText('body').catch(String)}`)
    throw error
  } finally {
    await Promise.all([operator.machines.wipe(), minio.stop()])
    rmSync(folder, { recursive: true, force: true })
  }
}

/** On a new device. */
async function logIn(
  operator: Operator,
  username: string,
  options: BrowserContextOptions = {}
): Promise<MediaWindow> {
  const httpCredentials = { username, password: operator.passwordOf(username) }
  const context = await browser.newContext({ ...options, httpCredentials })
  const window = new MediaWindow(await context.newPage())
  // Caddy listens a moment before it has its certificate.
  await poll('the page', () => window.page.goto(url).then(Boolean, () => false))
  return window
}

async function leave({ page, complaints }: MediaWindow): Promise<void> {
  assert.deepEqual(complaints, [])
  await page.context().close()
}

async function share(ada: MediaWindow, ben: MediaWindow): Promise<void> {
  await ben.addWithPhoto('Buy tea')
  await ada.seesPhotoOf('Buy tea')
  await ben.press('Buy tea', 'Take')
  await ada.sees('taken by ben')
  console.log('  two users log in, and share a task, a photo of 10 MB and an action')
}

async function rowsAreRendered(operator: Operator): Promise<void> {
  const reader = await logIn(operator, 'ada', { javaScriptEnabled: false })
  await reader.task('Buy tea').getByText('taken by ben').waitFor()
  assert.equal((await reader.page.reload())?.headers()['cache-control'], 'private, no-store')
  await leave(reader)
  console.log('  a browser without scripts shows the rendered rows, which no cache may keep')
}

async function onlyPasswordsLogIn(ada: MediaWindow): Promise<void> {
  const session = await ada.page.evaluate(async () => {
    await fetch('/login/ben')
    document.cookie = 'sample-user=ben'
    return (await fetch('/api/mesh', { headers: { 'x-login': 'ben' } })).text()
  })
  assert.match(session, /"user":"ada"/)
  // Chromium hides the status of an error without a body.
  const site = {
    host: web,
    port: httpsPort,
    servername: 'tasks.example',
    rejectUnauthorized: false
  }
  const stranger = { auth: 'ada:wrong', headers: { host: new URL(url).host, 'x-login': 'ada' } }
  for (const path of ['/', '/api/mesh']) {
    const [answer] = (await once(get({ ...site, ...stranger, path }), 'response')) as [
      IncomingMessage
    ]
    assert.equal(answer.resume().statusCode, 401)
  }
  console.log('  neither a wrong password, the sample login nor a header of the page logs in')
}

async function policyAllowsNoMore(ada: MediaWindow, elsewhere: string): Promise<void> {
  const tab = await ada.page.context().newPage()
  const response = await tab.goto(url)
  assert.match(response?.headers()['strict-transport-security'] ?? '', /^max-age=\d{8}$/)
  const blocked = await tab.evaluateHandle(src => {
    const directives = new Set<string>()
    document.addEventListener('securitypolicyviolation', event =>
      directives.add(event.effectiveDirective)
    )
    const add = (tag: string, fields: object): HTMLElement =>
      document.head.appendChild(Object.assign(document.createElement(tag), fields))
    for (const tag of ['script', 'style']) add(tag, { textContent: '/* inline */' })
    for (const tag of ['img', 'audio', 'iframe']) add(tag, { src })
    add('base', { href: src })
    fetch(src).catch(() => {})
    return directives
  }, elsewhere)
  const expected = [
    'script-src-elem',
    'style-src-elem',
    'img-src',
    'media-src',
    'frame-src',
    'base-uri',
    'connect-src'
  ]
  for (const directive of expected)
    await poll(directive, () => blocked.evaluate((all, one) => all.has(one), directive))
  await tab.close()
  console.log('  the security policy blocks inline code, and what comes from another origin')
}

async function deployVoiceNotes(
  operator: Operator,
  ada: MediaWindow,
  ben: MediaWindow
): Promise<void> {
  await Promise.all([ada.isInstalled(), ben.isInstalled()])
  // Ada's page comes from the service worker, while Ben is still on his first visit.
  await ada.page.reload()
  const player = "task.photo.type.startsWith('audio/') ? <audio controls src={photo.url} /> : $&"
  operator.edit('page/task-row.tsx', /<img [^>]*>/, player)
  await operator.deploy()
  await Promise.all([ada.takesNewVersion(), ben.takesNewVersion()])
  await ben.addWithVoiceNote('Bake a cake')
  await ada.hears('Bake a cake')
  await ada.press('Bake a cake', 'Take')
  await ben.sees('taken by ada')
  console.log('  open tabs take a new version, which plays a voice note and answers an action')
}

async function backUpOnABadNight(
  operator: Operator,
  ada: MediaWindow,
  ben: MediaWindow
): Promise<void> {
  await operator.backUp()
  // The restore must do without this first backup.
  rmSync(join(operator.app, 'backups'), { recursive: true })
  const [dead, ...living] = servers
  await operator.machines.switchOff(dead)
  await ben.add('Wash up')
  await ada.press('Wash up', 'Take')
  await ben.task('Wash up').getByText('taken by ada').waitFor()
  console.log('  edits and actions go on while a server is dead')

  const speedUp = await ada.slowUploads(50_000)
  await ada.addWithPhoto('Paint the door')
  await ben.task('Paint the door').getByRole('figure').waitFor()
  const isUploading = (): boolean => operator.uploads().some(path => path.startsWith('.parts/'))
  await poll('an upload is under way', isUploading)
  await assert.rejects(operator.backUp(), {
    message: new RegExp(`^Not saved: ${dead}.backup$`, 'm')
  })
  assert.ok(isUploading(), 'the upload has ended before the backup')
  const saved = globSync('backups/*/*', { cwd: operator.app }).map(path => basename(path))
  assert.deepEqual(saved.toSorted(), [
    ...living.map(server => `${server}.backup`),
    'uploads.tar.gz',
    'users'
  ])
  await speedUp()
  await ada.sees('on the server')
  console.log('  a backup during an upload saves all but the dead server, and names that one')
}

async function restore(operator: Operator, ada: MediaWindow): Promise<void> {
  await operator.machines.wipe()
  await ada.page.reload()
  await ada.add('Call the host')
  await ada.sees('waiting for the network')
  console.log('  the app opens and takes an edit while all machines are gone')

  await operator.restore()
  const ben = await logIn(operator, 'ben')
  await ben.sees('taken by ben')
  await ben.seesPhotoOf('Buy tea')
  await ben.hears('Bake a cake')
  await ben.seesPhotoOf('Paint the door')
  await ben.press('Call the host', 'Take')
  await ada.task('Call the host').getByText('taken by ben').waitFor()
  await leave(ben)
  console.log('  empty machines get the backup, the offline edit, and the photo that was under way')
}

async function moveToS3(operator: Operator, ada: MediaWindow): Promise<void> {
  await operator.moveToS3()
  // Her open tab still has the policy without the bucket, so its photo must wait.
  assert.equal(ada.complaints.join('\n'), '')
  await ada.addWithPhoto('Mend the roof')
  await poll('the old policy blocks the bucket', () => ada.complaints.length > 0)
  await ada.takesNewVersion()
  for (const complaint of ada.complaints.splice(0))
    assert.match(complaint, /http:\/\/127\.0\.0\.1:/)
  const ben = await logIn(operator, 'ben')
  for (const title of ['Buy tea', 'Mend the roof']) await ben.seesPhotoOf(title)
  await ben.hears('Bake a cake')
  const listing = await operator.askBucket('?list-type=2')
  assert.equal(listing.split(`<Size>${photoBytes}</Size>`).length - 1, 3)
  await leave(ben)
  console.log('  S3 serves the old files, and gets the photo of 10 MB that an old tab had to keep')
}
