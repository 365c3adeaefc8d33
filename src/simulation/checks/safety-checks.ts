/**
 * Safety invariants, checked against the true history of writes (`causal-history.ts`). Whatever
 * fails, these must always hold:
 * - Every value was written by a client.
 * - No value is shown beside one that superseded it (a *false sibling*).
 * - No two writes of a key have the same *dot*, which is a write's event in the vector clock.
 * - No write is acknowledged before its copies are durable.
 *
 * In the final state no acknowledged write may be missing, and no value may be back whose tombstone
 * was garbage-collected (*reaped*).
 *
 * `simulate.ts` and the workload report what happens, and each report has its own checks:
 * - `becameDurable` follows the disks. It builds the model of each peer's copies.
 * - `sent` and `acknowledged` compare the claims of replicas and coordinators with that model.
 * - `shown`, `listed` and `finalState` compare what is read with the true history.
 *
 * A *copy* is one peer's record of one key. A *request* is the id of one put, which its retries
 * keep. A run may destroy data on the disk of one peer, the *damaged* one, of which less is
 * demanded.
 */
import {
  counterOf,
  covers,
  emptyContext,
  joinContexts,
  type CausalContext
} from '../../dynamo/core/versions/causal-context.ts'
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { compareDots, formatDot, type Dot } from '../../dynamo/core/versions/dot.ts'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import {
  maximalSiblings,
  type Sibling,
  type StoredRecord,
  type WholeRecord
} from '../../dynamo/core/versions/record.ts'
import { isWhole } from '../../dynamo/core/versions/record-values.ts'
import { contextActorsMax } from '../../dynamo/core/limits.ts'
import type { BatchOperation } from '../../dynamo/protocol/machine/effect.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import { copiesIn, statusesIn } from '../../dynamo/protocol/wire/pages.ts'
import { keyOfRow } from '../../dynamo/protocol/machine/storage-layout.ts'
import type { CausalHistory, TrueWrite } from './causal-history.ts'
import type { ListAnswer, PutAnswer } from '../cluster/client-call.ts'
import { bytesOfKey } from '../cluster/client-keys.ts'
import { keyText } from '../cluster/trace.ts'
import { storedRow } from '../cluster/stored-copy.ts'

type PutOperation = Extract<BatchOperation, { type: 'put' }>

const PROBLEMS_MAX = 20
const STORE_REQUESTS_MAX = 4096
/** The first byte of the storage key of a copy's row. */
const ROW = 'r'.charCodeAt(0)

export class SafetyChecks {
  /**
   * True if this run splits large records into several messages, its *parts*. The part that
   * supersedes old values comes last, so a read may briefly show a value next to its successor. The
   * final state must not.
   */
  isInParts = false
  readonly problems: string[] = []
  readonly #history: CausalHistory
  readonly #found: (problem: string) => void
  readonly #damaged: () => PeerId | undefined
  readonly #requestByDot = new Map<string, RequestId>()
  readonly #dotsByRequest = new Map<RequestId, readonly Dot[]>()
  /** Requests that were coordinated more than once. */
  readonly #repeated = new Set<RequestId>()
  /** All that each copy has ever held durably. The maps here find a copy by its `copyName`. */
  readonly #everDurable = new Map<string, CausalContext>()
  /** What each copy says now. */
  readonly #copies = new Map<string, StoredRecord>()
  readonly #epochs = new Map<string, number>()
  /** Copies that were dropped at least once. */
  readonly #dropped = new Set<string>()
  /** Records that peers were asked to store, by sender, receiver and request number. */
  readonly #storeRequests = new Map<
    string,
    readonly (readonly [key: Uint8Array, record: StoredRecord])[]
  >()
  /**
   * The writes that `#checkWrittenOnce` suspects of being a request's second write, and on which
   * `#checkSentAgain` has yet to decide. The key is the copy and the new dot. The value is the dot
   * of the stored sibling that has raised the suspicion.
   */
  readonly #writtenAgain = new Map<string, Dot>()
  /** Deletes that at least one peer has reaped. */
  readonly #reaped = new Set<RequestId>()
  /**
   * Counts the values that were shown beside a newer one, because two coordinators have each
   * written their request. That is allowed, and rare.
   */
  repeatedShown = 0

