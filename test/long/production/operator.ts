/** Follows sections of the manual in an app's folder. Only the bucket's key is replaced. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { followCode, Shell, stepsOf, type Step } from '../../setup/followed-page.ts'
import { replaced } from '../../setup/links/local-proxies.ts'
import type { Machines } from './machines.ts'

export class Operator {
  readonly app: string
  readonly #folder: string
  readonly #machines: Machines
  readonly #steps: readonly Step[]

  constructor(folder: string, machines: Machines, pages: readonly string[]) {
    this.#folder = folder
    this.#machines = machines
    this.app = join(folder, 'my-app')
    this.#steps = pages.flatMap(page => stepsOf(page))
  }

  /** The blocks of commands below a heading. */
  commands(heading: string): readonly string[] {
    return this.#below(heading)
      .filter(({ language, file }) => language === 'sh' && file === '')
      .map(({ text }) => text)
  }

  /** Makes the changes of files that a section shows. */
  changeFiles(heading: string): void {
    const steps = this.#below(heading).filter(({ file }) => file !== '')
    for (const { language, file, text } of steps)
      if (language !== 'diff') writeFileSync(join(this.app, file), text)
    followCode(this.app, steps)
  }

  /** Changes the files of a section, and runs all its commands. Returns their output. */
  follow(heading: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    this.changeFiles(heading)
    return this.run(this.commands(heading).join(''), variables)
  }

  edit(file: string, from: string | RegExp, to: string): void {
    const path = join(this.app, file)
    writeFileSync(path, replaced(readFileSync(path, 'utf8'), [[from, to]]))
  }

  run(text = 'false', variables: Readonly<Record<string, string>> = {}): Promise<string> {
    // In the reader's terminal, this file has been read before.
    const start = existsSync(join(this.app, 'machines.sh')) ? '. ./machines.sh\n' : ''
    const script = text.replace(/\bKEY_(ID|SECRET)\b/g, '$$$&')
    const all = { ...this.#machines.variables, HOME: this.#folder, ...variables }
    return new Shell(this.app, start + script, all).succeeds()
  }

  #below(heading: string): readonly Step[] {
    const steps = this.#steps.filter(step => step.heading === heading)
    assert.notEqual(steps.length, 0, `no section "${heading}" has a block`)
    return steps
  }
}
