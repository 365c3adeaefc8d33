/**
 * `dynamesh/rendered`: the first rows of a page, which a back end reads and puts into its HTML.
 *
 * @packageDocumentation
 */
export type { Edits } from '../bindings/rendered/edits.ts'
export { renderedScript, takeRendered } from '../bindings/rendered/html.ts'
export { liveRendered, type LiveRendered } from '../bindings/rendered/live-rendered.ts'
export {
  renderedEntries,
  renderedEntry,
  type RenderedEntriesOptions,
  type RenderedEntryOptions
} from '../bindings/rendered/read.ts'
export type { RenderedEntries, RenderedEntry } from '../store/api/rendered.ts'
