/**
 * The DNS-SD service names under which a cluster's peers look for each other. Everybody on the LAN
 * sees them. Another cluster has other names, so its peers are never dialled.
 */
import { createHmac } from 'node:crypto'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { LanCluster } from '../../../dynamo/ports/network.ts'

/**
 * Returns one name for each *secret*, which is a password that the members share, and one for each
 * *authority*, which is a key that may sign tickets. While a secret or an authority is being
 * replaced, the old and the new one both give a name, and peers meet if they share either. An open
 * cluster has neither, so its one name depends only on what the cluster is called.
 */
export function serviceTags({ cluster, clusterKeys, authorities }: LanCluster): readonly string[] {
  // `clusterKeys` has a key pair for each secret. Its signature of a fixed text is a value that
  // only members can compute. Ed25519 is deterministic, so they all get the same signature. It is
  // never sent, and only keys the HMAC below.
  const roots = [...clusterKeys.map(key => key.sign(encodeUtf8('dynamesh lan 1'))), ...authorities]
  return (roots.length > 0 ? roots : ['open']).map(root => {
    const digest = createHmac('sha256', root).update(cluster).digest('hex')
    // RFC 6763 allows a service name 15 characters.
    return `_dm-${digest.slice(0, 12)}._udp.local`
  })
}
