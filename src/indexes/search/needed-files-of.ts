/**
 * Implements `neededFilesOf`. A group deletes the files that no entry refers to, and asks the app's
 * function `needed` for the references. Reading every entry for that is slow in a long list. So
 * this keeps an index whose keys are the references, each as JSON.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { FileReference } from '../../files/reference.ts'
import { conflictsByField, withWinners } from '../../store/api/losing-values.ts'
import { readLogs } from '../../store/support/read-log.ts'
import { utf8 } from '../../store/support/text.ts'
import { indexBy } from '../index-of.ts'
import type { IndexableCollection } from '../types.ts'
import type { SearchOptions } from './types.ts'

/** The files of an entry: none, one or several. */
export type EntryFiles =
  | FileReference
  | null
  | undefined
  | readonly (FileReference | null | undefined)[]

/**
 * Reads the file references of a collection from an index, for the option `needed` of `groupFiles`.
 * It waits until the index is whole and current. While an entry is unreadable, no file is deleted.
 *
 * `filesOf` may return an array, for an entry with several files. If it throws, no file is deleted
 * either. For several collections, make one call for each, and join the results.
 *
 * @example const files = groupFiles({ needed: peer => neededFilesOf(logOf(peer), entry => entry.photo) })
 */
export async function neededFilesOf<Value>(
  collection: IndexableCollection<Value>,
  filesOf: (value: Value) => EntryFiles,
  { name = '', version }: Pick<SearchOptions<Value>, 'name' | 'version'> = {}
): Promise<readonly FileReference[]> {
  if (typeof filesOf !== 'function')
    throw new StoreError(
      'ERR_OPTIONS',
      'neededFilesOf needs a function, as in neededFilesOf(log, entry => entry.photo).'
    )
  const index = indexBy<Value, readonly [string]>(collection, {
    name: `files.2:${name}`,
    version,
    functions: [filesOf],
    // An entry may have concurrent values. A page may show any of them, and a user may resolve a
    // conflict in favour of a value that is not shown now (`withWinners` builds those outcomes). So
    // the files of all of them are needed.
    keyBatches: (value, { values, conflicts }) => [
      [
        value,
        ...(values.length > 1 ? values : []),
        ...withWinners(value, conflictsByField(conflicts))
      ]
        .flatMap(each => filesOf(each) ?? [])
        .flatMap(file =>
          file === null || file === undefined ? [] : [[JSON.stringify(file)] as const]
        )
    ]
  })
  await index.current()
  const { keys, unreadable, isWhole } = await index.keys()
  // While `needed` runs, the garbage collection of files logs the peer's reads
  // (`groups/files/kept-files.ts`). The log tells it which lists the answer covers, and whether an
  // entry was unreadable, which makes the answer incomplete. An index answers without such reads,
  // so both facts are added to the log here.
  const log = readLogs.get(collection.peer)
  log?.lists.push(utf8(collection.list))
  if (log !== undefined && (unreadable.length > 0 || !isWhole)) log.hasUnreadable = true
  // `groupFiles` checks each reference, as it does with those of any other `needed`.
  return [...new Set(keys.map(({ key: [json] }) => json))].map(
    json => JSON.parse(json) as FileReference
  )
}
