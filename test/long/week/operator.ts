/** An operator in the app's folder, with a shell and a browser. All that she types is printed. */
import assert from 'node:assert/strict'
import type { Page } from 'playwright'
import { Shell } from '../../setup/followed-page.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'

export interface Exported {
  readonly list: string
  readonly id: string
  readonly value: unknown
}

const program = `dynamesh() { node ${projectFolder}/dist/cli/main.js "$@"; }\n`

export class Operator {
  readonly #folder: string

  constructor(folder: string) {
    this.#folder = folder
  }

  /** Fails unless the command prints `expected`, and ends with `code`. */
  async types(line: string, expected: RegExp, code = 0): Promise<string> {
    const shell = this.#begin(line)
    const ended = await shell.ended
    console.log(shell.output.trimEnd().replaceAll(/^(.{0,220}).*/gm, '    $1'))
    assert.equal(ended, code)
    assert.match(shell.output, expected)
    return shell.output
  }

  /** True if the command succeeds now. */
  async may(line: string): Promise<boolean> {
    return (await new Shell(this.#folder, program + line).ended) === 0
  }

  async exported(selection: string): Promise<readonly Exported[]> {
    const line = `dynamesh export ${selection} --model model.ts --data data`
    const output = await new Shell(this.#folder, program + line).succeeds()
    return (output.match(/^\{.*/gm) ?? []).map(text => JSON.parse(text) as Exported)
  }

  async inConsole(page: Page, work: () => Promise<void>): Promise<void> {
    const shell = this.#begin('dynamesh browse --data data --model model.ts --edit')
    try {
      await poll('the link', () => shell.hasPrinted('Ctrl-C'))
      page.setDefaultTimeout(90_000)
      await page.goto(/http\S+/.exec(shell.output)?.[0] ?? '')
      await work()
      await page.context().close()
    } finally {
      await shell.stop()
    }
  }

  #begin(line: string): Shell {
    console.log(`  $ ${line}`)
    return new Shell(this.#folder, program + line)
  }
}
