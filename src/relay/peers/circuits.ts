/**
 * The relay's side of *circuits*. A circuit is a byte stream between two peers, which the relay
 * forwards from one WebSocket to the other. Each connection (`peer-connection.ts`) has one
 * `Circuits`.
 *
 * Each connection numbers its circuits by itself. Say that Ada opens her circuit 1 to Ben, and the
 * relay announces it to Ben as his circuit 4. The relay then forwards the bytes of her 1 to his 4,
 * and back. A peer picks odd numbers and the relay even ones, so the two never collide.
 *
 * Flow control is by *credit*. Ada may send `windowBytes` at first, and more only as Ben reports
 * what he has read. So a slow reader cannot make the relay buffer without bound.
 */
import type { FairQueue } from '../../adapters/net/fair-queue.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { relayCircuitsMax, relayCircuitsOfPairMax } from '../../dynamo/core/limits.ts'
import { headerBytes, windowBytes, type RelayMessage } from '../../relay-formats/rendezvous.ts'

interface CircuitEnd {
  readonly to: Circuits
  /** The number that the circuit has at the other connection. */
  readonly circuit: number
  /** The bytes that this connection's peer may still send on the circuit. */
  creditBytes: number
}

/**
 * The circuits of one connection, in the form that is kept while a Durable Object on Cloudflare
 * hibernates. Tuples keep the snapshot small. Each has the circuit's number here, the other
 * connection's `id`, the number there, and the credit.
 */
export interface CircuitsSnapshot {
  readonly lastCircuit: number
  readonly routes: readonly (readonly [
    ownNumber: number,
    to: number,
    other: number,
    creditBytes: number
  ])[]
}

/** The sending side of a connection. */
export interface CircuitOutput {
  readonly id: number
  /** Sends a control message at once, ahead of the queued bytes of circuits. */
  send(message: RelayMessage): void
  enqueue(circuit: number, bytes: Uint8Array): void
  readonly queue: Pick<FairQueue, 'close' | 'drop'>
}

/**
 * The circuits of one connection. A method returns false if the peer has broken the protocol. An
 * unknown circuit is no violation, because the other end may just have closed it.
 */
export class Circuits {
  readonly #output: CircuitOutput
  readonly #routes = new Map<number, CircuitEnd>()
  #lastCircuit = 0

  constructor(output: CircuitOutput) {
    this.#output = output
  }

  get size(): number {
    return this.#routes.size
  }

  snapshot(): CircuitsSnapshot {
    const routes = Array.from(
      this.#routes,
      ([ownNumber, { to, circuit, creditBytes }]) =>
        [ownNumber, to.#output.id, circuit, creditBytes] as const
    )
    return { lastCircuit: this.#lastCircuit, routes }
  }

  /**
   * Restores the circuits after hibernation, and closes those whose other end has gone meanwhile.
   */
  restore(
    { lastCircuit, routes }: CircuitsSnapshot,
    find: (id: number) => Circuits | undefined
  ): void {
    this.#lastCircuit = lastCircuit
    for (const [ownNumber, id, circuit, creditBytes] of routes) {
      const to = find(id)
      if (to === undefined) this.#output.send({ type: 'close', circuit: ownNumber })
      else this.#routes.set(ownNumber, { to, circuit, creditBytes })
    }
  }

  /** Opens a circuit for the peer `from`. `to` is `undefined` if the other peer is not here. */
  open(circuit: number, from: PeerId, to: Circuits | undefined): boolean {
    // A peer opens odd numbers, and the relay even ones.
    if (circuit % 2 === 0 || this.#routes.has(circuit)) return false
    if (to === undefined || !this.#isWithinLimits(to)) this.#output.send({ type: 'close', circuit })
    else {
      to.#lastCircuit = (to.#lastCircuit + 2) >>> 0
      this.#routes.set(circuit, { to, circuit: to.#lastCircuit, creditBytes: windowBytes })
      to.#routes.set(to.#lastCircuit, { to: this, circuit, creditBytes: windowBytes })
      to.#output.send({ type: 'open', circuit: to.#lastCircuit, peer: from })
    }
    return true
  }

  forward(frame: Uint8Array): boolean {
    if (frame.length < headerBytes) return false
    const route = this.#routes.get(new DataView(frame.buffer, frame.byteOffset).getUint32(0))
    if (route === undefined) return true
    route.creditBytes -= frame.length - headerBytes
    if (route.creditBytes < 0) return false
    // The bytes are copied, or the queued frame would keep the socket's whole read buffer alive.
    route.to.#output.enqueue(route.circuit, new Uint8Array(frame.subarray(headerBytes)))
    return true
  }

  /** This peer has read `bytes`, so the other end may send that many more. */
  credit(circuit: number, bytes: number): boolean {
    const route = this.#routes.get(circuit)
    const reverseRoute = route && route.to.#routes.get(route.circuit)
    if (route === undefined || reverseRoute === undefined) return true
    reverseRoute.creditBytes += bytes
    if (reverseRoute.creditBytes > windowBytes) return false
    route.to.#output.send({ type: 'credit', circuit: route.circuit, bytes })
    return true
  }

  /**
   * Closes a circuit for this peer. Bytes that are still queued for this peer are dropped. The
   * other peer first gets the bytes that are queued for it, and then the `close` message.
   */
  close(circuit: number): void {
    this.#output.queue.drop(circuit)
    const route = this.#routes.get(circuit)
    if (route === undefined) return
    this.#routes.delete(circuit)
    route.to.#routes.delete(route.circuit)
    route.to.#output.queue.close(route.circuit)
  }

  closeAll(): void {
    for (const circuit of this.#routes.keys()) this.close(circuit)
  }

  #isWithinLimits(other: Circuits): boolean {
    const circuitsOfPair = [...this.#routes.values()].filter(({ to }) => to === other).length
    return (
      circuitsOfPair < relayCircuitsOfPairMax && Math.max(this.size, other.size) < relayCircuitsMax
    )
  }
}
