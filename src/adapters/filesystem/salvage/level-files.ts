/**
 * Checks the files of a LevelDB database before it is opened. Nothing is written here.
 * `level-repair.ts` decides from the result whether to open, repair or refuse the database.
 *
 * LevelDB does not check its files itself: without `CURRENT` it begins a new database and deletes
 * the files of the old one, a log that is missing counts as an empty one, and a table that was cut
 * short is noticed only when it is read. So the files are compared with the manifest, which names
 * them all, and with their checksums.
 *
 * LevelDB keeps its rows in write-ahead *logs* and in sorted *tables*, whose names have rising
 * numbers. `CURRENT` names the manifest. The *shutdown marker* is our own file, with the length of
 * each log at the last clean stop.
 */
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { unlessMissing } from '../filesystem-error.ts'
import { readShutdownMarker } from '../shutdown-marker.ts'
import { readLog } from './level-log.ts'
import { readManifest, type Manifest } from './level-manifest.ts'
import { isTableSound } from './level-table.ts'
import { ReusedBuffer } from './reused-buffer.ts'

/** The file that names the manifest. */
export const currentFile = 'CURRENT'

export interface LevelFiles {
  /** What is wrong, in plain words; empty for a database that can be opened. */
  readonly problems: readonly string[]
  /** Names of the tables and logs: all that can hold rows. */
  readonly names: readonly string[]
  /** The tables and logs that LevelDB must not open unrepaired. */
  readonly damaged: readonly string[]
  /** True when any table or log is not empty. */
  readonly hasRows: boolean
  /**
   * If the only problem is that `CURRENT` is missing or wrong, this is the manifest that it should
   * name.
   */
  readonly unnamed: string | undefined
  /**
   * True if rows count as lost: a table or log is damaged, or it is gone and no newer file could
   * hold its rows.
   */
  readonly isIncomplete: boolean
}

/**
 * Looks at the files of the database at `path`, and reads the logs; with `isThorough` also all
 * tables.
 */
export async function findLevelFiles(path: string, isThorough = false): Promise<LevelFiles> {
  const sizes = await fileSizes(path)
  const found = await compareWithManifest(path, sizes)
  const flushedLengths = await readShutdownMarker(path)
  const damaged: string[] = []
  const reader = new ReusedBuffer()
  for (const name of found.names.filter(file => isThorough || isLog(file))) {
    const bytes = await unlessMissing(reader.readFile(join(path, name)))
    if (bytes === undefined) continue
    const isDamaged = isLog(name)
      ? readLog(bytes, flushedLengths.get(name)).isDamaged
      : !isTableSound(bytes)
    if (isDamaged) damaged.push(name)
  }
  // The shutdown marker is a second way to notice a lost log, if the manifest has shown no loss.
  const gone = found.isIncomplete ? [] : newestLogIfGone([...flushedLengths.keys()], found.names)
  if (damaged.length + gone.length === 0) return { ...found, damaged }
  const unreported = [...damaged, ...gone].filter(
    name => !found.problems.some(problem => problem.startsWith(name))
  )
  const problems = [
    ...found.problems,
    ...unreported.map(name => `${name} is ${sizes.has(name) ? 'damaged' : 'missing'}`)
  ]
  return { ...found, problems, damaged, unnamed: undefined, isIncomplete: true }
}

/**
 * Returns the newest log of the shutdown marker, if neither it nor a later log is among `names`.
 * That shows a loss even if the manifest is lost, or does not list that log yet.
 */
function newestLogIfGone(
  markedLogs: readonly string[],
  names: readonly string[]
): readonly string[] {
  const newest = markedLogs.toSorted(byNumber).at(-1)
  if (newest === undefined) return []
  return names.some(name => isLog(name) && numberOf(name) >= numberOf(newest)) ? [] : [newest]
}

