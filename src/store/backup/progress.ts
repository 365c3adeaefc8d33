/** Logs progress while a start or a stop waits for the bucket. */
import type { Clock } from '../../dynamo/ports/clock.ts'

const firstMs = 5000
const everyMs = 15_000

/** Logs `describe()` for as long as the work lasts. Quick work logs nothing. */
export async function withProgress<Result>(
  { clock, warn }: { readonly clock: Clock; readonly warn: (message: string) => void },
  describe: () => string,
  work: Promise<Result>
): Promise<Result> {
  const startMs = clock.monotonicMs()
  const tell = (): void => {
    warn(`${describe()} (${Math.round((clock.monotonicMs() - startMs) / 1000)} s so far)`)
    cancel = clock.schedule(everyMs, tell)
  }
  let cancel = clock.schedule(firstMs, tell)
  try {
    return await work
  } finally {
    cancel()
  }
}
