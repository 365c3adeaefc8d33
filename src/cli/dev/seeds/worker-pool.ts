/** Threads that run simulations: as many as there are cores to use, one job at a time each. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Job, JobResult } from './jobs.ts'

/**
 * A thread is replaced after this many runs, because each run leaks up to 30 MB. The live
 * queries of a simulated peer that crashes never end, and Node.js keeps their abort signals, with
 * all that those refer to.
 */
const runsPerThreadMax = 40

export class WorkerPool {
  /** Each thread, with the number of runs that it has done. */
  readonly #workers = new Map<Worker, number>()
  readonly #workerFile: URL
  readonly #idle: Worker[]
  readonly #waiting: ((worker: Worker) => void)[] = []
  #isClosed = false

  /** `workerFile` is the module that each thread runs. */
  constructor(workerFile: URL, size: number) {
    this.#workerFile = workerFile
    this.#idle = Array.from({ length: size }, () => this.#start())
  }

  get size(): number {
    return this.#workers.size
  }

  /**
   * Does a job as soon as a thread is free; rejects when the thread breaks, or the pool is closed.
   */
  async run(job: Job): Promise<JobResult> {
    const worker =
      this.#idle.pop() ?? (await new Promise<Worker>(resolve => this.#waiting.push(resolve)))
    try {
      return await this.#work(worker, job)
    } finally {
      const free = this.#afterRuns(worker, job.type === 'run' ? job.runs.length : 1)
      const next = this.#waiting.shift()
      if (next === undefined) this.#idle.push(free)
      else next(free)
    }
  }

  /** Ends all threads at once. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#workers.keys()].map(worker => worker.terminate()))
  }

  #start(): Worker {
    const worker = new Worker(this.#workerFile, { stdout: false, stderr: false })
    this.#workers.set(worker, 0)
    return worker
  }

  /** Counts the finished runs, and returns `worker`, or its replacement if it has done too many. */
  #afterRuns(worker: Worker, runs: number): Worker {
    const done = (this.#workers.get(worker) ?? 0) + runs
    this.#workers.set(worker, done)
    if (done < runsPerThreadMax || this.#isClosed) return worker
    this.#workers.delete(worker)
    void worker.terminate()
    return this.#start()
  }

  async #work(worker: Worker, job: Job): Promise<JobResult> {
    if (this.#isClosed) throw closed(job)
    const finished = new AbortController()
    const { signal } = finished
    try {
      const message = once(worker, 'message', { signal }).then(([result]) => result as JobResult)
      const ended = once(worker, 'exit', { signal }).then(() => Promise.reject(closed(job)))
      worker.postMessage(job)
      return await Promise.race([message, ended])
    } finally {
      finished.abort()
    }
  }
}

function closed(job: Job): StoreError {
  const seeds = job.type === 'run' ? job.runs.map(({ seed }) => seed) : [job.options.seed]
  return new StoreError('ERR_INTERNAL', `The thread that ran the seeds ${seeds.join(', ')} ended.`)
}
