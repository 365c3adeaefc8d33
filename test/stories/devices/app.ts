/**
 * The app that simulated devices run: its lists, its data type in two versions, and what its users
 * can do to an entry.
 *
 * Every edit adds its own *mark* to the entry's set `marks`. So each value says which edits it is
 * made of, and the checks can tell from that what its other fields must be.
 */
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import {
  counter,
  flag,
  map,
  number,
  record,
  set,
  text
} from '../../../src/store/crdt/data-types.ts'

/**
 * Carts are changed by `update`, and have every data type. Notes are also replaced by `put`. Offers
 * are notes that expire.
 */
export const lists = ['carts', 'notes', 'offers'] as const

export type List = (typeof lists)[number]

export type AppVersion = 1 | 2

export interface Value {
  readonly marks: readonly string[]
  readonly title: string
  readonly done: boolean
  readonly count: number
  readonly tags: readonly string[]
  readonly goods: Readonly<Record<string, number>>
  readonly amount: number
  /** Only in version 2 of carts, whose upgrade fills it from `amount`. */
  readonly stock?: number
}

/** What an edit does, besides leaving its mark. */
export interface Change {
  readonly title?: string
  readonly done?: boolean
  readonly amount?: number
  readonly addToCount?: number
  readonly addToStock?: number
  readonly addTag?: string
  readonly removeTag?: string
  readonly addToGood?: { readonly name: string; readonly by: number }
  readonly removeGood?: string
}

const fields = {
  marks: set(),
  title: text(),
  done: flag(),
  count: counter(),
  tags: set(),
  goods: map(counter()),
  amount: number()
}
const firstType = record(fields)
const secondType = record({ ...fields, stock: counter() })
const blank: Value = { marks: [], title: '', done: false, count: 0, tags: [], goods: {}, amount: 0 }

export function openList(peer: Peer, list: List, version: AppVersion): DataTypeCollection<Value> {
  if (!hasStock(list, version)) return peer.collection(list, { of: firstType })
  return peer.collection(list, {
    of: secondType,
    version,
    upgrade: cart => ({ ...cart, stock: cart.amount })
  })
}

export function hasStock(list: List, version: AppVersion): boolean {
  return list === 'carts' && version === 2
}

export function blankValue(list: List, version: AppVersion): Value {
  return hasStock(list, version) ? { ...blank, stock: 0 } : blank
}

export function changed(value: Value, change: Change, mark: string): Value {
  const {
    title = value.title,
    done = value.done,
    amount = value.amount,
    addToCount = 0,
    addToStock = 0,
    addTag,
    addToGood
  } = change
  const goods = Object.fromEntries(
    Object.entries(value.goods).filter(([name]) => name !== change.removeGood)
  )
  if (addToGood !== undefined) goods[addToGood.name] = (goods[addToGood.name] ?? 0) + addToGood.by
  return {
    marks: [...new Set([...value.marks, mark])],
    title,
    done,
    count: value.count + addToCount,
    tags: [
      ...value.tags.filter(tag => tag !== change.removeTag),
      ...(addTag === undefined ? [] : [addTag])
    ],
    goods,
    amount,
    ...(value.stock === undefined ? {} : { stock: value.stock + addToStock })
  }
}

/** The mark of the edit with this number. Its form lets {@link marksIn} find it among any bytes. */
export function markOf(edit: number): string {
  return `~${edit}~`
}

const tilde = 0x7e
const zero = 0x30
const backslash = 0x5c
const quote = 0x22

/** The marks that stored bytes contain, whatever row they belong to. */
export function marksIn(bytes: Uint8Array): readonly string[] {
  const marks: string[] = []
  for (let start = bytes.indexOf(tilde); start >= 0; start = bytes.indexOf(tilde, start + 1)) {
    let end = start + 1
    let edit = 0
    for (; isDigit(bytes[end]); end++) edit = edit * 10 + (bytes[end] as number) - zero
    // A set stores its elements as JSON inside JSON. Demanding the escaped quote keeps random bytes
    // from passing for a mark.
    if (
      edit > 0 &&
      bytes[end] === tilde &&
      bytes[end + 1] === backslash &&
      bytes[end + 2] === quote
    )
      marks.push(markOf(edit))
  }
  return marks
}

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= zero && byte <= zero + 9
}
