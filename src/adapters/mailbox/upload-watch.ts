/**
 * Detects an upload that has stalled, for `bounded-fetch.ts`. `fetch` does not report the progress
 * of an upload, so a slow upload looks like a dead one. The watch therefore asks the server from
 * time to time how many bytes have arrived.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'

const askEveryMs = 10_000
/**
 * How long an upload may make no progress. This is generous, because TCP pauses for long on a
 * crowded link, and a new attempt would begin at the first byte.
 */
const pauseMsMax = 60_000

/**
 * Asks the server how many bytes of the upload it has. Resolves with 0 if the server knows of no
 * such upload, and with `undefined` if it gives no answer.
 */
export type AskProgress = (signal: AbortSignal) => Promise<number | undefined>

export interface UploadWatchOptions {
  readonly clock: Clock
  readonly ask: AskProgress
  moved(receivedBytes: number): void
  stalled(): void
}

/**
 * Starts the watch, and returns a function that ends it. An upload of which the server has not seen
 * a byte never counts as stalled, because a proxy may be buffering it.
 */
export function watchUpload(options: UploadWatchOptions): () => void {
  const { clock } = options
  const stopped = new AbortController()
  // The last progress. Its time is infinite until the first byte arrives, so no pause is too long.
  let last = { bytes: 0, atMs: Number.POSITIVE_INFINITY }
  const check = async (): Promise<void> => {
    const bytes = await options.ask(stopped.signal)
    if (stopped.signal.aborted) return
    cancel = checkLater()
    if (bytes === undefined) return
    const atMs = clock.monotonicMs()
    if (bytes > last.bytes) {
      last = { bytes, atMs }
      options.moved(bytes)
    } else if (atMs - last.atMs >= pauseMsMax) options.stalled()
  }
  const checkLater = (): (() => void) => clock.schedule(askEveryMs, () => void check())
  let cancel = checkLater()
  return () => {
    cancel()
    stopped.abort()
  }
}
