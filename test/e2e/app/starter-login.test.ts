/**
 * The starter's login with a real SMTP server, closed to strangers, behind a host that hides the
 * origin of forms. Each test needs those before it.
 */
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { chromium, type Browser } from 'playwright'
import { SMTPServer } from 'smtp-server'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import type { Shell } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { replaced } from '../../setup/links/local-proxies.ts'
import { poll } from '../../setup/poll.ts'
import { TaskWindow } from '../../setup/app/task-window.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

const starter = await BuiltStarter.copy()
const { folder, url } = starter
const [adas, bens] = ['ada@tasks.example', 'ben@tasks.example']
const [mails, links] = [[] as string[], [] as string[]]
let [isBusy, refusals] = [false, 0]
let server: Shell
let browser: Browser
let ada: TaskWindow
let ben: TaskWindow

const refusal = (responseCode: number) =>
  Object.assign(new Error(`${String(responseCode)[0]}.1.1 No ${++refusals}`), { responseCode })
const smtp = new SMTPServer({
  disabledCommands: ['STARTTLS'],
  disableReverseLookup: true,
  closeTimeout: 1,
  onAuth: ({ username, password }, _, done) =>
    done(password === 'p@ss' ? null : refusal(535), { user: username }),
  onRcptTo: ({ address }, _, done) =>
    done(isBusy ? refusal(451) : address.startsWith('typo') ? refusal(550) : null),
  onData: (stream, _, accept) =>
    void text(stream).then(raw => {
      mails.push(raw.replaceAll('=\r\n', '').replaceAll('=3D', '='))
      accept()
    })
}).on('error', () => {})

async function start() {
  const { port } = smtp.server.address() as AddressInfo
  server = await starter.start('volume', {
    SMTP_URL: `smtp://app:p%40ss@127.0.0.1:${port}?from=tasks@firm.example`,
    INVITE_ONLY: 'Ada@tasks.example, typo@tasks.example',
    DYNAMESH_PROXIES: '0.0.0.0/0'
  })
}

async function visit(address: string) {
  const window = new TaskWindow(await starter.newDevice(browser))
  await window.page.goto(new URL(address, url).href)
  return window
}

async function linkIn(to: string, subject: string) {
  const isMeant = (mail: string) =>
    [`To: ${to}`, `Subject: ${subject}`].every(line => mail.includes(line))
  await poll(`the mail "${subject}"`, () => mails.some(isMeant))
  const [mail = ''] = mails.splice(mails.findIndex(isMeant), 1)
  expect(mail).toContain('From: tasks@firm.example')
  links.push(/http:\S+/.exec(mail)?.[0] ?? '')
  return links.at(-1) ?? ''
}

async function logIn(window: TaskWindow, email: string, password: string) {
  await window.enter(email, password)
  await window.sees('on the server')
  return window
}

async function submit({ page }: TaskWindow, label: string, value: string) {
  await page.getByLabel(label).fill(value)
  await page.getByLabel(label).press('Enter')
}

beforeAll(async () => {
  const file = join(folder, 'server/login-pages.ts')
  writeFileSync(file, replaced(readFileSync(file, 'utf8'), [['strict-origin', 'no-referrer']]))
  await once(smtp.listen(0, '127.0.0.1'), 'listening')
  await starter.build()
  await start()
  browser = await chromium.launch(launchOptions())
}, 600_000)

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(server.output)
})

afterAll(async () => {
  await Promise.all([browser?.close(), server?.stop('SIGKILL')])
  smtp.close()
  rmSync(folder, { recursive: true, force: true })
})

test('the founder signs up, and gets in once she has confirmed her address', async () => {
  ada = await visit('/signup')
  await ada.enter(adas, 'green tea', 'Ada')
  await ada.sees('We have sent you a mail')
  const scanner = await visit(await linkIn(adas, 'Confirm'))
  await scanner.enter(adas, 'not her password')
  await ada.page.goto(`${url}/login`)
  await ada.enter(adas, 'green tea')
  await ada.sees('Confirm your address first')
  await ada.page.goto(await linkIn(adas, 'Confirm'))
  await logIn(ada, adas, 'green tea')
  await ada.add('Buy tea')
})

