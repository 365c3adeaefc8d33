/**
 * `peer.batch` in the calling tab. It works in two phases:
 *
 * 1. The application's function runs, and each of its calls becomes a *step*: a function from a
 *    key's siblings to its new value. A key may have several steps.
 * 2. The running peer reads the keys, a page at a time, and calls back (`sync/requests/batch.ts`).
 *    The steps of each key then run in their order, and give one write.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { batchBytesMax, batchWritesMax } from '../../../dynamo/core/limits.ts'
import { prefixBytesOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { ExpiryIntent } from '../../../dynamo/core/versions/put-expiry.ts'
import { contextInput, keyBytes, mustFit, valueBytes } from '../../support/key-input.ts'
import { namedKey } from '../../support/key-names.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { kindOf } from '../../support/text.ts'
import { progressReporter } from './progress-reporter.ts'
import type { Batch, BatchEntryOptions, BatchOptions, BatchResult } from '../../api/batch.ts'
import type { SiblingInfo, UpdateChange } from '../../api/requests.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { hasValue, PendingEdit, type PendingEdits } from '../mirror/edits.ts'
import { leavingOut } from '../mirror/rendered-subject.ts'
import type { BatchAnswer, BatchKey, BatchQuestion } from '../../sync/requests/batch.ts'
import type { WaitPolicy } from '../../sync/requests/edit-basis.ts'
import type { PlannedWrite, UpdateRound } from '../../sync/requests/update.ts'
import { preparing } from '../service/failing-early.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { Clearings } from './clearing.ts'
import { entryKey, listedKey } from './collection-reads.ts'
import {
  mustBeChange,
  type Collections,
  type EntryWriting,
  type ListHistory
} from './collection.ts'
import { CodecPut, DataTypePut, Delete, Update, type EntryCall, type Step } from './entry-steps.ts'
import type { Writer } from '../../crdt/actors.ts'
import type { Editor } from './editor.ts'
import { rewrites } from './formats.ts'
import { jsonText } from './json-codec.ts'
import { mergedWithUnseen, outdatedCopy } from './put-on-copy.ts'

type Siblings = readonly SiblingInfo[]

/** So many keys are written without a pause, however long that takes. */
const keysWithoutPause = 16

/** The steps of a key make one write, which has named its expiry if any of them has. */
function expiryIntentOf(steps: readonly Step[]): ExpiryIntent | undefined {
  const intents = steps.map(
    ({ expiryIntent, expiresAtMs, isMove }) =>
      expiryIntent ?? (expiresAtMs === undefined || isMove ? undefined : 'named')
  )
  return intents.includes('named') ? 'named' : intents.find(Boolean)
}

/** A key of a batch, and its steps in their order. */
interface KeySteps {
  batchKey: BatchKey
  readonly mapKey: string
  steps: Step[]
}

export interface BatchDependencies {
  readonly engineLink: EngineLink
  readonly collections: Collections
  readonly editor: Editor
  readonly edits: PendingEdits
  readonly clearings: Clearings
}

/** The batches whose functions are running. */
export const openBatches: WeakMap<Batch, CollectedBatch> = new WeakMap()

export function writeBatch(
  dependencies: BatchDependencies,
  fill: unknown,
  options: BatchOptions | undefined
): Promise<BatchResult> {
  const batch = new CollectedBatch(dependencies)
  return batch.withRecords(collectAndWrite(batch, fill, options))
}

