/**
 * The dots that unsent writes have in a backup.
 *
 * A backup holds records, so each of its writes needs a dot. The device may deliver the same write
 * later, and the coordinator then mints another. So the entry takes the backup's dot into its own
 * context, as if it had seen that copy of itself. From there the dot passes to every write that
 * follows, and into the key's grave, and an import finds it superseded like any other.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import { actorOf, type PeerId, type ReplicaId, type RequestId } from '../../core/identifiers.ts'
import { contextTokenActorsMax } from '../../core/limits.ts'
import { covers, withDots, type CausalContext } from '../../core/versions/causal-context.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { descends } from '../../core/versions/order.ts'
import { clientMintingId } from '../../protocol/access/client-dots.ts'
import { utf8 } from '../../support/text.ts'
import type { OutboxEntry } from './entry.ts'

/**
 * It is the same in every backup of a device. It is the device's own, because owners believe a
 * client no other dot that they lack.
 */
export function backupDot(device: PeerId, request: RequestId): Dot {
  const hash = toHex(sha256(utf8(`dynamesh backup ${request}`)))
  const replica = clientMintingId(device, hash.slice(0, 16) as ReplicaId)
  return { actor: actorOf(replica, Number.parseInt(hash.slice(16, 24), 16)), counter: 1 }
}

/**
 * Gives each unacknowledged entry of one key its backup dot, and those of the entries that it has
 * seen. Returns the entries that changed.
 */
export function noteBackupDots(
  device: PeerId,
  entries: readonly OutboxEntry[]
): readonly OutboxEntry[] {
  const unsent = entries.filter(({ receipt }) => receipt === undefined)
  const dots = new Map(unsent.map(({ request }) => [request, backupDot(device, request)]))
  const changed: OutboxEntry[] = []
  for (const entry of unsent) {
    const { context, writes } = entry.seen
    const requests = [entry.request, ...entry.follows, ...writes.map(({ request }) => request)]
    const news = requests
      .flatMap(request => dots.get(request) ?? [])
      .filter(dot => !covers(context, dot))
    // A device that stays offline adds an actor with each edit that it backs up.
    if (news.length === 0 || context.vector.size + news.length > contextTokenActorsMax) continue
    entry.seen = { context: withDots(context, news), writes }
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
