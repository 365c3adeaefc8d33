/**
 * The parts of a browser's platform that need neither libp2p nor signatures, so that a page has
 * them before the engine is loaded.
 */
import { tabStorage } from '../../adapters/indexeddb/tab-storage.ts'
import { memoryStorage } from '../../adapters/memory/memory-storage.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { workerClock } from '../../adapters/system/worker-clock.ts'
import type { PeerPlatform } from '../../store/peer/service/member-code.ts'
import { browserDefaults } from './browser-defaults.ts'

export type PageParts = Pick<
  PeerPlatform,
  'defaults' | 'clock' | 'random' | 'storage' | 'onGoodbye'
>
export type EngineParts = Omit<PeerPlatform, keyof PageParts>

export function pageParts(clock: ReturnType<typeof workerClock> = workerClock()): PageParts {
  return {
    defaults: browserDefaults,
    clock,
    random: systemRandom(),
    storage: (name, bytesMax) => {
      const limits = bytesMax === undefined ? {} : { bytesMax }
      return name === 'memory' ? memoryStorage(limits) : tabStorage(name, limits)
    },
    // `goodbye` runs when the page closes, so that the peer can tell the others that it is going.
    onGoodbye: goodbye => {
      globalThis.addEventListener('pagehide', goodbye)
      return () => {
        globalThis.removeEventListener('pagehide', goodbye)
        clock.close()
      }
    }
  }
}
