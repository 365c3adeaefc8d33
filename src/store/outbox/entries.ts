/**
 * The entries of an outbox in memory, and what they make of a confirmed record. It needs no running
 * peer, so early reads use it too.
 */
import { toMapKey } from '../../core/bytes.ts'
import { InFlightMap } from '../../core/in-flight-map.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import type { WholeRecord } from '../../core/versions/record.ts'
import { valueBytes } from '../../core/versions/record-size.ts'
import type { OwnWrites } from '../local/overlay.ts'
import type { Entry, Stage } from './entry.ts'

const none: readonly Entry[] = []

/** The entries at one stage, in the order in which they reached it. */
class Shelf {
  readonly entries = new InFlightMap<number, Entry>()
  /** Bytes of their keys and values. */
  bytes = 0

  get size(): number {
    return this.entries.size
  }
}

export class Entries implements OwnWrites {
  readonly at: Readonly<Record<Stage, Shelf>> = {
    waiting: new Shelf(),
    held: new Shelf(),
    delivered: new Shelf(),
    refused: new Shelf()
  }
  readonly #byKey = new InFlightMap<string, readonly Entry[]>()
  readonly #isOutlived: (entry: Entry) => boolean

  /**
   * A delivered write that `isOutlived` is not shown any more: it may have been deleted, and its
   * tombstone reaped.
   */
  constructor(isOutlived: (entry: Entry) => boolean) {
    this.#isOutlived = isOutlived
  }

  /** The entries of a key in their order. `name` is the key by {@link toMapKey}. */
  of(name: string): readonly Entry[] {
    return this.#byKey.get(name) ?? none
  }

  ofKey(key: Uint8Array): readonly Entry[] {
    return this.#byKey.size === 0 ? none : this.of(toMapKey(key))
  }

  contains(entry: Entry): boolean {
    return this.at[entry.stage].entries.get(entry.number) === entry
  }

  add(entry: Entry): void {
    const others = this.#byKey.get(entry.name)
    this.#byKey.set(entry.name, others === undefined ? [entry] : [...others, entry].sort(byNumber))
    this.#shelve(entry)
  }

  remove(entry: Entry): void {
    const others = this.of(entry.name).filter(other => other !== entry)
    if (others.length === 0) this.#byKey.delete(entry.name)
    else this.#byKey.set(entry.name, others)
    this.#unshelve(entry)
  }

  move(entry: Entry, stage: Stage): void {
    this.#unshelve(entry)
    entry.stage = stage
    this.#shelve(entry)
  }

  /** Shows this record in place of the entry's write, or with `undefined` the write again. */
  show(entry: Entry, readBack: WholeRecord | undefined): void {
    if (this.contains(entry))
      this.at[entry.stage].bytes += recordBytes(readBack) - recordBytes(entry.readBack)
    entry.readBack = readBack
  }

  /** The entries that are not delivered, oldest first. */
  undelivered(): readonly Entry[] {
    return [this.at.waiting, this.at.held, this.at.refused]
      .flatMap(({ entries }) => [...entries.values()])
      .sort(byNumber)
  }

  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    let record = confirmed
    for (const entry of this.ofKey(key)) {
      // The record may come from the disk, and the next one may no longer name the write.
      if (entry.stage === 'waiting') entry.noteEcho(confirmed)
      const isOnTop = this.#isShown(entry) && !entry.isIn(confirmed)
      entry.isShownAlone = isOnTop && entry.stage === 'delivered'
      if (isOnTop) record = entry.onTopOf(record)
    }
    return record
  }

  has(key: Uint8Array): boolean {
    return this.ofKey(key).some(entry => this.#isShown(entry))
  }

  /**
   * Also those whose writes are outlived: a watch may still show such a write, and drops it when
   * the outbox is asked about its key.
   */
  keys(list: Uint8Array): Iterable<Uint8Array> {
    const prefix = toMapKey(listPrefix(list))
    const keys: Uint8Array[] = []
    for (const [name, entries] of this.#byKey) {
      const shown = name.startsWith(prefix)
        ? entries.find(({ stage }) => stage !== 'refused')
        : undefined
      if (shown !== undefined) keys.push(shown.key)
    }
    return keys
  }

  /** An unread write stands in for the kept copy of its key, which is shown at any age too. */
  #isShown(entry: Entry): boolean {
    return (
      entry.stage !== 'refused' &&
      (entry.isUnread || !(entry.stage === 'delivered' && this.#isOutlived(entry)))
    )
  }

  #shelve(entry: Entry): void {
    const shelf = this.at[entry.stage]
    shelf.entries.set(entry.number, entry)
    shelf.bytes += entry.bytes + recordBytes(entry.readBack)
  }

  #unshelve(entry: Entry): void {
    const shelf = this.at[entry.stage]
    if (shelf.entries.delete(entry.number)) shelf.bytes -= entry.bytes + recordBytes(entry.readBack)
  }
}

function recordBytes(record: WholeRecord | undefined): number {
  return record === undefined ? 0 : valueBytes(record)
}

function byNumber(a: Entry, b: Entry): number {
  return a.number - b.number
}
