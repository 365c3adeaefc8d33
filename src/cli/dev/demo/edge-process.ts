/**
 * Supervises one server (*edge*) of the demo as a child process, and restarts it when it dies. The
 * comments also call that server a peer. The child stops by itself when the demo dies, because it
 * notices that the channel to its parent is closed.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { StoreError, type ErrorCode } from '../../../dynamo/core/errors.ts'
import { secretVariable } from '../../access/secrets.ts'
import { stopMessage, type ParentMessage } from '../../shell/terminal/terminal.ts'
import { inspectorVariable } from './edge-inspector.ts'
import { choosePorts, demoHost, type EdgePlan } from './layout.ts'

/** How often the user is told of a peer that is still starting. */
const reminderMs = 30_000
/** Longest wait for a clean end before it is forced. */
const stopWaitMs = 10_000
/**
 * Exponential backoff for restarting a dead peer. It resets once the peer has run for longer than
 * `longestMs`.
 */
const restartBackoff = { firstMs: 500, longestMs: 30_000 } as const
/** Attempts with new ports when a peer finds its port taken at startup. */
const portAttempts = 3

type ReadyMessage = Extract<ParentMessage, { type: 'ready' }>

/** What the demo gives to its peers. */
export interface EdgeEnvironment {
  readonly cluster: string
  /**
   * The cluster's secret. It is passed on in the environment, where other users of this machine
   * cannot read it.
   */
  readonly secret: string
  /** Addresses that `plan` should join by at the moment. */
  readonly joinOf: (plan: EdgePlan) => readonly string[]
  /** URL of the demo's relay, if it has one. */
  readonly relay?: () => string | undefined
  /** Prints a line for the user. */
  readonly note: (text: string) => void
  /** Called when the peer is running, for the first time or again. */
  readonly ready: (plan: EdgePlan) => Promise<void>
}

export class EdgeProcess {
  readonly plan: EdgePlan
  addresses: readonly string[] = []
  readonly #environment: EdgeEnvironment
  #child: ChildProcess | undefined
  #restartTimer: NodeJS.Timeout | undefined
  #deaths = 0
  #readyAtMs = 0
  /** Set for good when the demo ends. No process starts after that. */
  #isStopping = false
  /**
   * True while the user has switched this server off in the demo's web page. It is not restarted
   * then.
   */
  #isSwitchedOff = false
  /** The latest restart after a death. It never rejects. */
  #restarting: Promise<void> | undefined

  constructor(plan: EdgePlan, environment: EdgeEnvironment) {
    this.plan = plan
    this.#environment = environment
  }

