/**
 * Remote procedure calls between peers. Each request carries an id, which its reply repeats, and
 * this file hands the reply to whoever waits for that id.
 *
 * There are two ways to wait. `call` sends one request to one peer, and ends with its reply or a
 * timeout (`reply-times.ts`). `expect` only registers a {@link Waiter}: the caller sends the
 * request itself, perhaps to several peers, and keeps its own deadline.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { Machine, Timer } from '../machine/io.ts'
import { wait, type Task } from '../machine/task.ts'
import { isReply, type Message, type MessageOf, type Reply } from '../wire/messages.ts'
import type { FailureDetector } from './failure-detector.ts'

/** Waits for the replies with one id. It must check that the sender is a peer that it asked. */
export interface Waiter<Type extends Reply['type'] = Reply['type']> {
  readonly replyType: Type
  replied(from: PeerId, reply: MessageOf<Type>): void
  /** Called when the request could not be sent. */
  unsent(to: PeerId): void
}

/**
 * Why a call has no reply: the peer was `silent` until the timeout, or the request stayed `unsent`.
 */
type NoReply = 'silent' | 'unsent'

export class Rpc extends Machine<{ readonly detector: Pick<FailureDetector, 'times'> }> {
  readonly #waiters = new InFlightMap<number, Waiter>()
  readonly #calls = new Map<number, { readonly to: PeerId; end(result: NoReply): void }>()

  /** Returns the id for the request. The waiter gets its replies until {@link forget}. */
  expect<Type extends Reply['type']>(waiter: Waiter<Type>): number {
    const id = this.io.nextId()
    this.#waiters.set(id, waiter as unknown as Waiter)
    return id
  }

  forget(id: number): void {
    this.#waiters.delete(id)
  }

  /**
   * Sends one request on the *bulk lane*, the send queue for background traffic, and waits for its
   * reply. The timeout is `workMs` for the other peer's work, plus the time that the link needs.
   */
  call<Type extends Reply['type']>(
    to: PeerId,
    request: (id: number) => Message,
    replyType: Type,
    workMs: number
  ): Task<MessageOf<Type> | NoReply> {
    const { times } = this.dependencies.detector
    return wait(resume => {
      const sentAtMs = this.nowMs
      const end = (result: MessageOf<Type> | NoReply): void => {
        this.forget(id)
        this.#calls.delete(id)
        timeout.stop()
        if (result === 'silent') times.gaveUp(id, sentAtMs)
        resume(result)
      }
      // The timer first fires after `workMs`. It is then extended by the link's measured reply
      // time.
      const timeout = new Timer(this.io, () => {
        const dueMs = times.dueMs(to, sentAtMs, workMs)
        if (dueMs > this.nowMs) timeout.at(dueMs)
        else end('silent')
      })
      const id = this.expect({
        replyType,
        replied: (from, reply) => from === to && end(reply),
        unsent: () => end('unsent')
      })
      this.#calls.set(id, { to, end })
      timeout.after(workMs)
      this.io.send(to, request(id), 'bulk')
    })
  }

  /**
   * Hands a reply to its waiter. A reply that nobody waits for may have come after its timeout. Its
   * delay is still measured, so that a timeout that is too short for the link grows.
   */
  replied(from: PeerId, reply: Reply): void {
    const waiter = this.#waiters.get(reply.id)
    if (waiter?.replyType === reply.type) waiter.replied(from, reply)
    else this.dependencies.detector.times.repliedLate(this.io.now, from, reply.id)
  }

  /**
   * Call when a message could not be sent. If it is a request, its waiter is told. A reply or a
   * pong is ignored: its id was chosen by the other peer, and may equal that of an unrelated
   * request here.
   */
  unsent(to: PeerId, message: Message): void {
    if ('id' in message && !isReply(message) && message.type !== 'pong')
      this.#waiters.get(message.id)?.unsent(to)
  }

  /**
   * Ends the open calls to a peer that has become unreachable, without waiting for their timeouts.
   */
  unreachable(peer: PeerId): void {
    for (const [id, call] of [...this.#calls])
      if (call.to === peer && this.#calls.has(id)) call.end('silent')
  }
}
