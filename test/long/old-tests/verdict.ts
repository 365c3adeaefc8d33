/** Compares what a release's tests did with the list of those that may fail. */
import type { ListedFailure } from './listed-failures.ts'

export interface Outcome {
  /** Is empty for an error that nobody has caught. */
  readonly file: string
  /** With the titles of its suites. Is empty for a file or a suite that could not be set up. */
  readonly title: string
  readonly state: 'passed' | 'failed' | 'skipped'
  readonly reason?: string | undefined
}

export interface Verdict {
  /** A line for each thing that somebody must look at. */
  readonly problems: readonly string[]
  readonly summary: string
}

type Test = Pick<Outcome, 'file' | 'title'>

const reasonCharactersMax = 300
const isSame = (a: Test, b: Test): boolean => a.file === b.file && a.title === b.title
const nameOf = ({ file, title }: Test): string => `${file}: ${title || '(outside of its tests)'}`

export function verdictOn(
  files: readonly string[],
  outcomes: readonly Outcome[],
  failures: readonly ListedFailure[]
): Verdict {
  const listed = failures.flatMap(({ file, titles }) => titles.map(title => ({ file, title })))
  const [passed = [], failed = [], skipped = []] = ['passed', 'failed', 'skipped'].map(wanted =>
    outcomes.filter(({ state }) => state === wanted)
  )
  const unlisted = failed.filter(outcome => !listed.some(each => isSame(each, outcome)))
  const stale = listed.filter(
    each => files.includes(each.file) && ![...failed, ...skipped].some(test => isSame(each, test))
  )
  const silent = files.filter(file => !outcomes.some(outcome => outcome.file === file))
  const shortened = (reason = ''): string =>
    reason.replaceAll(/\s+/g, ' ').slice(0, reasonCharactersMax)
  return {
    problems: [
      ...unlisted.map(
        each => `FAILS, and is not listed: ${nameOf(each)}: ${shortened(each.reason)}`
      ),
      ...stale.map(each => `IS LISTED, and does not fail: ${nameOf(each)}`),
      ...silent.map(file => `HAS NOT RUN: ${file}`),
      ...(passed.length + failed.length === 0 ? ['NO TEST HAS RUN'] : [])
    ],
    summary:
      `${passed.length} passed, ${skipped.length} skipped, ` +
      `${failed.length - unlisted.length} failed as listed, ${unlisted.length} failed`
  }
}
