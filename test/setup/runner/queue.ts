/**
 * Runs test files in one queue of Vitest: `node queue.ts QUEUE.json REPORT.json`. Vitest's own
 * command line can neither keep an order, nor filter tags file by file.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { BaseSequencer, createVitest, type Reporter, type TestSpecification } from 'vitest/node'
import { relative, sep } from 'node:path'
import { projectOf } from './plan.ts'

export interface Queue {
  /** Paths from the project's folder, in the order in which they start. */
  readonly files: readonly string[]
  /** Those of `files` whose long tests run too. */
  readonly withLongTests: readonly string[]
  readonly title?: string | undefined
  /** Lists the tests that pass too, with what they print. */
  readonly isVerbose?: boolean
  /** Gets the time of each file that has passed without its long tests. */
  readonly secondsFile?: string
}

const [queueFile = '', reportFile = ''] = process.argv.slice(2)
const { files, withLongTests, title, isVerbose, secondsFile } = JSON.parse(
  readFileSync(queueFile, 'utf8')
) as Queue
const progressEveryMs = 120_000
const pathOf = ({ moduleId }: { readonly moduleId: string }): string =>
  relative('.', moduleId).split(sep).join('/')

class GivenOrder extends BaseSequencer {
  override sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    return Promise.resolve(specifications)
  }
}

const seconds: Record<string, number> = {}
let done = 0
const stopwatch: Reporter = {
  onTestModuleEnd(module) {
    done += 1
    if (module.ok() && !withLongTests.includes(pathOf(module)))
      seconds[pathOf(module)] = Math.round(module.diagnostic().duration / 100) / 10
  }
}
if (isVerbose !== true)
  setInterval(() => console.log(`  ${done} of ${files.length} files`), progressEveryMs).unref()

// Vitest's command line sets these before it reads the configuration.
Object.assign(process.env, { TEST: 'true', VITEST: 'true' })
process.env['NODE_ENV'] ??= 'test'
const vitest = await createVitest({
  watch: false,
  project: [...new Set(files.map(projectOf))],
  sequence: { sequencer: GivenOrder },
  reporters: [
    isVerbose === true ? 'default' : 'minimal',
    ['json', { outputFile: reportFile }],
    stopwatch
  ],
  ...(title === undefined ? {} : { testNamePattern: title })
})
try {
  await vitest.standalone()
  const known = new Map((await vitest.globTestSpecifications()).map(each => [pathOf(each), each]))
  await vitest.runTestSpecifications(
    files.map(file => {
      const whole = known.get(file)
      if (whole === undefined) throw new Error(`No project of vite.config.ts includes ${file}.`)
      if (withLongTests.includes(file)) return whole
      return whole.project.createSpecification(whole.moduleId, { testTagsFilter: ['!long'] })
    })
  )
  if (secondsFile !== undefined) writeFileSync(secondsFile, JSON.stringify(seconds))
} finally {
  await vitest.exit()
}
