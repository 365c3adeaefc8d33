/**
 * The DNS-SD service names under which a cluster's peers look for each other. Everybody on the LAN
 * sees them. Another cluster has other names, so its peers are never dialled.
 */
import { createHmac } from 'node:crypto'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { LanCluster } from '../../../dynamo/ports/network.ts'

/**
 * Returns one name for each of the cluster's secrets, and for each *authority*, which is a key that
 * may sign its tickets. While a key is rotated there are two, and peers meet if they share either.
 */
export function serviceTags({ cluster, clusterKeys, authorities }: LanCluster): readonly string[] {
  // A signature of a fixed text serves as a secret that is derived from the cluster's key. Ed25519
  // is deterministic, so every peer gets the same signature. It is never sent.
  const roots = [...clusterKeys.map(key => key.sign(encodeUtf8('dynamesh lan 1'))), ...authorities]
  return (roots.length > 0 ? roots : ['open']).map(root => {
    const digest = createHmac('sha256', root).update(cluster).digest('hex')
    // RFC 6763 allows a service name 15 characters.
    return `_dm-${digest.slice(0, 12)}._udp.local`
  })
}
