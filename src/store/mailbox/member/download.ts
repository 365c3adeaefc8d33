/**
 * Authenticates a listing, and merges its live entries into the replica.
 *
 * Segments are read newest first, so that no shadowed entry is merged: an old value would be on the
 * screen until its successor came. Deletes are merged after all values. Suppose that Ada has moved a
 * card, and Ben's download is cut short. He then has the card twice for a while, and never loses it.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { openBody, type Summary } from '../format/body.ts'
import { decodeEntry, type Entry } from '../format/entry.ts'
import { isSignedFor, readEnvelope } from '../format/envelope.ts'
import {
  isIntact,
  isListing,
  listingDigest,
  segmentBytesOf,
  segmentNumberOf
} from '../format/listing.ts'
import { Contents } from './contents.ts'
import { conflictError, type Exchange } from './exchange.ts'
import { listed } from './manifest.ts'

/** Requests in flight. More would hide round trips, but on a slow link none would finish in a visit. */
const readAheadMax = { segments: 6, bytes: 128 * 1024 } as const

interface Segment {
  readonly summary: Summary
  readonly entries: readonly Entry[]
}

export class Download {
  readonly #exchange: Exchange
  readonly #names: readonly string[]
  /** What the replica had merged before. */
  readonly #merged: Contents
  readonly #contents = new Contents()
  readonly #requests = new Map<string, Promise<Uint8Array | undefined>>()
  readonly #deletes = new Map<string, readonly Entry[]>()

  constructor(exchange: Exchange, names: readonly string[], merged: Contents) {
    this.#exchange = exchange
    this.#names = names
    this.#merged = merged
  }

  /** Advances the checkpoint. A download that is cut short keeps the segments that it has merged. */
  async run(): Promise<void> {
    const { known, run } = this.#exchange
    if (!isListing(this.#names)) throw untrusted('a malformed listing')
    const [headName, ...older] = this.#names.toReversed()
    if (headName === undefined) return known.forget()
    const unmerged = older.filter(name => !known.manifests.has(name))
    this.#readAhead([headName, ...unmerged])
    const head = await this.#read(headName)
    if (!head.summary.isErased)
      run.driver.step(() => run.ringPeer.firstSync.awaitIfLarger(head.summary.source))
    await this.#mergeValues(headName, head)
    const slice = new TimeSlice(run.clock)
    for (const name of older) {
      const manifest = known.manifests.get(name)
      if (manifest === undefined) {
        this.#readAhead(unmerged.slice(unmerged.indexOf(name)))
        await this.#mergeValues(name, await this.#read(name))
      } else this.#contents.add(manifest.entries)
      await slice.pauseIfOver()
    }
    for (const name of this.#names) await this.#mergeDeletes(name)
    known.advance(this.#names, head.summary, this.#contents)
  }

  async #mergeValues(name: string, segment: Segment): Promise<void> {
    const { known, local } = this.#exchange
    const entries = listed(name, segment.entries)
    this.#contents.add(entries)
    const news = this.#newsIn(name, segment)
    const deletes = news.filter(({ record }) => isDeleted(record))
    this.#deletes.set(name, deletes)
    await local.merge(news.filter(({ record }) => !isDeleted(record)))
    known.setManifest(name, { entries, hasUnmergedDeletes: deletes.length > 0 })
    await known.save()
  }

  async #mergeDeletes(name: string): Promise<void> {
    const { known, local } = this.#exchange
    const manifest = known.manifests.get(name)
    if (manifest?.hasUnmergedDeletes !== true) return
    // An earlier visit may have merged the values.
    await local.merge(this.#deletes.get(name) ?? this.#newsIn(name, await this.#read(name)))
    known.setManifest(name, { ...manifest, hasUnmergedDeletes: false })
    await known.save()
  }

  #newsIn(name: string, { entries }: Segment): readonly Entry[] {
    return entries
      .filter(({ place }) => !this.#contents.isShadowed(place, name))
      .filter(({ place, hash }) => this.#merged.live.get(place)?.hash !== hash)
  }

  #readAhead(names: readonly string[]): void {
    let bytes = 0
    for (const name of names.slice(0, readAheadMax.segments)) {
      bytes += segmentBytesOf(name)
      if (bytes > readAheadMax.bytes) return
      // `#read` reports a failure, if the download gets that far.
      this.#request(name).catch(() => undefined)
    }
  }

  #request(name: string): Promise<Uint8Array | undefined> {
    const { port, signal } = this.#exchange
    const request = this.#requests.get(name) ?? port.read(name, signal())
    this.#requests.set(name, request)
    return request
  }

  /** The head must be read first, because its signature is what makes the other names authentic. */
  async #read(name: string): Promise<Segment> {
    const { keys, cipher, run } = this.#exchange
    const bytes = await this.#request(name)
    this.#requests.delete(name)
    if (bytes === undefined) throw conflictError()
    const slice = new TimeSlice(run.clock)
    const envelope = isIntact(name, bytes) ? readEnvelope(bytes) : undefined
    if (envelope?.header.number !== segmentNumberOf(name))
      throw untrusted('a segment that is damaged, or of a later release')
    if (name === this.#names.at(-1)) {
      if (!isSignedFor(keys.id, bytes)) throw untrusted('a segment that no member has signed')
      if (envelope.header.keptDigest !== listingDigest(this.#names.slice(0, -1)))
        throw untrusted('a listing that no member has signed')
    }
    await slice.pauseIfOver()
    const body = await openBody(cipher, envelope)
    if (body === undefined) throw untrusted('a segment that cannot be read')
    const entries: Entry[] = []
    for (const encoded of body.entries) {
      const entry = decodeEntry(encoded)
      if (entry === undefined) throw untrusted('an entry that cannot be read')
      entries.push(entry)
      await slice.pauseAfterRow(encoded.length)
    }
    return { summary: body.summary, entries }
  }
}

function untrusted(what: string): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    `The relay has sent ${what}. If that lasts, call eraseMailbox() and refillMailbox(), ` +
      'or use another relay.',
    { details: { isUnreadable: true } }
  )
}
