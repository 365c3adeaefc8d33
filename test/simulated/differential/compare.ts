/** Differential testing: one program runs on two builds, whose users must observe the same. */
import type { Build } from './build.ts'
import type { Difference, Intended } from './intended.ts'
import { families } from './families.ts'
import { ids, textOf, type Program, type Step } from './program.ts'
import { isOnlyQuicker } from './shown-states.ts'

export interface Comparison {
  readonly before: Build
  readonly after: Build
  readonly intended: readonly Intended[]
}

export interface Verdict {
  /** The lines of the changelog that explain differences of this program. */
  readonly explained: readonly string[]
  /** A difference that none explains, with a shrunk program that shows it. */
  readonly problem: string | undefined
}

export async function compare(comparison: Comparison, drawn: Program): Promise<Verdict> {
  const lineOf = (difference: Difference): string | undefined =>
    comparison.intended.find(({ explains }) => explains(difference))?.changelog
  const isUnexplained = (difference: Difference): boolean => lineOf(difference) === undefined
  const steps = drawn.steps.filter(step => offers(comparison.before, step))
  if (steps.length === 0) return { explained: [], problem: undefined }
  let program = { ...drawn, steps }
  const differences = await differencesOf(comparison, program)
  const explained = [...new Set(differences.flatMap(each => lineOf(each) ?? []))]
  const unexplained = differences.filter(isUnexplained)
  // A wrong value costs a user most, so it is the difference that is reported.
  let found = unexplained.find(({ of, id }) => of === 'read' && isData(id)) ?? unexplained[0]
  if (found === undefined) return { explained, problem: undefined }
  const { of, id } = found
  const isAlike = (each: Difference): boolean =>
    each.of === of && each.id === id && isUnexplained(each)
  for (let at = program.steps.length - 1; at >= 0; at--) {
    const shorter = { ...program, steps: program.steps.toSpliced(at, 1) }
    const remaining = (await differencesOf(comparison, shorter)).find(isAlike)
    if (remaining !== undefined) [program, found] = [shorter, remaining]
  }
  const { user, at, isOffline, before, after } = found
  const problem = [
    `${program.family}, ${program.topology}; ${program.steps.map(textOf).join('; ')}`,
    `${user}'s ${of} of ${id} at step ${at}, ${isOffline ? 'offline' : 'online'}`,
    `before: ${before}`,
    `after:  ${after}`
  ].join('\n  ')
  return { explained, problem }
}

/** No program of a release makes a call that came later. */
function offers(build: Build, { kind, call }: Step): boolean {
  if (call === 'move') return Object.hasOwn(build, 'moveEntry')
  // People and `stale: 'merge'` both came with 0.9.0.
  return (kind !== 'person' && call !== 'import with merge') || Object.hasOwn(build, 'PeopleWorld')
}

/**
 * Only the first difference of each id counts, because its later ones may follow from that. Each
 * difference of the states counts, because a page's states begin anew with each step.
 */
async function differencesOf(builds: Comparison, program: Program): Promise<readonly Difference[]> {
  const { play } = families[program.family]
  const before = await play(builds.before, program)
  const after = await play(builds.after, program)
  const pairs = before.map(({ result, ...place }, index) => ({
    ...place,
    before: result,
    after: after[index]?.result ?? 'nothing',
    topology: program.topology,
    history: program.steps
      .slice(0, place.at)
      .filter(step => !isData(place.id) || (step.id ?? place.id) === place.id)
  }))
  const differing = pairs.filter(
    each => each.before !== each.after && !(each.of === 'states' && isOnlyQuicker(each))
  )
  return differing.filter(
    each => each.of === 'states' || each === differing.find(other => follows(each, other))
  )
}

/** What a backup holds changes no value, so such a difference must not hide a later wrong value. */
function follows(later: Difference, earlier: Difference): boolean {
  return later.id === earlier.id && (earlier.of !== 'holdings' || later.of === 'holdings')
}

function isData(id: string): boolean {
  return ids.some(each => each === id)
}
