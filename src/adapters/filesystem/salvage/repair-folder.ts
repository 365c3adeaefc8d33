/**
 * Two-phase repair of a storage folder: the recoverable rows are collected in a scratch folder,
 * then the operator applies or discards them.
 */
import { readdir, stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { filesystemError, unlessMissing } from '../filesystem-error.ts'
import { filesystemStorage } from '../filesystem-storage.ts'
import { LevelRepair, type SavedRows } from './level-repair.ts'
import { claimForRepair, markHasRows } from '../storage-folder.ts'

/**
 * A prepared repair. The storage's folder stays locked until `end`, and its rows are unchanged
 * until `apply`.
 */
export interface FolderRepair {
  /**
   * What is wrong with the files, in plain words. Empty if a start would find no problem; rows may
   * be missing even then.
   */
  readonly problems: readonly string[]
  readonly saved: SavedRows
  /** The recovered rows as an unopened storage, for inspection. */
  readonly storage: Storage
  /**
   * Replaces the storage's rows with the recovered ones. Returns the folder that keeps the old
   * files.
   */
  apply(): Promise<string>
  /** Unlocks the folder, and removes what was not applied. */
  end(): Promise<void>
}

/**
 * Finds out what can be saved of the storage in `folder`.
 *
 * @throws `ERR_STORE_LOCKED` while somebody has it open; `ERR_RECORD_CORRUPT` when there is nothing
 *   that could hold a row; `ERR_QUOTA` without space for another copy of the rows; `ERR_CONFIG`
 *   when there is no such folder; `ERR_IO`, `ERR_STORE_VERSION`
 */
export async function repairFolder(folder: string): Promise<FolderRepair> {
  const location = resolve(folder)
  try {
    if ((await unlessMissing(stat(location)))?.isDirectory() !== true) throw noFolderError(location)
    const claim = await claimForRepair(location)
    const repair = await LevelRepair.begin(claim.path).catch((error: unknown) => {
      claim.release()
      throw error
    })
    const end = async (): Promise<void> => {
      await repair.end()
      claim.release()
    }
    try {
      if (repair.files.names.length === 0) throw emptyError(location)
      const saved = await repair.save()
      // The scratch folder gets a `FORMAT` file that says that it has a database, because the
      // caller opens it as a storage.
      await markHasRows({ path: repair.scratchFolder })
      const apply = async (): Promise<string> => {
        const aside = await freeName(claim.path)
        await repair.replace(aside)
        await markHasRows(claim)
        return join(location, aside)
      }
      return {
        problems: [...claim.problems, ...repair.files.problems],
        saved,
        storage: filesystemStorage(repair.scratchFolder),
        apply,
        end
      }
    } catch (error) {
      await end()
      throw error
    }
  } catch (error) {
    throw filesystemError(error, 'repair', location)
  }
}

async function freeName(path: string): Promise<string> {
  const names = await readdir(path)
  for (let number = 1; ; number++)
    if (!names.includes(`damaged-${number}`)) return `damaged-${number}`
}

function noFolderError(folder: string): StoreError {
  return new StoreError(
    'ERR_CONFIG',
    `There is no folder ${folder}. Name the data folder of a peer.`,
    { details: { folder } }
  )
}

function emptyError(folder: string): StoreError {
  const message = `The folder ${folder} has no file with rows in it: nothing can be saved. Put the files back from a backup, or start on another folder.`
  return new StoreError('ERR_RECORD_CORRUPT', message, { details: { folder } })
}
