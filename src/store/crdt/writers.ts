/**
 * Says who has written a value that is in conflict. A stamp (`stamps.ts`) has only a short *tag* of
 * its writer. An annotation at the root lists the *byline* of each tag, which has the peer id
 * (`bylines.ts`), for as long as a value has that tag.
 *
 * Whoever creates an entry is listed too. Ada and Ben may both create "milk" offline, and whoever
 * reads the two values may never have met either of them.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { asByline, peerIdIn, tagIn } from './bylines.ts'
import {
  childOf,
  emptyNode,
  isSameJson,
  leafOf,
  plainOf,
  REGISTER_NODE,
  withChildren,
  WRITERS_NODE,
  type DotStore
} from './dot-store.ts'
import { isStamped, tagOf } from './stamps.ts'

export function bylinesOf({ root }: DotStore): readonly string[] {
  const bylines = new Set<string>()
  for (const [text] of childOf(root, WRITERS_NODE).values)
    for (const item of text.split(' ')) bylines.add(asByline(item))
  return [...bylines]
}

/** The peer id of a stamped value's writer, unless no byline has its tag, or several have. */
export function writerOf(value: Dotted, bylines: readonly string[]): string | undefined {
  const [byline, namesake] = bylines.filter(each => tagIn(each) === tagOf(value))
  return byline === undefined || namesake !== undefined ? undefined : peerIdIn(byline)
}

/**
 * Adds `bylines` to the store's list of writers, and drops each byline whose tag is on no value.
 */
export function withWriters(store: DotStore, bylines: readonly string[]): DotStore {
  const { values } = childOf(store.root, WRITERS_NODE)
  if (values.length + bylines.length === 0) return store
  const tags = tagsIn(store.root, new Set())
  const listed = values.length === 1 ? (values[0]?.[0].split(' ') ?? []) : []
  // Most edits are by a listed writer, and take nobody's last value.
  const isRight =
    listed.length > 0 &&
    bylines.every(byline => listed.includes(byline)) &&
    listed.every(byline => tags.has(tagIn(byline)))
  if (isRight) return store
  const text = [...bylinesOf(store), ...bylines]
    .sort()
    .filter((byline, at, all) => byline !== all[at + 1] && tags.has(tagIn(byline)))
    .join(' ')
  if (values.length < 2 && text === (values[0]?.[0] ?? '')) return store
  // The list is stored in the tuple's actor field, so that a merge of different lists keeps all.
  const annotation = text === '' ? emptyNode : leafOf([text, 0, 0, '0'])
  return { ...store, root: withChildren(store.root, [[WRITERS_NODE, annotation]]) }
}

/** The result of a merge, with one list of writers in place of those of its sides. */
export const withOneList = (store: DotStore): DotStore =>
  childOf(store.root, WRITERS_NODE).values.length < 2 ? store : withWriters(store, [])

/**
 * How many more writers the list may name than have a value in the entry. Some must be allowed,
 * because a release before 0.11.0 replaces values and leaves their writers in the list.
 */
const idleWritersMax = 256

/**
 * For the validation of a write: true if the list of writers is unchanged since `before`, or has
 * the form and size that an honest edit gives it.
 */
export function hasWellFormedWriters(store: DotStore, before?: DotStore): boolean {
  const annotation = childOf(store.root, WRITERS_NODE)
  if (isSameJson(plainOf(annotation), plainOf(childOf(before?.root ?? emptyNode, WRITERS_NODE))))
    return true
  const bylines = bylinesOf(store)
  const known = before === undefined ? 0 : bylinesOf(before).length
  return (
    annotation.children.size === 0 &&
    annotation.values.every(([, ...rest]) => String(rest) === '0,0,0') &&
    bylines.every(byline => /^.{5}\S{1,128}$/.test(byline)) &&
    bylines.length <= Math.max(known, tagsIn(store.root, new Set()).size + idleWritersMax)
  )
}

function tagsIn(node: DotNode, tags: Set<string>): ReadonlySet<string> {
  node.children.forEach((child, name) => {
    if (name !== REGISTER_NODE) tagsIn(child, tags)
    else for (const value of child.values) if (isStamped(value)) tags.add(tagOf(value))
  })
  return tags
}
