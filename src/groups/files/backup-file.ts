/**
 * Joins and splits the backup file of a group with photos. Format 1 is:
 *
 * 1. The line `dynamesh group backup 1`.
 * 2. For each file, a line with its name, and then its encrypted bytes. The name is
 *    `HASH-SIZE`, so it tells how many bytes follow.
 * 3. An empty line.
 * 4. The bytes of `peer.export()`, which are the group's entries.
 *
 * Blobs are only sliced and joined, so the backup need not fit into memory.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { bytesOfName, isFileName } from '../../relay-formats/album.ts'

const mark = 'dynamesh group backup '
const firstLine = `${mark}1`
const lineBytesMax = 64

export interface BackupParts {
  /** The encrypted files, by their names at a relay. */
  readonly files: ReadonlyMap<string, Blob>
  readonly entries: Blob
}

export function joinBackup({ files, entries }: BackupParts): Blob {
  const named = [...files].flatMap(([name, blob]) => [`${name}\n`, blob])
  return new Blob([`${firstLine}\n`, ...named, '\n', entries], { type: 'application/octet-stream' })
}

/** Splits a backup file. The plain output of `peer.export()` is accepted too, and has no files. */
export async function splitBackup(backup: Blob): Promise<BackupParts> {
  const files = new Map<string, Blob>()
  const first = await lineAt(backup, 0)
  if (first?.startsWith(mark) !== true) return { files, entries: backup }
  if (first !== firstLine)
    throw new StoreError('ERR_STORE_VERSION', 'This backup is of a newer release. Update the app.')
  for (let offset = first.length + 1; ;) {
    const name = await lineAt(backup, offset)
    if (name === '') return { files, entries: backup.slice(offset + 1) }
    if (name === undefined || !isFileName(name))
      throw new StoreError(
        'ERR_VALUE_MALFORMED',
        'The backup is cut short or damaged. Nothing was imported.'
      )
    const start = offset + name.length + 1
    offset = start + bytesOfName(name)
    files.set(name, backup.slice(start, offset))
  }
}

async function lineAt(blob: Blob, offset: number): Promise<string | undefined> {
  const text = await blob.slice(offset, offset + lineBytesMax).text()
  return text.includes('\n') ? text.slice(0, text.indexOf('\n')) : undefined
}
