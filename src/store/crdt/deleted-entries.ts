/**
 * Lets the undo of a delete restore an entry's CRDT state. Ben edits a job's notes offline. Later
 * Ada deletes the job by mistake, and puts it back. If her put stated the old notes anew, its later
 * time would win over Ben's edit. So a page remembers what it has deleted, and the same value under
 * the same key gets its old timestamps and dots back.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import { deletedEntriesBytesMax } from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Dotted } from '../api/data-types.ts'
import type { Writer } from './actors.ts'
import { shareHistory } from './common-history.ts'
import {
  ACTOR,
  childOf,
  COUNTER_NODE,
  isRemovable,
  isSameJson,
  JSON_TEXT,
  latest,
  leafOf,
  MOVES_NODE,
  REGISTER_NODE,
  SOURCES_NODE,
  TIME,
  UPGRADES_NODE,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { isRecent, topOf, type EntryContext } from './moves.ts'
import { RemovedKeys, type KeyUndo } from './removed-keys.ts'
import { isStamped, liveValues } from './stamps.ts'
import { bylinesOf, withWriters } from './writers.ts'

/** The cache of deleted entries, as the format of one entry uses it. */
export interface EntryUndo extends Partial<KeyUndo> {
  /** `expiresAtMs` is 0 for an entry that does not expire. */
  noteDelete(store: DotStore, bytes: number, expiresAtMs: number): void
  /** The expiry of the entry that this page has just deleted, if it had this value. */
  expiryOf(value: unknown): number | undefined
  /** The entry as this page has last deleted it. */
  deleted(): DotStore | undefined
  /** One batch deletes the entry and writes it anew. That is deliberate, and so no undo. */
  noteReset(): void
  /**
   * Ada deletes an entry, Ben's concurrent edit revives it as `current`, and then Ada puts the
   * deleted value back. For such a put, this returns the state that she has deleted. The caller
   * merges that into `current` in place of writing the value anew, so Ben's edit stays.
   */
  revivedIn(current: DotStore, value: unknown, writer: Writer): DotStore | undefined
  /** The store `after` an edit, with the old state if that edit undoes a delete. */
  restoredIn(before: DotStore | undefined, after: DotStore, writer: Writer): DotStore
}

interface Deleted {
  readonly store: DotStore
  readonly bytes: number
  readonly expiresAtMs: number
  readonly atMs: number
  /** The `Writer.number` of this page's first edit after the delete. Only that edit can be an undo. */
  nextEdit?: number
}

export class DeletedEntries {
  /** The deleted entries by their path, the latest last. */
  readonly #byPath = new Map<string, Deleted>()
  #bytes = 0
  readonly #removedKeys = new RemovedKeys()

