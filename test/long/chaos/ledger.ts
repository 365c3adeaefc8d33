/**
 * What was written and acknowledged, and what each write had seen: the ground truth that the
 * cluster is checked against at the end.
 *
 * A read names the writes that it shows, because each value begins with the name of its write; so
 * what a write has seen follows from values that were shown, never from a context. Deletes are
 * different: a read of a deleted key does not show which delete it was. So a delete is checked by
 * its effect: nothing that it had seen may be there at the end.
 */
import { randomBytes } from 'node:crypto'
import { emptyContext } from '../../../src/dynamo/core/versions/causal-context.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { formatDot } from '../../../src/dynamo/core/versions/dot.ts'
import { requestOf, type Actor, type RequestId } from '../../../src/dynamo/core/identifiers.ts'
import {
  nothingSuperseded,
  type Sibling,
  type WholeRecord
} from '../../../src/dynamo/core/versions/record.ts'
import { CausalHistory, type TrueWrite } from '../../../src/simulation/checks/causal-history.ts'
import { SafetyChecks } from '../../../src/simulation/checks/safety-checks.ts'
import type { SiblingInfo } from '../../../src/entry/nodejs.ts'

/**
 * Digits at the start of a value that name its write. The other digits of the request id are
 * derived from the value.
 */
const nameDigits = 24

export class Ledger {
  readonly #history = new CausalHistory()
  readonly #checks: SafetyChecks
  readonly #keys = new Set<string>()
  readonly #deletes = new Map<string, TrueWrite[]>()
  readonly #answeredDeletes = new Set<TrueWrite>()
  readonly #dots = new Map<RequestId, Set<string>>()
  readonly #session = randomBytes(8).toString('hex')
  readonly #found: (problem: string) => void
  #requests = 0
  /** Acknowledged writes, deletes included. */
  acknowledged = 0
  /** Acknowledged writes that are missing, and deletes whose values are back. */
  lost = 0
  /**
   * Missing acknowledged writes that only an unanswered delete had seen. The ledger cannot tell
   * whether they were lost or deleted.
   */
  unknowable = 0

  /** `found` is called for each problem. */
  constructor(found: (problem: string) => void) {
    this.#found = found
    this.#checks = new SafetyChecks(this.#history, found)
  }

  get keys(): ReadonlySet<string> {
    return this.#keys
  }

  /** A write begins; its value begins with its name. `undefined` deletes. */
  begin(key: string, filler: string | undefined, seen: ReadonlySet<RequestId>): TrueWrite {
    const name = `${this.#session}${(++this.#requests).toString(16).padStart(8, '0')}`
    const text = filler === undefined ? undefined : `${name}${filler}`
    const write = this.#history.begin(requestNamed(name, text), key, text, seen)
    this.#keys.add(key)
    if (filler === undefined) this.#deletes.set(key, [...(this.#deletes.get(key) ?? []), write])
    return write
  }

  /** The cluster said that the write is safe. */
  succeeded(write: TrueWrite, dot: string | undefined): void {
    if (write.value === undefined) {
      this.#answeredDeletes.add(write)
      // Reads never name a delete, so no later write counts as having seen it.
      write.state = 'uncertain'
    } else write.state = 'acknowledged'
    this.acknowledged++
    if (dot !== undefined) this.#sawDot(write.key, siblingOf(write.request, dot))
  }

  failed(write: TrueWrite, mayHaveHappened: boolean): void {
    if (write.state === 'open') write.state = mayHaveHappened ? 'uncertain' : 'refused'
  }

  /** A read was answered; returns all writes that its reader has seen by it. */
  shown(
    key: string,
    { siblings }: { readonly siblings: readonly Pick<SiblingInfo, 'text' | 'dot'>[] }
  ): ReadonlySet<RequestId> {
    const values = siblings.flatMap(({ text, dot }) =>
      text === undefined
        ? []
        : [siblingOf(requestNamed(text.slice(0, nameDigits), text), dot, text)]
    )
    for (const sibling of values) this.#sawDot(key, sibling)
    this.#checks.shown(key, { context: emptyContext, siblings: values })
    return this.#history.pastOf(values.map(({ request }) => request))
  }

  /** The record that all owners of a key hold at the end. */
  finalState(key: string, record: WholeRecord): void {
    for (const sibling of record.siblings) this.#sawDot(key, sibling)
    this.#checks.shown(key, record)
    const deletes = this.#deletes.get(key) ?? []
    const present = record.siblings.map(({ request }) => request)
    const answered = deletes.filter(write => this.#answeredDeletes.has(write))
    const past = this.#history.pastOf([...present, ...answered.map(({ request }) => request)])
    const perhaps = this.#history.pastOf(deletes.map(({ request }) => request))
    for (const write of this.#history.of(key)) {
      if (write.state !== 'acknowledged') continue
      if (past.has(write.request)) this.#checkResurrected(write, present)
      else if (perhaps.has(write.request)) this.unknowable++
      else
        this.#lose(
          `LOST: ${key}, write ${write.request} was acknowledged, is not there at the end, and no later write had seen it`
        )
    }
    for (const write of answered) this.#checkResurrected(write, present)
  }

  /**
   * Values that an acknowledged write had seen must be gone, unless their request was coordinated
   * twice and only one dot was seen.
   */
  #checkResurrected(write: TrueWrite, present: readonly RequestId[]): void {
    for (const request of present) {
      if (!write.seen.has(request) || (this.#dots.get(request)?.size ?? 0) > 1) continue
      this.#lose(
        `BACK: ${write.key}, ${request} is there at the end, though the acknowledged ${write.value === undefined ? 'delete' : 'write'} ${write.request} had seen it`
      )
    }
  }

  #lose(problem: string): void {
    this.lost++
    this.#found(problem)
  }

  #sawDot(key: string, sibling: Sibling): void {
    const { request, dot } = sibling
    this.#dots.set(request, (this.#dots.get(request) ?? new Set()).add(formatDot(dot)))
    this.#checks.sawRecord(encodeUtf8(key), { context: emptyContext, siblings: [sibling] })
  }
}

function requestNamed(name: string, text: string | undefined): RequestId {
  return requestOf(
    name.padEnd(32, '0') as RequestId,
    text === undefined ? undefined : encodeUtf8(text)
  )
}

function siblingOf(request: RequestId, dot: string, text?: string): Sibling<Uint8Array> {
  const [actor, counter] = dot.split(':')
  return {
    dot: { actor: actor as Actor, counter: Number(counter) },
    request,
    wallTime: 0,
    clusterMs: 1,
    value: text === undefined ? undefined : encodeUtf8(text),
    superseded: nothingSuperseded
  }
}
