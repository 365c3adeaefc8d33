/**
 * Keeps an action behind the work before it. Ada adds the photo of a receipt, and sends "submit".
 * The action enters the inbox at once, marked as *held*, and back ends leave it alone. When the
 * photo is on the server, the device lifts the mark. Nothing waits for an action, so no circle can
 * form.
 */
import type { DevicePart } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause, type Surroundings } from '../../support/surroundings.ts'
import { until } from '../parts/work.ts'

/** Work that is through so soon is waited for, which spares the write that lifts a mark. */
const momentMs = 20

export class EarlierWork {
  readonly #peer: Peer
  readonly #surroundings: Surroundings
  readonly #inboxKey: Uint8Array

  constructor(peer: Peer, surroundings: Surroundings, inboxKey: Uint8Array) {
    this.#peer = peer
    this.#surroundings = surroundings
    this.#inboxKey = inboxKey
  }

  /** The kinds of the parts that have stored work now. A mark names them, since they open later. */
  kindsWithWork(): readonly string[] {
    const stored = this.#parts().filter(
      ({ name, work }) => name !== undefined && work.snapshot().unsent > 0
    )
    return [...new Set(stored.map(({ kind }) => kind))]
  }

  /** True if the writes and the typed text are on the server now, or in a moment. */
  async areWritesSent(): Promise<boolean> {
    const isIdle = ({ name, work }: DevicePart): boolean =>
      name !== undefined || work.snapshot().unsent === 0
    if (this.#peer.sync().snapshot() === 'on the server' && this.#parts().every(isIdle)) return true
    const over = new AbortController()
    return Promise.race([
      this.sent([], over.signal).then(
        () => !over.signal.aborted,
        () => false
      ),
      pause(this.#surroundings, momentMs, over.signal).then(() => false)
    ]).finally(() => over.abort())
  }

  /** One of these kinds of which this tab has no part. */
  notOpen(kinds: readonly string[]): string | undefined {
    return kinds.find(wanted => this.#parts().every(({ kind }) => kind !== wanted))
  }

  /** Resolves when the writes, the typed text and the present work of these kinds are through. */
  async sent(kinds: readonly string[], signal: AbortSignal): Promise<void> {
    if (kinds.length > 0)
      await until(this.#peer.parts(), () => this.notOpen(kinds) === undefined, signal)
    const parts = this.#parts().filter(
      ({ kind, name }) => name === undefined || kinds.includes(kind)
    )
    await Promise.all(parts.map(async part => part.sent?.(signal)))
    await this.#peer.sent({ except: this.#inboxKey, signal })
  }

  #parts(): readonly DevicePart[] {
    return this.#peer
      .parts()
      .snapshot()
      .filter(part => part.sent !== undefined)
  }
}
