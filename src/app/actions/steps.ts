/**
 * Durable execution for one *run* of a function that the app has defined: an action's `apply`, a
 * job or a hook. After a failure or a crash, such a function is run again from its start, perhaps
 * by another back end. So the app wraps each side effect, such as sending a mail, in a *step*. A
 * step stores its result under a key of its own. That stored text is called its *record* here, and
 * a later run replays that record instead of running the step again.
 *
 * The app calls `step`, `update`, `once` and `startJob`. Each derives a request id that is the same
 * in every run (`#optionsOf`), and `#runOrReplay` keeps the records under those ids.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { actionRecordMsMax, stepBytesMax } from '../../dynamo/core/limits.ts'
import { stepKey } from '../keys/action-keys.ts'
import { guardingUpdates } from '../../store/extension/write-author.ts'
import { textOf, utf8, utf8Bytes } from '../../store/support/text.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { TaskGroup } from './begun-calls.ts'
import type { Applying } from './definition.ts'
import { jobHooksOf, type StartingJobs } from './job-starts.ts'
import { CachedResult } from './cached-result.ts'
import type { FailedRun } from './changing-starts.ts'
import { recordOf, resultOf } from './step-record.ts'
import { keptPayloadBytesMax, type StoredAnswer } from './stored.ts'

interface CompletedStep {
  readonly record: string
  readonly result: unknown
}

export interface StepsOptions {
  /** Names the action in the ids of its steps, and in the keys of their records. */
  readonly action: string
  /** True if an earlier attempt may have run some of the steps. */
  readonly isRepeated: boolean
  readonly expiresAt: number
  /** By key: the records of ended steps that an earlier run in this process has failed to write. */
  readonly unrecorded: Map<string, string>
  /**
   * By key: the results that their records do not hold in full, for example because they are too
   * large. A retry in this process uses them in place of the records.
   */
  readonly results: Map<string, CachedResult>
  /**
   * Collects the keys of the large records. The caller empties those once the action has its
   * answer, to save space.
   */
  readonly largeRecords?: Set<string>
  readonly report: (error: unknown) => void
}

const changedEntriesMax = 64

export class Steps implements FailedRun {
  readonly tasks = new TaskGroup()
  readonly starts = new Set<string>()
  hasCompletedNewStep = false
  readonly #dependencies: ProposerDependencies
  readonly #options: StepsOptions
  /** How often this run has updated each entry. */
  readonly #updates = new Map<string, number>()
  readonly #stepNames = new Set<string>()
  /** How often this run has started each job with each input. */
  readonly #jobStarts = new Counts<string>()
  #onceCalls = 0
  /** How many of the completed steps the app has marked as changing nothing. */
  #completedReadOnly = 0

  constructor(dependencies: ProposerDependencies, options: StepsOptions) {
    this.#dependencies = dependencies
    this.#options = options
  }

