/**
 * `moveEntry` and `moveInBatch`. A move is two writes of a batch, and a batch sends its deletes only
 * when the owners have its other writes. So a destination that refuses the entry leaves it where it
 * was. These are functions and not methods, so that a page which moves nothing does not load them.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { storedRequest } from '../../../dynamo/core/stored-request.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Batch, BatchCollection, BatchOptions } from '../../api/batch.ts'
import type { MoveOptions, MoveResult } from '../../api/move.ts'
import type { Peer } from '../../api/peer.ts'
import { checkRequestOptions, requestOptions } from '../../engine/input/options.ts'
import { keyBytes } from '../../support/key-input.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { hasValue } from '../mirror/edits.ts'
import { openBatches, type BatchDependencies } from './batch.ts'
import type { Step } from './entry-steps.ts'
import { entryKey, listedKey } from './collection-reads.ts'
import { changedValue } from './collection.ts'
import { arrivalFormat, routeOf, type Departure, type Place } from './moved-value.ts'

const moveOptions = ['to', 'newId', 'change', 'expiresAt'] as const
const unchanged = (value: unknown): unknown => value

/**
 * Moves an entry to another id, list or collection, also offline. The entry keeps its expiry and
 * the fields that this program does not know. If two users make the same move, it counts once. A
 * concurrent edit follows the entry where it can, and is never dropped. If the destination refuses
 * the entry, it stays where it was.
 *
 * Fails with `ERR_CONFLICT` if another entry is at the destination, with `ERR_NOT_KNOWN_YET` offline
 * if the entry was never read, and otherwise like `peer.batch`.
 *
 * A move is a batch of a put and a delete, and takes a batch's options too. If the entry is gone
 * already, nothing is written, and the result has `isMoved: false`. The user needs the rights to
 * delete at the source and to add at the destination. If two users make the same move, the second
 * finds the entry at the destination already, and so needs the right to edit it there.
 *
 * Files, shared text and the entry's history stay where they are. A server's histories and hooks see a delete
 * and a new entry, and a group's history has two lines `'moved'`. A model refuses to move a file's reference to another team or user, so replace it
 * in `change` with one from `files.copy`. To publish only chosen fields, `put` them instead.
 *
 * @example await moveEntry(items, 'milk', { to: items.in('bought'), change: item => ({ ...item, done: true }) })
 */
export async function moveEntry<Value, Moved = Value>(
  from: BatchCollection<Value>,
  id: string,
  options: MoveOptions<Value, Moved> & BatchOptions
): Promise<MoveResult> {
  new OptionReader('move options', options, [...moveOptions, ...requestOptions.batch]).finish()
  const { until, timeoutMs, retryOnOverload, signal, onProgress, ...move } = { ...options }
  const peer = Object(Reflect.get(Object(from), 'peer')) as Partial<Pick<Peer, 'batch'>>
  if (peer.batch === undefined) throw noCollection()
  let isMoved = (): boolean => false
  const { durable } = await peer.batch(
    batch => {
      isMoved = addMove(batch, from, id, move)
    },
    { until, timeoutMs, retryOnOverload, signal, onProgress }
  )
  return { isMoved: isMoved(), durable }
}

/**
 * Makes the move of {@link moveEntry} as a part of a batch. It counts as two writes, and must be the
 * batch's only write of its source and of its destination.
 *
 * @example await peer.batch(batch => moveInBatch(batch, items, 'milk', { to: items.in('later') }))
 */
export function moveInBatch<Value, Moved = Value>(
  batch: Batch,
  from: BatchCollection<Value>,
  id: string,
  options: MoveOptions<Value, Moved>
): void {
  addMove(batch, from, id, options)
}

