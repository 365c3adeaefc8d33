/**
 * An *album* is a group's file store at a relay, and its *record* is the table of its files
 * (`record.ts`). A member sends the relay a *statement*, which is the list of the files that her
 * group needs. `album.ts` then calls this file to compute the album's next record.
 *
 * A file that the statement lacks is not deleted at once. It is *marked* with the time, and deleted
 * when a grace period has passed. Say that Ada removes a photo, and her statement leaves it out. If
 * Ben undoes that within the grace period, his statement names the photo again, and the mark is
 * taken off. A file is *listed* until it is deleted, whether or not it is marked.
 *
 * A group that replaces its invite link gets a new, empty album. The old album then *lends* it the
 * files that the statement needs: the new album lists them, and their bytes stay in the old album,
 * which is their *home* (`sharing.ts`).
 */
import type { Statement } from '../../relay-formats/album.ts'
import { dayMs, type FileLimits } from './limits.ts'
import { countedBytesOf, freeQuotaWithMarked } from './quotas.ts'
import { dueNames, filtered, isListed, revived, withDeleted, type AlbumRecord } from './record.ts'

export const neededBy = ({ needed, isErased }: Statement): ReadonlySet<string> =>
  new Set(isErased === true ? [] : needed)

/**
 * Returns the record after the statement. `loans` has each file that another album has lent for
 * this statement, with the id of the album that stores its bytes.
 */
export function afterStatement(
  record: AlbumRecord,
  statement: Statement,
  loans: ReadonlyMap<string, string>,
  limits: FileLimits,
  wallMs: number
): AlbumRecord {
  const needed = neededBy(statement)
  const isErased = statement.isErased === true
  // An album is *erased* when its group replaces the invite link. The album of the new link may
  // still need to borrow the files, so the grace period of each file starts anew.
  const restartsGrace = isErased && !record.isErased
  const files = new Map(record.files)
  for (const [name, file] of record.files) {
    if (!isListed(file)) continue
    if (needed.has(name)) files.set(name, file.markedMs === undefined ? file : revived(file))
    else if (file.markedMs === undefined || restartsGrace)
      files.set(name, { ...file, markedMs: wallMs })
  }
  const marked = { ...record, files, isErased }
  const due = dueNames(marked, wallMs - limits.graceDays * dayMs)
  return withTakenOver(withDeleted(marked, due), needed, loans, limits)
}

/**
 * Lists the needed files that this album does not list yet, where their bytes still exist. Either
 * another album has lent the file, or this album has deleted it but still stores it for a borrower.
 *
 * An album may list twice its quota, where the second half is meant for marked files. The files
 * that this function adds may use that half too. Otherwise the new album of a group that is above
 * its quota could not take all files of the old album, and the group would lose photos by changing
 * its link.
 */
function withTakenOver(
  record: AlbumRecord,
  needed: ReadonlySet<string>,
  loans: ReadonlyMap<string, string>,
  limits: FileLimits
): AlbumRecord {
  const files = new Map(record.files)
  const free = { ...freeQuotaWithMarked(limits, record) }
  for (const name of needed) {
    const existing = files.get(name)
    const home = loans.get(name)
    const file = existing ?? (home === undefined ? undefined : { home })
    if (file === undefined || isListed(existing)) continue
    // A file that is being uploaded has taken its quota already.
    if (!record.uploads.has(name)) {
      if (free.files < 1 || free.bytes < countedBytesOf(name)) continue
      free.files--
      free.bytes -= countedBytesOf(name)
    }
    files.set(name, revived(file))
  }
  const uploads = filtered(record.uploads, (_, name) => !files.has(name))
  return { ...record, files, uploads }
}
