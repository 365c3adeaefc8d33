/** A folder of files under Node.js, whose atomic writes keep their temporary files in `.drafts`. */
import { readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { atomicWrite } from '../../adapters/filesystem/atomic-write.ts'
import { makePrivateFolder } from '../../adapters/filesystem/make-folder.ts'
import { randomHex } from './chunks.ts'

const dayMs = 86_400_000

/**
 * Flushes the parts to a temporary file in `root`, and then has `publish` link or rename it to
 * `target`.
 */
export async function atomicWriteIn(
  root: string,
  target: string,
  parts: AsyncIterable<Uint8Array> | string,
  publish: (draft: string, target: string) => Promise<void>
): Promise<void> {
  const draft = join(root, '.drafts', randomHex(16))
  await makePrivateFolder(dirname(draft))
  await atomicWrite(target, parts, {
    draft,
    publish: async () => {
      await makePrivateFolder(dirname(target))
      await publish(draft, target)
    }
  })
}

export async function deleteOldDrafts(root: string): Promise<void> {
  for (const name of await namesIn(join(root, '.drafts')))
    await deleteIfOld(join(root, '.drafts', name))
}

/** Deletes what a crash has left. Another process may still be at work on a younger file. */
export async function deleteIfOld(file: string): Promise<void> {
  const found = await stat(file).catch(unlessMissing)
  if (found?.isFile() === true && Date.now() - found.mtimeMs > dayMs)
    await rm(file, { force: true })
}

export async function namesIn(folder: string): Promise<string[]> {
  return (await readdir(folder).catch(unlessMissing)) ?? []
}

/** A stray file can have the name that a folder would have, and a reference may name any path. */
export function unlessMissing(error: unknown): undefined {
  const { code } = error as NodeJS.ErrnoException
  if (code !== 'ENOENT' && code !== 'ENOTDIR' && code !== 'ENAMETOOLONG') throw error
  return undefined
}
