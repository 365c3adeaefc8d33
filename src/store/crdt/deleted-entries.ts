/**
 * Lets the undo of a delete restore an entry's CRDT state. Ben edits a job's notes offline. Later
 * Ada deletes the job by mistake, and puts it back. If her put stated the old notes anew, its later
 * time would win over Ben's edit. So a page remembers what it has deleted, and the same value under
 * the same key gets its old timestamps and dots back.
 *
 * Ben's edit may revive the entry before her put. The put then has one of two meanings, with the
 * same value: she taps "Undo", or she has read his edit and takes it back. Two facts prove an undo:
 * her page has not read the revived entry, or she puts the very object that it read before the
 * delete. Without either, the put may be an edit, and both his values and hers are kept.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import { deletedEntriesBytesMax } from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Dotted, Edit } from '../api/data-types.ts'
import type { Writer } from './actors.ts'
import { withBoth } from './both-values.ts'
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
import { edited } from './edit.ts'
import { isRecent, topOf, type EntryContext } from './moves.ts'
import { RemovedKeys, type KeyUndo } from './removed-keys.ts'
import { asReset } from './reset.ts'
import { isStamped, liveValues } from './stamps.ts'
import { bylinesOf, withWriters } from './writers.ts'

/** The cache of deleted entries, as the format of one entry uses it. */
export interface EntryUndo extends Partial<Omit<KeyUndo, 'noteRead' | 'notePut'>> {
  /** `expiresAtMs` is 0 for an entry that does not expire. */
  noteDelete(store: DotStore, bytes: number, expiresAtMs: number): void
  /** The expiry of the entry that this page has just deleted, if it had this value. 0 is none. */
  expiryOf(value: unknown): number | undefined
  /** The deleted entry, if it had just this expiry, and `writer` makes the first edit since. */
  deletedWith(expiresAtMs: number, writer: Writer): DotStore | undefined
  /** The entry as this page has last deleted it. */
  deleted(): DotStore | undefined
  /** One batch deletes the entry and writes it anew. That is a reset (`reset.ts`), and no undo. */
  noteReset(): void
  /** This page has read the entry as the object `value`. */
  noteRead(value: unknown): void
  /** A put begins, whose caller has passed the object `value`. */
  readonly notePut: (value: unknown) => void
  /**
   * Ada deletes an entry, Ben revives it or creates it anew as `current`, and then Ada puts the
   * deleted value back. For such a put, this returns the result, which keeps Ben's edit. `isEdit`
   * is false if the put has only merged the deleted state into `current`.
   */
  putBackOver(
    current: DotStore,
    value: unknown,
    writer: Writer,
    merge: (stores: readonly DotStore[]) => DotStore
  ): { readonly store: DotStore; readonly isEdit: boolean } | undefined
  /**
   * An update always takes effect, also one that writes back what this page has just deleted or
   * removed. If Ben has revived that meanwhile, the result picks his values, which stay as conflicts.
   */
  keepsReplaced(current: DotStore, value: unknown, writer: Writer): Edit['keepsReplaced']
  /** The store `after` an edit, with the old state of an undo, or the history of a reset. */
  restoredIn(before: DotStore | undefined, after: DotStore, writer: Writer): DotStore
}

interface Deleted {
  readonly store: DotStore
  readonly bytes: number
  readonly expiresAtMs: number
  readonly atMs: number
  /** The `Writer.number` of this page's first edit after the delete. Only that edit can be an undo. */
  nextEdit?: number
  /** How many deletes this page had noted before. */
  readonly number: number
  /** True once this page has read another value under the key. */
  isReadAgain?: boolean
  isReset?: true
}

export class DeletedEntries {
  /** The deleted entries by their path, the latest last. */
  readonly #byPath = new Map<string, Deleted>()
  #bytes = 0
  readonly #removedKeys = new RemovedKeys(() => this.#deletes++)
  /** Counts this page's deletes of entries, and its removals of keys. */
  #deletes = 0
  /** For each object that a read has returned: how many deletes this page had noted by then. */
  readonly #deletesBeforeRead = new WeakMap<object, number>()

  /** True if this page remembers its delete of the entry. */
  has(list: string, id: string): boolean {
    return this.#byPath.size > 0 && this.#byPath.has(topOf({ list, id }).path)
  }

