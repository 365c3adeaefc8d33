/**
 * Reads one page of a list: each peer of a read quorum sends what it holds of the range, and the
 * replies are merged.
 *
 * All replies to a client pass through its *gateway*, the server that it is connected to. If the
 * gateway is an owner, only the gateway sends values, and the other owners send *digests*: their
 * records with only the sizes of the values. So a page crosses a phone's link once.
 *
 * A range read repairs nothing, so a reply after the quorum is wasted. A later page of a long list
 * therefore asks only the owners that were the *quickest* with the page before. It asks the others
 * too as soon as one of those is late, refuses, or gives a reply that does not count.
 *
 * The base class `QuorumRead` asks the owners and counts their replies. This class builds the
 * requests, and merges the replies into one page.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { mergeWithValues } from '../../core/versions/record-excerpts.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import { emptyRecord } from '../../core/versions/record.ts'
import type { QuorumOutcome, RangeOutcome } from '../machine/effect.ts'
import type { KeyCopy, Message, MessageOf } from '../wire/messages.ts'
import { hasAll, QuorumRead, type ReadCall } from './quorum-read.ts'

/** See the message `fetch-range`. */
export interface RangeCall
  extends ReadCall, Omit<MessageOf<'fetch-range'>, 'type' | 'id' | 'isDigest' | 'items'> {
  readonly items?: readonly Uint8Array[]
  /** False if every owner is to send its values, because the gateway has turned out to lack many. */
  readonly takesDigests: boolean
  /** The peers that made the quorum of the page before, and how long they alone are waited for. */
  readonly quickest?: { readonly peers: readonly PeerId[]; readonly waitMs: number } | undefined
}

export class RangeCoordinator extends QuorumRead<RangeCall, MessageOf<'fetched-range'>> {
  readonly replyType = 'fetched-range'
  readonly #pages = new Map<PeerId, MessageOf<'fetched-range'>>()
  /** The gateway, if it alone sends values. It is `undefined` if every owner does. */
  readonly #valuesFrom = this.asked.takesDigests ? this.#owningGateway() : undefined
  #hasGatewayRefused = false
  /** When the owners beyond the quickest are asked. It is `undefined` once all have been asked. */
  #askOthersAtMs: number | undefined

