/**
 * Implements `IndexRecords`, the key-value store that holds a peer's indexes (`indexes/README.md`),
 * for Node.js. It is a LevelDB of its own within the folder of the peer's storage, and opens at its
 * first use.
 */
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { loadEngine } from '../../adapters/filesystem/level-engine.ts'
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import type { IndexRecords } from '../../store/extension/index-records.ts'
import { Mutex } from '../../store/support/mutex.ts'

/**
 * An app may keep files of its own in the storage's folder. The name begins with `dynamesh`, so that
 * `erase` does not delete a folder of the app.
 */
const folderIn = (storageFolder: string): string => join(resolve(storageFolder), 'dynamesh-indexes')

/**
 * The folder is deleted synchronously, because nothing awaits an event listener, and the indexes
 * must be gone when `peer.forget()` resolves.
 */
const erase = (folder: string): void =>
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })

/** By its folder, the function that closes and erases each LevelDB that a peer is using. */
const erasersInUse = new Map<string, () => Promise<void>>()

/** Deletes the files, because a LevelDB keeps the bytes of a deleted record until it compacts. */
export async function clearIndexes(location: string): Promise<void> {
  const folder = folderIn(location)
  await (erasersInUse.get(folder)?.() ?? erase(folder))
}

/**
 * Lets the peer keep its indexes in a subfolder of its storage. That subfolder is deleted with the
 * peer's data, whether or not this run has used it.
 */
export function keepIndexesIn(storageFolder: string, peer: Peer): void {
  const folder = folderIn(storageFolder)
  // If the storage was empty at this start, any indexes in the folder describe data that is gone.
  if (peer.status().startedEmpty !== undefined) erase(folder)
  peer.addEventListener('storage:forgotten', () => erase(folder))
  hooksOf(peer).openIndexRecords = () => levelRecords(folder)
}

/** One process owns a LevelDB, so a mutex is enough to make `write` a compare-and-swap. */
function levelRecords(folder: string): IndexRecords {
  const mutex = new Mutex()
  let opening: Promise<ClassicLevel<string, unknown>> | undefined
  const open = async (): Promise<ClassicLevel<string, unknown>> => {
    const { ClassicLevel: Level } = await loadEngine()
    const level = new Level<string, unknown>(folder, { valueEncoding: 'json' })
    await level.open().catch(async (error: unknown) => {
      // A database that does not open is deleted, and is built again in the next run. `destroy`
      // spares one that another process is using.
      await Level.destroy(folder).catch(() => undefined)
      throw error
    })
    return level
  }
  const using = <Result>(
    work: (level: ClassicLevel<string, unknown>) => Promise<Result>
  ): Promise<Result> => mutex.run(async () => work(await (opening ??= open())))
  const keysIn = (level: ClassicLevel<string, unknown>, prefix: string): Promise<string[]> =>
    level.keys({ gte: prefix, lt: `${prefix}\u{10ffff}` }).all()
  const eraseInUse = (): Promise<void> =>
    mutex.run(async () => {
      await opening?.then(level => level.close()).catch(() => undefined)
      opening = undefined
      erase(folder)
    })
  erasersInUse.set(folder, eraseInUse)
  return {
    read: keys => using(level => level.getMany([...keys])),
    keys: prefix => using(level => keysIn(level, prefix)),
    write: ({ expected, clearedPrefix, records }) =>
      using(async level => {
        if (expected !== undefined && (await level.get(expected[0])) !== expected[1]) return false
        const cleared = clearedPrefix === undefined ? [] : await keysIn(level, clearedPrefix)
        await level.batch([
          ...cleared.map(key => ({ type: 'del' as const, key })),
          ...records.map(([key, value]) =>
            value === undefined
              ? { type: 'del' as const, key }
              : { type: 'put' as const, key, value }
          )
        ])
        return true
      }),
    close: () => {
      if (erasersInUse.get(folder) === eraseInUse) erasersInUse.delete(folder)
      return mutex.run(async () => (await opening)?.close())
    }
  }
}