  of(site: EntryContext, type: DataType<unknown>): EntryUndo {
    const justDeleted = (): Deleted | undefined => {
      const deleted = this.#byPath.size === 0 ? undefined : this.#byPath.get(topOf(site).path)
      return deleted !== undefined && isRecent(deleted.atMs, site.nowMs()) ? deleted : undefined
    }
    const undoneBy = ({ number }: Writer): DotStore | undefined => {
      // If the whole entry is one register, writing the deleted value again is no undo. Ada clears
      // her status, and later chooses the same one again. That is a new choice, which gets a new
      // time.
      const isPlainRegister = !type.needsDots && type.typeOf === undefined
      const deleted = isPlainRegister ? undefined : justDeleted()
      if (deleted === undefined) return undefined
      deleted.nextEdit ??= number
      return deleted.nextEdit === number ? deleted.store : undefined
    }
    return {
      // A type without dots has no map.
      ...(type.needsDots && this.#removedKeys.of(site, type)),
      noteDelete: (store, bytes, expiresAtMs) => {
        const { path } = topOf(site)
        this.#forget(path)
        if (this.#bytes > deletedEntriesBytesMax)
          for (const oldest of this.#byPath.keys())
            if (this.#bytes > deletedEntriesBytesMax / 2) this.#forget(oldest)
        this.#byPath.set(path, { store, bytes, expiresAtMs, atMs: site.nowMs() })
        this.#bytes += bytes
      },
      deleted: () =>
        this.#byPath.size === 0 ? undefined : this.#byPath.get(topOf(site).path)?.store,
      expiryOf: value => {
        const deleted = justDeleted()
        const isPutBack = deleted?.expiresAtMs && isSameJson(type.read(deleted.store.root), value)
        return isPutBack ? deleted.expiresAtMs : undefined
      },
      noteReset: () => this.#forget(topOf(site).path),
      revivedIn: (current, value, writer) => {
        const old = undoneBy(writer)
        const isUndo = old !== undefined && writer.isPut && isSameJson(type.read(old.root), value)
        return isUndo && shareHistory(old, current) ? old : undefined
      },
      restoredIn: (before, after, writer) => {
        const old = undoneBy(writer)
        if (old === undefined) return after
        // True if the store shows the deleted value, and has no edit of another device that the
        // deleted one lacked.
        const isUnchanged = ({ root, seen }: DotStore): boolean =>
          isSameJson(type.read(root), type.read(old.root)) &&
          [...seen].every(
            ([actor, counter]) =>
              actor.startsWith(writer.device) || counter <= (old.seen.get(actor) ?? 0)
          )
        // An undo creates the entry. A put can run twice, the second time on top of its own
        // provisional write, and that still counts as the creation.
        const isCreation = before === undefined || isUnchanged(before)
        if (!isCreation || !isUnchanged(after)) return after
        // The old dots come back only for a put, because an update may be an increment that must
        // count anew. They also do not come back for an upgraded entry, whose dots need the
        // upgrade's annotations.
        const takesDots = writer.isPut && !old.root.children.has(UPGRADES_NODE)
        const seen = takesDots ? new Map([...after.seen, ...old.seen]) : after.seen
        const root = restored(after.root, old.root, takesDots)
        return withWriters({ ...after, seen, root }, bylinesOf(old))
      }
    }
  }

  #forget(path: string): void {
    this.#bytes -= this.#byPath.get(path)?.bytes ?? 0
    this.#byPath.delete(path)
  }
}

/**
 * Returns `node` with the old stamps and times of its registers. With `takesDots`, its counts,
 * elements and keys are the old ones too.
 */
function restored(node: DotNode, old: DotNode, takesDots: boolean): DotNode {
  const childAfter = (name: string): DotNode => {
    const current = childOf(node, name)
    const deleted = childOf(old, name)
    // A name that begins with a full stop is a field of a record.
    if (name.startsWith('.')) return restored(current, deleted, takesDots)
    if (name === SOURCES_NODE && current.values.length === 0) return deleted
    // The note of the entry's last move comes back too. Among copies of a moved entry, that note
    // decides which key is the right one.
    if (name === MOVES_NODE) return deleted
    const value = name === REGISTER_NODE ? latest(current.values) : undefined
    if (value !== undefined) return restoredRegister(value, liveValues(deleted.values))
    const hasDots = name.startsWith(COUNTER_NODE) || isRemovable(name)
    return takesDots && hasDots ? deleted : current
  }
  const names = [...new Set([...node.children.keys(), ...old.children.keys()])]
  return withChildren(
    node,
    names.map(name => [name, childAfter(name)])
  )
}

/**
 * The register into which an undo has written `value`, with its `old` stamps and conflicts again.
 * `old` has the latest value first.
 */
function restoredRegister(value: Dotted, old: readonly Dotted[]): DotNode {
  const stamped = old.filter(isStamped)
  const [shown] = old
  // If the undo has written the stamped value that was shown, the old values come back with their
  // stamps. Otherwise `value` is stored without a stamp, at the time of the value that was shown,
  // and only the older stamped values stay beside it.
  if (shown !== undefined && isStamped(shown) && shown[JSON_TEXT] === value[JSON_TEXT])
    return leafOf(...old.filter(each => isStamped(each) || each[ACTOR] === ''))
  const timeMs = shown?.[TIME] ?? 0
  return leafOf(['', 0, timeMs, value[JSON_TEXT]], ...stamped.filter(each => each[TIME] < timeMs))
}
