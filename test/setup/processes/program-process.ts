/**
 * Runs the program as a real process, either to completion or in the background with its output
 * read line by line.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { bundledProgram, isBuilt, sourceProgram } from '../built.ts'
import { WatchedProcess, type OnLine } from './watched-process.ts'

const mainFile = fileURLToPath(isBuilt ? bundledProgram : sourceProgram)

/** The words that start the program, with Node.js itself as the first. */
export const programWords: readonly string[] = [process.execPath, mainFile]

export interface ProcessResult {
  readonly code: number | null
  readonly stdout: Buffer
  readonly text: string
  readonly stderr: string
}

/** Runs a command line to its end. */
export async function runProcess(
  words: readonly string[],
  options: { readonly stdin?: Uint8Array; readonly nodeFlags?: readonly string[] } = {}
): Promise<ProcessResult> {
  const child = spawn(process.execPath, [...(options.nodeFlags ?? []), mainFile, ...words])
  return resultOf(child, options.stdin)
}

/** Output and exit code of a child. */
export async function resultOf(child: ChildProcess, stdin?: Uint8Array): Promise<ProcessResult> {
  const stdout: Buffer[] = []
  const stderr: Buffer[] = []
  child.stdout?.on('data', (part: Buffer) => stdout.push(part))
  child.stderr?.on('data', (part: Buffer) => stderr.push(part))
  child.stdin?.on('error', () => {})
  child.stdin?.end(stdin)
  const [code] = (await once(child, 'close')) as [number | null]
  const bytes = Buffer.concat(stdout)
  return { code, stdout: bytes, text: bytes.toString(), stderr: Buffer.concat(stderr).toString() }
}

/** An event line of `start --json` or `demo --json`. */
export type EventLine = { readonly event: string } & Readonly<Record<string, unknown>>

export interface Launch {
  readonly nodeFlags?: readonly string[]
  /** Variables beside those of this process. */
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /** Gives the program a channel to this process, so that it stops when this process is gone. */
  readonly isTied?: boolean
  /** Gets every line of both outputs. */
  readonly onLine?: OnLine
}

/** A program that keeps running; its standard output is JSON lines. */
export class RunningProgram extends WatchedProcess {
  readonly lines: EventLine[] = []
  readonly notes: string[] = []

  constructor(
    words: readonly string[],
    program: string = mainFile,
    { nodeFlags = [], env, cwd, isTied, onLine }: Launch = {}
  ) {
    const child = spawn(process.execPath, [...nodeFlags, program, ...words, '--json'], {
      cwd,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe', ...(isTied === true ? (['ipc'] as const) : [])]
    })
    super(child, (line, output) => {
      onLine?.(line, output)
      if (output === 'stdout') this.lines.push(JSON.parse(line) as EventLine)
      else this.notes.push(line)
    })
  }

  /** The first event line that `matches`, past or future. */
  async event(matches: (line: EventLine) => boolean): Promise<EventLine> {
    await this.until(() => this.lines.some(matches))
    return this.lines.find(matches) as EventLine
  }

  /** Sends `signal` and waits for the end. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | string | null> {
    this.child.kill(signal)
    return this.ended
  }
}

/** A running `dynamesh start`. */
export class RunningPeer extends RunningProgram {
  readonly data: string

  constructor(data: string, words: readonly string[], program?: string, port = 0) {
    super(['start', '--data', data, '--port', String(port), '--ws-port', '0', ...words], program)
    this.data = data
  }

  ready(): Promise<EventLine> {
    return this.event(line => line.event === 'ready')
  }

  /** Addresses to join by, TCP first. */
  async addresses(): Promise<readonly string[]> {
    const { addresses } = await this.ready()
    return (addresses as readonly string[]).toSorted(
      (a, b) => Number(a.includes('/ws')) - Number(b.includes('/ws'))
    )
  }

  /** Waits until this peer knows that each of `others` is up. */
  async knows(others: readonly RunningPeer[]): Promise<void> {
    const ids = await Promise.all(others.map(async other => (await other.ready())['peerId']))
    await this.until(() => ids.every(id => this.lines.some(line => isUp(line, id))))
  }
}

function isUp(line: EventLine, id: unknown): boolean {
  if (line.event === 'member:up') return line['peerId'] === id
  return line.event === 'ready' && (line['members'] as readonly unknown[]).includes(id)
}
