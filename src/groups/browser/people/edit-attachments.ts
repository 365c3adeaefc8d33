/**
 * Lets the files of the option `files` travel with a person's unsent edits
 * (`groups/people/edits/edit-calls.ts`). A file of edits with attachments has the format of a group's
 * backup, with the edits in place of the entries.
 */
import type { UnsentEdit } from '../../api/people.ts'
import type { Attachments } from '../../people/edits/edit-calls.ts'
import { joinBackup, splitBackup } from '../../files/backup-file.ts'
import { recordWithId } from '../device/group-records.ts'
import type { PeopleDependencies } from '../device/people-hooks.ts'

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
