/**
 * Lets photos and other files travel with a removed person's unsent edits
 * (`groups/people/edits/edit-calls.ts`). Cy has added an entry with a photo while offline, and was
 * removed before it was sent. She can export her unsent edits as a file and give it to Ada, an
 * owner, who takes them into the group. That export must contain the photo too.
 *
 * An export without attachments is only the encoded edits, which the code calls `entries`. An
 * export with attachments has the format of a group's backup, which joins two parts, named
 * `entries` and `files`.
 *
 * The dependency `files()` returns the hooks that read and store attachments. In an app that does
 * not use files it returns `undefined`, and no attachment is packed or added.
 */
import type { UnsentEdit } from '../../api/people.ts'
import type { Attachments } from '../../people/edits/edit-calls.ts'
import { joinBackup, splitBackup } from '../../files/backup-file.ts'
import { recordWithId } from '../device/group-records.ts'
import type { PeopleDependencies } from '../device/people-hooks.ts'

/** The values of the edits, which are searched for references to attachments. */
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