test("only a guest can sign up, and his invitation follows him to the mail's tab", async () => {
  const guest = await visit('/signup')
  await guest.enter(bens, 'black tea', 'Ben')
  await guest.sees('first open the link of an invitation')
  await guest.page.goto(await ada.invite(), { waitUntil: 'commit' })
  await guest.page.getByRole('link', { name: 'Sign up' }).click()
  await guest.page.waitForURL('**/signup')
  await guest.enter(bens, 'black tea', 'Ben')
  ben = new TaskWindow(await guest.page.context().newPage())
  await ben.page.goto(await linkIn(bens, 'Confirm'))
  await logIn(ben, bens, 'black tea')
  await ben.join()
  await ben.task('Buy tea').waitFor()
})

test('a second sign-up tells only the owner of the address, and a mail to nobody is dropped', async () => {
  for (const email of [adas, 'typo@tasks.example']) {
    const stranger = await visit('/signup')
    await stranger.enter(email, 'white tea', 'Eve')
    await stranger.sees('We have sent you a mail')
  }
  expect(await linkIn(adas, 'You have an account')).toBe(`${url}/forgot-password`)
  await poll('the dropped mail', () => server.hasPrinted('A mail was dropped: 550'))
})

test('a reset outlasts a busy mail server and a crash, works once, and ends the other logins', async () => {
  const phone = await visit('/login')
  const before = refusals
  isBusy = true
  await phone.page.getByRole('link', { name: 'Reset your password' }).click()
  await phone.page.waitForURL('**/forgot-password')
  await submit(phone, 'Email', adas)
  await phone.sees('we have sent it a link')
  await poll('a failed attempt', () => refusals > before)
  await server.stop('SIGKILL')
  const log = server.output
  isBusy = false
  await start()

  const link = await linkIn(adas, 'Reset')
  for (const told of ['Your password is changed', 'This link has expired']) {
    await phone.page.goto(link)
    await submit(phone, 'New password', 'mint tea')
    await phone.sees(told)
  }
  await ada.page.waitForURL('**/login')
  await ada.enter(adas, 'green tea')
  await ada.sees('Invalid email or password')
  await phone.page.getByRole('link', { name: 'Log in' }).click()
  ada = await logIn(phone, adas, 'mint tea')
  await ada.task('Buy tea').waitFor()
  for (const secret of [...links, 'p@ss', 'p%40ss'])
    expect(log + server.output).not.toContain(secret)
})

test('a user ends his other logins', async () => {
  const laptop = await logIn(await visit('/login'), bens, 'black tea')
  await ben.page.getByText('Your account').click()
  await ben.button('End my other logins').click()
  await ben.sees('Your other logins have ended')
  await laptop.page.waitForURL('**/login')
  await ben.add('Still here')
  await ada.task('Still here').waitFor()
})

test('the last admin of a team is told why she cannot delete her account', async () => {
  await ada.page.getByText('Your account').click()
  await ada.page.getByLabel('Your password').fill('mint tea')
  await ada.answer(ada.button('Delete my account'))
  await ada.sees('Make another member an admin first')
})

test('with his password, a user deletes his account, his memberships and the data on his device', async () => {
  await ada.sees('Members (2)')
  await ben.page.getByLabel('Your password').fill('green tea')
  await ben.answer(ben.button('Delete my account'))
  await ben.sees('Invalid password')
  await ben.page.getByLabel('Your password').fill('black tea')
  await ben.answer(ben.button('Delete my account'))
  await ben.page.waitForURL('**/login')
  expect(await ben.page.evaluate(() => indexedDB.databases())).toEqual([])
  await ada.sees('Members (1)')
  const { stderr } = await runCommand(['accounts', 'find', bens, '--data', join(folder, 'volume')])
  expect(stderr).toContain('No user')
})