  of(site: EntryContext, type: DataType<unknown>): EntryUndo {
    /** True if the present put may be an edit of the revived entry, and so is no certain undo. */
    let mayBeEdit = false
    /** What the present delete removes, if it finds an entry. */
    let deleting: Deleted | undefined
    const lastDeleted = (): Deleted | undefined =>
      this.#byPath.size === 0 ? undefined : this.#byPath.get(topOf(site).path)
    const justDeleted = (isReset?: true): Deleted | undefined => {
      const deleted = lastDeleted()
      const isJust = deleted !== undefined && isRecent(deleted.atMs, site.nowMs())
      return isJust && deleted.isReset === isReset ? deleted : undefined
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
    // A type without dots has no map.
    const keys = type.needsDots ? this.#removedKeys.of(site, type) : undefined
    return {
      ...keys,
      keepsReplaced: (current, value, writer) => {
        // Whoever chooses between conflicting values has seen them all.
        if (writer.resolution !== undefined) return undefined
        const old = undoneBy(writer)
        if (old !== undefined && isSameJson(type.read(old.root), value)) return () => true
        const revived = keys?.overwrittenKeys(current, value, writer) ?? []
        if (revived.length === 0) return undefined
        return values => revived.some(key => hasValues(key, values))
      },
      noteDelete: (store, bytes, expiresAtMs) => {
        const { path } = topOf(site)
        this.#forget(path)
        if (this.#bytes > deletedEntriesBytesMax)
          for (const oldest of this.#byPath.keys())
            if (this.#bytes > deletedEntriesBytesMax / 2) this.#forget(oldest)
        deleting = { store, bytes, expiresAtMs, atMs: site.nowMs(), number: this.#deletes++ }
        this.#byPath.set(path, deleting)
        this.#bytes += bytes
      },
      deleted: () => {
        const deleted = lastDeleted()
        return deleted?.isReset ? undefined : deleted?.store
      },
      expiryOf: value => {
        const deleted = justDeleted()
        const isPutBack = deleted && isSameJson(type.read(deleted.store.root), value)
        return isPutBack ? deleted.expiresAtMs : undefined
      },
      deletedWith: (expiresAtMs, writer) =>
        justDeleted()?.expiresAtMs === expiresAtMs ? undoneBy(writer) : undefined,
      noteReset: () => {
        // If the reset finds no entry, it replaces none. The one that was here may have moved away.
        if (deleting === undefined) this.#forget(topOf(site).path)
        else deleting.isReset = true
      },
      noteRead: value => {
        if (typeof value === 'object' && value !== null)
          this.#deletesBeforeRead.set(value, this.#deletes)
        keys?.noteRead(value)
        const deleted = justDeleted()
        if (deleted === undefined || deleted.isReadAgain === true) return
        // A screen may read the deleted value once more while its delete is under way.
        if (!isSameJson(type.read(deleted.store.root), value)) deleted.isReadAgain = true
      },
      notePut: value => {
        const deleted = justDeleted()
        const deletesBeforeRead = this.#deletesBeforeRead.get(value as object) ?? Infinity
        mayBeEdit = deleted?.isReadAgain === true && deletesBeforeRead > deleted.number
        keys?.notePut(deletesBeforeRead)
      },
      putBackOver: (current, value, writer, merge) => {
        const old = undoneBy(writer)
        if (old === undefined || !writer.isPut || !isSameJson(type.read(old.root), value))
          return undefined
        const isRevived = shareHistory(old, current)
        // Another entry that has the very value needs no undo, and its counts must not double.
        if (!isRevived && isSameJson(type.read(current.root), value)) return undefined
        const merged = isRevived || !mayBeEdit ? merge([current, old]) : current
        if (!mayBeEdit) return { store: merged, isEdit: false }
        const both = withBoth(type, type.read(merged.root), value)
        const asUpdate = { ...writer, isPut: false, keepsReplaced: () => true }
        return { store: edited(type, merged, merged.version, both, asUpdate), isEdit: true }
      },
      restoredIn: (before, after, writer) => {
        const reset = before === undefined && writer.isPut ? justDeleted(true) : undefined
        if (reset !== undefined) return asReset(type, after, reset.store, writer)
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

/** True if a node at or below `node` has this very array of values. */
const hasValues = (node: DotNode, values: readonly Dotted[]): boolean =>
  node.values === values || [...node.children.values()].some(child => hasValues(child, values))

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