/** Once the batch has been written, the returned function says whether an entry has moved. */
function addMove(batch: Batch, collection: unknown, id: string, options: unknown): () => boolean {
  const collected = openBatches.get(batch)
  if (collected === undefined)
    throw new StoreError(
      'ERR_OPTIONS',
      'moveInBatch needs the batch that peer.batch has given to your function, before that ' +
        'function returns. For a move by itself, call moveEntry.'
    )
  const { dependencies } = collected
  const { editor, edits } = dependencies
  const { from, to, change, expiresAtMs } = checkMove(dependencies, collection, id, options)
  const hasChange = change !== unchanged
  let departure: Departure | undefined
  let hasDestination = false

  // A *step* makes a key's new value of its siblings (`batch.ts`). A move has one for each key.
  const source = from.formats(from.id)
  const takeFromSource: Step['valueAfter'] = (siblings, round) => {
    // Adding the destination below may throw, and the application may catch that and go on with its
    // batch. The source must then stay.
    if (!hasDestination || round === undefined) return 'unchanged'
    const value = changedValue(
      source,
      old => (old === undefined ? undefined : change(old)),
      siblings
    )
    if (value === undefined) return 'unchanged'
    source.check?.(siblings)
    departure = {
      from,
      siblings,
      value,
      store: source.store?.(siblings),
      leavesAddress: round.leavesAddress === true,
      hasChange,
      requestId: storedRequest(round.plan.requestId, undefined)
    }
    // The source's new value is none, which deletes it.
    return undefined
  }
  const arrival: Step = {
    isMove: true,
    eventTag: collected.tagFor(to, { from: { list: from.list, id: from.id } }),
    expiryIntent: expiresAtMs === undefined ? undefined : 'named',
    valueAfter: siblings => {
      if (departure === undefined) return 'unchanged'
      arrival.expiresAtMs = expiresAtMs ?? keptExpiryMs([...departure.siblings, ...siblings])
      arrival.format = arrivalFormat(dependencies.collections, departure, to, arrival.expiresAtMs)
      const writer = editor.writer(entryKey(to.list, to.id), false)
      const bytes = arrival.format.write(siblings, departure.value, writer)
      // A move to another team, for example, leaves no forwarding address at the source. Yet the
      // server may have taken Ben's edit there just before the move. Reading the new value makes
      // this tab remember where the entry went, so that it notices such an edit (`strays.ts`).
      if (!departure.leavesAddress) to.formats(to.id).read([editor.sibling(bytes, [])])
      return bytes
    }
  }

  // A batch computes its writes in this order, so `takeFromSource` sets `departure` before
  // `arrival` reads it.
  //
  // If the screen shows an up-to-date source, the owners are not asked for it (`'never'`).
  // Otherwise its read waits for them, and fails if the source stays unknown (`'always'`). The read
  // of the destination waits too, but a destination that stays unknown counts as free
  // (`'drafted'`), so that the move also works offline.
  const shown = edits.shown(from.key)
  const isFresh = shown?.isEditable === true && hasValue(shown.siblings)
  const route = routeOf(from, to, hasChange)
  const eventTag = collected.tagFor(from, { to: { list: to.list, id: to.id } })
  collected.add(
    { key: from.key, waitPolicy: isFresh ? 'never' : 'always', route },
    { isMove: true, format: source, valueAfter: takeFromSource, eventTag }
  )
  collected.add({ key: to.key, waitPolicy: 'drafted' }, arrival)
  hasDestination = true
  return () => departure !== undefined
}

interface CheckedMove {
  readonly from: Place
  readonly to: Place
  readonly change: (value: unknown) => unknown
  /** 0 for never, and `undefined` if the caller did not say. */
  readonly expiresAtMs: number | undefined
}

function checkMove(
  { collections, engineLink }: BatchDependencies,
  source: unknown,
  sourceId: string,
  options: unknown
): CheckedMove {
  const placeOf = (collection: unknown, id: unknown): Place => {
    const writing = collections.writingOf(collection)
    if (writing === undefined) throw noCollection()
    return { ...writing, key: keyBytes(entryKey(writing.list, id)), id: id as string }
  }
  const reader = new OptionReader('move options', options, moveOptions)
  const from = placeOf(source, sourceId)
  const to = placeOf(reader.get('to') ?? source, reader.get('newId') ?? sourceId)
  listedKey(to.list, to.id)
  const change = reader.get('change') ?? unchanged
  if (typeof change !== 'function') reader.problem('ERR_OPTIONS', 'change must be a function')
  if (from.list === to.list && from.id === to.id)
    reader.problem('ERR_OPTIONS', 'give another list as to, or another id as newId')
  if ('of' in from.options !== 'of' in to.options)
    reader.problem(
      'ERR_OPTIONS',
      'both collections must have a data type, or both a codec. Between the two kinds, put and ' +
        'delete in a batch'
    )
  reader.finish()
  const { expiresAtMs } = checkRequestOptions(engineLink.options, 'batch write', {
    expiresAt: reader.get('expiresAt')
  })
  return { from, to, change: change as CheckedMove['change'], expiresAtMs }
}

function noCollection(): StoreError {
  return new StoreError(
    'ERR_OPTIONS',
    'A move needs collections of one peer, as collection() or in() has returned them.'
  )
}
