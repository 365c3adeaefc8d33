/** The clients of `npm run bench -- capacity`, in a few processes that take orders. */
import { fork, type ChildProcess } from 'node:child_process'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'

export interface CrowdSettings {
  readonly key: string
  readonly cluster: string
  readonly join: string
  /**
   * The number of the first client, and how many there are. Both are multiples of `clientsOfList`.
   */
  readonly first: number
  readonly count: number
  readonly clientsOfList: number
  /** The time in which each client edits once. */
  readonly roundMs: number
}

/** `note` picks the clients of one gateway, and `come back` waits for them after it was killed. */
export type Order =
  | { readonly to: 'start' | 'edit' | 'come back' }
  | { readonly to: 'note'; readonly gateway: string }

export interface Report {
  /** Of all calls so far. */
  readonly errors: readonly string[]
  readonly backAtMs: readonly number[]
  /** What the order has cost the clients themselves. */
  readonly cpuSeconds: number
}

const listsOfProcessMax = 250

export class Crowd {
  readonly #children: ChildProcess[] = []

  constructor(settings: Omit<CrowdSettings, 'first'>, certificateFile: string) {
    const most = listsOfProcessMax * settings.clientsOfList
    for (let first = 0; first < settings.count; first += most) {
      const own: CrowdSettings = {
        ...settings,
        first,
        count: Math.min(most, settings.count - first)
      }
      const child = fork(new URL('crowd-process.ts', import.meta.url), {
        // A large young generation spares most collections of a heap that holds a thousand peers.
        execArgv: ['--max-semi-space-size=128', '--max-old-space-size=4096'],
        env: { ...process.env, CROWD: JSON.stringify(own), NODE_EXTRA_CA_CERTS: certificateFile }
      })
      endWithThisProcess(child)
      this.#children.push(child)
    }
  }

  async order(order: Order): Promise<Report> {
    const reports = await Promise.all(this.#children.map(child => ask(child, order)))
    return {
      errors: reports.flatMap(({ errors }) => errors),
      backAtMs: reports.flatMap(({ backAtMs }) => backAtMs),
      cpuSeconds: reports.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
    }
  }

  end(): void {
    for (const child of this.#children) child.kill('SIGKILL')
  }
}

function ask(child: ChildProcess, order: Order): Promise<Report> {
  const { promise, resolve, reject } = Promise.withResolvers<Report>()
  const ended = (): void => reject(new Error('a process of clients has ended'))
  child.once('message', report => resolve(report as Report)).once('exit', ended)
  child.send(order)
  return promise.finally(() => child.off('exit', ended))
}
