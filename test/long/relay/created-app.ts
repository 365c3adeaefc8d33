/**
 * `npm run long -- created-app [--cloudflare] [--screenshots FOLDER]`: the app of
 * `dynamesh create --p2p`, from the tarball, by the commands of its README.
 */
import assert from 'node:assert/strict'
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { chromium, type Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { Shell } from '../../setup/followed-page.ts'
import { launchOptions, startBrowser } from '../../setup/launch.ts'
import { replaced } from '../../setup/links/local-proxies.ts'
import { ListUser, phone, tellStory, type Stage } from '../../setup/groups/p2p-story.ts'
import { tellPhotoStory } from '../../setup/groups/photo-story.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'
import { tellRolesStory } from '../../setup/groups/roles-story.ts'

const { screenshots, cloudflare } = parseArgs({
  options: { screenshots: { type: 'string' }, cloudflare: { type: 'boolean' } }
}).values
const folder = folderUntilExit('created-app')
const app = join(folder, 'my-lists')
const [devPort, sitePort, relayPort] = await freePorts('127.0.0.1', 3)

const script = `npm pack --ignore-scripts --loglevel error ${projectFolder}
  npx --yes --package ./dynamesh-*.tgz dynamesh create my-lists --p2p
  cd my-lists; npm install; npm test; npm run typecheck; npm run build`
assert.match(await new Shell(folder, script).succeeds(), /3 passed/)
console.log('The app installs, passes its tests and its type check, and builds.')
if (cloudflare === true) await deployAsWorker()
else {
  await develop()
  console.log('In development, a viewer sees edits live, also after Vite has restarted.')
  await deploy()
  console.log('Behind Caddy, four profiles that were never open at once have lost no edit.')
}

async function develop(): Promise<void> {
  const url = `http://localhost:${devPort}/`
  await using _vite = await serve(`npm run dev -- --port ${devPort}`, `${url}relay/health`)
  await using browser = await startBrowser()
  const newUser = async (): Promise<ListUser> => new ListUser(await browser.newPage())
  const [ada, cara] = [await newUser(), await newUser()]
  await ada.page.goto(url)
  await ada.createList('Groceries', 'Tea')
  await ada.press('Share')
  await cara.page.goto(await ada.link('Can view'))
  await cara.lists('Tea')
  const reloads = [ada, cara].map(({ page }) => page.waitForEvent('load'))
  appendFileSync(join(app, 'vite.config.ts'), '\n')
  await Promise.all(reloads)
  await cara.sees('Up to date')
  await ada.enter('Add an item', 'Jam')
  await cara.lists('Tea', 'Jam')
}

async function deploy(): Promise<void> {
  const origin = `http://localhost:${sitePort}`
  const [, printed = ''] =
    /```caddyfile\n(.*?)```/s.exec(readFileSync(join(app, 'README.md'), 'utf8')) ?? []
  const site = replaced(printed, [
    ['lists.example', origin],
    [':4310', `:${relayPort}`],
    ['/srv', folder]
  ])
  writeFileSync(join(app, 'Caddyfile'), `{\nadmin off\ndefault_bind 127.0.0.1\n}\n${site}`)
  await using _caddy = await serve(`HOME=${folder} caddy run`, origin)
  const command = `npm run relay -- --port ${relayPort}`
  await using relay = await serveRelay(command, `${origin}/`, 'relay-data/live')
  await tellStories(`${origin}/`, relay)
}

async function deployAsWorker(): Promise<void> {
  // Hiding the banner also turns the check for updates off.
  const offline = `export CI=1 XDG_CONFIG_HOME=${folder} WRANGLER_HIDE_BANNER=true \\
    WRANGLER_SEND_METRICS=false WRANGLER_SEND_ERROR_REPORTS=false \\
    WRANGLER_NO_SKILLS_UPDATE_PROMPTS=true CLOUDFLARE_CF_FETCH_ENABLED=false;`
  assert.doesNotMatch(
    readFileSync(join(app, 'package-lock.json'), 'utf8'),
    /node_modules\/(wrangler|workerd)/
  )
  const printed = await new Shell(app, `${offline} npm run deploy -- --dry-run`).succeeds()
  console.log(/Total Upload.*/s.exec(printed)?.[0] ?? assert.fail(printed))

  const [wrangler] = /npx --yes \S+/.exec(readFileSync(join(app, 'package.json'), 'utf8')) ?? []
  const url = `http://localhost:${sitePort}/`
  const flags = `--local --ip 127.0.0.1 --port ${sitePort} --inspector-port ${relayPort}`
  await using worker = await serveRelay(
    `${offline} ${wrangler} dev ${flags}`,
    url,
    '.wrangler/state'
  )
  await tellStories(url, worker)
  console.log('In workerd, four profiles that were never open at once have lost no edit.')
  await meet(url)
  console.log('Three profiles that are open together meet on circuits, and see each edit.')
}

async function tellStories(url: string, { empty }: { empty: () => Promise<void> }): Promise<void> {
  await tellStory({ url, open, reached })
  await tellRolesStory({ url, open, reached })
  console.log('A family has used invitations, roles, unsent edits and a lockout.')
  await tellPhotoStory({ url, open, reached, emptyRelay: empty, isSlow: true })
  console.log('Photos have outlasted short visits, a removal and an emptied relay.')
}

/** `data` is the relay's folder in the app. */
async function serveRelay(command: string, siteUrl: string, data: string) {
  const start = () => serve(command, `${siteUrl}relay/health`)
  let running = await start()
  const stop = async (): Promise<void> => running[Symbol.asyncDispose]()
  const empty = async (): Promise<void> => {
    await stop()
    rmSync(join(app, data), { recursive: true })
    running = await start()
  }
  return { empty, [Symbol.asyncDispose]: stop }
}

async function meet(url: string): Promise<void> {
  await using first = await open('dan', false)
  await using second = await open('eva', false)
  await using third = await open('finn', false)
  const users = [
    new ListUser(first.page),
    new ListUser(second.page),
    new ListUser(third.page)
  ] as const
  const onCircuits = new Set<Page>()
  for (const { page } of users)
    page.on('websocket', socket =>
      socket.on(
        'framereceived',
        ({ payload }) => typeof payload !== 'string' && onCircuits.add(page)
      )
    )
  const [dan, ...guests] = users
  await dan.page.goto(url)
  await dan.createList('Party', 'Ice')
  await dan.press('Share')
  const link = await dan.link('Can edit')
  await dan.press('Close')
  for (const { page } of guests) await page.goto(link)
  await poll('each has got bytes of a circuit', () => onCircuits.size === users.length)
  const items = ['Ice']
  for (const user of users) {
    const item = `Cake ${items.length}`
    items.push(item)
    await user.enter('Add an item', item)
    for (const each of users) await each.lists(...items)
  }
}

async function serve(command: string, url: string): Promise<AsyncDisposable> {
  const shell = new Shell(app, command)
  await poll(
    command,
    () =>
      fetch(url).then(
        ({ ok }) => ok,
        () => false
      ),
    120_000
  )
  return { [Symbol.asyncDispose]: () => shell.stop() }
}

/** A browser that finds no host is offline for its service worker and its WebSockets too. */
async function open(name: string, isOffline: boolean): ReturnType<Stage['open']> {
  const flags = isOffline ? ['--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND'] : []
  const options = { ...launchOptions(flags), ...phone }
  const profile = await chromium.launchPersistentContext(join(folder, name), options)
  const page = profile.pages()[0] ?? (await profile.newPage())
  return { page, [Symbol.asyncDispose]: () => profile.close() }
}

async function reached(screen: string, page: Page): Promise<void> {
  console.log(`  ${screen}`)
  if (screen === 'list') {
    const session = await page.context().newCDPSession(page)
    const { installabilityErrors } = await session.send('Page.getInstallabilityErrors')
    assert.deepEqual(installabilityErrors, [])
  }
  if (screenshots === undefined) return
  for (const width of [1366, 375]) {
    await page.setViewportSize({ width, height: 740 })
    await page.screenshot({ path: join(screenshots, `${screen}-${width}.png`), scale: 'css' })
  }
}
