/**
 * Keeps a server in production from storing its data in a container's own file system, which the
 * next deploy discards. Such a server would begin empty after each deploy, and serve newcomers as
 * if nothing were lost.
 */
import { statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { anewAdvice } from '../../../store/support/start-anew.ts'

/**
 * The numbers by which Linux names overlayfs and aufs. Containers have their root on those, and a
 * volume or a laptop's disk does not.
 */
const layeredFileSystems = new Set([0x79_4c_76_30, 0x61_75_66_73])

/** Call before a server makes its first store, unless a backup or other servers keep its data. */
export async function mustBeOnVolume(
  folder: string,
  variables: Readonly<Record<string, string | undefined>>
): Promise<void> {
  if (variables['NODE_ENV'] !== 'production' || !(await isInContainerLayer(folder))) return
  throw new StoreError(
    'ERR_CONFIG',
    `${folder} is empty and on no volume, so its data would be lost with this container. Mount a ` +
      `volume there, or set DYNAMESH_BACKUP. For a trial whose data may be lost, ${anewAdvice()}.`
  )
}

/** A folder that does not exist yet would be made on its parent's file system. */
async function isInContainerLayer(path: string): Promise<boolean> {
  const found = await statfs(path).catch(() => undefined)
  if (found !== undefined) return layeredFileSystems.has(found.type)
  return dirname(path) !== path && isInContainerLayer(dirname(path))
}
