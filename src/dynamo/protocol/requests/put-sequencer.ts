/**
 * A reorder buffer, which keeps the order of a device's pipelined puts at their coordinator.
 * `replica-server.ts` passes forwarded puts through it.
 *
 * A device sends later writes without waiting for the answers to earlier ones. Each has a sequence
 * number (`turn` on the wire), and lists in `after` the numbers of the puts that must precede it. A
 * put begins only when this coordinator has acknowledged all of those.
 *
 * Say that Ada's phone sends a large photo as put 1, and a caption as put 2, after 1. The caption
 * arrives first, and waits here. If the photo is acknowledged, the caption begins. If the photo
 * fails, or does not arrive soon, the caption is refused without being tried.
 */
import { RecentMap } from '../../core/containers/recent-map.ts'
import { assert } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rememberedRequestsMax, waitingPutBytesMax } from '../../core/limits.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import { waits } from '../partition/routing.ts'
import { type MessageOf, type PutAnswer, nothingWritten } from '../wire/messages.ts'

type Put = MessageOf<'forward-put'>

/** The bytes that a waiting put is charged against the buffer's limit, beside its key and value. */
const putBytes = 4096
/**
 * The answer to a put that was not started. `overloaded` tells the device that nothing was done,
 * and that it may try again.
 */
const notTried: PutAnswer = { ...nothingWritten, status: 'overloaded' }

interface SequencedPut {
  /**
   * An `expected` put has not arrived, because a later put has overtaken it, as a small one may
   * overtake a large one. An `open` put has arrived, and is not answered yet.
   */
  state: 'expected' | 'open' | 'acknowledged' | 'failed'
  /** The timers that wake the puts after this one. */
  readonly waiting: Set<Timer>
}

export class PutSequencer extends Machine<{ readonly io: Io }> {
  /** The recent puts, by `sender/number`. */
  readonly #puts = new RecentMap<string, SequencedPut>(rememberedRequestsMax)
  #waitingBytes = 0

  /**
   * Calls `start` once the puts before this one are acknowledged. The put that `start` gets has its
   * timeout reduced by the time that it has waited here.
   */
  inOrder(
    from: PeerId,
    put: Put,
    reply: (answer: PutAnswer) => void,
    start: (put: Put, reply: (answer: PutAnswer) => void) => void
  ): void {
    const predecessors = put.after.map(number => `${from}/${number}`)
    const current = this.#arrived(`${from}/${put.turn}`)
    const answered = (answer: PutAnswer): void => {
      reply(answer)
      this.#end(current, answer.status === 'ok' ? 'acknowledged' : 'failed')
    }
    const bytes = putBytes + put.key.length + (put.value?.length ?? 0)
    const sinceMs = this.nowMs
    const tryStart = (): void => {
      assert(current.state === 'open', 'a put that was answered does not begin')
      const missing = predecessors.find(key => this.#puts.get(key)?.state !== 'acknowledged')
      const timeoutMs = Math.floor(put.timeoutMs - (this.nowMs - sinceMs))
      if (timeoutMs < 1) return answered(notTried)
      if (missing === undefined) return start({ ...put, timeoutMs }, answered)
      const sequenced = this.#puts.get(missing) ?? this.#expect(missing)
      if (sequenced.state === 'failed' || this.#waitingBytes + bytes > waitingPutBytesMax)
        return answered(notTried)
      this.#waitingBytes += bytes
      // Wait for the first missing predecessor. `#end` fires this timer early when that put ends,
      // and `tryStart` then looks again. Otherwise it fires at the timeout, so even puts that name
      // each other in `after` do not wait for ever.
      const timer = new Timer(this.io, () => {
        sequenced.waiting.delete(timer)
        this.#waitingBytes -= bytes
        assert(this.#waitingBytes >= 0, 'a waiting put gives its room back once')
        tryStart()
      })
      sequenced.waiting.add(timer)
      timer.after(timeoutMs)
    }
    tryStart()
  }

  /**
   * Marks a put as open. If it was expected, its placeholder is kept, with the puts that wait for
   * it. If the same number has arrived before, this attempt gets a new entry, so that the end of
   * the earlier attempt cannot change its state.
   */
  #arrived(name: string): SequencedPut {
    const known = this.#puts.get(name)
    const sequenced: SequencedPut =
      known?.state === 'expected' ? known : { state: 'open', waiting: new Set() }
    sequenced.state = 'open'
    this.#puts.set(name, sequenced)
    return sequenced
  }

  /**
   * Adds a placeholder for a put that has not arrived. Unless that put arrives soon, it counts as
   * failed, and the puts that wait for it are refused.
   */
  #expect(name: string): SequencedPut {
    const sequenced: SequencedPut = { state: 'expected', waiting: new Set() }
    this.#puts.set(name, sequenced)
    this.io.at(this.nowMs + waits.replyMs, () => {
      if (sequenced.state === 'expected') this.#end(sequenced, 'failed')
    })
    return sequenced
  }

  /**
   * Records how a put has ended, and wakes the puts that wait for it. They are woken by timers and
   * not called directly, or a long chain of puts would be worked off in one deep recursion.
   */
  #end(sequenced: SequencedPut, state: 'acknowledged' | 'failed'): void {
    sequenced.state = state
    for (const timer of sequenced.waiting) timer.at(this.nowMs)
  }
}
