/**
 * Follows `docs/tutorial.md` in Chromium, with the page's own commands and code. The tests are its
 * steps, so each needs those before it.
 */
import { once } from 'node:events'
import { globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import type { Browser } from 'playwright'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { followCode, Shell, stepsOf, type Step } from '../../setup/followed-page.ts'
import { startBrowser } from '../../setup/launch.ts'
import { getAs } from '../../setup/app/page-requests.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { TaskWindow } from '../../setup/app/task-window.ts'

const folder = newFolder('tutorial')
const app = join(folder, 'my-app')
const steps = stepsOf('docs/tutorial.md')
const followed = new Set<Step>()
const [port = 0] = await freePorts('127.0.0.1', 1)
const url = `http://localhost:${port}`
let server: Shell | undefined
let browser: Browser
let ada: TaskWindow
let ben: TaskWindow
let ofSampleUser: unknown

const databases = (): Promise<unknown> => ada.page.evaluate(() => indexedDB.databases())

function blocksOf(number: number, isShell: boolean): readonly Step[] {
  const blocks = steps.filter(
    ({ heading, language }) => heading.startsWith(`${number}.`) && (language === 'sh') === isShell
  )
  for (const block of blocks) followed.add(block)
  return blocks
}

const commandsOf = (number: number): string => blocksOf(number, true)[0]?.text ?? 'false'

async function serve(commands: string, from = app): Promise<void> {
  const started = (server = new Shell(from, commands, { PORT: String(port) }))
  await poll('the server', () => started.hasPrinted(`localhost:${port}`), 600_000)
}

/** Vite reloads a page when its server is back, or has new code. */
async function reloading(cause: () => unknown): Promise<void> {
  const loads = [ada, ben].map(({ page }) => page.waitForEvent('load'))
  await Promise.all([cause(), ...loads])
}

/** Saves all files at once, while the server runs. */
async function edit(blocks: readonly Step[]): Promise<void> {
  const reloads = (): number => server?.output.split('app server reloaded').length ?? 0
  const before = reloads()
  await reloading(() => followCode(app, blocks))
  await poll('the app server', () => reloads() > before)
}

/** A changed model reloads a page twice. The second time must not interrupt the next step. */
async function changeModel(blocks: readonly Step[]): Promise<void> {
  await edit(blocks)
  for (const window of [ada, ben]) await window.seesDone('Buy green tea')
  for (const { page } of [ada, ben])
    await poll('a new page', () =>
      page.goto(url).then(
        () => true,
        () => false
      )
    )
}

async function logIn(user: string, link = url): Promise<TaskWindow> {
  const window = new TaskWindow(await (await browser.newContext()).newPage())
  await window.page.goto(link, { waitUntil: 'commit' })
  await window.page.getByRole('link', { name: `Log in as ${user}` }).click()
  return window
}

/** A WAV file with 8,000 bytes for each second. */
function silence(seconds: number): Buffer {
  const file = Buffer.alloc(44 + 8000 * seconds, 128)
  file.write('RIFF....WAVEfmt ')
  for (const [index, word] of [16, 0x1_0001, 8000, 8000, 0x8_0001].entries())
    file.writeUInt32LE(word, 16 + 4 * index)
  file.write('data', 36)
  file.writeUInt32LE(file.length - 8, 4)
  file.writeUInt32LE(file.length - 44, 40)
  return file
}

beforeAll(async () => {
  symlinkSync(projectFolder, join(folder, 'dynamesh'))
  await serve(commandsOf(1), folder)
  browser = await startBrowser()
}, 600_000)

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(server?.output)
})

afterAll(async () => {
  await Promise.all([browser?.close(), server?.stop('SIGKILL')])
  rmSync(folder, { recursive: true, force: true })
})

test('an invited user shares tasks and photos', async () => {
  followCode(app, blocksOf(2, false))
  ada = await logIn('ada')
  await ada.add('Buy tea')
  ben = await logIn('ben', await ada.invite())
  await ben.join()
  await ben.attachPhoto('Buy tea')
  await ada.seesPhoto()
  await ada.sees('on the server')
  expect(server?.output).not.toMatch(/dependency scan|^\s+at /m)
})

