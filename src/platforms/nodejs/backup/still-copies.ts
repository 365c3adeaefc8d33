/**
 * Copies an app's own files, each as it is at one moment.
 *
 * Another process does that. If the app's process closed a file that SQLite has open, it would lose
 * SQLite's locks on it, and a second process could then damage the database.
 */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { appNames } from '../app-folder/layout.ts'

/** The files that SQLite keeps beside a database. */
export const logSuffixes: readonly string[] = ['-wal', '-journal', '-shm']

/**
 * It is a text, because a bundler would not take a script's file along. A database with a write-ahead
 * log is read by SQLite. One without is copied without a lock, which would fail the app's writes.
 * If SQLite cannot read it, because it is encrypted or Node.js is older than 22.16, its logs are
 * copied with it. The result is what a crash would leave, from which SQLite recovers.
 */
const script = `
const fs = require('node:fs')
const headOf = (file, length) => {
  if (!fs.existsSync(file)) return Buffer.alloc(0)
  const [handle, head] = [fs.openSync(file), Buffer.alloc(length)]
  fs.readSync(handle, head)
  fs.closeSync(handle)
  return head
}
const suffixes = ${JSON.stringify(logSuffixes)}
const logsOf = file => suffixes.filter(end => fs.statSync(file + end, { throwIfNoEntry: false })?.isFile())
// Readers change the index in -shm, which SQLite builds anew after a crash.
const stateOf = file => ['', ...logsOf(file)].filter(end => end !== '-shm').map(end => {
  const { size, mtimeNs } = fs.statSync(file + end, { bigint: true })
  return [end, size, mtimeNs, headOf(file + end, 100).join()]
}).join()
const busy = 'it is being written all the time'
async function copy(link, to) {
  const file = fs.realpathSync(link)
  const isDatabase = headOf(file, 15).toString() === 'SQLite format 3'
  for (const end of ['', ...suffixes]) fs.rmSync(to + end, { force: true })
  const hasWal = isDatabase && fs.existsSync(file + '-wal')
  const { backup, DatabaseSync } = (hasWal && process.getBuiltinModule('node:sqlite')) || {}
  if (backup) {
    const database = new DatabaseSync(file, { readOnly: true })
    database.exec('pragma busy_timeout = 5000; begin; select count(*) from sqlite_schema')
    await backup(database, to, { rate: 2 ** 31 - 1 })
    database.close()
    return 'copied'
  }
  try {
    const [before, logs] = [stateOf(file), logsOf(file)]
    if (isDatabase && headOf(file + '-journal', 1).some(Boolean)) return busy
    for (const end of ['', ...(isDatabase ? logs.filter(end => end === '-wal') : logs)])
      fs.copyFileSync(file + end, to + end, fs.constants.COPYFILE_FICLONE)
    const isPlain = !isDatabase && logs.length + logsOf(file).length === 0
    return isPlain || before === stateOf(file) ? 'copied' : busy
  } catch (error) {
    // A log has gone meanwhile.
    if (error.code === 'ENOENT' && fs.existsSync(file)) return busy
    throw error
  }
}
;(async () => {
  const outcomes = []
  for (const pair of JSON.parse(process.argv[1]))
    outcomes.push(await copy(...pair).catch(error => error.message))
  console.log(JSON.stringify(outcomes))
})()`

type Pair = readonly [file: string, copy: string]

const holdStillMs = 2000

export interface StillCopy {
  readonly name: string
  /** The path of the copy, which lasts until the iteration ends. */
  readonly copy: string
  /** The suffixes of the logs that lie beside the copy, and belong to it. */
  readonly logs: readonly string[]
  readonly failure?: string
}

/** A file that has gone meanwhile is left out. */
export async function* stillCopies(
  folder: string,
  names: readonly string[]
): AsyncGenerator<StillCopy> {
  // Only a start writes these two, so most apps need no other process.
  const isStill = (name: string): boolean => name === appNames.key || name === appNames.label
  yield* names.filter(isStill).map(name => ({ name, copy: join(folder, name), logs: [] }))
  const others = names.filter(name => !isStill(name))
  if (others.length === 0) return
  const scratch = await mkdtemp(join(tmpdir(), 'dynamesh-backup-'))
  try {
    const pairs = others.map((name, at): Pair => [join(folder, name), join(scratch, String(at))])
    for (const [at, outcome] of (await copyStill(pairs)).entries()) {
      const [name, [file, copy]] = [others[at] as string, pairs[at] as Pair]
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
async function copyStill(pairs: readonly Pair[]): Promise<readonly string[]> {
  const flags = (some: readonly Pair[]): string[] => [
    '--no-warnings',
    '-e',
    script,
    JSON.stringify(some)
  ]
  const options = { encoding: 'utf8', env: { ...process.env, NODE_OPTIONS: '' } } as const
  // The message of such a failure would quote the script.
  const { stdout } = await promisify(execFile)(process.execPath, flags(pairs), options).catch(
    (error: unknown) => ({
      stdout: JSON.stringify(
        pairs.map(
          () => `the process that copies it has failed (${(error as NodeJS.ErrnoException).code})`
        )
      )
    })
  )
  return (JSON.parse(stdout) as string[]).map((outcome, at) => {
    if (!outcome.endsWith('all the time')) return outcome
    try {
      // While this thread waits, the app writes nothing.
      const waiting = { ...options, timeout: holdStillMs }
      const again = execFileSync(process.execPath, flags(pairs.slice(at, at + 1)), waiting)
      return (JSON.parse(again) as string[]).join()
    } catch {
      return outcome
    }
  })
}
