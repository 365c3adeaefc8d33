/**
 * Appends the pending entries to a mailbox, compacts it, and makes space in it when it is full.
 *
 * A *mailbox* is the log of a group's data at a relay. It consists of immutable *segments*, which
 * hold *entries*, one for each key. When a key changes in this device's replica or in the mailbox,
 * its entry becomes *dirty*. `differences.ts` later compares the two sides, and queues the entry as
 * *pending* if they differ. This file uploads only that queue (`upload-order.ts`).
 *
 * That order matters, because an app *moves* an item by a put of one key and a delete of another.
 * If Ada's delete reached the mailbox without her put, Ben would lose the item. So a delete waits
 * for each put that may be its move. Only when the mailbox is full may a delete get ahead, in order
 * to make space (see `#freeSpace`).
 *
 * A *place* identifies an entry by its ring position. A segment's entry is *live* until a later
 * segment replaces it, and is *garbage* after that. The relay cannot read the entries, so the
 * members *compact*: they append a segment's live entries again, and the relay deletes the old
 * segment. A full mailbox therefore needs some space before it can shrink. That is the *reserve*, a
 * margin above the quota which an append may use only with `usesReserve`.
 *
 * `known` is what this device has merged of the mailbox so far, `local` is its replica, and
 * `client` makes the requests to the relay.
 */
import { isDeleted } from '../../../dynamo/core/versions/record.ts'
import type { Entry } from '../format/entry.ts'
import { socketSegmentBytesMax } from '../../../relay-formats/frames.ts'
import type { Appender, Refusal } from './appender.ts'
import { garbageOf, historyApart, segmentBytesTarget, segmentsToCompact } from './compaction.ts'
import type { Differences } from './differences.ts'
import type { Exchange } from './exchange.ts'
import type { EntryRef } from './local-entries.ts'
import type { ListedEntry } from './manifest.ts'
import { Preemption } from './preemption.ts'
import { inRewriteOrder, segmentsToPurge } from './purge.ts'
import type { PendingEntry } from './upload-order.ts'
import { canMarkWhole } from './wholeness.ts'

export class Upload {
  readonly #exchange: Exchange
  readonly #differences: Differences
  readonly #appender: Appender
  readonly #preemption: Preemption
  /**
   * True if this member has appended a segment since it last tried to compact. It compacts only
   * then. So a member that only reads need not load the segments' lists of entries (their
   * *manifests*) to look for garbage.
   */
  #mayCompact = false

  constructor(exchange: Exchange, differences: Differences, appender: Appender) {
    this.#exchange = exchange
    this.#differences = differences
    this.#appender = appender
    this.#preemption = new Preemption(exchange, differences)
  }

