/**
 * `dynamesh/groups/files`: photos and other files in a group. They lie encrypted at its relays.
 *
 * @packageDocumentation
 */
import { browserFiles } from '../groups/browser/files/browser-files.ts'
import type { GroupFilesCalls, GroupFilesOptions } from '../groups/files/types.ts'
import type { GroupsFeature } from '../groups/api/groups.ts'

export type { FileReference } from '../files/reference.ts'
export type { FileView, UnsentFile, Uploads } from '../files/types.ts'
export type {
  GroupBackup,
  GroupFiles,
  GroupFilesCalls,
  GroupFilesOptions,
  MissingFile,
  MissingPart,
  SwitchOffCheck
} from '../groups/files/types.ts'

/**
 * Makes the option `files` of `openGroups`, which then gives `groups.files`.
 *
 * @example const lists = openGroups({ name: 'lists', files: groupFiles({ needed: async () => [] }) })
 */
export function groupFiles(options: GroupFilesOptions): GroupsFeature<'files', GroupFilesCalls> {
  return browserFiles(options)
}
