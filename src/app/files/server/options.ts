/**
 * The options of `filesHandler`, the app's HTTP endpoint for files, and their validation. A *group*
 * is here a named set of files with common access rights, such as `board:42`, and not a cluster of
 * browsers.
 */
import { endsInsideScope, grantsKey } from '../../../dynamo/core/members/grants.ts'
import { grantOf } from '../../../store/support/grant-input.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { utf8 } from '../../../store/support/text.ts'
import { settingsOf, type HttpOptions, type Settings } from '../../http/options.ts'
import type { FileStorage } from './file-storage.ts'

/**
 * The options of `filesHandler`. A grant for the key `board:42` also applies to the files of the
 * group `board:42`.
 */
export interface FilesHandlerOptions<Extra = void> extends Pick<
  HttpOptions<Extra>,
  'login' | 'path' | 'origins' | 'clientTimeoutMs' | 'onError'
> {
  /** The result of `folderStorage` or `s3Storage`. */
  readonly storage: FileStorage
  /**
   * The most bytes of one file. A larger upload is refused, and the file stays on its device until
   * the app retries it.
   * @default 1 GiB
   */
  readonly fileBytesMax?: number | undefined
  /**
   * The most bytes of all files of one user. Each file counts as at least 64 KiB. A user cannot
   * delete her files in a team that she has left or may only read, so such files are not counted.
   * This exemption covers at most three times `userBytesMax`.
   * @default 4 GiB
   */
  readonly userBytesMax?: number | undefined
  /**
   * Who among the users with a grant to write a group may delete a file there: the user who added
   * it, all of them, or nobody. With `'nobody'`, `startServer` also keeps the files of deleted entries.
   * @default 'owner'
   */
  readonly mayDelete?: 'owner' | 'writers' | 'nobody' | undefined
  /**
   * Anybody may fetch the files of these groups and their subgroups by their URLs, without a login,
   * from any site and through shared caches. A cache can show a deleted file for another hour. To
   * publish a photo, copy it to one of these groups.
   * @default none
   */
  readonly publicGroups?: readonly string[] | undefined
}

export interface FilesSettings extends Settings {
  readonly fileBytesMax: number
  readonly userBytesMax: number
  readonly mayDelete: unknown
  readonly isPublic: (group: string) => boolean
}

export function filesSettingsOf(options: unknown): FilesSettings {
  const shared = ['login', 'path', 'origins', 'clientTimeoutMs', 'onError']
  const own = ['storage', 'fileBytesMax', 'userBytesMax', 'mayDelete', 'publicGroups']
  const reader = new OptionReader('filesHandler options', options, [...shared, ...own])
  const fileBytesMax = reader.integer('fileBytesMax', 2 ** 30, 1, 2 ** 32)
  const userBytesMax = reader.integer('userBytesMax', 2 ** 32, 1, Number.MAX_SAFE_INTEGER)
  const mayDelete = reader.text('mayDelete', 'owner', 64)
  if (!['owner', 'writers', 'nobody'].includes(mayDelete))
    reader.problem('ERR_OPTIONS', "mayDelete must be 'owner', 'writers' or 'nobody'")
  const publicGroups = reader.texts('publicGroups', [], 1000)
  if (publicGroups.includes('')) reader.problem('ERR_OPTIONS', 'publicGroups must name each group')
  if (reader.parts('storage', ['has', 'read']) === undefined)
    reader.problem('ERR_OPTIONS', 'storage must come from folderStorage or s3Storage')
  reader.finish()
  const grants = publicGroups.map(prefix => grantOf({ prefix, read: true }))
  return {
    ...settingsOf(Object.fromEntries(shared.map(name => [name, reader.get(name)]))),
    fileBytesMax,
    userBytesMax,
    mayDelete,
    isPublic: group => {
      // A group is named like a list, so `photos:ada` must not cover the user `ada/work`.
      const list = utf8(group)
      return grantsKey(
        grants.filter(grant => !endsInsideScope(list, grant)),
        'read',
        list
      )
    }
  }
}
