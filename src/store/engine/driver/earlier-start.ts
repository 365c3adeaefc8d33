/**
 * A sanity check of the wall clock, which `expiry.ts` makes before it deletes expired values. A
 * server whose date is a year ahead would otherwise delete values that are still valid.
 *
 * The only server of a cluster has no peer to compare its clock with. So after a start it waits ten
 * minutes (`clockDistrustMs`), in which a wrong date can be corrected. But a server that runs for a
 * few seconds each night would then never delete anything. So a lone server also stores the time of
 * its start, and at the next start looks at how much time has passed:
 *
 * - Less than ten minutes, or the clock went back. That confirms nothing.
 * - Up to two days (`plausibleStepMs`). All that has expired by now may be deleted.
 * - More. The clock may be wrong, so only what had expired at the earlier start may be deleted.
 */
import type { Storage } from '../../../dynamo/ports/storage.ts'
import {
  decodeNumber,
  encodeNumber,
  metaKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { clockDistrustMs } from '../../../dynamo/protocol/membership/server-clocks.ts'

const startKey = metaKey('expiry-start')

/** If no more than this has passed between two starts, the clock is taken to be right. */
export const plausibleStepMs: number = 2 * 86_400_000

const confirmations = new WeakMap<object, Promise<number>>()

/**
 * `confirmedByEarlierStart` for one run of a peer. The sweep and a device's backup both ask, and the
 * first answer overwrites the earlier start, so it is kept.
 */
export function confirmedInRun(
  { ringPeer, storage }: { readonly ringPeer: object; readonly storage: Storage },
  startMs: number
): Promise<number> {
  const confirmed = confirmations.get(ringPeer) ?? confirmedByEarlierStart(storage, startMs)
  confirmations.set(ringPeer, confirmed)
  return confirmed
}

/**
 * Returns the wall time up to which values may be deleted, or 0 if an earlier start confirms
 * nothing. It also records this start for the next. Never rejects.
 */
export async function confirmedByEarlierStart(storage: Storage, startMs: number): Promise<number> {
  const earlierMs = await storage
    .read([startKey])
    .then(([row]) => row && decodeNumber(row))
    .catch(() => undefined)
  // The time since the earlier start. It is negative if there was none, or the clock went back.
  const stepMs = startMs - (earlierMs ?? Infinity)
  // A quick restart confirms nothing: a server with a wrong date may start again and again before
  // somebody corrects it.
  if (stepMs >= 0 && stepMs < clockDistrustMs) return 0
  await storage
    .write([{ type: 'put', key: startKey, value: encodeNumber(Math.floor(startMs)) }])
    .catch(() => undefined)
  if (stepMs < 0) return 0
  // A clock that is far ahead confirms only what was due at the earlier start.
  return stepMs <= plausibleStepMs ? startMs : startMs - stepMs
}
