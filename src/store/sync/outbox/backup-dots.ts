/**
 * Assigns dots to the unsent writes that a device exports in a backup, so that a later import does
 * not resurrect them.
 *
 * A backup holds records, so each of its writes needs a dot. The device may deliver the same write
 * later, and the coordinator then mints another. So the outbox entry adds the backup's dot to its
 * own context, as if it had seen that copy of itself. From there the dot passes to every write that
 * follows, and into the key's *grave*, the record that outlasts a garbage-collected tombstone. An
 * import therefore finds the exported write superseded.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { contextTokenActorsMax } from '../../../dynamo/core/limits.ts'
import {
  covers,
  withDots,
  type CausalContext
} from '../../../dynamo/core/versions/causal-context.ts'
import { descends } from '../../../dynamo/core/versions/order.ts'
import { backupDot } from '../../../dynamo/core/versions/client-dots.ts'
import type { OutboxEntry } from './entry.ts'

/**
 * Gives each unacknowledged entry of one key its backup dot, and those of the entries that it has
 * seen. Returns the entries that changed.
 */
export function assignBackupDots(
  device: PeerId,
  entries: readonly OutboxEntry[]
): readonly OutboxEntry[] {
  const unsent = entries.filter(({ receipt }) => receipt === undefined)
  const dots = new Map(unsent.map(({ request }) => [request, backupDot(device, request)]))
  const changed: OutboxEntry[] = []
  for (const entry of unsent) {
    const { context, writes } = entry.seen
    const requests = [entry.request, ...entry.follows, ...writes.map(({ request }) => request)]
    const missing = requests
      .flatMap(request => dots.get(request) ?? [])
      .filter(dot => !covers(context, dot))
    // A device that stays offline adds an actor with each edit that it backs up.
    if (missing.length === 0 || context.vector.size + missing.length > contextTokenActorsMax)
      continue
    entry.seen = { context: withDots(context, missing), writes }
    changed.push(entry)
  }
  return changed
}

/**
 * True if `context` has an acknowledged entry without its backup dot. The device sent the write,
 * the user exported a backup, and then the acknowledgement came. So the owners have never seen that
 * dot. Unless the next write brings it, an import would show the old value beside the new one.
 */
export function lacksBackupDot(
  device: PeerId,
  context: CausalContext,
  { request, receipt, seen }: OutboxEntry
): boolean {
  if (receipt === undefined || !covers(context, receipt) || descends(context, seen.context))
    return false
  const dot = backupDot(device, request)
  return covers(seen.context, dot) && !covers(context, dot)
}
