/**
 * `dynamesh/indexes/react`: hooks that show an index, a search and conflicts, and a screen that
 * decides conflicts. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export {
  type ShownEntries,
  useConflicts,
  useIndex,
  useIndexCount,
  useSearch
} from '../integrations/react/use-index.ts'
export {
  type ConflictReviewOptions,
  type ConflictReviewState,
  type FieldInConflict,
  type OfferedValue,
  type ReviewedCollection,
  useConflictReview
} from '../integrations/react/use-conflict-review.ts'
export { ConflictReview, type ConflictReviewProps } from '../integrations/react/conflict-review.tsx'
export type { ConflictWords } from '../integrations/react/conflict-words.ts'
