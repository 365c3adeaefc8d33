/**
 * Lets photos and other files travel with a removed person's unsent edits
 * (`groups/people/edits/edit-calls.ts`). Cy has added an entry with a photo while offline, and was
 * removed before it was sent. The file of edits that she hands to an owner must have the photo too.
 *
 * The file of edits then has the format of a group's backup, which has two parts: `files` holds the
 * attachments, and `entries` holds the edits. `files()` gives the code of the app's option `files`.
 * In an app without that option it is `undefined`, and no attachment is packed or added.
 */
import type { UnsentEdit } from '../../api/people.ts'
import type { Attachments } from '../../people/edits/edit-calls.ts'
import { joinBackup, splitBackup } from '../../files/backup-file.ts'
import { recordWithId } from '../device/group-records.ts'
import type { PeopleDependencies } from '../device/people-hooks.ts'

/** The option `files` searches these values for references to files. */
const valuesOf = (edits: readonly UnsentEdit[]): readonly Uint8Array[] =>
  edits.flatMap(({ value }) => value ?? [])

export function editAttachments({ records, files }: PeopleDependencies): Attachments {
  return {
    pack: async (id, entries, edits) => {
      const found = await files()?.read(recordWithId(await records.read(), id), valuesOf(edits))
      return found === undefined || found.size === 0
        ? entries
        : joinBackup({ files: found, entries })
    },
    unpack: async packed => (await splitBackup(packed)).entries,
    add: async (peer, packed, edits) =>
      files()?.add(peer, (await splitBackup(packed)).files, valuesOf(edits)),
    discard: async id => files()?.discard(recordWithId(await records.read(), id))
  }
}
