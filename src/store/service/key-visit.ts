/**
 * Presence while an owner speaks only wire version 1, and so can host no room. Visitors then meet
 * as the pages of that version do: each writes heartbeat counters into the room's key, as in the
 * failure detector of van Renesse et al. (1998).
 *
 * A visitor is here while its counter keeps rising, timed on the reader's monotonic clock. Each
 * write leaves out the silent ones, so there are no tombstones. The cost grows with the square of
 * the visitors, and whoever may write the key can name any peer id in it.
 */
import { equalBytes } from '../../core/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { presenceBytesMax } from '../../core/limits.ts'
import type { Clock } from '../../ports/clock.ts'
import type { GetResult } from '../api/requests.ts'
import { utf8Bytes } from '../runtime/text.ts'
import { ownOf, saidBy, type Own } from './said.ts'

/**
 * The time between heartbeats, the least time between writes, and the silence after which a visitor
 * is gone.
 */
const presenceMs = { beat: 2000, tick: 200, silence: 7000 } as const
/** Other visitors that are followed in the key. Further ones are not shown until some leave. */
const othersMax = 128

/** A visitor that has left has no name. */
interface Heartbeat extends Partial<Own> {
  readonly id: string
  readonly peerId: string
  readonly count: number
}

export interface Somebody {
  readonly id: string
  readonly peerId: string
  readonly said: Uint8Array
}

type Contents = Pick<GetResult, 'texts' | 'from' | 'context'>

/** The key of a room, at the running peer. */
export interface RoomKeyCalls {
  readonly clock: Clock
  readonly peerId: string
  isOffline(): boolean
  get(): Promise<Contents>
  /** Goes to the owners at once or fails, and does not wait in the outbox. */
  put(context: Contents['context'], text: string): Promise<unknown>
  watch(signal: AbortSignal): AsyncIterable<Contents>
}

export class KeyVisit {
  /** True while the ticket does not allow reading the key. */
  isRefused = false
  readonly #key: RoomKeyCalls
  readonly #id: string
  readonly #changed: () => void
  readonly #ended = new AbortController()
  /** A heartbeat that was seen only once may be days old, so its visitor is not alive yet. */
  readonly #others = new Map<
    string,
    { readonly beat: Heartbeat; readonly atMs: number; readonly isAlive: boolean }
  >()
  #said: Uint8Array = new Uint8Array()
  #saidAtMs = 0
  #count: number
  #dueMs = 0
  #watchDueMs = 0
  #isListed = false
  #writing: Promise<void> | undefined
  #cancel: () => void

  /** `changed` is called when {@link others} may give something new. */
  constructor(key: RoomKeyCalls, id: string, changed: () => void) {
    this.#key = key
    this.#id = id
    this.#changed = changed
    // A visitor may meet in the key again during one stay, also by way of another leading tab. Its
    // counter must go on rising.
    this.#count = Math.floor(key.clock.wallMs())
    this.#cancel = key.clock.schedule(0, () => this.#tick())
  }

  /**
   * To be called with each answer of the visitor's tab. A tab that no longer answers is taken to
   * have left.
   */
  say(said: Uint8Array): void {
    if (!equalBytes(said, this.#said)) this.#dueMs = 0
    this.#said = said
    this.#saidAtMs = this.#key.clock.monotonicMs()
  }

  others(): readonly Somebody[] {
    return this.#alive().flatMap(({ id, peerId, name, state }) =>
      name === undefined ? [] : [{ id, peerId, said: saidBy({ name, state }) }]
    )
  }

  end(): void {
    if (this.#ended.signal.aborted) return
    this.#ended.abort()
    this.#cancel()
    this.#said = new Uint8Array()
    void this.#sayGoodbye()
  }

  get #own(): Own | undefined {
    return this.#isRecent(this.#saidAtMs) ? ownOf(this.#said) : undefined
  }

  async #sayGoodbye(): Promise<void> {
    await this.#writing
    if (this.#isListed) await this.#beat()
  }

  /** A watch that was refused is started again, because the grant may come back. */
  async #watch(): Promise<void> {
    const { clock } = this.#key
    this.#watchDueMs = Number.POSITIVE_INFINITY
    try {
      for await (const change of this.#key.watch(this.#ended.signal)) this.#hear(change)
    } catch (error) {
      this.isRefused = isStoreError(error) && error.code === 'ERR_FORBIDDEN'
    }
    this.#watchDueMs = clock.monotonicMs() + presenceMs.beat
  }

  #tick(): void {
    const { clock } = this.#key
    this.#cancel = clock.schedule(presenceMs.tick, () => this.#tick())
    if (clock.monotonicMs() >= this.#watchDueMs) void this.#watch()
    this.#changed()
    if (
      this.#writing !== undefined ||
      clock.monotonicMs() < this.#dueMs ||
      (this.#own === undefined && !this.#isListed)
    )
      return
    this.#dueMs = clock.monotonicMs() + presenceMs.beat
    this.#writing = this.#beat().finally(() => (this.#writing = undefined))
  }

  async #beat(): Promise<void> {
    try {
      if (this.#key.isOffline()) return
      const read = await this.#key.get()
      this.#hear(read)
      // A heartbeat that was seen only once is not passed on, or those of departed visitors would
      // circulate for ever.
      const others = this.#alive()
      const own: Heartbeat = {
        id: this.#id,
        peerId: this.#key.peerId,
        count: ++this.#count,
        ...this.#own
      }
      this.#isListed = own.name !== undefined
      await this.#key.put(read.context, JSON.stringify([own, ...others]))
    } catch {
      // The next heartbeat replaces this one.
    }
  }

  #hear({ texts, from }: Contents): void {
    this.isRefused &&= from === 'kept'
    // A kept copy may be old, and the owners' answer would then look like new heartbeats.
    if (from === 'kept' && this.#others.size === 0) return
    const beats = new Map(
      texts
        .flatMap(heartbeatsOf)
        .sort((a, b) => a.count - b.count)
        .map(beat => [beat.id, beat])
    )
    beats.delete(this.#id)
    for (const [id, { atMs }] of this.#others)
      if (!beats.has(id) && !this.#isRecent(atMs)) this.#others.delete(id)
    for (const [id, beat] of beats) {
      const known = this.#others.get(id)
      if (known === undefined ? this.#others.size >= othersMax : beat.count <= known.beat.count)
        continue
      this.#others.set(id, {
        beat,
        atMs: this.#key.clock.monotonicMs(),
        isAlive: known !== undefined
      })
      // Answer a newcomer at once, so that both soon see a counter rise.
      if (known?.isAlive !== true) this.#dueMs = 0
    }
    this.#changed()
  }

  #isRecent(atMs: number): boolean {
    return this.#key.clock.monotonicMs() - atMs < presenceMs.silence
  }

  #alive(): readonly Heartbeat[] {
    return [...this.#others.values()]
      .filter(({ isAlive, atMs }) => isAlive && this.#isRecent(atMs))
      .map(({ beat }) => beat)
  }
}

/** Anything else in the key is ignored, and gone with the next heartbeat. */
export function heartbeatsOf(text: string | undefined): readonly Heartbeat[] {
  try {
    return (JSON.parse(text ?? '') as readonly Heartbeat[]).filter(
      beat =>
        [beat.id, beat.peerId, beat.name === undefined ? '' : beat.name].every(
          part => typeof part === 'string'
        ) &&
        Number.isSafeInteger(beat.count) &&
        utf8Bytes(JSON.stringify(beat)) <= 2 * presenceBytesMax
    )
  } catch {
    return []
  }
}
