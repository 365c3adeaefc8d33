/**
 * Serves the requests of coordinators and callers: reads of a key, replica writes, and puts to be
 * coordinated here.
 *
 * Each public method handles one message: `fetch` a read, `replicate` a page of copies from a
 * coordinator, `coordinate` a page of forwarded puts, and `expectStray` the warning of a *stray*. That is an attempt of a
 * put which its caller has stopped waiting for, and which may still arrive (`stray-puts.ts`). A
 * read's reply says `hasGaps` if this owner has not received all copies of the partition.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import type { Grant } from '../../core/members/grants.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { recordHashBytes } from '../../core/versions/record-hash.ts'
import { isAtHand, isWhole, siblingsFrom, withValues } from '../../core/versions/record-values.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { excerpt } from '../../core/versions/held-records.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { mayPut } from '../access/client-requests.ts'
import type { ListPlaces } from '../access/client-writes.ts'
import type { Gate } from '../access/gate.ts'
import type { Rights } from '../access/rights.ts'
import type { Gaps } from '../handoff/gaps.ts'
import { hintsStored } from '../handoff/hint-index.ts'
import { Machine } from '../machine/io.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import { spawn } from '../machine/task.ts'
import { ownsInEitherRing, partitionOfKey } from '../partition/routing.ts'
import type { Replica } from '../replica/replica.ts'
import type { ReplicaFailure } from '../replica/row-operation.ts'
import type { ValueReader } from '../replica/value-reader.ts'
import {
  type KeyCopy,
  type MessageOf,
  type PutAnswer,
  type ReplicaStatus,
  nothingWritten
} from '../wire/messages.ts'
import { collecting, copiesIn, putResultOf, putsIn, replicatedOf } from '../wire/pages.ts'
import { refusalOf } from '../wire/refusals.ts'
import type { CheckedPuts, CheckedPutsDependencies } from './checked-puts.ts'
import { firstReplyBytesMax } from './get-coordinator.ts'
import type { PutRequestDependencies } from './put-request.ts'
import { PutSequencer } from './put-sequencer.ts'
import { announceStray } from './stray-puts.ts'
import type { Lineage } from '../serverless/lineage.ts'

export interface ReplicaServerDependencies extends CheckedPutsDependencies, PutRequestDependencies {
  readonly replica: Replica
  readonly values: ValueReader
  readonly checked: CheckedPuts
  readonly gaps: Gaps
  readonly lineage: Lineage
  readonly gate: Gate
  readonly rights: Rights
  readonly listSizes: ListPlaces
}

export class ReplicaServer extends Machine<ReplicaServerDependencies> {
  /** Deduplicates forwarded puts, by sender and message id. */
  readonly #seenPuts = new RecentMap<string, true>(rememberedRequestsMax)
  readonly #sequencer = new PutSequencer(this.dependencies)

  fetch(from: PeerId, fetch: MessageOf<'fetch'>, isRetry = false): void {
    const { routing, replica, gaps, admission } = this.dependencies
    const { id, key } = fetch
    const fail = (failure: ReplicaFailure): void => this.io.send(from, refusalOf(fetch, failure))
    if (!isRetry && !replica.takesNew(from)) return fail('overloaded')
    const partition = partitionOfKey(routing.ring(), key)
    const asked = this.io.now
    const wasOwner = gaps.isOwner(partition)
    const hadGaps = gaps.isIn(partition)
    const reply = (record: StoredRecord | undefined): void => {
      // The read's latency tells admission control about the load. A reply from memory, which comes
      // in the same step, says nothing about that.
      if (this.io.now !== asked) admission.served(this.nowMs - asked.ms)
      // The ring may have changed during the read, or the copy may have turned out to be lost.
      const hasGaps = hadGaps || (record === undefined && gaps.isIn(partition))
      this.io.send(from, {
        type: 'fetched',
        id,
        status: wasOwner && gaps.isOwner(partition) ? 'ok' : 'not-owner',
        record,
        hasGaps,
        version: 0
      })
    }
    // Large values are read after the record, and are gone if the key was overwritten in between.
    // So if they cannot be read, the fetch begins once more (`isRetry`), with the latest record.
    const onValuesFailed = (): void => (isRetry ? fail('failed') : this.fetch(from, fetch, true))
    const done = (row: LocalRow | undefined): void => {
      if (row === undefined) reply(undefined)
      else this.#replyWithCopy(from, fetch, row.record, reply, onValuesFailed)
    }
    replica.read(key, { from, done, fail })
  }

  /**
   * Passes a copy to `reply`, with the values that this fetch should get. A first reply has only
   * the sizes of large values, so that it is quick. The reader then asks for the values from the
   * sibling `firstDot` on. Values are also left out if the reader has this very record already
   * (`known`).
   */
  #replyWithCopy(
    from: PeerId,
    { key, known, isDigest, from: firstDot }: MessageOf<'fetch'>,
    copy: StoredRecord,
    reply: (record: StoredRecord) => void,
    onValuesFailed: () => void
  ): void {
    const { routing, replica, values } = this.dependencies
    const { partBytesMax } = replica
    const isTooLargeForFirstReply =
      firstDot === undefined &&
      from !== routing.self &&
      valueBytes(copy) > firstReplyBytesMax(partBytesMax, isDigest)
    if (isTooLargeForFirstReply) return reply(sizesOnly(copy))
    const callerHasValues = known !== undefined && equalBytes(recordHashBytes(copy), known)
    if (callerHasValues) return reply(sizesOnly(copy))
    if (isWhole(copy)) return reply(excerpt(copy, firstDot, partBytesMax))
    // The record has only the sizes of its large values, which are read from rows of their own.
    spawn(values.read(key, siblingsFrom(copy, firstDot, partBytesMax)), siblings => {
      if (siblings === undefined) onValuesFailed()
      else reply(withValues(sizesOnly(copy), siblings))
    })
  }

  replicate(from: PeerId, page: MessageOf<'replicate'>): void {
    const copies = copiesIn(page)
    const alone: number[] = []
    const answer = collecting<ReplicaStatus>(copies.length, statuses =>
      this.io.send(
        from,
        replicatedOf(
          page.id,
          statuses,
          alone.sort((a, b) => a - b)
        )
      )
    )
    for (const [index, copy] of copies.entries())
      this.#store(from, page, copy, (status, merged) => {
        if (page.isConditional && merged && this.#holdsOnly(copy, merged)) alone.push(index)
        answer(index, status)
      })
  }

  /** True if this peer is sure that it has no write of the key but the one that was sent. */
  #holdsOnly({ key, record }: KeyCopy, { siblings }: StoredRecord): boolean {
    const { routing, gaps } = this.dependencies
    const isSent = siblings.length === 1 && siblings[0]?.request === record.siblings[0]?.request
    return isSent && gaps.isComplete(partitionOfKey(routing.ring(), key))
  }

  /** Merges one copy of a page. Only the first call of `answer` counts. */
  #store(
    from: PeerId,
    { hintFor, isOwn, timeoutMs }: MessageOf<'replicate'>,
    { key, record: sent }: KeyCopy,
    answer: (status: ReplicaStatus, merged?: StoredRecord) => void
  ): void {
    const { operations, hints, admission } = this.dependencies
    const record = this.#withOwnValues(sent)
    const refusal = isWhole(record) ? this.#refusal(key, hintFor) : 'failed'
    if (refusal !== undefined) return answer(refusal)
    // A timeout of 0 means that the sender has named none.
    if (!this.dependencies.shedding.takes('copy', timeoutMs || Infinity))
      return answer('overloaded')
    // Change capture, which feeds the app's hooks and history, sees each replicated record.
    this.dependencies.writeCheck.capture?.saw(key, record)
    const askedMs = this.nowMs
    let stored: StoredRecord | undefined
    const source = { peer: from, as: isOwn ? 'own' : 'relayed' } as const
    // The callbacks run when the merge is applied. `settled` runs once the write is durable, and
    // also after `refused` and `lacks`.
    operations.merge(source, key, record, {
      // The ownership check is repeated when the merge runs, because the ring may change while the
      // write waits for a slow disk. A peer that has left by then is dropping its copies, and would
      // acknowledge a write that it does not keep.
      takesHints: merged =>
        this.#refusal(key, hintFor) === undefined && hints.takes(source, hintFor, key, merged),
      refused: limit =>
        answer(this.#refusal(key, hintFor) ?? (limit === 'too-many-siblings' ? 'full' : limit)),
      hints: merged => hints.store(hintFor, key, (stored = merged)),
      then: hintsStored(hintFor, key),
      lacks: () => answer('failed'),
      settled: () => {
        admission.served(this.nowMs - askedMs)
        answer('ok', stored)
      },
      fail: failure => answer(failure)
    })
  }

  coordinate(from: PeerId, page: MessageOf<'forward-put'>): void {
    // The network may deliver a message twice. If the first was refused and the second then
    // succeeded, a write would exist that its sender was told had failed. So duplicates are
    // dropped. A real retry has another message id.
    const name = `${from}/${page.id}`
    if (this.#seenPuts.get(name) === true) return
    this.#seenPuts.set(name, true)
    const puts = putsIn(page)
    const answer = collecting<PutAnswer>(puts.length, answers =>
      this.io.send(from, putResultOf(page.id, answers))
    )
    this.dependencies.coordinator.together(() => {
      for (const [index, put] of puts.entries())
        this.#coordinateOne(from, put, result => answer(index, result))
    })
  }

  #coordinateOne(
    from: PeerId,
    put: MessageOf<'forward-put'>,
    reply: (answer: PutAnswer) => void
  ): void {
    // `arriveByMs` is the caller's deadline, by this peer's clock. A put that arrives later was
    // stuck on a link. Its caller has given up, and may have deleted the key since, so the put must
    // not be stored.
    if (put.arriveByMs > 0 && this.io.now.wallMs > put.arriveByMs) {
      this.io.count('put.expired')
      return reply({ ...nothingWritten, status: 'expired' })
    }
    // A put with a sequence number (`turn`) or predecessors (`after`) may have to wait for those in
    // the sequencer. The client's grants are read now, because it may have disconnected by then.
    const grants = this.dependencies.gate.clients.get(from)?.terms.grants
    // `rights.ts` lets a page pass if the client may write any of its keys.
    if (grants !== undefined && !mayPut(grants, put))
      return reply({ ...nothingWritten, status: 'forbidden' })
    if (put.turn === undefined && put.after.length === 0)
      return this.#start(from, grants, put, reply)
    this.#sequencer.inOrder(from, put, reply, (due, answered) =>
      // While the put waited, this peer may have detected a long absence and stopped serving its
      // copies (`absence/rejoin.ts`).
      this.dependencies.routing.isClosed()
        ? answered({ ...nothingWritten, status: 'not-owner' })
        : this.#start(from, grants, due, answered)
    )
  }

  /**
   * An owner remembers the request ids of recently superseded writes, in order to recognise a late
   * attempt. This pins the stray's request id there, so that it is kept for longer, and the stray
   * is not taken for a new write. At the first warning of a stray, this peer warns the other owners
   * too, whom the caller may not reach.
   */
  expectStray(stray: MessageOf<'stray-put'>): void {
    if (this.dependencies.operations.superseded.pin(stray.key, stray.request))
      announceStray(this.dependencies, stray)
  }

  /** Starts a put. One into a list with an item limit needs a reservation first. */
  #start(
    from: PeerId,
    grants: readonly Grant[] | undefined,
    put: MessageOf<'forward-put'>,
    reply: (answer: PutAnswer) => void
  ): void {
    const { routing, replica, rights, listSizes, checked } = this.dependencies
    if (!routing.ring().isMember(routing.self))
      return reply({ ...nothingWritten, status: 'not-owner' })
    if (!replica.takesNew(from)) return reply({ ...nothingWritten, status: 'overloaded' })
    const itemsMax = put.value === undefined ? undefined : rights.itemsMax(from, put.key)
    // `patienceMs` is how long the caller would wait for this peer's disk before it would rather
    // ask another owner. It is 0 if the put must be taken however slow the disk is.
    const isTooSlow = put.patienceMs > 0 && replica.diskWaitMs > put.patienceMs
    // A *hedge* is a put that its caller has also sent to another coordinator. If the app validates
    // or records the write, or its list has an item limit, both coordinators would count the one
    // write. So such a hedge is declined.
    const couldCountTwice =
      put.isHedge && (itemsMax !== undefined || checked.concernsApplication(grants, put.key))
    if (isTooSlow || couldCountTwice) return reply({ ...nothingWritten, status: 'declined' })
    if (itemsMax === undefined) return checked.start(from, grants, put, reply)
    spawn(listSizes.reserve(put.key, itemsMax), reservation => {
      if (typeof reservation === 'string') return reply({ ...nothingWritten, status: reservation })
      checked.start(from, grants, put, answer => {
        reservation.release()
        reply(answer)
      })
    })
  }

  /**
   * Completes a copy of this peer's own put. This peer has forwarded the put's value to the
   * coordinator, so the coordinator leaves a large value out of the copy that it sends back. The
   * value is taken from the put, which is still open here.
   */
  #withOwnValues(record: StoredRecord): StoredRecord {
    if (isWhole(record)) return record
    const values = new Map(
      [...this.dependencies.puts.values()].map(({ put }) => [put.request, put.value])
    )
    const siblings = record.siblings.map(held =>
      isAtHand(held) ? held : { ...held, value: values.get(held.request) ?? held.value }
    )
    return { context: record.context, siblings }
  }

  /**
   * Returns `'not-owner'` if this peer must not take the write. `hintFor` names the owners for
   * which this peer is to keep the copy. If it is empty, this peer must own the key itself.
   * Otherwise this peer must be a member of the ring, and each named owner must be another member.
   */
  #refusal(key: Uint8Array, hintFor: readonly PeerId[]): ReplicaStatus | undefined {
    const { routing } = this.dependencies
    const ring = routing.ring()
    if (hintFor.length === 0) return ownsInEitherRing(routing, key) ? undefined : 'not-owner'
    const isOtherMember = (target: PeerId): boolean =>
      target !== routing.self && ring.isMember(target)
    return ring.isMember(routing.self) && hintFor.every(isOtherMember) ? undefined : 'not-owner'
  }
}