/** Waits until the server's log has the marks of so many photos in the trash. */
async function trashHas(count: number): Promise<void> {
  const marks = (): string[] =>
    globSync(join(app, 'data/server/rows/*.log')).flatMap(
      log => readFileSync(log, 'latin1').match(/"path":"[^"]+","deletedAt"/g) ?? []
    )
  await poll('the delete', () => new Set(marks()).size === count)
}

test('a user removes the photo of another, and the server keeps it in its trash', async () => {
  await ada.press('Buy tea', 'Remove photo')
  await trashHas(1)
  expect(globSync('data/uploads/ben/tasks*/*', { cwd: app })).toHaveLength(1)
  await ben.page.getByRole('figure').waitFor({ state: 'detached' })
  await ada.sees('on the server')
})

test('the trash gets a photo that is replaced, and that of a deleted task', async () => {
  await ada.add('Paint')
  await ben.attachPhoto('Paint')
  await ada.seesPhoto()
  await ada.attachPhoto('Paint')
  await trashHas(2)
  await ada.sees('on the server')
  await ada.press('Paint', 'Delete')
  await trashHas(3)
  await ben.task('Paint').waitFor({ state: 'detached' })
  await ada.sees('on the server')
})

test('an edit of a component is shown without a reload', async () => {
  await ada.page.getByLabel('New task').fill('half a thought')
  const file = join(app, 'page/app.tsx')
  writeFileSync(file, readFileSync(file, 'utf8').replace('<h1>Tasks', '<h1>Our tasks'))
  await ada.sees('Our tasks')
  expect(await ada.page.getByLabel('New task').inputValue()).toBe('half a thought')
})

test('offline edits merge', async () => {
  await server?.stop()
  await ada.task('Buy tea').getByLabel('Done').click()
  await ben.task('Buy tea').getByLabel('Title').fill('Buy green tea')
  for (const window of [ada, ben]) await window.sees('waiting for the network')

  await reloading(() => serve(commandsOf(3)))
  for (const window of [ada, ben]) await window.seesDone('Buy green tea')
  for (const window of [ada, ben]) await window.sees('on the server')
})

test('a new field is shown while the server runs', async () => {
  await changeModel(blocksOf(4, false))
  for (const window of [ada, ben]) await window.sees('Votes: 0')
})

test('the counter adds up offline votes', long, async () => {
  for (const window of [ada, ben]) await window.sees('Votes: 0')
  await server?.stop()
  for (const window of [ada, ben]) {
    await window.press('Buy green tea', 'Votes: 0')
    await window.sees('waiting for the network')
  }
  await reloading(() => serve('npm run dev'))
  for (const window of [ada, ben]) await window.sees('Votes: 2')
  expect([...ada.complaints, ...ben.complaints]).toEqual([])
})

test("a title that is too long is refused with the schema's reason, and stays in its field", async () => {
  await ada.add('a'.repeat(501))
  await ada.sees('Use at most 500 characters.')
  expect(await ada.page.getByLabel('New task').inputValue()).toHaveLength(501)
  // The page shows a failed call by its unhandled rejection.
  expect(ada.complaints.splice(0)).toEqual([expect.stringContaining('Use at most 500')])
  await ada.button('Dismiss').click()
})

test('a helper has only the controls of his fields, also after the rules have changed', async () => {
  const task = ben.task('Buy green tea')
  const buttonsOfTask = (): Promise<string[]> => task.getByRole('button').allInnerTexts()
  await ada.setRole('ben', 'helper')
  await ben.page.getByLabel('New task').waitFor({ state: 'detached' })
  expect(await buttonsOfTask()).toEqual([])
  expect(await task.getByLabel('Title').isEditable()).toBe(false)

  await changeModel(blocksOf(5, false))
  // Only the long run has voted before.
  const votes = await task.getByRole('button', { name: 'Votes' }).innerText()
  await ben.press('Buy green tea', votes)
  await ben.sees('Too late to vote.')
  await ben.button('Dismiss').click()
  expect(await buttonsOfTask()).toEqual([votes])
  await task.getByLabel('Done').click()
  await ben.press('Buy green tea', votes)
  await ada.sees(`Votes: ${Number(votes.slice('Votes: '.length)) + 1}`)
  await ben.sees('on the server')
  await ben.tick('Buy green tea')
  await ada.seesDone('Buy green tea')
  await ada.setRole('ben', 'member')
  await ben.page.getByLabel('New task').waitFor()
})

