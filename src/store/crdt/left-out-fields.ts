/**
 * The fields that a move leaves out, because the type of its destination lacks them. Say that Ada
 * archives an expense without its amount. Ben's concurrent edit of the title can be forwarded to
 * the archive, but an edit of the amount would be lost there.
 *
 * To tell the two apart, the move stores a hash for each field that it leaves out
 * (`leftOutVersions`). The repair that finds Ben's copy computes those hashes again. If one is new,
 * he has edited a field that the archive lacks, and the entry moves back instead.
 *
 * A *store* is the CRDT state of an entry, a tree of nodes. Each value in it is a tuple of actor,
 * counter, time and JSON. `dot-store.ts` lists the kinds of nodes.
 */
import type { DataType, DotNode } from '../api/data-types.ts'
import {
  childOf,
  emptyNode,
  isSameJson,
  REGISTER_NODE,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { isFieldOrKey } from './moves.ts'
import { withoutSnapshots } from './snapshots.ts'
import { hashOf, winnerOf } from './upgrades.ts'

type Type = DataType<unknown>

/** True for the name of a node that callers see, unlike metadata. */
export const isContent = (name: string): boolean => /^[.=#+/]/.test(name)

/** True if the type `to` has each field of the type `from`, at any depth. */
export function hasAllFields(to: Type | undefined, from: Type | undefined): boolean {
  if (from === undefined || to === from) return true
  if (to === undefined || isLeaf(from) !== isLeaf(to)) return false
  if (from.shape === undefined) return from.needsDots === to.needsDots
  // The shape of a record lists its nodes. A map has the same type under any key.
  const names = from.shape.startsWith('/') ? ['/key'] : (JSON.parse(from.shape) as string[])
  return names.every(name => hasAllFields(to.typeAt?.(name), from.typeAt?.(name)))
}

/** Only records and maps have `typeAt`. */
const isLeaf = (type: Type): boolean => type.typeAt === undefined

/**
 * Drops the nodes that the type `from` reads and the type `to` lacks, or reads differently. Nodes
 * that `from` does not know stay.
 */
export function withoutLeftOut(node: DotNode, from: Type, to: Type | undefined): DotNode {
  if (to === undefined || isLeaf(from) !== isLeaf(to)) return emptyNode
  if (isLeaf(from))
    return from.needsDots === to.needsDots && isSameJson(from.read(node), to.read(node))
      ? node
      : emptyNode
  return withEachChild(withoutSnapshots(node), (child, name) => {
    const inner = from.typeAt?.(name)
    return inner === undefined ? child : withoutLeftOut(child, inner, to.typeAt?.(name))
  })
}

/**
 * `whole` is an entry with all its fields, and `part` is the same entry as the destination's type
 * keeps it. Returns a hash for each field that `part` lacks, wholly or in part. The hash is called
 * the field's *version*, and is no schema version. It covers the dots and times of the missing
 * values, so any edit of them changes it. It does not cover the values themselves, because readers
 * of the destination could guess a short value by its hash.
 */
export function leftOutVersions(whole: DotStore, part: DotStore): readonly string[] {
  return [...whole.root.children].flatMap(([name, field]) => {
    const missing = missingWrites(name, field, childOf(part.root, name))
    // The hash includes the name of the schema upgrade in force (`winnerOf`). After an old app's
    // edit, the upgrade is made again, and may write another value with the same time.
    return missing.length === 0
      ? []
      : hashOf(JSON.stringify([winnerOf(whole), missing])).slice(0, 8)
  })
}

function missingWrites(name: string, node: DotNode, kept: DotNode): readonly unknown[] {
  if (!isContent(name) || node === kept) return []
  // Each edit of a register has a later time than the value that it replaces.
  const own = node.values.map(([actor, counter, timeMs]) =>
    name === REGISTER_NODE ? timeMs : [actor, counter]
  )
  return [
    ...(kept === emptyNode ? own : []),
    ...[...node.children].flatMap(([each, child]) =>
      missingWrites(each, child, childOf(kept, each))
    )
  ]
}

/**
 * Adds to `store` the fields of `other` that its `type` lacks, before the two are merged. The
 * version vector of Ada's archived expense covers the edits of the amount that she has left out. A
 * merge takes an edit that a store covers but lacks for removed, and so would drop the amount.
 */
export function withFieldsOf(store: DotStore, type: Type, other: DotStore): DotStore {
  return { ...store, root: completed(store.root, type, other.root) }
}

function completed(node: DotNode, type: Type, other: DotNode): DotNode {
  if (isLeaf(type)) return node
  const children = [...other.children].flatMap(([name, child]): [string, DotNode][] => {
    if (!isFieldOrKey(name)) return []
    const [own, inner] = [childOf(node, name), type.typeAt?.(name)]
    if (inner === undefined) return own === emptyNode ? [[name, child]] : []
    const isRemovedKey = own === emptyNode && name.startsWith('/')
    return isRemovedKey ? [] : [[name, completed(own, inner, child)]]
  })
  return withChildren(node, children)
}
