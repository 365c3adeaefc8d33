/**
 * A cron schedule, which enqueues a job at each scheduled time. In this file a *run* is one such
 * execution of the job. A checkpoint in the cluster stores the time up to which runs have been
 * enqueued. After an outage only the latest missed run is caught up, so an hourly job that has
 * missed five runs is run once.
 */
import { Cron } from 'croner'
import { anyJson } from '../actions/stored.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { enqueue, type JobDependencies } from './job-run.ts'
import { digestOf, strandNamed, scheduleKey } from './stored.ts'

interface Checkpoint {
  readonly schedule: string
  readonly untilMs: number
}

export class Schedule {
  /** All its runs share one strand (a FIFO partition of the queue), so they never overlap. */
  readonly strand: string
  readonly name: string
  readonly #text: string
  readonly #cron: Cron

  /** Throws for an expression or a time zone that is not valid. */
  constructor(name: string, expression: string, timeZone = 'UTC') {
    this.strand = strandNamed('job', name, digestOf(name))
    this.name = name
    this.#text = `${expression} ${timeZone}`
    // As in Vixie cron, `0 2,14 * * *` runs twice on each day, also when the clocks change.
    this.#cron = new Cron(expression, { timezone: timeZone, fixedTimeRule: 'no-wildcard' })
    if (this.after(0) === Infinity) throw new RangeError('No day matches it.')
  }

  /** Enqueues the latest of the runs that are due. Resolves to the time until the next run. */
  async catchUp(
    dependencies: JobDependencies & { readonly published?: Promise<boolean> }
  ): Promise<number> {
    // At its start, a back end stores the names of its schedules, and moves the checkpoint of a
    // newly added schedule to now (`schedule-names.ts`). This waits for that step, or it could
    // catch up a run from the time when the app did not have the schedule. `published` resolves to
    // false if the back end has stopped first.
    if ((await dependencies.published) === false) return Infinity
    const { peer, signal } = dependencies
    const key = scheduleKey(this.name)
    const { read, write } = majorityOf(peer)
    const { values, context } = await peer.get(key, { ...read, signal })
    const nowMs = Math.floor(dependencies.nowMs())
    const checkpoints = values
      .map(bytes => anyJson.decode(bytes) as Checkpoint)
      .filter(({ schedule }) => schedule === this.#text)
    // A new or changed schedule has missed nothing.
    const sinceMs =
      checkpoints.length === 0 ? nowMs : Math.max(...checkpoints.map(({ untilMs }) => untilMs))
    const isDue = this.after(sinceMs) <= nowMs
    if (isDue) {
      const dueAt = this.#lastRunBetween(sinceMs, nowMs)
      // `isDue` makes the job run at once, even on a back end whose clock has not reached `dueAt`.
      await enqueue(dependencies, this.strand, dueAt, { id: digestOf(this.name, dueAt), isDue })
    }
    // A checkpoint that lies in the future is rewritten too. If a back end whose clock was a year
    // ahead has stored it, no run would otherwise be due for a year.
    if (isDue || checkpoints.length === 0 || sinceMs > nowMs) {
      const checkpoint: Checkpoint = { schedule: this.#text, untilMs: nowMs }
      await peer.put(key, context, anyJson.encode(checkpoint), { ...write, signal })
    }
    return this.after(nowMs) - dependencies.nowMs()
  }

  /** Moves the checkpoint to `untilMs`, so that no run that was missed before then is caught up. */
  async skipUntil({ peer, signal }: ProposerDependencies, untilMs: number): Promise<void> {
    const { read, write } = majorityOf(peer)
    const checkpoint: Checkpoint = { schedule: this.#text, untilMs }
    await peer.update(scheduleKey(this.name), () => anyJson.encode(checkpoint), {
      ...read,
      ...write,
      signal
    })
  }

  /** The time of the first run after `timeMs`, or `Infinity` if there is none. */
  after(timeMs: number): number {
    return this.#cron.nextRun(new Date(timeMs))?.getTime() ?? Infinity
  }

  /**
   * Finds the latest scheduled time up to `nowMs`, by binary search. The job's id derives from that
   * time, so a back end that is late enqueues the same job as a punctual one, and it runs once.
   */
  #lastRunBetween(sinceMs: number, nowMs: number): number {
    let lastMs = this.after(sinceMs)
    let endMs = nowMs
    while (this.after(lastMs) <= nowMs && lastMs < endMs) {
      const middleMs = Math.floor((lastMs + endMs) / 2)
      const nextMs = this.after(middleMs)
      if (nextMs <= nowMs) lastMs = nextMs
      else endMs = middleMs
    }
    return lastMs
  }
}
