/**
 * A reference model of the guarantees to callers: which writes were acknowledged, and which of them
 * a read must show. It knows no rings, clocks or copies: a write is there until somebody who had
 * seen it wrote the key again.
 */
import type { PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import type { StoredRecord } from '../../../src/dynamo/core/versions/record.ts'
import {
  CausalHistory,
  type TrueWrite,
  type WriteState
} from '../../../src/simulation/checks/causal-history.ts'
import type { GetAnswer, PutAnswer } from '../../../src/simulation/cluster/client-call.ts'

export class AcknowledgedWrites {
  readonly problems: string[] = []
  /** True if a replaced or deleted value is there at the end. */
  hasReturned = false
  readonly #history = new CausalHistory()
  readonly #all: TrueWrite[] = []
  /** Requests that were sent more than once. */
  readonly #repeated = new Set<RequestId>()
  /** Writes that were not yet on the disks of all owners when a disk was lost. */
  readonly #exposed = new Set<RequestId>()
  /**
   * Since when the cluster has been at rest with nothing but joins and leaves after it; `undefined`
   * once something else has happened.
   */
  #calmSinceMs: number | undefined = 0
  /** Writes that were acknowledged before this time are on the disks of all owners. */
  #lastRestMs = 0
  readonly #forgetsGraves: boolean

  /** Without graves, a deleted value may return. No acknowledged write may be lost even then. */
  constructor(forgetsGraves: boolean) {
    this.#forgetsGraves = forgetsGraves
  }

  begin(
    request: RequestId,
    key: string,
    value: string | undefined,
    seen: ReadonlySet<RequestId>
  ): TrueWrite {
    const write = this.#history.begin(request, key, value, seen)
    this.#all.push(write)
    return write
  }

  /** A caller sends a request again. */
  repeats(write: TrueWrite): void {
    this.#repeated.add(write.request)
    if (write.state === 'refused') write.state = 'open'
  }

  answered(write: TrueWrite, answer: PutAnswer, nowMs: number): void {
    if (answer.status === 'ok') {
      write.acknowledgedBy = new Map([
        ...answer.acknowledged.map(peer => [peer, nowMs] as const),
        ...write.acknowledgedBy
      ])
      write.state = 'acknowledged'
    } else
      write.state = stateAfterFailure(
        write.state,
        answer.mayHaveHappened || this.#repeated.has(write.request)
      )
  }

  /** All writes that a reader of this record has seen, directly or through others. */
  seenIn(record: StoredRecord): ReadonlySet<RequestId> {
    return this.#history.pastOf(record.siblings.map(({ request }) => request))
  }

  /**
   * Peers are away or cut off: reads and writes may miss each other until the cluster is at rest
   * again.
   */
  disturbed(): void {
    this.#calmSinceMs = undefined
  }

  /**
   * Records a disk loss. No other may follow until the cluster has settled: two acknowledgements
   * only survive one loss.
   */
  lostDisk(): void {
    this.disturbed()
    for (const write of this.#all) if (!this.#isAtRest(write)) this.#exposed.add(write.request)
  }

  /**
   * All peers run, are connected, and have handed over what they owed, including everything that
   * was acknowledged before `sinceMs`.
   */
  rested(sinceMs: number, nowMs: number): void {
    this.#lastRestMs = sinceMs
    this.#calmSinceMs = nowMs
  }

  /**
   * Checks a read. Without faults it must see every acknowledged write, because R + W > N.
   * Otherwise it may be stale, but must not report a key that all owners hold as absent.
   * `isEvicted` means that owners may have been evicted along with their keys.
   */
  read(
    key: string,
    by: PeerId,
    { from, r, replied, values }: GetAnswer,
    begunAtMs: number,
    isEvicted: boolean
  ): void {
    if (from !== 'owners' || r < 2) return
    const isCalm = this.#calmSinceMs !== undefined && begunAtMs >= this.#calmSinceMs
    if (!isCalm && (isEvicted || values.length > 0)) return
    for (const write of this.#missingIn(key, values)) {
      const isExpected = isCalm
        ? write.acknowledgedBy.size > 1 && acknowledgedAtMs(write) < begunAtMs
        : this.#isAtRest(write)
      if (isExpected)
        this.problems.push(
          `${isCalm ? 'STALE' : 'NOTHING'}: ${by} reads ${key} from ${replied.join()} without ${nameOf(write)}`
        )
    }
  }

  /** What a key holds at the end, when everything is at rest. */
  finalState(key: string, values: readonly string[]): void {
    for (const write of this.#missingIn(key, values))
      this.problems.push(`LOST: ${key} ends without ${nameOf(write)}`)
    if (new Set(values).size < values.length)
      this.problems.push(`TWICE: ${key} ends with ${values.map(shortened).join(', ')}`)
    for (const value of values) {
      const write = this.#history.of(key).find(each => each.value === value)
      if (write === undefined || write.state === 'refused')
        this.problems.push(`INVENTED: ${key} ends with ${shortened(value)}`)
      else this.#checkReplaced(write)
    }
  }

  #checkReplaced(write: TrueWrite): void {
    const writes = this.#history.of(write.key)
    const isRepeated = this.#repeated.has(write.request)
    if (isRepeated && this.#history.mayBeUnnamed(write.request)) return
    const replacing = writes.filter(
      ({ state, seen }) => state === 'acknowledged' && seen.has(write.request)
    )
    const later = replacing.find(each => !this.#mayBeLost(each))
    if (later === undefined) return
    this.hasReturned = true
    if (!this.#forgetsGraves || replacing.every(({ value }) => value !== undefined))
      this.problems.push(
        `RETURNED: ${write.key} ends with ${nameOf(write)}, which was replaced by ${nameOf(later)}`
      )
  }

  /**
   * Acknowledged values missing from `values`. A value seen by a write of unknown outcome may be
   * missing.
   */
  #missingIn(key: string, values: readonly string[]): readonly TrueWrite[] {
    const writes = this.#history.of(key)
    return writes.filter(
      write =>
        write.state === 'acknowledged' &&
        write.value !== undefined &&
        !values.includes(write.value) &&
        !this.#mayBeLost(write) &&
        writes.findLast(other => other.state !== 'refused' && other.seen.has(write.request)) ===
          undefined
    )
  }

  #isAtRest(write: TrueWrite): boolean {
    return write.state === 'acknowledged' && acknowledgedAtMs(write) < this.#lastRestMs
  }

  /** True for a write that was on one disk alone when a disk was lost. */
  #mayBeLost(write: TrueWrite): boolean {
    return this.#exposed.has(write.request) && write.acknowledgedBy.size < 2
  }
}

function stateAfterFailure(before: WriteState, mayHaveHappened: boolean): WriteState {
  if (before === 'acknowledged' || before === 'uncertain') return before
  return mayHaveHappened ? 'uncertain' : 'refused'
}

function acknowledgedAtMs({ acknowledgedBy }: TrueWrite): number {
  return Math.min(...acknowledgedBy.values())
}

function nameOf({ value, acknowledgedBy }: TrueWrite): string {
  const name = value === undefined ? 'a delete' : shortened(value)
  const who = [...acknowledgedBy].map(([peer, atMs]) => `${peer} at ${(atMs / 1000).toFixed(1)} s`)
  return who.length === 0 ? name : `${name}, acknowledged by ${who.join(', ')}`
}

/** Some values are long, and end with dots. */
function shortened(value: string): string {
  return value.replace(/\.+$/, '')
}
