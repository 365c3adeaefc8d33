/**
 * Coordinates a get (the paper, section 4.5): merges the copies of a read quorum, answers, waits
 * for the other replies, and then starts read repair.
 *
 * One owner is asked for the values: this peer, or the fastest. The others send *digests*, which
 * are their records with only the sizes of the values, unless those values are tiny. If the merged
 * record then has a sibling whose value nobody has sent, that value is fetched in a second step.
 * That happens when the first owner was stale, and always for a large record. The values are
 * fetched one message at a time, each from one peer.
 *
 * The base class `QuorumRead` asks the peers and counts their replies. A *dot* is the id of one
 * sibling, and the *holders* of a sibling are the peers whose replies list it.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { readBytesMax } from '../../core/limits.ts'
import { compareDots, type Dot, formatDot } from '../../core/versions/dot.ts'
import { recordHashBytes } from '../../core/versions/record-hash.ts'
import {
  isAtHand,
  isWhole,
  siblingsAlone,
  siblingsFrom,
  toldWhole,
  withValues
} from '../../core/versions/record-values.ts'
import { mergeWithValues, sizesOnly } from '../../core/versions/record-excerpts.ts'
import {
  emptyRecord,
  isDeleted,
  valueBytes,
  type StoredRecord,
  type WholeRecord
} from '../../core/versions/record.ts'
import type { GetOutcome, QuorumOutcome } from '../machine/effect.ts'
import { mayHaveRefused } from '../replica/refused-siblings.ts'
import { fetchOf, type Message, type MessageOf } from '../wire/messages.ts'
import { hasAll, QuorumRead, type ReadCall } from './quorum-read.ts'

export interface GetCall extends ReadCall {
  readonly key: Uint8Array
  /** What the caller has read before. Its values do not travel again. */
  readonly known?: WholeRecord | undefined
}

/**
 * `reading` is the time that a holder gets to read one message's worth of values. `pause` is the
 * wait before the holders are asked again, after all of them have failed.
 */
const valuesMs = { reading: 2000, pause: 200 } as const
/** The share of the caller's timeout after which `#tryGiveUpOn` may give up on a value. */
const timeoutShare = 0.8

/**
 * Returns the most bytes of values that a replica sends in its first reply. With more, it sends
 * only their sizes, so that no quorum waits for a large reply on a slow link. By default the limit
 * is 32 KiB. A peer that was asked for a digest has a limit too, of 256 bytes: values that small
 * cost next to nothing, so it sends them all the same.
 */
export function firstReplyBytesMax(partBytesMax: number, isDigest: boolean): number {
  return partBytesMax / (isDigest ? 4096 : 32)
}

export class GetCoordinator extends QuorumRead<GetCall, MessageOf<'fetched'>> {
  readonly replyType = 'fetched'
  /** The latest reply of each peer. `undefined` means that the peer has no copy. */
  readonly #copies = new Map<PeerId, StoredRecord | undefined>()
  readonly #valuesFrom = this.#nearestOwner()
  #merged: StoredRecord = emptyRecord
  /** The peer that was asked for values last, until it replies. */
  #valueRequest: { readonly peer: PeerId; readonly askedAtMs: number } | undefined
  /** The peers that were asked for values in vain. They are asked again after a pause. */
  #failedHolders: PeerId[] = []
  #pausedUntilMs = 0
  /** Peers whose replies no longer count. */
  #discounted: readonly PeerId[] = []

  override finish(): void {
    super.finish()
    // A client does no read repair, because owners accept only its own writes from it.
    if (this.dependencies.gate.isClient) return
    this.dependencies.member?.readRepair.send(
      this.asked.key,
      this.partition,
      this.#merged,
      this.#copies
    )
  }

  protected request(id: number, peer: PeerId): Message {
    const { key, known } = this.asked
    // The hash of `known` lets a peer with the same record leave out its values. The last argument
    // asks for a digest. All owners but `#valuesFrom` are asked for one. A fallback is always asked
    // for its values.
    return fetchOf(
      id,
      key,
      known && recordHashBytes(known),
      peer !== this.#valuesFrom && this.owners.includes(peer)
    )
  }