  /**
   * Uploads the pending entries, a segment at a time. Resolves to the relay's refusal if the
   * mailbox is full, and no space can be made.
   *
   * If the user edits meanwhile, it returns early, so that her new edit is queued and can overtake
   * the backlog. But it returns only after the second segment. A user who types has a new edit
   * after every append, and if each call sent only that edit, the backlog would never be sent.
   */
  async sendPending(): Promise<Refusal | undefined> {
    const { known } = this.#exchange
    for (let batches = 1; this.#differences.pendingCount > 0; batches++) {
      await known.save()
      const batch = this.#nextBatch()
      // A dirty entry would hold the erasures back (`#append`), and a purge would be in vain.
      if (batch[0]?.isErasure === true && this.#differences.hasDirty) return undefined
      const refusal = await this.#send(batch)
      if (refusal !== undefined) return refusal
      if (batches > 1 && this.#differences.hasDirty) return undefined
    }
    this.#preemption.reset()
    // An empty segment announces that the mailbox now has all of the group's data.
    if (!canMarkWhole(this.#exchange) || this.#differences.hasDirty) return undefined
    return this.#appender.append([], { usesReserve: true, isLast: true })
  }

  /** Appends the batch, or makes a step towards that. */
  async #send(batch: readonly PendingEntry[]): Promise<Refusal | undefined> {
    const purged = batch[0]?.isErasure === true ? await this.#segmentsToPurge() : []
    if (purged.length > 0) return this.#rewrite(purged)
    const compacted = this.#exchange.client.hasTurn ? await this.#piggybackedEntries() : []
    const refusal = await this.#append([...batch, ...compacted], { usesReserve: false })
    if (refusal === undefined || (await this.#freeSpace(batch, refusal))) return undefined
    // An erasure is no part of a move, so it need not wait for a value that has no room.
    const passing = this.#differences.hasDirty ? [] : await this.#segmentsToPurge()
    return passing.length > 0 ? this.#rewrite(passing) : refusal
  }

  async #segmentsToPurge(): Promise<readonly string[]> {
    const { known } = this.#exchange
    const contents = await known.contents()
    return segmentsToPurge(known.checkpoint.names, contents, [...this.#differences.pending()])
  }

  /** One step of compaction. True if it has rewritten something, and another step may follow. */
  async compact(): Promise<boolean> {
    if (!this.#mayCompact) return false
    this.#mayCompact = false
    const chosen = await this.#segmentsToCompact()
    return chosen.length > 0 && (await this.#rewrite(chosen)) === undefined
  }

  /**
   * Returns the entries of a small compaction, to be sent in the same segment as an edit. Each
   * append is a compare-and-swap. While several members write, they queue at the relay, and each
   * gets a *turn* for one append. A compaction in a segment of its own would come after that turn,
   * and always lose the race.
   */
  async #piggybackedEntries(): Promise<readonly EntryRef[]> {
    const contents = await this.#exchange.known.contents()
    const fitting: string[] = []
    let bytes = 0
    for (const name of await this.#segmentsToCompact()) {
      bytes += contents.usageOf(name).liveBytes
      if (bytes <= socketSegmentBytesMax / 2) fitting.push(name)
    }
    return this.#liveEntriesOf(fitting)
  }

  async #segmentsToCompact(): Promise<readonly string[]> {
    const { known } = this.#exchange
    const contents = await known.contents()
    // A compaction sends each entry as the replica has it now. A pending entry would then be
    // uploaded out of order, such as a delete before an earlier put. So segments with such an entry
    // are left alone.
    const pending = [...this.#differences.pending()]
    const outdated = new Set(pending.map(({ place }) => contents.live.get(place)?.segment))
    const current = known.checkpoint.names.filter(name => !outdated.has(name))
    const chosenAmong = (isHistory: boolean): readonly string[] =>
      segmentsToCompact(
        current
          .filter(name => known.isHistory(name) === isHistory)
          .map(name => contents.usageOf(name))
      )
    const chosen = chosenAmong(false)
    return chosen.length > 0 ? chosen : chosenAmong(true)
  }

  /** Small entries share a segment. A large one travels alone, so that its refusal stops no other. */
  #nextBatch(): readonly PendingEntry[] {
    const overtaking = this.#overtakingPuts()
    if (overtaking.length > 0) return overtaking
    const batch: PendingEntry[] = []
    let bytes = 0
    for (const pending of this.#differences.pending()) {
      bytes += pending.bytes
      const isLarge = pending.bytes > segmentBytesTarget / 2
      if (batch.length > 0 && (isLarge || bytes > segmentBytesTarget)) break
      if (pending.isErasure && batch[0]?.isErasure === false) break
      batch.push(pending)
    }
    const { history, others } = historyApart(batch, each => each.bytes)
    return batch[0] === history[0] ? history : others
  }

  /** Small edits that have interrupted a large upload go first (`preemption.ts`). */
  #overtakingPuts(): readonly PendingEntry[] {
    const { overtaking } = this.#preemption
    if (overtaking.size === 0) return []
    const { putsHeldFromMs } = this.#differences
    const puts = [...this.#differences.pending()].filter(
      ({ place, isDelete, writtenAtMs }) =>
        overtaking.has(place) && !isDelete && writtenAtMs <= putsHeldFromMs
    )
    if (puts.length === 0) overtaking.clear()
    return puts
  }

  /**
   * Call when the relay has refused `batch` because the mailbox is full. Returns true if the batch
   * is stored after all or some garbage is gone, so that the upload can go on.
   *
   * The batch is first tried again with the reserve. If that is refused too, a segment with garbage
   * is rewritten. Its entries are sent as the replica has them now, so a pending delete among them
   * gets ahead of the earlier puts. So nothing is done unless all pending values will fit once the
   * garbage is gone. Otherwise the mailbox could end up with the delete of a move, and without
   * space for its put.
   */
  async #freeSpace(batch: readonly EntryRef[], refusal: Refusal): Promise<boolean> {
    const { known } = this.#exchange
    const pending = [...this.#differences.pending()]
    const contents = await known.contents()
    const { names } = known.checkpoint
    const freeableBytes = garbageOf(names, contents, pending).reduce(
      (sum, { storedBytes }) => sum + storedBytes,
      refusal.freeBytes
    )
    const valueBytes = pending.reduce((sum, { isDelete, bytes }) => sum + (isDelete ? 0 : bytes), 0)
    // The pending values are assumed to compress as well as the refused segment did.
    const compressedBytes = valueBytes * refusal.compression
    if (compressedBytes > Math.max(freeableBytes, 0)) return false
    // The batch may fit into the reserve. If it does not, one segment is rid of its garbage.
    if ((await this.#append(batch, { usesReserve: true })) === undefined) return true
    const [first] = inRewriteOrder(names, contents, pending)
    return first !== undefined && (await this.#rewrite([first])) === undefined
  }

  /** Appends the segments' live entries again, so that the relay deletes them. */
  async #rewrite(segments: readonly string[]): Promise<Refusal | undefined> {
    // A manifest has no keys, and finding one takes a scan. The pending entries know theirs.
    const keys = new Map(Array.from(this.#differences.pending(), ({ place, key }) => [place, key]))
    const live = await this.#liveEntriesOf(segments)
    const refs = live.map(({ place }) => ({ place, key: keys.get(place) }))
    const read = await this.#read(refs)
    const { history, others } = historyApart(read, ({ encoded }) => encoded.length)
    // The first of two appends frees nothing, so a full mailbox gets all in one. The history goes
    // second, since a purge must end with its erasures.
    const isApart =
      history.length > 0 &&
      read.length === refs.length &&
      (await this.#append(others, { usesReserve: false }, others)) === undefined
    return this.#append(isApart ? history : refs, { usesReserve: true }, isApart ? history : read)
  }

  async #liveEntriesOf(segments: readonly string[]): Promise<readonly ListedEntry[]> {
    const { known } = this.#exchange
    const contents = await known.contents()
    return segments
      .flatMap(name => known.manifests.get(name)?.entries ?? [])
      .filter(({ place, segment }) => contents.live.get(place)?.segment === segment)
  }

  async #read(refs: readonly EntryRef[]): Promise<readonly Entry[]> {
    const entries: Entry[] = []
    await this.#exchange.local.read(refs, entry => {
      if (entry !== undefined) entries.push(entry)
    })
    return entries
  }

  /**
   * Appends the entries as the replica has them now. A delete that may have to wait for a put is
   * left out, and becomes dirty again.
   */
  async #append(
    refs: readonly EntryRef[],
    { usesReserve }: { readonly usesReserve: boolean },
    alreadyRead?: readonly Entry[]
  ): Promise<Refusal | undefined> {
    const { known } = this.#exchange
    const contents = await known.contents()
    const read = alreadyRead ?? this.#differences.cached(refs) ?? (await this.#read(refs))
    // Dirty entries are not in the queue yet, and one of them may be the put of a move. So while
    // there are any, each delete that the mailbox does not have yet is held back. `heldBack`
    // marks the held-back places as dirty, so that they are compared and queued again.
    const isNewDelete = ({ place, hash, record }: Entry): boolean =>
      isDeleted(record) && hash !== contents.live.get(place)?.hash
    const entries = this.#differences.hasDirty ? read.filter(entry => !isNewDelete(entry)) : read
    const places = new Set(entries.map(({ place }) => place))
    const waiting = refs.filter(({ place }) => !places.has(place))
    this.#differences.heldBack(waiting)
    if (entries.length === 0 && waiting.length > 0) return undefined

    // The segment is the last one if it leaves no entry pending.
    const isLast =
      this.#differences.pendingCount <= places.size &&
      [...this.#differences.pending()].every(({ place }) => places.has(place))
    const refusal = await this.#preemption.during(() =>
      this.#appender.append(entries, { usesReserve, isLast })
    )
    if (refusal !== undefined) return refusal
    for (const place of places) this.#differences.settled(place)
    this.#mayCompact = true
    return undefined
  }
}
