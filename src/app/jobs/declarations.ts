/**
 * Validates the options that declare a back end's background work: `jobs`, the hooks in `onChange`,
 * and the materialized views in `derived`.
 */
import { OptionReader } from '../../store/support/option-reader.ts'
import { reasonOf } from '../../store/support/text.ts'
import type { DerivedList } from '../derive/types.ts'
import { isVersion } from '../derive/view.ts'
import { checkedRules, entriesOf, type AppRules } from '../model/rules.ts'
import { Schedule } from './schedules.ts'
import type { ChangedEntry, JobDefinition } from './types.ts'

export const backgroundOptions = ['jobs', 'onChange', 'derived'] as const

type Problem = (text: string) => void

export interface Declared {
  readonly jobs: ReadonlyMap<string, JobDefinition<unknown>>
  readonly hooks: ReadonlyMap<string, (change: ChangedEntry) => unknown>
  readonly derived: ReadonlyMap<string, DerivedList>
  /** The cron schedules, by the name of their queue partition (`Schedule.strand`). */
  readonly schedules: ReadonlyMap<string, Schedule>
}

/** Throws `ERR_OPTIONS`. */
export function declaredIn(
  options: Readonly<Partial<Record<(typeof backgroundOptions)[number], unknown>>>,
  rules: AppRules | undefined
): Declared {
  const reader = new OptionReader('options', undefined, [])
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  const jobs = entriesOf(options.jobs ?? {}, 'jobs', problem)
  const hooks = entriesOf(options.onChange ?? {}, 'onChange', problem)
  const derived = entriesOf(options.derived ?? {}, 'derived', problem)
  for (const [name, hook] of hooks) {
    checkedScopeOf(name, `onChange.${name}`, rules, problem)
    if (typeof hook !== 'function') problem(`onChange.${name} must be a function`)
  }
  for (const [name, list] of derived) checkDerived(name, list, rules, problem)
  reader.finish()
  const schedules = jobs.flatMap(([name, job]) => scheduleOf(name, job) ?? [])
  return {
    jobs: new Map(jobs) as Declared['jobs'],
    hooks: new Map(hooks) as Declared['hooks'],
    derived: new Map(derived) as Declared['derived'],
    schedules: new Map(schedules.map(schedule => [schedule.strand, schedule]))
  }
}

/**
 * Checks that the server can read the named collection, and returns its audience: whether each team
 * has its own entries, each user has hers, or everybody shares them.
 */
function checkedScopeOf(
  name: unknown,
  where: string,
  rules: AppRules | undefined,
  problem: Problem
): 'team' | 'private' | 'public' | undefined {
  const collection = rules && checkedRules(rules).model?.collections.get(name as string)
  if (collection === undefined) problem(`${where} must name a collection of the option model`)
  // A collection of shared text is the one kind that has no `options`.
  else if (!collection.options || collection.encrypted)
    problem(`${where} is encrypted or shared text, which the server cannot read`)
  return collection?.audience
}

/** Checks the view that fills the collection `name` from the collection `from`. */
function checkDerived(
  name: string,
  list: unknown,
  rules: AppRules | undefined,
  problem: Problem
): void {
  const where = `derived.${name}`
  const reader = new OptionReader(where, list ?? null, ['from', 'rows', 'subgroups', 'version'])
  if (typeof (reader.get('subgroups') ?? false) !== 'boolean')
    reader.problem('ERR_OPTIONS', 'subgroups must be true or false')
  if (!isVersion(reader.get('version')))
    reader.problem('ERR_OPTIONS', 'version must be a text or a number')
  reader.finish()
  const intoScope = checkedScopeOf(name, where, rules, problem)
  const fromScope = checkedScopeOf(reader.get('from'), `${where}.from`, rules, problem)
  if (typeof reader.get('rows') !== 'function') problem(`${where}.rows must be a function`)
  // A view of teams' entries may fill any collection. A view of a public collection may not fill a
  // collection of the teams. A private collection is never a source.
  const areScopesWrong = fromScope === 'private' || (fromScope === 'public' && intoScope === 'team')
  if (reader.get('from') === name || areScopesWrong)
    problem(
      `${where}.from must be another collection of the teams${intoScope === 'team' ? '' : ', or a public one'}`
    )
}

/** Checks a job, and returns its cron schedule if it has one. */
function scheduleOf(name: string, job: unknown): Schedule | undefined {
  // A bare function is read as an empty object, so that the error asks for `run`.
  const given = typeof job === 'function' ? {} : (job ?? null)
  const reader = new OptionReader(`jobs.${name}`, given, [
    'run',
    'timeoutMs',
    'schedule',
    'timeZone'
  ])
  reader.integer('timeoutMs', undefined, 1000, 86_400_000)
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  if (typeof reader.get('run') !== 'function') problem('a job is an object with the function run')
  const expression = reader.text('schedule', '', 256)
  const timeZone = reader.text('timeZone', '', 64)
  let schedule: Schedule | undefined
  try {
    if (expression !== '') schedule = new Schedule(name, expression, timeZone || undefined)
    else if (timeZone !== '') problem('timeZone needs a schedule')
  } catch (error) {
    problem(`the schedule or its timeZone is not valid: ${reasonOf(error)}`)
  }
  reader.finish()
  return schedule
}
