/**
 * Lets an HTTP client, which has only plain JSON, edit an entry whose value is a CRDT. To tell what
 * the client has changed, the server needs the CRDT state that the client has read.
 *
 * That state is called a *store* (`dot-store.ts`). It is a tree, in which a field such as a title
 * is a *register*: the field's concurrent values, each with its dot and its time. The latest value
 * is the *winner*, which readers see. The others are *losers*.
 *
 * A whole store is too large for an HTTP header. So with each read the client gets an *outline*,
 * which is the store with a short hash in place of each register's value. The client sends the
 * outline back with its new JSON. The server then rebuilds the store, by looking up each hash in
 * that JSON and in the stored entry. It applies the client's edit to the rebuilt store, and merges
 * the result with the stored entry (`../peer/collections/outlined-entry.ts`).
 *
 * Say that Ada reads `{ title: 'Milk', done: false }`, and Ben then corrects the title to "Oat
 * milk". Ada sends `{ title: 'Milk', done: true }`. The title's hash in her outline matches the
 * title that she has sent. So her edit changes only `done`, and Ben's correction stays.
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

/**
 * The *annotations* (metadata nodes) that an outline leaves out, because they are large or contain
 * values. The stored entry still has them. In the order below, they record:
 *
 * - the latest edits, by which a retry is recognised;
 * - hashes of the request ids of older edits;
 * - the *original*, which is the entry as it was before a schema upgrade;
 * - what each of several concurrent edits has left of a map's entry;
 * - who has written the registers' values.
 */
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
 * Rebuilds the store that the client has read, by replacing each hash of its outline with the value
 * that has that hash. The values come from two trees: `current` is the stored entry, and `sent` is
 * the client's new JSON, converted to a tree.
 *
 * A hash is in neither tree if the client and somebody else have both replaced that value. Say that
 * Ada has read "Milk" and sends "Soy milk", while Ben has stored "Oat milk". Then:
 *
 * - If "Milk" was the winner, it keeps its dot and its time, and takes the text of the stored
 *   winner, "Oat milk". That text serves only for the comparison with Ada's. Hers differs, so her
 *   edit replaces the dot of "Milk", and is concurrent with Ben's, as it would be with the true
 *   text. If she had sent "Oat milk" too, there would be nothing to write.
 * - If "Milk" was a loser, it is dropped. Ada's text is compared only with the winner, and the
 *   stored entry has replaced that loser already, so the merge would drop it anyway.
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
          // Takes the quotes and the winner's digit off the mark.
          const hash = value[JSON_TEXT].slice(2, -1)
          const found = known.get(hash) ?? (value === winner ? latest(values) : undefined)
          return found === undefined ? [] : [withJson(value, found[JSON_TEXT])]
        })
      )
    })
  // Of the annotations that were left out, only the original must be put back. A merge keeps an
  // original only if each side has one (`originals.ts`), so the stored entry would lose its own.
  const original = childOf(current, ORIGINAL_NODE)
  const root = withChildren(fill(outline.root, current, sent), [[ORIGINAL_NODE, original]])
  return { ...outline, root }
}
