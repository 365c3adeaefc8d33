/**
 * What users mean by their edits, written without regard to size. Every statement has an id of its
 * own and is kept for ever, and so is every id that was taken back. The reference knows nothing of
 * actors, counters or bytes.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Prng } from '../../../../src/dynamo/core/prng.ts'
import type { DataType } from '../../../../src/store/api/data-types.ts'
import * as today from '../../../../src/store/crdt/data-types.ts'

export type Shape =
  | 'text'
  | 'counter'
  | 'set'
  | { readonly record: Readonly<Record<string, Shape>> }
  | { readonly map: Shape }

type Fields = Readonly<Record<string, unknown>>

/** What has been said of one value. */
export interface Meaning {
  /**
   * Texts, changes of a count, added elements or edits of map keys, by their ids. A later statement
   * has a higher id.
   */
  readonly said: ReadonlyMap<number, string | number>
  readonly takenBack: ReadonlySet<number>
  /**
   * The fields of a record by their names. For a map, the value that each edit of a key left, by
   * the edit's id.
   */
  readonly parts: ReadonlyMap<string, Meaning>
}

export const nothingSaid: Meaning = { said: new Map(), takenBack: new Set(), parts: new Map() }

let lastId = 0

const partOf = ({ parts }: Meaning, name: string): Meaning => parts.get(name) ?? nothingSaid
const standing = ({ said, takenBack }: Meaning) => [...said].filter(([id]) => !takenBack.has(id))
const namesIn = (meaning: Meaning): string[] =>
  [...new Set(standing(meaning).map(([, name]) => String(name)))].sort()
const fieldsOf = <From, To>(
  fields: Readonly<Record<string, From>>,
  each: (value: From, name: string) => To
) => Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, each(value, name)]))

export function typeOf(shape: Shape, types: typeof today = today): DataType<unknown> {
  if (typeof shape === 'string') return types[shape]()
  return 'map' in shape
    ? types.map(typeOf(shape.map, types))
    : types.record(fieldsOf(shape.record, field => typeOf(field, types)))
}

export function valueOf(shape: Shape, meaning: Meaning): unknown {
  if (shape === 'text') return meaning.said.get(Math.max(...meaning.said.keys())) ?? ''
  if (shape === 'counter')
    return [...meaning.said.values()].reduce((sum: number, change) => sum + Number(change), 0)
  if (shape === 'set') return namesIn(meaning)
  if ('record' in shape)
    return fieldsOf(shape.record, (field, name) => valueOf(field, partOf(meaning, name)))
  return Object.fromEntries(
    namesIn(meaning).map(name => [name, valueOf(shape.map, keyOf(shape.map, meaning, name))])
  )
}

/** A key of a map is what its standing edits have left, joined. */
function keyOf(inner: Shape, map: Meaning, name: string): Meaning {
  const left = standing(map).flatMap(([id, key]) => (key === name ? [partOf(map, String(id))] : []))
  return joined(inner, left)
}

/**
 * A put that changes nothing says everything again (`isPut`). Any other write says only what
 * differs. All attempts of one `request` are
 * one statement about a count.
 */
export function stated(
  shape: Shape,
  meaning: Meaning,
  value: unknown,
  isPut: boolean,
  request?: number
): Meaning {
  const [said, takenBack, parts] = [
    new Map(meaning.said),
    new Set(meaning.takenBack),
    new Map(meaning.parts)
  ]
  const before = valueOf(shape, meaning)
  const isSaid = (old: unknown, next: unknown): boolean => isPut || !isDeepStrictEqual(old, next)
  const takeBack = (name: string): void =>
    standing(meaning).forEach(([id, each]) => each === name && takenBack.add(id))
  if (shape === 'text') {
    if (isSaid(before, value)) said.set(++lastId, value as string)
  } else if (shape === 'counter') {
    if (value !== before)
      said.set(request === undefined ? ++lastId : -request, Number(value) - Number(before))
  } else if (shape !== 'set' && 'record' in shape) {
    for (const [name, field] of Object.entries(shape.record))
      parts.set(name, stated(field, partOf(meaning, name), (value as Fields)[name], isPut, request))
  } else {
    const [old, next] = [before, value].map((each): Fields =>
      shape === 'set'
        ? Object.fromEntries((each as string[]).map(name => [name, true]))
        : (each as Fields)
    ) as [Fields, Fields]
    for (const name of Object.keys(old)) if (!(name in next)) takeBack(name)
    for (const name of Object.keys(next).filter(each => isSaid(old[each], next[each]))) {
      takeBack(name)
      said.set(++lastId, name)
      if (shape !== 'set')
        parts.set(
          String(lastId),
          stated(shape.map, keyOf(shape.map, meaning, name), next[name], isPut, request)
        )
    }
  }
  return { said, takenBack, parts }
}

/**
 * Everything that any side has said. These are unions, so neither order nor grouping can matter.
 */
export function joined(shape: Shape, sides: readonly Meaning[]): Meaning {
  const said = new Map(sides.flatMap(side => [...side.said]))
  const takenBack = new Set(sides.flatMap(side => [...side.takenBack]))
  const parts = new Map(sides.flatMap(side => [...side.parts]))
  if (typeof shape !== 'string' && 'record' in shape)
    for (const [name, field] of Object.entries(shape.record)) {
      const fields = sides.map(side => partOf(side, name))
      parts.set(name, joined(field, fields))
    }
  return { said, takenBack, parts }
}

export function emptyValue(shape: Shape): unknown {
  return valueOf(shape, nothingSaid)
}

/**
 * The value with one random change somewhere in it. The same chance changes the same count by the
 * same amount, whatever the value is.
 */
export function changed(shape: Shape, value: unknown, random: Prng, removesKeys: boolean): unknown {
  const pick = <Each>(all: readonly Each[]): Each => all[random.below(all.length)] as Each
  if (shape === 'text') return `text ${++lastId}`
  if (shape === 'counter') return Number(value) + pick([-7, -1, 1, 3, 20])
  if (shape === 'set') {
    const [elements, element] = [value as string[], pick(['x', 'y', 'z'])]
    return elements.includes(element)
      ? elements.filter(each => each !== element)
      : [...elements, element].sort()
  }
  const fields = value as Fields
  const [name, inner] =
    'map' in shape ? [pick(['a', 'b']), shape.map] : pick(Object.entries(shape.record))
  if ('map' in shape && removesKeys && random.below(4) === 0 && name in fields)
    return Object.fromEntries(Object.entries(fields).filter(([each]) => each !== name))
  return {
    ...fields,
    [name]: changed(inner, fields[name] ?? emptyValue(inner), random, removesKeys)
  }
}

/** True if a count of `after` is another than it was. A key that is gone has no count. */
export function changesCount(shape: Shape, before: unknown, after: unknown): boolean {
  if (typeof shape === 'string') return shape === 'counter' && before !== after
  return Object.entries(after as Fields).some(([name, value]) => {
    const inner = 'map' in shape ? shape.map : (shape.record[name] as Shape)
    return changesCount(inner, (before as Fields)[name] ?? emptyValue(inner), value)
  })
}
