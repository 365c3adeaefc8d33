/**
 * A follower tab's end of its channel to the leader tab, which runs the peer. `leader-session.ts`
 * is the other end. A session lasts for one *term*, which is one tab's time as the leader.
 *
 * The session sends this tab's calls to the leader. While a call is open, the leader may ask this
 * tab something in return, by a message of the type `back`. For example, the function that the app
 * has passed to `update` exists only in this tab, so the leader asks this tab to run it. The leader
 * also sends copies of the peer's state (`stateCopy`). The first copy shows that the leader has
 * opened its end, and the session then gives its tab a `Route`, over which that tab makes its
 * calls.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Channel, Origin } from '../../../dynamo/ports/origin.ts'
import {
  openSessionChannel,
  reply,
  settle,
  type FollowerMessage,
  type LeaderMessage
} from './channel.ts'
import type { Route, PeerStateCopy } from './route.ts'
import type { CallName } from '../service/call-table.ts'
import type { AskedCaller } from '../service/service.ts'

interface OpenCall extends PromiseWithResolvers<unknown> {
  readonly caller: AskedCaller
  readonly release: () => void
  /** What the caller's own function threw. The call fails with that very object. */
  thrown?: unknown
}

export interface SessionEvents {
  /** The leader has accepted the session. */
  opened(route: Route): void
  /** A message has come from the leader, which is therefore alive. */
  heard(): void
  /** The leader has closed the session, or a message was lost. */
  closed(): void
}

export class FollowerSession {
  readonly name: string
  readonly term: string
  readonly #channel: Channel<FollowerMessage>
  readonly #events: SessionEvents
  readonly #calls = new Map<number, OpenCall>()
  #route: { stateCopy: PeerStateCopy; call: Route['call'] } | undefined
  #lastId = 0

  constructor(origin: Origin, name: string, term: string, events: SessionEvents) {
    this.name = name
    this.term = term
    this.#events = events
    this.#channel = openSessionChannel(origin, name, (message: LeaderMessage) =>
      this.#receive(message)
    )
  }

  ping(): void {
    // Until the leader has opened its end, a ping would be lost, and leave a gap in the channel's
    // numbered messages.
    if (this.#route !== undefined) this.#channel.post({ type: 'ping' })
  }

  close(): void {
    this.#channel.post({ type: 'close' })
    this.#channel.close()
    for (const call of this.#calls.values()) call.release()
  }

  async #call(name: CallName, input: readonly unknown[], caller: AskedCaller): Promise<unknown> {
    const id = ++this.#lastId
    try {
      this.#channel.post({ type: 'call', id, name, input })
    } catch (cause) {
      throw new StoreError('ERR_OPTIONS', `The arguments of ${name} must be plain data.`, { cause })
    }
    const abort = (): void => this.#channel.post({ type: 'abort', id })
    caller.signal?.addEventListener('abort', abort)
    const call: OpenCall = {
      ...Promise.withResolvers(),
      caller,
      release: () => caller.signal?.removeEventListener('abort', abort)
    }
    this.#calls.set(id, call)
    try {
      return await call.promise
    } catch (error) {
      if ('thrown' in call) throw call.thrown
      if (isStoreError(error)) throw error
      throw new StoreError(
        'ERR_INTERNAL',
        `${name} failed in the tab that runs the peer. Please report this.`,
        {
          outcome: 'indeterminate'
        }
      )
    } finally {
      this.#calls.delete(id)
      call.release()
    }
  }

  #receive(message: LeaderMessage): void {
    this.#events.heard()
    switch (message.type) {
      case 'state':
        return this.#takeStateCopy(message.stateCopy)
      case 'back':
        return void reply(this.#channel, message.id, () =>
          answer(this.#calls.get(message.call), message.question)
        )
      case 'alive':
        return undefined
      case 'close':
        return this.#events.closed()
      default:
        return settle(this.#calls.get(message.id), message)
    }
  }

  #takeStateCopy(stateCopy: PeerStateCopy): void {
    if (this.#route === undefined) {
      this.#route = { stateCopy, call: (name, input, caller) => this.#call(name, input, caller) }
      this.#events.opened(this.#route)
    } else this.#route.stateCopy = stateCopy
  }
}

async function answer(call: OpenCall | undefined, question: unknown): Promise<unknown> {
  if (call === undefined) return undefined
  try {
    return await call.caller.back(question)
  } catch (error) {
    call.thrown = error
    throw error
  }
}
