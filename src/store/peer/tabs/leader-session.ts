/**
 * The leader's end of its channel to one follower. The *leader* is the tab that runs the peer, and
 * a *follower* is another tab, which sends its calls here. A follower whose session was closed
 * connects again and repeats its calls.
 *
 * While a call runs, the leader may send a *question* back, as to run the function of an update or
 * to deliver a change. The follower also gets copies of the peer's state, from which it answers
 * synchronous calls such as `members()`.
 */
import type { Channel, Origin } from '../../../dynamo/ports/origin.ts'
import { CallerGone } from '../../engine/runtime/caller-gone.ts'
import {
  openSessionChannel,
  reply,
  settle,
  type FollowerMessage,
  type LeaderMessage
} from './channel.ts'
import type { Route } from './route.ts'
import { callTable, frequentEvents, type CallName, type InputOf } from '../service/call-table.ts'
import type { RangePatch } from '../../sync/watch/patches.ts'
import { forAnotherTab } from './carried-patches.ts'

/**
 * The number of one-second ticks without a message from the follower after which its session is
 * closed. The limit is lower while an update waits for the follower's function, because all other
 * updates of that key wait too.
 */
const silentTicksMax = { idle: 10, updating: 2 } as const

export class LeaderSession {
  readonly #channel: Channel<LeaderMessage>
  readonly #route: Route
  readonly #closed: () => void
  /**
   * The follower's open calls, by id. `keyToFinish` is set for a write that outlives the session.
   */
  readonly #calls = new Map<
    number,
    { readonly controller: AbortController; readonly keyToFinish: Uint8Array | undefined }
  >()
  /** The questions that the follower has not answered, by id. `name` is that of the asking call. */
  readonly #questions = new Map<number, PromiseWithResolvers<unknown> & { readonly name: string }>()
  #sendingStateCopy: Promise<void> | undefined
  #lastId = 0
  #silentTicks = 0
  #isClosed = false

  constructor(origin: Origin, name: string, route: Route, closed: () => void) {
    this.#route = route
    this.#closed = closed
    this.#channel = openSessionChannel(origin, name, (message: FollowerMessage) =>
      this.#receive(message)
    )
    void this.#sendStateCopy()
  }

  tick(): void {
    const isUpdating = [...this.#questions.values()].some(
      ({ name }) => name === 'update' || name === 'batch'
    )
    if (++this.#silentTicks > silentTicksMax[isUpdating ? 'updating' : 'idle']) this.close()
    // The follower may have sent a ping that is waiting here behind thousands of other messages. It
    // would get no answer, and take this tab for hanging. So it gets a sign of life unasked.
    else if (this.#silentTicks > 1) this.sayAlive()
  }

  sayAlive(): void {
    this.#channel.post({ type: 'alive' })
  }

  close(): void {
    this.#channel.post({ type: 'close' })
    this.#channel.close()
    this.#isClosed = true
    for (const { controller, keyToFinish } of this.#calls.values()) {
      const abort = (): void => controller.abort(new CallerGone())
      // The follower is gone, but may have shown this write to its user, so the write must not be
      // lost. `hurry` makes it stop waiting for the owners, and stores it in the outbox. Only then
      // is the call aborted.
      if (keyToFinish === undefined) abort()
      else
        this.#route.call('hurry', [keyToFinish], { back: async () => undefined }).then(abort, abort)
    }
    for (const question of this.#questions.values()) question.reject(new CallerGone())
    this.#closed()
  }

  #receive(message: FollowerMessage): void {
    this.#silentTicks = 0
    switch (message.type) {
      case 'call':
        return void reply(this.#channel, message.id, () =>
          this.#serve(message.id, message.name, message.input)
        )
      case 'abort':
        return this.#calls.get(message.id)?.controller.abort()
      case 'ping':
        return void this.#sendStateCopy()
      case 'close':
        return this.close()
      default:
        settle(this.#questions.get(message.id), message)
        this.#questions.delete(message.id)
    }
  }

  async #serve(call: number, name: CallName, input: readonly unknown[]): Promise<unknown> {
    const controller = new AbortController()
    const { signal } = controller
    // The follower usually gets a fresh copy of the peer's state before each answer. That would
    // cost too much for *frequent* calls and events, such as a `put`, so they go without it.
    const isFrequent =
      name === 'listen' ? frequentEvents.test(String(input[0])) : callTable[name].isFrequent
    // The running call uses `back` to send the follower a question, and to wait for the answer.
    const back = async (asked: unknown): Promise<unknown> => {
      // The state goes before the question. Say that the question is the event that Ben has joined.
      // The follower's listener may call `members()`, and must find Ben there.
      if (!isFrequent) await this.#sendStateCopy()
      if (signal.aborted || this.#isClosed) throw new CallerGone()
      const question = name === 'watchList' ? forAnotherTab(asked as RangePatch) : asked
      const answer = { ...Promise.withResolvers(), name }
      this.#channel.post({ type: 'back', id: ++this.#lastId, call, question })
      this.#questions.set(this.#lastId, answer)
      return answer.promise
    }
    this.#calls.set(call, { controller, keyToFinish: keyToFinishOf(name, input) })
    try {
      return await this.#route.call(name, input, { signal, back })
    } finally {
      this.#calls.delete(call)
      if (!isFrequent) await this.#sendStateCopy()
    }
  }

  /** Sends the follower a copy of the peer's state, once for all events of a step. */
  #sendStateCopy(): Promise<void> {
    this.#sendingStateCopy ??= Promise.resolve().then(() => {
      this.#sendingStateCopy = undefined
      this.#channel.post({ type: 'state', stateCopy: this.#route.stateCopy })
    })
    return this.#sendingStateCopy
  }
}

/**
 * The key of a write that can be finished without its caller: a put, a delete, or an update whose
 * result the follower has already computed and shown.
 */
function keyToFinishOf(name: CallName, input: readonly unknown[]): Uint8Array | undefined {
  const [key, , , shown] = input as InputOf<'update'>
  return name === 'put' || name === 'delete' || (name === 'update' && shown !== undefined)
    ? key
    : undefined
}
