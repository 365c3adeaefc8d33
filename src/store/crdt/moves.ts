/**
 * The common parts of moves that an app makes by hand, and of undone deletes. For `moveEntry`, see
 * `moved-store.ts`.
 *
 * Ada's page puts the milk into "bought", and deletes it from "open". Here that is a *move*: a put
 * and a delete of the same value under the same id or map key, by one page, in either order. The put
 * has only the plain value, and lacks the entry's hidden CRDT state. So the page adds the per-actor
 * counts of its counters (`known-counts.ts`), and the fields of other schema versions
 * (`unknown-fields.ts`). It remembers both by the *address* of their node.
 *
 * A put that comes before its delete cannot be told from a new value, so nothing is added to it.
 * The delete then causes an *amendment*: a follow-up write that adds the hidden state to the new
 * entry.
 */
import { movingMsMax } from '../../dynamo/core/limits.ts'
import type { DataType, DotNode, Dotted, Edit } from '../api/data-types.ts'
import type { EditWriter } from './actors.ts'
import { withActorsListed } from './carried-counts.ts'
import { editedKey } from './edited-key.ts'
import { childOf, emptyNode, isEntry, withChildren, type DotStore } from './dot-store.ts'
import { edited, dryRunEdit } from './edit.ts'

/** The entry that is being read or written. */
export interface EntryContext {
  readonly list: string
  readonly id: string
  nowMs(): number
  /** Schedules a follow-up write of the entry. */
  amend(amendment: Amendment): void
}

/** The address of a node: its entry, and its path in that entry's CRDT tree (`dot-store.ts`). */
export interface NodeAddress {
  readonly list: string
  readonly id: string
  /** A unique text for the node: the entry, and the names that lead to the node. */
  readonly path: string
  /** The names that lead from the entry's root to the node. */
  readonly names: readonly string[]
  /** The innermost key of a map above the node, or else the entry's id. */
  readonly key: string
  /** The innermost field below that key. */
  readonly field: string
  /** The dots of the last edits of the map key `key`. It is empty if `key` is the entry's id. */
  readonly keyEdits: readonly Dotted[]
  /**
   * Decides whether the counts of a moved counter are renamed. A counter has one count for each
   * *actor*, which is a writer's id. If an actor also counts at the destination, its count there
   * would overwrite its moved count. So counts that move to another home get new actors (`moved` in
   * `carried-counts.ts`), and counts that move within one home keep theirs.
   *
   * Outside maps, the home is the path of fields, without the list and the id: the destination is a
   * new entry, in which no actor has counted yet. Under a map's key, the home is the full `path`,
   * because the entry around a new key has actors already.
   */
  readonly home: string
}

/** A change of one node, which adds hidden state to a value that has been put already. */
export interface Amendment {
  readonly place: NodeAddress
  /** The version that the entry must have at least. */
  readonly version?: number | undefined
  /**
   * Returns `undefined` if the node is not the one that was moved, and the node itself if it lacks
   * nothing. Adds the counts that it brings in to `carried`.
   */
  change(node: DotNode, edit: Edit, carried: Dotted[]): DotNode | undefined
}

/** The address of an entry's root. */
export function topOf({ list, id }: Pick<EntryContext, 'list' | 'id'>): NodeAddress {
  const path = JSON.stringify([list, id])
  return { list, id, path, names: [], key: id, field: '', keyEdits: [], home: '' }
}

/** The address of the child `name`, which is a field of a record or a key of a map (`isEntry`). */
export function below(place: NodeAddress, name: string, node: DotNode): NodeAddress {
  const step = `${name.length} ${name}`
  const path = place.path + step
  const names = [...place.names, name]
  return isEntry(name)
    ? { ...place, path, names, key: name.slice(1), field: '', keyEdits: node.values, home: path }
    : { ...place, path, names, field: name, home: place.home + step }
}

/** The name of a list without its scopes: "jobs" for "jobs:firm:open". */
export function collectionOf({ list }: Pick<NodeAddress, 'list'>): string | undefined {
  return list.split(':')[0]
}

export function isFieldOrKey(name: string): boolean {
  return name.startsWith('.') || isEntry(name)
}

/**
 * True if `atMs` is recent enough for a put and a delete to count as one move. If Ada deletes the
 * milk today, the milk that she adds tomorrow is a new value.
 */
export function isRecent(atMs: number | undefined, nowMs: number): boolean {
  return atMs !== undefined && Math.abs(nowMs - atMs) < movingMsMax
}

/** The store with these amendments, as a part of this edit. */
export function withAmendments(
  store: DotStore,
  amendments: readonly Amendment[],
  edit: Edit
): DotStore {
  const carried: Dotted[] = []
  let { root, version } = store
  for (const amendment of amendments) {
    const amendAt = (node: DotNode, depth: number, inner: Edit): DotNode | undefined => {
      const name = amendment.place.names[depth]
      if (name === undefined) return amendment.change(node, inner, carried)
      const child = childOf(node, name)
      if (child === emptyNode) return undefined
      // Below a map's key the edit has no `registerActor`. That tells a register to store a value
      // that has no stamp (`stamps.ts`) under the edit's own dot.
      const next = amendAt(
        child,
        depth + 1,
        isEntry(name) ? { ...inner, registerActor: undefined } : inner
      )
      if (next === undefined) return undefined
      if (next === child) return node
      return withChildren(node, [[name, isEntry(name) ? editedKey(next, edit) : next]])
    }
    const changed = amendAt(root, 0, edit)
    if (changed !== undefined) {
      root = changed
      version = Math.max(version, amendment.version ?? 0)
    }
  }
  return root === store.root && version === store.version
    ? store
    : { version, root, seen: withActorsListed(store.seen, carried) }
}

/** The store after an edit that only amends it; `undefined` if it lacks nothing. */
export function amended(
  stored: DotStore,
  amendments: readonly Amendment[],
  writer: EditWriter
): DotStore | undefined {
  if (withAmendments(stored, amendments, dryRunEdit) === stored) return undefined
  // A made-up data type applies the amendments, so that `edited` gives them a dot as in any edit.
  let result = stored
  const type: DataType<undefined> = {
    needsDots: true,
    read: () => undefined,
    write: (_root, _value, edit) => {
      result = withAmendments(stored, amendments, edit)
      return result.root
    }
  }
  return edited(type, stored, stored.version, undefined, writer, ({ root, seen }) => ({
    root,
    version: result.version,
    seen: new Map([...result.seen, ...seen])
  }))
}