  /**
   * `found` is called with each problem as it is found; `damaged` answers the peer whose disk took
   * damage, if any did.
   */
  constructor(
    history: CausalHistory,
    found: (problem: string) => void = () => undefined,
    damaged: () => PeerId | undefined = () => undefined
  ) {
    this.#history = history
    this.#found = found
    this.#damaged = damaged
  }

  /** Call for every record observed. A dot must always identify the same write of its key. */
  sawRecord(key: Uint8Array, record: StoredRecord): void {
    for (const { dot, request } of record.siblings) {
      const text = formatDot(dot)
      const name = `${toMapKey(key)}/${text}`
      const known = this.#requestByDot.get(name)
      if (known === undefined) this.#requestByDot.set(name, request)
      else if (known !== request)
        this.#report(`dot ${text} was minted twice, for ${known} and ${request}`)
      const dots = this.#dotsByRequest.get(request) ?? []
      if (dots.some(other => compareDots(other, dot) === 0)) continue
      this.#dotsByRequest.set(request, [...dots, dot])
      if (dots.length > 0) this.#repeated.add(request)
    }
  }

  /** True if more than one coordinator has written this request. */
  isRepeated(request: RequestId): boolean {
    return this.#repeated.has(request)
  }

  /** Call when a batch has become durable at a peer. */
  becameDurable(peer: PeerId, batch: readonly BatchOperation[]): void {
    for (const operation of batch) {
      if (operation.key[0] !== ROW) continue
      const key = keyOfRow(operation.key)
      if (operation.type === 'delete') this.#copyDropped(copyName(peer, key))
      else this.#copyStored(peer, key, operation.value)
    }
  }

