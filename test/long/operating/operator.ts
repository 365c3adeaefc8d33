/**
 * Runs the commands of `docs/going-to-production.md` in a new app. In the page and in the files that
 * it copies, only addresses, ports and keys are replaced.
 */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { AwsClient } from 'aws4fetch'
import type { S3Options } from '../../../src/entry/files-server.ts'
import { followCode, Shell, stepsOf, type Step } from '../../setup/followed-page.ts'
import { replaced } from '../../setup/local-proxies.ts'
import { projectFolder } from '../../setup/project.ts'
import { poll } from '../../setup/scrape.ts'
import { Machines, type ProxyName } from './machines.ts'

export const web = '127.0.0.1'
export const servers = ['127.0.51.1', '127.0.51.2', '127.0.51.3'] as const

interface Setting {
  readonly folder: string
  readonly proxy: ProxyName
  readonly httpsPort: number
  readonly appPort: number
  readonly s3: S3Options
}

const steps = stepsOf('docs/going-to-production.md')
const commands = steps
  .filter(({ language, file }) => language === 'sh' && file === '')
  .map(({ text }) => text)
assert.equal(commands.length, 10, 'the page has other commands than this test knows')
const [
  copyFiles,
  makeKey,
  startServers,
  listMembers,
  deploy,
  caddy,
  backUp,
  restore,
  nginx,
  useS3
] = commands

const isDiff = ({ language }: Step): boolean => language === 'diff'

export class Operator {
  readonly app: string
  readonly machines: Machines
  readonly #setting: Setting
  #passwords = ''

  constructor(setting: Setting) {
    this.#setting = setting
    this.app = join(setting.folder, 'my-app')
    this.machines = new Machines(setting.folder, [web, ...servers])
  }

  /** Steps 1 to 5. */
  async install(): Promise<void> {
    const create = `node ${projectFolder}/dist/cli/main.js create my-app; cd my-app; npm install`
    await new Shell(this.#setting.folder, `${create}\n${copyFiles}`).succeeds()
    for (const { file, text, language } of steps.filter(
      step => step.file !== '' && !isDiff(step)
    )) {
      // The reader types only the login.
      if (language !== 'ts') assert.equal(readFileSync(join(this.app, file), 'utf8'), text)
      writeFileSync(join(this.app, file), this.#local(text))
    }
    await this.#run(makeKey)
    await this.#startServers()
    await this.deploy()
    this.#passwords = await this.#run({ caddy, nginx }[this.#setting.proxy])
  }

  passwordOf(user: string): string {
    return new RegExp(`^${user}: (.+)$`, 'm').exec(this.#passwords)?.[1] ?? assert.fail(user)
  }

  edit(file: string, from: string | RegExp, to: string): void {
    const path = join(this.app, file)
    writeFileSync(path, replaced(readFileSync(path, 'utf8'), [[from, to]]))
  }

  async deploy(): Promise<void> {
    await this.#run(deploy)
    const url = `http://${web}:${this.#setting.appPort}`
    await poll('the app server', () => fetch(url).then(Boolean, () => false))
  }

  async backUp(): Promise<void> {
    await this.#run(backUp)
  }

  async restore(): Promise<void> {
    await this.#startServers()
    await this.#run(restore)
    await this.deploy()
    await this.#restartProxy()
  }

  async moveToS3(): Promise<void> {
    followCode(this.app, steps.filter(isDiff))
    await this.#run(`${useS3}npm run typecheck`)
    await this.machines.units.get(`${web} my-app`)?.stop('SIGTERM')
    for (const path of this.uploads().filter(each => !/^\.(drafts|parts)\//.test(each))) {
      const body = readFileSync(join(this.#uploadFolder, path))
      await this.askBucket(`/${encodeURI(path)}`, { method: 'PUT', body })
    }
    await this.#restartProxy()
    await this.deploy()
  }

  /** The paths of the files in the app server's folder. */
  uploads(): readonly string[] {
    return readdirSync(this.#uploadFolder, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(({ parentPath, name }) => relative(this.#uploadFolder, join(parentPath, name)))
  }

  async askBucket(path: string, request?: RequestInit): Promise<string> {
    const { s3 } = this.#setting
    const client = new AwsClient({ ...s3, service: 's3', region: 'us-east-1' })
    const answer = await client.fetch(s3.bucketUrl + path, request)
    assert.equal(answer.status, 200)
    return answer.text()
  }

  get #uploadFolder(): string {
    return this.machines.pathOn(web, 'var/lib/my-app/uploads')
  }

  async #startServers(): Promise<void> {
    await this.machines.wipe()
    await this.#run(startServers)
    await poll('three members', async () => {
      return (await this.#run(listMembers).catch(() => '')).match(/\bup\b/g)?.length === 3
    })
  }

  async #restartProxy(): Promise<void> {
    await this.#run({ caddy, nginx }[this.#setting.proxy]?.trim().split('\n').slice(-2).join('\n'))
  }

  async #run(text = 'false'): Promise<string> {
    const script = `. ./machines.sh\n${this.#local(text)}`
    const output = await new Shell(this.app, script, this.machines.variables).succeeds()
    await this.machines.startUnits(this.#setting.httpsPort)
    return output
  }

  #local(text: string): string {
    const { folder, proxy, appPort, s3 } = this.#setting
    return text
      .replaceAll('10.0.0.10', web)
      .replaceAll('10.0.0.', '127.0.51.')
      .replaceAll('~/', `${folder}/`)
      .replace(':3000', `:${appPort}`)
      .replace('Environment=', `Environment=PORT=${appPort} `)
      .replace('proxy=caddy', `proxy=${proxy}`)
      .replaceAll('https://s3.example', new URL(s3.bucketUrl).origin)
      .replace('KEY_ID', s3.accessKeyId)
      .replace('KEY_SECRET', s3.secretAccessKey)
  }
}
