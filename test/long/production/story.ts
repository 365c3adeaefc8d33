/** One app from its first machine to three servers and two app servers, while two users work. */
import assert from 'node:assert/strict'
import { globSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import type { MemberInfo } from '../../../src/store/api/members.ts'
import { poll } from '../../setup/scrape.ts'
import { startBucket } from './bucket.ts'
import { Devices, url } from './devices.ts'
import { Ledger, type User } from './ledger.ts'
import { Machines, router } from './machines.ts'
import { fileSizes } from './media-window.ts'
import { Operator } from './operator.ts'

const [folder = '', proxy = ''] = process.argv.slice(2)
const [web, second, third, secondWeb] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']
const password = 'only for this run'
const machines = new Machines(folder, web)
const operator = new Operator(folder, machines, ['docs/going-to-production.md', 'docs/growing.md'])
const devices = await Devices.start(folder, machines)
const bucket = await startBucket(folder)
const ledger = new Ledger()
const uploadFolder = machines.pathOn(web, 'var/lib/my-app/uploads')
let storedSizes = async (): Promise<readonly number[]> =>
  uploads().map(path => statSync(join(uploadFolder, path)).size)
let ada: User
let ben: User

try {
  await goLive()
  await rowsAreRendered()
  await policyAllowsNoMore()
  await deployVoiceNotes()
  await crash()
  await loseOnlyMachine()
  await backUpAndRestore()
  await grow()
  await loseServer()
  await stopAppProcess()
  await loseAppMachine()
  await loseAllMachines()
  await moveToS3()
  await addAppServer()
  await closeDevices()
} catch (error) {
  console.log(machines.logs(), await devices.screens(), error)
  process.exitCode = 1
}
process.exit()

function tell(text: string): void {
  console.log(`  ${String(Math.round(process.uptime())).padStart(4)} s  ${text}`)
}

/** On a new device. */
async function enter(name: string, form: 'signup' | 'login'): Promise<User> {
  const window = await devices.open(form)
  const email = `${name}@tasks.example`
  await (form === 'login' ? window.enter(email, password) : window.enter(email, password, name))
  await window.sees('on the server')
  return { name, window }
}

/** A new device has all that the ledger has, and the storage has each file once. */
async function audit(text: string): Promise<void> {
  const { window } = await enter('ben', 'login')
  await ledger.isShownBy(window)
  await devices.leave(window)
  for (const user of [ada, ben]) await ledger.isShownBy(user.window)
  const sizes = await storedSizes()
  assert.equal(sizes.filter(size => fileSizes.includes(size)).length, ledger.photos)
  tell(`${text} (${ledger.summary})`)
}

function uploads(): readonly string[] {
  return readdirSync(uploadFolder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => relative(uploadFolder, join(parentPath, name)))
}

function proxyCommands(): string {
  const text = operator.commands(proxy === 'caddy' ? 'Go live' : 'With nginx').join('')
  return text.trim().split('\n').slice(-2).join('\n')
}

function whileUsersWork<T>(event: () => Promise<T>): Promise<T> {
  return ledger.during([ada, ben], event)
}

async function servers(): Promise<readonly MemberInfo[]> {
  const members = JSON.parse(await operator.run('app members --json')) as MemberInfo[]
  return members.filter(({ durable }) => durable)
}

async function threeServersAreUp(): Promise<void> {
  await poll('three servers', async () => {
    const all = await servers()
    const isWell = ({ status, reachability }: MemberInfo): boolean =>
      status === 'up' && ['self', 'reachable'].includes(reachability)
    return all.length === 3 && all.every(isWell)
  })
  await operator.run(operator.commands('1. Add two servers')[1])
}

/** The one member that `app members` shows as `seen`, while it reaches all others. */
async function deadServer(seen: MemberInfo['reachability']): Promise<{ readonly dead: string }> {
  let away: readonly MemberInfo[] = []
  await poll(`a member that is ${seen}`, async () => {
    away = (await servers()).filter(({ reachability }) => !/self|reachable/.test(reachability))
    return away.length === 1 && away[0]?.reachability === seen
  })
  return { dead: away[0]?.peerId.slice(-10) ?? '' }
}

function replace(...addresses: readonly string[]): void {
  for (const address of addresses) machines.switchOff(address)
  for (const address of addresses) machines.add(address)
}

async function restore(): Promise<void> {
  await operator.follow('Restoring a file')
  await operator.run(proxyCommands())
}

async function goLive(): Promise<void> {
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
  ada = await enter('ada', 'signup')
  ben = await enter('ben', 'signup')
  await ben.window.page.goto(await ada.window.invite())
  await ben.window.join()
  await ben.window.addWithPhoto('Buy tea', 'large')
  await ada.window.press('Buy tea', 'Take')
  ledger.note('Buy tea', { taker: 'ada', hasFile: true })
  await audit(`${commands.length} commands, and two users sign up and share a photo of 10 MB`)
  assert.match(await operator.follow('Look inside'), /^cluster +my-app$[^]*Buy tea/m)
  assert.equal((await fetch(`${url}mesh/health`)).status, 200)
  assert.equal((await fetch(`${url}login/ada`, { redirect: 'manual' })).status, 404)
  tell('status, export and the health check reach the app, and it has no sample login')
}

async function rowsAreRendered(): Promise<void> {
  const storageState = await ada.window.page.context().storageState()
  const reader = await devices.open('', { storageState, javaScriptEnabled: false })
  await reader.task('Buy tea').getByText('taken by ada').waitFor()
  assert.equal((await reader.page.reload())?.headers()['cache-control'], 'private, no-store')
  await devices.leave(reader)
  tell('a browser without scripts shows the rendered rows, which no cache may keep')
}

async function policyAllowsNoMore(): Promise<void> {
  const tab = await ada.window.page.context().newPage()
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
  }, 'https://s3.example/files')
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
  tell('the security policy blocks inline code, and what comes from another origin')
}