test('only its author can edit a comment', async () => {
  await ben.comment('Buy green tea', 'Sencha, please')
  await ben.button('Edit').waitFor()
  await ada.unfold('Comments', 'Buy green tea')
  await ada.sees('ben Sencha, please')
  expect(await ada.button('Edit').count()).toBe(0)
})

test('only one user gets a task that both take offline', async () => {
  for (const window of [ada, ben]) await window.sees('on the server')
  await server?.stop()
  for (const window of [ada, ben]) {
    await window.press('Buy green tea', 'Take')
    await window.sees('waiting for the network')
  }
  await reloading(() => serve('npm run dev'))
  const taken = await ada.page.getByText('taken by').innerText()
  await ben.sees(taken)
  const [winner, loser] = taken === 'taken by ada' ? [ada, ben] : [ben, ada]
  await loser.sees('That task is taken already.')
  await loser.page.getByRole('button', { name: 'Dismiss' }).click()
  for (const window of [winner, loser]) await window.sees('on the server')
})

test('the new rule refuses a task that is done', async () => {
  await edit(blocksOf(6, false))
  await ada.add('Bake a cake')
  await ada.task('Bake a cake').getByLabel('Done').click()
  await ben.seesDone('Bake a cake')
  await ben.press('Bake a cake', 'Take')
  await ben.sees('That task is done.')
  expect(await new Shell(app, commandsOf(6)).succeeds()).toContain('4 passed')
})

test('the routes refuse who is not logged in, and the data folder is not served', async () => {
  const status = async (path: string, headers: Record<string, string>, method = 'GET') =>
    (await fetch(`${url}${path}`, { method, headers })).status
  const cookies = await ben.page.context().cookies()
  const cookie = cookies.map(({ name, value }) => `${name}=${value}`).join('; ')
  const tickets = '/mesh/session/tickets/any'
  expect(await status(tickets, { 'dynamesh-user': 'ada' }, 'POST')).toBe(401)
  expect(await status(tickets, { 'dynamesh-user': 'ada', cookie }, 'POST')).toBe(401)
  expect(await status(tickets, { cookie }, 'POST')).toBe(400)
  expect(await status(tickets, { 'dynamesh-user': 'ben', cookie }, 'POST')).toBe(400)
  expect(await status(`/@fs${app}/data/app.json`, {})).toBe(403)
  expect(await status(`/@fs${app}/data/key`, {})).toBe(403)
})

test('signing out asks about a refused action, and leaves no task and no login', async () => {
  const { page } = ben
  await ben.sees('That task is done.')
  await ben.button('Sign out').click()
  const question = page.getByRole('dialog', { name: /not saved: 1\./ })
  await question.getByRole('button', { name: 'Sign out' }).click()
  await ben.sees('Sample login')
  const left = await page.evaluate(() => indexedDB.databases())
  expect([left, await page.evaluate(() => localStorage.length)]).toEqual([[], 0])
  expect((await getAs(page, `${url}/mesh/session`)).status()).toBe(401)
})

test('the sample login serves no proxy, and development refuses to run as production', async () => {
  const headers = { 'x-forwarded-for': '127.0.0.1' }
  expect((await fetch(`${url}/login/ada`, { headers })).status).toBe(403)
  const refused = new Shell(app, 'NODE_ENV=production npm run dev')
  expect(await refused.ended).toBe(1)
  expect(refused.output).toContain('anybody may log in as a sample user')
})

