/**
 * Puts the files of a restored backup into the data folder of an app, for `../backup/restoring.ts`.
 * A restore can be killed at any point, and the app must never start on a part of its files. So
 * they are first written to a hidden *staging folder* inside the data folder, and then moved in a
 * safe order.
 */
import { existsSync } from 'node:fs'
import { chown, cp, mkdtemp, readdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import {
  makeFolder,
  makePrivateFolder,
  syncFolder
} from '../../../adapters/filesystem/make-folder.ts'
import { appNames } from './layout.ts'

const stagingPrefix = '.restoring-'

/**
 * Lets `write` fill a hidden staging folder, and then moves its files into `folder`. A file that
 * `folder` has already is not overwritten. For example, the uploads may be on another disk, and
 * have survived.
 *
 * The label (`appNames.label`), a small file that names the app's cluster, moves first, and the
 * backup of the store (`appNames.restored`) last. If the restore is killed in between, the folder
 * has a label and no store. An app takes that for a lost volume, and refuses to start.
 */
export async function fillFolder(
  folder: string,
  write: (staging: string) => Promise<void>
): Promise<void> {
  await makeOwnedFolder(folder, makePrivateFolder)
  const staging = await mkdtemp(join(folder, stagingPrefix))
  try {
    await write(staging)
    await chownToFolderOwner(staging, folder)
    // This file says up to where a backup was restored. One that an earlier restore has left would
    // not be overwritten below, and would describe the wrong backup.
    await rm(join(folder, appNames.origin), { force: true })
    const names = await readdir(staging)
    for (const name of names.sort((one, other) => moveOrderOf(one) - moveOrderOf(other))) {
      const from = join(staging, name)
      const to = join(folder, name)
      if ((await unlessMissing(stat(to))) === undefined) await rename(from, to)
      else
        await cp(from, to, {
          recursive: true,
          force: false,
          dereference: true,
          preserveTimestamps: true
        })
      await syncFolder(folder)
    }
    // Earlier restores that were killed have left their staging folders. Those are removed, because
    // each has the cluster's key, and may be as large as the backup.
    for (const name of await readdir(folder))
      if (name.startsWith(stagingPrefix)) await rm(join(folder, name), { recursive: true })
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

function moveOrderOf(name: string): number {
  if (name === appNames.label) return -1
  return name === appNames.restored ? 1 : 0
}

/** Returns the staging folders that killed restores have left beside this one. */
export async function earlierStagingFolders(staging: string): Promise<readonly string[]> {
  const names = (await readdir(dirname(staging))).filter(name => name.startsWith(stagingPrefix))
  return names.map(name => join(dirname(staging), name)).filter(path => path !== staging)
}

/**
 * Creates a folder and its missing parents. If root creates one, it gets the owner of its parent,
 * so that a folder on the app's volume belongs to the owner of that volume.
 */
async function makeOwnedFolder(
  folder: string,
  make: (folder: string) => Promise<void>
): Promise<void> {
  const parent = dirname(folder)
  if (parent === folder || existsSync(folder)) return make(folder)
  await makeOwnedFolder(parent, makeFolder)
  await make(folder)
  const { uid, gid } = await stat(parent)
  if (process.getuid?.() === 0) await chown(folder, uid, gid).catch(() => undefined)
}

/**
 * If root runs the restore, this gives the staged files to the owner of `folder`, who could
 * otherwise not start the app.
 */
async function chownToFolderOwner(staging: string, folder: string): Promise<void> {
  const { uid, gid } = await stat(folder)
  if (process.getuid?.() !== 0 || uid === 0) return
  // A network disk may refuse `chown`. Such a disk has chosen the files' owner itself.
  for (const name of await readdir(staging, { recursive: true }))
    await chown(join(staging, name), uid, gid).catch(() => undefined)
}