async function deployVoiceNotes(): Promise<void> {
  for (const { window } of [ada, ben]) await window.isInstalled()
  // Ada's page comes from the service worker, while Ben is still on his first visit.
  await ada.window.page.reload()
  const player = "task.photo.type.startsWith('audio/') ? <audio controls src={url} /> : $&"
  operator.edit('page/tasks.tsx', /<img [^>]*>/, player)
  await whileUsersWork(() => operator.follow('Deploy a new version'))
  for (const { window } of [ada, ben]) await window.takesNewVersion()
  await ben.window.addWithVoiceNote('Bake a cake')
  ledger.note('Bake a cake', { hasFile: true })
  await ada.window.hears('Bake a cake')
  await audit('a deploy under open tabs, whose new version plays a voice note')
}

async function crash(): Promise<void> {
  const kill = 'ssh root@$web "systemctl kill --signal=KILL my-app; systemctl restart my-app"'
  await whileUsersWork(async () => {
    for (const title of ['First crash', 'Second crash']) {
      // The action and the photo of the users' next task are under way.
      const before = uploads().length
      await poll(title, () => uploads().length > before)
      await operator.run(kill)
      await poll('the app', async () => (await fetch(`${url}mesh/health`)).ok)
    }
  })
  await audit('kill -9, twice, under open tabs')
}

async function loseOnlyMachine(): Promise<void> {
  await whileUsersWork(async () => {
    assert.match(await operator.follow('Back up'), /^intact +https:/)
    assert.equal((await fetch(`${url}mesh/health/backup`)).status, 200)
    replace(web)
    await operator.follow('Restore')
    await operator.run(proxyCommands())
  })
  await audit('the machine is lost under open tabs, and the app restores itself on a new one')
  await operator.run('ssh root@$web systemctl stop my-app')
  assert.match(await operator.follow('Back up'), /^intact /)
  await operator.run('bash deploy.sh')
}

