/**
 * The steps of the start wait for the servers. On a busy machine `createPeer` may return before
 * it has met them, and a request may time out. Nobody is there to try again, so the start does.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { isStoreError } from 'dynamesh'

const retryMs = 500
const reminderMs = 10_000

/** Repeats a step while its failure can pass. So the step must be safe to repeat. */
export type Patiently = <Result>(step: () => Promise<Result>) => Promise<Result>

/** `tell` gets a line for the user from time to time, however many steps are waiting. */
export function patience(tell: (line: string) => void): Patiently {
  let toldAtMs = -Infinity
  return async step => {
    for (;;) {
      try {
        return await step()
      } catch (error) {
        if (!isStoreError(error) || !error.retryable) throw error
        if (performance.now() - toldAtMs > reminderMs) {
          toldAtMs = performance.now()
          tell(`Waiting for the edge peers. Ctrl-C stops everything. ${error.message}`)
        }
        await pause(retryMs)
      }
    }
  }
}
