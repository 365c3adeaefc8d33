/**
 * Compresses the metadata of a CRDT value's registers for storage. Each value of a register has a
 * *stamp* in the place of its actor (`stamps.ts`). A stamp consists of:
 *
 * - `*`, and a *tag* of four characters that stands for the writer
 * - five characters that name a *run*, a series of values that one page has written into the
 *   register
 * - the schema version in braces, if that is above 1, and the runs that the value has replaced
 *
 * A list of writers at the root (`writers.ts`) has a *byline* for each tag, which gives the
 * writer's peer id, usually *packed* into 40 characters (`bylines.ts`).
 *
 * Spelled out, stamps and bylines would add half to a new record of 200 bytes. Encoding shortens
 * them in two ways, and decoding undoes both, so other code knows only the long form.
 *
 * - In a new entry, a stamp's run begins with its tag, and the tag's last two characters follow
 *   from the value's time. So only three characters are stored: the tag's first two and the run's
 *   last.
 * - A writer's packed id is taken out of the list, and stored inside the first of her stamps.
 *
 * | long form | stored | stored with the packed `ID` |
 * | --- | --- | --- |
 * | `*k9TTk9TTZ`, where `TT` follows from the time | `k9Z` | `k9ZID` |
 * | `*Qx3fk9ZbA7hTq0`, where the tag `Qx3f` follows from the id | the same | `&IDk9ZbA7hTq0` |
 *
 * Each stored stamp must say by itself what its value has replaced, because a page of 0.10.0 may
 * overwrite any field, and the stamp with it. Only the writer's id is shared between stamps. If the
 * overwritten stamp held Ada's id, her other values merge as before, but no longer name their
 * writer.
 *
 * Stamps inside a map keep the long form. A map's snapshots (`snapshots.ts`) quote them, and a page
 * of 0.10.0 compares those quotes with what is stored.
 */
import type { Dotted } from '../api/data-types.ts'
import { bylineOfPacked, packedIn, packedLength, tagIn, tagLength, tagOfPacked } from './bylines.ts'

/** A node of `dot-store.ts` as JSON. */
export type PlainNode = [values: readonly Dotted[], children: [name: string, node: PlainNode][]]

export const REGISTER_NODE = '='
export const WRITERS_NODE = '@w'