async function collectAndWrite(
  batch: CollectedBatch,
  fill: unknown,
  options: BatchOptions | undefined
): Promise<BatchResult> {
  const { dependencies } = batch
  const { engineLink, edits, clearings } = dependencies
  const request = preparing(engineLink, undefined, () => {
    engineLink.mustRun()
    const checked = checkRequestOptions(engineLink.options, 'batch', options)
    batch.collect(fill)
    return checked
  })
  const { keySteps } = batch
  const batchKeys = keySteps.map(({ batchKey }) => batchKey)
  if (batchKeys.length === 0) return { durable: true }
  const report = progressReporter(engineLink, options?.onProgress)
  const keys = batchKeys.map(({ key }) => key)
  const pending = keySteps.map(({ batchKey, mapKey }) => new PendingEdit(batchKey.key, mapKey))
  // Until `release`, no later edit of these keys builds on what the screen shows. `release(true)`
  // first waits until the screen has the batch, and `release(false)` does not wait. Only the first
  // call counts, so the one in `finally` matters only after a failure.
  const release = edits.announce(pending)
  // The running peer calls `back` with the keys that it has read, a page at a time, and gets their
  // writes. `from` is the index of the page's first key.
  const back = async (question: BatchQuestion): Promise<BatchAnswer> => {
    if (typeof question !== 'object') {
      // After `'entered'`, the device's local view has the batch.
      if (question === 'entered') void release(true)
      else if (question < 1) report((1 + question) / 2)
      return []
    }
    const { from, rounds } = question
    const slice = new TimeSlice(engineLink.clock)
    // All deletes of this page are reported before any of its values is made. An app may move an
    // entry by a put and a delete. The put can then take over the per-actor counts of the deleted
    // entry's counters, even if the app has called `put` first.
    for (const [index, { siblings, plan }] of rounds.entries()) {
      if (index >= keysWithoutPause) await slice.pauseIfOver()
      batch.reportDeletesAt(from + index, siblings)
      pending[from + index]?.setRequest(plan.requestId)
    }
    const writes: (PlannedWrite | undefined)[] = []
    for (const [index, round] of rounds.entries()) {
      if (index >= keysWithoutPause) await slice.pauseIfOver()
      writes.push(batch.writeAt(from + index, round))
    }
    report((from + rounds.length) / keys.length / 2)
    return writes
  }
  try {
    // The call begins after any running `clear` of its lists, and ends only when the follow-up
    // writes that it has caused are made too.
    const result = await dependencies.collections.amending.after(() =>
      clearings.afterClears(keys, () =>
        engineLink.call('batch', { signal: request.signal, back }, batchKeys, request)
      )
    )
    batch.noteSuccess()
    await release(true)
    report(1)
    return result
  } finally {
    void release(false)
  }
}

class CollectedBatch {
  readonly dependencies: BatchDependencies
  readonly editor: Editor
  /** The edits of entries that the steps have begun. */
  readonly writers: Writer[] = []
  readonly keySteps: KeySteps[] = []
  readonly #byName = new Map<string, KeySteps>()
  /** The histories of the lists that the batch writes. */
  readonly #histories = new Map<string, Pick<ListHistory, 'record'> & { tag: string }>()
  #steps = 0
  #bytes = 0
  /** The size of the values that were copied while the application's function ran. */
  #copiedBytes = 0

  constructor(dependencies: BatchDependencies) {
    this.dependencies = dependencies
    this.editor = dependencies.editor
  }

  /** Runs the application's function. */
  collect(fill: unknown): void {
    if (typeof fill !== 'function')
      throw new StoreError(
        'ERR_OPTIONS',
        `batch needs a function that makes its writes, got ${kindOf(fill)}.`
      )
    const call =
      (kind: keyof Batch) =>
      (target: unknown, ...input: readonly unknown[]): void => {
        if (!openBatches.has(batch)) throw notSynchronous()
        this.#checkLimits()
        const writing = this.dependencies.collections.writingOf(target)
        const key =
          writing === undefined ? keyOf(target) : keyBytes(entryKey(writing.list, input[0]))
        withKeyInErrors(key, () =>
          writing === undefined
            ? this.#addRawKeyStep(kind, key, input)
            : this.#addEntryStep(kind, key, writing, input)
        )
        this.#checkLimits()
      }
    const batch: Batch = { put: call('put'), update: call('update'), delete: call('delete') }
    openBatches.set(batch, this)
    try {
      const result = (fill as (batch: Batch) => unknown)(batch)
      // The limits are checked again, because the function may have caught their error, and a part
      // of a batch must not be written.
      if (!(result instanceof Promise)) return this.#checkLimits()
      // The function is async, which is reported here. Its late writes would only repeat that error.
      result.catch(() => undefined)
      throw notSynchronous()
    } finally {
      openBatches.delete(batch)
    }
  }

