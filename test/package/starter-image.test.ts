/** The starter's Dockerfile without Docker: its steps run in folders that stand for the images. */
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { dirname, join, matchesGlob } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../src/cli/start/listen.ts'
import { newFolder } from '../setup/folders.ts'
import { Shell } from '../setup/followed-page.ts'
import { poll } from '../setup/poll.ts'
import { projectFolder, readText } from '../setup/project.ts'
import { long } from '../setup/sample.ts'

const linesOf = (file: string): readonly string[] =>
  readText(`web/starter/${file}`)
    .split('\n')
    .filter(line => /^[^#]/.test(line))
const steps = linesOf('Dockerfile').map(line => {
  const [word = '', ...rest] = line.split(' ')
  return { word, rest: rest.join(' ') }
})
const all = (name: string): readonly string[] =>
  steps.filter(({ word }) => word === name).map(({ rest }) => rest)

const ignoreRules = linesOf('.dockerignore.template')

/** The last rule decides that matches the path, or a folder above it. */
function isSent(path: string): boolean {
  // Docker's stars match names that begin with a dot, and those of Node.js do not.
  const undotted = (text: string): string => text.replace(/(?<=^|\/)\./g, 'DOT')
  const matches = (name: string, rule: string): boolean =>
    name !== '.' && (matchesGlob(undotted(name), undotted(rule)) || matches(dirname(name), rule))
  return (
    ignoreRules.findLast(rule => matches(path, rule.replace(/^!/, '')))?.startsWith('!') ?? true
  )
}

const commandOf = (step = ''): string =>
  (JSON.parse(step.slice(step.indexOf('['))) as string[])
    .map(word => `'${word.replaceAll("'", String.raw`'\''`)}'`)
    .join(' ')

test('the image has one port, a user by number, and no VOLUME, which Railway refuses', () => {
  expect([all('EXPOSE'), all('VOLUME'), all('USER')]).toEqual([['3000'], [], ['1000:1000']])
})

test('no data and no secret is sent to the build', () => {
  const secrets = ['data/key', 'other/accounts.db', '.env', 'server/.env.local', 'server/app.key']
  expect([...secrets, 'backup.tar.gz', '.git/config', '.npmrc'].filter(isSent)).toEqual([])
  expect(['model.ts', 'page/public/icon.svg', 'vendor/dynamesh.tgz'].every(isSent)).toBe(true)
})

/** Returns the folder of the last stage. */
async function buildImage(folder: string, app: string): Promise<string> {
  const context = join(folder, 'context')
  for (const path of globSync('**', { cwd: app, exclude: ['node_modules'] }))
    if (statSync(join(app, path)).isFile() && isSent(path))
      cpSync(join(app, path), join(context, path))
  let stage = ''
  for (const { word, rest } of steps) {
    if (word === 'FROM') mkdirSync((stage = join(folder, / AS (\w+)/.exec(rest)?.[1] ?? 'image')))
    if (word === 'COPY') {
      const source = /^--from=(\w+) \/app /.exec(rest)?.[1]
      const words = source === undefined ? rest.split(' ') : ['.', '.']
      const sources = words.slice(0, -1).map(path => join(folder, source ?? 'context', `./${path}`))
      const target = words.at(-1) ?? ''
      for (const [index, from] of sources.entries())
        cpSync(from, join(stage, target.endsWith('/') ? (words[index] ?? '') : target), {
          recursive: true,
          verbatimSymlinks: true
        })
    }
    // Only root may give a folder away.
    const script = rest.replace(/ && chown .*/, '').replaceAll(' /data', ` ${folder}/data`)
    if (word === 'RUN') await new Shell(stage, script).succeeds()
  }
  return stage
}

test(
  'the steps make an app that is healthy, takes a sign-up, and writes only to its volume',
  { ...long, timeout: 900_000 },
  async () => {
    const folder = newFolder('image')
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const app = join(folder, 'my-app')
    const create = `node ${projectFolder}/dist/cli/main.js create my-app; cd my-app`
    await new Shell(folder, `${create}; npm install --package-lock-only`).succeeds()
    expect(readFileSync(join(app, '.dockerignore'), 'utf8')).toContain('!server')
    mkdirSync(join(app, 'data'))
    writeFileSync(join(app, 'data/key'), 'secret')
    const image = await buildImage(folder, app)
    expect(existsSync(join(image, 'data'))).toBe(false)
    const files = (): string[] => readdirSync(image, { recursive: true, encoding: 'utf8' })
    const built = files()

    const [port = 0] = await freePorts('127.0.0.1', 1)
    const variables = all('ENV')
      .join(' ')
      .replace('=/data', `=${folder}/data`)
      .replace('=/app', `=${image}`)
    const run = (command: string): Shell =>
      new Shell(image, `export ${variables} HOST=127.0.0.1 PORT=${port}; exec ${command}`)
    const health = (): Promise<unknown> => run(commandOf(all('HEALTHCHECK')[0])).ended
    expect(await health()).toBe(1)
    const container = run(commandOf(all('CMD')[0]))
    onTestFinished(() => container.stop('SIGKILL'))
    const origin = `http://localhost:${port}`
    await poll('the app', () => container.hasPrinted(origin), 120_000)
    expect(await health()).toBe(0)

    const body = new URLSearchParams({
      name: 'Ada',
      email: 'ada@tasks.example',
      password: 'green tea'
    })
    const signedUp = await fetch(`${origin}/signup`, {
      method: 'POST',
      headers: { origin },
      body,
      redirect: 'manual'
    })
    const cookie = signedUp.headers.getSetCookie().join('; ')
    expect(await (await fetch(origin, { headers: { cookie } })).text()).toContain('>Ada</a>')
    const session = await fetch(`${origin}/api/auth/get-session`, { headers: { cookie } })
    const { user } = (await session.json()) as { user: { id: string } }
    const listing = run(`dynamesh list account:${user.id} --data ${folder}/data`)
    expect(await listing.succeeds()).toContain('Ada')
    await container.stop('SIGTERM')
    await container.succeeds()
    expect(files()).toEqual(built)
  }
)
