/**
 * The state of every data type: a tree of dotted values under one version vector (a causal CRDT:
 * Almeida, Shoker and Baquero 2018).
 *
 * Each value is a tuple of actor, counter, time and JSON, of which the first two are its *dot*.
 * The first character of a node's name says what the node is. So the merge needs no types, and a
 * client also merges and keeps the fields that only a newer client understands.
 *
 * | name    | the node is              | its values are                                       |
 * | ------- | ------------------------ | ---------------------------------------------------- |
 * | `.name` | a field of a record      |                                                      |
 * | `=`     | a register               | concurrent values (`stamps.ts`). The latest is shown |
 * | `#`     | a counter                | the count of each actor                              |
 * | `+json` | an element of a set      | the edits that added it                              |
 * | `/key`  | an entry of a map        | its last edits                                       |
 * | `-`     | metadata of a map entry  | what was removed inside the entry (`removals.ts`)    |
 * | `?`     | metadata of a map entry  | what each concurrent edit left (`snapshots.ts`)      |
 * | `!name` | metadata of `+` or `/`   | that it was removed after an upgrade (`removals.ts`) |
 * | `%`     | metadata of a counter    | the most that was taken from an upgrade's count      |
 * | `^`     | metadata at the root     | the upgrades that were made (`upgrades.ts`)          |
 * | `<`     | metadata at the root     | the entry as it was before them (`originals.ts`)     |
 * | `@`     | metadata at the root     | the latest edits, to find repeats (`attempts.ts`)    |
 * | `@m`    | metadata at the root     | the entry's last move (`arrivals.ts`)                |
 * | `@u`    | metadata at the root     | the fields that upgrades read (`upgrade-sources.ts`) |
 * | `@w`    | metadata at the root     | the writers of the registers (`writers.ts`)          |
 * | `~`     | metadata at the root     | the requests of earlier edits (`fingerprints.ts`)    |
 *
 * An *annotation* is a metadata node, which callers never see. A value that release 0.1.0 has
 * stored has no annotations, or only those of earlier edits, which that release kept unread.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { jsonDepthMax } from '../../dynamo/core/limits.ts'
import { kindOf, textOf, utf8 } from '../support/text.ts'
import type { Dotted, DotNode } from '../api/data-types.ts'
import { compactStamps, expandStamps, type PlainNode } from './compact-stamps.ts'

// The positions in a value's tuple.
export const ACTOR = 0
export const COUNTER = 1
export const TIME = 2
export const JSON_TEXT = 3

// The nodes of the table above whose names are fixed.
export { REGISTER_NODE, WRITERS_NODE } from './compact-stamps.ts'
export const COUNTER_NODE = '#'
export const REMOVALS_NODE = '-'
export const SNAPSHOTS_NODE = '?'
export const TAKEN_NODE = '%'
export const UPGRADES_NODE = '^'
export const ORIGINAL_NODE = '<'
export const ATTEMPTS_NODE = '@'
export const MOVES_NODE = '@m'
export const SOURCES_NODE = '@u'
export const FINGERPRINTS_NODE = '~'

export interface DotStore {
  /** The highest schema version among its writers. */
  readonly version: number
  /**
   * The version vector: the last counter of each actor. A device's bare name maps to a time
   * instead. All actors that the device began up to that time count as seen, and are *retired*
   * (`retirement.ts`).
   */
  readonly seen: ReadonlyMap<string, number>
  readonly root: DotNode
}

/**
 * A one-entry cache of the store that was last decoded or encoded. One edit needs its value several
 * times, and decoding a large value takes most of the edit's time.
 */
let lastCoded: { readonly text: string; readonly store: DotStore } | undefined

export const emptyNode: DotNode = { values: [], children: new Map() }

export function childOf(node: DotNode, name: string): DotNode {
  return node.children.get(name) ?? emptyNode
}

/** Replaces children. An empty one is removed. */
export function withChildren(
  node: DotNode,
  changed: readonly (readonly [string, DotNode])[]
): DotNode {
  const children = new Map<string, DotNode>()
  let last = ''
  // The constructor would copy the map through an iterator, which is several times slower.
  node.children.forEach((child, name) => children.set((last = name), child))
  // Children are kept sorted by name, and `set` appends a new name at the end. Sorting is costly,
  // so it is skipped if each new name belongs there.
  let isInOrder = true
  for (const [name, child] of changed) {
    if (isEmpty(child)) children.delete(name)
    else {
      if (name > last) last = name
      else isInOrder &&= children.has(name)
      children.set(name, child)
    }
  }
  if (isInOrder) return { values: node.values, children }
  const inOrder = new Map<string, DotNode>()
  for (const name of [...children.keys()].sort()) inOrder.set(name, children.get(name) as DotNode)
  return { values: node.values, children: inOrder }
}

