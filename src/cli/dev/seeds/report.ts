/**
 * Renders the report of `dynamesh simulate`: totals, tables of faults and outcomes, and details of
 * each failure. A *seed* determines one simulated run, and its *schedule* is the numbered list of
 * the faults that it injects. A *trace* has a line for each event of a run. An *excused* case is a
 * known anomaly that takes two faults together, and that the checks count instead of failing the
 * run.
 */
import { replayFlags } from '../../../simulation/run/replay.ts'
import type { SimulationResult } from '../../../simulation/run/simulation-api.ts'
import { excusedPrefix, type SimulationTotals } from '../../../simulation/run/totals.ts'
import { pairs, table } from '../../shell/terminal/table.ts'
import type { ReportedRun } from './jobs.ts'

/** Lines of a trace that are shown of a failure. */
const traceLinesMax = 80
/** Messages that peers send all the time. */
const ROUTINE = / (?:ping|pong|view-summary|compare|compared)$/

/** One line while seeds run. It names those that have failed, since a sweep may go on for hours. */
export function progressText(
  totals: SimulationTotals,
  failures: readonly ReportedRun[],
  elapsedMs: number
): string {
  const seeds = failures.map(({ options }) => options.seed).join(' ')
  return `${totals.seeds} seeds, ${failures.length} failed${seeds && ` (${seeds})`}, ${speed(totals, elapsedMs)}`
}

/** Traces that were asked for, the story of each failure, and the totals. */
export function reportText(
  totals: SimulationTotals,
  failures: readonly ReportedRun[],
  traced: readonly ReportedRun[],
  elapsedMs: number,
  command: string
): string {
  return [
    ...traced.map(({ result }) => result.trace.join('\n')),
    ...failures.map(failure => failureStory(failure, command)),
    totalsText(totals, failures.length, elapsedMs)
  ].join('\n\n')
}

/** The report as JSON. */
export function reportJson(
  totals: SimulationTotals,
  failures: readonly ReportedRun[],
  traced: readonly ReportedRun[],
  elapsedMs: number,
  command: string
): object {
  const traces = traced.map(({ options, result }) => ({
    seed: options.seed,
    fingerprint: result.fingerprint,
    lines: result.trace
  }))
  return {
    ...totals,
    elapsedMs,
    failures: failures.map(failure => failureJson(failure, command)),
    traces
  }
}

function failureJson({ options, result }: ReportedRun, command: string): object {
  const { problems, schedule, selection, peers, operations } = result
  return {
    seed: options.seed,
    peers,
    operations,
    problems,
    schedule,
    only: selection,
    replay: replayCommand(options, command)
  }
}

/** The totals of all runs, with tables of the faults, the calls' outcomes and the excused cases. */
export function totalsText(totals: SimulationTotals, failures: number, elapsedMs: number): string {
  const { seeds, events, messages, virtualMs } = totals
  const head = pairs([
    ['seeds', `${seeds}, of which ${failures} failed`],
    ['speed', speed(totals, elapsedMs)],
    [
      'simulated',
      `${hours(virtualMs)} in ${(elapsedMs / 1000).toFixed(1)} s; ${messages} messages, ${events} events`
    ],
    [
      'shown twice',
      `${totals.repeatedShown} values beside a newer one, because their request was coordinated twice`
    ]
  ])
  const counts = (title: string, of: Readonly<Record<string, number>>): string => {
    const rows = Object.entries(of).filter(([, count]) => seeds > 1 || count > 0)
    return table(
      [{ title }, { title: 'TIMES', align: 'right' }],
      rows.map(([name, count]) => [name, String(count)])
    )
  }
  const sorted = Object.entries(totals.outcomes).sort(([a], [b]) => (a < b ? -1 : 1))
  const outcomes = sorted.filter(([name]) => !name.startsWith(excusedPrefix))
  const excused = sorted
    .filter(([name]) => name.startsWith(excusedPrefix))
    .map(([name, count]) => [name.slice(excusedPrefix.length), count] as const)
  return [
    head,
    counts('FAULT', totals.faults),
    counts('CALLS OF CLIENTS', Object.fromEntries(outcomes)),
    excused.length === 0 ? 'No case was excused.' : counts('EXCUSED', Object.fromEntries(excused))
  ].join('\n\n')
}

/** What went wrong in a run, and how to see it again. */
export function failureStory({ options, result }: ReportedRun, command: string): string {
  const schedule = result.schedule.map(({ number, kind, atMs, what }) => [
    String(number),
    (atMs / 1000).toFixed(3),
    kind,
    what
  ])
  const faults = table(
    [
      { title: 'NO.', align: 'right' },
      { title: 'AT (S)', align: 'right' },
      { title: 'FAULT' },
      { title: '' }
    ],
    schedule
  )
  // `selection` has the faults that replay the run: those of the schedule by their numbers, and the
  // kinds of faults of messages by their names.
  const ofMessages = result.selection.filter(entry => typeof entry === 'string')
  return [
    `seed ${options.seed} failed with ${result.peers} peers, ${result.operations} calls and ${result.schedule.length} faults:`,
    ...result.problems.map(problem => `  ${problem}`),
    '',
    ...(schedule.length === 0 ? ['No fault of the schedule is needed.'] : [faults]),
    ...(ofMessages.length === 0 ? [] : [`Messages were ${ofMessages.join(', ')}.`]),
    '',
    ...(options.trace === true ? [] : traceText(result)),
    'To see it again:',
    `  ${replayCommand(options, command)}`
  ].join('\n')
}

/** The command line that replays a run, with its trace. */
function replayCommand(options: ReportedRun['options'], command: string): string {
  return `${command} ${replayFlags(options)} --trace`
}

/** The tail of a trace, shown when no full trace was requested. */
function traceText({ trace }: SimulationResult): readonly string[] {
  if (trace.length === 0) return []
  const telling = trace.filter(line => !ROUTINE.test(line))
  const shown = telling.slice(-traceLinesMax)
  return [
    `The last ${shown.length} of ${trace.length} lines of the trace, without routine messages:`,
    ...shown,
    ''
  ]
}

function speed({ seeds, virtualMs }: SimulationTotals, elapsedMs: number): string {
  const seconds = Math.max(elapsedMs, 1) / 1000
  return `${(seeds / seconds).toFixed(1)} seeds/s, ${Math.round(virtualMs / 1000 / seconds)} times faster than real time`
}

function hours(ms: number): string {
  return `${(ms / 3_600_000).toFixed(1)} h`
}
