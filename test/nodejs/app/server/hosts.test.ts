/** What the machines and hosts of real apps do differently. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  chownSync,
  cpSync,
  globSync,
  mkdirSync,
  promises,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Server } from 'node:net'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { gunzipSync } from 'node:zlib'
import { unpackTar } from 'modern-tar'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryFolder } from '../../../setup/peers.ts'
import { projectFolder, readText } from '../../../setup/project.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { addOne, backEnd, countOf } from './app.ts'

test('an app starts on a file system without sockets, and commands reach it', async () => {
  const data = join(await temporaryFolder(), 'data')
  const listen = Reflect.get(Server.prototype, 'listen') as (...given: unknown[]) => Server
  const asInWsl = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (
    this: Server,
    ...given: unknown[]
  ) {
    if (Reflect.get(Object(given[0]), 'path') !== join(data, 'control.sock'))
      return listen.apply(this, given)
    process.nextTick(() => this.emit('error', new Error('listen ENOTSUP')))
    return this
  })
  onTestFinished(() => asInWsl.mockRestore())
  await backEnd({ data })
  expect(readFileSync(join(data, 'control.path'), 'utf8')).not.toContain(data)
  expect(await runCommand(['status', '--data', data])).toMatchObject({ code: 0 })
})

test('a WebSocket that reaches the handler whole, as with Bun.serve, is not blamed on a proxy', async () => {
  const { mesh, warnings } = await backEnd()
  const headers = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': 'a' }
  await mesh.handle(new Request('http://localhost/mesh/', { headers }), undefined)
  expect(warnings.at(-1)).toContain('node:http')
  expect(warnings.join()).not.toContain('proxy')
})

test('a first start refuses a folder that the next build of Next.js would delete', async () => {
  const data = join(await temporaryFolder(), '.next/standalone/data')
  await expect(backEnd({ data })).rejects.toThrow('"next build" empties')
})

test('a standalone build of Next.js is told of each package that the storage engine loads', () => {
  const script = "require('classic-level'); Object.keys(require.cache).join()"
  const loaded = execFileSync(process.execPath, ['-p', script], {
    cwd: projectFolder,
    encoding: 'utf8'
  })
  const names = new Set(loaded.match(/(?<=node_modules.)[\w-]+/g))
  const traced = readText('src/adapters/filesystem/traced-engine.ts').match(/(?<=\/)[\w-]+(?='\))/g)
  expect(new Set(traced)).toEqual(names)
})

test.runIf(process.getuid?.() === 0)(
  "what root restores into a new folder belongs to the volume's owner",
  async () => {
    const [{ data }, volume] = [await backEnd(), await temporaryFolder()]
    const file = join(await temporaryFolder(), 'app.tar.gz')
    await runCommand(['backup', file, '--data', data])
    chownSync(volume, 1000, 1000)
    await runCommand(['restore', file, '--data', join(volume, 'new/restored')])
    const owners = ['new', 'new/restored', 'new/restored/key'].map(
      name => statSync(join(volume, name)).uid
    )
    expect(owners).toEqual([1000, 1000, 1000])
  }
)

test('a backup leaves out earlier backups, unfinished files and dead links, and names them', async () => {
  const { data } = await backEnd()
  const file = join(await temporaryFolder(), 'app.tar.gz')
  await runCommand(['backup', file, '--data', data])
  cpSync(file, join(data, 'backups/1'))
  writeFileSync(join(data, 'report.partial'), 'half')
  symlinkSync(join(data, 'unmounted'), join(data, 'scans'))
  const { code, stderr } = await runCommand(['backup', file, '--data', data])
  expect([code, stderr]).toEqual([65, expect.stringMatching(/"scans" lead nowhere/)])
  expect(stderr.match(/(?<=")\S+(?=" is not saved)/g)).toEqual([
    'backups/1',
    'report.partial',
    'scans'
  ])
  const saved = await unpackTar(gunzipSync(readFileSync(file)))
  expect(saved.map(({ header }) => header.name)).toEqual([
    'app.json',
    'server.backup',
    'server.manifest'
  ])
})

test('status warns of a full disk', async () => {
  const { data } = await backEnd()
  const status = async () => (await runCommand(['status', '--data', data])).text
  expect(await status()).not.toContain('the disk is full')
  const full = vi
    .spyOn(promises, 'statfs')
    .mockResolvedValue(Object.assign(await promises.statfs(data), { bavail: 100 }))
  syncBuiltinESMExports()
  onTestFinished(() => (full.mockRestore(), syncBuiltinESMExports()))
  expect(await status()).toMatch(/warning +the disk is full/)
})

test('for a stopped app, backup names a command that copies it', async () => {
  const [{ mesh, data }, cwd] = [await backEnd(), await temporaryFolder()]
  await addOne(mesh.peer)
  await mesh.stop()
  const { stderr } = await runCommand(['backup', join(cwd, 'app.tar.gz'), '--data', data])
  execFileSync('sh', ['-c', /cp .*/.exec(stderr)?.[0] ?? 'false'], { cwd })
  expect(await countOf((await backEnd({ data: join(cwd, 'COPY') })).mesh.peer)).toBe(1)
})

