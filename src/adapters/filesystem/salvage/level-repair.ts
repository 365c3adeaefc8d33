/**
 * Repairs a LevelDB database whose files do not match its manifest. The files stay untouched until
 * the outcome is known. A start calls `repairRows`, which repairs only if no row is lost.
 * `dynamesh salvage` uses `LevelRepair` itself, and lets the operator accept a loss.
 *
 * LevelDB keeps its rows in write-ahead *logs* and sorted *tables*, whose names have rising
 * numbers. The *manifest* lists them, and the file `CURRENT` names the manifest. The *total* is a
 * row of ours with the byte count of all rows, so comparing it with a fresh count shows a loss.
 *
 * LevelDB can rebuild a database from any tables and logs, but it works in place and does not
 * notice missing data. So it runs in a scratch folder, on hard links to the files. The links get
 * higher numbers than all files in use, so that the repaired files can later lie beside the old
 * ones. A damaged file is replaced there by a log of its intact rows. The result is counted, then
 * activated by changing one file, `CURRENT`. LevelDB deletes the old files at the next open.
 *
 * A hard link to the lock file keeps other processes out meanwhile: the lock is on the file, not on
 * its name. On a file system without hard links, the folder must be copied elsewhere for repair.
 */
import { link, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { atomicWrite } from '../atomic-write.ts'
import { unlessMissing } from '../filesystem-error.ts'
import { LevelEngine, loadEngine, rowsFolder, type RowCount } from '../level-engine.ts'
import { shutdownMarkerFile } from '../shutdown-marker.ts'
import { readLog, writeLog } from './level-log.ts'
import { rescueTable } from './level-table.ts'
import {
  currentFile,
  fileName,
  findLevelFiles,
  isLog,
  numberOf,
  type LevelFiles
} from './level-files.ts'
import { syncFolder } from '../make-folder.ts'

const LOCK = 'LOCK'
const SCRATCH_PREFIX = 'repair-'
/** Lines in LevelDB's info log that show data loss during a repair. */
const LOSSES = /: dropping \d+ bytes; |: ignoring |: dropped: |unparsable key|entries repaired/

/** What a repair would save. */
export interface SavedRows extends RowCount {
  /** The storage's recorded byte total, or `undefined` if that was lost. */
  readonly bytesBefore: number | undefined
  /** True when nothing is missing. */
  readonly isWhole: boolean
}

/** A storage that is locked for its repair. */
export class LevelRepair {
  readonly #folder: string
  /**
   * The scratch folder. After `save` it is a complete storage, except for the file `FORMAT` that
   * marks a folder as one.
   */
  readonly scratchFolder: string
  readonly #unlock: () => Promise<void>
  readonly files: LevelFiles

  private constructor(
    folder: string,
    scratchFolder: string,
    unlock: () => Promise<void>,
    files: LevelFiles
  ) {
    this.#folder = folder
    this.scratchFolder = scratchFolder
    this.#unlock = unlock
    this.files = files
  }

  /**
   * Locks the storage in `folder`; nobody in this process may have it open. Rejects with the
   * engine's `LEVEL_LOCKED` when another process has.
   */
  static async begin(folder: string): Promise<LevelRepair> {
    const scratchFolder = await mkdtemp(join(folder, SCRATCH_PREFIX))
    try {
      const unlock = await holdLockFile(join(folder, rowsFolder, LOCK), join(scratchFolder, 'lock'))
      // The files are checked again under the lock, because another process's writes may have
      // looked like damage. `true` is `isThorough`, which also reads every table.
      return new LevelRepair(
        folder,
        scratchFolder,
        unlock,
        await findLevelFiles(join(folder, rowsFolder), true)
      )
    } catch (error) {
      await rm(scratchFolder, { recursive: true, force: true })
      throw error
    }
  }

  /** Recovers all readable rows into the scratch folder. */
  async save(): Promise<SavedRows> {
    const rows = join(this.scratchFolder, rowsFolder)
    await mkdir(rows)
    const names = await readdir(join(this.#folder, rowsFolder))
    const highestNumber = Math.max(0, ...names.map(name => Number(/\d+/.exec(name)?.[0] ?? 0)))
    for (const name of this.files.names) {
      const file = join(this.#folder, rowsFolder, name)
      const number = numberOf(name) + highestNumber
      if (this.files.damaged.includes(name)) {
        const bytes = await readFile(file)
        await writeFile(
          join(rows, fileName(number, 'log')),
          writeLog(isLog(name) ? readLog(bytes).commits : rescueTable(bytes))
        )
      } else await link(file, join(rows, fileName(number, isLog(name) ? 'log' : 'ldb')))
    }
    const { ClassicLevel } = await loadEngine()
    await ClassicLevel.repair(rows)
    // On Windows LevelDB writes no info log below a path that is not ASCII. The checksums of the
    // files and the byte total show a loss too.
    const infoLog = (await unlessMissing(readFile(join(rows, 'LOG'), 'latin1'))) ?? ''
    const engine = await LevelEngine.open(this.scratchFolder)
    try {
      // Repaired tables overlap, and a read would take the one with the highest number, which need
      // not be the latest.
      await engine.compactAll()
      const count = await engine.count()
      const { isIncomplete } = this.files
      const total = engine.totalIfKnown()
      // This stores the counted bytes as the new total. With the old total, the next repair would
      // report the same rows as missing again.
      await engine.commit([], count.bytes, [])
      await engine.writeRepairMarker()
      const isWhole = !isIncomplete && total === count.bytes && !LOSSES.test(infoLog)
      // The total is a row too, so its newest version may be lost, and an older one recovered. Say
      // that rows are missing, the remaining ones have 900 bytes, and the total says 800. The true
      // total must have been above 900, so this one is outdated. It cannot tell how much is
      // missing, and is not reported.
      const isOlder = !isWhole && total !== undefined && total <= count.bytes
      return { ...count, bytesBefore: isOlder ? undefined : total, isWhole }
    } finally {
      await engine.close()
    }
  }

  /**
   * Replaces the storage's rows with the recovered ones. With `aside`, the old files are kept in a
   * folder of that name.
   */
  async replace(aside?: string): Promise<void> {
    const rows = join(this.#folder, rowsFolder)
    if (aside !== undefined) {
      await mkdir(join(this.#folder, aside))
      for (const name of await readdir(rows))
        if (name !== LOCK) await link(join(rows, name), join(this.#folder, aside, name))
    }
    const saved = join(this.scratchFolder, rowsFolder)
    // Manifests, tables and logs, such as `MANIFEST-000004`, `000005.ldb` and `000006.log`.
    const names = (await readdir(saved)).filter(name =>
      /^(?:MANIFEST-\d+|\d+\.(?:ldb|log))$/.test(name)
    )
    for (const name of names) await link(join(saved, name), join(rows, name))
    await this.pointCurrentAt((await readFile(join(saved, currentFile), 'latin1')).trim())
    await rm(join(rows, shutdownMarkerFile), { force: true })
  }

  /** Points `CURRENT` at a manifest. */
  async pointCurrentAt(manifest: string): Promise<void> {
    const rows = join(this.#folder, rowsFolder)
    await syncFolder(rows)
    const draft = join(this.scratchFolder, currentFile)
    await atomicWrite(join(rows, currentFile), `${manifest}\n`, { draft, mode: 0o666 })
  }

  /**
   * Unlocks the storage and removes scratch files, including those of an earlier interrupted
   * repair.
   */
  async end(): Promise<void> {
    const leftovers = (await readdir(this.#folder)).filter(
      name => name.startsWith(SCRATCH_PREFIX) && name !== basename(this.scratchFolder)
    )
    for (const scratchFolder of leftovers)
      await rm(join(this.#folder, scratchFolder), { recursive: true, force: true })
    await this.#unlock()
    await rm(this.scratchFolder, { recursive: true, force: true })
  }
}

/**
 * Repairs the database in `folder` if that loses no rows. Returns a description of the problem and
 * the repair, or `undefined` if none was needed. `isThorough` also checks every table.
 *
 * @throws `ERR_RECORD_CORRUPT` when rows are missing; then nothing was changed
 */
export async function repairRows(folder: string, isThorough: boolean): Promise<string | undefined> {
  if ((await findLevelFiles(join(folder, rowsFolder), isThorough)).problems.length === 0)
    return undefined
  const repair = await LevelRepair.begin(folder)
  try {
    const { problems, unnamed, isIncomplete } = repair.files
    if (problems.length === 0) return undefined
    // A manifest is intact, and only `CURRENT` does not name it.
    if (unnamed !== undefined) {
      await repair.pointCurrentAt(unnamed)
      return `${problems.join(', ')}: written again; no row is missing`
    }
    if (isIncomplete || !(await repair.save()).isWhole) throw incompleteError(folder, problems)
    await repair.replace()
    return `${problems.join(', ')}: the rows were put together again; none is missing`
  } finally {
    await repair.end()
  }
}

function incompleteError(folder: string, problems: readonly string[]): StoreError {
  const shown =
    problems.length > 4 ? [...problems.slice(0, 3), `${problems.length - 3} more`] : problems
  const message =
    `The storage ${folder} is damaged: ${shown.join(', ')}. Nothing was changed. ` +
    `Put back what is missing, or run "npx dynamesh salvage --data ${folder}": it tells what can be saved before it does anything.`
  return new StoreError('ERR_RECORD_CORRUPT', message, { details: { folder, problems } })
}

/**
 * Takes LevelDB's lock on the file at `path`, if that exists, and returns the function that unlocks
 * it. It does so by opening an empty database in `folder`, whose lock file is a hard link to
 * `path`.
 */
async function holdLockFile(path: string, folder: string): Promise<() => Promise<void>> {
  await mkdir(folder)
  await unlessMissing(link(path, join(folder, LOCK)))
  const { ClassicLevel } = await loadEngine()
  const level = new ClassicLevel(folder)
  await level.open()
  return () => level.close()
}