  /**
   * Tells the format of the key with this index which siblings the batch deletes. The format
   * remembers them, so that a later put of the same value can undo the delete. But if this batch
   * deletes the entry and then writes it again, the app means to start afresh. `noteReset` then
   * tells the format that the write replaces the deleted entry, and is no undo.
   */
  reportDeletesAt(index: number, siblings: Siblings): void {
    const { steps } = this.keySteps[index] as KeySteps
    for (const step of steps) {
      if (!step.isDelete || step.format?.noteDelete === undefined) continue
      step.format.noteDelete(siblings)
      if (step !== steps.at(-1)) step.format.noteReset?.()
    }
  }

  /**
   * Makes the write for the key with this index, from the siblings that the running peer has read.
   */
  writeAt(index: number, round: UpdateRound): PlannedWrite | undefined {
    const { siblings } = round
    const keySteps = this.keySteps[index] as KeySteps
    const { batchKey } = keySteps
    const write = this.#writeOf(keySteps, round)
    // The steps have run for good, and their formats take more memory than the write.
    keySteps.steps = []
    const bytes = write?.value?.length ?? 0
    withKeyInErrors(batchKey.key, () => mustFit(bytes))
    this.#bytes += batchKey.key.length + bytes
    if (this.#bytes > batchBytesMax) throw tooLarge()
    // The delete of a key that has no value is left out.
    const mayExist = 'context' in batchKey || siblings.some(({ value }) => value !== undefined)
    return write?.value !== undefined || mayExist ? write : undefined
  }

  /**
   * Runs the steps of a key. `round` is what the running peer has read for that key. If a step is
   * a put that follows no delete, the round may also have the device's own `copy` of the entry.
   *
   * If that copy is outdated, the steps run on it all the same, and their result is merged with the
   * owners' siblings (`put-on-copy.ts`). Otherwise Ada's put would revert a field that Ben has
   * changed since she read the entry.
   */
  #writeOf(keySteps: KeySteps, round: UpdateRound): PlannedWrite | undefined {
    const format = keySteps.steps[0]?.format
    const copy = format && outdatedCopy(format, round)
    const write = this.#runSteps(keySteps, copy ?? round.siblings, round)
    if (format === undefined || copy === undefined || write?.value === undefined) return write
    const edit = { base: copy, own: write.value }
    const { editor } = this
    const value = withKeyInErrors(keySteps.batchKey.key, () =>
      mergedWithUnseen(format, edit, round.siblings, (own, beside) => editor.sibling(own, beside))
    )
    return { ...write, value }
  }

