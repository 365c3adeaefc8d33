/** One app on its first machine, and then on more, while two users work. */
import assert from 'node:assert/strict'
import { poll } from '../../setup/poll.ts'
import { url } from './devices.ts'
import { growToThree } from './equal-machines.ts'
import { addServersBeside } from './servers-beside.ts'
import {
  audit,
  closeDevices,
  devices,
  enter,
  goLive,
  ledger,
  machines,
  operator,
  proxyCommands,
  replace,
  restore,
  tell,
  uploads,
  users,
  variant,
  web,
  whileUsersWork
} from './stage.ts'

try {
  await goLive()
  if (variant === undefined) {
    await rowsAreRendered()
    await policyAllowsNoMore()
    await deployVoiceNotes()
    await crash()
    await loseOnlyMachine()
    await backUpAndRestore()
  }
  await (variant === 'servers' ? addServersBeside() : growToThree())
  await closeDevices()
} catch (error) {
  console.log(machines.logs(), await devices.screens(), error)
  process.exitCode = 1
}
process.exit()

async function rowsAreRendered(): Promise<void> {
  const storageState = await users.ada.window.page.context().storageState()
  const reader = await devices.open('', { storageState, javaScriptEnabled: false })
  await reader.task('Buy tea').getByText('taken by ada').waitFor()
  assert.equal((await reader.page.reload())?.headers()['cache-control'], 'private, no-store')
  await devices.leave(reader)
  tell('a browser without scripts shows the rendered rows, which no cache may keep')
}

async function policyAllowsNoMore(): Promise<void> {
  const tab = await users.ada.window.page.context().newPage()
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
  for (const { window } of [users.ada, users.ben]) await window.isInstalled()
  // Ada's page comes from the service worker, while Ben is still on his first visit.
  await users.ada.window.page.reload()
  const player = "task.photo.type.startsWith('audio/') ? <audio controls src={url} /> : $&"
  operator.edit('page/tasks.tsx', /<img [^>]*>/, player)
  await whileUsersWork(() => operator.follow('Deploy a new version'))
  for (const { window } of [users.ada, users.ben]) await window.takesNewVersion()
  await users.ben.window.addWithVoiceNote('Bake a cake')
  ledger.note('Bake a cake', { hasFile: true })
  await users.ada.window.hears('Bake a cake')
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
    assert.match(await operator.follow('Continuous backup'), /^intact +https:/)
    assert.equal((await fetch(`${url}mesh/health/backup`)).status, 200)
    replace(web)
    await operator.follow('Restore an app')
    await operator.run(proxyCommands())
  })
  await audit('the machine is lost under open tabs, and the app restores itself on a new one')
  await operator.run('ssh root@$web systemctl stop my-app')
  assert.match(await operator.follow('Continuous backup'), /^intact /)
  await operator.run('bash deploy.sh')
}

async function backUpAndRestore(): Promise<void> {
  const speedUp = await users.ada.window.slowUploads(50_000)
  await users.ada.window.addWithPhoto('Paint the door', 'large')
  ledger.note('Paint the door', { hasFile: true })
  await users.ben.window.task('Paint the door').getByRole('figure').waitFor()
  const isUploading = (): boolean => uploads().some(path => path.startsWith('.parts/'))
  await poll('an upload is under way', isUploading)
  const notes: string[] = []
  const saved = new AbortController()
  const write = async (): Promise<void> => {
    const title = `Note ${notes.length}`
    notes.push(title)
    await users.ben.window.add(title)
    await users.ada.window.task(title).waitFor()
  }
  await write()
  await users.ben.window.sees('on the server')
  const writing = async (): Promise<void> => {
    while (!saved.signal.aborted) await write()
  }
  await Promise.all([operator.follow('A nightly file').finally(() => saved.abort()), writing()])
  assert.ok(isUploading(), 'the upload has ended before the backup')
  await speedUp()
  await users.ada.window.sees('on the server')
  // His device would send his work again, and so hide a hole in the backup.
  await devices.leave(users.ben.window)

  replace(web)
  await users.ada.window.page.reload()
  for (let count = 0; count < 3; count++) await ledger.work(users.ada)
  await users.ada.window.sees('waiting for the network')
  tell('the app opens and takes edits, photos and actions while its machine is gone')

  await restore()
  users.ben = await enter('ben', 'login')
  await users.ben.window.task('Note 0').waitFor()
  // What was written after the backup began may be in it.
  const titles = (await users.ben.window.rows()).map(({ title }) => title)
  const kept = notes.filter(title => titles.includes(title))
  for (const title of kept) ledger.note(title)
  await audit(
    `a restore onto an empty machine, with the offline work, the photo that was under way, and ${kept.length - 1} of ${notes.length - 1} notes written during the backup`
  )
}
