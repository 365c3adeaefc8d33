/** Checks the options that declare a back end's background work. */
import { OptionReader } from '../../support/option-reader.ts'
import { reasonOf } from '../../support/text.ts'
import { entriesOf } from '../teams/rules.ts'
import { Schedule } from './schedules.ts'
import type { JobDefinition } from './types.ts'

export const backgroundOptions = ['jobs'] as const

export interface Declared {
  readonly jobs: ReadonlyMap<string, JobDefinition<unknown>>
  /** By lane. */
  readonly schedules: ReadonlyMap<string, Schedule>
}

/** Throws `ERR_OPTIONS`. */
export function declaredIn(
  options: Readonly<Partial<Record<(typeof backgroundOptions)[number], unknown>>>
): Declared {
  const reader = new OptionReader('options', undefined, [])
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  const jobs = entriesOf(options.jobs ?? {}, 'jobs', problem)
  reader.finish()
  const schedules = jobs.flatMap(([name, job]) => scheduleOf(name, job) ?? [])
  return {
    jobs: new Map(jobs) as Declared['jobs'],
    schedules: new Map(schedules.map(schedule => [schedule.lane, schedule]))
  }
}

function scheduleOf(name: string, job: unknown): Schedule | undefined {
  const given = typeof job === 'function' ? {} : (job ?? null)
  const reader = new OptionReader(`jobs.${name}`, given, ['run', 'schedule', 'timeZone'])
  const problem = (text: string): void => reader.problem('ERR_OPTIONS', text)
  if (typeof reader.get('run') !== 'function') problem('a job is an object with the function run')
  const [expression, timeZone] = [reader.text('schedule', '', 256), reader.text('timeZone', '', 64)]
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
