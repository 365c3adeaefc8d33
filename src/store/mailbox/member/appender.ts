/**
 * Appends one *segment*, an encrypted and signed batch of entries, to a *mailbox*, the log of a
 * group's data at a relay. `upload.ts` chooses the entries, and calls this class on a member's
 * device. `../README.md` has the overview.
 *
 * The append is a compare-and-swap on the *listing*, the names of the mailbox's segments. If
 * another member has appended first, it fails with a conflict. Otherwise it advances this device's
 * *checkpoint*, its record of the segments that it has merged (`known`, see `checkpoint.ts`).
 *
 * An entry is all that the mailbox has of one key, and its *place* identifies that key. A newer
 * entry *shadows* the older ones at its place. A segment whose entries are all shadowed is *dead*.
 * A segment's *manifest* is its table of contents, which this device stores.
 *
 * The relay refuses a segment if the mailbox is full. A refusal shows the mailbox's *capacity*,
 * which is remembered for a while. The *reserve* is extra space that ordinary edits may not use, so
 * that a full mailbox can still be compacted.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { bodyBytesMax, nonceBytes, sealSegment, type Body, type Summary } from '../format/body.ts'
import type { Entry } from '../format/entry.ts'
import { historyBitsOf } from '../format/history-segments.ts'
import { encodeHeader, signedSegment } from '../../../relay-formats/envelope.ts'
import { proofNumber } from '../../../relay-formats/frames.ts'
import {
  listingDigest,
  nextSegmentNumber,
  segmentName,
  segmentNumberOf
} from '../../../relay-formats/listing.ts'
import { Contents } from './contents.ts'
import { conflictError, type Exchange } from './exchange.ts'
import { storedBytesOf } from './known-mailbox.ts'
import { areAllHistory, listedEntries } from './manifest.ts'
import { nextSource } from './wholeness.ts'

/**
 * How long a refusal is remembered, so that a segment which cannot fit is not sent again. After
 * that, other groups may have freed space at the relay.
 */
const capacityKnownMs = 600_000

/** The mailbox has no space for a segment. */
export interface Refusal {
  readonly message: string
  readonly freeBytes: number
  /** The size of the refused segment, divided by the size of its entries before compression. */
  readonly compression: number
}

interface AppendOptions {
  /** True if the append may use the mailbox's reserve, which ordinary edits leave free. */
  readonly usesReserve: boolean
  /** True if this segment ends the upload: with it, the mailbox has all that this device has. */
  readonly isLast: boolean
}

/** The most that the mailbox can hold, as a refusal has shown. It is trusted until `untilMs`. */
interface Capacity {
  readonly bytes: number
  readonly message: string
  readonly untilMs: number
}

export class Appender {
  /** Counts the segments with entries that the relay has stored. */
  appends = 0
  readonly #exchange: Exchange
  /**
   * The capacities that the relay's last refusals have shown. The key says whether the refused
   * append was allowed to use the mailbox's reserve.
   */
  readonly #capacities = new Map<boolean, Capacity>()
  #proof: Uint8Array | undefined

  constructor(exchange: Exchange) {
    this.#exchange = exchange
  }

  forgetCapacities(): void {
    this.#capacities.clear()
  }

