/**
 * The default platform under Node.js. Apps compile the declarations of this file, so those must
 * name no type of libp2p.
 */
import { nodejsTransports } from '../../adapters/libp2p/transports.nodejs.ts'
import type { ReleasedPlatform } from '../earlier-releases/released-platform.ts'
import { platformWith } from './platform-parts.ts'

/** The Node.js platform. */
export function nodejsPlatform(): ReleasedPlatform {
  return platformWith({ transports: nodejsTransports })
}