  override start(): void {
    const { quickest } = this.asked
    if (quickest === undefined || !this.#areEnough(quickest.peers)) return super.start()
    this.#askOthersAtMs = Math.min(
      this.nowMs + quickest.waitMs,
      (this.nowMs + this.waitUntilMs) / 2
    )
    this.reviewBy(this.#askOthersAtMs)
    this.startWith(quickest.peers)
  }

  /**
   * An owner reads few pages at a time, so a refusal is usually brief. It counts as silence, and
   * the request is sent again. If the refusal is from the gateway that was to send the values, the
   * read also stops waiting for those values (`fetchesValues`).
   */
  override replied(from: PeerId, page: MessageOf<'fetched-range'>): void {
    if (page.status !== 'ok' || page.hasGaps) this.#askOthers()
    if (page.status === 'ok' || page.status === 'not-owner') return super.replied(from, page)
    if (from !== this.#valuesFrom) return
    this.#hasGatewayRefused = true
    this.checkQuorum()
  }

  protected override retry(): void {
    const atMs = this.#askOthersAtMs
    if (atMs !== undefined && atMs > this.nowMs) this.reviewBy(atMs)
    else this.#askOthers()
    super.retry()
  }

  protected request(id: number, peer: PeerId): Message {
    const { list, from, before, limit, isBackwards, items = [] } = this.asked
    const isDigest = this.#valuesFrom !== undefined && peer !== this.#valuesFrom
    return { type: 'fetch-range', id, list, from, before, limit, isBackwards, isDigest, items }
  }

  protected addReply(from: PeerId, page: MessageOf<'fetched-range'>): void {
    if (!this.isSettled) this.#pages.set(from, page)
  }

  /**
   * Always false: a fallback (a stand-in for an owner) that holds some items does not know the rest
   * of the list.
   */
  protected holdsValue(): boolean {
    return false
  }

  /**
   * True if the read should go on waiting for the gateway's values, because two digests can make a
   * quorum before the gateway has replied. Some values may be missing even after its reply, such as
   * those of a large item. The store, which has asked for this page, fetches those afterwards.
   */
  protected fetchesValues(): boolean {
    if (this.#valuesFrom === undefined || this.#hasGatewayRefused) return false
    // The wait ends at half of the timeout. If the gateway is still silent then, the store needs
    // the other half to get the values from the other owners.
    const halfTimeMs = (this.startedMs + this.deadlineMs) / 2
    if (this.nowMs >= halfTimeMs) return false
    this.reviewBy(halfTimeMs)
    return (
      this.tally.pending.includes(this.#valuesFrom) &&
      [...this.#pages.values()].some(({ entries }) =>
        entries.some(({ record }) => !isWhole(record))
      )
    )
  }

  protected outcome(quorum: QuorumOutcome): RangeOutcome {
    const localEntries = this.#pages.get(this.dependencies.routing.self)?.entries ?? []
    const page = pageOf([...this.#pages.values()], localEntries, this.asked)
    const ofOwners = [...this.#pages.values()].filter(
      ({ status, hasGaps }) => status === 'ok' && !hasGaps
    )
    // A partition is *orphaned* if its earlier owners were evicted before they had handed it over,
    // so its lists may lack items. This peer remembers whether the partition is orphaned, so as not
    // to report those lists as complete. It counts as orphaned if all of `ofOwners` say so. Those
    // are the owners that have replied, and that wait for no further copies of the partition.
    if (ofOwners.length > 0)
      this.dependencies.orphans.record(
        this.partition,
        ofOwners.every(({ isOrphaned }) => isOrphaned)
      )
    this.#pages.clear()
    return { kind: 'range', ...quorum, ...page, hadDigests: this.#valuesFrom !== undefined }
  }

  /** True if a complete reply from each of these peers ends the read, with its values. */
  #areEnough(peers: readonly PeerId[]): boolean {
    const { routing } = this.dependencies
    const { serving, next } = routing.rings()
    const counts = (peer: PeerId): boolean =>
      this.owners.includes(peer) && routing.isReachable(peer) && routing.isDurable(peer)
    return (
      serving === next &&
      peers.length >= this.asked.r &&
      peers.every(counts) &&
      (this.#valuesFrom === undefined || peers.includes(this.#valuesFrom))
    )
  }

  #askOthers(): void {
    if (this.#askOthersAtMs === undefined) return
    this.#askOthersAtMs = undefined
    for (const owner of this.owners)
      if (this.dependencies.routing.isReachable(owner)) this.reachable(owner)
  }

  /**
   * Returns the gateway if this peer is a client and its gateway is one of several owners. It is
   * recognised as an owner that the client reaches directly, and not through another server.
   */
  #owningGateway(): PeerId | undefined {
    const { gate, neighbourhood, routing } = this.dependencies
    if (!gate.isClient || this.owners.length < 2) return undefined
    return this.owners.find(
      owner =>
        !neighbourhood.isBehindGateway(owner) &&
        routing.isReachable(owner) &&
        !routing.isJoining(owner)
    )
  }
}

/** Merges the replies, as far as all of them reach. */
function pageOf(
  replies: readonly MessageOf<'fetched-range'>[],
  localEntries: readonly KeyCopy[],
  { limit, isBackwards }: RangeCall
): Pick<RangeOutcome, 'entries' | 'isEnd'> {
  const copies = new Map<string, KeyCopy>()
  for (const { key, record } of replies.flatMap(({ entries }) => entries)) {
    const name = toMapKey(key)
    copies.set(name, {
      key,
      record: mergeWithValues(copies.get(name)?.record ?? emptyRecord, record)
    })
  }
  // A reply that was cut short says nothing past its last key, so the page ends at the nearest one.
  const lastKeys = replies
    .filter(({ isEnd }) => !isEnd)
    .map(({ entries }) => toMapKey(entries.at(-1)?.key ?? new Uint8Array(0)))
    .sort()
  const end = isBackwards ? lastKeys.at(-1) : lastKeys[0]
  const isWithinPage = (name: string): boolean => {
    if (end === undefined) return true
    return isBackwards ? name >= end : name <= end
  }
  const names = [...copies.keys()].sort().filter(isWithinPage)
  const page = (isBackwards ? names.reverse() : names).slice(0, limit)
  // `isHere` will say of each entry whether this peer's own replica holds all of the merged record.
  const localRecords = new Map(localEntries.map(({ key, record }) => [toMapKey(key), record]))
  const entries = page.map(name => {
    const { key, record } = copies.get(name) as KeyCopy
    return { key, record, isHere: hasAll(localRecords.get(name), record) }
  })
  return { entries, isEnd: end === undefined && page.length === names.length }
}
