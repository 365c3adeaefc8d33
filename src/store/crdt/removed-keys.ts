/**
 * Lets the undo of a map's removed key restore its registers, as `deleted-entries.ts` does for a
 * whole entry. Ben renames the room "hall" offline. Later Ada removes that key by mistake, and puts
 * it back. If she stated the old name anew, it would win over his. So a page remembers the keys that
 * it has removed, and the same value under the same key gets its old stamps and times back.
 *
 * Ben's edit may revive the key before her put. The same two facts as for a whole entry then prove
 * an undo. Without either, the put may be an edit, and both his values and hers are kept.
 *
 * A key that holds a single register is special. Ada removes her vote, and later votes the same
 * again. That is a new choice, with a new time. So only a put of the very object that she has read
 * before the removal undoes such a key.
 */
import { deletedEntriesBytesMax } from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Edit } from '../api/data-types.ts'
import { valueAt, withValueAt } from '../support/value-path.ts'
import { hasSeen, type Writer } from './actors.ts'
import { withBoth } from './both-values.ts'
import {
  childOf,
  emptyNode,
  hasDot,
  isEntry,
  isRemovable,
  isSameJson,
  latest,
  leafOf,
  REGISTER_NODE,
  REMOVALS_NODE,
  TIME,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { isFieldOrKey, isRecent, type EntryContext } from './moves.ts'
import { removalsOf } from './removals.ts'
import { isStamped, liveValues, shareRun } from './stamps.ts'
import { bytesOf, registerOf } from './unknown-fields.ts'
import { bylinesOf, withWriters } from './writers.ts'

type Path = readonly string[]

/** The removed keys, as the format of one entry uses them. */
export interface KeyUndo {
  /** This page has read the entry as `value`. */
  noteRead(value: unknown): void
  /** A put begins, whose value this page has read after so many deletes, or never (`Infinity`). */
  notePut(deletesBeforeRead: number): void
  /**
   * Ben's edit has revived a key that Ada has removed, and now she puts the old value back. Returns
   * the value of her put in which his edit of that key stays, at least as a conflict.
   */
  sparingRevived<Value>(current: DotStore, value: Value, writer: Writer): Value
  /** The nodes in `current` of the removed keys to which `value` gives their old values again. */
  overwrittenKeys(current: DotStore, value: unknown, writer: Writer): readonly DotNode[]
  /** The store `after` an edit, with the old registers in each key that the edit has put back. */
  withKeysRestored(before: DotStore, after: DotStore, writer: Writer, edit: Edit): DotStore
}

/** A record, a map or the value of a map's key, within an entry. */
interface Part {
  /** Its path in the app's value. */
  readonly path: Path
  /** The names of the nodes that lead to it. */
  readonly names: Path
  readonly type: DataType<unknown>
}

interface Removed extends Part {
  readonly site: EntryContext
  readonly node: DotNode
  readonly bylines: readonly string[]
  readonly version: number
  readonly atMs: number
  readonly bytes: number
  /** The `Writer.number` of this page's next edit of the key. Only that edit can be an undo. */
  nextEdit?: number
  /** How many deletes this page had noted before. */
  readonly number: number
  /** True once this page has read another value under the key. */
  isReadAgain?: true
}

export class RemovedKeys {
  /** The latest last. */
  readonly #all = new Set<Removed>()
  /** The same removals by the id of their entry, because each read of an entry asks. */
  readonly #byId = new Map<string, Set<Removed>>()
  #bytes = 0
  readonly #countDelete: () => number

  /** `countDelete` notes one more delete of this page, and returns how many came before. */
  constructor(countDelete: () => number) {
    this.#countDelete = countDelete
  }

  of(site: EntryContext, rootType: DataType<unknown>): KeyUndo {
    let deletesBeforeRead = 0
    const ofEntry = (): readonly Removed[] =>
      [...(this.#byId.get(site.id) ?? [])].filter(each => each.site.list === site.list)
    /** The removals that this edit may undo, the latest first. */
    const undoable = ({ version }: DotStore, { number }: Writer): readonly Removed[] => {
      for (const each of this.#all) {
        if (isRecent(each.atMs, site.nowMs())) break
        this.#forget(each)
      }
      return ofEntry()
        .filter(each => each.version === version && (each.nextEdit ?? number) === number)
        .reverse()
    }
    const putsOldObject = (removed: Removed, { isPut }: Writer): boolean =>
      isPut && deletesBeforeRead <= removed.number
    return {
      noteRead: value => {
        for (const removed of ofEntry()) {
          const shown = valueAt(value, removed.path)
          // A screen may read the removed value once more while its removal is under way.
          if (shown !== undefined && !isSameJson(shown, removed.type.read(removed.node)))
            removed.isReadAgain = true
        }
      },
      notePut: deletes => {
        deletesBeforeRead = deletes
      },
      sparingRevived: (current, value, writer) =>
        (writer.isPut ? undoable(current, writer) : []).reduce((spared, removed) => {
          const { path, names, type, node } = removed
          if (!isSameJson(valueAt(value, path), type.read(node))) return spared
          const revived = names.reduce(childOf, current.root)
          if (revived === emptyNode) return spared
          removed.nextEdit = writer.number
          const theirs = type.read(revived)
          const mayBeEdit =
            (removed.isReadAgain === true || isRegister(type)) && !putsOldObject(removed, writer)
          // A key that Ben has made anew has another history, so Ada's value comes back beside his.
          const isUndone = !mayBeEdit && hasCommonWrite(node, revived)
          const kept = isUndone ? theirs : withBoth(type, theirs, type.read(node))
          return withValueAt(spared, path, kept)
        }, value),
      overwrittenKeys: (current, value, writer) =>
        undoable(current, writer)
          .filter(({ path, type, node }) => isSameJson(valueAt(value, path), type.read(node)))
          .map(({ names }) => names.reduce(childOf, current.root)),
      withKeysRestored: (before, after, writer, edit) => {
        const removals = undoable(before, writer)
        const bylines: string[] = []
        // This visits only the records, maps and keys that the edit has changed.
        const visit = ({ type, path, names }: Part, old: DotNode, node: DotNode): DotNode => {
          const partAt = (name: string): Part | undefined => {
            const inner = type.typeAt?.(name)
            if (inner === undefined || (inner.typeOf === undefined && !isEntry(name)))
              return undefined
            const key = type.fieldAt?.(name) ?? name.slice(1)
            return { type: inner, path: [...path, key], names: [...names, name] }
          }
          for (const [name, child] of old.children) {
            const part = node.children.has(name) ? undefined : partAt(name)
            if (part === undefined) continue
            // A field's node is gone too if its map has lost its last key.
            if (isEntry(name)) this.#add(site, part, child, before)
            else visit(part, child, emptyNode)
          }
          return withEachChild(node, (child, name) => {
            const was = childOf(old, name)
            const part = child === was ? undefined : partAt(name)
            if (part === undefined) return child
            const ofKey = removals.filter(each => isSameJson(each.names, part.names))
            for (const each of ofKey) each.nextEdit = writer.number
            const [removed] = ofKey
            if (was !== emptyNode || removed === undefined) return visit(part, was, child)
            if (!isSameJson(part.type.read(child), part.type.read(removed.node))) return child
            bylines.push(...removed.bylines)
            if (isRegister(part.type) && !putsOldObject(removed, writer))
              return withOldConflicts(child, removed.node)
            return withOldRegisters(child, removed.node, { ...edit, registerActor: undefined })
          })
        }
        const root = visit({ type: rootType, path: [], names: [] }, before.root, after.root)
        return root === after.root ? after : withWriters({ ...after, root }, bylines)
      }
    }
  }

  #add(site: EntryContext, part: Part, node: DotNode, from: DotStore): void {
    const [bylines, atMs, bytes] = [bylinesOf(from), site.nowMs(), bytesOf(node)]
    const { version } = from
    const removed = {
      ...part,
      site,
      node,
      bylines,
      version,
      atMs,
      bytes,
      number: this.#countDelete()
    }
    this.#all.add(removed)
    this.#byId.set(site.id, (this.#byId.get(site.id) ?? new Set<Removed>()).add(removed))
    this.#bytes += bytes
    for (const oldest of this.#all) {
      if (this.#bytes <= deletedEntriesBytesMax) break
      this.#forget(oldest)
    }
  }

  #forget(removed: Removed): void {
    this.#all.delete(removed)
    const ofId = this.#byId.get(removed.site.id)
    ofId?.delete(removed)
    if (ofId?.size === 0) this.#byId.delete(removed.site.id)
    this.#bytes -= removed.bytes
  }
}

const isRegister = (type: DataType<unknown>): boolean =>
  !type.needsDots && type.typeOf === undefined

/**
 * True if `other` goes back to a write below `one`: to the value of a register (`stamps.ts`), or to
 * an element or a key that it still has or has `removed` (`removals.ts`). Counts prove nothing,
 * because a key that is made anew carries the old ones to cancel them (`known-counts.ts`).
 */
function hasCommonWrite(
  one: DotNode,
  other: DotNode,
  removed = removalsOf(childOf(other, REMOVALS_NODE))
): boolean {
  return [...one.children].some(([name, child]) => {
    const theirs = childOf(other, name)
    if (name === REGISTER_NODE) return shareRun(child.values, theirs.values)
    const isKnown =
      isRemovable(name) && child.values.some(dot => hasDot(theirs, dot) || hasSeen(removed, dot))
    return isKnown || hasCommonWrite(child, theirs, removed)
  })
}

/** A key whose register is written anew, with the conflicts that nobody had resolved in `old`. */
function withOldConflicts(key: DotNode, old: DotNode): DotNode {
  const { values } = childOf(key, REGISTER_NODE)
  const timeMs = latest(values)?.[TIME] ?? 0
  const [, ...losers] = liveValues(childOf(old, REGISTER_NODE).values)
  // A later value would be shown in place of the one that was written.
  const earlier = losers.filter(each => isStamped(each) && each[TIME] < timeMs)
  return withChildren(key, [[REGISTER_NODE, leafOf(...values, ...earlier)]])
}

/**
 * Keys and elements keep the dots of the undo. Every copy that has the removal takes their old dots
 * for removed.
 */
function withOldRegisters(node: DotNode, old: DotNode, edit: Edit): DotNode {
  const inner = withEachChild(node, (child, name) =>
    isFieldOrKey(name) ? withOldRegisters(child, childOf(old, name), edit) : child
  )
  return old.children.has(REGISTER_NODE)
    ? withChildren(inner, [[REGISTER_NODE, registerOf(old, edit, 0)]])
    : inner
}