/** The value that wins in a register. */
export function latest(values: readonly Dotted[]): Dotted | undefined {
  return values.length < 2 ? values[0] : sorted(values).at(-1)
}

/** The time of an edit, which must win over the value that it has seen, even if a clock was ahead. */
export function timeAfter(seen: Dotted | undefined, wallMs: number): number {
  return Math.max(wallMs, Math.min((seen?.[TIME] ?? 0) + 1, Number.MAX_SAFE_INTEGER))
}

export function sumOf(counts: readonly Dotted[]): number {
  return counts.reduce((total, count) => total + (Number(count[JSON_TEXT]) || 0), 0)
}

/** Replaces each child with what `change` makes of it. */
export function withEachChild(
  node: DotNode,
  change: (child: DotNode, name: string) => DotNode
): DotNode {
  const changed: [string, DotNode][] = []
  node.children.forEach((child, name) => {
    const next = change(child, name)
    if (next !== child) changed.push([name, next])
  })
  return changed.length === 0 ? node : withChildren(node, changed)
}

export function leafOf(...values: readonly Dotted[]): DotNode {
  return { values, children: emptyNode.children }
}

/** The actors that have a value in the node, or below it. */
export function actorsIn(node: DotNode, actors: Set<string> = new Set()): ReadonlySet<string> {
  for (const [actor] of node.values) actors.add(actor)
  for (const child of node.children.values()) actorsIn(child, actors)
  return actors
}

export function hasDot({ values }: DotNode, [actor, counter]: Dotted): boolean {
  return values.some(value => value[ACTOR] === actor && value[COUNTER] === counter)
}

/** True for the name of a set's element or a map's entry. Only these can be removed. */
export function isRemovable(name: string): boolean {
  return name.startsWith('+') || isEntry(name)
}

export function isEntry(name: string): boolean {
  return name.startsWith('/')
}

/** Orders by time, and breaks ties by JSON, actor and counter. */
export function byTime(a: Dotted, b: Dotted): number {
  return (
    a[TIME] - b[TIME] ||
    compare(a[JSON_TEXT], b[JSON_TEXT]) ||
    compare(a[ACTOR], b[ACTOR]) ||
    a[COUNTER] - b[COUNTER]
  )
}

function sorted(values: readonly Dotted[]): readonly Dotted[] {
  return values.length < 2 ? values : values.toSorted(byTime)
}

export function compare<Value extends string | number>(a: Value, b: Value): number {
  return Number(a > b) - Number(a < b)
}

/**
 * JSON: `[version, [[actor, counter]…], node]`, where a node is `[values, [[name, node]…]]`. Equal
 * stores are equal bytes.
 */
export function encodeStore(store: DotStore): Uint8Array {
  lastCoded = { text: textOfStore(store), store }
  return utf8(lastCoded.text)
}

export function textOfStore({ version, seen, root }: DotStore): string {
  return JSON.stringify([version, [...seen].sort(([a], [b]) => compare(a, b)), storedTree(root)])
}

/** The tree of a store as it is stored, with its stamps compressed (`compact-stamps.ts`). */
export function storedTree(root: DotNode): PlainNode {
  const plain = plainOf(root)
  compactStamps(plain)
  return plain
}

export function plainOf({ values, children }: DotNode): PlainNode {
  const plain: PlainNode = [sorted(values), []]
  children.forEach((child, name) => plain[1].push([name, plainOf(child)]))
  return plain
}

/** @throws `ERR_VALUE_MALFORMED` */
export function decodeStore(bytes: Uint8Array): DotStore {
  return decodeStoreText(textOf(bytes) ?? '')
}

/** {@link decodeStore} for a caller that has the text of the bytes already. */
export function decodeStoreText(text: string): DotStore {
  if (lastCoded?.text !== text) lastCoded = { text, store: storeOf(text) }
  return lastCoded.store
}

/**
 * The JSON values that were parsed to validate the last decoded store, cached for its reads.
 */
