/** The starter as a process with the heap of a 512 MB host, and with a continuous backup. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { poll } from '../../setup/poll.ts'
import { usageOf } from '../busy/usage.ts'

export interface Login {
  /** Also the id of her first team. */
  readonly user: string
  readonly cookie: string
}

export const smallHeap = ['--max-semi-space-size=8', '--max-old-space-size=256']

export class Starter {
  readonly folder: string
  readonly url: string
  #process: ChildProcess | undefined
  #ownMb = 0

  private constructor({ folder, url }: BuiltStarter) {
    this.folder = folder
    this.url = url
  }

  /** Its passwords are not hashed, which would take longer than all that is measured. */
  static async build({ hasHistory = true } = {}): Promise<Starter> {
    const built = await BuiltStarter.copy()
    const file = join(built.folder, 'server/login.ts')
    const unhashed = '$& password: { hash: async text => text },'
    writeFileSync(file, readFileSync(file, 'utf8').replace('emailAndPassword: {', unhashed))
    const main = join(built.folder, 'server/main.ts')
    const route = "$&; site.get('/jobs', (_, response) => response.json(app.mesh.jobs.metrics()))"
    writeFileSync(main, readFileSync(main, 'utf8').replace('app.mesh.attach(server)', route))
    const model = join(built.folder, 'model.ts')
    if (!hasHistory)
      writeFileSync(model, readFileSync(model, 'utf8').replace(/history: true,?/g, ''))
    mkdirSync(join(built.folder, 'bucket'))
    await built.build()
    return new Starter(built)
  }

  async start({ hasBackup = true } = {}): Promise<void> {
    const flags = [...smallHeap, ...process.execArgv]
    const env = {
      PORT: new URL(this.url).port,
      DYNAMESH_BACKUP: hasBackup ? join(this.folder, 'bucket') : '',
      DYNAMESH_BACKUP_SECRET: 'the secret of a backup that only this benchmark reads'
    }
    const child = spawn(process.execPath, [...flags, 'server/main.ts'], {
      cwd: this.folder,
      env,
      // Linux shares the cores among sessions, and the tabs must not take the server's share.
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit']
    })
    endWithThisProcess((this.#process = child))
    this.#ownMb = 0
    const look = setInterval(() => (this.#ownMb = Math.max(this.#ownMb, this.#mb('RssAnon'))), 100)
    child.once('exit', () => clearInterval(look))
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
  }

  /** They sign up without the backup, for which each would wait several times. */
  async startWithUsers(count: number): Promise<Login[]> {
    const logins: Login[] = []
    await this.start({ hasBackup: false })
    while (logins.length < count) logins.push(await this.signUp(logins.length + 1))
    await this.stop()
    await this.start()
    return logins
  }

  async historyIsWritten(): Promise<void> {
    const isWritten = async (): Promise<boolean> => {
      const metrics = (await (await fetch(`${this.url}/jobs`)).json()) as Record<string, number>
      return metrics['jobs.waiting'] === 0
    }
    await poll('the last line of the history', isWritten, 600_000)
  }

  get pid(): number | undefined {
    return this.#process?.pid
  }

  async stop(): Promise<void> {
    if (this.#process?.kill() === true) await once(this.#process, 'exit')
  }

  async signUp(number: number): Promise<Login> {
    const response = await fetch(`${this.url}/api/auth/sign-up/email`, {
      method: 'POST',
      headers: {
        origin: this.url,
        'content-type': 'application/json',
        'x-forwarded-for': `198.18.${number >> 8}.${number & 255}`
      },
      body: JSON.stringify({
        name: 'Ada',
        email: `${number}@example.com`,
        password: 'a long password'
      })
    })
    if (!response.ok) throw new Error(`A sign-up has failed: ${await response.text()}`)
    const { user } = (await response.json()) as { user: { id: string } }
    return {
      user: user.id,
      cookie: response.headers
        .getSetCookie()
        .map(line => line.split(';')[0])
        .join('; ')
    }
  }

  /**
   * Since its start, as Linux counts them. `peakMb` includes the mapped files of Node.js and of
   * LevelDB, which Linux takes back when memory is short. `ownMb` is the peak without them.
   */
  usage(): Readonly<Record<'cpuMs' | 'peakMb' | 'ownMb', number>> {
    const { cpuMs } = usageOf({ pids: [this.pid] })
    return { cpuMs, peakMb: this.#mb('VmHWM'), ownMb: this.#ownMb }
  }

  #mb(field: string): number {
    const status = readFileSync(`/proc/${this.pid}/status`, 'utf8')
    return (Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1] ?? 0) * 1024) / 1e6
  }
}
