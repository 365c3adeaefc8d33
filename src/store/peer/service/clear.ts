/**
 * Deletes all items of lists at the running peer, for `clear` and `deleteList`. It reads a page of
 * items, deletes them, and goes on with the next page. Each delete has the context of its read, so
 * a write that the read did not see stays.
 *
 * The calling tab sends its unanswered calls again when another tab takes over the peer. A clear
 * must not run twice, though. Say that Ada clears a list, Ben then adds an item, and her tab
 * repeats the call: it would delete his item. So a clear stores a *deduplication record* before its
 * first delete, and a repeated call that finds this record is refused.
 */
import { logOf } from '../../../dynamo/core/log-name.ts'
import { listIn } from '../../../dynamo/core/document-manifest.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { ClearResult } from '../../api/clearing.ts'
import type { RangeEntry, RangeResult } from '../../api/requests.ts'
import { checkRequestOptions, type CheckedRequestOptions } from '../../engine/input/options.ts'
import { textOf } from '../../support/text.ts'
import type { Lifecycle } from './lifecycle.ts'

/** Items that are read, and then deleted together. */
const pageItems = 256

/** The items that are deleted next, and the index of their list among those of the call. */
export interface ClearedPage {
  readonly listIndex: number
  /** How many items the call has deleted before this page. */
  readonly deleted: number
  readonly items: readonly Pick<RangeEntry, 'itemText' | 'siblings'>[]
}

/** Is told of each page. It is not awaited, so the clear goes on if its tab hangs or closes. */
export type OnPage = (page: ClearedPage) => void

export async function clearLists(
  peer: Lifecycle,
  lists: readonly Uint8Array[],
  { call, ...request }: CheckedRequestOptions,
  onPage?: OnPage
): Promise<ClearResult> {
  // `call` identifies the tab's call, and is the same each time that the tab sends it.
  const { deduplication } = peer.outbox
  if (call?.isRepeated === true) {
    await deduplication.load()
    if (deduplication.own(call) !== undefined) throw interrupted()
  }
  const reading = checkRequestOptions(peer.run.options, 'range', {
    timeoutMs: request.timeoutMs,
    retryOnOverload: request.retryOnOverload,
    signal: request.signal
  })
  const read = async (
    list: Uint8Array,
    from: Uint8Array | undefined,
    limit: number
  ): Promise<RangeResult> => {
    const page = await peer.requests.range(
      { list, from, to: undefined, limit, reverse: false },
      reading
    )
    if (page.isWhole) return page
    throw new StoreError('ERR_NOT_KNOWN_YET', 'The page may lack items.')
  }
  /**
   * Throws unless the device's copy of the list is whole behind this page too. Say that Ada's phone
   * has the first 300 of 900 messages. Offline, her clear must fail before it deletes those.
   */
  const mustKnowRest = async (list: Uint8Array, first: RangeResult): Promise<void> => {
    for (let page = first; page.from === 'kept' && page.next !== undefined;) {
      page = await read(list, page.next, pageItems)
      peer.run.calls.advanced()
    }
  }
  /** All deletes end before an error is thrown, so that none runs on behind the failure. */
  const deleteAll = async ({ entries }: RangeResult, onDeleted: () => void): Promise<void> => {
    const deletes = entries.map(async ({ key, context }) => {
      await peer.requests.put(key, context, undefined, request)
      onDeleted()
    })
    await Promise.allSettled(deletes)
    await Promise.all(deletes)
  }
  /**
   * Deletes the text of a Yjs document, which is in a list of its own, its *log*. Nothing would lead
   * to that list once the document's key is deleted.
   */
  const deleteLog = async (key: Uint8Array): Promise<void> => {
    const log = logOf(key)
    let next: Uint8Array | undefined
    do {
      const page = await read(log, next, pageItems)
      if (next === undefined) await mustKnowRest(log, page)
      await deleteAll(page, () => (hasDeletedText = true))
      peer.run.calls.advanced()
      next = page.next
    } while (next !== undefined)
  }
  // Other writes to these lists wait until `ended` is called.
  const ended = peer.sync.clearing(lists)
  let deleted = 0
  let hasDeletedText = false
  let hasReadLocalCopy = false
  // The loops below share `list`, so that an error can name the list at which it has happened.
  let list = lists[0] as Uint8Array
  try {
    // A list that cannot be cleared or read stops the call before anything is deleted.
    for (list of lists) peer.run.tickets?.mustGrantClearing(list)
    if (lists.length > 1)
      for (list of lists) await mustKnowRest(list, await read(list, undefined, 1))
    for (list of lists) {
      let next: Uint8Array | undefined
      do {
        const page = await read(list, next, pageItems)
        if (next === undefined && lists.length === 1) await mustKnowRest(list, page)
        peer.run.calls.advanced()
        // Other writes store their deduplication record in the same commit as their data, so it
        // proves that they are complete (`../tabs/README.md`). A clear takes many commits, so its
        // record can only say that it has begun.
        if (call !== undefined && deduplication.own(call) === undefined)
          await deduplication.begin(call)
        onPage?.({
          listIndex: lists.indexOf(list),
          deleted,
          items: page.entries.map(({ itemText, siblings }) => ({ itemText, siblings }))
        })
        for (const { key } of page.entries.filter(isDocument)) await deleteLog(key)
        await deleteAll(page, () => deleted++)
        // `'kept'` means that the page came from this device's own copies, and not from the owners.
        hasReadLocalCopy ||= page.from === 'kept'
        next = page.next
      } while (next !== undefined)
    }
  } catch (cause) {
    const error = isStoreError(cause)
      ? stoppedAt(textOf(list), deleted, hasDeletedText, cause)
      : cause
    peer.sync.failed({ list }, error)
    throw error
  } finally {
    ended()
  }
  return { deleted, from: hasReadLocalCopy ? 'kept' : 'owners' }
}

function isDocument({ values }: RangeEntry): boolean {
  return values.some(value => listIn(value) !== undefined)
}

function interrupted(): StoreError {
  return new StoreError(
    'ERR_ABORTED',
    'The clear had begun when this tab lost touch with the tab that ran the peer. It is not ' +
      'repeated, since that would delete what was added meanwhile. Clear again if items are left.',
    { outcome: 'indeterminate' }
  )
}

function stoppedAt(
  list: string | undefined,
  deleted: number,
  hasDeletedText: boolean,
  cause: StoreError
): StoreError {
  const { code, message, outcome, details } = cause
  const why =
    code === 'ERR_NOT_KNOWN_YET'
      ? 'This device does not have that whole list. Try again when it is online.'
      : message
  return new StoreError(
    code,
    `The list in details.list was not cleared, after ${deleted} deletes. ${why}`,
    {
      cause,
      outcome: deleted > 0 || hasDeletedText ? 'indeterminate' : outcome,
      details: { ...details, list, deleted }
    }
  )
}