  /** Runs the steps of one key in their order, the first of them on `base`. */
  #runSteps(
    { batchKey, steps }: KeySteps,
    base: Siblings,
    round: UpdateRound
  ): PlannedWrite | undefined {
    const { siblings, plan } = round
    let current = base
    let write: PlannedWrite | undefined
    for (const step of steps) {
      const value = withKeyInErrors(batchKey.key, () => step.valueAfter(current, round))
      if (value === 'unchanged') continue
      const expiresAtMs = step.expiresAtMs ?? keptExpiryMs(current)
      // The key's write is a rewrite only if no step has changed the value or the expiry.
      const mayBeRewrite =
        step.isUpdate && step.expiresAtMs === undefined && (!write || write.yieldsTo !== undefined)
      const yieldsTo = mayBeRewrite && value ? rewrites.get(value) : undefined
      const isStep = steps.some(({ format }) => format?.isStep)
      const expiryIntent = expiryIntentOf(steps)
      const eventTag = step.eventTag ?? write?.eventTag
      write = { ...plan, value, expiresAtMs, isStep, yieldsTo, expiryIntent, eventTag }
      // With a `base`, the outbox can rebase a rejected write, which keeps only this device's own
      // edits. A moved entry must arrive whole, so its write gets no `base`.
      if (step.isMove) write = { ...write, base: undefined }
      if (step.spares) write = { ...write, seen: leavingOut(plan, siblings.filter(step.spares)) }
      if (step === steps.at(-1)) break
      // The next step sees this step's value as the key's only sibling.
      current = value ? [this.editor.sibling(value, current, expiresAtMs)] : []
    }
    return write
  }

  noteSuccess(): void {
    for (const writer of this.writers) writer.noteSuccess()
  }

  /** Ends as `writing` does, once the history records of the batch's writes are stored too. */
  withRecords(writing: Promise<BatchResult>): Promise<BatchResult> {
    if (this.#histories.size === 0) return writing
    return writing.finally(() =>
      Promise.all(Array.from(this.#histories.values(), ({ record }) => record()))
    )
  }

  /** Returns the tag for a write of this list, if the list has a history. */
  tagFor(
    { list, history }: EntryWriting,
    cause?: Parameters<ListHistory['tagOf']>[0]
  ): string | undefined {
    if (history === undefined) return undefined
    // The batch's writes are called at one time, so those without a cause share a tag.
    const known = this.#histories.get(list) ?? { record: history.record, tag: history.tagOf() }
    this.#histories.set(list, known)
    return cause === undefined ? known.tag : history.tagOf(cause)
  }

  #checkLimits(): void {
    if (this.#steps > batchWritesMax || this.#copiedBytes > batchBytesMax) throw tooLarge()
  }

  #addEntryStep(
    kind: keyof Batch,
    key: Uint8Array,
    writing: EntryWriting,
    [given, valueOrChange, options]: readonly unknown[]
  ): void {
    const id = given as string
    // For an id that needs a plain key, `listedKey` throws the fitting error.
    if (kind !== 'delete' && prefixBytesOf(key) === 0) listedKey(writing.list, id)
    if (kind === 'update') mustBeChange(valueOrChange)
    const takesContext = kind === 'put' && writing.encode !== undefined
    const expiresAtMs = kind === 'delete' ? undefined : this.#expiryOf(options, takesContext)
    const { expiresAt, context } = (options ?? {}) as BatchEntryOptions
    const eventTag = this.tagFor(writing)
    const call = { batch: this, writing, id, expiresAt, expiresAtMs, eventTag }
    const mapKey = toMapKey(key)
    if (kind === 'put') return this.#addEntryPut(key, mapKey, call, valueOrChange, context)
    this.add(
      { key, waitPolicy: this.#waitPolicy(kind, key, mapKey) },
      kind === 'update' ? new Update(call, valueOrChange as () => unknown) : new Delete(call),
      mapKey
    )
  }

  /** The value is copied now, because the caller may change it before the key has been read. */
  #addEntryPut(
    key: Uint8Array,
    mapKey: string,
    call: EntryCall,
    value: unknown,
    context: unknown
  ): void {
    const { collections, edits } = this.dependencies
    const { list, encode } = call.writing
    collections.dropped.notePut(list, call.id, value)
    const batchKey: BatchKey =
      context === undefined
        ? { key, waitPolicy: edits.isShown(key, mapKey) ? 'never' : 'if-known' }
        : { key, context: contextInput(context) }
    if (encode !== undefined) {
      const covered = this.editor.siblingsCovered(entryKey(list, call.id), context)
      const step = new CodecPut(call, value, covered, context !== undefined)
      this.#copiedBytes += step.bytes.length
      return this.add(batchKey, step, mapKey)
    }
    const json = jsonText(value)
    const step = new DataTypePut(call, value, [], json)
    // Whether a put undoes a delete depends on what this tab had read when the put was called.
    // So the format of such a put is made now.
    if (collections.deleted.has(list, call.id)) void step.format
    // A data type can store a value in fewer bytes than its JSON has, so only half of those count
    // here. `writeAt` counts the real bytes.
    this.#copiedBytes += json.length / 2
    this.add(batchKey, step, mapKey)
  }

  /**
   * If the screen shows the entry, the user has acted on that value, and the write does not wait
   * for the owners. An update of a value that may be stale does wait, or it would undo what others
   * have done since.
   */
  #waitPolicy(kind: 'update' | 'delete', key: Uint8Array, mapKey: string): WaitPolicy {
    const shown = this.dependencies.edits.shown(key, mapKey)
    const isUsable = shown !== undefined && (shown.isEditable || kind === 'delete')
    return isUsable && hasValue(shown.siblings) ? 'never' : 'always'
  }

  #addRawKeyStep(kind: keyof Batch, key: Uint8Array, input: readonly unknown[]): void {
    switch (kind) {
      case 'put': {
        const context = contextInput(input[0])
        const value = valueBytes(input[1])
        const expiresAtMs = this.#expiryOf(input[2])
        const expiryIntent = expiresAtMs === undefined ? 'none' : 'named'
        this.#copiedBytes += value.length
        return this.add(
          { key, context },
          { valueAfter: () => value, expiresAtMs: expiresAtMs ?? 0, expiryIntent }
        )
      }
      case 'update': {
        mustBeChange(input[0])
        const valueAfter: Step['valueAfter'] = siblings => {
          const values = siblings.flatMap(({ value }) => (value === undefined ? [] : [value]))
          const value = (input[0] as UpdateChange)(values, siblings)
          return value === undefined ? undefined : valueBytes(value)
        }
        const expiresAtMs = this.#expiryOf(input[1])
        return this.add({ key, waitPolicy: 'always' }, { valueAfter, expiresAtMs })
      }
      case 'delete': {
        const reader = new OptionReader('batch.delete options', input[1], ['force'])
        const context = contextInput(input[0])
        const isForced = reader.boolean('force', false)
        reader.finish()
        if (context === undefined && !isForced) throw contextRequired()
        const batchKey: BatchKey = isForced ? { key, waitPolicy: 'always' } : { key, context }
        return this.add(batchKey, { valueAfter: () => undefined })
      }
    }
  }

  add(batchKey: BatchKey, step: Step, mapKey = toMapKey(batchKey.key)): void {
    this.#steps++
    const existing = this.#byName.get(mapKey)
    if (existing === undefined) {
      const edit = { batchKey, mapKey, steps: [step] }
      this.keySteps.push(edit)
      this.#byName.set(mapKey, edit)
      return
    }
    const hasContext = 'context' in batchKey || 'context' in existing.batchKey
    const hasMove = step.isMove ?? existing.steps[0]?.isMove
    if (hasContext || hasMove)
      throw new StoreError(
        'ERR_OPTIONS',
        'A write with a context, or a move, must be the only write of its key in a batch. Use ' +
          'update for writes that build on each other.'
      )
    // A put after updates is compared with the device's copy as those have changed it, so the
    // updates must run on that copy too.
    const isPut = 'waitPolicy' in batchKey && batchKey.waitPolicy === 'if-known'
    if (isPut && existing.steps.every(({ isUpdate }) => isUpdate))
      existing.batchKey = { ...existing.batchKey, needsCopy: true }
    existing.steps.push(step)
  }

  #expiryOf(options: unknown, takesContext = false): number | undefined {
    const kind = takesContext ? 'batch put' : 'batch write'
    return checkRequestOptions(this.dependencies.engineLink.options, kind, options).expiresAtMs
  }
}

