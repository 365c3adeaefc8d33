/**
 * Repairs a LevelDB database whose files are not as its manifest says, without touching them before it is known what that saves.
 *
 * LevelDB can make a database of whatever tables and logs there are, but works on the files themselves, and takes what is left for all there was. So it works on
 * links to them in a folder beside, under numbers behind all that are in use. What comes out is counted, and becomes the storage's rows by a change of one
 * file, `CURRENT`; LevelDB deletes the old files when it is opened next. In the place of a damaged file it gets a log of what is sound in it.
 *
 * A link to the database's lock file keeps other processes out meanwhile: the system's lock is on the file, not on its name. File systems without links are not
 * repaired on: the folder has to be copied elsewhere.
 */
import { link, mkdir, mkdtemp, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { StoreError } from '../../core/errors.ts'
import { unlessMissing } from './filesystem-error.ts'
import { LevelEngine, loadEngine, rowsFolder, type RowCount } from './level-engine.ts'
import { closingFile } from './closing-note.ts'
import { readLog, writeLog } from './level-log.ts'
import { rescueTable } from './level-table.ts'
import { currentFile, fileName, findLevelFiles, isLog, numberOf, type LevelFiles } from './level-files.ts'
import { syncFolder } from './make-folder.ts'

const LOCK = 'LOCK'
const BENCH = 'repair-'
/** What LevelDB's diary says of a repair that left something out. */
const LOSSES = /: dropping \d+ bytes; |: ignoring |: dropped: |unparsable key|entries repaired/

/** What a repair would save. */
export interface SavedRows extends RowCount {
  /** Bytes that the storage said it had, or `undefined` where it does not say so any more. */
  readonly bytesBefore: number | undefined
  /** True when nothing is missing. */
  readonly isWhole: boolean
}

/** A storage that is locked for its repair. */
export class LevelRepair {
  readonly #folder: string
  /** A folder beside the rows; with what was saved it is a storage of its own, but for its `FORMAT`. */
  readonly bench: string
  readonly #unlock: () => Promise<void>
  readonly files: LevelFiles

  private constructor(folder: string, bench: string, unlock: () => Promise<void>, files: LevelFiles) {
    this.#folder = folder
    this.bench = bench
    this.#unlock = unlock
    this.files = files
  }

  /** Locks the storage in `folder`; nobody in this process may have it open. Rejects with the engine's `LEVEL_LOCKED` when another process has. */
  static async begin(folder: string): Promise<LevelRepair> {
    const bench = await mkdtemp(join(folder, BENCH))
    try {
      const unlock = await lock(join(folder, rowsFolder, LOCK), join(bench, 'lock'))
      // What another process was doing until now may have looked like damage.
      return new LevelRepair(folder, bench, unlock, await findLevelFiles(join(folder, rowsFolder), true))
    } catch (error) {
      await rm(bench, { recursive: true, force: true })
      throw error
    }
  }

  /** Saves what can be saved into the bench. */
  async save(): Promise<SavedRows> {
    const rows = join(this.bench, rowsFolder)
    await mkdir(rows)
    const names = await readdir(join(this.#folder, rowsFolder))
    const behind = Math.max(0, ...names.map(name => Number(/\d+/.exec(name)?.[0] ?? 0)))
    for (const name of this.files.names) {
      const [file, number] = [join(this.#folder, rowsFolder, name), numberOf(name) + behind]
      if (this.files.damaged.includes(name)) {
        const bytes = await readFile(file)
        await writeFile(join(rows, fileName(number, 'log')), writeLog(isLog(name) ? readLog(bytes).commits : rescueTable(bytes)))
      } else await link(file, join(rows, fileName(number, isLog(name) ? 'log' : 'ldb')))
    }
    const { ClassicLevel } = await loadEngine()
    await ClassicLevel.repair(rows)
    const diary = await readFile(join(rows, 'LOG'), 'latin1')
    const engine = await LevelEngine.open(this.bench)
    try {
      // Repaired tables lie side by side, and a read would take the one with the highest number, which need not be the latest.
      await engine.compactAll()
      const count = await engine.count()
      const { isIncomplete } = this.files
      const total = engine.totalIfKnown()
      // With the old total, the next repair would miss the same rows again.
      await engine.commit([], count.bytes, [])
      await engine.noteRepair()
      const isWhole = !isIncomplete && total === count.bytes && !LOSSES.test(diary)
      // Where rows are missing, the total that was saved may be an older one.
      const isOlder = !isWhole && total !== undefined && total <= count.bytes
      return { ...count, bytesBefore: isOlder ? undefined : total, isWhole }
    } finally {
      await engine.close()
    }
  }

  /** Puts what was saved in the place of the storage's rows. With `aside`, a name, the old files stay in a folder of that name. */
  async replace(aside?: string): Promise<void> {
    const rows = join(this.#folder, rowsFolder)
    if (aside !== undefined) {
      await mkdir(join(this.#folder, aside))
      for (const name of await readdir(rows)) if (name !== LOCK) await link(join(rows, name), join(this.#folder, aside, name))
    }
    const saved = join(this.bench, rowsFolder)
    const names = (await readdir(saved)).filter(name => /^(?:MANIFEST-\d+|\d+\.(?:ldb|log))$/.test(name))
    for (const name of names) await link(join(saved, name), join(rows, name))
    await this.name((await readFile(join(saved, currentFile), 'latin1')).trim())
    await rm(join(rows, closingFile), { force: true })
  }

  /** Lets `CURRENT` name a manifest. */
  async name(manifest: string): Promise<void> {
    const draft = join(this.bench, currentFile)
    const file = await open(draft, 'w')
    try {
      await file.writeFile(`${manifest}\n`)
      await file.sync()
    } finally {
      await file.close()
    }
    const rows = join(this.#folder, rowsFolder)
    await syncFolder(rows)
    await rename(draft, join(rows, currentFile))
    await syncFolder(rows)
  }

  /** Unlocks the storage, and removes what is not needed any more, also what an earlier repair left that was cut short. */
  async end(): Promise<void> {
    const benches = (await readdir(this.#folder)).filter(name => name.startsWith(BENCH) && name !== basename(this.bench))
    for (const bench of benches) await rm(join(this.#folder, bench), { recursive: true, force: true })
    await this.#unlock()
    await rm(this.bench, { recursive: true, force: true })
  }
}

/**
 * Makes the rows in `folder` fit to be opened, where nothing is lost by that. Answers what was wrong and done, or `undefined` where there was nothing to do. `isThorough` looks into each table,
 * too.
 *
 * @throws `ERR_RECORD_CORRUPT` when rows are missing; then nothing was changed
 */
export async function mendRows(folder: string, isThorough: boolean): Promise<string | undefined> {
  if ((await findLevelFiles(join(folder, rowsFolder), isThorough)).problems.length === 0) return undefined
  const repair = await LevelRepair.begin(folder)
  try {
    const { problems, unnamed, isIncomplete } = repair.files
    if (problems.length === 0) return undefined
    if (unnamed !== undefined) {
      await repair.name(unnamed)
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
  const shown = problems.length > 4 ? [...problems.slice(0, 3), `${problems.length - 3} more`] : problems
  const message =
    `The storage ${folder} is damaged: ${shown.join(', ')}. Nothing was changed. ` +
    `Put back what is missing, or run "npx dynamesh repair --data ${folder}": it tells what can be saved before it does anything.`
  return new StoreError('ERR_RECORD_CORRUPT', message, { details: { folder, problems } })
}

/** Opens an empty database whose lock file is the one at `path`, if there is one. */
async function lock(path: string, folder: string): Promise<() => Promise<void>> {
  await mkdir(folder)
  await unlessMissing(link(path, join(folder, LOCK)))
  const { ClassicLevel } = await loadEngine()
  const level = new ClassicLevel(folder)
  await level.open()
  return () => level.close()
}
