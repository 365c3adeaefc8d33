/**
 * Turns the entries of the *outbox*, the device's queue of its own writes, into what an app gets
 * from `peer.outbox()` and `peer.refused()`. It also has the outbox's error messages.
 *
 * A *refused* write is one that the key's owners will not take, and that stays on the device until
 * the app retries or discards it. The app may run in another tab than the outbox. So the results of
 * those two calls are plain data, which can be sent between tabs.
 */
import { isAddressKey } from '../../../dynamo/core/forwarding-address.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import { StoreError, type ErrorCode, type WriteOutcome } from '../../../dynamo/core/errors.ts'
import { outboxBytesMax, outboxWritesMax } from '../../../dynamo/core/limits.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { OutboxWrite, UnsentWrite } from '../../api/sync.ts'
import { textOf } from '../../support/text.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import type { RefusalReason, Refused } from './entry-state.ts'
import { namedKey } from '../../support/key-names.ts'

/** A `StoreError` as plain data. */
interface PlainError {
  readonly code: ErrorCode
  readonly message: string
  readonly outcome: WriteOutcome
}

export interface Refusal extends OutboxWrite {
  readonly error: PlainError
  readonly details: { readonly requestId: string; readonly reason?: string | undefined }
}

/** What has changed among the refused writes. With `isFirst`, `added` has them all. */
export interface RefusalUpdate {
  readonly isFirst: boolean
  readonly added: readonly Refusal[]
  /** The ids of those that were retried or discarded. */
  readonly removed: readonly string[]
}

const reasons: { readonly [Each in RefusalReason]: readonly [code: ErrorCode, message: string] } = {
  forbidden: [
    'ERR_FORBIDDEN',
    'The ticket of this device has no grant to write it. ' +
      'The write is kept, and is sent when a ticket has the grant. ' +
      'Call discard() to give it up.'
  ],
  'max-keys': [
    'ERR_MAX_KEYS',
    'The servers hold as many keys as they may (keysMax). The write is kept: ' +
      'call retry() when they have room, or discard() to give it up.'
  ],
  'list-full': [
    'ERR_LIST_FULL',
    'The list has as many items as the ticket allows (itemsMax). The write is kept: ' +
      'call retry() when the list has room, or discard() to give it up.'
  ],
  rejected: [
    'ERR_REJECTED',
    'The write is kept: call retry() when that has changed, or discard() to give it up.'
  ],
  'too-many-siblings': [
    'ERR_TOO_MANY_SIBLINGS',
    'The key has as many concurrent values as it may. The write is kept: ' +
      'merge them with an update and call retry(), or call discard() to give it up.'
  ]
}

/**
 * Returns an entry's public id, which is its request id and its number in the outbox. The number
 * alone would not do, because after a restart of the peer another entry may get the same number.
 */
export function idOf({ request, number }: OutboxEntry): string {
  return `${request}-${number}`
}

export function refusalError(
  { key, mayBeStoredElsewhere }: OutboxEntry,
  { reason, validationError }: Refused
): PlainError {
  const [code, why] = reasons[reason]
  const validationMessage = validationError === undefined ? '' : `${textOf(validationError)} `
  const message = `The write to ${namedKey(key)} was not accepted. ${validationMessage}${why}`
  return { code, message, outcome: mayBeStoredElsewhere ? 'indeterminate' : 'none' }
}

/** The refused entry with this id. Another tab may have retried or discarded it already. */
export function refusedEntry({ at }: Entries, id: string): OutboxEntry | undefined {
  const entry = at.refused.entries.get(Number(id.slice(id.indexOf('-') + 1)))
  return entry !== undefined && idOf(entry) === id ? entry : undefined
}

/**
 * Lists the unsent writes for the app. When the app moves an entry to another list, the library
 * also writes a *forwarding address*, which says where the entry went. That write is left out,
 * unless it was refused, so that the app must retry or discard it. The result is never empty while
 * an address is unsent, because the delete of the moved entry waits for the address, and is listed.
 */
export function unsentWrites(entries: Entries): readonly UnsentWrite[] {
  return entries
    .undelivered()
    .map(entry => ({ entry, state: entry.isRedirected ? 'waiting' : entry.stage }))
    .filter(({ entry, state }) => state === 'refused' || !isAddressKey(entry.key))
    .map(({ entry, state }) => ({ ...toOutboxWrite(entry), state: state as UnsentWrite['state'] }))
}

/** Returns a function that tells what has changed since it was last called. */
export function refusalReporter(
  entries: () => Entries,
  report: (update: RefusalUpdate) => void
): () => void {
  let reportedIds: ReadonlySet<string> | undefined
  return () => {
    const before = reportedIds
    const refused = [...entries().at.refused.entries.values()].sort((a, b) => a.number - b.number)
    const now = new Set(refused.map(idOf))
    reportedIds = now
    const added = refused.filter(entry => before?.has(idOf(entry)) !== true)
    const removed = [...(before ?? [])].filter(id => !now.has(id))
    if (before !== undefined && added.length + removed.length === 0) return
    report({ isFirst: before === undefined, added: added.flatMap(refusalOf), removed })
  }
}

export function outboxFull(writes: number, bytes: number, refused: number): StoreError {
  const advice =
    refused > 0
      ? `The owners have refused ${refused} of them: retry or discard those (peer.refused()).`
      : 'They are sent when a server can be reached, which makes room. ' +
        'Until then, ask the user to go online.'
  const message =
    'This write was not saved, because the outbox of this device is full: ' +
    `it has ${counted(writes, 'unsent write')} of ${bytes} bytes, and holds ` +
    `${outboxWritesMax} writes or ${outboxBytesMax} bytes. ` +
    `${advice} peer.outbox() lists them.`
  return new StoreError('ERR_OUTBOX_FULL', message, { details: { writes, bytes, refused } })
}

export function tooManyUnsentSiblings(): StoreError {
  return new StoreError(
    'ERR_TOO_MANY_SIBLINGS',
    'A key of this batch has as many unsent concurrent values as it may. Nothing was written; ' +
      'merge them with an update first.'
  )
}

function refusalOf(entry: OutboxEntry): readonly Refusal[] {
  const { state, request } = entry
  if (state.stage !== 'refused') return []
  const details = {
    requestId: request,
    ...(state.validationError && { reason: textOf(state.validationError) })
  }
  return [{ ...toOutboxWrite(entry), error: refusalError(entry, state), details }]
}

function toOutboxWrite(entry: OutboxEntry): OutboxWrite {
  const { key, value, madeAtMs } = entry
  const [list, item = key] = partsOf(key) ?? []
  return {
    id: idOf(entry),
    keys: [key.slice()],
    values: [value?.slice()],
    list: list && textOf(list),
    item: textOf(item),
    madeAt: madeAtMs
  }
}
