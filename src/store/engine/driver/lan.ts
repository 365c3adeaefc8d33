/** Implements the option `lan`: a starting peer looks for its cluster on the local network. */
import type { Identity } from '../../../dynamo/ports/identity.ts'
import type { LanCluster } from '../../../dynamo/ports/network.ts'
import type { StorageState } from '../disk/storage-state.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { Platform } from '../runtime/platform.ts'

export function lanClusterOf(
  { lan, cluster, authorities }: CheckedPeerOptions,
  clusterKeys: readonly Identity[]
): LanCluster | undefined {
  return lan ? { cluster, authorities, clusterKeys } : undefined
}

/**
 * For a peer that knows no other member, adds the peers that answer on the LAN to the option
 * `join`. The peer would otherwise found a ring of its own, and answer reads from its empty storage
 * until the two rings have merged.
 */
export async function withLanPeers(
  platform: Platform,
  options: CheckedPeerOptions,
  state: StorageState,
  clusterKeys: readonly Identity[]
): Promise<CheckedPeerOptions> {
  const lan = lanClusterOf(options, clusterKeys)
  // The stored view includes this peer itself, so more than one member means that it knows another.
  if (lan === undefined || state.view.size > 1) return options
  const found = await platform.searchLan?.(lan, platform.identity(state.seed).peerId)
  return { ...options, join: [...options.join, ...(found ?? [])] }
}
