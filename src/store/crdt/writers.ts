/**
 * Says who has written a value that is in conflict. A peer id is as long as most values, so a stamp
 * (`stamps.ts`) has only a short hash of it, the writer's *tag*. An annotation at the root lists
 * the peer ids, each once, for as long as a value has its tag.
 *
 * Whoever creates an entry leaves her id out if she can, which keeps an entry that is never edited
 * small. She can if readers know her as a member: her sibling then names her, and the next edit
 * takes her id from there. She also can if the entry's id is random, because a first value is in
 * conflict only with another creation of its id.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { DotNode } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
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

type PeerIds = readonly (string | undefined)[]

/** True if an entry's key, as JSON, ends in a UUID. */
export const hasRandomId = (key: string): boolean =>
  /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}"\]$/.test(key)

/** A cache, because each edit asks for the tags of all writers of its entry. */
const tagsOfPeers = new RecentMap<string, string>(256)

export function tagOfPeer(peerId: string): string {
  const known = tagsOfPeers.get(peerId)
  if (known !== undefined) return known
  const word = crc32(utf8(peerId))
  const tag = toBase64Url(Uint8Array.of(word >> 16, word >> 8, word))
  tagsOfPeers.set(peerId, tag)
  return tag
}

/** The id of every Ed25519 key begins alike, and the annotation has a tilde for that. */
const shortened = (peerId: string): string => peerId.replace(/^12D3KooW/, '~')
const lengthened = (listed: string): string => listed.replace(/^~/, '12D3KooW')

/** The peer ids that a store lists, and these `others`. */
export function writersOf({ root }: DotStore, others: PeerIds = []): readonly string[] {
  const listed = childOf(root, WRITERS_NODE).values.flatMap(([peerIds]) => peerIds.split(' '))
  return [...new Set([...listed.map(lengthened), ...others])].filter(peerId => peerId !== undefined)
}

/** The store that lists these `peerIds` too, and no peer whose values have all been replaced. */
export function withWriters(store: DotStore, peerIds: PeerIds): DotStore {
  const known = writersOf(store, peerIds)
  if (known.length === 0) return store
  const tags = tagsIn(store.root, new Set())
  const text = known
    .filter(peerId => tags.has(tagOfPeer(peerId)))
    .map(shortened)
    .sort()
    .join(' ')
  const { values } = childOf(store.root, WRITERS_NODE)
  if (values.length < 2 && text === (values[0]?.[0] ?? '')) return store
  // The ids are in the place of the actor, so that a merge of different lists keeps them all.
  const annotation = text === '' ? emptyNode : leafOf([text, 0, 0, '0'])
  return { ...store, root: withChildren(store.root, [[WRITERS_NODE, annotation]]) }
}

/** {@link withWriters}, for a store that no edit has changed. */
export function withFurtherWriters(store: DotStore, peerIds: PeerIds): DotStore {
  const [listed, ...rivals] = childOf(store.root, WRITERS_NODE).values
  const isListed = (peerId: string | undefined): boolean =>
    peerId === undefined || ` ${listed?.[0]} `.includes(` ${shortened(peerId)} `)
  return rivals.length === 0 && peerIds.every(isListed) ? store : withWriters(store, peerIds)
}

/** A release before 0.11.0 replaces values, and leaves their writers in the list. */
const idleWritersMax = 256

/** False if `store` lists its writers as no edit does, and otherwise than `before`. */
export function hasWellFormedWriters(store: DotStore, before?: DotStore): boolean {
  const annotation = childOf(store.root, WRITERS_NODE)
  if (isSameJson(plainOf(annotation), plainOf(childOf(before?.root ?? emptyNode, WRITERS_NODE))))
    return true
  const peerIds = writersOf(store)
  const known = before === undefined ? 0 : writersOf(before).length
  return (
    annotation.children.size === 0 &&
    annotation.values.every(([, ...rest]) => String(rest) === '0,0,0') &&
    peerIds.every(peerId => /^\S{1,128}$/.test(peerId)) &&
    peerIds.length <= Math.max(known, tagsIn(store.root, new Set()).size + idleWritersMax)
  )
}

function tagsIn(node: DotNode, tags: Set<string>): ReadonlySet<string> {
  for (const [name, child] of node.children) {
    if (name !== REGISTER_NODE) tagsIn(child, tags)
    else for (const value of child.values) if (isStamped(value)) tags.add(tagOf(value))
  }
  return tags
}
