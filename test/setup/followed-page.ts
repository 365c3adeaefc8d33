/** A page of the manual that a test follows, block by block, in an app that the page has made. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cleanEnvironment } from './installed.ts'
import { readText } from './project.ts'
import { WatchedProcess } from './processes/watched-process.ts'

export interface Step {
  readonly heading: string
  readonly language: string
  /** The path in the app, or `''`. */
  readonly file: string
  readonly text: string
}

export function stepsOf(page: string): Step[] {
  return readText(page)
    .split(/^## /m)
    .flatMap(section =>
      [...section.matchAll(/^```(\w+)(?: (\S+))?\n([\s\S]*?)^```$/gm)].map(
        ([, language = '', file = '', text = '']) => {
          return { heading: section.slice(0, section.indexOf('\n')), language, file, text }
        }
      )
    )
}

/** Makes the changes of the `diff` blocks, and checks that the other blocks quote their files. */
export function followCode(app: string, steps: readonly Step[]): void {
  const files = new Map<string, string>()
  const unindented = (code: string): string => code.replace(/^ +/gm, '')
  for (const { language, file, text } of steps) {
    const code = files.get(file) ?? readFileSync(join(app, file), 'utf8')
    if (language !== 'diff') {
      assert.ok(unindented(code).includes(unindented(text)), `${file} does not have:\n${text}`)
      continue
    }
    const without = (sign: string): string =>
      text.replace(new RegExp(`^[${sign}].*\n`, 'gm'), '').replace(/^./gm, '')
    const parts = code.split(without('+'))
    assert.equal(parts.length, 2, `${file} must have this once:\n${without('+')}`)
    files.set(file, parts.join(without('-')))
  }
  for (const [file, code] of files) writeFileSync(join(app, file), code)
}

/** A shell command in a process group of its own, as in a terminal. */
export class Shell extends WatchedProcess {
  readonly #group: number

  constructor(folder: string, script: string, variables: Readonly<Record<string, string>> = {}) {
    const quiet = { npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
    const child = spawn('bash', ['-e', '-o', 'pipefail', '-c', script], {
      cwd: folder,
      env: { ...cleanEnvironment(), ...quiet, ...variables },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true
    })
    super(child)
    this.#group = -(child.pid ?? assert.fail('bash did not start'))
    const kill = (): void => void this.stop('SIGKILL')
    process.once('exit', kill)
    child.once('close', () => process.off('exit', kill))
  }

  /** By default, this is Ctrl-C. */
  async stop(signal: NodeJS.Signals = 'SIGINT'): Promise<void> {
    try {
      if (!this.isOver) process.kill(this.#group, signal)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
    await this.ended
  }
}
