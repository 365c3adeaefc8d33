/** Finds the issue that a write adds to an entry, which may be older than its schema. */
import type { DataType } from '../../store/api/data-types.ts'
import type { WriteEffect } from '../../store/api/write-effect.ts'
import { newIssueOf, type Issue } from '../../store/crdt/added-issues.ts'
import type { CheckedCollection } from './checked-model.ts'
import { issuesIn } from './run-schema.ts'

/** `onOldIssue` is called if the write adds none, and the entry stays invalid. */
export function issueAddedBy(
  { schema, strictSchema, options }: CheckedCollection,
  effect: WriteEffect,
  onOldIssue?: () => void
): Issue | undefined {
  if (schema === undefined) return undefined
  const issuesOf = (value: unknown): readonly Issue[] => issuesIn(schema, value)
  const rules = { issuesOf, type: options?.of as DataType<unknown> | undefined }
  for (const value of effect.valuesToFit()) {
    const issues = issuesOf(value)
    if (issues.length === 0) continue
    const issue = newIssueOf(rules, strictSchema ? undefined : effect.before(), { value, issues })
    if (issue !== undefined) return issue
    onOldIssue?.()
  }
  return undefined
}