test('on the folder of development, production has no sample user, and a stranger signs up', async () => {
  ofSampleUser = await databases()
  await ben.page.close()
  await server?.stop()
  await ada.page.goto('about:blank')
  mkdirSync(join(app, 'page/public/icons'), { recursive: true })
  writeFileSync(join(app, 'page/public/icons/my logo, ü #1+2%.txt'), 'logo')
  writeFileSync(join(app, 'page/public/lesson.wav'), silence(400))
  followCode(
    app,
    stepsOf('docs/guides/logins.md').filter(({ language }) => language === 'diff')
  )
  await serve(commandsOf(7))
  expect((await getAs(ada.page, `${url}/mesh/session`)).status()).toBe(401)
  expect((await fetch(`${url}/login/ada`)).status).toBe(404)

  await ada.page.goto(url, { waitUntil: 'commit' })
  await ada.page.getByRole('link', { name: 'Sign up' }).click()
  await ada.page.waitForURL('**/signup')
  await ada.enter('ada@elsewhere.example', 'green tea', 'Ada Lovelace')
  await ada.sees('Use your address at tasks.example.')
  await ada.enter('ada@tasks.example', 'green tea', 'Ada Lovelace')
  await ada.add('Lay the table')
  await ada.add('Bake bread')
  await ada.task('Bake bread').getByLabel('Done').click()
  await ada.seesDone('Bake bread')
  expect(await ada.page.getByRole('listitem').count()).toBe(2)
  await ada.press('Lay the table', 'Take')
  await ada.sees('taken by Ada Lovelace')
  await ada.sees('on the server')
})

test('the built app has its rows in the HTML, and no cache keeps them', async () => {
  const response = await getAs(ada.page, url)
  expect(response.headers()['cache-control']).toBe('private, no-store')
  expect(await response.text()).toMatch(/>Ada Lovelace<.*>Lay the table<.*taken by/)
  expect(await response.text()).not.toMatch(/<script(?! type=)|javascript:/)
  expect(await (await fetch(url)).text()).not.toContain('Bake bread')
  await ada.isInstalled()
  expect(
    await ada.page.evaluate(async () => [
      await caches.match('/', { ignoreSearch: true }),
      await (await caches.match('/index.html', { ignoreSearch: true }))?.text()
    ])
  ).toEqual([undefined, expect.stringContaining('>Loading</main>')])
  expect(ada.complaints).toEqual([])
})

test('the bundle of the app server is not served', async () => {
  expect(readFileSync(join(app, 'dist-server/render.js'), 'utf8')).toContain('renderToString')
  for (const folder of ['', '/server', '/dist-server']) {
    const response = await fetch(`${url}${folder}/render.js`)
    expect(await response.text()).not.toContain('renderToString')
  }
})

test('the built app opens without its server', async () => {
  await server?.stop()
  await ada.page.reload()
  await ada.seesDone('Bake bread')
  await ada.sees('taken by Ada Lovelace')
  await ada.add('Wash up')
  await ada.sees('waiting for the network')
  expect(ada.complaints).toEqual([])
})

test.each([
  ['/icons/my logo, ü %231+2%25.txt', 'logo'],
  ['/icons/my%20logo%2C%20%C3%BC%20%231%2B2%25.txt?v=2', 'logo'],
  ['/login', 'offline'],
  ['/api/auth/get-session', 'offline'],
  ['/mesh/dynamesh.json', 'offline']
])('without its server, %s gives: %s', async (path, expected) => {
  const text = ada.page.evaluate(async asked => (await fetch(asked)).text(), path)
  expect(await text.catch(() => 'offline')).toBe(expected)
})

test('a sound of several megabytes can seek without its server', async () => {
  const second = await ada.page.evaluate(async () => {
    const audio = new Audio('/lesson.wav')
    const event = (name: string): Promise<unknown> =>
      new Promise((resolve, reject) => {
        audio.addEventListener(name, resolve)
        audio.addEventListener('error', reject)
      })
    await event('loadedmetadata')
    audio.currentTime = 390
    await event('seeked')
    return audio.currentTime
  })
  expect(second).toBe(390)
})

test('an open tab is offered a new version, and takes it with its unsent work', async () => {
  const { page } = ada
  const [other, third] = [await page.context().newPage(), await page.context().newPage()]
  for (const tab of [other, third]) {
    await tab.goto(url)
    await tab.getByText('waiting for the network').waitFor()
  }
  const file = join(app, 'page/app.tsx')
  writeFileSync(file, readFileSync(file, 'utf8').replace('<h1>Our tasks', '<h1>Release 2'))
  await serve(commandsOf(7))
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))
  await ada.sees('A new version is there.')
  await server?.stop()
  await ada.add('Dry up')
  await ada.sees('waiting for the network')
  await page.getByRole('button', { name: 'Update' }).click()
  await ada.sees('Release 2')
  await ada.task('Dry up').waitFor()
  // The other tabs go on with the earlier version, until they are asked to or need a file of it.
  await other.getByRole('button', { name: 'Update' }).click()
  await third.getByText('Our tasks').waitFor()
  await third.evaluate(() => void dispatchEvent(new Event('vite:preloadError')))
  for (const tab of [other, third]) {
    await tab.getByText('Release 2').waitFor()
    await tab.close()
  }
})

