/**
 * Lists the uploaded files that a server stores in a folder. Their paths are `user/group/id`, and
 * whatever else lies in the folder is skipped. A *group* is here the unit of access to files, such
 * as one board (`files/reference.ts`), and not a cluster of browsers.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isPath, isUserSegment, nameOf } from '../../../files/reference.ts'
import { namesIn, unlessMissing } from '../../../adapters/filesystem/atomic-files.ts'
import type { StoredFile } from './file-storage.ts'

interface Walk {
  /** Lists only the files of this user. */
  readonly user?: string | undefined
  readonly isWanted?: (group: string) => boolean
  /** The path after which the listing resumes. */
  readonly after?: string
}

/**
 * A group's name may be too long for one folder name. It is then split after every 240 characters,
 * into nested folders of which all but the last end in `_`. Returns true for the name of a folder
 * that ends in this way, and so is continued by a folder inside it.
 */
const isContinued = (name: string): boolean => /^[a-z\d_-]{240}_$/.test(name)

export async function fileAt(root: string, path: string): Promise<StoredFile | undefined> {
  const found = await stat(join(root, path)).catch(unlessMissing)
  return found?.isFile() === true
    ? { path, bytes: found.size, storedAt: Math.floor(found.mtimeMs) }
    : undefined
}

/** Yields the files whose paths sort behind `after`, in the order of the paths. */
export async function* filesIn(
  root: string,
  { user, isWanted = () => true, after = '' }: Walk
): AsyncGenerator<StoredFile> {
  // Lists the subfolders that `isTaken` accepts, without those whose files all sort before `after`.
  // A folder is compared with only as many characters of `after` as it has itself, so that the
  // folder which contains `after` stays in.
  const foldersIn = async (parent: string, isTaken: (name: string) => boolean): Promise<string[]> =>
    (await namesIn(join(root, parent)))
      .filter(isTaken)
      .map(name => `${parent}${name}/`)
      .filter(folder => folder >= after.slice(0, folder.length))
      .sort()
  /**
   * Yields the folders of a user's wanted groups. It descends into the folders of a split name, and
   * `groupPrefix` is the part of that name which it has passed so far.
   */
  async function* groupsIn(userFolder: string, groupPrefix: string): AsyncGenerator<string> {
    const isGroup = (name: string): boolean =>
      nameOf(groupPrefix + name) !== undefined && isWanted(groupPrefix + name)
    const folders = await foldersIn(
      userFolder + groupPrefix,
      name => isContinued(name) || isGroup(name)
    )
    for (const folder of folders)
      if (folder.endsWith('_/')) yield* groupsIn(userFolder, folder.slice(userFolder.length))
      else yield folder
  }
  const userFolders = user === undefined ? await foldersIn('', isUserSegment) : [`${user}/`]
  for (const userFolder of userFolders)
    for await (const groupFolder of groupsIn(userFolder, ''))
      for (const id of (await namesIn(join(root, groupFolder))).sort()) {
        const path = groupFolder + id
        const file = path > after && isPath(path) ? await fileAt(root, path) : undefined
        if (file !== undefined) yield file
      }
}
