/**
 * Keeps a server in production from storing its data in a container's own file system, which the
 * next deploy discards. Such a server would begin empty after each deploy, and serve newcomers as
 * if nothing were lost.
 */
import { readdir, statfs } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { StoreError } from '../../dynamo/core/errors.ts'
import { anewAdvice, startsAnew } from '../../store/support/start-anew.ts'
import { isUrl } from './s3-location.ts'

/**
 * The numbers by which Linux names overlayfs and aufs. Containers have their root on those, and a
 * volume or a laptop's disk does not.
 */
const layeredFileSystems = new Set([0x79_4c_76_30, 0x61_75_66_73])

/** Call before a first store is made, unless a backup keeps its data. */
export async function mustBeOnVolume(
  folder: string,
  variables: Readonly<Record<string, string | undefined>>,
  alternative = 'set DYNAMESH_BACKUP'
): Promise<void> {
  if (variables['NODE_ENV'] !== 'production' || !(await isInContainerLayer(folder))) return
  throw new StoreError(
    'ERR_CONFIG',
    `${folder} is empty and on no volume, so its data would be lost with this container. Mount a ` +
      `volume there, or ${alternative}. For a trial whose data may be lost, ${anewAdvice()}.`
  )
}

/**
 * A relay without a volume would drop its mailboxes at each deploy, and with them every photo that
 * no phone has kept. `storage` is their folder or bucket, and `alternative` is the error's advice.
 */
export async function mustKeepMailboxes(
  storage: string,
  variables: Readonly<Record<string, string | undefined>>,
  alternative: string
): Promise<void> {
  if (isUrl(storage) || startsAnew(variables)) return
  const folder = resolve(storage)
  const names = await readdir(folder).catch(() => [])
  if (names.length === 0) await mustBeOnVolume(folder, variables, alternative)
}

/** A folder that does not exist yet would be made on its parent's file system. */
async function isInContainerLayer(path: string): Promise<boolean> {
  const found = await statfs(path).catch(() => undefined)
  if (found !== undefined) return layeredFileSystems.has(found.type)
  return dirname(path) !== path && isInContainerLayer(dirname(path))
}