test('leaving is held up while an edit is being saved, and no longer', async () => {
  const isHeldUp = (isAdding: boolean): Promise<boolean> =>
    ada.page.evaluate(adds => {
      if (adds) document.querySelector<HTMLInputElement>('[type=checkbox]')?.click()
      return !dispatchEvent(new Event('beforeunload', { cancelable: true }))
    }, isAdding)
  expect(await isHeldUp(true)).toBe(true)
  await ada.sees('waiting for the network')
  expect(await isHeldUp(false)).toBe(false)
})

test('signing out without the server asks first, and ends the login at the next visit', async () => {
  const { page } = ada
  const button = page.locator('header').getByRole('button', { name: 'Sign out' })
  await button.click()
  await ada.button('Cancel').click()
  await page.locator('dialog').waitFor({ state: 'detached' })
  await ada.seesDone('Bake bread')
  await ada.answer(button)
  await ada.sees('Signed out.')
  await page.reload()
  await ada.sees('Signed out.')
  await page.goto('about:blank')
  await serve('npm start')
  await page.goto(url, { waitUntil: 'commit' })
  await page.getByRole('heading', { name: 'Log in' }).waitFor()
  // The sample user's login has only ended, so her data stays.
  expect(await databases()).toEqual(ofSampleUser)
  expect((await getAs(page, `${url}/mesh/session`)).status()).toBe(401)
})

test('a backup brings the account, the tasks and a photo back to a new browser', async () => {
  const [backUp, restore] = blocksOf(8, true)
  const account = ['ada@tasks.example', 'green tea'] as const
  await ada.enter(...account)
  await ada.attachPhoto('Lay the table')
  await ada.seesPhoto()
  await poll('the upload', () => globSync('data/uploads/*/tasks*/*', { cwd: app }).length > 0)
  await ada.sees('on the server')
  await server?.stop()
  await serve(backUp?.text ?? 'false')
  await ada.page.reload()
  await ada.add('Sweep the floor')
  await ada.sees('on the server')
  // An open page could send again what the backup lacks.
  await ada.page.goto('about:blank')
  await server?.stop()
  await serve(restore?.text ?? 'false')

  const fresh = new TaskWindow(await (await browser.newContext()).newPage())
  onTestFinished(() => fresh.page.context().close())
  await fresh.page.goto(`${url}/login`)
  await fresh.enter(...account)
  await fresh.seesDone('Bake bread')
  await fresh.sees('taken by Ada Lovelace')
  await fresh.seesPhoto()
  await fresh.task('Sweep the floor').waitFor()
})

test('development removes the service worker of the built app', long, async () => {
  await server?.stop()
  await serve('npm run dev')
  // The worker reloads the page as it ends, so the test logs in first, and then navigates only once.
  const { page } = ada
  await getAs(page, `${url}/login/ada`)
  await page.goto(url, { waitUntil: 'commit' })
  await page.locator('script[src="/@vite/client"]').waitFor({ state: 'attached' })
  await ada.seesDone('Bake a cake')
  expect(await page.evaluate(() => navigator.serviceWorker.getRegistrations())).toEqual([])
})

test('a port that is taken ends the start, with what to do', long, async () => {
  await server?.stop()
  const holder = createServer().listen(port, '127.0.0.1')
  onTestFinished(() => void holder.close())
  await once(holder, 'listening')
  const started = new Shell(app, 'npm run dev', { PORT: String(port) })
  expect(await started.ended).toBe(1)
  expect(started.output).toContain('set the variable PORT')
})

test('no block of the page was left out', () => {
  expect(steps.filter(step => !followed.has(step))).toEqual([])
})
