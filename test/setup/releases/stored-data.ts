/**
 * What a release says that it stored, and whether a peer shows all of it. Runs under Node.js and in
 * a page.
 *
 * Nothing here imports the library. The caller passes it, so that the same comparison serves the
 * sources, an installed package and an earlier release.
 */
import type * as Dynamesh from '../../../src/entry/public.ts'
import type { Collection, GetOptions, KeyInput, Peer } from '../../../src/entry/public.ts'

export type Library = typeof Dynamesh

/** A peer, and the library that it was made with. */
export interface Store {
  readonly library: Library
  readonly peer: Peer
}

export type StoredKey = string | readonly [list: string, item: string] | { readonly hex: string }
/** A long value is given by its hash, and `null` is a delete. */
export type StoredValue =
  | string
  | { readonly hex: string }
  | { readonly bytes: number; readonly sha256: string }
  | null

export interface StoredEntry {
  readonly key: StoredKey
  /** A key without any value may show its delete or not. */
  readonly values: readonly StoredValue[]
  readonly expiresAt?: number
}

export interface StoredCollection {
  readonly name: string
  readonly group?: string
  readonly type: keyof ReturnType<typeof collectionTypes>
  /** The keys of an encrypted collection, the newest first. */
  readonly keys?: readonly { readonly id: string; readonly hex: string }[]
  /** `null` is an entry that was deleted. */
  readonly entries: Readonly<Record<string, unknown>>
  /** True if the release could list the ids of the collection. */
  readonly isListed?: boolean
}

export interface StoredData {
  readonly keys: readonly StoredEntry[]
  readonly collections?: readonly StoredCollection[]
  /** Each item is its name, followed by its values. */
  readonly lists?: readonly {
    readonly list: string
    readonly items: readonly (readonly string[])[]
  }[]
  readonly documents?: readonly {
    readonly key: string | readonly [string, string]
    readonly content: unknown
    readonly isDeleted?: boolean
  }[]
  /** Collections of cards, with the ids in each column from top to bottom. */
  readonly orders?: readonly {
    readonly name: string
    readonly columns: Readonly<Record<string, readonly string[]>>
  }[]
  readonly levels?: readonly {
    readonly list: string
    readonly entries: readonly (readonly [string, unknown])[]
  }[]
}

/** One thing that must be there, and how to read it. */
export interface Probe {
  readonly name: string
  readonly expected: unknown
  readonly read: () => Promise<unknown>
}

const describedBytesMax = 200

const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join('')
export const bytesOf = (hex: string): Uint8Array =>
  Uint8Array.from(hex.match(/../g) ?? [], pair => Number.parseInt(pair, 16))
export const keyOf = (key: StoredKey): KeyInput =>
  typeof key === 'object' && 'hex' in key ? bytesOf(key.hex) : key
const union = (versions: readonly (readonly string[])[]): readonly string[] =>
  [...new Set(versions.flat())].toSorted()

/** A value in the form that the fixtures have. */
export async function described(value: string | Uint8Array | undefined): Promise<StoredValue> {
  if (value === undefined) return null
  const bytes = typeof value === 'string' ? new TextEncoder().encode(value) : Uint8Array.from(value)
  if (bytes.length > describedBytesMax)
    return {
      bytes: bytes.length,
      sha256: hexOf(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)))
    }
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return { hex: hexOf(bytes) }
  }
}

/**
 * The options of each type of collection. Fixtures name these types, so none may be changed or
 * removed.
 */
function collectionTypes({
  counter,
  flag,
  json,
  map,
  number,
  record,
  register,
  set,
  text
}: Library) {
  const notes = map(record({ body: text(), stars: number() }))
  return {
    'json, union': { codec: json(), merge: union },
    'json, last write': { codec: json(), merge: 'last-write-wins' },
    text: { of: text() },
    number: { of: number() },
    flag: { of: flag() },
    register: { of: register(null) },
    counter: { of: counter() },
    set: { of: set() },
    'map of counters': { of: map(counter()) },
    item: { of: record({ title: text(), done: flag(), amount: counter(), tags: set(), notes }) },
    'note, version 1': { of: record({ title: text() }) },
    'note, version 2': {
      of: record({ title: text(), shops: set() }),
      version: 2,
      upgrade: (note: object) => ({ ...note, shops: ['market'] })
    },
    'cost, version 1': { of: record({ euros: counter() }) },
    'cost, version 2': {
      of: record({ euros: counter(), cents: counter() }),
      version: 2,
      upgrade: (cost: { readonly euros: number }) => ({ ...cost, cents: 100 * cost.euros })
    }
  }
}

/**
 * The fixture names the type of the values only when the test runs, so the compiler has to take the
 * caller's word for it.
 */