const shortStamp = /^[\w-]{3}(?:[#-[\]-~]{40})?(?:\{\d{1,16}\})?$/
const stampWithId = /^&[#-[\]-~]{40}/
const stampOfCreation = /^\*([\w-]{4})\1([\w-])(\{\d+\})?$/

const base64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/** The lowest 12 bits of a number, as two characters. */
export const twoDigitsOf = (number: number): string =>
  base64.charAt((number >> 6) & 63) + base64.charAt(number & 63)

/**
 * The tag of the values that an entry is created with: two `digits` that the page chooses, and two
 * from the time. Some browsers round their clocks, so that all times are multiples of one step.
 * With a prime modulus, such times still give every remainder.
 */
export const creationTag = (digits: string, timeMs: number): string =>
  digits + twoDigitsOf(timeMs % 4093)

/** The long form of the first three characters of a stored stamp. */
function stampOfFirst(stored: string, timeMs: number): string {
  const tag = creationTag(stored.slice(0, 2), timeMs)
  return `*${tag}${tag}${stored.charAt(2)}`
}

/** True for the actor of a register's stored value, if it is a stamp in any spelling. */
export const isStoredStamp = (actor: string): boolean =>
  actor.startsWith('*') || stampWithId.test(actor) || shortStamp.test(actor)

/** Shortens the stamps and the list of writers of a tree that is about to be stored, in place. */
export function compactStamps(root: PlainNode): void {
  const list = root[1].find(([name]) => name === WRITERS_NODE)?.[1]
  const bylines = list?.[0].flatMap(([text]) => text.split(' ')).sort() ?? []
  const unplaced = new Map(bylines.map(byline => [tagIn(byline), byline]))
  const placed = new Set<string>()
  /** The packed id of a tag's writer, if no earlier stamp has taken it. */
  const take = (tag: string, fits: (packed: string) => boolean): string => {
    const byline = unplaced.get(tag) ?? ''
    const packed = packedIn(byline)
    if (packed === undefined || !fits(packed)) return ''
    unplaced.delete(tag)
    placed.add(byline)
    return packed
  }
  const spelled = ([stamp, , timeMs]: Dotted): string => {
    if (!stamp.startsWith('*')) return stamp
    const tag = tagIn(stamp.slice(1))
    const [, , field, version = ''] = stampOfCreation.exec(stamp) ?? []
    if (field !== undefined && tag === creationTag(tag.slice(0, 2), timeMs))
      return tag.slice(0, 2) + field + take(tag, () => true) + version
    const packed = take(tag, each => tagOfPacked(each) === tag)
    return packed === '' ? stamp : `&${packed}${stamp.slice(1 + tagLength)}`
  }
  for (const register of registersIn(root))
    register[0] = register[0].map(value => [spelled(value), value[1], value[2], value[3]])
  if (list === undefined || placed.size === 0) return
  list[0] = list[0].flatMap(([text, ...rest]): Dotted[] => {
    const remaining = text.split(' ').filter(byline => !placed.has(byline))
    return remaining.length === 0 ? [] : [[remaining.join(' '), ...rest]]
  })
  if (list[0].length + list[1].length === 0) root[1] = root[1].filter(([, node]) => node !== list)
}

/** Undoes {@link compactStamps}, in place. It skips what is malformed, which the caller refuses. */
export function expandStamps(root: unknown): void {
  if (!isNode(root)) return
  const bylines: string[] = []
  const longForm = (stored: string, timeMs: number): string => {
    // Each read of an entry comes here, so the common cases need no regular expression.
    if (stored.length === 3) return stampOfFirst(stored, timeMs)
    if (stored.startsWith('*')) return stored
    if (stampWithId.test(stored)) {
      const packed = stored.slice(1, 1 + packedLength)
      const tag = tagOfPacked(packed)
      bylines.push(bylineOfPacked(packed, tag))
      return `*${tag}${stored.slice(1 + packedLength)}`
    }
    if (!shortStamp.test(stored)) return stored
    const idEnd = stored.length < 3 + packedLength ? 3 : 3 + packedLength
    if (idEnd > 3)
      bylines.push(bylineOfPacked(stored.slice(3, idEnd), creationTag(stored.slice(0, 2), timeMs)))
    return stampOfFirst(stored, timeMs) + stored.slice(idEnd)
  }
  for (const [values] of registersIn(root))
    for (const value of values as readonly unknown[])
      if (Array.isArray(value) && typeof value[0] === 'string' && typeof value[2] === 'number')
        value[0] = longForm(value[0], value[2])
  if (bylines.length === 0) return
  const found: Dotted = [bylines.sort().join(' '), 0, 0, '0']
  const list = root[1].find(child => isChild(child) && child[0] === WRITERS_NODE)?.[1]
  if (list === undefined) root[1].push([WRITERS_NODE, [[found], []]])
  else list[0] = [...list[0], found]
}

/** The registers that lie in no map. The name of a record's field begins with a full stop. */
function registersIn(root: PlainNode): readonly PlainNode[] {
  const registers: PlainNode[] = []
  // The loop also visits the records that it appends. Unlike recursion, it bears any depth.
  const records = [root]
  for (const [, children] of records)
    for (const child of children) {
      if (!isChild(child)) continue
      if (child[0] === REGISTER_NODE) registers.push(child[1])
      else if (child[0].startsWith('.')) records.push(child[1])
    }
  return registers
}

const isNode = (plain: unknown): plain is PlainNode =>
  Array.isArray(plain) && Array.isArray(plain[0]) && Array.isArray(plain[1])

const isChild = (plain: unknown): boolean =>
  Array.isArray(plain) && typeof plain[0] === 'string' && isNode(plain[1])
