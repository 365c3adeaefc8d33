/** Which test files each command runs, and in which order. */
import { projectFiles, readText } from '../project.ts'
import { essentialTests } from './essentials.ts'

/** How long each file takes in a whole run, without its long tests. A new file has no entry. */
export type FileSeconds = Readonly<Record<string, number>>

/**
 * The folders of `test/` that are Vitest projects. Those that mostly wait for other processes come
 * first, while there is other work for the cores.
 */
export const projects: readonly string[] = [
  'e2e',
  'package',
  'browser',
  'nodejs',
  'simulated',
  'unit'
]

/** The long tests and the planted bugs are divided into this many shares, one for each commit. */
export const longShares = 30

export const projectOf = (file: string): string => file.split('/')[1] ?? ''

export function testFiles(): readonly string[] {
  return projects.flatMap(project => projectFiles(`test/${project}/**/*.test.ts`))
}

/** The projects that need neither a build nor a browser. */
const quickProjects: readonly string[] = ['nodejs', 'simulated', 'unit']
const quickShare = 0.4

/**
 * `npm test` takes the essential files and, from the quick projects, the new files and those that
 * are among the quickest of all. Unlike a limit in seconds, a share does not depend on the machine
 * that recorded the times. Files that need the git history stay in the rest, because a ZIP and a
 * shallow clone lack it.
 */
export function tiersOf(
  files: readonly string[],
  seconds: FileSeconds
): { readonly first: readonly string[]; readonly rest: readonly string[] } {
  const times = Object.values(seconds).toSorted((a, b) => a - b)
  const quickSeconds = times[Math.floor(times.length * quickShare)] ?? 0
  const withHistory = testFiles().filter(needsHistory)
  const isQuick = (file: string): boolean =>
    quickProjects.includes(projectOf(file)) && (seconds[file] ?? 0) <= quickSeconds
  const isFirst = (file: string): boolean =>
    !withHistory.includes(file) && (essentialTests.includes(file) || isQuick(file))
  return { first: files.filter(isFirst), rest: files.filter(file => !isFirst(file)) }
}

export function needsHistory(file: string): boolean {
  return /^(import .*|\}) from '.*\/release-sources\.ts'/m.test(readText(file))
}

/** A file marks tests with `long` from `sample.ts` or, inside a browser, with the tag itself. */
export function hasLongTests(file: string): boolean {
  return /^import \{[^}]*\blong\b[^}]*\} from '.*\/sample\.ts'|tags: \['long'\]/m.test(
    readText(file)
  )
}

/**
 * The files whose long tests belong to this share. A share takes whole files, because a long test
 * may go on from the state that the tests before it have left.
 */
export function longShare(files: readonly string[], share: number): readonly string[] {
  return files.filter(hasLongTests).filter((_, index) => index % longShares === share % longShares)
}

/**
 * The longest files go first, so that none is left to run alone at the end. Those that take less
 * than a fiftieth of the whole stay with their project: Vitest reuses a worker only within a
 * project, and a new worker spends seconds on loading and optimizing the same code again.
 */
export function longestFirst(files: readonly string[], seconds: FileSeconds): readonly string[] {
  const total = files.reduce((sum, file) => sum + (seconds[file] ?? 0), 0)
  const threshold = total / 50
  // A new file may be slow, so it leads its project.
  const timeOf = (file: string): number => seconds[file] ?? threshold
  const groupOf = (file: string): number =>
    timeOf(file) > threshold ? -1 : projects.indexOf(projectOf(file))
  return files.toSorted((a, b) => groupOf(a) - groupOf(b) || timeOf(b) - timeOf(a))
}