  /**
   * Returns a signed, empty segment. It proves to the relay that this member may write, and so may
   * join the queue in which competing writers take turns. Its number is one that no stored segment
   * has ({@link proofNumber}). So a viewer, who can download every stored segment, cannot pass one
   * of those off as a proof.
   */
  async proof(): Promise<Uint8Array> {
    const digest = listingDigest([])
    const header = {
      number: proofNumber,
      previousDigest: digest,
      keptDigest: digest,
      replaces: [],
      usesReserve: false
    }
    this.#proof ??= await signedSegment(
      this.#exchange.cipher,
      encodeHeader(header),
      new Uint8Array()
    )
    return this.#proof
  }

  /**
   * Appends the entries, and has the relay delete each older segment in which all entries are then
   * shadowed by newer ones.
   */
  async append(entries: readonly Entry[], options: AppendOptions): Promise<Refusal | undefined> {
    const { known } = this.#exchange
    const { usesReserve, isLast } = options
    const plainBytes = entries.reduce((sum, { encoded }) => sum + encoded.length, 0)
    if (plainBytes > bodyBytesMax) return tooLarge
    const contents = await known.contents()
    const { names } = known.checkpoint
    const places = entries.map(({ place }) => place)
    const dead = contents.deadAfter(names, places)
    const summary = this.#summary(isLast)
    const body = { summary, entries: entries.map(({ encoded }) => encoded) }
    const { segment, name, listing } = await this.#seal(names, dead, body, usesReserve)

    const exceeded = await this.#sendIfItMayFit(name, segment, storedBytesOf(listing), usesReserve)
    if (exceeded !== undefined)
      return {
        message: exceeded.message,
        freeBytes: exceeded.bytes - storedBytesOf(names),
        compression: Math.min(segment.length / plainBytes, 1)
      }
    this.appends += 1
    const manifest = {
      entries: listedEntries(name, entries),
      hasUnmergedDeletes: false,
      isHistory: areAllHistory(entries)
    }
    contents.add(manifest.entries)
    known.setManifest(name, manifest)
    known.advance(listing, summary, contents)
    return undefined
  }

  /**
   * Replaces all segments of a listing by an empty one, without reading them. With `isErased`, the
   * new segment tells all members to upload nothing more.
   */
  async replaceAll(names: readonly string[], isErased: boolean): Promise<void> {
    const { known, client } = this.#exchange
    await known.contents()
    known.forget()
    // The empty segment is not the end of an upload, so `isLast` is `false`. The `true` below is
    // `usesReserve`, which lets the segment into a full mailbox.
    const summary = { ...this.#summary(false), isErased }
    const { segment, name, listing } = await this.#seal(
      names,
      names,
      { summary, entries: [] },
      true
    )
    const result = await client.append(name, segment)
    if (result.status === 'conflict') throw conflictError()
    if (result.status === 'full') throw new StoreError('ERR_MAILBOX', result.message)
    known.setManifest(name, { entries: [], hasUnmergedDeletes: false, isHistory: false })
    known.advance(listing, summary, new Contents())
  }

  /**
   * Sends the segment, unless a recent refusal shows that it cannot fit. Resolves to `undefined` if
   * the relay has stored it, and otherwise to the capacity that `bytesAfter` exceeds.
   */
  async #sendIfItMayFit(
    name: string,
    segment: Uint8Array,
    bytesAfter: number,
    usesReserve: boolean
  ): Promise<Capacity | undefined> {
    const { known, client, run } = this.#exchange
    const bytesBefore = storedBytesOf(known.checkpoint.names)
    const remembered = this.#capacities.get(usesReserve)
    const isRecent = remembered !== undefined && run.clock.monotonicMs() < remembered.untilMs
    // An append that does not grow the mailbox is always tried.
    if (isRecent && bytesAfter > Math.max(remembered.bytes, bytesBefore)) return remembered
    const result = await client.append(name, segment)
    if (result.status === 'stored') return undefined
    if (result.status === 'conflict') throw conflictError()
    const capacity = {
      // The relay does not state the capacity, so it is estimated by the lower of two upper bounds.
      //
      // The first bound is just below `bytesAfter`, which did not fit. It always holds. The second
      // is the present size plus the relay's `freeBytes`. That can be too high, because a relay may
      // round sizes up. And `freeBytes` leaves the reserve out, so the second bound is ignored for
      // an append that may use the reserve.
      bytes: Math.min(bytesAfter - 1, usesReserve ? Infinity : bytesBefore + result.freeBytes),
      message: result.message,
      untilMs: run.clock.monotonicMs() + capacityKnownMs
    }
    this.#capacities.set(usesReserve, capacity)
    return capacity
  }

  /** Encrypts and signs the next segment, and returns the listing that its append will leave. */
  async #seal(
    names: readonly string[],
    replaced: readonly string[],
    body: Body,
    usesReserve: boolean
  ): Promise<{
    readonly segment: Uint8Array
    readonly name: string
    readonly listing: readonly string[]
  }> {
    const { cipher, run, known } = this.#exchange
    const gone = new Set(replaced)
    const kept = names.filter(name => !gone.has(name))
    const header = {
      number: nextSegmentNumber(names),
      previousDigest: listingDigest(names),
      keptDigest: listingDigest(kept),
      replaces: replaced.map(segmentNumberOf),
      usesReserve
    }
    const historyBits = historyBitsOf(kept.map(known.isHistory))
    const slice = new TimeSlice(run.clock)
    const segment = await sealSegment(
      cipher,
      header,
      { ...body, historyBits },
      run.random.bytes(nonceBytes),
      bytes => slice.pauseAfterRow(bytes)
    )
    // The signature and the name each hash the whole segment.
    await slice.pauseAfterRow(segment.length)
    const name = segmentName(header.number, segment)
    return { segment, name, listing: [...kept, name] }
  }

  /**
   * The metadata of the next segment. Its `source` says whether the mailbox claims to have all of
   * the group's data (`wholeness.ts`).
   */
  #summary(isLast: boolean): Summary {
    const { run } = this.#exchange
    const own = run.ringPeer.firstSync.told
    // A member that leaves drops its copies. It must append nothing more, because a compaction
    // would rewrite the mailbox from what remains of its replica.
    if (own === undefined || run.protocol.isLeaving)
      throw new StoreError('ERR_MAILBOX', 'This peer is leaving its group.')
    return {
      source: nextSource(this.#exchange, own, isLast),
      writer: run.protocol.peerId,
      wallMs: Math.max(Math.floor(run.clock.wallMs()), 0),
      isErased: false
    }
  }
}

const tooLarge: Refusal = {
  message: 'One key has more values than a segment holds. Merge its siblings, or delete it.',
  freeBytes: -Infinity,
  compression: 1
}