async function backUpAndRestore(): Promise<void> {
  const speedUp = await ada.window.slowUploads(50_000)
  await ada.window.addWithPhoto('Paint the door', 'large')
  ledger.note('Paint the door', { hasFile: true })
  await ben.window.task('Paint the door').getByRole('figure').waitFor()
  const isUploading = (): boolean => uploads().some(path => path.startsWith('.parts/'))
  await poll('an upload is under way', isUploading)
  const notes: string[] = []
  const saved = new AbortController()
  const write = async (): Promise<void> => {
    const title = `Note ${notes.length}`
    notes.push(title)
    await ben.window.add(title)
    await ada.window.task(title).waitFor()
  }
  await write()
  await ben.window.sees('on the server')
  const writing = async (): Promise<void> => {
    while (!saved.signal.aborted) await write()
  }
  await Promise.all([operator.follow('A nightly file').finally(() => saved.abort()), writing()])
  assert.ok(isUploading(), 'the upload has ended before the backup')
  await speedUp()
  await ada.window.sees('on the server')
  // His device would send his work again, and so hide a hole in the backup.
  await devices.leave(ben.window)

  replace(web)
  await ada.window.page.reload()
  for (let count = 0; count < 3; count++) await ledger.work(ada)
  await ada.window.sees('waiting for the network')
  tell('the app opens and takes edits, photos and actions while its machine is gone')

  await restore()
  ben = await enter('ben', 'login')
  await ben.window.task('Note 0').waitFor()
  // What was written after the backup began may be in it.
  const titles = (await ben.window.rows()).map(({ title }) => title)
  const kept = notes.filter(title => titles.includes(title))
  for (const title of kept) ledger.note(title)
  await audit(
    `a restore onto an empty machine, with the offline work, the photo that was under way, and ${kept.length - 1} of ${notes.length - 1} notes written during the backup`
  )
}

async function addServers(): Promise<void> {
  await operator.run(operator.commands('1. Add two servers')[0])
  await threeServersAreUp()
}

async function grow(): Promise<void> {
  for (const server of [second, third]) machines.add(server)
  operator.changeFiles('1. Add two servers')
  await whileUsersWork(addServers)
  const key = readFileSync(machines.pathOn(web, 'var/lib/my-app/key'), 'utf8').trim()
  for (const server of [second, third]) {
    const search = `grep -rlF "$KEY" /etc/dynamesh /opt /var/lib /var/log; [ $? = 1 ]`
    await operator.run(`ssh root@${server} '${search}'`, { KEY: key })
  }
  await audit('one command for each of two more servers, which get no key')
  operator.changeFiles('2. Lead devices to all three')
  await whileUsersWork(() => operator.run(`${proxyCommands()}\nbash deploy.sh`))
  await whileUsersWork(() => operator.run(`bash add-server.sh ${third}`).then(threeServersAreUp))
  await operator.run('app repair')
  await audit('the proxy leads devices to all three, and a server is installed again')
}

async function loseServer(): Promise<void> {
  const dead = await whileUsersWork(async () => {
    machines.switchOff(second)
    return deadServer('suspect')
  })
  await audit('a server loses its power')
  rmSync(join(operator.app, 'backups'), { recursive: true })
  await assert.rejects(operator.follow('A nightly file'), {
    message: new RegExp(`^Not saved: ${second}.backup$`, 'm')
  })
  const saved = globSync('backups/*/*', { cwd: operator.app }).map(path => basename(path))
  assert.deepEqual(saved.toSorted(), [`${third}.backup`, 'app.tar.gz'])
  machines.add(second)
  await whileUsersWork(() => operator.follow('Replacing a server', dead).then(threeServersAreUp))
  await audit('a backup saves all but the dead server, and a new one takes its place')
}

async function stopAppProcess(): Promise<void> {
  await operator.run('ssh root@$web systemctl stop my-app')
  await ben.window.page.reload()
  for (const [writer, reader] of [
    [ada, ben],
    [ben, ada]
  ] as const) {
    await ledger.work(writer)
    await writer.window.add(`Hello ${reader.name}`)
    ledger.note(`Hello ${reader.name}`)
    await reader.window.task(`Hello ${reader.name}`).waitFor()
  }
  await operator.run('ssh root@$web systemctl restart my-app')
  await audit("edits reach the other user while the app's process is away")
}

