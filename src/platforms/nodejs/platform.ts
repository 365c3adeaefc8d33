/** The default platform under Node.js. */
import { nodejsTransports } from '../../adapters/libp2p/transports.nodejs.ts'
import type { PeerPlatform } from '../../store/peer/service/member-code.ts'
import { clearIndexes } from './index-folder.ts'
import { platformWith } from './platform-parts.ts'

export function nodejsPlatform(): PeerPlatform {
  return { ...platformWith({ transports: nodejsTransports }), clearIndexes }
}
