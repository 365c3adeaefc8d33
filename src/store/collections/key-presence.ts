/**
 * Presence while an owner speaks only wire version 1, and so can host no room. Visitors then meet as the pages of that version do: each
 * writes heartbeat counters into the room's key, as in the failure detector of van Renesse et al. (1998).
 *
 * A visitor is here while its counter keeps rising, timed on the reader's monotonic clock. Each write leaves out the silent ones, so there
 * are no tombstones. The cost grows with the square of the visitors, and whoever may write the key can name any peer id in it.
 */
import { isStoreError } from '../../core/errors.ts'
import { presenceBytesMax } from '../../core/limits.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Peer } from '../api/peer.ts'
import type { GetResult } from '../api/requests.ts'
import { utf8Bytes } from '../runtime/text.ts'

/** The time between heartbeats, the least time between writes, and the silence after which a visitor is gone. */
const presenceMs = { beat: 2000, tick: 200, silence: 7000 } as const
/** Other visitors that are followed in the key. Further ones are not shown until some leave. */
const othersMax = 128

/** What a visitor says about itself. */
export interface Own {
  readonly name: string
  readonly state: unknown
}

export interface Somebody extends Own {
  readonly id: string
  readonly peerId: string
}

/** A visitor that has left has no name. */
interface Heartbeat extends Omit<Somebody, keyof Own>, Partial<Own> {
  readonly count: number
}

export interface KeyVisitParts {
  readonly peer: Peer
  readonly clock: Clock
}

export class KeyVisit {
  /** True while the ticket does not allow reading the key. */
  isRefused = false
  readonly #parts: KeyVisitParts
  readonly #key: Uint8Array
  readonly #id: string
  readonly #changed: () => void
  readonly #ended = new AbortController()
  /** A heartbeat that was seen only once may be days old, so its visitor is not alive yet. */
  readonly #others = new Map<string, { readonly beat: Heartbeat; readonly atMs: number; readonly isAlive: boolean }>()
  #own: Own | undefined
  #count: number
  #dueMs = 0
  #watchDueMs = 0
  #isListed = false
  #writing: Promise<void> | undefined
  #cancel: () => void

  /** `changed` is called when {@link others} may give something new. */
  constructor(parts: KeyVisitParts, key: Uint8Array, id: string, changed: () => void) {
    this.#parts = parts
    this.#key = key
    this.#id = id
    this.#changed = changed
    // A visitor may meet in the key again during one stay, and its counter must go on rising.
    this.#count = Math.floor(parts.clock.monotonicMs())
    this.#cancel = parts.clock.schedule(0, () => this.#tick())
  }

  set(own: Own | undefined): void {
    this.#own = own
    this.#dueMs = 0
  }

  others(): readonly Somebody[] {
    return this.#alive().flatMap(({ id, peerId, name, state }) => (name === undefined ? [] : [{ id, peerId, name, state }]))
  }

  end(): void {
    if (this.#ended.signal.aborted) return
    this.#ended.abort()
    this.#cancel()
    this.#own = undefined
    void this.#sayGoodbye()
  }

  async #sayGoodbye(): Promise<void> {
    await this.#writing
    if (this.#isListed) await this.#beat()
  }

  /** A watch that was refused is started again, because the grant may come back. */
  async #watch(): Promise<void> {
    const { peer, clock } = this.#parts
    this.#watchDueMs = Number.POSITIVE_INFINITY
    try {
      for await (const change of peer.watch(this.#key, { signal: this.#ended.signal })) this.#hear(change)
    } catch (error) {
      this.isRefused = isStoreError(error) && error.code === 'ERR_FORBIDDEN'
    }
    this.#watchDueMs = clock.monotonicMs() + presenceMs.beat
  }

  #tick(): void {
    const { clock } = this.#parts
    this.#cancel = clock.schedule(presenceMs.tick, () => this.#tick())
    if (clock.monotonicMs() >= this.#watchDueMs) void this.#watch()
    this.#changed()
    if (this.#writing !== undefined || clock.monotonicMs() < this.#dueMs || (this.#own === undefined && !this.#isListed)) return
    this.#dueMs = clock.monotonicMs() + presenceMs.beat
    this.#writing = this.#beat().finally(() => (this.#writing = undefined))
  }

  async #beat(): Promise<void> {
    const { peer } = this.#parts
    try {
      if (peer.status().state === 'isolated') return
      const read = await peer.get(this.#key)
      this.#hear(read)
      // A heartbeat that was seen only once is not passed on, or those of departed visitors would circulate for ever.
      const others = this.#alive()
      const own: Heartbeat = { id: this.#id, peerId: peer.peerId, count: ++this.#count, ...this.#own }
      this.#isListed = own.name !== undefined
      // A write that names `w` goes to the owners at once or fails, and does not wait in the outbox.
      await peer.put(this.#key, read.context, JSON.stringify([own, ...others]), { w: 1 })
    } catch {
      // The next heartbeat replaces this one.
    }
  }

  #hear({ texts, from }: Pick<GetResult, 'texts' | 'from'>): void {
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
    for (const [id, { atMs }] of this.#others) if (!beats.has(id) && !this.#isRecent(atMs)) this.#others.delete(id)
    for (const [id, beat] of beats) {
      const known = this.#others.get(id)
      if (known === undefined ? this.#others.size >= othersMax : beat.count <= known.beat.count) continue
      this.#others.set(id, { beat, atMs: this.#parts.clock.monotonicMs(), isAlive: known !== undefined })
      // Answer a newcomer at once, so that both soon see a counter rise.
      if (known?.isAlive !== true) this.#dueMs = 0
    }
    this.#changed()
  }

  #isRecent(atMs: number): boolean {
    return this.#parts.clock.monotonicMs() - atMs < presenceMs.silence
  }

  #alive(): readonly Heartbeat[] {
    return [...this.#others.values()].filter(({ isAlive, atMs }) => isAlive && this.#isRecent(atMs)).map(({ beat }) => beat)
  }
}

/** Anything else in the key is ignored, and gone with the next heartbeat. */
export function heartbeatsOf(text: string | undefined): readonly Heartbeat[] {
  try {
    return (JSON.parse(text ?? '') as readonly Heartbeat[]).filter(
      beat =>
        [beat.id, beat.peerId, beat.name === undefined ? '' : beat.name].every(part => typeof part === 'string') &&
        Number.isSafeInteger(beat.count) &&
        utf8Bytes(JSON.stringify(beat)) <= 2 * presenceBytesMax
    )
  } catch {
    return []
  }
}
