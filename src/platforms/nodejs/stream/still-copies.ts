/**
 * Copies an app's own files, each as it is at one moment.
 *
 * Another process does that. If the app's process closed a file that SQLite has open, it would lose
 * SQLite's locks on it, and a second process could then damage the database.
 */
import { execFile, execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { appNames } from '../app/layout.ts'

/**
 * It is a text, because a bundler would not take a script's file along. A database with a write-ahead
 * log is read by SQLite. One without is copied without a lock, which would fail the app's writes.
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
const stateOf = file => {
  const { size, mtimeNs } = fs.statSync(file, { bigint: true })
  const isWriting = headOf(file + '-journal', 1).some(Boolean) || fs.existsSync(file + '-wal')
  return isWriting ? NaN : [size, mtimeNs, headOf(file, 100).join()].join()
}
async function copy(link, to) {
  const file = fs.realpathSync(link)
  const isDatabase = headOf(file, 15).toString() === 'SQLite format 3'
  fs.rmSync(to, { force: true })
  if (isDatabase && fs.existsSync(file + '-wal')) {
    const { backup, DatabaseSync } = require('node:sqlite')
    const database = new DatabaseSync(file, { readOnly: true })
    database.exec('pragma busy_timeout = 5000; begin; select count(*) from sqlite_schema')
    await backup(database, to, { rate: 2 ** 31 - 1 })
    database.close()
    return 'copied'
  }
  const before = stateOf(file)
  fs.copyFileSync(file, to, fs.constants.COPYFILE_FICLONE)
  return !isDatabase || before === stateOf(file) ? 'copied' : 'it is being written all the time'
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
  readonly failure?: string
}

/** A file that has gone meanwhile is left out. */
export async function* stillCopies(
  folder: string,
  names: readonly string[]
): AsyncGenerator<StillCopy> {
  // Only a start writes these two, so most apps need no other process.
  const isStill = (name: string): boolean => name === appNames.key || name === appNames.label
  yield* names.filter(isStill).map(name => ({ name, copy: join(folder, name) }))
  const others = names.filter(name => !isStill(name))
  if (others.length === 0) return
  const scratch = await mkdtemp(join(tmpdir(), 'dynamesh-backup-'))
  try {
    const pairs = others.map((name, at): Pair => [join(folder, name), join(scratch, String(at))])
    for (const [at, outcome] of (await copyStill(pairs)).entries()) {
      const [name, [file, copy]] = [others[at] as string, pairs[at] as Pair]
      const failure = `${file} cannot be copied: ${outcome}. Let this user read it, and give a database a write-ahead log.`
      if (outcome === 'copied') yield { name, copy }
      else if (!outcome.startsWith('ENOENT')) yield { name, copy, failure }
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
