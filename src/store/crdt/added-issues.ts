/**
 * Ratcheting validation: finds the schema issues that a write adds to an entry. An entry may be
 * older than its schema, and its users must still be able to work on its valid parts. A *part* is
 * the value at a path within the entry. A *refinement* is a rule that the app has written as a
 * function, such as one across two fields.
 */
import type { SchemaIssue } from '../api/remarks.ts'
import type { DataType } from '../api/data-types.ts'
import { isSameData } from '../support/same-data.ts'

export interface Issue extends SchemaIssue {
  /** True if the validator says that a function of the app (a *refinement*) has found the issue. */
  readonly isRefinement?: boolean
  /** True if it says that the part has the right type, and breaks a bound or a refinement. */
  readonly isOfType?: boolean
  /** All values that an enum allows, if the validator lists them. */
  readonly allowed?: readonly unknown[] | undefined
}

type Path = Issue['path']

export interface Rules {
  readonly issuesOf: (value: unknown) => readonly Issue[]
  readonly type: DataType<unknown> | undefined
}

interface Validated {
  readonly value: unknown
  readonly issues: readonly Issue[]
}

/**
 * The most trials of one kind for one write. A *trial* validates the whole entry with a substituted
 * value.
 */
const trialsMax = 64

/**
 * Returns an issue that the write has added, if there is one. `value` is the entry before the
 * write. Of two bad quantities in a map, a user may fix one and leave the other as it is.
 */
export function newIssueOf(rules: Rules, value: unknown, after: Validated): Issue | undefined {
  if (value === undefined) return after.issues[0]
  const before = validated(rules, value)
  return addedIssue(rules, before, after) ?? maskedIssue(rules, before, after)
}

/**
 * Returns the first issue of `after` that the write has added. An issue is *excused* if it is about
 * an invalid part, or a broken refinement, that the write has not touched.
 */
function addedIssue(rules: Rules, before: Validated, after: Validated): Issue | undefined {
  const untouched = untouchedPaths(before, after)
  const suspects = after.issues.filter(issue => !untouched.has(pathKeyOf(issue)))
  // Excusing a refinement takes trials, so any issue beyond their limit counts as added.
  return suspects.find(
    (issue, at) => at >= trialsMax || !isOldRefinement(rules, issue, before, after)
  )
}

/**
 * The paths of the invalid parts that the write has left as they were. An element of an array is
 * recognised by its value, since an insert shifts its index. Each old part is matched only once, so
 * a write that duplicates an invalid element still adds an issue.
 */
function untouchedPaths(before: Validated, after: Validated): ReadonlySet<string> {
  const onePerPath = ({ issues }: Validated): Iterable<Issue> =>
    new Map(issues.map(issue => [pathKeyOf(issue), issue])).values()
  const oldParts = new Map<string, unknown[]>()
  for (const { path } of onePerPath(before)) {
    const pattern = patternOf(path, before.value)
    const parts = oldParts.get(pattern) ?? []
    parts.push(partAt(path, before.value))
    oldParts.set(pattern, parts)
  }
  const paths = new Set<string>()
  for (const issue of onePerPath(after)) {
    const parts = oldParts.get(patternOf(issue.path, after.value)) ?? []
    const part = partAt(issue.path, after.value)
    const at = parts.findIndex(old => isSameData(old, part))
    if (at < 0) continue
    parts.splice(at, 1)
    paths.add(pathKeyOf(issue))
  }
  return paths
}

/**
 * True if the issue is a refinement that was broken before the write, and that the write has not
 * touched. Say that a booking ends before it starts, and the user changes its title. The issue
 * names no field, so each changed field is tried with other values. If one of those would satisfy
 * the rule, the write has touched the bad part without fixing it, and is not excused.
 */
