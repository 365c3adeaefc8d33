/**
 * Helpers for a folder whose files are written atomically. Each write goes first to a *draft*,
 * which is a temporary file in the subfolder `.drafts`.
 */
import { randomBytes } from 'node:crypto'
import { link, readdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { atomicWrite } from './atomic-write.ts'
import { makePrivateFolder } from './make-folder.ts'

const dayMs = 86_400_000
/** The error codes by which a file system says that it has no hard links. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL', 'EISDIR']

/**
 * Writes the content, `parts`, to a draft below `root`, and flushes it to the disk. It then calls
 * `publish`, which links or renames the draft to `target`.
 */
export async function atomicWriteIn(
  root: string,
  target: string,
  parts: AsyncIterable<Uint8Array> | string,
  publish: (draft: string, target: string) => Promise<void>
): Promise<void> {
  const draft = join(root, '.drafts', randomBytes(16).toString('hex'))
  await makePrivateFolder(dirname(draft))
  await atomicWrite(target, parts, {
    draft,
    publish: async () => {
      await makePrivateFolder(dirname(target))
      await publish(draft, target)
    }
  })
}

/**
 * Gives a draft its final name, unless that name exists. It uses `link`, which never replaces a
 * file. On exFAT and many network disks, which lack links, it checks and then renames.
 */
export async function publishOnce(draft: string, target: string): Promise<void> {
  try {
    await link(draft, target)
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (code === 'EEXIST') return
    if (!NO_LINKS.includes(code)) throw error
    if ((await stat(target).catch(unlessMissing)) === undefined) await rename(draft, target)
  }
}

export async function deleteOldDrafts(root: string): Promise<void> {
  for (const name of await namesIn(join(root, '.drafts')))
    await deleteIfOld(join(root, '.drafts', name))
}

/**
 * Deletes a file that is more than a day old, as the leftover of a crash. A younger file stays,
 * because another process may still be writing it.
 */
export async function deleteIfOld(file: string): Promise<void> {
  const found = await stat(file).catch(unlessMissing)
  if (found?.isFile() === true && Date.now() - found.mtimeMs > dayMs)
    await rm(file, { force: true })
}

export async function namesIn(folder: string): Promise<string[]> {
  return (await readdir(folder).catch(unlessMissing)) ?? []
}

/**
 * Rethrows an error unless it means that the path does not exist. That includes a path that is too
 * long, or that leads through a file.
 */
export function unlessMissing(error: unknown): undefined {
  const { code } = error as NodeJS.ErrnoException
  if (code !== 'ENOENT' && code !== 'ENOTDIR' && code !== 'ENAMETOOLONG') throw error
  return undefined
}