  /** The entries that the run has updated. */
  get changed(): StoredAnswer['changed'] {
    return [...this.#updates.keys()]
      .slice(0, changedEntriesMax)
      .map(entry => JSON.parse(entry) as [string, string])
  }

  /**
   * True if this run, which has failed, has changed something before its failure. A completed step
   * counts as a change, unless the app has marked it as read-only.
   *
   * `once` only hands out a request id, with which the app makes a write itself. This class never
   * learns the outcome of that write, and so counts it as a change. There is one exception. If no
   * step has failed, the run's error came from the app's own code, and may be the failure of such a
   * write. So one call of `once` is then not counted. For example, a run whose only write uses
   * `once`, and is rejected, is not partly done.
   */
  get isPartlyDone(): boolean {
    const { completed, failed } = this.tasks.outcomes
    const maybeFailedOnceCalls = failed > 0 ? 0 : 1
    return completed > this.#completedReadOnly || this.#onceCalls > maybeFailedOnceCalls
  }

  readonly once: Applying['once'] = name => {
    this.#onceCalls += 1
    return this.#optionsOf(name)
  }

  /**
   * Updates an entry exactly once. An entry remembers the request ids of its recent updates, and
   * ignores a repetition. So a first run usually needs no step record. Two cases need one:
   * - A retry, because an action may fail for hours, and the entry forgets old ids.
   * - An update that changes nothing. It writes nothing, so it leaves no request id in the entry. A
   *   retry would call `change` again, on what others have written since, and might change that.
   */
  readonly update: Applying['update'] = (collection, id, change) => {
    const entry = JSON.stringify([collection.list, id])
    const count = (this.#updates.get(entry) ?? 0) + 1
    this.#updates.set(entry, count)
    const step = this.#optionsOf(entry, count)
    const options = { ...majorityOf(this.#dependencies.peer).read, ...step }
    const write = (): Promise<unknown> => collection.update(id, change, options)
    const runRecorded = (work: () => unknown): Promise<unknown> =>
      this.#runOrReplay(entry, step.requestId, async () => void (await work()))
    return this.tasks.add(async () => {
      if (this.#options.isRepeated) await runRecorded(write)
      else {
        const hasChangedNothing = (await write()) === undefined
        if (hasChangedNothing) await runRecorded(() => undefined)
      }
    })
  }

  readonly step: Applying['step'] = (name, work, options) =>
    this.tasks.add(async () => {
      if (typeof name !== 'string' || typeof work !== 'function')
        throw new StoreError('ERR_OPTIONS', 'step needs a name and a function.')
      // Names must be unique. The call order would not tell two steps apart, because concurrent
      // branches may end in another order next time.
      if (this.#stepNames.has(name))
        throw new StoreError(
          'ERR_OPTIONS',
          `This action has two steps named ${JSON.stringify(name)}. In a loop, put the id of the item into the name.`
        )
      this.#stepNames.add(name)
      // A step has the same request id as `once` of that name, so an app can move from `once` to
      // steps while actions are half done.
      const { requestId } = this.#optionsOf(name)
      // A retry skips the whole step, so it may make any update (`plain-updates.ts`).
      const unguarded = (): unknown => guardingUpdates(undefined, () => work({ requestId }))
      const result = await this.#runOrReplay(name, requestId, unguarded)
      if (options?.readOnly === true) this.#completedReadOnly += 1
      return result as never
    })

  /**
   * Two starts of a job are told apart by their input. Their order would not do, because it may
   * differ in the next run.
   */
  readonly startJob: StartingJobs['startJob'] = (name, input, options) =>
    this.tasks.add(async () => {
      const start = jobHooksOf(this.#dependencies.peer).startJob
      if (start === undefined)
        throw new StoreError(
          'ERR_USAGE',
          'startJob needs startServer or testApp, with the option jobs.'
        )
      const nextId = (content: string): string => {
        this.#jobStarts.add(content, 1)
        return this.#optionsOf('job', content, this.#jobStarts.get(content)).requestId
      }
      const enqueue = async (): Promise<void> =>
        void this.starts.add(await start(name, input, options, nextId))
      // A delayed start with an id replaces the waiting job, so it is recorded like a step. Otherwise
      // a retry of Ada's action would move a reminder back that Ben has moved since.
      if (options?.id === undefined || options.at === undefined) await enqueue()
      else await this.#runOrReplay(name, nextId(JSON.stringify([name, options.id])), enqueue)
    })

  /**
   * Returns the write options of a step. Its request id is a hash of the action and of `step`, so
   * every run gets the same one.
   */
  #optionsOf(...step: readonly unknown[]): ReturnType<Applying['once']> {
    const text = JSON.stringify([this.#options.action, ...step])
    const requestId = toHex(sha256(utf8(text))).slice(0, 32)
    return { ...majorityOf(this.#dependencies.peer).write, requestId }
  }

  /**
   * Returns a step's recorded result, or else runs `work` and records its result. A record that
   * cannot be written stays in `unrecorded`, so that a retry in this process does not repeat
   * `work`.
   */
  async #runOrReplay(name: string, requestId: string, work: () => unknown): Promise<unknown> {
    const { peer, signal } = this.#dependencies
    const { action, expiresAt, unrecorded, results } = this.#options
    const key = stepKey(action, requestId)
    const { read, write } = majorityOf(peer)
    const { values, siblings, context } = await peer.get(key, { ...read, signal })
    const stored = values[0] && textOf(values[0])
    const earlierRecord = stored ?? unrecorded.get(key)
    const justCompleted =
      earlierRecord === undefined ? this.#encodeResult(name, key, await work()) : undefined
    this.hasCompletedNewStep ||= justCompleted !== undefined
    const record = earlierRecord ?? (justCompleted as CompletedStep).record
    // Records expire. An action may keep failing for weeks, so a record is written again when half
    // of its lifetime has passed. Otherwise a late retry would repeat the step.
    const renewAtMs = expiresAt - actionRecordMsMax / 2
    const expiresSoon = siblings.every(sibling => (sibling.expiresAt ?? 0) < renewAtMs)
    if (stored === undefined || expiresSoon) {
      unrecorded.set(key, record)
      await peer.put(key, context, record, { ...write, expiresAt, signal })
    }
    unrecorded.delete(key)
    if (utf8Bytes(record) > keptPayloadBytesMax) this.#options.largeRecords?.add(key)
    if (justCompleted !== undefined) return justCompleted.result
    // This is a replay. A record may hold only a part of the step's result, so the original result
    // is preferred if this process still has it.
    const cached = results.get(key)
    return cached?.isTrueFor(record)
      ? cached.result
      : resultOf(record, () => this.#throwMissingResult(name))
  }

  #encodeResult(name: string, key: string, result: unknown): CompletedStep {
    const { text: record, has } = recordOf(result)
    if (has !== 'all') this.#options.results.set(key, new CachedResult(result, record))
    if (has === 'nothing')
      this.#options.report(
        new StoreError(
          'ERR_VALUE_NOT_SERIALIZABLE',
          `The result of the step ${JSON.stringify(name)} has a cycle or over ${stepBytesMax} ` +
            'bytes, so it is not recorded. This run goes on with it, but after a crash a run that ' +
            'uses it fails. Return only what later lines need.'
        )
      )
    return { record, result }
  }

  /**
   * Throws when the app uses a part of a replayed result that its record lacks. The error is also
   * added to the run's tasks, so the run fails even if the app catches it. Otherwise the app would
   * go on without the result.
   */
  #throwMissingResult(name: string): never {
    const error = new StoreError(
      'ERR_VALUE_NOT_SERIALIZABLE',
      `The step ${JSON.stringify(name)} has ended in an earlier run, and its record lacks what this ` +
        'run uses of its result. Let the step return small, plain data, and give it a new name if ' +
        'it may run again. Or abandon the action.'
    )
    void this.tasks.add(() => Promise.reject(error))
    throw error
  }
}