function isOldRefinement(rules: Rules, issue: Issue, before: Validated, after: Validated): boolean {
  const { path, message, isRefinement } = issue
  const type = path.reduce((outer, step) => outer?.typeOf?.(step), rules.type)
  const countIn = ({ issues }: Validated): number =>
    issues.filter(each => each.message === message && isSameData(each.path, path)).length
  // Only a record's type has `fallbackOf`, which gives the default of a field.
  if (!isRefinement || type?.fallbackOf === undefined) return false
  const isBrokenAnew = countIn(after) > countIn(before)
  if (isBrokenAnew) return false

  const badPaths = new Set(after.issues.map(pathKeyOf))
  const isFixedBy = (field: string, part: unknown): boolean => {
    const trial = validatedTrial(rules, withPart([...path, field], after.value, part))
    if (trial === undefined) return false
    // If the substitute causes an issue of its own, the validator may have skipped the rule. Such a
    // trial does not show that the rule is satisfied.
    const hasNewIssue = trial.issues.some(each => !badPaths.has(pathKeyOf(each)))
    return countIn(trial) < countIn(after) && !hasNewIssue
  }
  const isChanged = (field: string, part: unknown): boolean =>
    !isSameData(part, partAt([...path, field], before.value))
  const canFixRule = (field: string, part: unknown): boolean =>
    [type.fallbackOf?.(field), ...extremesOf(part)].some(other => isFixedBy(field, other))
  const fields = Object.entries(Object(partAt(path, after.value)) as object)
  return !fields.some(([field, part]) => isChanged(field, part) && canFixRule(field, part))
}

/** A very low and a very high value of the same type, one of which may satisfy a rule of order. */
function extremesOf(part: unknown): readonly unknown[] {
  if (typeof part === 'number') return [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]
  return typeof part === 'string' ? ['', '\uffff'] : []
}

/**
 * Finds an added issue that an old one hides. A validator skips the refinements of an object while
 * one of its fields is outside its enum. So the write is validated with each allowed value in that
 * field, and refused only if it adds an issue with all of them. A single substitute, such as the
 * field's default, could refuse allowed work.
 */
function maskedIssue(rules: Rules, before: Validated, after: Validated): Issue | undefined {
  let issue: Issue | undefined
  for (const [valueBefore, valueAfter] of substitutedPairs(before, after)) {
    // No field was substituted, so no issue was hidden.
    if (valueAfter === after.value) return undefined
    const trialBefore = validatedTrial(rules, valueBefore)
    const trialAfter = validatedTrial(rules, valueAfter)
    issue = trialBefore && trialAfter && addedIssue(rules, trialBefore, trialAfter)
    if (issue === undefined) return undefined
  }
  return issue
}

/**
 * Returns the entry before and after the write, once for each combination of allowed values in the
 * enum fields that were bad already. Both sides of a pair have the same substitutes.
 */
function substitutedPairs(before: Validated, after: Validated): readonly (readonly unknown[])[] {
  let pairs = [[before.value, after.value]]
  for (const { path, allowed } of after.issues) {
    if (!allowed || !isSameData(partAt(path, before.value), partAt(path, after.value))) continue
    if (pairs.length * allowed.length > trialsMax) break
    pairs = pairs.flatMap(pair => allowed.map(part => pair.map(each => withPart(path, each, part))))
  }
  return pairs
}

const validated = ({ issuesOf }: Rules, value: unknown): Validated => ({
  value,
  issues: issuesOf(value)
})

/**
 * Validates a trial value. Nobody has written that value, so a refinement that throws for it
 * refuses nothing.
 */
function validatedTrial(rules: Rules, value: unknown): Validated | undefined {
  try {
    return validated(rules, value)
  } catch {
    return undefined
  }
}

const pathKeyOf = ({ path }: Issue): string => JSON.stringify(path)

/** A path as text, in which each index of an array is replaced by `true`. */
const patternOf = (path: Path, value: unknown): string =>
  JSON.stringify(path.map((step, at) => Array.isArray(partAt(path.slice(0, at), value)) || step))

const partAt = (path: Path, value: unknown): unknown =>
  path.reduce((part, step): unknown => Reflect.get(Object(part), step), value)

function withPart([step, ...rest]: Path, value: unknown, part: unknown): unknown {
  if (step === undefined) return part
  const inner = withPart(rest, partAt([step], value), part)
  return Array.isArray(value)
    ? value.map((each: unknown, at) => (String(at) === step ? inner : each))
    : { ...(value as object), [step]: inner }
}
