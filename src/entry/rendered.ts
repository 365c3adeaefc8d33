/**
 * `dynamesh/rendered`: the first rows of a page, which a back end reads and puts into its HTML.
 *
 * @packageDocumentation
 */
export type { Edits } from '../app/rendered/edits.ts'
export { renderedScript, takeRendered } from '../app/rendered/html.ts'
export { liveRendered, type LiveRendered } from '../app/rendered/live-rendered.ts'
export {
  renderedEntries,
  renderedEntry,
  type RenderedEntriesOptions,
  type RenderedEntryOptions
} from '../app/rendered/read.ts'
export type { RenderedEntries, RenderedEntry } from '../store/api/rendered.ts'
