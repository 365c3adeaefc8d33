/** Writes a file under Node.js, so that a crash leaves all of it or nothing. */
import { open, readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { makePrivateFolder, syncFolder } from '../../adapters/filesystem/make-folder.ts'
import { pieceBytes, randomHex } from './pieces.ts'

const dayMs = 86_400_000

/** Flushes the parts to a draft in `root`, and then has `publish` link or rename it to `target`. */
export async function writeWhole(
  root: string,
  target: string,
  parts: AsyncIterable<Uint8Array> | Iterable<string>,
  publish: (draft: string, target: string) => Promise<void>
): Promise<void> {
  const draft = join(root, '.drafts', randomHex(16))
  await makePrivateFolder(dirname(draft))
  try {
    // A stream that opens the draft itself could do so after a refused body has had it deleted.
    const file = await open(draft, 'wx', 0o600)
    await pipeline(parts, file.createWriteStream({ flush: true, highWaterMark: pieceBytes }))
    await makePrivateFolder(dirname(target))
    await publish(draft, target)
    await syncFolder(dirname(target))
  } finally {
    await rm(draft, { force: true })
  }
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