let parsedValues = new Map<Dotted, unknown>()

/** The parsed JSON of a value. Each caller gets an object of its own. */
export function jsonOf(value: Dotted): unknown {
  const json = parsedValues.get(value)
  if (json === undefined) return parsed(value[JSON_TEXT])
  // An object is given out once. A text or a number serves all of an edit's reads.
  if (typeof json === 'object') parsedValues.delete(value)
  return json
}

export function storeOf(text: string): DotStore {
  parsedValues = new Map()
  const [version, seen, root] = list(parsed(text), 3)
  expandStamps(root)
  return { version: count(version), seen: vectorOf(seen), root: nodeOf(root) }
}

/** An entry without counters, sets and maps has no actors. */
const noActors: DotStore['seen'] = new Map()

const vectorOf = (plain: unknown): DotStore['seen'] =>
  list(plain).length === 0 ? noActors : new Map(pairs(plain, count))

export function nodeOf(plain: unknown, depth = 0): DotNode {
  if (depth > jsonDepthMax) malformed()
  const node = list(plain, 2)
  const values = list(node[0])
  for (const value of values) mustBeDotted(value)
  return { values: values as readonly Dotted[], children: childrenOf(list(node[1]), depth + 1) }
}

function mustBeDotted(plain: unknown): void {
  const value = list(plain, 4)
  string(value[ACTOR])
  count(value[COUNTER])
  count(value[TIME])
  if (value[JSON_TEXT] !== '0') parsedValues.set(value as Dotted, parsed(string(value[JSON_TEXT])))
}

function childrenOf(plain: readonly unknown[], depth: number): DotNode['children'] {
  if (plain.length === 0) return emptyNode.children
  const children = new Map<string, DotNode>()
  let last: string | undefined
  let isAsWritten = true
  for (const each of plain) {
    const pair = list(each, 2)
    const name = string(pair[0])
    const child = nodeOf(pair[1], depth)
    isAsWritten &&= (last === undefined || name > last) && !isEmpty(child)
    children.set(name, child)
    last = name
  }
  // Only another program stores names out of order, or an empty node.
  return isAsWritten ? children : withChildren(emptyNode, [...children]).children
}

function isEmpty({ values, children }: DotNode): boolean {
  return values.length + children.size === 0
}

export function pairs<Value>(
  plain: unknown,
  read: (value: unknown) => Value
): readonly (readonly [string, Value])[] {
  return list(plain).map(each => {
    const pair = list(each, 2)
    return [string(pair[0]), read(pair[1])]
  })
}

/** JSON in which the order of an object's properties does not count. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) =>
    kindOf(part) === 'an object'
      ? Object.fromEntries(Object.entries(part as object).sort(([a], [b]) => compare(a, b)))
      : part
  )
}

/**
 * True if both have the same {@link sortedJson}, which would take several times as long to make.
 */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  const own = (parts: object, name: string): unknown =>
    Object.hasOwn(parts, name) ? Reflect.get(parts, name) : undefined
  return (
    Array.isArray(a) === Array.isArray(b) &&
    Object.keys(a).every(name => isSameJson(own(a, name), own(b, name))) &&
    Object.keys(b).every(name => Object.hasOwn(a, name) || own(b, name) === undefined)
  )
}

export function parsed(json: string): unknown {
  // Most records have a flag, and a call of the parser costs more than the rest of its read.
  if (json === 'true' || json === 'false') return json === 'true'
  try {
    return JSON.parse(json)
  } catch {
    return malformed()
  }
}

export function list(plain: unknown, length?: number): readonly unknown[] {
  return Array.isArray(plain) && plain.length === (length ?? plain.length) ? plain : malformed()
}

export function count(plain: unknown): number {
  return typeof plain === 'number' && Number.isSafeInteger(plain) && plain >= 0
    ? plain
    : malformed()
}

export function string(plain: unknown): string {
  return typeof plain === 'string' ? plain : malformed()
}

function malformed(): never {
  throw new StoreError(
    'ERR_VALUE_MALFORMED',
    'The stored value is not of a data type: something else wrote this key. ' +
      'Read it as bytes, or delete it.'
  )
}

export function namesIn(node: DotNode, kind: string): readonly string[] {
  return [...node.children.keys()].filter(name => name.startsWith(kind)).map(name => name.slice(1))
}
