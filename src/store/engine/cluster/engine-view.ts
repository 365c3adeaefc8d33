/**
 * What extensions, such as the app framework, may see of a running engine.
 * `store/extension/hooks.ts` declares it.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { openContext } from '../../../dynamo/core/versions/context-token.ts'
import { compact } from '../disk/full-compaction.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import type { EngineView } from '../../extension/hooks.ts'
import type { Run } from '../driver/run.ts'

export function engineView(currentRun: () => Run): EngineView {
  return {
    logger: currentRun().options.logger,
    wasRestored: () => currentRun().connectivity.ownRestore !== undefined,
    islandMode: () => currentRun().ringPeer.islands.mode,
    versionsIn: (key, context) => openContext(currentRun().seal, key, context).context,
    compact: async signal => {
      const { storage } = currentRun()
      // A compaction writes new files before it deletes the old ones.
      if (storage.status().isDiskLow === true)
        throw new StoreError('ERR_QUOTA', 'The disk has too little space for a compaction.')
      if (storage.reclaim !== undefined) await compact(storage, signal)
    },
    isNearlyFull: () => {
      const { bytes, bytesMax = Infinity, isDiskLow } = currentRun().storage.status()
      // Nearly full means that one more value of the largest size would pass 7/8 of the limit.
      return isDiskLow === true || bytes > 0.875 * bytesMax - valueBytesMax
    }
  }
}
