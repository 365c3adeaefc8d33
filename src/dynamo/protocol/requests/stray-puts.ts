/**
 * A *stray* is an attempt of a put that its caller has stopped waiting for, because it has timed
 * out, or because the caller has sent the put to another coordinator too. The attempt may still be
 * on a stalled link, or at a coordinator that is cut off.
 *
 * An owner takes a stray for a new write unless it remembers the request, and a busy owner forgets
 * a request within a second. Say that Ada's put of "a" hangs on one link and succeeds on another,
 * and that the key is then overwritten many times. When the stray arrives, "a" would come back as a
 * sibling. So the caller tells the owners which requests to remember for longer
 * (`../replica/superseded-writes.ts`). They tell each other, because the caller may not reach all.
 */
import type { RequestId } from '../../core/identifiers.ts'
import type { Io } from '../machine/io.ts'
import { ownersInBoth } from '../membership/rings.ts'
import { isFullReplica, partitionOfKey, type Routing } from '../partition/routing.ts'
import type { WireVersions } from '../wire/versions.ts'

interface StrayDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly wireVersions: WireVersions
}

/** Tells the key's owners, in the serving ring and in the next ring, to remember `request`. */
export function announceStray(
  { io, routing, wireVersions }: StrayDependencies,
  { key, request }: { readonly key: Uint8Array; readonly request: RequestId }
): void {
  // A full replica coordinates all its own puts, so it leaves no stray at another coordinator.
  if (isFullReplica(routing)) return
  for (const owner of ownersInBoth(routing.rings(), partitionOfKey(routing.ring(), key)))
    // `wireVersions` has the negotiated protocol version of each open connection. So only connected
    // owners are told, and none is dialled for this message.
    if (owner === routing.self || wireVersions.has(owner))
      io.send(owner, { type: 'stray-put', key, request })
}
