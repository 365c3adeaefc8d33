/**
 * `npm run long -- old-folders`: an upgrade as a user makes it. The commit that is checked out is
 * installed from a git URL into an empty project. Its `dynamesh start` opens the folders of every
 * release, and a page that is bundled from it reads them and writes on.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { newFolder } from '../../setup/folders.ts'
import { cleanEnvironment } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { RunningPeer } from '../../setup/program-process.ts'
import { projectFolder } from '../../setup/project.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { releases, type Release } from '../../setup/releases/fixtures.ts'
import type { StoredData } from '../../setup/releases/stored-data.ts'

const project = newFolder('old-folders')
const running: RunningPeer[] = []
process.on('exit', () => {
  for (const { child } of running) child.kill('SIGKILL')
  rmSync(project, { recursive: true, force: true, maxRetries: 5 })
})

const commit = execFileSync('git', ['rev-parse', 'HEAD'], {
  cwd: projectFolder,
  encoding: 'utf8'
}).trim()
const url = `git+${pathToFileURL(projectFolder).href}#${commit}`
console.log(`npm install ${url}`)
writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'empty', private: true }))
execFileSync('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', url], {
  cwd: project,
  env: cleanEnvironment(),
  stdio: 'inherit',
  shell: process.platform === 'win32'
})
const program = join(project, 'node_modules', 'dynamesh', 'dist', 'cli', 'main.js')
const [browser, page] = await Promise.all([startBrowser(), serveDevicePage(project, 'dynamesh')])

/** Starts a server on each folder in `copy`, and answers their addresses for pages. */
async function serve(
  { expected: { options, folders } }: Release,
  copy: string
): Promise<readonly string[]> {
  const secretFile = join(copy, 'secret')
  if (options.secret !== undefined) writeFileSync(secretFile, options.secret, { mode: 0o600 })
  const words = [
    '--cluster',
    options.cluster,
    '--host',
    '127.0.0.1',
    ...(options.secret === undefined ? [] : ['--secret-file', secretFile])
  ]
  const addresses: string[] = []
  for (const [name, { peerId }] of Object.entries(folders)) {
    const server = new RunningPeer(
      join(copy, name),
      [...words, ...addresses.flatMap(address => ['--join', address])],
      program
    )
    running.push(server)
    assert.equal((await server.ready())['peerId'], peerId)
    addresses.push(...(await server.addresses()).filter(address => address.includes('/ws')))
  }
  return addresses
}

/**
 * Opens a page that has never seen the cluster and stores nothing for it, and waits until the
 * servers show it all of `data`.
 */
async function visit(
  { expected: { options, folders } }: Release,
  addresses: readonly string[],
  data: StoredData
): Promise<Device> {
  const device = await Device.open(browser, page)
  await device.call('start', {
    ...options,
    storage: 'visitor',
    weight: 0,
    listen: [],
    join: addresses
  })
  const losses = (): Promise<readonly string[]> =>
    device.call('losses', data, { r: Object.keys(folders).length })
  // If the wait is in vain, the list of what is missing says more than its error.
  await poll('the page reads every value', async () => (await losses()).length === 0).catch(
    () => undefined
  )
  assert.deepEqual(await losses(), [])
  return device
}

async function stopServers(): Promise<void> {
  await Promise.all(running.splice(0).map(server => server.stop()))
}

for (const release of releases) {
  const copy = release.unpack('folders.tar.gz', project)
  const addresses = await serve(release, copy)
  const writer = await visit(release, addresses, release.data)
  const changed = await writer.call('writeOn', release.data)
  await writer.call('put', 'new key', 'written after the upgrade')
  const written = {
    ...changed,
    keys: [...changed.keys, { key: 'new key', values: ['written after the upgrade'] }]
  }
  const reader = await visit(release, addresses, written)
  await Promise.all([writer.close(), reader.close()])
  await stopServers()
  await (await visit(release, await serve(release, copy), written)).close()
  await stopServers()
  const { keys, collections = [] } = release.data
  const read = `a page read ${keys.length} keys and ${collections.length} collections from the folders ${Object.keys(release.expected.folders).join(', ')}`
  console.log(`ok ${release.name}: ${read}, and its writes were there after a restart`)
}
page.close()
await browser.close()
