/**
 * Downloads a *mailbox*, the encrypted log of a group's data at a relay, and merges its entries
 * into this device's replica. The files of the log are *segments*, and the list of their names is
 * the *listing*. An *entry* is all that the mailbox has of one key. `rounds.ts` makes one
 * `Download` for each new listing.
 *
 * Segments are read newest first, and an entry is skipped if a newer segment has one for the same
 * key, which *shadows* it. Otherwise an old value would be on the screen until its successor came.
 * Deletes are merged after all values. Suppose that Ada has moved an item, by a put of one key and
 * a delete of another, and Ben's download is cut short. He then has the item twice for a while, and
 * never loses it. Segments that have only a history come after the others, whose rows a first visit
 * shows already.
 *
 * The newest segment is the *head*. A merged segment gets a stored *manifest*, the list of its
 * entries (`manifest.ts`), so that a later download can skip that segment.
 *
 * An entry's *place* is the hash of its key. Of the shared `Exchange`, `local` is the replica,
 * `known` has the manifests and the checkpoint, and `partial` keeps fetched bytes for a download
 * that is cut short.
 */
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { decodeEntry, type Entry } from '../format/entry.ts'
import { olderSegments } from '../format/history-segments.ts'
import { isSignedFor } from '../../../relay-formats/signature.ts'
import { Contents } from './contents.ts'
import type { Exchange } from './exchange.ts'
import type { EntryRef } from './local-entries.ts'
import { areAllHistory, listedEntries } from './manifest.ts'
import { SegmentReader, type Segment, type SegmentSource } from './segment-reader.ts'

/**
 * A segment that brings no new entry causes no commit of the replica. The manifests of such
 * segments are saved together, at most this often.
 */
const saveEveryMs = 500

export class Download {
  readonly #exchange: Exchange
  readonly #names: readonly string[]
  /** The mailbox's entries that the replica had merged before this download. */
  readonly #merged: Contents
  /** The entries that the replica has without having merged them from this mailbox, by place. */
  readonly #alreadyStored: ReadonlyMap<string, EntryRef>
  /** The entries of the segments that this download has passed so far. */
  readonly #contents = new Contents()
  readonly #reader: SegmentReader<Entry>
  /** The new deletes of each segment, which wait until all values are merged. */
  readonly #deletes = new Map<string, readonly Entry[]>()
  #savedMs: number

  constructor(
    exchange: Exchange,
    names: readonly string[],
    merged: Contents,
    alreadyStored: ReadonlyMap<string, EntryRef>
  ) {
    this.#alreadyStored = alreadyStored
    this.#exchange = exchange
    this.#names = names
    this.#merged = merged
    const { run, cipher, keys, partial } = exchange
    this.#savedMs = run.clock.monotonicMs()
    const source: SegmentSource = {
      clock: run.clock,
      cipher,
      fetch: name => partial.fetch(name),
      isSigned: segment => isSignedFor(keys.id, segment)
    }
    this.#reader = new SegmentReader(source, names, decodeEntry)
  }

  /**
   * Merges all segments, and then advances the *checkpoint*, the stored note of the listing that
   * the replica has merged. A download that is cut short keeps the segments that it has merged.
   */
  async run(): Promise<void> {
    const { known, partial, run } = this.#exchange
    await partial.keepOnly(this.#names)
    const [headName, ...newestFirst] = this.#names.toReversed()
    if (headName === undefined) return known.forget()
    const isUnmerged = (name: string): boolean => !known.manifests.has(name)
    this.#reader.readAhead([headName, ...newestFirst.filter(isUnmerged)])
    const head = await this.#reader.read(headName)
    const { history, others } = olderSegments(this.#names, head.historyBits)
    // A merged segment costs no request, and must shadow what is older.
    const older = [
      ...history.filter(name => !isUnmerged(name)),
      ...others,
      ...history.filter(isUnmerged)
    ]
    const unmerged = older.filter(isUnmerged)
    // The head's summary says how many keys its writer had. If this device has fewer, and has not
    // had that writer's data before, its replica counts as incomplete until it has caught up.
    if (!head.summary.isErased)
      run.driver.step(() => run.ringPeer.firstSync.awaitIfLarger(head.summary.source))
    await this.#mergeValues(headName, head)
    const slice = new TimeSlice(run.clock)
    for (const name of older) {
      const manifest = known.manifests.get(name)
      if (manifest === undefined) {
        this.#reader.readAhead(unmerged.slice(unmerged.indexOf(name)))
        await this.#mergeValues(name, await this.#reader.read(name))
      } else this.#contents.add(manifest.entries)
      await slice.pauseIfOver()
    }
    for (const name of this.#names) await this.#mergeDeletes(name)
    await partial.keepOnly([])
    known.advance(this.#names, head.summary, this.#contents)
  }

  async #mergeValues(name: string, segment: Segment<Entry>): Promise<void> {
    const { known, local, partial, run } = this.#exchange
    const entries = listedEntries(name, segment.entries)
    this.#contents.add(entries)
    const newEntries = this.#newEntriesIn(name, segment)
    const deletes = newEntries.filter(({ record }) => isDeleted(record))
    this.#deletes.set(name, deletes)
    await local.merge(newEntries.filter(({ record }) => !isDeleted(record)))
    known.setManifest(name, {
      entries,
      hasUnmergedDeletes: deletes.length > 0,
      isHistory: areAllHistory(segment.entries)
    })
    const canSaveLater =
      newEntries.length === 0 && run.clock.monotonicMs() < this.#savedMs + saveEveryMs
    if (canSaveLater) return
    await known.save()
    this.#savedMs = run.clock.monotonicMs()
    // The stored bytes of a segment are discarded once it is merged. Those of the head, and of a
    // segment with deletes, are kept until the end. If this download is cut short, the next one
    // needs those segments again, and can then read them without fetching them.
    const isHead = name === this.#names.at(-1)
    if (deletes.length === 0 && !isHead) await partial.discard(name)
  }

  async #mergeDeletes(name: string): Promise<void> {
    const { known, local } = this.#exchange
    const manifest = known.manifests.get(name)
    if (manifest?.hasUnmergedDeletes !== true) return
    // If an earlier download has merged the values and was then cut short, the segment is read
    // again for its deletes.
    await local.merge(
      this.#deletes.get(name) ?? this.#newEntriesIn(name, await this.#reader.read(name))
    )
    known.setManifest(name, { ...manifest, hasUnmergedDeletes: false })
    await known.save()
  }

  /** Returns the segment's entries that no newer segment shadows, and that the replica lacks. */
  #newEntriesIn(name: string, { entries }: Segment<Entry>): readonly Entry[] {
    return entries
      .filter(({ place }) => !this.#contents.isShadowed(place, name))
      .filter(({ place, hash }) => this.#merged.live.get(place)?.hash !== hash)
      .filter(({ place, hash }) => this.#alreadyStored.get(place)?.hash !== hash)
  }
}
