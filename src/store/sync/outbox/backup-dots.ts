/**
 * Keeps the import of a device's backup from bringing back old values. `outbox.ts` calls this file
 * when the device exports writes that it has not sent yet.
 *
 * A backup holds records, and each write in a record needs a *dot*, its event in the key's version
 * vector. An unsent write has none, because only a coordinator mints dots. So the export gives it a
 * *backup dot*, which is computed from the device's id and the write's request id.
 *
 * Say that Ada writes "milk" offline, and exports a backup. Later her device sends the write, which
 * gets a second dot from its coordinator. Ben replaces "milk" with "tea", and Ada imports her
 * backup. If the key's owners had never heard of the backup dot, they would take the exported
 * "milk" for a concurrent write, and show it beside "tea".
 *
 * So the export also adds the backup dot to the causal context of the outbox entry, as if the write
 * had seen that copy of itself. When the entry is sent, the owners merge that context into the
 * key's own. Ben's "tea" then covers the backup dot too, so the import finds the exported "milk"
 * superseded. That even holds after a delete, because the key's *grave*, which outlasts its
 * tombstone, keeps the context.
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
 * Takes the outbox entries of one key. Adds to the context of each unacknowledged entry its own
 * backup dot, and the backup dots of the unacknowledged entries that it has seen. Returns the
 * entries that have changed.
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
    // Each backup dot adds an actor to the context, and a device that stays offline makes one for
    // each edit that it backs up. An entry whose context would exceed the limit is left as it is.
    if (missing.length === 0 || context.vector.size + missing.length > contextTokenActorsMax)
      continue
    entry.seen = { context: withDots(context, missing), writes }
    changed.push(entry)
  }
  return changed
}

/**
 * Takes the `context` of a new write. Returns true if it covers an acknowledged entry, but not that
 * entry's backup dot. That happens in this order: Ada's device sends a write, she exports a backup,
 * and then the acknowledgement comes. The write left without the backup dot, so the owners have
 * never seen it. `entry-maker.ts` then adds the dot to her next write. Otherwise an import would
 * show the old value beside the new one.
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
