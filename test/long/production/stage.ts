/** What the stories of the starter share: the machines, two users, and the audit of their work. */
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { MemberInfo } from '../../../src/store/api/members.ts'
import { poll } from '../../setup/poll.ts'
import { startBucket } from './bucket.ts'
import { Devices, url } from './devices.ts'
import { Ledger, type User } from './ledger.ts'
import { floating, Machines, router } from './machines.ts'
import { fileSizes } from './media-window.ts'
import { Operator } from './operator.ts'

const [folder = '', word = ''] = process.argv.slice(2)
const proxy = word.split('-').at(-1)
export const variant = word.split('-').at(-2)
export const [web, second, third] = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
export const password = 'only for this run'
const front = variant === 'servers' ? web : floating
const pages = [
  'docs/operating/production.md',
  'docs/operating/backup.md',
  'web/examples/servers-beside-an-app/README.md'
]
export const machines = new Machines(folder, front)
machines.float(web)
export const operator = new Operator(folder, machines, pages)
export const devices = await Devices.start(folder, machines)
export const bucket = await startBucket(folder)
export const ledger = new Ledger()
export const uploadFolder = machines.pathOn(web, 'var/lib/my-app/uploads')
const storage = {
  sizes: async (): Promise<readonly number[]> => {
    // A kill can leave a file with its draft's name too, until the sweep.
    const files = uploads().map(path => statSync(join(uploadFolder, path)))
    return [...new Map(files.map(({ ino, size }) => [ino, size])).values()]
  }
}
/** They sign up in `goLive`. */
export const users = {} as { ada: User; ben: User }

export function tell(text: string): void {
  console.log(`  ${String(Math.round(process.uptime())).padStart(4)} s  ${text}`)
}

/** On a new device. */
export async function enter(name: string, form: 'signup' | 'login'): Promise<User> {
  const window = await devices.open(form)
  const email = `${name}@tasks.example`
  await (form === 'login' ? window.enter(email, password) : window.enter(email, password, name))
  await window.sees('on the server')
  return { name, window }
}

/** A new device has all that the ledger has, and the storage has each file once. */
export async function audit(text: string): Promise<void> {
  const { window } = await enter('ben', 'login')
  await ledger.isShownBy(window)
  await devices.leave(window)
  for (const user of [users.ada, users.ben]) await ledger.isShownBy(user.window)
  const sizes = await storage.sizes()
  assert.equal(sizes.filter(size => fileSizes.includes(size)).length, ledger.photos)
  tell(`${text} (${ledger.summary})`)
}

export function uploads(): readonly string[] {
  return readdirSync(uploadFolder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => relative(uploadFolder, join(parentPath, name)))
}

export function proxyCommands(): string {
  const text = operator.commands(proxy === 'caddy' ? 'Go live' : 'With nginx').join('')
  return text.trim().split('\n').slice(-2).join('\n')
}

export function whileUsersWork<T>(event: () => Promise<T>): Promise<T> {
  return ledger.during([users.ada, users.ben], event)
}

async function servers(): Promise<readonly MemberInfo[]> {
  const members = JSON.parse(await operator.run('app members --json')) as MemberInfo[]
  return members.filter(({ durable }) => durable)
}

export async function threeServersAreUp(): Promise<void> {
  await poll('three servers', async () => {
    const all = await servers()
    const isWell = ({ status, reachability }: MemberInfo): boolean =>
      status === 'up' && ['self', 'reachable'].includes(reachability)
    return all.length === 3 && all.every(isWell)
  })
}

/** The one member that `app members` shows as `seen`, while it reaches all others. */
export async function deadServer(
  seen: MemberInfo['reachability']
): Promise<{ readonly dead: string }> {
  let away: readonly MemberInfo[] = []
  await poll(`a member that is ${seen}`, async () => {
    away = (await servers()).filter(({ reachability }) => !/self|reachable/.test(reachability))
    return away.length === 1 && away[0]?.reachability === seen
  })
  return { dead: away[0]?.peerId.slice(-10) ?? '' }
}

export function replace(...addresses: readonly string[]): void {
  for (const address of addresses) machines.switchOff(address)
  for (const address of addresses) machines.add(address)
}

export async function restore(): Promise<void> {
  await operator.follow('Restore an app from a file')
  await operator.run(proxyCommands())
}

export async function goLive(): Promise<void> {
  machines.add(web)
  // An action that is applied twice then names a user who does not exist.
  operator.edit('server/rules.ts', '() => user', "taker => (taker ?? '') + user")
  const commands =
    operator
      .commands('Go live')
      .join('')
      .match(/.*<<END[^]*?^END$|.+/gm) ?? []
  assert.ok(commands.length <= 10)
  await operator.run([...commands.slice(0, -2), proxyCommands()].join('\n'), bucket.variables)
  users.ada = await enter('ada', 'signup')
  users.ben = await enter('ben', 'signup')
  await users.ben.window.page.goto(await users.ada.window.invite())
  await users.ben.window.join()
  await users.ben.window.addWithPhoto('Buy tea', 'large')
  await users.ada.window.press('Buy tea', 'Take')
  ledger.note('Buy tea', { taker: 'ada', hasFile: true })
  await audit(`${commands.length} commands, and two users sign up and share a photo of 10 MB`)
  assert.match(await operator.follow('Look inside'), /^cluster +my-app$[^]*Buy tea/m)
  assert.equal((await fetch(`${url}mesh/health`)).status, 200)
  assert.equal((await fetch(`${url}login/ada`, { redirect: 'manual' })).status, 404)
  tell('status, export and the health check reach the app, and it has no sample login')
}

export async function closeDevices(): Promise<void> {
  for (const { window } of [users.ada, users.ben]) await devices.leave(window)
  tell('no page has thrown, and the security policy has blocked nothing else of the app')
  assert.deepEqual(await devices.close(), [`${front}:443`, `${router}:443`])
  tell('the devices have dialled only the port 443 of the app and of the bucket')
}

export async function takeBucketPolicy(): Promise<void> {
  storage.sizes = () => bucket.sizes()
  // Her open tab still has the policy without the bucket, so its photo goes through the app.
  assert.equal(users.ada.window.complaints.join('\n'), '')
  await users.ada.window.addWithPhoto('Mend the roof', 'large')
  ledger.note('Mend the roof', { hasFile: true })
  await poll('the old policy blocks the bucket', () => users.ada.window.complaints.length > 0)
  for (const { window } of [users.ben, users.ada]) {
    await window.takesNewVersion()
    for (const complaint of window.complaints.splice(0)) assert.match(complaint, /s3\.example/)
  }
  await audit('S3 serves the old files, and gets the photo of 10 MB from a tab with the old policy')
}