async function loseAppMachine(): Promise<void> {
  await operator.follow('A nightly file')
  // Only the two servers will have this task.
  const { window } = await enter('ben', 'login')
  await window.add('After the backup')
  ledger.note('After the backup')
  await ada.window.task('After the backup').waitFor()
  await window.sees('on the server')
  await devices.leave(window)
  await whileUsersWork(async () => {
    const before = uploads().length
    await poll('a photo that the backup lacks', () => uploads().length > before + 4)
    replace(web)
    await restore()
    await operator.follow("Replacing the app's machine", await deadServer('unknown'))
    await threeServersAreUp()
  })
  await audit("the app's machine is replaced, and has the work since the backup")
}

async function loseAllMachines(): Promise<void> {
  await operator.follow('A nightly file')
  await devices.leave(ben.window)
  replace(web, second, third)
  await ledger.work(ada)
  await operator.run(
    'cp node_modules/dynamesh/src/cli/deploy/app/{my-app.service,Caddyfile,nginx.conf} .'
  )
  await restore()
  ben = await enter('ben', 'login')
  await whileUsersWork(addServers)
  operator.changeFiles('2. Lead devices to all three')
  await operator.run(proxyCommands())
  await audit("all machines are lost, and the app's backup alone brings three servers back")
}

async function moveToS3(): Promise<void> {
  await operator.follow('Files in S3', bucket.variables)
  await operator.run('npm run typecheck; ssh root@$web systemctl stop my-app')
  for (const path of uploads().filter(each => !/^\.(drafts|parts)\//.test(each))) {
    const body = readFileSync(join(uploadFolder, path))
    await bucket.ask(`/${encodeURI(path)}`, { method: 'PUT', body })
  }
  storedSizes = async () =>
    [...(await bucket.ask('?list-type=2')).matchAll(/<Size>(\d+)/g)].map(([, size]) => Number(size))
  await operator.run(`${proxyCommands()}\nbash deploy.sh`)
  // Her open tab still has the policy without the bucket, so its photo must wait.
  assert.equal(ada.window.complaints.join('\n'), '')
  await ada.window.addWithPhoto('Mend the roof', 'large')
  ledger.note('Mend the roof', { hasFile: true })
  await poll('the old policy blocks the bucket', () => ada.window.complaints.length > 0)
  for (const { window } of [ben, ada]) {
    await window.takesNewVersion()
    for (const complaint of window.complaints.splice(0)) assert.match(complaint, /s3\.example/)
  }
  await audit('S3 serves the old files, and gets the photo of 10 MB that an old tab had to keep')
}

async function addAppServer(): Promise<void> {
  machines.add(secondWeb)
  // These links stand for a database and a secret that both machines reach.
  const shared = machines.pathOn(web, 'var/lib/my-app')
  await operator.run(`ssh root@${secondWeb} sh -e <<END
useradd --system my-app
mkdir /var/lib/my-app
ln -s ${shared}/accounts.db ${shared}/accounts.secret /var/lib/my-app/
END`)
  await whileUsersWork(async () => {
    await operator.follow('A second app server')
    await operator.run(proxyCommands())
  })
  assert.match(await operator.run(`web=${secondWeb} app status`), /not kept/)
  await whileUsersWork(() => operator.run('ssh root@$web systemctl kill --signal=KILL my-app'))
  await audit('a second app server has the logins, photos and actions while the first is dead')
}

async function closeDevices(): Promise<void> {
  for (const { window } of [ada, ben]) await devices.leave(window)
  tell('no page has thrown, and the security policy has blocked nothing else of the app')
  assert.deepEqual(await devices.close(), [`${web}:443`, `${router}:443`])
  tell('the devices have dialled only the port 443 of the app and of the bucket')
}
