/** For the parts of a fixture that age by the wall clock. */
import { onTestFinished, vi } from 'vitest'

/** Until the test ends, the clock runs on from that time, in milliseconds since 1970. */
export function putClockBack(wallMs: number): void {
  const startedMs = performance.now()
  const clock = vi
    .spyOn(Date, 'now')
    .mockImplementation(() => wallMs + Math.ceil(performance.now() - startedMs))
  onTestFinished(() => clock.mockRestore())
}
