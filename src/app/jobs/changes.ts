/**
 * Consumes the change events that `change-capture.ts` has queued. For each event, a back end writes
 * the history record (the audit log) if the write's own commit could not include it. Then it calls
 * the collection's hook, the app's trigger, with the entry's values before and after the write.
 *
 * An `item` is an event's name in the queue, and includes the name of its collection.
 *
 * During a deploy, this back end may meet an event that was written with a newer model, for example
 * with a field that this model lacks. The methods then throw, so `worker.ts` tries the event again
 * until the newer model has arrived, for up to `waitMsMax`.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { hookDepthMax } from '../../dynamo/core/limits.ts'
import { mergedEntry } from '../../store/peer/collections/write-effect.ts'
import type { Strand } from '../runtime/strands.ts'
import { orderItem } from '../actions/operator.ts'
import { majorityOf } from '../agree/paxos.ts'
import { arrivedValues } from '../../store/api/losing-values.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { ErasedEntries } from '../history/erased.ts'
import { writeRecord } from '../history/write.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import type { Counts } from '../quota/counts.ts'
import { teamOfName } from '../model/ids.ts'
import { callApp, stuckNameOf, type CallDependencies } from './calls.ts'
import { deployedRevision } from './deployed-revision.ts'
import { hookedNames } from './hooked.ts'
import { decodeEvent, furtherKeysOf, type EventHeader } from './change-event.ts'
import { nameOf, sortKeyOf } from './stored.ts'
import type { ChangedEntry } from './types.ts'
import { exceedsModel, hasUnknownValue } from './unknown-fields.ts'

export interface ChangeDependencies extends CallDependencies {
  readonly model: CheckedModel | undefined
  readonly counts: Counts | undefined
  readonly hooks: ReadonlyMap<string, (change: ChangedEntry) => unknown>
}

type Change = EventHeader & Pick<ChangedEntry, 'before' | 'after' | 'team'>

/**
 * How long an event is tried again while this back end cannot decode it: its model lacks the
 * event's collection or field, or a *chunk* (one part of a large event) has not arrived yet.
 */
const waitMsMax = 3_600_000

/**
 * The values that a hook gets: what readers see of the entry, without the losing values of its
 * conflicts. So a write that only dismisses a conflict calls no hook.
 */
const shownValues: typeof arrivedValues = (before, after) => ({
  before: before.value,
  after: after.value
})

export class Changes {
  readonly #dependencies: ChangeDependencies
  readonly #erased: ErasedEntries

  constructor(dependencies: ChangeDependencies) {
    this.#dependencies = dependencies
    this.#erased = new ErasedEntries(dependencies.peer, dependencies.signal)
  }

