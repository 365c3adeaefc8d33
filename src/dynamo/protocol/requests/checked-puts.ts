/**
 * Runs a put through the application's code at its coordinator (`dynamo/core/write-check.ts`). The
 * *validator* may refuse a client's write with a *verdict*. The *capture* turns a write into a
 * change event, for a history or a hook. That event is a *companion*: a second put in the same
 * commit.
 *
 * Both compare the key's record before and after the write, at the moment when the write gets its
 * dot. But a client sends a whole value, which also contains the edits of others that it has seen.
 * Say that Ada edits a field which Ben may not change, and Ben then edits another field of that
 * value. A coordinator that lacks Ada's edit would take it for Ben's, and refuse him. So before a
 * refusal counts, the coordinator reads the key from a majority of the owners, and validates again.
 * If Ben's context still has writes that this read lacks, it reads from all owners.
 *
 * The change event of Ben's write must not attribute Ada's edit to him either, so that read is also
 * made for a change event. If the read fails, the write goes on without it.
 *
 * With or without a validator, a client's write is refused if it has missed a move of its entry
 * (`late-edits.ts`). So is its put over an expiring value that it had not read (`unread-expiry.ts`).
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { hasLabels, type Grant } from '../../core/members/grants.ts'
import { descends, writeOf } from '../../core/versions/order.ts'
import { mergeWithValues } from '../../core/versions/record-excerpts.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import {
  emptyRecord,
  mergeRecords,
  type StoredRecord,
  type WholeRecord
} from '../../core/versions/record.ts'
import type {
  Validator,
  CompanionWrite,
  LocalRowWrite,
  PutCapture,
  AcceptedWrite,
  Verdict,
  WriteCheck
} from '../../core/write-check.ts'
import type { Islands } from '../access/islands.ts'
import { Machine } from '../machine/io.ts'
import { ownersOf } from '../partition/routing.ts'
import type { Admits } from '../replica/replica-operation.ts'
import { type PutAnswer, type PutCall, nothingWritten } from '../wire/messages.ts'
import { lateWriteVerdict } from './late-edits.ts'
import type { OpenReads } from './open-reads.ts'
import type { OpenPutsDependencies } from './open-puts.ts'
import { meetsUnreadExpiry, unreadExpiryVerdict } from './unread-expiry.ts'

export interface CheckedPutsDependencies extends OpenPutsDependencies {
  readonly writeCheck: WriteCheck
  readonly reads: OpenReads
  readonly islands: Islands
}

interface ClientPut {
  readonly client: PeerId
  readonly grants: readonly Grant[] | undefined
  readonly put: PutCall
  readonly validator: Validator | undefined
  /** Records the write for a history or a hook, if its key has one. */
  readonly capture: PutCapture | undefined
  readonly hasReadForCapture?: true
  readonly deadlineMs: number
  readonly reply: (answer: PutAnswer) => void
}

/** One attempt at a put. `#admits` fills in its findings, and `#onAnswer` acts on them. */
interface Attempt {
  readonly call: ClientPut
  readonly read: Read
  readonly owners: readonly PeerId[]
  /** True if this peer is the key's only owner, so that its copy cannot lack an edit. */
  readonly isAlone: boolean
  /** Why the validator has refused the write. */
  verdict?: Verdict | undefined
  /** How many owners to read from before the verdict counts. */
  ownersToRead: number
  /** True if the write was stopped because its change event needs a read first. */
  needsReadForCapture: boolean
  /** The write as the capture sees it. */
  accepted?: AcceptedWrite
}

/** The merged record of a quorum read, and the size of that quorum. */
interface Read {
  readonly record: WholeRecord
  readonly owners: number
}

const captureReadMsMax = 500
/** Stands for the read before any was made. It is compared by identity. */
const noRead: Read = { record: emptyRecord, owners: 0 }
const deferred = (reason: string): Verdict => ({ status: 'deferred', reason })
const noValidatorVerdict = deferred(
  "A server lacks the app's model, so it cannot check this write. Start it with --model."
)
const noQuorumVerdict = deferred('Too few servers answer to check this write.')