  protected addReply(from: PeerId, { record }: Pick<MessageOf<'fetched'>, 'record'>): void {
    if (this.#discounted.includes(from)) return
    if (record !== undefined) {
      // `'handoff'` says that the sender passes on a stored copy, and not a new write of its own.
      this.dependencies.equivocations.check(
        { peer: from, as: 'handoff' },
        this.asked.key,
        this.#merged,
        record
      )
      this.#merged = withValues(
        mergeWithValues(this.#merged, record),
        (this.asked.known ?? emptyRecord).siblings
      )
    }
    this.#copies.set(from, record === undefined || isWhole(record) ? record : sizesOnly(record))
  }

  /**
   * True if the peer's copy has a value. Only then does a fallback's reply count towards the
   * quorum. A fallback that holds only a delete does not know what else the owners have, so its
   * reply cannot show that the key is empty.
   */
  protected holdsValue(peer: PeerId): boolean {
    const copy = this.#copies.get(peer)
    return copy !== undefined && !isDeleted(copy)
  }

  protected outcome({ status: quorumStatus, replied, r, n }: QuorumOutcome): GetOutcome {
    // A read is `unfinished` if it has failed while a value was still missing. It is `too-large` if
    // the answer may lack siblings: they do not all fit into `readBytesMax`, or there are so many
    // that a replica may have refused more.
    const isUnfinished = quorumStatus !== 'ok' && this.#firstMissing() !== undefined
    const siblings = siblingsFrom(this.#merged, undefined, readBytesMax)
    const isAll = siblings.length === this.#merged.siblings.length
    const isTruncated = !isAll || mayHaveRefused(siblings.length, this.dependencies.heldSiblingsMax)
    let status: GetOutcome['status'] = quorumStatus
    if (isUnfinished) status = 'unfinished'
    else if (quorumStatus === 'ok' && isTruncated) status = 'too-large'
    const isHere = hasAll(this.#copies.get(this.dependencies.routing.self), this.#merged)
    return {
      kind: 'get',
      status,
      record: toldWhole(isAll ? this.#merged : siblingsAlone(siblings)),
      isHere,
      replied,
      r,
      n
    }
  }

  /** Asks for the next missing value if that is due. Returns true while a value is missing. */
  protected fetchesValues(): boolean {
    // Once the caller has its answer (`isSettled`), values are needed only for read repair. The
    // repair of a large record is left to anti-entropy.
    if (
      this.isSettled &&
      valueBytes(this.#merged) > firstReplyBytesMax(this.dependencies.partBytesMax, false)
    )
      return false
    const from = this.#firstMissing()
    if (from === undefined) return false
    if (this.#tryGiveUpOn(from)) return this.fetchesValues()
    if (this.nowMs >= this.#nextFetchMs()) this.#fetchValues(from)
    this.reviewBy(this.#nextFetchMs())
    return true
  }

  /**
   * Gives up on a value that only one peer has. Otherwise a faulty peer could block every read of
   * the key, by listing a sibling and never sending its value. The peer's whole reply is then
   * ignored. That happens only late in the read, and only if R other owners have answered.
   */
  #tryGiveUpOn(dot: Dot): boolean {
    const lateMs = this.startedMs + (this.deadlineMs - this.startedMs) * timeoutShare
    if (this.nowMs < lateMs) this.reviewBy(lateMs)
    const [holder, secondHolder] = this.#holdersOf(dot)
    const hasOneHolder = holder !== undefined && secondHolder === undefined
    if (this.nowMs < lateMs || !hasOneHolder || !this.discount(holder)) return false
    this.#discounted = [...this.#discounted, holder]
    this.#copies.delete(holder)
    this.#mergeAgain()
    this.#valueRequest = undefined
    return true
  }

  /**
   * Merges anew from the latest reply of each peer. If a reply was dropped or replaced, the
   * siblings that it had superseded count again.
   */
  #mergeAgain(): void {
    const rest = [...this.#copies.values()].reduce<StoredRecord>(
      (all, copy) => mergeWithValues(all, copy ?? emptyRecord),
      emptyRecord
    )
    this.#merged = withValues(rest, this.#merged.siblings)
  }

  #nearestOwner(): PeerId | undefined {
    const { routing } = this.dependencies
    if (this.owners.includes(routing.self) && !routing.isJoining(routing.self)) return routing.self
    const dueMs = (peer: PeerId): number => this.overdueAtMs(peer, this.nowMs)
    return this.owners
      .filter(owner => routing.isReachable(owner) && !routing.isJoining(owner))
      .sort((a, b) => dueMs(a) - dueMs(b))[0]
  }

  /**
   * When to ask for missing values next: once the last request is overdue, or the pause is over.
   */
  #nextFetchMs(): number {
    const request = this.#valueRequest
    return request === undefined
      ? this.#pausedUntilMs
      : this.dependencies.detector.times.dueMs(request.peer, request.askedAtMs, valuesMs.reading)
  }

  /** Asks one holder for the values of the siblings from the dot `from` on. */
  #fetchValues(from: Dot): void {
    const { routing, rpc } = this.dependencies
    if (this.#valueRequest !== undefined) this.#failedHolders.push(this.#valueRequest.peer)
    const peer = this.#holdersOf(from).find(
      holder => routing.isReachable(holder) && !this.#failedHolders.includes(holder)
    )
    const request = peer === undefined ? undefined : { peer, askedAtMs: this.nowMs }
    this.#valueRequest = request
    if (peer === undefined) return this.#onNoHolderLeft(from)
    const ended = (reply?: MessageOf<'fetched'>): void => {
      rpc.forget(id)
      this.#onValuesReply(peer, from, reply)
      if (this.#valueRequest === request) this.#valueRequest = undefined
      this.checkQuorum()
    }
    const id = this.expect({
      replyType: 'fetched',
      replied: (by, reply) => by === peer && ended(reply),
      unsent: () => ended()
    })
    this.io.send(peer, { ...fetchOf(id, this.asked.key), from })
  }

  /**
   * If every holder of a value is unreachable, the read starts again, because the other peers may
   * make a quorum without them. Otherwise the holders are asked again after a pause.
   */
  #onNoHolderLeft(dot: Dot): void {
    const { routing } = this.dependencies
    if (!this.isSettled && !this.#holdersOf(dot).some(holder => routing.isReachable(holder)))
      return this.startAgain()
    this.#failedHolders = []
    this.#pausedUntilMs = this.nowMs + valuesMs.pause
  }

  /** `reply` is `undefined` if the request for the value of `dot` could not be sent. */
  #onValuesReply(peer: PeerId, dot: Dot, reply: MessageOf<'fetched'> | undefined): void {
    const record = reply?.record
    if (reply?.hasGaps === true) this.foundGaps(peer)
    const isWithheld =
      record?.siblings.some(held => compareDots(held.dot, dot) === 0 && !isAtHand(held)) === true
    if (isWithheld)
      this.dependencies.witness.accuse(
        'withheld-value',
        peer,
        `Asked for the value of ${formatDot(dot)}, it sent only its size.`,
        this.asked.key
      )
    const hasFailed = record === undefined && reply?.status !== 'ok'
    if (hasFailed || isWithheld) this.#failedHolders.push(peer)
    else this.addReply(peer, { record })
  }

  /**
   * Returns the first sibling of the answer whose value has not come.
   *
   * Such a sibling may have no holder any more. Say that Ben's digest has listed it, but the key is
   * overwritten before he is asked for the value, so that his second reply lacks it. Nobody could
   * then send that value, so the record is merged anew from the latest replies.
   */
  #firstMissing(): Dot | undefined {
    if (isWhole(this.#merged)) return undefined
    const dot = siblingsFrom(this.#merged, undefined, readBytesMax).find(
      sibling => !isAtHand(sibling)
    )?.dot
    if (dot === undefined || this.#holdersOf(dot).length > 0) return dot
    this.#mergeAgain()
    return this.#firstMissing()
  }

  #holdersOf(dot: Dot): readonly PeerId[] {
    return [...this.#copies].flatMap(([peer, copy]) =>
      copy?.siblings.some(held => compareDots(held.dot, dot) === 0) === true ? [peer] : []
    )
  }
}
