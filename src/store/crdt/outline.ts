/**
 * Lets a client that keeps no CRDT edit the state that it has read. The *outline* of a store has a
 * short hash in place of each register's value, so it fits into a header. When the client sends it
 * back with a new value, each hash is looked up in that value and in the stored entry.
 *
 * Ada reads "Milk", Ben corrects it to "Oat milk", and Ada sends "Milk" with her tick. The hash of
 * "Milk" is found in what she has sent, so her edit leaves the title alone.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { DotNode, Dotted } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import {
  ACTOR,
  ATTEMPTS_NODE,
  childOf,
  COUNTER,
  emptyNode,
  FINGERPRINTS_NODE,
  JSON_TEXT,
  latest,
  leafOf,
  ORIGINAL_NODE,
  parsed,
  REGISTER_NODE,
  SNAPSHOTS_NODE,
  sortedJson,
  TIME,
  withChildren,
  withEachChild,
  WRITERS_NODE,
  type DotStore
} from './dot-store.ts'

/** An outline lacks these annotations, which are large or quote values. The stored entry has them. */
const leftOut: ReadonlySet<string> = new Set([
  ATTEMPTS_NODE,
  FINGERPRINTS_NODE,
  ORIGINAL_NODE,
  SNAPSHOTS_NODE,
  WRITERS_NODE
])

const hashOf = (value: Dotted): string =>
  toBase64Url(sha256(utf8(sortedJson(parsed(value[JSON_TEXT])))).subarray(0, 9))

/**
 * The *mark* that replaces a value's JSON in an outline: 1 for the register's winner or 0 for a
 * loser, and then the hash. Values with equal times are ordered by their JSON, so that digit keeps
 * the winner winning.
 */
const markOf = (isWinner: boolean, hash: string): string => `"${Number(isWinner)}${hash}"`

const withJson = (value: Dotted, json: string): Dotted => [
  value[ACTOR],
  value[COUNTER],
  value[TIME],
  json
]

export function outlineOf(store: DotStore): DotStore {
  const outline = (node: DotNode, name: string): DotNode => {
    if (leftOut.has(name)) return emptyNode
    if (name !== REGISTER_NODE) return withEachChild(node, outline)
    const winner = latest(node.values)
    return leafOf(...node.values.map(each => withJson(each, markOf(each === winner, hashOf(each)))))
  }
  return { ...store, root: outline(store.root, '') }
}

/**
 * Turns an outline back into a *store*, the CRDT state that an edit is applied to, by replacing
 * each hash with the value that has it. `current` is the root of the stored entry, and `sent` that
 * of a new entry with the client's value.
 *
 * A hash may be found in neither. Ada has read "Milk" and sends "Soy milk", while Ben has replaced
 * it with "Oat milk". Then the text "Oat milk" stands in for "Milk", under the causal metadata of
 * "Milk". So Ada's edit replaces only what she has read, and is concurrent with Ben's.
 */
export function filledOutline(outline: DotStore, current: DotNode, sent: DotNode): DotStore {
  const fill = (node: DotNode, stored: DotNode, given: DotNode): DotNode =>
    withEachChild(node, (child, name) => {
      if (name !== REGISTER_NODE) return fill(child, childOf(stored, name), childOf(given, name))
      const { values } = childOf(stored, name)
      const known = new Map(
        [...childOf(given, name).values, ...values].map(each => [hashOf(each), each])
      )
      const winner = latest(child.values)
      return leafOf(
        ...child.values.flatMap(value => {
          const hash = value[JSON_TEXT].slice(2, -1)
          const found = known.get(hash) ?? (value === winner ? latest(values) : undefined)
          return found === undefined ? [] : [withJson(value, found[JSON_TEXT])]
        })
      )
    })
  const original = childOf(current, ORIGINAL_NODE)
  const root = withChildren(fill(outline.root, current, sent), [[ORIGINAL_NODE, original]])
  return { ...outline, root }
}
