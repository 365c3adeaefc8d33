/**
 * Computes a write's *own change*: the delta that its user has made, without the edits of others.
 * `entry-maker.ts` attaches it to a new outbox entry, and `rebasing.ts` uses it.
 *
 * A write of a data type (a CRDT) carries the whole value. Say that Ada sets the price of a job,
 * and Ben then ticks it as done. His write contains her price too. If the server is restored from a
 * backup that lacks her edit, its validation may reject his write, because he may not set prices.
 * His device then *rebases* the write: it applies only his own change, the tick, to the server's
 * value (`recovery.md`, "Rebasing").
 *
 * When a later write replaces an earlier one in the outbox, their two deltas are squashed into one.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { retainedChangeLeavesMax } from '../../../dynamo/core/limits.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import { textOf } from '../../support/text.ts'
import { deviceOf } from '../../crdt/actors.ts'
import { decodeStore, storeOf } from '../../crdt/dot-store.ts'
import { mergeStores } from '../../crdt/merge.ts'
import { changedLeaves, squashed, type OwnChange } from '../../crdt/own-change.ts'
import type { OutboxEntry, Write } from './entry.ts'

/**
 * Runs `read`. Returns `undefined` if it meets a value that is not of a data type, or is encrypted.
 */
export function ofDataTypes<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch (error) {
    if (isStoreError(error) && error.code === 'ERR_VALUE_MALFORMED') return undefined
    throw error
  }
}

/**
 * True if the writer has seen no earlier write of the key. Such a write contains no edits of
 * others, and is never rebased. So it needs no own change, and a large import stores none.
 */
const isFirstWrite = ({ seen }: Write): boolean => seen.context.vector.size === 0

/**
 * Returns the difference between the written value and `write.base`, the values that the user has
 * edited. Returns `undefined` for a first write, a delete, and a write without a base or a data
 * type.
 */
export function ownChangeOf(peerId: PeerId, write: Write): OwnChange | undefined {
  return write.base && !isFirstWrite(write) ? changeFrom(write.base, peerId, write) : undefined
}

function changeFrom(
  base: NonNullable<Write['base']>,
  peerId: PeerId,
  { value, expiresAtMs }: Write
): OwnChange | undefined {
  if (value === undefined) return undefined
  return ofDataTypes(() => {
    const written = decodeStore(value)
    // `decodeStore` caches the last value that it has decoded, and the user's next edit will need
    // `written` again. So the base values are decoded by `storeOf`, which leaves that cache alone.
    const texts = new Set(base.flatMap(each => (each.value ? [textOf(each.value) ?? ''] : [])))
    const before = texts.size === 0 ? undefined : mergeStores([...texts].map(storeOf))
    return {
      version: written.version,
      isCreation: before === undefined,
      setsExpiry: expiresAtMs !== keptExpiryMs(base),
      leaves: changedLeaves(deviceOf(peerId), before, written)
    }
  })
}

/**
 * Call when `later` replaces `earlier` in the outbox. Adds the own change of `earlier` to that of
 * `later`, so that a rebase of `later` applies both edits.
 */
export function passOnChange(peerId: PeerId, earlier: OutboxEntry, later: OutboxEntry): void {
  if (later.change === undefined || later.change.isCreation) return
  const change =
    earlier.change ?? (isFirstWrite(earlier) ? changeFrom([], peerId, earlier) : undefined)
  // If `earlier` is unsent, all of its change must survive in `later`. If it is acknowledged, its
  // change is needed only after a restore. The squashed change then keeps only a bounded number of
  // the elements and keys that `earlier` alone has changed.
  const isUnsent = earlier.receipt === undefined
  if (change?.version === later.change.version)
    later.change = squashed(change, later.change, isUnsent ? Infinity : retainedChangeLeavesMax)
  // The two changes cannot be squashed, and a rebase with only the later one would silently drop
  // the unsent edit. So `later` loses its own change, and is then never rebased.
  else if (isUnsent) later.change = undefined
}
