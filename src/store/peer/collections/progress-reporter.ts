/** Calls the option `onProgress` of a batch or a clear. */
import { reasonOf } from '../../support/text.ts'
import type { EngineLink } from '../service/engine-link.ts'

/**
 * A new leader begins a batch again, and its progress must not fall then. An error of the app's
 * listener is only logged, because it must not change what is written.
 */
export function progressReporter(
  { options }: EngineLink,
  onProgress: ((done: number) => void) | undefined
): (done: number) => void {
  let reported = 0
  return done => {
    try {
      if (done > reported) onProgress?.((reported = done))
    } catch (error) {
      options.logger.warn('onProgress has thrown', { reason: reasonOf(error) })
    }
  }
}
