/**
 * A decorator for the file storage, which reports each upload, copy and delete to the continuous
 * backup. A device's upload is acknowledged only when the backup has the file, or when the backup
 * is unreachable.
 */
import {
  arrivalsFolder,
  tombstonesFolder,
  type FileStorage
} from '../../files/server/file-storage.ts'
import { registerOriginal } from '../../files/server/wrapped-storage.ts'

/** Paths are below the folder of uploads. Neither call rejects. */
export interface UploadsBackup {
  /**
   * Resolves when the backup's next *segment* includes the changes to these paths. A segment is
   * one batch of changes that the backup stores.
   */
  changed(paths: readonly string[]): Promise<void>
  /** Resolves when the bucket has this file, or counts as unreachable. */
  saved(path: string): Promise<void>
}

/**
 * Wraps a storage. Its `has` waits for the backup, because the file handler calls `has` before it
 * tells a device that its upload is stored.
 */
export function withBackup(storage: FileStorage, backup: UploadsBackup | undefined): FileStorage {
  const { extended } = storage
  if (backup === undefined || extended?.arrivals === undefined) return storage
  const { arrivals } = extended
  return registerOriginal({
    ...storage,
    has: async path => (await storage.has(path)) && backup.saved(path).then(() => true),
    extended: {
      ...extended,
      copy: (from, to) => extended.copy(from, to).then(() => backup.saved(to)),
      delete: async path => {
        await extended.delete(path)
        // A delete changes three paths: it leaves a tombstone, and removes the file and the receipt
        // of its upload (in `arrivalsFolder`).
        await backup.changed([`${tombstonesFolder}/${path}`, path, `${arrivalsFolder}/${path}`])
      },
      // An *arrival* is the receipt that says that an upload has reached the server. `add` reports
      // the receipt to the backup, but does not wait for it.
      arrivals: {
        ...arrivals,
        add: path =>
          arrivals.add(path).then(() => void backup.changed([`${arrivalsFolder}/${path}`]))
      }
    }
  })
}