export class CheckedPuts extends Machine<CheckedPutsDependencies> {
  /**
   * Starts a put that the peer `client` has sent. `grants` are the permissions in its ticket. If
   * that peer is a member of the cluster, `grants` is `undefined`, and the put is not validated.
   */
  start(
    client: PeerId,
    grants: readonly Grant[] | undefined,
    put: PutCall,
    reply: ClientPut['reply']
  ): void {
    const { writeCheck } = this.dependencies
    const validator = grants && writeCheck.validator
    const capture =
      put.capture ?? (writeCheck.capture?.covers(put.key) === true ? writeCheck.capture : undefined)
    // A *label* in a grant tells the application's validator who the client is. A server without a
    // validator cannot check the writes of such a client, so it tells it to try again later.
    if (validator === undefined && grants !== undefined && hasLabels(grants))
      reply(this.#answerOf(noValidatorVerdict))
    else if (grants !== undefined || capture !== undefined || writeCheck.locks?.covers(put.key)) {
      const deadlineMs = this.nowMs + put.timeoutMs
      this.#coordinate({ client, grants, put, validator, capture, deadlineMs, reply }, noRead)
    } else this.dependencies.coordinator.start(client, put, reply)
  }

  /** True if the application validates this put, or records it for a history or a hook. */
  concernsApplication(grants: readonly Grant[] | undefined, key: Uint8Array): boolean {
    const { validator, capture, locks } = this.dependencies.writeCheck
    if (locks?.covers(key) === true) return true
    return (grants !== undefined && validator !== undefined) || capture?.covers(key) === true
  }

  /**
   * Makes one attempt at the put, with what `read` has added to the copy here. If `#admits` stops
   * the write because this peer may lack edits, `#onAnswer` reads from more owners and tries again.
   */
  #coordinate(call: ClientPut, read: Read): void {
    const { client, put, capture } = call
    const { routing, coordinator } = this.dependencies
    const owners = ownersOf(routing, put.key)
    const { serving, next } = routing.rings()
    const isAlone = serving === next && owners.length === 1 && owners[0] === routing.self
    const attempt: Attempt = {
      call,
      read,
      owners,
      isAlone,
      ownersToRead: 0,
      needsReadForCapture: false
    }
    const admits: Admits = (copy, delta, written) => this.#admits(attempt, copy, delta, written)
    const companions = (): readonly CompanionWrite[] =>
      (attempt.accepted && capture?.companionsOf?.(attempt.accepted)) ?? []
    const rows = (): readonly LocalRowWrite[] =>
      (attempt.accepted && capture?.rowsOf?.(attempt.accepted)) ?? []
    const answered = (answer: PutAnswer): void => this.#onAnswer(attempt, answer)
    coordinator.start(client, { ...put, timeoutMs: this.#leftMs(call) }, answered, {
      admits,
      companions,
      rows
    })
  }