  /**
   * Writes the history record, if the commit has not. Resolves to true if a hook is to be called.
   */
  async record(item: string, bytes: Uint8Array): Promise<boolean> {
    const { keepMs, hasHook } = decodeEvent([bytes])
    // `keepMs` is how long the history record is to be kept. An event has it only if that record is
    // still to be written.
    if (keepMs === undefined) return hasHook
    const found = await this.#changeIn(item, bytes, arrivedValues)
    if (found === undefined) return false
    const change = { ...found, sortKey: sortKeyOf(item) }
    try {
      const keepsValues = this.#dependencies.counts?.hasHistorySpace(change.list) ?? true
      await writeRecord(this.#dependencies, change, { keepMs, keepsValues })
    } catch (error) {
      // On a full server, a delete must still free space. But its event holds the deleted values,
      // and stays in the queue until the history record is written. So the record is written
      // without those values, which even a full server takes.
      const isDelete = change.after === undefined
      const isServerFull = isStoreError(error) && error.code === 'ERR_QUOTA'
      if (!isDelete || !isServerFull) throw error
      await writeRecord(this.#dependencies, change, { keepMs, keepsValues: false })
    }
    return hasHook
  }

  async callHook(strand: Strand, item: string, bytes: Uint8Array): Promise<void> {
    const { stuck, hooks } = this.#dependencies
    const collection = nameOf(item)
    const change = await this.#changeIn(item, bytes)
    const hook = hooks.get(collection)
    if (change === undefined || stuck.isAbandoned(stuckNameOf(item))) return
    // During a deploy, the hook may exist only at another back end. The call below then fails, and
    // the event waits. An event for which the app has no hook any more is dropped.
    if (hook === undefined && !(await hookedNames(this.#dependencies)).includes(collection)) return
    const { id, list, team, before, after, user, sentBy, via, name, at, changeId } = change
    // A hook may write an entry, which calls a hook again. `depth` counts the hooks in a row that
    // have led to this change, and a call beyond `hookDepthMax` fails, to end such a loop. The
    // failing call is listed as *stuck* for the operator, whose order to retry it resets the count.
    const isRetryOrdered = stuck.has(orderItem(stuckNameOf(item), 'retry'))
    const depth = isRetryOrdered ? 0 : (change.depth ?? 0)
    const author = { via: 'hook', name: collection, user, depth: depth + 1 } as const
    await callApp(this.#dependencies, { strand, item, id: changeId, author }, tools => {
      if (hook === undefined) throw missingError(`a hook for ${collection}`)
      if (depth >= hookDepthMax) throw hookLoopError(list, id)
      const origin = { user, ...(sentBy && { sentBy }), via, name, at }
      return hook({ ...tools, ...origin, id, list, team, before, after, changeId })
    })
  }

  /**
   * Loads and decodes an event. A large event has further *chunks* under keys of their own.
   * Resolves to `undefined` if the event is to be dropped, as for a write that has changed nothing,
   * or for an entry that is being erased.
   */
  async #changeIn(
    item: string,
    first: Uint8Array,
    valuesOf = shownValues
  ): Promise<Change | undefined> {
    const { environment, model } = this.#dependencies
    const keys = furtherKeysOf(item, first)
    const chunks = await this.#chunksOf(first, keys)
    if (chunks === undefined) return undefined
    const event = decodeEvent(chunks)
    const collection = model?.collections.get(nameOf(item))

    // A throw makes the worker try the event again later, which is allowed for `waitMsMax`. There
    // are two reasons to wait:
    //
    // - The event cannot be decoded, because its collection or one of its chunks is missing. When
    //   the time is up, the event is dropped.
    // - The event has a field, a version or a value that this model does not know. When the time is
    //   up, it is decoded as far as the model goes.
    //
    // An event with `isUndeclared` does not wait for the unknown field or value that it sets. The
    // app has dropped that, so no deploy will bring it.
    const mayWait = environment.wallMs() - event.at <= waitMsMax
    const lacksChunk = chunks.length <= keys.length
    if (collection?.options === undefined || lacksChunk) {
      if (!mayWait) return undefined
      throw missingError(
        collection?.options ? 'a part of a large change' : `the collection ${nameOf(item)}`
      )
    }
    if (mayWait && event.isUndeclared !== true && exceedsModel(collection, event))
      throw missingError(`a field, a value or a version of ${collection.name} that a change sets`)
    if (mayWait && hasUnknownValue(collection, event) && (await this.#isOutdated()))
      throw missingError(`a value of a field of ${collection.name} that a change has`)

    const { options, audience } = collection
    const { before, after } = valuesOf(
      mergedEntry(options, event.before),
      mergedEntry(options, event.after)
    )
    if (isSameValue(before, after)) return undefined
    if (await this.#erased.has({ ...event, audience }, environment.monotonicMs())) return undefined
    return {
      ...event,
      before,
      after,
      team: audience === 'team' ? teamOfName(event.list) : undefined
    }
  }

  /** The chunks of an event that have arrived, or `undefined` if the event is being deleted. */
  async #chunksOf(first: Uint8Array, keys: readonly string[]): Promise<Uint8Array[] | undefined> {
    const { peer, signal } = this.#dependencies
    const chunks = [first]
    for (const key of keys) {
      const { values, siblings } = await peer.get(key, { ...majorityOf(peer).read, signal })
      // A deleted chunk means that a back end has crashed while it deleted the event.
      const isDeleted = values.length === 0 && siblings.length > 0
      if (isDeleted) return undefined
      chunks.push(...values.slice(0, 1))
    }
    return chunks
  }

  /**
   * True if the back end that started last has a newer model than this one. Only then is an unknown
   * value that the entry had before the change worth waiting for. Otherwise the app has dropped
   * that value (`deployed-revision.ts`).
   */
  async #isOutdated(): Promise<boolean> {
    const { model } = this.#dependencies
    return model !== undefined && model.revision < (await deployedRevision(this.#dependencies))
  }
}

const missingError = (what: string): StoreError =>
  new StoreError('ERR_NOT_FOUND', `This back end lacks ${what}. The change waits, as for a deploy.`)

const hookLoopError = (list: string, id: string): StoreError =>
  new StoreError(
    'ERR_USAGE',
    `${hookDepthMax} hooks in a row have each caused the next, up to the entry ${JSON.stringify(id)} ` +
      `of ${JSON.stringify(list)}. Let the hook return early if via is 'hook', and then retry or abandon this call.`
  )