test.for(['tar', 'bsdtar'])(
  'with %s, deploy.sh leaves out only the data folder at the top',
  async (tar, { skip }) => {
    if (spawnSync(tar, ['--version']).status !== 0) skip(`${tar} is not installed`)
    const [cwd, machine] = [await temporaryFolder(), await temporaryFolder()]
    for (const file of [
      'dist/data/cities.json',
      'data/key',
      'node_modules/a.js',
      '.env',
      'app.key'
    ]) {
      mkdirSync(dirname(join(cwd, file)), { recursive: true })
      writeFileSync(join(cwd, file), '')
    }
    const [packing = 'false'] =
      /^find .*? -T -/ms.exec(readText('src/cli/deploy/app/deploy.sh')) ?? []
    execFileSync('sh', ['-c', `${packing.replace('tar', tar)} | tar -xz -C ${machine}`], { cwd })
    expect(
      globSync(['**', '.*'], { cwd: machine })
        .filter(name => name !== '.')
        .sort()
    ).toEqual(['dist', 'dist/data', 'dist/data/cities.json'])
  }
)

test('in production, a container without a volume needs a backup or a consent', async () => {
  vi.stubEnv('NODE_ENV', 'production')
  onTestFinished(() => void vi.unstubAllEnvs())
  const laptop = await backEnd()
  const overlay = Object.assign(await promises.statfs(laptop.data), { type: 0x79_4c_76_30 })
  const statfs = vi.spyOn(promises, 'statfs').mockResolvedValue(overlay)
  syncBuiltinESMExports()
  onTestFinished(() => (statfs.mockRestore(), syncBuiltinESMExports()))

  const [data, environment] = [await temporaryFolder(), { NODE_ENV: 'production' }]
  await expect(backEnd({ data })).rejects.toThrow(/on no volume/)
  const words = 'start --cluster shop --port 0 --ws-port 0 --data'.split(' ')
  expect((await runCommand([...words, data], { environment })).stderr).toMatch(/on no volume/)
  await backEnd({
    backup: { to: await temporaryFolder(), secret: 'a secret that is only for tests' }
  })
  vi.stubEnv('DYNAMESH_START_ANEW', new Date().toISOString().slice(0, 10))
  await backEnd({ data })
})

test.each([
  [
    'without a listener of the app, SIGTERM stops the server first',
    '',
    'stopped',
    [null, 'SIGTERM']
  ],
  [
    "the app's own listener decides what SIGTERM does",
    "process.once('SIGTERM', () => setImmediate(async () => { console.log((await mesh.handle(new Request('http://a/mesh/health'))).status); process.exit(3) }))",
    '200',
    [3, null]
  ]
])('%s', async (_, listener, printed, ending) => {
  const program = `import { startServer } from './src/entry/server.ts'
    ${listener}
    const mesh = await startServer({ cluster: 'shop', data: process.argv[1], login() {}, peer: { partitions: 64 } })
    mesh.peer.stopped().subscribe(reason => reason && console.log('stopped'))
    process.kill(process.pid, 'SIGTERM')`
  const words = ['--input-type=module', '-e', program, await temporaryFolder()]
  const child = spawn(process.execPath, words, {
    cwd: projectFolder,
    stdio: ['ignore', 'pipe', 'ignore']
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [output, ended] = await Promise.all([child.stdout.toArray(), once(child, 'exit')])
  expect([output.join('').trim(), ended]).toEqual([printed, ending])
})
