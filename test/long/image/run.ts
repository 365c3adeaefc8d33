/**
 * `npm run long -- image`: builds the starter's Dockerfile with buildah, and starts the image twice on
 * one volume. The base image is made of this machine's Node.js, so nothing is pulled. It needs root.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chownSync,
  cpSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { Shell } from '../../setup/followed-page.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'

const folder = newFolder('image')
const [app, volume] = [join(folder, 'my-app'), join(folder, 'volume')]
const buildah = `buildah --root ${folder}/images --runroot ${folder}/run --storage-driver vfs`
const [port = 0] = await freePorts('127.0.0.1', 1)
const origin = `http://localhost:${port}`
const inContainer = `${buildah} run --isolation chroot --volume ${volume}:/data --env HOST=127.0.0.1 --env PORT=${port} app --`

const sh = (script: string): string =>
  execFileSync('bash', ['-ec', script], { cwd: folder, encoding: 'utf8' }).trim()

function makeBaseImage(name: string): void {
  const root = join(folder, 'base')
  const copy = (from: string, to: string): void =>
    cpSync(realpathSync(from), join(root, to), { recursive: true })
  for (const program of ['node', 'sh', 'env', 'mkdir', 'chown', 'rm', 'du', 'ls']) {
    const file = program === 'node' ? process.execPath : sh(`type -P ${program}`)
    copy(file, `usr/bin/${program}`)
    for (const library of sh(`ldd ${file}`).match(/\/\S+/g) ?? []) copy(library, library)
  }
  // Native packages need these too.
  for (const library of sh('ldconfig -p').match(/\/\S+\/lib(rt|util)\.so\.1$/gm) ?? [])
    copy(library, library)
  copy(join(realpathSync(sh('type -P npm')), '../..'), 'usr/lib/npm')
  symlinkSync('../lib/npm/bin/npm-cli.js', join(root, 'usr/bin/npm'))
  symlinkSync('usr/bin', join(root, 'bin'))
  sh(`mkdir -m 1777 ${root}/tmp
    ${buildah} from --name base scratch
    ${buildah} copy base ${root} /
    ${buildah} config --env PATH=/usr/bin --env HOME=/tmp --env npm_config_cache=/cache \
      --env npm_config_offline=true --env npm_config_registry=$(npm config get registry) base
    ${buildah} commit --quiet --rm base ${name}`)
}

async function whileRunning(check: () => Promise<void>): Promise<void> {
  const command = sh(`${buildah} inspect --format '{{range .Docker.Config.Cmd}}{{.}} {{end}}' app`)
  const container = new Shell(folder, `exec ${inContainer} ${command}`)
  try {
    await poll('the app', () => container.hasPrinted(origin), 300_000)
    assert.equal((await fetch(`${origin}/mesh/health`)).status, 200)
    await check()
  } finally {
    await container.stop('SIGTERM')
  }
}

async function submit(form: 'signup' | 'login'): Promise<void> {
  const body = new URLSearchParams({
    name: 'Ada',
    email: 'ada@tasks.example',
    password: 'green tea'
  })
  const { headers } = await fetch(`${origin}/${form}`, {
    method: 'POST',
    headers: { origin },
    body,
    redirect: 'manual'
  })
  const page = await fetch(origin, { headers: { cookie: headers.getSetCookie().join('; ') } })
  assert.match(await page.text(), />Ada</)
}

try {
  // The install fills npm's cache, from which the build takes its packages.
  sh(
    `node ${projectFolder}/dist/cli/main.js create my-app; cd my-app; npm install --no-audit --prefer-offline`
  )
  mkdirSync(join(app, 'page/public/.well-known'))
  writeFileSync(join(app, 'page/public/.well-known/security.txt'), 'Contact: Ada')
  makeBaseImage(/^FROM (\S+)/m.exec(readFileSync(join(app, 'Dockerfile'), 'utf8'))?.[1] ?? '')
  sh(`${buildah} build --isolation chroot --format docker --pull-never --volume $(npm config get cache):/cache --tag my-app my-app >&2
    ${buildah} from --pull-never --name app my-app`)
  mkdirSync(volume)
  chownSync(volume, 1000, 1000)
  console.log(`the image is built: ${sh(`${inContainer} du -sh /app`)}`)

  await whileRunning(async () => {
    await submit('signup')
    assert.equal(await (await fetch(`${origin}/.well-known/security.txt`)).text(), 'Contact: Ada')
    assert.match(sh(`${inContainer} dynamesh status --data /data`), /^state +up/m)
  })
  assert.equal(statSync(join(volume, 'key')).uid, 1000)
  console.log('it runs as the user 1000, takes a sign-up, and status reaches it')
  await whileRunning(() => submit('login'))
  console.log('the next start has the account')
  assert.doesNotMatch(sh(`${inContainer} ls node_modules`), /^vite(st)?$/m)
  console.log('it has neither Vite nor Vitest')
} finally {
  rmSync(folder, { recursive: true, force: true })
}
