/** The ring, and the place of a key on it, as an app sees them. */
import type { KeyPlacement, RingInfo } from '../../api/status.ts'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { partitionOf, position } from '../../../dynamo/core/ring/position.ts'
import type { Ring } from '../../../dynamo/core/ring/ring.ts'

const rings = new WeakMap<Ring, RingInfo>()

/** The ring with the owners of every partition; made once per ring. */
export function ringInfo(ring: Ring): RingInfo {
  const known = rings.get(ring)
  if (known !== undefined) return known
  const owners = Array.from({ length: ring.partitions }, (_, partition) => ring.owners(partition))
  const info = {
    digest: ring.digest,
    partitions: ring.partitions,
    replicas: ring.replicas,
    owners,
    warnings: ring.warnings
  }
  rings.set(ring, info)
  return info
}

/** Where a key lives in the ring. */
export function placement(ring: Ring, key: Uint8Array): KeyPlacement {
  const at = position(key)
  const partition = partitionOf(at, ring.partitions)
  return {
    key,
    position: toHex(at),
    partition,
    owners: ring.owners(partition),
    preferenceList: ring.preferenceList(partition)
  }
}
