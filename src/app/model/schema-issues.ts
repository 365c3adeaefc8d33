/**
 * Finds the schema *issue* (a validation error) that a write adds to an entry. An entry may be
 * older than its schema, and break it already. Say that Ada ticks a task whose title is longer than
 * today's schema allows. Her write is accepted, because the issue was there before. With
 * `strictSchema`, every issue counts as added.
 *
 * A write's `effect` is the decoded entry before and after it.
 */
import type { DataType } from '../../store/api/data-types.ts'
import type { WriteEffect } from '../../store/api/write-effect.ts'
import { newIssueOf, type Issue } from '../../store/crdt/added-issues.ts'
import type { CheckedCollection } from './checked-model.ts'
import { issuesIn } from './run-schema.ts'

/**
 * Returns the first issue that the write adds, if any. `onOldIssue` is called for a value that is
 * invalid only by issues that the entry had before.
 */
export function issueAddedBy(
  { schema, strictSchema, options }: CheckedCollection,
  effect: WriteEffect,
  onOldIssue?: () => void
): Issue | undefined {
  if (schema === undefined) return undefined
  const issuesOf = (value: unknown): readonly Issue[] => issuesIn(schema, value)
  const rules = { issuesOf, type: options?.of as DataType<unknown> | undefined }
  // A value that the write sets may lose against a concurrent one. It is then kept as a conflict,
  // and somebody may yet choose it. So `valuesToFit` has the resulting entry, and also the entry as
  // it would be if those values had won.
  for (const value of effect.valuesToFit()) {
    const issues = issuesOf(value)
    if (issues.length === 0) continue
    const issue = newIssueOf(rules, strictSchema ? undefined : effect.before(), { value, issues })
    if (issue !== undefined) return issue
    onOldIssue?.()
  }
  return undefined
}