  /** Process id while it runs. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  get isSwitchedOff(): boolean {
    return this.#isSwitchedOff
  }

  /** Kills the process as a crash would, and leaves it dead until {@link switchOn}. */
  async switchOff(): Promise<void> {
    if (this.#isSwitchedOff) return
    this.#isSwitchedOff = true
    clearTimeout(this.#restartTimer)
    await this.#restarting
    const child = this.#child
    if (child?.kill('SIGKILL') === true) await once(child, 'exit')
    this.#environment.note(`${this.plan.name} was stopped from the page`)
  }

  /** Resolves when the peer serves again. If it cannot start, it stays switched off. */
  async switchOn(): Promise<void> {
    if (!this.#isSwitchedOff) return
    await this.#launchOnFreePorts()
    this.#isSwitchedOff = false
    await this.#announceRestart()
  }

  /** Starts the peer; resolves when it serves, rejects with its own error when it cannot. */
  async start(): Promise<void> {
    await this.#launchOnFreePorts()
    await this.#environment.ready(this.plan)
  }

  async #launchOnFreePorts(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#launch()
      } catch (error) {
        const isPortTaken = error instanceof StoreError && error.code === 'ERR_LISTEN'
        if (!isPortTaken || attempt >= portAttempts || this.#isStopping) throw error
        await choosePorts(this.plan)
      }
    }
  }

  /** Asks the process to end, waits, and ends it by force if it does not. */
  async stop(): Promise<void> {
    this.#isStopping = true
    clearTimeout(this.#restartTimer)
    const child = this.#child
    if (child === undefined) return
    const exited = once(child, 'exit')
    if (child.connected) child.send(stopMessage, () => {})
    else child.kill('SIGTERM')
    const force = setTimeout(() => child.kill('SIGKILL'), stopWaitMs)
    await exited
    clearTimeout(force)
  }

  /** Ends the process at once. */
  kill(): void {
    this.#isStopping = true
    clearTimeout(this.#restartTimer)
    this.#child?.kill('SIGKILL')
  }

  async #launch(): Promise<void> {
    if (this.#isStopping)
      throw new StoreError('ERR_ABORTED', `${this.plan.name} was stopped before it had started.`)
    const env = {
      ...process.env,
      [secretVariable]: this.#environment.secret,
      [inspectorVariable]: `${this.plan.data}.coordinators.json`
    }
    const child = fork(programFile(), this.#arguments(), {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env
    })
    this.#child = child
    this.#forwardStderr(child)
    child.once('exit', () => {
      if (this.#child === child) this.#child = undefined
    })
    const ready = await firstMessage(child, this.plan.name, this.#environment.note)
    this.plan.peerId = ready.peerId
    this.addresses = ready.addresses
    this.#readyAtMs = Date.now()
    child.once('exit', (code, signal) => this.#scheduleRestart(signal ?? `exit code ${code}`))
  }

  #arguments(): string[] {
    const { data, port, webSocketPort } = this.plan
    const join = this.#environment.joinOf(this.plan).flatMap(address => ['--join', address])
    const ports = ['--host', demoHost, '--port', String(port), '--ws-port', String(webSocketPort)]
    const relay = this.#environment.relay?.()
    return [
      'start',
      '--quiet',
      '--data',
      data,
      '--cluster',
      this.#environment.cluster,
      ...ports,
      ...join,
      ...(relay === undefined ? [] : ['--relay', relay])
    ]
  }

  #forwardStderr(child: ChildProcess): void {
    if (child.stderr === null) return
    createInterface({ input: child.stderr, crlfDelay: Number.POSITIVE_INFINITY }).on('line', line =>
      this.#environment.note(`${this.plan.name}: ${line}`)
    )
  }

  #scheduleRestart(how: string): void {
    if (this.#isStopping || this.#isSwitchedOff) return
    if (Date.now() - this.#readyAtMs > restartBackoff.longestMs) this.#deaths = 0
    const waitMs = backoffMs(++this.#deaths, restartBackoff)
    this.#environment.note(`${this.plan.name} died (${how}); it starts again in ${waitMs / 1000} s`)
    this.#restartTimer = setTimeout(() => void (this.#restarting = this.#startAgain()), waitMs)
  }

  async #startAgain(): Promise<void> {
    try {
      await this.#launchOnFreePorts()
    } catch (error) {
      this.#scheduleRestart(messageOf(error))
      return
    }
    await this.#announceRestart()
  }

  async #announceRestart(): Promise<void> {
    const runs = `${this.plan.name} runs again, as process ${this.pid ?? '-'}`
    // A failure of `ready` is only reported. The peer runs all the same, and treating the failure
    // as a death would start a second process on its data.
    await this.#environment.ready(this.plan).then(
      () => this.#environment.note(runs),
      (error: unknown) =>
        this.#environment.note(`${runs}, but that could not be saved: ${messageOf(error)}`)
    )
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** The program that this process runs, compiled or not. */
function programFile(): string {
  return fileURLToPath(
    new URL(import.meta.url.endsWith('.ts') ? '../../main.ts' : '../../main.js', import.meta.url)
  )
}

/**
 * Waits for the child's first message, which says that it is ready or why it has failed. There is
 * no deadline, because none could tell a busy machine from a process that hangs. The user is
 * reminded from time to time, and decides.
 */
async function firstMessage(
  child: ChildProcess,
  name: string,
  note: EdgeEnvironment['note']
): Promise<ReadyMessage> {
  const slow = `${name} is still starting, as process ${child.pid ?? '-'}. A busy machine can take minutes. Ctrl-C stops the demo.`
  const reminder = setInterval(() => note(slow), reminderMs)
  try {
    const first = await new Promise<ParentMessage>((resolve, reject) => {
      child.once('message', resolve)
      child.once('error', reject)
      // This waits for `close` and not for `exit`. The event `exit` may come before the child's
      // last message, which says why it has ended.
      child.once('close', (code, signal) => reject(endedEarly(name, code, signal)))
    })
    if (first.type === 'ready') return first
    throw new StoreError(first.code as ErrorCode, `${name}: ${first.message}`)
  } finally {
    clearInterval(reminder)
  }
}

function endedEarly(name: string, code: number | null, signal: NodeJS.Signals | null): StoreError {
  if (signal === null)
    return new StoreError(
      'ERR_INTERNAL',
      `${name} ended before it was ready, with exit code ${code}.`
    )
  const advice =
    'A machine that is short of memory does that. Start the demo again, with fewer --peers if it happens again.'
  return new StoreError(
    'ERR_CLOSED',
    `${name} was ended by ${signal} before it was ready. ${advice}`
  )
}
