/**
 * Preserves unknown fields, as protobuf does. It lets an old page move an entry, or put it back,
 * with the fields that it does not know. Ada sets a due date. Ben's tab reads only the title, and
 * drags the card to another list. His `put` cannot state the date, so his page remembers it and
 * adds it (`README.md`).
 *
 * A *part* is a record or a map within an entry. A part with unknown fields is remembered as a
 * *source*. When the page creates an equal part elsewhere, an *amendment* copies those fields into
 * it (`moves.ts`).
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 *
 * A move is a removal and a creation, in either order. `#trackNew` looks for a source that was
 * removed just before, and `#trackRemoved` for a part that was created just before.
 */
import { unknownFieldsBytesMax } from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Dotted, Edit } from '../api/data-types.ts'
import { moved } from './carried-counts.ts'
import { CreatedParts, pathsPerIdMax } from './created-parts.ts'
import type { DroppedFields } from './dropped-fields.ts'
import { editedKey } from './edited-key.ts'
import {
  childOf,
  COUNTER_NODE,
  emptyNode,
  isEntry,
  isRemovable,
  isSameJson,
  JSON_TEXT,
  latest,
  leafOf,
  REGISTER_NODE,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'
import {
  below,
  collectionOf,
  isFieldOrKey,
  isRecent,
  topOf,
  withAmendments,
  type Amendment,
  type NodeAddress,
  type EntryContext
} from './moves.ts'
import { isStamped, liveValues } from './stamps.ts'

type Type = DataType<unknown>

/** The cache of unknown fields, as the format of one entry uses it. */
export interface EntryFields {
  /**
   * Remembers the unknown fields of an entry that this page reads or deletes. For a read, `value`
   * is what the application gets.
   */
  track(store: DotStore, how: 'read' | 'delete', value?: unknown): void
  /** False if nothing is known that a new entry under this id could take. */
  mayCarry(): boolean
  /** The store `after` an edit, in which what was moved or put back has all its fields. */
  carriedInto(before: DotStore | undefined, after: DotStore, edit: Edit): DotStore
}

/** A record or a map, and where it is. */
interface Part {
  readonly type: Type
  readonly place: NodeAddress
  /** True if it was only created or removed along with a larger value. */
  readonly isInner?: true
}

/** A part with fields that this page cannot read, from which a move can copy them. */
interface Source extends Part {
  readonly node: DotNode
  /** The schema version of a whole entry, if it is newer than this page's. */
  readonly version: number | undefined
  /** When this page has removed it. */
  readonly removedAtMs: number | undefined
  readonly bytes: number
}

interface NewPart extends Part {
  /** The entry that has the part. */
  readonly site: EntryContext
  readonly atMs: number
}

export class UnknownFields {
  /** The sources by their map key or entry id, the latest last. */
  readonly #sources = new Map<string, readonly Source[]>()
  #bytes = 0
  /** The parts that this page has created without a source. */
  readonly #created = new CreatedParts<NewPart>()
  readonly #dropped: DroppedFields | undefined

  constructor(dropped?: DroppedFields) {
    this.#dropped = dropped
  }

  of(site: EntryContext, type: Type, ownVersion: number): EntryFields {
    const top = (): Part => ({ type, place: topOf(site) })
    return {
      track: ({ root, version }, how, value) => {
        const newer = version > ownVersion ? version : undefined
        if (how === 'delete') return this.#trackRemoved(top(), root, site.nowMs(), newer)
        const isPartlyRead = hasUnknown(type, root)
        if (isPartlyRead) this.#dropped?.noteRead(topOf(site), value)
        if (newer !== undefined || this.#sources.has(site.id) || isPartlyRead)
          this.#remember(top(), root, newer, undefined)
      },
      mayCarry: () => this.#sources.has(site.id),
      carriedInto: (before, after, edit) => {
        // A type without dots has no map, so an edit of it adds and removes no key.
        if (before !== undefined && !type.needsDots) return after
        // The keys that the edit has removed come first, since its new keys may be those, moved.
        if (before !== undefined)
          forEachMissingKey(top(), before.root, after.root, (part, node) =>
            this.#trackRemoved(part, node, site.nowMs())
          )
        const amendments: Amendment[] = []
        const add = (part: Part, node: DotNode): void =>
          this.#trackNew(part, node, site, amendments)
        if (before === undefined) add(top(), after.root)
        else forEachMissingKey(top(), after.root, before.root, add)
        return withAmendments(after, amendments, edit)
      }
    }
  }

  /** This page has deleted all entries of the list. */
  markCleared(list: string, nowMs: number): void {
    for (const source of [...this.#sources.values()].flat())
      if (source.place.list === list && source.removedAtMs === undefined)
        this.#trackRemoved(source, source.node, nowMs, source.version)
  }

  /** Finds the source of a new part, or else those of the parts in it. */
  #trackNew(part: Part, node: DotNode, site: EntryContext, amendments: Amendment[]): void {
    if (part.type.shape === undefined) return
    const { key, path } = part.place
    const atMs = site.nowMs()
    // The source was at this very place, as in an undo, or has just been removed from another.
    const source = (this.#sources.get(key) ?? [])
      .filter(each => each.place.path === path || isRecent(each.removedAtMs, atMs))
      .findLast(each => mayMove(each, part) && isEqual(each, node))
    if (source !== undefined) return void amendments.push(amendmentOf(source, part))
    this.#created.add({ ...part, site, atMs })
    for (const [inner, child] of partsIn(part, node)) this.#trackNew(inner, child, site, amendments)
  }

  /**
   * Remembers a part that this page has removed. A part that the page has just created elsewhere
   * may be this one, moved, so it gets an amendment with the unknown fields.
   */
  #trackRemoved(part: Part, node: DotNode, nowMs: number, version?: number): void {
    const source = this.#remember(part, node, version, nowMs)
    if (source === undefined) return
    this.#dropped?.noteStep(part.place, 'delete')
    const targets = this.#created
      .under(part.place.key)
      .filter(
        each =>
          each.place.path !== part.place.path && isRecent(each.atMs, nowMs) && mayMove(part, each)
      )
    // The content of a target is not known here. The amendment compares it with the source when it
    // is applied, and changes nothing if the two differ.
    for (const target of targets) target.site.amend(amendmentOf(source, target))
    for (const [inner, child] of partsIn(part, node)) this.#trackRemoved(inner, child, nowMs)
  }

  /**
   * Remembers a part as a source if it has unknown fields or a newer version, and returns that
   * source. `atMs` is the time of its removal, and `undefined` for a read.
   */
  #remember(
    part: Part,
    node: DotNode,
    version: number | undefined,
    atMs: number | undefined
  ): Source | undefined {
    const { key, path } = part.place
    const all = this.#sources.get(key) ?? []
    // A screen may read a value once more while its delete is under way.
    const removedAtMs = atMs ?? all.find(({ place }) => place.path === path)?.removedAtMs
    const source =
      part.type.shape !== undefined && (version !== undefined || hasUnknown(part.type, node))
        ? { ...part, node, version, removedAtMs, bytes: bytesOf(node) }
        : undefined
    const others = all.filter(({ place }) => place.path !== path)
    this.#set(key, source === undefined ? others : [...others, source].slice(-pathsPerIdMax))
    // Over the limit, the oldest sources are evicted until half of the limit is free.
    if (this.#bytes > unknownFieldsBytesMax)
      for (const oldest of this.#sources.keys())
        if (this.#bytes > unknownFieldsBytesMax / 2 && oldest !== key) this.#set(oldest, [])
    return source
  }

  #set(key: string, sources: readonly Source[]): void {
    for (const { bytes } of this.#sources.get(key) ?? []) this.#bytes -= bytes
    for (const { bytes } of sources) this.#bytes += bytes
    this.#sources.delete(key)
    if (sources.length > 0) this.#sources.set(key, sources)
  }
}

/** The fields and keys of a part that are records or maps themselves. */
function* partsIn(part: Part, node: DotNode): Iterable<readonly [Part, DotNode]> {
  for (const [name, child] of node.children) {
    const type = part.type.typeAt?.(name)
    if (type?.shape !== undefined)
      yield [{ type, place: below(part.place, name, child), isInner: true }, child]
  }
}

/** Calls `found` for each key of a map that is below `node`, and not below `other`. */
function forEachMissingKey(
  part: Part,
  node: DotNode,
  other: DotNode,
  found: (part: Part, node: DotNode) => void
): void {
  for (const [name, child] of node.children) {
    const type = part.type.typeAt?.(name)
    const counterpart = childOf(other, name)
    if (type?.shape === undefined || counterpart === child) continue
    const inner = { ...part, type, place: below(part.place, name, child) }
    if (isEntry(name) && counterpart === emptyNode) found(inner, child)
    else forEachMissingKey(inner, child, counterpart, found)
  }
}

function hasUnknown(type: Type, node: DotNode): boolean {
  // Only records and maps have `typeAt`. A register *hides* a stored value that does not fit its
  // type, and shows its default instead.
  if (type.typeAt === undefined) return type.hides?.(node) === true
  for (const [name, child] of node.children) {
    const inner = type.typeAt(name)
    if (inner === undefined ? isFieldOrKey(name) : hasUnknown(inner, child)) return true
  }
  return false
}

/**
 * Returns true if `to` can be the moved `from`. Both must be in one collection, because a program
 * may have left a field out for another collection's readers. And an equal part of two different
 * values proves nothing: Cara's booking and Dan's may both have `contact: { by: 'phone' }`, with a
 * number that this page cannot see.
 */
function mayMove(from: Part, to: Part): boolean {
  const isOfOtherValue =
    from.isInner === true && (to.isInner === true || from.place.path === to.place.path)
  return (
    from.type.shape === to.type.shape &&
    collectionOf(from.place) === collectionOf(to.place) &&
    !isOfOtherValue
  )
}

/** An id alone does not say that two values are the same: "table 7" has one guest after another. */
function isEqual({ type, node: old }: Source, node: DotNode): boolean {
  return isSameJson(type.read(old), type.read(node))
}

function amendmentOf(source: Source, { place }: Part): Amendment {
  return {
    place,
    // A whole entry keeps the newer schema version of its source. Under this page's older version,
    // a newer page would upgrade it a second time.
    version: place.names.length === 0 ? source.version : undefined,
    change: (node, edit, carried) =>
      isEqual(source, node)
        ? withUnknownFields(source.type, node, {
            old: source.node,
            from: source.place,
            to: place,
            edit,
            carried
          })
        : undefined
  }
}

/** The node `old` on its way from one place to another. */
interface Copying {
  readonly old: DotNode
  readonly from: NodeAddress
  readonly to: NodeAddress
  readonly edit: Edit
  /** Collects the counts of all copied counters, for the caller of the amendment. */
  readonly carried: Dotted[]
}

function inside({ old, from, to, edit, carried }: Copying, name: string): Copying {
  const child = childOf(old, name)
  return {
    old: child,
    from: below(from, name, child),
    to: below(to, name, child),
    edit: isEntry(name) ? { ...edit, registerActor: undefined } : edit,
    carried
  }
}

/**
 * Adds to `node` whatever the old node has that `type` cannot read. What `node` has already stays.
 */
function withUnknownFields(type: Type, node: DotNode, copying: Copying): DotNode {
  const { old, edit } = copying
  if (type.typeAt === undefined) return withHiddenValue(type, node, copying)
  const changed = [...old.children.keys()].filter(isFieldOrKey).flatMap(name => {
    const inner = type.typeAt?.(name)
    const child = childOf(node, name)
    // The new node lacks this child. An unknown child is copied whole, and a known field gets only
    // its unknown parts. A map's key that the new node lacks stays out.
    if (child === emptyNode && (inner === undefined || !isEntry(name))) {
      const added =
        inner === undefined
          ? copied(inside(copying, name))
          : withUnknownFields(inner, child, inside(copying, name))
      return added.children.size === 0 ? [] : [[name, added] as const]
    }
    if (inner === undefined || child === emptyNode) return []
    const next = withUnknownFields(inner, child, inside(copying, name))
    return next === child ? [] : [[name, isEntry(name) ? editedKey(next, edit) : next] as const]
  })
  return changed.length === 0 ? node : withChildren(node, changed)
}

/**
 * Puts back a value that the old register had hidden. This page has read the default in its place.
 * If it writes that default again, it has not meant to change the value.
 */
function withHiddenValue(type: Type, node: DotNode, { old, edit }: Copying): DotNode {
  const isUnchanged =
    type.hides?.(old) === true && !type.hides(node) && isSameJson(type.read(old), type.read(node))
  const afterMs = (latest(childOf(node, REGISTER_NODE).values)?.[TIME] ?? 0) + 1
  return isUnchanged ? withChildren(node, [[REGISTER_NODE, registerOf(old, edit, afterMs)]]) : node
}

/** The values below a node, as this edit writes them. Annotations stay behind. */
function copied(copying: Copying): DotNode {
  const { old, from, to, edit, carried } = copying
  const dot: Dotted = [edit.actor, edit.counter, 0, '0']
  // An element or a key gets this edit's dot.
  const copyOf = (name: string, child: DotNode): DotNode => {
    if (name === REGISTER_NODE) return registerOf(old, edit, 0)
    if (name === COUNTER_NODE) {
      const counts = moved(child.values, from.home, to.home)
      for (const count of counts) carried.push(count)
      return leafOf(...counts)
    }
    if (name.startsWith('.')) return copied(inside(copying, name))
    if (!isRemovable(name) || child.values.length === 0) return emptyNode
    return { ...copied(inside(copying, name)), values: [dot] }
  }
  return withChildren(
    emptyNode,
    [...old.children].map(([name, child]) => [name, copyOf(name, child)])
  )
}

/**
 * Copies a register. The copy keeps its stamps, and its time unless that is before `earliestMs`. So
 * if Ada puts a deleted entry back while Ben edits this field, his edit wins over her copy of the
 * old value.
 */
export function registerOf(old: DotNode, edit: Edit, earliestMs: number): DotNode {
  const [value, ...losers] = liveValues(childOf(old, REGISTER_NODE).values)
  if (value === undefined) return emptyNode
  // A value with a *stamp*, the version vector of one register (`stamps.ts`), keeps it. Any other
  // value gets this edit's dot inside a map, where `registerActor` is `undefined`, and no dot
  // outside maps.
  const unstamped = edit.registerActor === undefined ? edit : { actor: '', counter: 0 }
  const [actor, counter] = isStamped(value) ? value : [unstamped.actor, unstamped.counter]
  const timeMs = Math.max(value[TIME], earliestMs)
  return leafOf([actor, counter, timeMs, value[JSON_TEXT]], ...losers.filter(isStamped))
}

/** Roughly what a node takes in memory. */
export function bytesOf({ values, children }: DotNode): number {
  let bytes = 100
  for (const value of values) bytes += 100 + value[JSON_TEXT].length
  for (const child of children.values()) bytes += bytesOf(child)
  return bytes
}
