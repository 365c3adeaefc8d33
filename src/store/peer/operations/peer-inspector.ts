/**
 * `inspectPeer`, a debugging aid that shows each replica of a key, and the vector clock in a
 * context. Only `dynamesh/inspect` imports this file, so it is in no other bundle.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { CausalContext } from '../../../dynamo/core/versions/causal-context.ts'
import { openContext } from '../../../dynamo/core/versions/context-token.ts'
import type { StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { spawn } from '../../../dynamo/protocol/machine/task.ts'
import { fetchOf, type MessageOf } from '../../../dynamo/protocol/wire/messages.ts'
import { contextInput, keyBytes } from '../../support/key-input.ts'
import type { Live } from '../../support/live.ts'
import type { ContextInput, KeyInput } from '../../api/keys.ts'
import type { Peer } from '../../api/peer.ts'
import type { Run } from '../../engine/driver/run.ts'
import { within } from '../../support/wait.ts'
import { runOf } from '../service/direct-link.ts'
import { InspectorRoom } from './inspector-room.ts'

/** What one member has of a key. */
export interface ReplicaInfo {
  /** The id of the member. */
  readonly peerId: string
  /** False for a fallback. */
  readonly isOwner: boolean
  /** False if the member has not answered within two seconds. */
  readonly hasAnswered: boolean
  /** `undefined` if it has no copy, or has not answered. A large value has only its `length`. */
  readonly record: StoredRecord | undefined
  /** The owners for which it keeps a hint. Only a member that runs an inspector reports them. */
  readonly hintsFor: readonly string[]
}

export interface InspectOptions {
  /**
   * The JSON of an earlier inspector's `coordinators`. The new inspector begins with those peer
   * ids. Any other text is ignored. @default none
   */
  readonly saved?: string | null | undefined
}

export interface PeerInspector {
  /**
   * Asks each member of the key's preference list for its copy, 32 members at most. Nothing is
   * merged or repaired. Other members report their hints a moment after the first call for a key.
   */
  replicas(key: KeyInput): Promise<readonly ReplicaInfo[]>
  /** The vector clock in a context. Throws `ERR_CONTEXT_*` as a put does. */
  clock(key: KeyInput, context: ContextInput): CausalContext
  /**
   * Tells which peer has coordinated the writes of an actor in a clock. It maps `replicaOf(actor)`
   * to a peer id. One peer may be listed under several such ids, because it may take a new one when
   * it restarts. Only members that run an inspector are listed.
   */
  readonly coordinators: Live<Readonly<Record<string, string>>>
  /** Ends the reports to other inspectors. They also end when the peer stops. */
  stop(): void
}

const askedMax = 32
const replyMs = 2000

/**
 * Reads the replicas of a key one by one, and opens vector clocks. Coordinators and hints are known
 * only of members that run an inspector too, as the demo's servers do. They report them in the
 * presence room `dynamesh:inspect`, for keys of up to 192 bytes.
 *
 * Throws `ERR_USAGE` for a peer that tabs share: start it with `tabs: 'each'`.
 *
 * @example const replicas = await inspectPeer(peer).replicas('cart')
 */
export function inspectPeer(peer: Peer, { saved }: InspectOptions = {}): PeerInspector {
  const room = new InspectorRoom(peer, saved ?? '')
  const replicas = async (given: KeyInput): Promise<readonly ReplicaInfo[]> => {
    const key = keyBytes(given)
    const { owners, preferenceList } = peer.place(given)
    room.ask(key)
    return Promise.all(
      preferenceList.slice(0, askedMax).map(async peerId => {
        const reply = await fetchCopy(runOf(peer), peerId as PeerId, key)
        return {
          peerId,
          isOwner: owners.includes(peerId),
          hasAnswered: reply !== undefined,
          record: reply?.record,
          // The hints come from the member's last report in the presence room, which may be
          // outdated. A member that no longer has a copy has handed it off, so its hints are not
          // shown.
          hintsFor: reply?.record === undefined ? [] : room.hintsOf(peerId, key, owners)
        }
      })
    )
  }
  return {
    replicas,
    clock: (key, context) =>
      openContext(runOf(peer).seal, keyBytes(key), contextInput(context)).context,
    coordinators: room.coordinators,
    stop: () => room.stop()
  }
}

/** Sends the message of an ordinary read to one member. */
async function fetchCopy(
  { clock, driver, ringPeer }: Run,
  from: PeerId,
  key: Uint8Array
): Promise<MessageOf<'fetched'> | undefined> {
  if (!ringPeer.isReachable(from)) return undefined
  const request = (id: number): MessageOf<'fetch'> => fetchOf(id, key)
  // The RPC has its own timeout, which never fires if this peer stops meanwhile. So there is a
  // longer one around it.
  const reply = await within<MessageOf<'fetched'> | string>(clock, 2 * replyMs, done =>
    driver.step(() => spawn(ringPeer.rpc.call(from, request, 'fetched', replyMs), done))
  )
  const isCopy = typeof reply === 'object' && ['ok', 'not-owner'].includes(reply.status)
  return isCopy ? reply : undefined
}