export function collectionOf<Value = unknown>(
  { library, peer }: Store,
  stored: Omit<StoredCollection, 'entries'>
): Collection<Value> {
  const options: Record<string, unknown> = collectionTypes(library)[stored.type]
  const keys = stored.keys?.map(({ id, hex }) => ({ id, key: bytesOf(hex) }))
  const form = 'of' in options ? 'of' : 'codec'
  if (keys !== undefined) options[form] = library.encrypted(options[form] as never, keys)
  const collection = peer.collection(stored.name, options as never) as unknown as Collection<Value>
  return stored.group === undefined ? collection : collection.in(stored.group)
}

/** JSON in which the order of an object's fields does not matter. */
function canonical(value: unknown): string {
  const isRecord = (part: unknown): part is object =>
    typeof part === 'object' && part !== null && !Array.isArray(part)
  const sorted = (part: object): object =>
    Object.fromEntries(Object.entries(part).toSorted(([a], [b]) => (a < b ? -1 : 1)))
  return JSON.stringify(value ?? null, (_name, part: unknown) =>
    isRecord(part) ? sorted(part) : part
  )
}

/** A sentence for each probe that fails. */
export async function failuresOf(probes: readonly Probe[]): Promise<readonly string[]> {
  if (probes.length === 0) return ['there is nothing to compare']
  const failures: string[] = []
  for (const { name, expected, read } of probes) {
    const found = await read().then(canonical, (error: unknown) => `unreadable (${String(error)})`)
    if (found !== canonical(expected))
      failures.push(
        `${name} is ${found.slice(0, 300)}, and should be ${canonical(expected).slice(0, 300)}`
      )
  }
  return failures
}

function keyProbe(
  { peer }: Store,
  { key, values, expiresAt }: StoredEntry,
  options: GetOptions
): Probe {
  const inAnyOrder = (siblings: readonly object[]): readonly string[] =>
    siblings.map(canonical).toSorted()
  return {
    name: `the key ${canonical(key).slice(0, 40)}`,
    expected: inAnyOrder(values.map(value => ({ value, expiresAt }))),
    read: async () => {
      const { siblings } = await peer.get(keyOf(key), options)
      const shown = siblings.filter(({ value }) => values.length > 0 || value !== undefined)
      return inAnyOrder(
        await Promise.all(
          shown.map(async each => ({
            value: await described(each.value),
            expiresAt: each.expiresAt
          }))
        )
      )
    }
  }
}

function collectionProbes(
  store: Store,
  stored: StoredCollection,
  options: GetOptions
): readonly Probe[] {
  const entries = Object.entries(stored.entries)
  const values = entries.map(([id, expected]) => ({
    name: `the entry ${id} of the collection ${stored.name}`,
    expected,
    read: async () => (await collectionOf(store, stored).get(id, options)).value
  }))
  const ids = {
    name: `the list of ids of the collection ${stored.name}`,
    expected: entries.flatMap(([id, value]) => (value === null ? [] : [id])).toSorted(),
    read: async () => collectionOf(store, stored).keys(options)
  }
  return stored.isListed === true ? [...values, ids] : values
}

/** Reads every key, list and collection of `data`, and answers what is missing or wrong. */
export function lossesOf(
  store: Store,
  data: StoredData,
  options: GetOptions = {}
): Promise<readonly string[]> {
  const lists = (data.lists ?? []).map(({ list, items }) => ({
    name: `the list ${list}`,
    expected: items,
    read: async () =>
      (await store.peer.range(list, options)).entries.map(({ itemText, texts }) => [
        itemText,
        ...texts.toSorted()
      ])
  }))
  return failuresOf([
    ...data.keys.map(entry => keyProbe(store, entry, options)),
    ...lists,
    ...(data.collections ?? []).flatMap(stored => collectionProbes(store, stored, options))
  ])
}

/**
 * Resolves a conflict and changes some entries, as the old program would go on to do. Answers what
 * must be stored then.
 */
export async function writeOn(store: Store, data: StoredData): Promise<StoredData> {
  const conflict = data.keys.find(({ values }) => values.length > 1)
  if (conflict === undefined) throw new Error('the data has no key with siblings')
  await store.peer.put(
    keyOf(conflict.key),
    (await store.peer.get(keyOf(conflict.key))).context,
    'resolved'
  )
  const collections: StoredCollection[] = []
  for (const stored of data.collections ?? []) {
    const [id = '', value] = Object.entries(stored.entries)[0] ?? []
    const change = laterChanges[stored.type]
    if (change !== undefined) await collectionOf(store, stored).update(id, change)
    collections.push({
      ...stored,
      entries: { ...stored.entries, [id]: change === undefined ? value : change(value) }
    })
  }
  return {
    ...data,
    keys: data.keys.map(entry =>
      entry === conflict ? { key: entry.key, values: ['resolved'] } : entry
    ),
    collections
  }
}

const laterChanges: { readonly [Type in StoredCollection['type']]?: (value: unknown) => unknown } =
  {
    counter: count => Number(count) + 1,
    'json, union': items => union([(items ?? []) as readonly string[], ['added later']])
  }
