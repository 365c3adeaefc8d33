/**
 * `npm run long -- production`: follows `docs/going-to-production.md` with the page's own commands
 * and files, a real Caddy with TLS, and Chromium. For Linux, as root.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { projectFolder } from '../../setup/project.ts'
import { poll } from '../../setup/scrape.ts'
import { TaskWindow } from '../../setup/task-window.ts'
import { Machines } from './machines.ts'

ensurePrograms({ caddy: 'caddy' })
const folder = mkdtempSync(join(tmpdir(), 'dynamesh-production-'))
chmodSync(folder, 0o755)
const app = join(folder, 'my-app')
const [web, first] = ['127.0.0.1', '127.0.51.1']
const machines = new Machines(folder, [web, first, '127.0.51.2', '127.0.51.3'])
const [httpsPort = 0, appPort = 0] = await freePorts(web, 2)
const url = `https://tasks.example:${httpsPort}/`

const blocks = stepsOf('docs/going-to-production.md').map(step => ({
  ...step,
  text: step.text
    .replaceAll('10.0.0.10', web)
    .replaceAll('10.0.0.', '127.0.51.')
    .replaceAll('~/', `${folder}/`)
    .replace(':3000', `:${appPort}`)
    .replace('Environment=', `Environment=PORT=${appPort} `)
}))
const commands = blocks.filter(({ language, file }) => language === 'sh' && file === '')
assert.equal(commands.length, 7, 'the page has other commands than this test knows')
const [makeKey, startServers, listMembers, shipApp, turnOnHttps, backUp, restore] = commands

const browser = await chromium.launch(
  launchOptions([
    '--host-resolver-rules=MAP tasks.example 127.0.0.1',
    '--no-proxy-server',
    // A service worker does not follow the setting of its context.
    '--ignore-certificate-errors'
  ])
)
let passwords = ''
try {
  await follow()
  console.log('\n1 passed, 0 failed')
} catch (error) {
  for (const [name, { output }] of machines.units) console.log(`${name}:\n${output.slice(-3000)}`)
  for (const page of browser.contexts().flatMap(context => context.pages()))
    console.log(`${page.url()}:\n${await page.innerText('body').catch(String)}`)
  throw error
} finally {
  await Promise.all([browser.close(), machines.wipe()])
  rmSync(folder, { recursive: true, force: true })
}

async function follow(): Promise<void> {
  const create = `node ${projectFolder}/dist/cli/main.js create my-app; cd my-app; npm install`
  await new Shell(folder, create).succeeds()
  for (const { file, text } of blocks) if (file !== '') writeFileSync(join(app, file), text)
  await new Shell(app, 'npm run typecheck').succeeds()
  await run(makeKey)
  await setUpMachines()
  passwords = await run(turnOnHttps)

  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  await ada.add('Buy tea')
  await ben.attachPhoto('Buy tea')
  await ada.seesPhoto()
  await ben.press('Buy tea', 'Take')
  await ada.sees('taken by ben')
  console.log('two users share a task, a photo and an action through HTTPS')
  await onlyPasswordsLogIn(ada)

  await ada.isInstalled()
  await run(shipApp)
  await ada.add('Bake a cake')
  await ada.press('Bake a cake', 'Take')
  await ben.sees('taken by ada')
  console.log('a new version of the app server answers actions')
  // The second run finds the files of the first.
  for (const _ of [1, 2]) await run(backUp)

  await machines.units.get(`${first} dynamesh`)?.stop('SIGKILL')
  await ben.add('Wash up')
  await ada.press('Wash up', 'Take')
  await ben.task('Wash up').getByText('taken by ada').waitFor()
  console.log('edits and actions go on while a server is dead')

  await ben.page.close()
  await machines.wipe()
  await ada.page.reload()
  await ada.add('Call the host')
  await ada.sees('waiting for the network')
  console.log('the app opens and takes an edit while all machines are gone')

  await setUpMachines()
  await run(restore)
  const newcomer = await logIn('ben')
  await newcomer.sees('taken by ben')
  await newcomer.seesPhoto()
  await newcomer.task('Call the host').waitFor()
  await newcomer.press('Call the host', 'Take')
  await ada.task('Call the host').getByText('taken by ben').waitFor()
  console.log('new machines have the backup, and get the offline edit')
  assert.deepEqual(
    [ada, ben, newcomer].flatMap(({ complaints }) => complaints),
    []
  )
}

async function run(block: { readonly text: string } | undefined): Promise<string> {
  const script = `. ./machines.sh\n${block?.text ?? 'false'}`
  const output = await new Shell(app, script, machines.variables).succeeds()
  await machines.startUnits(httpsPort)
  return output
}

async function setUpMachines(): Promise<void> {
  await machines.wipe()
  await run(startServers)
  await poll('three members', async () => {
    return (await run(listMembers).catch(() => '')).match(/\bup\b/g)?.length === 3
  })
  await run(shipApp)
  await poll('the app server', () => fetch(`http://${web}:${appPort}`).then(Boolean, () => false))
}

async function logIn(username: string): Promise<TaskWindow> {
  const password = new RegExp(`^${username}: (.+)$`, 'm').exec(passwords)?.[1] ?? ''
  const page = await browser.newPage({ httpCredentials: { username, password } })
  // Caddy listens a moment before it has its certificate.
  await poll('the page', () => page.goto(url).then(Boolean, () => false))
  return new TaskWindow(page)
}

async function onlyPasswordsLogIn(ada: TaskWindow): Promise<void> {
  const session = await ada.page.evaluate(async () => {
    await fetch('/login/ben')
    document.cookie = 'sample-user=ben'
    return (await fetch('/api/mesh', { headers: { 'x-login': 'ben' } })).text()
  })
  assert.match(session, /"user":"ada"/)
  const stranger = await browser.newPage({ httpCredentials: { username: 'ada', password: 'no' } })
  assert.equal((await stranger.goto(`${url}api/mesh`))?.status(), 401)
  await stranger.close()
  console.log('neither a wrong password, the sample login nor a header of the page logs in')
}
