/** A copy of the starter with the packages of this project, as `npm start` runs it. */
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Browser, BrowserContextOptions, Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../folders.ts'
import { Shell } from '../followed-page.ts'
import { tool } from '../installed.ts'
import { poll } from '../poll.ts'
import { projectFolder } from '../project.ts'

export class BuiltStarter {
  readonly folder = newFolder('built-starter')
  readonly url: string
  readonly #port: number
  #visitors = 0

  private constructor(port: number) {
    this.#port = port
    this.url = `http://localhost:${port}`
  }

  static async copy(): Promise<BuiltStarter> {
    const [port = 0] = await freePorts('127.0.0.1', 1)
    const starter = new BuiltStarter(port)
    const { folder } = starter
    cpSync(join(projectFolder, 'web/starter'), folder, { recursive: true })
    for (const name of ['package.json', 'tsconfig.json'])
      renameSync(join(folder, `${name}.template`), join(folder, name))
    const { dependencies, devDependencies } = JSON.parse(
      readFileSync(join(folder, 'package.json'), 'utf8')
    ) as Record<string, object>
    for (const name of Object.keys({ ...dependencies, ...devDependencies })) {
      const link = join(folder, 'node_modules', name)
      mkdirSync(dirname(link), { recursive: true })
      symlinkSync(
        name === 'dynamesh' ? projectFolder : join(projectFolder, 'node_modules', name),
        link
      )
    }
    return starter
  }

  async build(): Promise<void> {
    await new Shell(this.folder, `${tool('vite')} build`).succeeds()
  }

  async start(data: string, more: Readonly<Record<string, string>> = {}): Promise<Shell> {
    const variables = { PORT: String(this.#port), DATA: data, ...more }
    const server = new Shell(this.folder, 'exec node server/main.ts', variables)
    await poll('the server', () => server.hasPrinted(this.url), 120_000)
    return server
  }

  /** The test stands for a proxy on the app's machine, and each visitor has an address. */
  async newDevice(browser: Browser, options: BrowserContextOptions = {}): Promise<Page> {
    const extraHTTPHeaders = { 'x-forwarded-for': `198.51.100.${(this.#visitors += 1)}` }
    return (await browser.newContext({ ...options, extraHTTPHeaders })).newPage()
  }
}
