/**
 * Takes consistent snapshots of an app's own files, such as a SQLite database, for the backup. It
 * copies them in a child process. POSIX drops all of a process's locks on a file when that process
 * closes any descriptor of it. So a copy in the app's own process would release SQLite's locks, and
 * a second process could then damage the database.
 */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { appNames } from '../app-folder/layout.ts'
import { logSuffixes, sqliteSnapshotSource } from './sqlite-snapshot.ts'

/**
 * The child's program. Its argument is a JSON array of `[file, copy]` paths, and it prints the
 * outcome for each. If a database has a readable write-ahead log, SQLite itself makes the copy, as
 * a reader. Any other file is copied as it is, and that copy is valid only if nobody has written
 * the file meanwhile.
 */
const script = `
const snapshot = ${sqliteSnapshotSource}
async function copy(link, to) {
  const file = require('node:fs').realpathSync(link)
  if (snapshot.hasReadableWal(file)) await snapshot.copyAsReader(file, to, 5000)
  else if (snapshot.isMidCommit(file) || !(await snapshot.copyUnlocked(file, to, 0)))
    return 'it is being written all the time'
  return 'copied'
}
;(async () => {
  const outcomes = []
  for (const pair of JSON.parse(process.argv[1]))
    outcomes.push(await copy(...pair).catch(error => error.message))
  console.log(JSON.stringify(outcomes))
})()`

type Pair = readonly [file: string, copy: string]

const blockingCopyMsMax = 2000

export interface FileSnapshot {
  readonly name: string
  /** The path of the copy, which lasts until the iteration ends. */
  readonly copy: string
  /** The suffixes of the logs that lie beside the copy, and belong to it. */
  readonly logs: readonly string[]
  readonly failure?: string
}

/** Yields a snapshot of each named file. A file that has gone meanwhile is left out. */
export async function* fileSnapshots(
  folder: string,
  names: readonly string[]
): AsyncGenerator<FileSnapshot> {
  // The file with the cluster's key, and the label file that describes the folder, are written only
  // when the app starts, so they need no snapshot. Most apps have no other files, and so need no
  // child process.
  const isStatic = (name: string): boolean => name === appNames.key || name === appNames.label
  yield* names.filter(isStatic).map(name => ({ name, copy: join(folder, name), logs: [] }))
  const others = names.filter(name => !isStatic(name))
  if (others.length === 0) return
  const scratch = await mkdtemp(join(tmpdir(), 'dynamesh-backup-'))
  try {
    const pairs = others.map((name, at): Pair => [join(folder, name), join(scratch, String(at))])
    for (const [at, outcome] of (await copyInChildProcess(pairs)).entries()) {
      const name = others[at] as string
      const [file, copy] = pairs[at] as Pair
      const failure = `${file} cannot be copied: ${outcome}. Let this user read it, and give a database a write-ahead log.`
      const logs = logSuffixes.filter(suffix => existsSync(copy + suffix))
      if (outcome === 'copied') yield { name, copy, logs }
      else if (!outcome.startsWith('ENOENT')) yield { name, copy, logs, failure }
    }
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

/** For each pair, `'copied'` or what went wrong. */
async function copyInChildProcess(pairs: readonly Pair[]): Promise<readonly string[]> {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    argumentsFor(pairs),
    childOptions()
  ).catch((error: unknown) => {
    // The error's own message would quote the whole script.
    const outcome = `the process that copies it has failed (${(error as NodeJS.ErrnoException).code})`
    return { stdout: JSON.stringify(pairs.map(() => outcome)) }
  })
  return (JSON.parse(stdout) as string[]).map((outcome, at) =>
    outcome.endsWith('all the time') ? (copyBlocking(pairs[at] as Pair) ?? outcome) : outcome
  )
}

/**
 * The fallback for a file that the app kept changing while it was being copied. This runs the child
 * process once more, synchronously. The app's thread is blocked meanwhile, and so cannot write to
 * the file. Returns the outcome, or `undefined` if the child process fails.
 */
function copyBlocking(pair: Pair): string | undefined {
  try {
    const options = { ...childOptions(), timeout: blockingCopyMsMax }
    const stdout = execFileSync(process.execPath, argumentsFor([pair]), options)
    return (JSON.parse(stdout) as string[]).join()
  } catch {
    return undefined
  }
}

function argumentsFor(pairs: readonly Pair[]): string[] {
  return ['--no-warnings', '-e', script, JSON.stringify(pairs)]
}

function childOptions(): { readonly encoding: 'utf8'; readonly env: NodeJS.ProcessEnv } {
  return { encoding: 'utf8', env: { ...process.env, NODE_OPTIONS: '' } }
}
