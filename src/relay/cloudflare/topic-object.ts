/**
 * The Durable Object of one *topic*, the name under which the peers of a cluster meet at a relay.
 * Its `Router` introduces the peers to each other, and forwards their traffic.
 *
 * The object has nothing in storage. While it is idle it *hibernates*: its sockets stay open, but
 * it loses its memory. So each socket carries a *snapshot* of its peer's state and of the topic. At
 * the next event, `wake` passes those snapshots to `restore`, which rebuilds the router.
 */
import { ed25519Verifier } from '../../adapters/identity/ed25519-identity.ts'
import { Router, type PeerHandler, type PeerSnapshot } from '../peers/router.ts'
import type { HostSocket } from '../transport/socket.ts'
import type { RelayContext } from './runtime/context.ts'
import { callerOf, topicOf } from './runtime/http.ts'
import { SocketObject, type Restorable } from './runtime/socket-object.ts'
import type { ObjectState } from './runtime/types.ts'

type Snapshot = PeerSnapshot & { readonly topic: string }

const heartbeat = { ping: JSON.stringify({ type: 'ping' }), pong: JSON.stringify({ type: 'pong' }) }
/** Several objects may share the 128 MB of one isolate. */
const queuedBytesMax = 16 * 2 ** 20

export class TopicObject extends SocketObject<Snapshot> {
  #router: Router | undefined

  constructor(state: ObjectState, context: RelayContext) {
    super(state, context, heartbeat)
  }

  fetch(request: Request): Promise<Response> {
    this.wake()
    const topic = topicOf(request)
    const { address, headers } = callerOf(request)
    return this.accept(address, socket =>
      withTopic(topic, this.#routerOf(topic).accept(socket, address, headers.origin))
    )
  }

  protected restore(
    sockets: readonly (readonly [HostSocket, Snapshot])[]
  ): readonly Restorable<Snapshot>[] {
    const topic = sockets[0]?.[1].topic
    if (topic === undefined) return []
    return this.#routerOf(topic)
      .restore(sockets)
      .map(handler => withTopic(topic, handler))
  }

  #routerOf(topic: string): Router {
    const { clock, quota } = this.context
    this.#router ??= new Router({
      policy: this.context,
      topic,
      clock,
      quota,
      queuedBytesMax,
      verifier: ed25519Verifier,
      hibernates: true,
      refused: () => undefined
    })
    return this.#router
  }
}

function withTopic(topic: string, handler: PeerHandler): Restorable<Snapshot> {
  return { ...handler, snapshot: () => ({ ...handler.snapshot(), topic }) }
}
