/**
 * The state of every data type: a tree of dotted values under one version vector (a causal CRDT: Almeida, Shoker and Baquero 2018).
 *
 * A merge keeps a dot that both sides have, or that the other side has not seen. So a removal needs no tombstone. The merge knows no
 * types, so a client also merges and keeps the fields that only a newer client understands.
 */
import { StoreError } from '../../../core/errors.ts'
import { jsonDepthMax } from '../../../core/limits.ts'
import { kindOf, textOf, utf8 } from '../../runtime/text.ts'
import type { Dotted, DotNode } from '../../api/data-types.ts'

export interface DotStore {
  /** The highest schema version among its writers. */
  readonly version: number
  /** The last counter of each actor. */
  readonly seen: ReadonlyMap<string, number>
  readonly root: DotNode
}

export const emptyNode: DotNode = { values: [], children: new Map() }

export function childOf(node: DotNode, name: string): DotNode {
  return node.children.get(name) ?? emptyNode
}

/** Replaces children. An empty one is removed. */
export function withChildren(node: DotNode, changed: readonly (readonly [string, DotNode])[]): DotNode {
  const children = [...new Map([...node.children, ...changed])].filter(([, child]) => child.values.length + child.children.size > 0)
  return { values: node.values, children: new Map(children.sort(([a], [b]) => compare(a, b))) }
}

/** The value that wins in a register. */
export function latest(values: readonly Dotted[]): Dotted | undefined {
  return values.toSorted(byTime).at(-1)
}

/** Commutative, associative and idempotent. */
export function mergeStores(a: DotStore, b: DotStore): DotStore {
  const merge = (left: DotNode, right: DotNode): DotNode => {
    const all = [...survivors(left, right, b), ...survivors(right, left, a)].sort(byTime)
    const values = [...new Map(all.map(value => [value[0], value])).values()].sort(byTime)
    const names = [...new Set([...left.children.keys(), ...right.children.keys()])]
    return withChildren(
      { ...emptyNode, values },
      names.map(name => [name, merge(childOf(left, name), childOf(right, name))])
    )
  }
  const seen = new Map(a.seen)
  for (const [actor, counter] of b.seen) seen.set(actor, Math.max(counter, seen.get(actor) ?? 0))
  return { version: Math.max(a.version, b.version), seen, root: merge(a.root, b.root) }
}

function survivors(mine: DotNode, theirs: DotNode, { seen }: DotStore): readonly Dotted[] {
  const held = new Map(theirs.values.map(([actor, counter]) => [actor, counter]))
  return mine.values.filter(([actor, counter]) => actor === '' || held.get(actor) === counter || counter > (seen.get(actor) ?? 0))
}

function byTime(a: Dotted, b: Dotted): number {
  return a[2] - b[2] || compare(a[3], b[3]) || compare(a[0], b[0])
}

export function compare<Value extends string | number>(a: Value, b: Value): number {
  return Number(a > b) - Number(a < b)
}

/** JSON: `[version, [[actor, counter]…], node]`, where a node is `[values, [[name, node]…]]`. Equal stores are equal bytes. */
export function encodeStore({ version, seen, root }: DotStore): Uint8Array {
  const plain = ({ values, children }: DotNode): unknown => [
    values.toSorted(byTime),
    [...children].map(([name, child]) => [name, plain(child)])
  ]
  return utf8(JSON.stringify([version, [...seen].sort(([a], [b]) => compare(a, b)), plain(root)]))
}

/** @throws `ERR_VALUE_MALFORMED` */
export function decodeStore(bytes: Uint8Array): DotStore {
  const [version, seen, root] = list(parsed(textOf(bytes) ?? ''), 3)
  return { version: count(version), seen: new Map(pairs(seen, count)), root: nodeOf(root, 0) }
}

function nodeOf(plain: unknown, depth: number): DotNode {
  if (depth > jsonDepthMax) malformed()
  const [dotted, children] = list(plain, 2)
  const values = list(dotted).map((value): Dotted => {
    const [actor, counter, timeMs, json] = list(value, 4)
    return [string(actor), count(counter), count(timeMs), string(json)]
  })
  for (const value of values) parsed(value[3])
  return withChildren(
    { ...emptyNode, values },
    pairs(children, child => nodeOf(child, depth + 1))
  )
}

function pairs<Value>(plain: unknown, read: (value: unknown) => Value): readonly (readonly [string, Value])[] {
  return list(plain)
    .map(pair => list(pair, 2))
    .map(([name, value]) => [string(name), read(value)])
}

/** JSON in which the order of an object's properties does not count. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) =>
    kindOf(part) === 'an object' ? Object.fromEntries(Object.entries(part as object).sort(([a], [b]) => compare(a, b))) : part
  )
}

export function parsed(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch {
    return malformed()
  }
}

function list(plain: unknown, length?: number): readonly unknown[] {
  return Array.isArray(plain) && plain.length === (length ?? plain.length) ? plain : malformed()
}

function count(plain: unknown): number {
  return typeof plain === 'number' && Number.isSafeInteger(plain) && plain >= 0 ? plain : malformed()
}

function string(plain: unknown): string {
  return typeof plain === 'string' ? plain : malformed()
}

function malformed(): never {
  throw new StoreError(
    'ERR_VALUE_MALFORMED',
    'The stored value is not of a data type: something else wrote this key. Read it as bytes, or delete it.'
  )
}
