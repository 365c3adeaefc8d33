/**
 * Merges two file storages of one group on one device.
 *
 * A device can have a group twice: Ada opens its new link as a group of its own, before her device
 * learns that this link replaces the old one. The two are then merged, and the photos of the
 * storage that goes must not be lost, least of all those that no relay has yet.
 */
import type { Device } from '../../files/device.ts'
import { StoreError } from '../../dynamo/core/errors.ts'

/**
 * Copies each file of `from` into `to`, and then deletes `from`. A `Device` is one such file
 * storage. Both steps can be repeated after a crash. Resolves to true if any file is *unsent*,
 * which means that it has not been uploaded to a relay yet.
 */
export async function moveFiles(from: Device, to: Device): Promise<boolean> {
  const copied = new Set<string>()
  let hasUnsent = false
  for (let isDeleted = false; !isDeleted;) {
    for (const { path, kind, isSent } of await from.rows()) {
      if (copied.has(path)) continue
      // Only the row of a whole file has no `kind`. The other rows, such as the parts of an
      // unfinished download, are not copied.
      const found = kind === undefined ? await from.read(path) : undefined
      if (found !== undefined)
        await to.add(found.row, found.blob).catch((error: unknown) => {
          // The copy can fail, as on a full disk. A sent file may then be left out, because the
          // relay has it. An unsent file stops the move before anything is deleted.
          if (!isSent) throw error
        })
      hasUnsent ||= !isSent
      copied.add(path)
    }
    isDeleted = await clearUnlessNewer(from, copied)
  }
  return hasUnsent
}

/**
 * Deletes the old storage, unless it has an unsent file that was not copied. Another tab, which
 * still shows the old link, may have added that file meanwhile. The result is then false, and the
 * caller copies again.
 */
async function clearUnlessNewer(device: Device, copied: ReadonlySet<string>): Promise<boolean> {
  const newer = new StoreError('ERR_CONFLICT', 'A file was added during the move.')
  try {
    await device.clear(rows => {
      if (rows.some(({ path, isSent }) => !isSent && !copied.has(path))) throw newer
    })
    return true
  } catch (error) {
    if (error !== newer) throw error
    return false
  }
}