async function compareWithManifest(
  path: string,
  sizes: ReadonlyMap<string, number>
): Promise<Omit<LevelFiles, 'damaged'>> {
  const names = [...sizes.keys()].filter(name => /^\d+\.(?:ldb|sst|log)$/.test(name))
  const found = {
    names,
    hasRows: names.some(name => sizes.get(name) !== 0),
    unnamed: undefined,
    // This value stands only if no manifest can be read. Rows then count as lost if no table or log
    // is left.
    isIncomplete: names.length === 0
  }
  const current = (await unlessMissing(readFile(join(path, currentFile), 'latin1'))) ?? ''
  const currentManifest = /^(MANIFEST-\d+)\n$/.exec(current)?.[1]
  const problems = problemsOfCurrent(currentManifest, sizes)
  const manifests = [...sizes.keys()].filter(name => /^MANIFEST-\d+$/.test(name)).toSorted(byNumber)
  // If `CURRENT` names no manifest that exists, the newest one is used.
  const name = problems.length === 0 ? currentManifest : manifests.at(-1)
  if (name === undefined) return { ...found, problems }
  const manifest = readManifest(
    (await unlessMissing(readFile(join(path, name)))) ?? Buffer.alloc(0)
  )
  if (manifest === undefined) return { ...found, problems: [...problems, `${name} is damaged`] }
  const lost = lostFiles(manifest, sizes)
  const isInUse = (file: string): boolean =>
    isLog(file) ? numberOf(file) >= manifest.log : manifest.tables.has(numberOf(file))
  const areAllReplaced = lost.every(problem =>
    names.some(file => mayReplace(file, problem, manifest))
  )
  return {
    ...found,
    // Files that the manifest does not name are leftovers of an interrupted compaction, and no
    // damage. They are left out, unless files are lost, whose rows the leftovers may hold.
    names: lost.length === 0 ? names.filter(isInUse) : names,
    problems: [...problems, ...lost],
    unnamed: problems.length > 0 && lost.length === 0 ? name : undefined,
    isIncomplete: lost.length > 0 && !areAllReplaced
  }
}

/**
 * True if `file` may hold the rows of a lost file. `problem` describes the lost file, and begins
 * with its name, as in "000012.ldb is missing".
 *
 * Say that a compaction has merged table 12 into table 15 and deleted table 12, and that the end of
 * the manifest, which recorded this, is cut off. Table 12 then seems lost, but its rows are in a
 * newer file that the manifest does not list. A lost log can be replaced only by a newer log.
 */
function mayReplace(file: string, problem: string, manifest: Manifest): boolean {
  const isNewer = numberOf(file) > numberOf(problem)
  const isLogLost = /log/.test(problem)
  return isNewer && (isLogLost ? file.endsWith('.log') : !manifest.tables.has(numberOf(file)))
}

async function fileSizes(path: string): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>()
  for (const name of (await unlessMissing(readdir(path))) ?? []) {
    const found = await unlessMissing(stat(join(path, name)))
    if (found?.isFile() === true) sizes.set(name, found.size)
  }
  return sizes
}

function problemsOfCurrent(
  currentManifest: string | undefined,
  sizes: ReadonlyMap<string, number>
): readonly string[] {
  if (currentManifest !== undefined)
    return sizes.has(currentManifest) ? [] : [`${currentManifest} is missing`]
  return [`${currentFile} is ${sizes.has(currentFile) ? 'damaged' : 'missing'}`]
}

/**
 * Describes each file of the manifest that is missing or has the wrong size, beginning with its
 * name.
 */
function lostFiles(
  { tables, log }: Manifest,
  sizes: ReadonlyMap<string, number>
): readonly string[] {
  const lost: string[] = []
  for (const [number, bytes] of tables) {
    const name = fileName(number, 'ldb')
    const olderName = fileName(number, 'sst')
    const size = sizes.get(name) ?? sizes.get(olderName)
    if (size === undefined) lost.push(`${name} is missing`)
    else if (size !== bytes) lost.push(`${name} has ${size} bytes instead of ${bytes}`)
  }
  if (log > 0 && !sizes.has(fileName(log, 'log'))) lost.push(`${fileName(log, 'log')} is missing`)
  return lost
}

const byNumber = (one: string, other: string): number => numberOf(one) - numberOf(other)

export function isLog(name: string): boolean {
  return /^\d+\.log$/.test(name)
}

/** LevelDB's file name for a table or log. */
export function fileName(number: number, end: string): string {
  return `${String(number).padStart(6, '0')}.${end}`
}

/** The number in the name of a file. */
export function numberOf(name: string): number {
  return Number(/\d+/.exec(name)?.[0])
}
