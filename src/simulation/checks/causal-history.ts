/**
 * The reference model that the simulator's safety checks compare a cluster with. It records every
 * write that a simulated client has made, and the whole set of writes that this client had seen
 * before. A write must supersede exactly those.
 *
 * The model uses no vector clocks and no dots, on purpose. A write is known by its request id, and
 * what its client had seen follows from the values that the client has read, never from a context.
 * So a cluster whose contexts are wrong cannot mislead the model too.
 */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import { seenWritesMax } from '../../dynamo/core/limits.ts'

/**
 * What a client knows about a write of its own. `'open'` has no answer yet. `'uncertain'` may or
 * may not last, as after a timeout. For `'refused'`, the client was told that nothing was written.
 */
export type WriteState = 'open' | 'acknowledged' | 'uncertain' | 'refused'

const NOBODY: ReadonlyMap<PeerId, number> = new Map()

export interface TrueWrite {
  readonly request: RequestId
  readonly key: string
  /** `undefined` deletes. */
  readonly value: string | undefined
  /** All writes that its client had seen, directly or through others. */
  readonly seen: ReadonlySet<RequestId>
  /** How many of those its context could name by their request ids. */
  readonly namesMax: number
  state: WriteState
  /**
   * The peers that have acknowledged the write, each with the virtual time in milliseconds at which
   * the client first heard of that peer's acknowledgement.
   */
  acknowledgedBy: ReadonlyMap<PeerId, number>
}

export class CausalHistory {
  readonly #writes = new Map<RequestId, TrueWrite>()
  readonly #byKey = new Map<string, TrueWrite[]>()

  /**
   * Records that a client begins a write. `seen` must have the writes that the client has read, and
   * all that their writers had seen. {@link pastOf} gives such a set. `markers` counts the expiry
   * markers in the client's context, each of which takes the place of a request id.
   */
  begin(
    request: RequestId,
    key: string,
    value: string | undefined,
    seen: ReadonlySet<RequestId>,
    markers = 0
  ): TrueWrite {
    const write: TrueWrite = {
      request,
      key,
      value,
      seen,
      namesMax: seenWritesMax - markers,
      state: 'open',
      acknowledgedBy: NOBODY
    }
    this.#writes.set(request, write)
    const ofKey = this.#byKey.get(key)
    if (ofKey === undefined) this.#byKey.set(key, [write])
    else ofKey.push(write)
    return write
  }

  get(request: RequestId): TrueWrite | undefined {
    return this.#writes.get(request)
  }

  /** Writes of a key. */
  of(key: string): readonly TrueWrite[] {
    return this.#byKey.get(key) ?? []
  }

  /** These writes and all that their clients had seen. */
  pastOf(requests: Iterable<RequestId>): Set<RequestId> {
    const past = new Set<RequestId>()
    for (const request of requests) {
      past.add(request)
      for (const earlier of this.get(request)?.seen ?? []) past.add(earlier)
    }
    return past
  }

  /**
   * Of these writes, those that none of the others had seen: what a key must show when it holds
   * exactly these.
   */
  maximal(requests: Iterable<RequestId>): ReadonlySet<RequestId> {
    const all = [...requests]
    const superseded = new Set(this.superseded(all))
    return new Set(all.filter(request => !superseded.has(request)))
  }

  /**
   * True if a context may have had no space to name this write by its request id. The write may
   * then reappear if it is retried, or if a second coordinator has stored it. Either `seenWritesMax`
   * writes have followed it, or a writer who had seen it could fill its context with later and
   * concurrent writes.
   */
  mayBeUnnamed(request: RequestId): boolean {
    const write = this.get(request)
    if (write === undefined) return false
    const writes = this.of(write.key)
    const past = this.pastOf([request])
    return (
      writes.length - writes.indexOf(write) > seenWritesMax ||
      writes.some(
        ({ seen, namesMax }) =>
          seen.has(request) && [...seen].filter(each => !past.has(each)).length >= namesMax
      )
    )
  }

  /** Those of `requests` that another of them has seen. */
  superseded(requests: readonly RequestId[]): readonly RequestId[] {
    return requests.filter(request =>
      requests.some(other => other !== request && this.get(other)?.seen.has(request) === true)
    )
  }
}