/** Among thousands of writes, an error must say which one it is about. */
function withKeyInErrors<Result>(key: Uint8Array, work: () => Result): Result {
  try {
    return work()
  } catch (error) {
    if (!isStoreError(error)) throw error
    const { code, message, details, cause } = error
    throw new StoreError(code, `The batch has failed at ${namedKey(key)}: ${message}`, {
      details,
      cause
    })
  }
}

function keyOf(target: unknown): Uint8Array {
  const isCollection = typeof Reflect.get(Object(target), 'liveEntry') === 'function'
  if (!isCollection) return keyBytes(target)
  throw new StoreError(
    'ERR_OPTIONS',
    'A batch writes only to the collections of its own peer, as collection() or in() has ' +
      'returned them.'
  )
}

function contextRequired(): StoreError {
  return new StoreError(
    'ERR_CONTEXT_REQUIRED',
    'batch.delete of a key needs the context of a read, or { force: true }. Nothing was written.'
  )
}

function notSynchronous(): StoreError {
  return new StoreError(
    'ERR_OPTIONS',
    'The function of a batch must make all its writes before it returns, so it must not be ' +
      'async. Await what it needs before the call.'
  )
}

function tooLarge(): StoreError {
  return new StoreError(
    'ERR_BATCH_TOO_LARGE',
    `A batch takes at most ${batchWritesMax} writes and ${batchBytesMax} bytes. ` +
      'Nothing was written; split it into several.',
    { details: { writesMax: batchWritesMax, bytesMax: batchBytesMax } }
  )
}
