/**
 * Shortens the metadata of a CRDT value for storage. In its long form, that metadata would add half
 * to a new record of 200 bytes. Encoding shortens it and decoding restores it, so other code knows
 * only the long form.
 *
 * The metadata belongs to *registers*, such as the field `title` of a task. Each value of a
 * register is stored as `[actor, counter, timeMs, json]`. The slot `actor` holds a *stamp*, a text
 * that says who wrote the value and which values it has replaced (`stamps.ts`). For example, the
 * stamp `*Qx3fk9ZbA7hTq0` consists of:
 *
 * - `*`, which marks a stamp.
 * - `Qx3f`, the *tag*: four characters that stand for the writer.
 * - `k9ZbA`, the *run*: five characters that name a series of values which one page has written
 *   into this register, each on top of the one before.
 * - The schema version in braces, which is left out here because it is 1.
 * - `7hTq0`, an earlier run that the value has replaced. There can be several, or none.
 *
 * A list of writers at the root of the CRDT value (`writers.ts`) has a *byline* for each tag. The
 * byline gives the writer's peer id, usually *packed* into 40 characters (`bylines.ts`).
 *
 * There are two savings:
 *
 * - The stamps with which an entry is created look like `*k9TTk9TTZ`. The run `k9TTZ` begins with
 *   the tag `k9TT`, and the two characters `TT` can be computed from the value's time. So only
 *   `k9Z` is stored.
 * - A writer's byline is taken out of the list, and her packed id is stored inside the first of her
 *   stamps. Where her tag can be computed from that id, the id takes the tag's place, after a `&`.
 *
 * | long form | stored | stored with the packed `ID` |
 * | --- | --- | --- |
 * | `*k9TTk9TTZ` | `k9Z` | `k9ZID` |
 * | `*Qx3fk9ZbA7hTq0` | unchanged | `&IDk9ZbA7hTq0` |
 *
 * Pages that still run release 0.10.0 know no stamps, and that limits the savings in two ways:
 *
 * - Such a page may overwrite any field, and the field's stamp with it. So no stamp may need
 *   another one to say what its value has replaced. Stamps share only the writer's id. If the
 *   overwritten stamp held Ada's id, her other values merge as before, but no longer name their
 *   writer.
 * - Stamps inside a map keep the long form. A map's snapshots (`snapshots.ts`) contain copies of
 *   them, and such a page compares those copies with the stamps as they are stored.
 */
import type { Dotted } from '../api/data-types.ts'
import { bylineOfPacked, packedIn, packedLength, tagIn, tagLength, tagOfPacked } from './bylines.ts'

/** A node of `dot-store.ts` as JSON. */
export type PlainNode = [values: readonly Dotted[], children: [name: string, node: PlainNode][]]

export const REGISTER_NODE = '='
export const WRITERS_NODE = '@w'

/** A stored stamp like `k9Z` or `k9ZID`, with an optional schema version. */
const shortStamp = /^[\w-]{3}(?:[#-[\]-~]{40})?(?:\{\d{1,16}\})?$/
/** A stored stamp that begins with `&ID`. */
const stampWithId = /^&[#-[\]-~]{40}/
/** A long form like `*k9TTk9TTZ`, with an optional schema version. */
const stampOfCreation = /^\*([\w-]{4})\1[\w-](?:\{\d+\})?$/
/** The length of that form without the version. */
const creationLength = 10

const base64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/** The lowest 6 bits of a number, as a character. */
export const digitOf = (number: number): string => base64.charAt(number & 63)

/** The lowest 12 bits of a number, as two characters. */
export const twoDigitsOf = (number: number): string => digitOf(number >> 6) + digitOf(number)

/**
 * The tag of the values that an entry is created with, like `k9TT`. `digits` are the two characters
 * that the page chooses, and the other two are computed from the time. Some browsers round their
 * clocks, so that all times are multiples of one step. The modulus 4093 is a prime, so such times
 * still give every remainder.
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
  const texts = list?.[0].map(([text]) => text.split(' ')) ?? []
  const byTag = new Map<string, string>()
  for (const bylines of texts)
    for (const byline of bylines)
      if (byline > (byTag.get(tagIn(byline)) ?? '')) byTag.set(tagIn(byline), byline)
  const placed: string[] = []
  const spelled = (stamp: string, timeMs: number): string => {
    if (!stamp.startsWith('*')) return stamp
    const tag = stamp.slice(1, 1 + tagLength)
    const digits = tag.slice(0, 2)
    const isOfCreation = tag === creationTag(digits, timeMs) && stampOfCreation.test(stamp)
    // The first stamp that can hold its writer's packed id takes it.
    const byline = byTag.get(tag) ?? ''
    let packed = byline && packedIn(byline)
    if (packed && (isOfCreation || tagOfPacked(packed) === tag)) {
      byTag.delete(tag)
      placed.push(byline)
    } else packed = ''
    if (isOfCreation)
      return digits + stamp.charAt(creationLength - 1) + packed + stamp.slice(creationLength)
    return packed ? `&${packed}${stamp.slice(1 + tagLength)}` : stamp
  }
  for (const register of registersIn(root))
    register[0] = register[0].map(value => [
      spelled(value[0], value[2]),
      value[1],
      value[2],
      value[3]
    ])
  if (list === undefined || placed.length === 0) return
  const remaining: Dotted[] = []
  for (const [at, value] of list[0].entries()) {
    const bylines = texts[at]?.filter(byline => !placed.includes(byline)) ?? []
    if (bylines.length > 0) remaining.push([bylines.join(' '), value[1], value[2], value[3]])
  }
  list[0] = remaining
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
    if (stored.startsWith('&') && stampWithId.test(stored)) {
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
  for (const register of registersIn(root))
    for (const value of register[0] as readonly unknown[])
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
  for (const record of records)
    for (const child of record[1]) {
      if (!isChild(child)) continue
      if (child[0] === REGISTER_NODE) registers.push(child[1])
      else if (child[0][0] === '.') records.push(child[1])
    }
  return registers
}

const isNode = (plain: unknown): plain is PlainNode =>
  Array.isArray(plain) && Array.isArray(plain[0]) && Array.isArray(plain[1])

const isChild = (plain: unknown): boolean =>
  Array.isArray(plain) && typeof plain[0] === 'string' && isNode(plain[1])
