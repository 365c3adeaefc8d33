/**
 * `dynamesh/indexes`: sorted indexes of a collection, which are stored on the device.
 *
 * @packageDocumentation
 */
export { indexOf } from '../indexes/index-of.ts'
export type {
  CountQuery,
  Index,
  IndexableCollection,
  IndexDefinition,
  IndexedEntry,
  IndexEntries,
  IndexEntry,
  IndexKey,
  IndexKeyPart,
  IndexKeys,
  IndexProgress,
  IndexQuery,
  IndexReadOptions,
  IndexResult,
  KeyPrefix,
  KeyRange,
  LiveIndexCount,
  LiveIndexEntries
} from '../indexes/types.ts'
export { conflictsOf } from '../indexes/search/conflicts-of.ts'
export { searchOf } from '../indexes/search/search-of.ts'
export { sortKeyOf } from '../indexes/search/sort-key.ts'
export type { Search, SearchOptions, SearchQuery, SearchTexts } from '../indexes/search/types.ts'
export { type EntryFiles, neededFilesOf } from '../indexes/search/needed-files-of.ts'