  #copyDropped(name: string): void {
    this.#dropped.add(name)
    this.#copies.delete(name)
  }

  /** Checks a copy's new row against the earlier one, and then records it in the model. */
  #copyStored(peer: PeerId, key: Uint8Array, row: PutOperation['value']): void {
    const name = copyName(peer, key)
    const { record, epoch } = storedRow(row)
    // A copy gets a new *epoch* when it is begun anew. It may be dropped and begun anew within one
    // commit, and then the batch has no delete that shows the drop.
    const before = this.#copies.get(name)
    const isNewEpoch = epoch !== this.#epochs.get(name)
    if (before !== undefined && isNewEpoch && !hasSeen(record.context, before))
      this.#dropped.add(name)
    this.#epochs.set(name, epoch)

    this.#checkWrittenOnce(peer, key, record, true)
    this.#checkSentAgain(peer, key, record)
    this.#copies.set(name, record)
    const actors = record.context.vector.size
    if (actors > contextActorsMax + record.siblings.length)
      this.#report(`${peer} remembers ${actors} actors of ${keyText(key)}`)
    this.sawRecord(key, record)
    this.#everDurable.set(
      name,
      joinContexts(this.#everDurable.get(name) ?? emptyContext, record.context)
    )
  }

  /**
   * Checks that a retry adds no second write. Ada's put times out, and she repeats it under the
   * same request id. A replica that still holds the first write, or a sibling that lists it as
   * superseded, must not give the request a new dot.
   *
   * Another replica may have coordinated the retry, and have sent its own dot here, which is
   * allowed. So the check skips a dot that the simulation has seen before, or that the copy's
   * context already covers. It also skips the damaged peer, whose disk forgets writes.
   *
   * `isDurable` is true for a record that has reached the peer's disk, and a second write is then
   * reported at once. It is false for a record that the coordinator is only sending. The verdict
   * then waits for `#checkSentAgain`.
   */
  #checkWrittenOnce(
    peer: PeerId,
    key: Uint8Array,
    { siblings }: StoredRecord,
    isDurable: boolean
  ): void {
    const copy = this.#copies.get(copyName(peer, key))
    // A copy with large values is not checked. Those values lie in rows of their own, so the
    // replica cannot answer a retry with the first write at once, and writes it again.
    const before =
      copy === undefined || peer === this.#damaged() || !isWhole(copy) ? [] : copy.siblings
    for (const { dot, request } of siblings) {
      const isKnownDot =
        this.#requestByDot.has(`${toMapKey(key)}/${formatDot(dot)}`) ||
        (copy !== undefined && covers(copy.context, dot))
      if (isKnownDot) continue
      // A *witness* is a stored sibling which proves that the replica knew the request: it is the
      // first write itself, or it names that write in its list of superseded writes. That list is
      // bounded, and one batch can have several writes of the key. An earlier write of the batch
      // may have pushed the request off the list, so that the replica no longer knew it. So the
      // list counts only if the new dot is the actor's very next one after the stored copy.
      const isActorsNextWrite =
        copy !== undefined && counterOf(copy.context, dot.actor) + 1 === dot.counter
      const witness = before.find(
        held =>
          held.request === request ||
          (isActorsNextWrite && held.superseded.some(earlier => earlier.request === request))
      )
      if (witness === undefined) continue
      if (isDurable) this.#reportWrittenAgain(peer, request)
      else this.#writtenAgain.set(`${copyName(peer, key)}/${formatDot(dot)}`, witness.dot)
    }
  }

  /**
   * Finishes `#checkWrittenOnce` for a write that the coordinator has sent before its own row was
   * durable. Meanwhile the coordinator may have merged writes that superseded the witness, which
   * makes the second write legitimate. So only the durable row can tell.
   */
  #checkSentAgain(peer: PeerId, key: Uint8Array, { siblings }: StoredRecord): void {
    if (this.#writtenAgain.size === 0) return
    for (const { dot, request } of siblings) {
      const name = `${copyName(peer, key)}/${formatDot(dot)}`
      const witness = this.#writtenAgain.get(name)
      this.#writtenAgain.delete(name)
      if (witness !== undefined && siblings.some(held => compareDots(held.dot, witness) === 0))
        this.#reportWrittenAgain(peer, request)
    }
  }

  #reportWrittenAgain(peer: PeerId, request: RequestId): void {
    this.#report(
      `${peer} wrote request ${request} a second time, though it has its first or what superseded it`
    )
  }

  /** Call when a caller was told that its put succeeded. */
  acknowledged(key: string, answer: PutAnswer, asked: number): void {
    const { acknowledged, dot, request, w, n } = answer
    if (w !== Math.min(asked, Math.max(n, 1)))
      this.#report(`put ${request} asked for w=${asked} of n=${n} and was answered with w=${w}`)
    if (new Set(acknowledged).size !== acknowledged.length)
      this.#report(`put ${request} counts a peer twice: ${acknowledged.join()}`)
    if (acknowledged.length < w)
      this.#report(
        `put ${request} was acknowledged by ${acknowledged.join()} instead of ${w} peers`
      )
    for (const peer of acknowledged) {
      const durable = this.#everDurable.get(copyName(peer, bytesOfKey(key)))
      if (dot === undefined || durable === undefined || !covers(durable, dot))
        this.#report(`put ${request} of ${key} counts ${peer}, which never held it durably`)
    }
  }

  /**
   * Checks the result of a read that began at `begunAtMs`. It must include every write that a
   * replying peer had acknowledged by then, or a successor, unless that was a delete that all
   * owners have reaped.
   */
  shown(key: string, record: WholeRecord, replied: readonly PeerId[] = [], begunAtMs = 0): void {
    this.#checkInvented(key, record)
    if (!this.isInParts) this.#checkSuperseded(`a read of ${key} shows`, record)
    this.#mustKnow(
      key,
      this.#history.pastOf(
        [...maximalSiblings(record), ...this.#reapedOf(key)].map(({ request }) => request)
      ),
      replied,
      begunAtMs
    )
  }

  /**
   * `past` is the writes that a read has shown, with all that they had seen. It must contain every
   * write that a replying peer acknowledged before the read.
   */
  #mustKnow(
    key: string,
    past: ReadonlySet<RequestId>,
    replied: readonly PeerId[],
    begunAtMs: number
  ): void {
    for (const write of this.#history.of(key)) {
      if (past.has(write.request)) continue
      // Each peer has its own time of acknowledgement, because a retry may be acknowledged later by
      // other peers. An acknowledgement in the very instant in which the read began may have come
      // after it, and does not count.
      const hadIt = (peer: PeerId): boolean =>
        (write.acknowledgedBy.get(peer) ?? begunAtMs) < begunAtMs
      const witness = replied.find(peer => hadIt(peer) && !this.#mayHaveForgotten(peer, key))
      if (witness !== undefined)
        this.#report(
          `STALE: a read of ${key} does not know of ${nameOf(write)}, and ${witness}, which had acknowledged it, replied`
        )
    }
  }

  /**
   * Checks a full read of a list that may have these keys. Items must be ordered and unique, and
   * show what a get would. A missing item must have a delete that covers all writes that the
   * replying peers acknowledged.
   */
  listed(
    keys: readonly string[],
    isBackwards: boolean,
    { items, replied }: ListAnswer,
    begunAtMs: number
  ): void {
    const shown = items.map(({ key }) => key)
    const inOrder = keys.filter(key => shown.includes(key)).toSorted()
    if (isBackwards) inOrder.reverse()
    if (shown.join() !== inOrder.join())
      this.#report(`a list shows ${shown.join()} instead of ${inOrder.join()}`)
    for (const { key, record } of items) this.shown(key, record, replied, begunAtMs)
    for (const key of keys) {
      if (shown.includes(key)) continue
      const deletes = this.#history.of(key).filter(({ value }) => value === undefined)
      this.#mustKnow(
        key,
        this.#history.pastOf(deletes.map(({ request }) => request)),
        replied,
        begunAtMs
      )
    }
  }

  /** Records that a tombstone was reaped. */
  reaped(record: StoredRecord): void {
    for (const { request } of record.siblings) this.#reaped.add(request)
  }

  /**
   * Checks the owners' final record of a key. The candidates are the writes that were acknowledged,
   * that the record has, or that were reaped. A candidate is superseded if the writer of another
   * candidate had seen it. The record must hold exactly the candidates that are not superseded,
   * except that a reaped delete need not be there.
   */
  finalState(key: string, record: WholeRecord): void {
    this.#checkInvented(key, record)
    const present = new Set(maximalSiblings(record).map(({ request }) => request))
    const writes = this.#history.of(key)
    const reaped = this.#reapedOf(key)
    const acknowledged = writes.filter(
      write => write.state === 'acknowledged' && !this.#mayBeLost(write)
    )
    const expected = this.#history.maximal(
      new Set([...present, ...[...acknowledged, ...reaped].map(({ request }) => request)])
    )
    const isLost = ({ request }: TrueWrite): boolean =>
      expected.has(request) && !present.has(request) && !this.#reaped.has(request)
    for (const write of acknowledged)
      if (isLost(write))
        this.#report(
          `LOST: ${nameOf(write)} was acknowledged, is not in the final state and nobody who wrote it had seen it`
        )
    // A value that is present and not expected was superseded. If only a reaped delete had seen it,
    // it has come back from the dead. Otherwise it is a false sibling.
    const deleted = this.#history.pastOf(reaped.map(({ request }) => request))
    for (const request of present) {
      if (expected.has(request)) continue
      const others = [...present].filter(other => other !== request)
      if (deleted.has(request) && !this.#history.pastOf(others).has(request))
        this.#report(
          `RESURRECTED: ${key} ends with ${this.#history.get(request)?.value ?? 'deleted'} (${request}), which was deleted for good`
        )
      else this.#reportFalseSibling(`${key} ends with`, request)
    }
  }

  #reapedOf(key: string): readonly TrueWrite[] {
    return this.#reaped.size === 0
      ? []
      : this.#history.of(key).filter(({ request }) => this.#reaped.has(request))
  }

  /** All that a peer ever held durably of a key. */
  everHeld(peer: PeerId, key: Uint8Array): CausalContext {
    return this.#everDurable.get(copyName(peer, key)) ?? emptyContext
  }

  /**
   * Call for each message. If it says that a record is durable, the record must be so at this
   * moment.
   */
  sent(from: PeerId, to: PeerId, message: Message): void {
    if (message.type === 'replicate') {
      const copies = copiesIn(message).map(({ key, record }) => [key, record] as const)
      for (const [key, record] of copies) this.#checkWrittenOnce(from, key, record, false)
      this.#storeRequests.set(`${from}>${to} ${message.id}`, copies)
    }
    if (message.type === 'handoff')
      this.#storeRequests.set(
        `${from}>${to} ${message.id}`,
        message.entries.map(({ key, record }) => [key, record])
      )
    else if (message.type === 'replicated') {
      const stored = statusesIn(message).flatMap((status, at) => (status === 'ok' ? [at] : []))
      this.#checkAcknowledgement(to, from, message.id, stored)
    } else if (message.type === 'handed-off')
      this.#checkAcknowledgement(to, from, message.id, message.stored)
    for (const oldest of this.#storeRequests.keys()) {
      if (this.#storeRequests.size <= STORE_REQUESTS_MAX) break
      this.#storeRequests.delete(oldest)
    }
  }

  /** Reports that a peer accepted more simultaneous writes than its limit. */
  tookTooMany(peer: PeerId): void {
    this.#report(`${peer} took more writes at once than may be in flight`)
  }

  /**
   * Checks that a replica durably holds the records that it acknowledges. `numbers` are their
   * indexes in the request `id`.
   */
  #checkAcknowledgement(
    sender: PeerId,
    replica: PeerId,
    id: number,
    numbers: readonly number[]
  ): void {
    const asked = this.#storeRequests.get(`${sender}>${replica} ${id}`) ?? []
    for (const [key, record] of asked.filter((_, number) => numbers.includes(number))) {
      const durable = this.#everDurable.get(copyName(replica, key)) ?? emptyContext
      // A put that two coordinators have each written has two dots, which are *twins*. Say that
      // this replica has stored one twin, the key was then deleted, and the tombstone was reaped.
      // When the other twin arrives, the replica knows from its request id that this write is
      // deleted. It rightly acknowledges that twin without storing it.
      const isTwinReaped = ({ request }: Sibling): boolean =>
        this.#dropped.has(copyName(replica, key)) &&
        (this.#dotsByRequest.get(request) ?? []).some(dot => covers(durable, dot))
      if (!record.siblings.every(sibling => covers(durable, sibling.dot) || isTwinReaped(sibling)))
        this.#report(
          `${replica} tells ${sender} that it holds ${keyText(key)} durably before it does`
        )
    }
  }

  /**
   * True where a reply need not know what its peer had acknowledged: its disk was damaged, or it
   * has given the copy away since.
   */
  #mayHaveForgotten(peer: PeerId, key: string): boolean {
    return peer === this.#damaged() || this.#dropped.has(copyName(peer, bytesOfKey(key)))
  }

  /**
   * True for a write that only one peer has acknowledged, in a run in which a disk takes damage.
   * The damaged disk may have had the only copy, so the loss of that write is allowed.
   */
  #mayBeLost(write: TrueWrite): boolean {
    return this.#damaged() !== undefined && write.acknowledgedBy.size < 2
  }

  #checkInvented(key: string, record: WholeRecord): void {
    for (const { request, value } of record.siblings) {
      const write = this.#history.get(request)
      const text = value === undefined ? undefined : decodeUtf8(value)
      if (write === undefined || write.key !== key || write.value !== text)
        this.#report(`${key} holds a value that nobody wrote there: ${text ?? 'deleted'}`)
      else if (write.state === 'refused')
        this.#report(
          `${key} holds ${text ?? 'deleted'}, of which its writer was told that nothing was written`
        )
    }
  }

  #checkSuperseded(what: string, record: StoredRecord): void {
    const requests = maximalSiblings(record).map(({ request }) => request)
    for (const request of this.#history.superseded(requests))
      this.#reportFalseSibling(what, request)
  }

  #reportFalseSibling(what: string, request: RequestId): void {
    if (this.isRepeated(request) && this.#history.mayBeUnnamed(request)) this.repeatedShown += 1
    else
      this.#report(
        `${what} a false sibling: ${this.#history.get(request)?.value ?? 'deleted'} (${request}) was seen by the writer of another value shown`
      )
  }

  #report(text: string): void {
    if (this.problems.length >= PROBLEMS_MAX) return
    this.problems.push(text)
    this.#found(text)
  }
}

/**
 * True if the context covers all siblings of a record. The record's own context is not compared,
 * because a vector clock may be truncated on its way, and then forgets superseded writes.
 */
export function hasSeen(context: CausalContext, record: StoredRecord): boolean {
  return record.siblings.every(({ dot }) => covers(context, dot))
}

function copyName(peer: PeerId, key: Uint8Array): string {
  return `${peer}/${toMapKey(key)}`
}

function nameOf({ key, value, request }: TrueWrite): string {
  return `${key} = ${value ?? 'deleted'} (${request})`
}
