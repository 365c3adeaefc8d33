/**
 * Serves other peers' requests to this peer's copies: reads, replica writes, repairs, hints coming home, and puts to be coordinated here.
 */
import { equalBytes } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/recent-map.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { BatchOperation, Effect, StorageFailure } from '../machine/effect.ts'
import { hintStored, type HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { Instant } from '../machine/instant.ts'
import type { KeyCopy, Message, MessageOf, ReplicaStatus } from '../wire/messages.ts'
import { nothingWritten, type PutCoordinator } from './put-coordinator.ts'
import type { PutRequests } from './put-request.ts'
import type { Replica } from '../replica/replica.ts'
import type { ReplicaFailure } from '../replica/row-operation.ts'
import type { ReplicaOperations } from '../replica/replica-operation.ts'
import { isInCharge, ownersOf, partitionOfKey, type Routing } from '../partition/routing.ts'
import type { ComparisonServer } from '../partition/comparison-server.ts'
import type { Gaps } from '../handoff/gaps.ts'
import type { Tokens } from '../machine/tokens.ts'
import { recordHash, recordHashBytes, valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { bytesAtHand, excerpt, isWhole, siblingsFrom, sizesOnly, withValues } from '../../core/versions/record-values.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import type { ValuesRead } from '../replica/value-rows.ts'

/** The first answer to a get has the values up to this fraction of a part: 32 KiB. */
const firstAnswersInPart = 32

export interface ReplicaServerParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly replica: Replica
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly coordinator: PutCoordinator
  readonly puts: Pick<PutRequests, 'withOwnValues'>
  readonly comparisonServer: Pick<ComparisonServer, 'took'>
  readonly gaps: Gaps
  readonly admission: AdmissionControl
}

export class ReplicaServer {
  readonly #parts: ReplicaServerParts
  /** Forwards that were taken up, by sender and id. */
  readonly #forwards = new RecentMap<string, true>(rememberedRequestsMax)

  constructor(parts: ReplicaServerParts) {
    this.#parts = parts
  }

  receive(now: Instant, from: PeerId, message: Message, effects: Effect[]): void {
    if (message.type === 'fetch') this.#fetch(now, from, message, effects)
    else if (message.type === 'replicate') this.#replicate(now, from, message, effects)
    else if (message.type === 'handoff') this.#handoff(now, from, message, effects)
    else if (message.type === 'forward-put') this.#coordinate(now, from, message, effects)
  }

  #fetch(now: Instant, from: PeerId, fetch: MessageOf<'fetch'>, effects: Effect[]): void {
    const { id, key } = fetch
    const isAdmitted = this.#parts.replica.takesNew(from)
    const hasGaps = this.#hasGaps(key)
    const answer = { type: 'fetched', id, status: isAdmitted ? this.#ownership(key) : 'overloaded', record: undefined, hasGaps } as const
    if (isAdmitted) this.#read(now, from, fetch, answer, effects)
    else reply(effects, from, answer)
  }

  #ownership(key: Uint8Array): 'ok' | 'not-owner' {
    const { routing, gaps } = this.#parts
    return gaps.isOwner(partitionOfKey(routing.ring(), key)) ? 'ok' : 'not-owner'
  }

  #hasGaps(key: Uint8Array): boolean {
    return this.#parts.gaps.isIn(partitionOfKey(this.#parts.routing.ring(), key))
  }

  /** Answers with the copy here, which may just have turned out to be lost. Whoever became an owner meanwhile has not said whether it lacks something. */
  #read(now: Instant, from: PeerId, fetch: MessageOf<'fetch'>, answer: MessageOf<'fetched'>, effects: Effect[], isAgain = false): void {
    const { replica, admission } = this.#parts
    const { partBytesMax } = replica.values
    // All owners are asked at once, and a slow line must not carry a large value three times: the reader asks one of them for it.
    const firstBytesMax =
      fetch.from === undefined && from !== this.#parts.routing.self ? partBytesMax / firstAnswersInPart : Number.POSITIVE_INFINITY
    const isBrief = (record: StoredRecord): boolean =>
      valueBytes(record) > firstBytesMax || (fetch.known !== undefined && equalBytes(recordHashBytes(record), fetch.known))
    const told = (record: StoredRecord): StoredRecord => (isBrief(record) ? sizesOnly(record) : excerpt(record, fetch.from, partBytesMax))
    const done = (at: Instant, own: StoredRecord | undefined, out: Effect[]): void => {
      // One that is answered from memory waits for nothing, and says nothing.
      if (at !== now) admission.served(at, at.ms - now.ms)
      const status = answer.status === 'ok' ? this.#ownership(fetch.key) : answer.status
      const hasGaps = answer.hasGaps || (own === undefined && this.#hasGaps(fetch.key))
      reply(out, from, { ...answer, status, record: own === undefined ? undefined : told(own), hasGaps })
    }
    const fail = (_now: Instant, failure: ReplicaFailure, out: Effect[]): void => reply(out, from, { ...answer, status: failure })
    const read = (at: Instant, row: LocalRow | undefined, out: Effect[]): void => {
      const copy = row?.record
      if (copy === undefined || isBrief(copy) || isWhole(excerpt(copy, undefined, partBytesMax))) return done(at, copy, out)
      // Of a large copy as many values as a message takes.
      const valuesRead: ValuesRead = (later, siblings, more) => {
        if (siblings !== undefined) done(later, withValues(sizesOnly(copy), siblings), more)
        else if (isAgain) fail(later, 'failed', more)
        else this.#read(later, from, fetch, answer, more, true)
      }
      replica.values.read(at, fetch.key, siblingsFrom(copy, fetch.from, partBytesMax), valuesRead, out)
    }
    replica.read(now, fetch.key, { from, done: read, fail }, effects)
  }

  #replicate(now: Instant, from: PeerId, message: MessageOf<'replicate'>, effects: Effect[]): void {
    const { id, key, hintFor } = message
    const record = this.#parts.puts.withOwnValues(message.record)
    const refusal = isWhole(record) ? this.#refusal(message) : 'failed'
    const answer = (status: ReplicaStatus): Message => ({ type: 'replicated', id, status })
    if (refusal !== undefined || !isWhole(record)) return reply(effects, from, answer(refusal ?? 'failed'))
    const { replica, operations, hints } = this.#parts
    const merge = {
      from,
      key,
      record,
      hints: (merged: typeof record) => hints.store(hintFor, key, merged),
      then: [toReply(from, answer('ok')), ...hintFor.map(target => hintStored(target, key))],
      fail: (_now: Instant, failure: ReplicaFailure, out: Effect[]) => reply(out, from, answer(failure))
    }
    const settled = (at: Instant): void => this.#parts.admission.served(at, at.ms - now.ms)
    replica.change(now, key, { ...operations.merge(merge), settled }, effects)
  }

  /** Why a replica write is not taken. */
  #refusal({ key, record, hintFor }: MessageOf<'replicate'>): ReplicaStatus | undefined {
    const { routing, hints } = this.#parts
    const ring = routing.ring()
    if (hintFor.length === 0) return isInCharge(routing, key) ? undefined : 'not-owner'
    if (!ring.isMember(routing.self) || hintFor.some(target => target === routing.self || !ring.isMember(target))) return 'not-owner'
    const bytes = key.length + valueBytes(record)
    return hintFor.some(target => hints.isFull(target, bytes)) ? 'hints-full' : undefined
  }

  /**
   * Stores each entry; acknowledges those that are durable. An entry that this peer does not own is refused: whoever gives a copy
   * away relies on an owner that keeps it. While two rings differ, two peers could otherwise rely on each other, and both drop it.
   */
  #handoff(now: Instant, from: PeerId, { id, entries }: MessageOf<'handoff'>, effects: Effect[]): void {
    const { replica, operations, routing, comparisonServer } = this.#parts
    const copies: KeyCopy[] = []
    const answer = (stored: readonly number[], out: Effect[]): void => reply(out, from, { type: 'handed-off', id, stored, copies })
    const collector = new HandoffCollector(entries.length, answer)
    for (const [index, { key, record }] of entries.entries()) {
      if (!ownersOf(routing, key).includes(routing.self)) {
        collector.done(index, false, effects)
        continue
      }
      const fail = (_now: Instant, _failure: StorageFailure, out: Effect[]): void => collector.done(index, false, out)
      let isStored = true
      const lacks = (copy: StoredRecord): void => {
        // Whoever gives a large copy learns what is here already, and sends the rest.
        isStored = false
        copies.push({ key, record: sizesOnly(copy) })
      }
      const owed = (merged: StoredRecord): readonly BatchOperation[] => this.#owed(from, { key, record }, merged)
      const change = operations.merge({ from, key, record, hints: owed, lacks, then: [], fail })
      const settled = (at: Instant, out: Effect[]): void => {
        if (isStored) comparisonServer.took(at, from, key, key.length + bytesAtHand(record))
        collector.done(index, isStored, out)
      }
      const counted = { ...change, settled }
      replica.change(now, key, counted, effects)
    }
  }

  /** Whoever tells of a version without its values, and owns the key, and knows less than the copy here: it is owed that one. */
  #owed(from: PeerId, { key, record }: KeyCopy, merged: StoredRecord): readonly BatchOperation[] {
    const { routing, hints } = this.#parts
    const isStale = !isWhole(record) && ownersOf(routing, key).includes(from) && recordHash(merged) !== recordHash(record)
    return isStale ? hints.store([from], key, merged) : []
  }

  /**
   * True for a forward that the network delivers once more. Carried out again, it could write what its sender was told had failed; a
   * retry of the sender has another id.
   */
  #isRepeated(from: PeerId, id: number): boolean {
    const name = `${from}/${id}`
    if (this.#forwards.get(name) === true) return true
    this.#forwards.set(name, true)
    return false
  }

  #coordinate(now: Instant, from: PeerId, message: MessageOf<'forward-put'>, effects: Effect[]): void {
    const { routing, coordinator, replica } = this.#parts
    const { id } = message
    if (this.#isRepeated(from, id)) return
    const refusal = !routing.ring().isMember(routing.self) ? 'not-owner' : replica.takesNew(from) ? undefined : 'overloaded'
    if (refusal !== undefined) {
      return reply(effects, from, { type: 'put-result', id, status: refusal, ...nothingWritten })
    }
    coordinator.start(
      now,
      { ...message, from, done: (_now, result, out) => reply(out, from, { type: 'put-result', id, ...result }) },
      effects
    )
  }
}

/** Waits for all entries of a handoff to be durable or refused. */
class HandoffCollector {
  readonly #stored: number[] = []
  readonly #answer: (stored: readonly number[], effects: Effect[]) => void
  #open: number

  constructor(entries: number, answer: (stored: readonly number[], effects: Effect[]) => void) {
    this.#open = entries
    this.#answer = answer
  }

  done(index: number, isStored: boolean, effects: Effect[]): void {
    if (isStored) this.#stored.push(index)
    this.#open -= 1
    if (this.#open > 0) return
    this.#answer(
      this.#stored.sort((a, b) => a - b),
      effects
    )
  }
}

function toReply(to: PeerId, message: Message): Effect {
  return { kind: 'send', to, lane: 'request', message }
}

function reply(effects: Effect[], to: PeerId, message: Message): void {
  effects.push(toReply(to, message))
}
