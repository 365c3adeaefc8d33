/**
 * Makes a *reset*, which is a delete and a put in one batch, replace all that its writer has seen.
 * Ada resets "Soup, 3" to "Stew, 0", while Ben ticks the soup offline. His write carries the whole
 * old entry. If her new entry knew nothing of that, the merge would count 3, and "Soup" would be a
 * conflict, although Ben has touched neither.
 *
 * The put still creates a new entry, so it keeps no content of the deleted one. It gets only the
 * causal history by which a merge drops that content.
 */
import type { DataType, DotNode } from '../api/data-types.ts'
import { originOf, type Writer } from './actors.ts'
import { withActorsListed } from './carried-counts.ts'
import {
  ACTOR,
  childOf,
  COUNTER,
  COUNTER_NODE,
  emptyNode,
  isEntry,
  JSON_TEXT,
  latest,
  leafOf,
  MOVES_NODE,
  REGISTER_NODE,
  TIME,
  timeAfter,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { cancelled } from './known-counts.ts'
import { withRemovalsRecorded } from './removals.ts'
import { isStamped, replacing } from './stamps.ts'

/** Returns the entry that a put has `created`, as the successor of the `deleted` one. */
export function asReset(
  type: DataType<unknown>,
  created: DotStore,
  deleted: DotStore,
  writer: Writer
): DotStore {
  // A merge takes an element or a key for removed if `seen` covers its dot, and the store lacks it.
  // The names of upgrades stay out, because they need the annotations of the deleted entry. So do
  // the times of retirement, which could cover the put's own new actor.
  const editors = [...deleted.seen].filter(([actor]) => originOf(actor) !== undefined)
  let seen: DotStore['seen'] = new Map([...created.seen, ...editors])

  const successor = (nodeType: DataType<unknown>, node: DotNode, old: DotNode): DotNode =>
    withChildren(
      node,
      [...old.children].map(([name, oldChild]) => {
        const child = childOf(node, name)
        // An edit that has missed a move of the entry must still find it (`arrivals.ts`).
        if (name === MOVES_NODE) return [name, oldChild]
        if (name === REGISTER_NODE) return [name, replacingRegister(child, oldChild)]
        // A new counter cancels the deleted counts by itself (`known-counts.ts`). But a count of 0
        // is not stored, and so makes no new counter.
        if (name === COUNTER_NODE && child === emptyNode) {
          const counts = cancelled(oldChild.values, writer)
          seen = withActorsListed(seen, counts)
          return [name, leafOf(...counts)]
        }
        const inner = nodeType.typeAt?.(name)
        const isGone = inner === undefined || (isEntry(name) && child === emptyNode)
        return [name, isGone ? child : successor(inner, child, oldChild)]
      })
    )

  const root = successor(type, created.root, deleted.root)
  return { ...created, seen, root: withRemovalsRecorded(deleted, root, new Map()) }
}

/** The put's value in a register, dated after the `old` values, and with a stamp that names them. */
function replacingRegister(register: DotNode, old: DotNode): DotNode {
  const [value] = register.values
  if (value === undefined) return register
  const stamp = isStamped(value) ? replacing(value, old.values)[ACTOR] : value[ACTOR]
  const timeMs = timeAfter(latest(old.values), value[TIME])
  return leafOf([stamp, value[COUNTER], timeMs, value[JSON_TEXT]])
}
