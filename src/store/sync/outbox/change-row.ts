/**
 * The stored form of an outbox entry's *own change*: the delta that its user has made, without the
 * edits of others (`own-changes.ts`). If the server rejects the whole value, a *rebase* applies
 * only that delta to the server's value. It is a separate row, so the write is still sent if this
 * row is lost.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { count, list, nodeOf, pairs, parsed } from '../../crdt/dot-store.ts'
import type { OutboxEntry } from './entry.ts'
import { entryKey } from './entry-row.ts'
import { ofDataTypes } from './own-changes.ts'

export const changeRowPrefix: Uint8Array = metaKey('own-change/1/')

export function changeRowKey(entry: OutboxEntry): Uint8Array {
  return concatBytes(changeRowPrefix, entryKey(entry))
}

/**
 * Returns `undefined` if the entry needs no such row. Beside the change, the row stores two flags
 * of the entry.
 *
 * `endsStep` says that the servers must validate this write by itself. So the next write of its key
 * cannot replace it in the outbox.
 *
 * `wasBuiltOnLost` says that this write was based on earlier writes that the owners have lost, and
 * that a rebase has therefore removed those writes from its context.
 */
export function encodeChangeRow(entry: OutboxEntry): Uint8Array | undefined {
  const { request, endsStep, wasBuiltOnLost, change } = entry
  if (change === undefined && !endsStep && !wasBuiltOnLost) return undefined
  const plain = change && [change.version, change.isCreation, change.setsExpiry, [...change.leaves]]
  return utf8(JSON.stringify([request, endsStep, wasBuiltOnLost, plain ?? null]))
}

/**
 * Reads the row into the entry. Returns false if the row is malformed, or belongs to another write.
 *
 * The row's key has the entry's sequence number. A release that knows no such rows may have deleted
 * an entry, left its row behind, and given the same number to a new entry. So the row also stores
 * its write's request id, which must match.
 */
export function readChangeRow(entry: OutboxEntry, bytes: Uint8Array): boolean {
  // The parsers below throw for a malformed row, and `ofDataTypes` then returns `undefined`.
  const isRead = ofDataTypes(() => {
    const [request, endsStep, wasBuiltOnLost, change] = list(parsed(textOf(bytes) ?? ''), 4)
    if (request !== entry.request) return false
    entry.endsStep = endsStep === true
    entry.wasBuiltOnLost = wasBuiltOnLost === true
    if (change === null) return true
    const [version, isCreation, setsExpiry, leaves] = list(change, 4)
    entry.change = {
      version: count(version),
      isCreation: isCreation === true,
      setsExpiry: setsExpiry === true,
      leaves: new Map(pairs(leaves, values => nodeOf([values, []]).values))
    }
    return true
  })
  return isRead === true
}
