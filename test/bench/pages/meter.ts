/**
 * What the main threads of a browser's tabs spend. It is CPU time from Chromium's own trace, which
 * other programs on the machine change far less than they change the time on the clock.
 */
import { setTimeout } from 'node:timers/promises'
import type { BareBrowser, BareTab } from '../browser/bare-browser.ts'

interface TraceEvent {
  readonly name: string
  readonly pid: number
  readonly tid: number
  /** Microseconds: its start by the clock, and the CPU time that it took. */
  readonly ts: number
  readonly tdur?: number
  /** Microseconds by the clock. */
  readonly dur?: number
  readonly args?: { readonly name?: string }
}

export interface Spent {
  readonly cpuMs: number
  /** Up to the task in which a page had its first rows, and the whole list. */
  readonly untilFirstMs: number
  readonly untilWholeMs: number
  readonly longestTaskMs: number
  /** The same without V8's major garbage collections, if those are traced. */
  readonly longestWorkMs: number
}

export type TracedBrowser = Pick<BareBrowser, 'on' | 'send'>

export async function spentOn(
  browser: TracedBrowser,
  work: () => Promise<unknown>,
  { tracesCollections = false } = {}
): Promise<Spent> {
  const events: TraceEvent[] = []
  const kept = new Set(['RunTask', 'MajorGC', 'thread_name', 'begin', 'first', 'whole'])
  const complete = Promise.withResolvers<unknown>()
  browser.on('Tracing.tracingComplete', complete.resolve)
  browser.on('Tracing.dataCollected', data => {
    for (const event of (data as { value: TraceEvent[] }).value)
      if (kept.has(event.name)) events.push(event)
  })
  const includedCategories = ['disabled-by-default-devtools.timeline', 'blink.user_timing']
  if (tracesCollections) includedCategories.push('devtools.timeline')
  await browser.send('Tracing.start', {
    traceConfig: { includedCategories, excludedCategories: ['*'], traceBufferSizeInKb: 400_000 }
  })
  await work()
  await browser.send('Tracing.end', {})
  if (((await complete.promise) as { dataLossOccurred: boolean }).dataLossOccurred)
    throw new Error('The trace has lost events.')

  const threadOf = ({ pid, tid }: TraceEvent): string => `${pid} ${tid}`
  const mains = new Set(events.filter(({ args }) => args?.name === 'CrRendererMain').map(threadOf))
  const markOf = (wanted: string): number | undefined =>
    events.find(({ name }) => name === wanted)?.ts
  // The start of a new tab's process is no work of its page.
  const begin = markOf('begin') ?? 0
  const tasks = events.filter(
    event => event.name === 'RunTask' && event.ts >= begin && mains.has(threadOf(event))
  )
  const msOf = (some: readonly TraceEvent[]): number =>
    some.reduce((sum, { tdur = 0 }) => sum + tdur, 0) / 1000
  const msUntil = (mark: string): number => {
    const end = markOf(mark) ?? Infinity
    return msOf(tasks.filter(({ ts }) => ts <= end))
  }
  const collections = events.filter(({ name }) => name === 'MajorGC')
  const workMsOf = (task: TraceEvent): number => {
    const isInTask = (event: TraceEvent): boolean =>
      event.ts >= task.ts &&
      event.ts < task.ts + (task.dur ?? 0) &&
      threadOf(event) === threadOf(task)
    return msOf([task]) - msOf(collections.filter(isInTask))
  }
  return {
    cpuMs: msOf(tasks),
    untilFirstMs: msUntil('first'),
    untilWholeMs: msUntil('whole'),
    longestTaskMs: tasks.reduce((most, { tdur = 0 }) => Math.max(most, tdur), 0) / 1000,
    longestWorkMs: tasks.reduce((most, task) => Math.max(most, workMsOf(task)), 0)
  }
}

/** Resolves when the tab has done next to nothing for two seconds. */
export async function atRest(tab: BareTab): Promise<void> {
  await tab.send('Performance.enable', { timeDomain: 'threadTicks' })
  for (let before = -Infinity; ; await setTimeout(2000)) {
    const { metrics } = (await tab.send('Performance.getMetrics', {})) as {
      metrics: { name: string; value: number }[]
    }
    const seconds = metrics.find(({ name }) => name === 'ThreadTime')?.value ?? 0
    if (seconds - before < 0.02) break
    before = seconds
  }
  await tab.send('Performance.disable', {})
}

/** What the tab holds after a collection, with its buffers. */
export async function heapMb(tab: BareTab): Promise<number> {
  await tab.send('HeapProfiler.collectGarbage', {})
  await tab.send('HeapProfiler.collectGarbage', {})
  const heap = (await tab.send('Runtime.getHeapUsage', {})) as Record<string, number>
  return ((heap['usedSize'] ?? 0) + (heap['backingStorageSize'] ?? 0)) / 1e6
}
