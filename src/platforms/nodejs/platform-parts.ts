/** The adapters and defaults of a peer under Node.js. */
import { outboxPolicy } from '../../app/policy/outbox-policy.ts'
import { replicaPolicy } from '../../app/policy/replica-policy.ts'
import { nodejsClusterKey } from '../../adapters/identity/cluster-key.nodejs.ts'
import { nodejsIdentity } from '../../adapters/identity/ed25519-identity.nodejs.ts'
import { nodejsVerifier } from '../../adapters/identity/ed25519-verifier.nodejs.ts'
import { filesystemStorage } from '../../adapters/filesystem/filesystem-storage.ts'
import { checkAddress, isLocal } from '../../adapters/libp2p/addresses.ts'
import { neighboursMaxNodejs } from '../../dynamo/core/limits.ts'
import { libp2pNetwork, type Libp2pNetworkOptions } from '../../adapters/libp2p/network.ts'
import { memoryStorage } from '../../adapters/memory/memory-storage.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { Inspector } from '../../dynamo/protocol/inspection/inspector.ts'
import { startMailboxes } from '../mailboxes.ts'
import { memberCodeWith, type PeerPlatform } from '../../store/peer/service/member-code.ts'
import { rowMigration } from '../../store/engine/disk/earlier-releases/row-migration.ts'

export function platformWith(
  network: Pick<Libp2pNetworkOptions, 'transports' | 'published'>
): PeerPlatform {
  rowMigration.provide(
    () => import('../../store/engine/disk/earlier-releases/migration/migration.ts')
  )
  const clock = systemClock()
  const random = systemRandom()
  return {
    defaults: {
      weight: 4,
      durable: true,
      relay: true,
      listen: ['/ip4/0.0.0.0/tcp/0', '/ip4/0.0.0.0/tcp/0/ws'],
      // A cluster without a secret listens here instead, so that only this machine reaches it.
      listenLocally: ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws'],
      storageBytesMax: undefined,
      neighboursMax: neighboursMaxNodejs
    },
    clock,
    random,
    verifier: nodejsVerifier,
    identity: nodejsIdentity,
    storage: (name, bytesMax) => {
      const limits = bytesMax === undefined ? {} : { bytesMax }
      return name === 'memory' ? memoryStorage(limits) : filesystemStorage(name, limits)
    },
    network: settings => libp2pNetwork({ ...settings, ...network, clock, random }),
    searchLan: async (lan, peerId) => {
      const { searchLan } = await import('../../adapters/libp2p/lan/discovery.nodejs.ts')
      return searchLan({ lan, peerId, clock })
    },
    loadMemberCode: async () => ({ ...memberCodeWith(replicaPolicy), startMailboxes }),
    outboxPolicy,
    clusterKey: nodejsClusterKey,
    inspector: ringPeer => new Inspector(ringPeer),
    isLocal,
    checkAddress,
    // A browser tells its peer when the page is about to close. This platform gives no such notice.
    onGoodbye: () => () => undefined
  }
}
