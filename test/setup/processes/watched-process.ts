/** A child process whose output a test reads and waits for. `RunningProgram` and `Shell` extend it. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'

export type OnLine = (line: string, output: 'stdout' | 'stderr') => void

/** A verbose peer of a long run prints more than a string can hold. */
const outputCharactersMax = 2 ** 24

export class WatchedProcess {
  readonly child: ChildProcess
  /** Resolves to the exit code or the signal, when nothing writes to the outputs any more. */
  readonly ended: Promise<number | string | null>
  /** Both outputs, as far as they are piped. */
  output = ''
  protected isOver = false
  readonly #changes = new EventEmitter().setMaxListeners(0)

  constructor(child: ChildProcess, onLine?: OnLine) {
    this.child = child
    for (const name of ['stdout', 'stderr'] as const) {
      const input = child[name]
      if (input === null) continue
      if (onLine !== undefined) createInterface({ input }).on('line', line => onLine(line, name))
      input.on('data', chunk => {
        if (this.output.length > outputCharactersMax)
          this.output = this.output.slice(outputCharactersMax / 2)
        this.output += String(chunk)
        this.#changes.emit('change')
      })
    }
    this.ended = once(child, 'close').then(([code, signal]) => {
      this.isOver = true
      this.#changes.emit('change')
      return (signal ?? code) as number | string | null
    })
  }

  /** Looks at `condition` whenever the process prints. Fails if the process ends before it holds. */
  async until(condition: () => boolean, timeoutMs = 60_000): Promise<void> {
    const signal = AbortSignal.timeout(timeoutMs)
    while (!condition()) {
      if (this.isOver) throw new Error(`the process ended: ${this.output}`)
      if (signal.aborted) throw new Error(`nothing of the kind was printed in time: ${this.output}`)
      await once(this.#changes, 'change', { signal }).catch(() => undefined)
    }
  }

  /** False while the process runs and has not printed `text`. Throws if it has ended without. */
  hasPrinted(text: string): boolean {
    assert.ok(this.output.includes(text) || !this.isOver, this.output)
    return this.output.includes(text)
  }

  /** Returns the output. */
  async succeeds(): Promise<string> {
    assert.equal(await this.ended, 0, this.output)
    return this.output
  }
}
