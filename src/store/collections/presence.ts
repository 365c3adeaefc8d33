/**
 * Who is in a room: heartbeat counters, as in the failure detector of van Renesse et al. (1998), in one key per room.
 *
 * A visitor is here while its counter keeps rising, timed on the reader's monotonic clock. So wall clocks do not matter, and visitors
 * need no connection to each other. Each write leaves out the silent ones, so there are no tombstones.
 */
import { toHex } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { presenceBytesMax, visitorsMax } from '../../core/limits.ts'
import type { GetResult } from '../api/requests.ts'
import type { Presence, Visitor } from '../api/presence.ts'
import { compare } from './data-types/dot-store.ts'
import { keyBytes, presencePrefix } from '../input/key-input.ts'
import { live } from '../runtime/live.ts'
import { kindOf, utf8Bytes } from '../runtime/text.ts'
import { jsonCopy } from './formats.ts'
import type { Peer } from '../api/peer.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Random } from '../../ports/random.ts'

/** The time between heartbeats, the least time between writes, and the silence after which a visitor is gone. */
const presenceMs = { beat: 2000, tick: 200, silence: 7000 } as const

/** A visitor that has left has no name. */
interface Heartbeat {
  readonly id: string
  readonly peerId: string
  readonly count: number
  readonly name?: string
  readonly state?: unknown
}

interface VisitParts {
  readonly peer: Peer
  readonly clock: Clock
  readonly random: Random
}

type Own = Pick<Heartbeat, 'name' | 'state'>

export function presenceOf<State>(parts: VisitParts, room: string): Presence<State> {
  if (typeof room !== 'string') throw new StoreError('ERR_KEY_TYPE', `the name of a room must be a string, got ${kindOf(room)}.`)
  const key = keyBytes(presencePrefix + room)
  let own: Own = {}
  let visit: Visit | undefined
  return {
    ...live<readonly Visitor<State>[]>([], (set, signal) => {
      visit = new Visit(parts, key, signal, visitors => set(visitors as readonly Visitor<State>[]))
      visit.set(own)
    }),
    set: given => {
      const { name, state } = jsonCopy(given ?? { name: '', state: undefined })
      if (typeof name !== 'string') throw new StoreError('ERR_VALUE_TYPE', `the name of a visitor must be a string, got ${kindOf(name)}.`)
      if (utf8Bytes(JSON.stringify([name, state])) > presenceBytesMax)
        throw new StoreError(
          'ERR_VALUE_TOO_LARGE',
          `A visitor's name and state may have ${presenceBytesMax} bytes. Put the rest into a collection.`
        )
      own = given === undefined ? {} : { name, state }
      visit?.set(own)
    }
  }
}

/** One stay in a room, until its signal aborts or the peer stops. */
class Visit {
  readonly #parts: VisitParts
  readonly #key: Uint8Array
  readonly #tell: (visitors: readonly Visitor<unknown>[]) => void
  readonly #id: string
  /** A heartbeat that was seen only once may be days old, so its visitor is not alive yet. */
  readonly #others = new Map<string, { readonly beat: Heartbeat; readonly atMs: number; readonly isAlive: boolean }>()
  #own: Own = {}
  #count = 0
  #dueMs = 0
  #isListed = false
  #writing: Promise<void> | undefined
  #shown = ''
  #cancel: () => void = () => undefined

  constructor(parts: VisitParts, key: Uint8Array, signal: AbortSignal, tell: (visitors: readonly Visitor<unknown>[]) => void) {
    this.#parts = parts
    this.#key = key
    this.#tell = tell
    this.#id = toHex(parts.random.bytes(8))
    void this.#run(signal)
  }

  set(own: Own): void {
    if (JSON.stringify(own) !== JSON.stringify(this.#own)) this.#dueMs = 0
    this.#own = own
    this.#show()
  }

  async #run(signal: AbortSignal): Promise<void> {
    this.#tick()
    try {
      for await (const change of this.#parts.peer.watch(this.#key, { signal })) this.#hear(change)
    } catch {
      // The peer does not run, so nobody is here.
    }
    this.#cancel()
    await this.#writing
    this.#own = {}
    if (this.#isListed) await this.#beat()
    this.#tell([])
  }

  #tick(): void {
    const { clock } = this.#parts
    this.#cancel = clock.schedule(presenceMs.tick, () => this.#tick())
    this.#show()
    if (this.#writing !== undefined || clock.monotonicMs() < this.#dueMs || (this.#own.name === undefined && !this.#isListed)) return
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
      await peer.put(this.#key, read.context, JSON.stringify([own, ...others]))
    } catch {
      // The next heartbeat replaces this one.
    }
  }

  #hear({ texts, from }: Pick<GetResult, 'texts' | 'from'>): void {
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
      if (known === undefined ? this.#others.size >= visitorsMax : beat.count <= known.beat.count) continue
      this.#others.set(id, { beat, atMs: this.#parts.clock.monotonicMs(), isAlive: known !== undefined })
      // Answer a newcomer at once, so that both soon see a counter rise.
      if (known?.isAlive !== true) this.#dueMs = 0
    }
    this.#show()
  }

  #isRecent(atMs: number): boolean {
    return this.#parts.clock.monotonicMs() - atMs < presenceMs.silence
  }

  #alive(): readonly Heartbeat[] {
    return [...this.#others.values()].filter(({ isAlive, atMs }) => isAlive && this.#isRecent(atMs)).map(({ beat }) => beat)
  }

  #show(): void {
    const visitors = [{ id: this.#id, peerId: this.#parts.peer.peerId, ...this.#own }, ...this.#alive()]
      .flatMap(({ id, peerId, name, state }) => (name === undefined ? [] : [{ id, peerId, name, state, self: id === this.#id }]))
      .sort((a, b) => compare(a.name, b.name) || compare(a.id, b.id))
    const before = this.#shown
    this.#shown = JSON.stringify(visitors)
    if (this.#shown !== before) this.#tell(visitors)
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
