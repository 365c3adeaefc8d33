/**
 * Keys at the edges of what the first release took for a collection's entry. Each has the JSON text
 * of its index as its value.
 */
export interface OddKey {
  readonly key: string | Uint8Array
  /** The collection and id that must find it too. */
  readonly entry?: readonly [name: string, id: string]
}

const entryOf = (name: string, id: string): OddKey => ({ key: `${name}:${id}`, entry: [name, id] })

export const oddKeys: readonly OddKey[] = [
  entryOf('odd', 'a:b::c'),
  entryOf('odd', ':'),
  entryOf('odd', ''),
  entryOf('Grüße', '🙂'),
  entryOf('\uFEFFodd', '\0'),
  // With two parts a key is two bytes longer, so these have 1,024, 1,025 and 1,026 bytes.
  ...[1018, 1019, 1020].map(length => entryOf('odd', 'k'.repeat(length))),
  entryOf('n'.repeat(300), 'long name'),
  { key: ':no name' },
  { key: Uint8Array.of(0x6f, 0x3a, 0xfe) },
  // This is `['a', 'bc']` now.
  { key: Uint8Array.of(0xff, 0, 1, 0x61, 0x62, 0x63) }
]
