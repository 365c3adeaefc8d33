/**
 * The snapshot of a SQLite database that is in use, for `dynamesh backup` and the continuous
 * backup. A plain copy of such a database can be torn.
 *
 * If the database has a write-ahead log, SQLite's online backup disturbs no writer, and is used.
 * Without that log, even a short read lock can make a write of the app fail with "database is
 * locked". So a database without the log is copied as a plain file, without a lock, and the copy
 * counts only if nothing was written meanwhile. An encrypted database, which SQLite cannot read
 * here, is always copied as a plain file, together with whichever of the files in `logSuffixes` lie
 * beside it. Such a copy is what a crash would leave, and SQLite recovers from that.
 */

/** The files that SQLite keeps beside a database. */
export const logSuffixes: readonly string[] = ['-wal', '-journal', '-shm']

/** Pass real paths: SQLite keeps its logs beside the file that a symbolic link leads to. */
export interface SqliteSnapshot {
  isDatabase(file: string): boolean
  /** True while a transaction may have written only some of its pages. */
  isMidCommit(file: string): boolean
  /** True if `copyAsReader` would disturb no writer. */
  hasReadableWal(file: string): boolean
  /** SQLite's online backup. It waits up to `busyMs` for a writer's lock. */
  copyAsReader(file: string, copy: string, busyMs: number): Promise<void>
  /**
   * Copies the file without a lock, and returns false if the copy may be torn. The copy of a file
   * that is no database and has no logs always counts. The copy begins only after `tickMs`. A file
   * system may give two writes within that time the same time stamp, which would hide the second.
   */
  copyUnlocked(file: string, copy: string, tickMs: number): Promise<boolean>
}

/**
 * An expression whose value is a `SqliteSnapshot`. It is source text because an app must run it in a
 * child process (`file-snapshots.ts`), and the app's bundler would not take a script's file along.
 */
export const sqliteSnapshotSource: string = `(() => {
  const fs = process.getBuiltinModule('node:fs')
  const timers = process.getBuiltinModule('node:timers/promises')
  const suffixes = ${JSON.stringify(logSuffixes)}

  function headOf(file, length) {
    const head = Buffer.alloc(length)
    let descriptor
    try {
      descriptor = fs.openSync(file)
      fs.readSync(descriptor, head)
    } catch (error) {
      if (error.code !== 'ENOENT') throw error
    } finally {
      if (descriptor !== undefined) fs.closeSync(descriptor)
    }
    return head
  }

  const statOf = file => fs.statSync(file, { bigint: true, throwIfNoEntry: false })
  const logsOf = file => suffixes.filter(suffix => statOf(file + suffix)?.isFile())
  const isDatabase = file => headOf(file, 16).toString() === 'SQLite format 3\\0'
  // SQLite fills in the journal's head before it changes the file, and clears it when it is done.
  const isMidCommit = file => isDatabase(file) && headOf(file + '-journal', 1).some(Boolean)
  const hasReadableWal = file => isDatabase(file) && fs.existsSync(file + '-wal')

  // Changes with each write. It leaves out -shm, which readers change and SQLite can rebuild.
  function stateAtRest(file) {
    const { ino, ctimeNs } = fs.statSync(file, { bigint: true })
    const parts = ['', ...logsOf(file)].filter(suffix => suffix !== '-shm').map(suffix => {
      const stats = statOf(file + suffix)
      // The header counts the commits, which helps where times have only whole seconds.
      return [suffix, stats?.size, stats?.mtimeNs, headOf(file + suffix, 100).join()]
    })
    return isMidCommit(file) ? undefined : [ino, ctimeNs, parts].join()
  }

  // SQLite would apply the log of an earlier copy to the new one.
  function remove(copy) {
    for (const suffix of ['', ...suffixes]) fs.rmSync(copy + suffix, { force: true })
  }

  async function copyAsReader(file, copy, busyMs) {
    remove(copy)
    const { backup, DatabaseSync } = process.getBuiltinModule('node:sqlite')
    const database = new DatabaseSync(file, { readOnly: true })
    try {
      database.exec('pragma busy_timeout = ' + busyMs)
      // Without a read transaction, each write of the app would restart the copy.
      database.exec('begin; select count(*) from sqlite_schema')
      // VACUUM INTO would drop the journal mode, and needs the app's functions for its indexes.
      await backup(database, copy, { rate: 2 ** 31 - 1 })
    } finally {
      database.close()
    }
  }

  async function copyUnlocked(file, copy, tickMs) {
    remove(copy)
    const isReadable = isDatabase(file)
    const before = stateAtRest(file)
    const logs = logsOf(file).filter(suffix => !isReadable || suffix === '-wal')
    if (tickMs > 0) await timers.setTimeout(tickMs)
    try {
      for (const suffix of ['', ...logs])
        await fs.promises.copyFile(file + suffix, copy + suffix, fs.constants.COPYFILE_FICLONE)
    } catch (error) {
      // A log has gone meanwhile.
      if (error.code === 'ENOENT' && fs.existsSync(file)) return false
      throw error
    }
    const isPlain = !isReadable && logs.length === 0 && logsOf(file).length === 0
    return isPlain || (before !== undefined && before === stateAtRest(file))
  }

  return { isDatabase, isMidCommit, hasReadableWal, copyAsReader, copyUnlocked }
})()`
