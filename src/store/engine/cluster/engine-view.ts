/**
 * What extensions, such as the app framework, may see of a running engine.
 * `store/extension/hooks.ts` declares it.
 */
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import type { EngineView } from '../../extension/hooks.ts'
import type { Run } from '../driver/run.ts'

export function engineView(currentRun: () => Run): EngineView {
  return {
    logger: currentRun().options.logger,
    wasRestored: () => currentRun().connectivity.ownRestore !== undefined,
    islandMode: () => currentRun().ringPeer.islands.mode,
    isNearlyFull: () => {
      const { bytes, bytesMax = Infinity, isDiskLow } = currentRun().storage.status()
      // Nearly full means that one more value of the largest size would pass 7/8 of the limit.
      return isDiskLow === true || bytes > 0.875 * bytesMax - valueBytesMax
    }
  }
}
