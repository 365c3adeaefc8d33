/**
 * Lets a read wait for a connection that is being dialled, if the device cannot answer by itself.
 *
 * A read turns to the local view after a quarter of a second without a connection, which suits a
 * device that has a copy. But say that Ada's script has never read its list, and its dial takes
 * half a second. It must not be told that the list is unknown while its server is up.
 */
import { aborted } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { atMost } from '../../support/wait.ts'

/** Reads, and reads once more if the result is not known and the owners are reached in time. */
export async function withFirstAnswer<Result>(
  { clock, connectivity }: Pick<Run, 'clock' | 'connectivity'>,
  request: CheckedRequestOptions,
  read: (request: CheckedRequestOptions) => Promise<Result>,
  isKnown: (result: Result) => boolean
): Promise<Result> {
  const isDecided = (): boolean => connectivity.isReaching || connectivity.isOffline
  // This is asked before the read, because the connection may open while the local view is read.
  if (isDecided()) return read(request)
  const { signal } = request
  const endsAtMs = clock.monotonicMs() + request.timeoutMs
  const leftMs = (): number => Math.max(Math.ceil(endsAtMs - clock.monotonicMs()), 1)
  const local = await read(request)
  if (isKnown(local)) return local
  await atMost(clock, leftMs(), connectivity.when(isDecided, signal))
  if (signal?.aborted === true) throw aborted(undefined, signal)
  const canAsk = connectivity.isReaching && !connectivity.isStopped && leftMs() > 1
  return canAsk ? read({ ...request, timeoutMs: leftMs() }) : local
}