  /**
   * The replica calls this just before it stores the write, and stores it only on `true`. `copy` is
   * its record so far, and `delta` is what the write adds.
   */
  #admits(attempt: Attempt, ...[copy, delta, written]: Parameters<Admits>): boolean {
    const { call, read, owners, isAlone } = attempt
    const { client, grants, put, validator, capture } = call
    const { key, author, seen } = put
    const { wallMs } = this.io.now
    const before = read === noRead ? copy : mergeWithValues(copy, read.record)
    const clientHasSeenMore = (): boolean => !isAlone && !descends(before.context, seen.context)
    // First the write is prepared for the capture. That is skipped if the read has found the write
    // at other owners, because its change event was committed with it there.
    // The event needs all values of the record, and every edit that the client has seen. If some
    // are lacking, the write is stopped for a read. That happens only once, even if the read fails.
    if (capture !== undefined && writeOf(read.record, put.request) === undefined) {
      const lacksSome = !isWhole(before) || clientHasSeenMore()
      attempt.needsReadForCapture = lacksSome && read === noRead && call.hasReadForCapture !== true
      if (attempt.needsReadForCapture) return false
      attempt.accepted = {
        key,
        client,
        grants,
        author,
        before,
        after: mergeRecords(before, delta),
        written,
        wallMs,
        seen,
        rewritable: companionKey => this.dependencies.operations.rewritable(companionKey)
      }
    }
    // Next, the write is checked for a missed erasure and a missed move, and then by the validator.
    // A member has no `grants`, and its writes get only the first of these checks.
    const late = this.#lateVerdict(call, before, delta)
    if (grants === undefined) return this.#admitsOfMember(attempt, late)
    // `mayLag` is true if only the local copy was seen, and other owners may have more. The lines
    // after the validator's call decide how wide a read must be before a refusal counts.
    const mayLag = read === noRead && !isAlone
    if (late !== undefined) attempt.verdict = late
    else if (meetsUnreadExpiry(before, delta, seen, wallMs)) attempt.verdict = unreadExpiryVerdict
    else if (validator === undefined) return true
    // A record is not whole if it lacks large values, which have rows of their own. The validator
    // cannot judge it, so the write is deferred for now. `#onAnswer` then reads the key, which
    // brings those values, and tries again.
    else if (!isWhole(before)) attempt.verdict = noQuorumVerdict
    else {
      const ageMs = put.madeAtMs === 0 ? 0 : Math.max(wallMs - put.madeAtMs, 0)
      const after = mergeRecords(before, delta)
      attempt.verdict = validator({ key, client, grants, before, after, written, ageMs, mayLag })
    }
    // A refusal counts only after a read from a majority. If the client has seen writes that even
    // this read lacks, it counts only after a read from all owners.
    if (mayLag || !isWhole(before)) attempt.ownersToRead = this.#quorumOf(owners)
    else if (clientHasSeenMore()) attempt.ownersToRead = owners.length
    return attempt.verdict === undefined
  }

  /** The refusal of a write that has missed an erasure, or of a client's that has missed a move. */
  #lateVerdict(
    { grants, put }: ClientPut,
    before: StoredRecord,
    delta: WholeRecord
  ): Verdict | undefined {
    const { locks } = this.dependencies.writeCheck
    const { key, seen, value, madeAtMs } = put
    const isBacklog = grants !== undefined && madeAtMs !== 0
    const locked = value && locks?.verdictOn({ key, value, before, seen, isBacklog })
    return locked ?? (grants && lateWriteVerdict(before, delta))
  }

  /** A member's write may build on writes that the copy here lacks, so a refusal needs a read. */
  #admitsOfMember(attempt: Attempt, verdict: Verdict | undefined): boolean {
    attempt.verdict = verdict
    if (!attempt.isAlone) attempt.ownersToRead = this.#quorumOf(attempt.owners)
    return verdict === undefined
  }

  #onAnswer(attempt: Attempt, answer: PutAnswer): void {
    const { call, read, owners, verdict, ownersToRead } = attempt
    const { put, reply } = call
    // The status `rejected` means that `#admits` has returned false.
    if (answer.status !== 'rejected') return reply(answer)
    if (attempt.needsReadForCapture) return this.#readForCapture(call, this.#quorumOf(owners))
    // A retry of a put may be rejected although the write is fine. The answer `overloaded` then
    // tells its client to try again later. There are two such cases:
    // - There is no verdict. This put was joined to an earlier attempt that was still under way
    //   here, and the rejection belongs to that attempt.
    // - The read has found the write at other owners. So the record that the validator saw as
    //   "before" had the write already, and its verdict must not refuse what is stored.
    const isRetry = verdict === undefined || writeOf(read.record, put.request) !== undefined
    if (isRetry) return reply({ ...nothingWritten, status: 'overloaded' })
    if (ownersToRead > read.owners) return this.#readAndCoordinate(call, ownersToRead)
    reply(this.#answerOf(verdict))
  }

  /**
   * Returns a majority of the owners. In *island mode* a server reaches no majority and serves its
   * clients alone, so this is 1. The island still needs a read from all owners before it refuses a
   * client whose context has writes that the island lacks.
   */
  #quorumOf(owners: readonly PeerId[]): number {
    return this.dependencies.islands.mode.state === 'island' ? 1 : Math.floor(owners.length / 2) + 1
  }

  #readForCapture(call: ClientPut, owners: number): void {
    const timeoutMs = Math.min(Math.ceil(this.#leftMs(call) / 4), captureReadMsMax)
    this.dependencies.reads.get(
      { key: call.put.key, r: owners, sloppy: false, timeoutMs },
      outcome => {
        if (this.dependencies.routing.isClosed())
          return call.reply({ ...nothingWritten, status: 'not-owner' })
        const read = outcome.status === 'ok' ? { record: outcome.record, owners } : noRead
        this.#coordinate({ ...call, hasReadForCapture: true }, read)
      }
    )
  }

  #readAndCoordinate(call: ClientPut, owners: number): void {
    const timeoutMs = Math.ceil(this.#leftMs(call) / 2)
    this.dependencies.reads.get(
      { key: call.put.key, r: owners, sloppy: false, timeoutMs },
      outcome => {
        if (outcome.status === 'ok' && !this.dependencies.routing.isClosed())
          this.#coordinate(call, { record: outcome.record, owners })
        else call.reply(this.#answerOf(noQuorumVerdict))
      }
    )
  }

  #leftMs({ deadlineMs }: ClientPut): number {
    return Math.max(Math.floor(deadlineMs - this.nowMs), 1)
  }

  #answerOf({ status, reason }: Verdict): PutAnswer {
    this.io.count(`writes.${status}`)
    return { ...nothingWritten, status, reason: encodeUtf8(reason) }
  }
}
