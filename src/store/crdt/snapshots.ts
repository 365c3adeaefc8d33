/**
 * The *snapshot* of an edit is a map's entry as the writer of that edit left it. An entry with
 * concurrent edits is the merge of their snapshots.
 *
 * Say that Ann and Bob both edit an entry, and a reader stores the merge. Then a removal by Cem
 * arrives, who had seen only Ann's edit. It must take away what Ann's edit brought, and leave the
 * entry as Bob left it. So until its next edit, the entry has an annotation from which each
 * snapshot can be made again.
 *
 * The annotation is delta-encoded: it says how each snapshot differs from the one before it, and
 * the first from the merge. Concurrent edits mostly differ from each other in little, so that keeps
 * the annotation small however many they are.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import {
  childOf,
  emptyNode,
  JSON_TEXT,
  leafOf,
  list,
  nodeOf,
  parsed,
  plainOf,
  SNAPSHOTS_NODE,
  withChildren,
  withEachChild
} from './dot-store.ts'

/**
 * Decodes the snapshots of an entry, one for each edit. Without a matching annotation, as in a
 * value that release 0.1.0 has merged, the only snapshot is the whole entry.
 */
export function snapshotsOf(entry: DotNode): readonly DotNode[] {
  const [annotation] = childOf(entry, SNAPSHOTS_NODE).values
  const whole = withoutSnapshots(entry)
  if (annotation === undefined) return [whole]
  let snapshot = whole
  const snapshots = list(parsed(annotation[JSON_TEXT])).map(step => {
    const [removed, added] = list(step, 2)
    snapshot = plus(minus(snapshot, nodeOf(removed)), nodeOf(added))
    return snapshot
  })
  // The `values` of an entry's own node are the dots of its edits. The annotation matches if its
  // snapshots together have exactly those edits.
  const edits = (nodes: readonly DotNode[]): string =>
    String(nodes.flatMap(({ values }) => values.map(String)).sort())
  return edits(snapshots) === edits([whole]) ? snapshots : [whole]
}

/** Returns the merged entry, with an annotation from which these snapshots can be decoded. */
export function withSnapshots(merged: DotNode, snapshots: readonly DotNode[]): DotNode {
  const steps = snapshots.map((snapshot, index) => {
    const previous = snapshots[index - 1] ?? merged
    return [minus(previous, snapshot), minus(snapshot, previous)].map(plainOf)
  })
  return withChildren(merged, [[SNAPSHOTS_NODE, leafOf(['', 0, 0, JSON.stringify(steps)])]])
}

export function withoutSnapshots(entry: DotNode): DotNode {
  return entry.children.has(SNAPSHOTS_NODE)
    ? withChildren(entry, [[SNAPSHOTS_NODE, emptyNode]])
    : entry
}

/** The union of two trees: each node has the values that it has in either tree. */
export function plus(node: DotNode, more: DotNode): DotNode {
  const children = [...more.children].map(
    ([name, child]) => [name, plus(childOf(node, name), child)] as const
  )
  return {
    ...withChildren(node, children),
    values: [...difference(node.values, more.values), ...more.values]
  }
}

function minus(node: DotNode, less: DotNode): DotNode {
  if (less === emptyNode) return node
  if (less === node) return emptyNode
  return {
    ...withEachChild(node, (child, name) => minus(child, childOf(less, name))),
    values: difference(node.values, less.values)
  }
}

function difference(values: readonly Dotted[], others: readonly Dotted[]): readonly Dotted[] {
  const texts = new Set(others.map(String))
  return values.filter(value => !texts.has(String(value)))
}
